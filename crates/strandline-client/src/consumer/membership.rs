//! Keeps a consumer in its group, whatever the application does meanwhile: joins, says that it is there, hears what it shall
//! read.
//!
//! What the consumer *may* have begun to process counts as held: all that it was told last, and what it has not let go yet.

use std::collections::BTreeSet;
use std::time::Duration;

use rpc::Reason;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::group::{Group, Told};
use super::lookup::REFUSED_RETRY_AFTER;
use super::settings::{ConsumerSettings, Subscription};
use crate::call_error::CallError;
use crate::topic_partition::TopicPartition;

/// How long a heartbeat waits for news, at most.
const NEWS_WAIT: Duration = Duration::from_secs(3);
/// How long a group waits, at least, for a member whose connection has broken.
const LOST_CONNECTION_WAIT: Duration = Duration::from_secs(3);
/// How soon what failed is tried again.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// What the consumer and its membership know of each other.
#[derive(Clone, Debug)]
pub(super) struct State {
    /// `None`: it does not belong to the group now.
    pub(super) told: Option<Told>,
    /// What the consumer reads.
    pub(super) holds: BTreeSet<TopicPartition>,
    /// Counts how often it was out of the group: whatever it read before is no longer its own.
    pub(super) losses: u64,
    /// The group may have given everything to others by then, unless it is heard of before. It may do so sooner where a
    /// connection breaks of which this side does not hear; then two process the same for a while, and one of them commits.
    pub(super) certain_until: Instant,
    /// When that was asked which the group has answered last.
    heard: Instant,
    /// Why it does not come into the group. It tries on.
    pub(super) trouble: Option<CallError>,
    /// The id under which it joins, or has joined.
    id: String,
}

/// A consumer's membership; it ends when this is dropped, and the group notices soon.
#[derive(Debug)]
pub(super) struct Membership {
    pub(super) group: Group,
    state: watch::Sender<State>,
    seen: watch::Receiver<State>,
    task: JoinHandle<()>,
}

impl Membership {
    pub(super) fn begin(group: Group, wanted: Subscription, settings: ConsumerSettings) -> Self {
        let (state, seen) = watch::channel(State {
            told: None,
            holds: BTreeSet::new(),
            losses: 0,
            certain_until: Instant::now(),
            heard: Instant::now(),
            trouble: None,
            id: String::new(),
        });
        let member = Member {
            group: group.clone(),
            wanted,
            settings,
            state: state.clone(),
        };
        Self {
            group,
            state,
            seen,
            task: tokio::spawn(member.run()),
        }
    }

    /// Whether anything is new.
    pub(super) fn has_news(&self) -> bool {
        self.seen.has_changed().unwrap_or(false)
    }

    /// Waits until something is new.
    pub(super) async fn news(&mut self) {
        // The sender is here, too: it is not gone.
        let _ = self.seen.changed().await;
        self.seen.mark_changed();
    }

    /// What is known now. What kept it out is told once.
    pub(super) fn look(&mut self) -> State {
        let mut seen = self.seen.borrow_and_update().clone();
        self.state.send_if_modified(|state| {
            seen.trouble = state.trouble.take();
            false
        });
        seen
    }

    /// What the member was told last; `None` where it was out of the group more often than `losses` says.
    pub(super) fn told(&self, losses: u64) -> Option<Told> {
        let state = self.seen.borrow();
        state.told.clone().filter(|_| state.losses == losses)
    }

    /// Begins with partitions, as far as they are still the consumer's; returns those, if any, and what it was told.
    pub(super) fn take(
        &self,
        wanted: &BTreeSet<TopicPartition>,
    ) -> Option<(Told, BTreeSet<TopicPartition>)> {
        let mut taken = None;
        self.state.send_if_modified(|state| {
            if let Some(told) = &state.told {
                let held = wanted & &told.assigned;
                state.holds.extend(held.iter().cloned());
                taken = Some((told.clone(), held));
            }
            false
        });
        taken.filter(|(_, held)| !held.is_empty())
    }

    /// Lets partitions go: others may have them.
    pub(super) fn release(&self, partitions: &BTreeSet<TopicPartition>) {
        self.state
            .send_modify(|state| state.holds.retain(|of| !partitions.contains(of)));
    }

    /// Leaves the group at once.
    pub(super) async fn leave(self) -> Result<(), CallError> {
        self.task.abort();
        // It may have joined, though it has not heard so.
        let id = self.seen.borrow().id.clone();
        if id.is_empty() {
            return Ok(());
        }
        self.group.leave(id).await
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The task that speaks with the coordinator.
struct Member {
    group: Group,
    wanted: Subscription,
    settings: ConsumerSettings,
    state: watch::Sender<State>,
}

impl Member {
    async fn run(self) {
        // Since when nobody has answered.
        let mut silent_since = Instant::now();
        loop {
            let (joined, sent) = self.join(&mut silent_since).await;
            self.hear(joined, sent);
            self.stay().await;
            self.state.send_modify(|state| {
                silent_since = state.heard;
                state.told = None;
                state.holds.clear();
                state.losses += 1;
            });
        }
    }

    /// Joins as a new member, however long that takes. Returns when it asked, too.
    async fn join(&self, silent_since: &mut Instant) -> (Told, Instant) {
        // Drawn once: however often the request is sent, it is one member.
        let id = new_id();
        self.state.send_modify(|state| state.id.clone_from(&id));
        loop {
            let sent = Instant::now();
            let joining = self.group.join(id.clone(), &self.wanted, &self.settings);
            let error = match joining.await {
                Ok(told) => return (told, sent),
                Err(error) => error,
            };
            let is_silent_for_long = silent_since.elapsed() >= self.settings.retry_for;
            if error.is_passing() && !is_silent_for_long {
                sleep(RETRY_AFTER).await;
                continue;
            }
            *silent_since = Instant::now();
            self.state.send_modify(|state| state.trouble = Some(error));
            sleep(REFUSED_RETRY_AFTER).await;
        }
    }

    fn hear(&self, told: Told, sent: Instant) {
        self.state.send_modify(|state| {
            state.told = Some(told);
            state.certain_until = sent + self.settings.session_timeout;
            state.heard = sent;
            state.trouble = None;
        });
    }

    /// Says again and again that the member is there, until the group has it no longer.
    async fn stay(&self) {
        let patience = self.settings.session_timeout / 3;
        let mut changes = self.state.subscribe();
        loop {
            let state = changes.borrow_and_update().clone();
            let Some(told) = state.told else { return };
            let holds = &told.assigned | &state.holds;
            let is_settled = holds == told.assigned;
            if !is_settled {
                // Nothing is new to the group until the consumer has let something go.
                let _ = timeout(NEWS_WAIT.min(patience), self.lets_go(&mut changes, &holds)).await;
            }
            let state = changes.borrow_and_update().clone();
            let holds = &told.assigned | &state.holds;
            let wait = if is_settled {
                NEWS_WAIT.min(patience)
            } else {
                Duration::ZERO
            };
            let sent = Instant::now();
            let answer = timeout(wait + patience, self.group.heartbeat(&told, &holds, wait)).await;
            match answer {
                Ok(Ok(next)) => self.hear(next, sent),
                Ok(Err(CallError::Refused(refusal)))
                    if refusal.is(Reason::UnknownMember) || refusal.is(Reason::StaleGeneration) =>
                {
                    tracing::info!(group = %self.group.name, %refusal, "out of the group, joining again");
                    return;
                }
                _ if state.heard.elapsed() >= self.settings.session_timeout => return,
                // Nobody coordinates for a moment: whoever does next gives everybody time.
                Ok(Err(CallError::Refused(_))) => sleep(RETRY_AFTER).await,
                _ => {
                    self.doubt();
                    sleep(RETRY_AFTER).await;
                }
            }
        }
    }

    /// The connection may have broken: the group waits no longer for anybody but an instance.
    fn doubt(&self) {
        if self.settings.instance.is_none() {
            let by = Instant::now() + LOST_CONNECTION_WAIT;
            self.state
                .send_modify(|state| state.certain_until = state.certain_until.min(by));
        }
    }

    /// Waits until the consumer holds less than it did.
    async fn lets_go(&self, changes: &mut watch::Receiver<State>, held: &BTreeSet<TopicPartition>) {
        let has_let_go = |state: &State| {
            let told = state.told.as_ref().map(|told| &told.assigned);
            told.is_none_or(|assigned| (assigned | &state.holds) != *held)
        };
        // The sender is here, too.
        let _ = changes.wait_for(has_let_go).await;
    }
}

/// An id that nobody else has.
fn new_id() -> String {
    uuid::Uuid::new_v4().to_string()
}
