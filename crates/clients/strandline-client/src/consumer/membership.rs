//! Keeps a consumer in its group, independently of the application: joins, sends heartbeats and receives assignments.
//!
//! Every partition that the consumer *may* have started counts as held: its last assignment, and all it has not yet
//! released.

use std::collections::BTreeSet;
use std::time::Duration;

use rpc::Reason;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::group::{CoordinatorClient, MemberGrant};
use super::lookup::REFUSED_RETRY_AFTER;
use super::settings::{ConsumerSettings, Subscription};
use crate::call_error::CallError;
use crate::settings::capped;
use crate::topic_partition::TopicPartition;

/// Maximum long-poll time of a heartbeat.
const HEARTBEAT_WAIT_MAX: Duration = Duration::from_secs(3);
/// Minimum time that a group waits for a disconnected member.
const LOST_CONNECTION_WAIT: Duration = Duration::from_secs(3);
/// Delay before a failed call is retried.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// State shared by the consumer and its membership task.
#[derive(Clone, Debug)]
pub(super) struct ConsumerMembershipState {
    /// `None` while not a member.
    pub(super) grant: Option<MemberGrant>,
    /// The partitions that the consumer has claimed.
    pub(super) holds: BTreeSet<TopicPartition>,
    /// Number of membership losses. Each one ends the ownership of all partitions.
    pub(super) losses: u64,
    /// Without another heartbeat, the group may reassign everything at this time. It may do so earlier after a
    /// disconnect that the client does not notice; two members then process the same records for a while, and one of
    /// them commits.
    pub(super) certain_until: Instant,
    /// Send time of the last successful request.
    heard: Instant,
    /// Why joining fails. The task keeps retrying.
    pub(super) trouble: Option<CallError>,
    /// The member id used for joining.
    id: String,
}

/// A consumer's membership. Dropping it stops the heartbeats, which the group soon detects.
#[derive(Debug)]
pub(super) struct MembershipHandle {
    pub(super) group: CoordinatorClient,
    state: watch::Sender<ConsumerMembershipState>,
    seen: watch::Receiver<ConsumerMembershipState>,
    task: JoinHandle<()>,
}

impl MembershipHandle {
    pub(super) fn begin(
        group: CoordinatorClient,
        wanted: Subscription,
        settings: ConsumerSettings,
    ) -> Self {
        let (state, seen) = watch::channel(ConsumerMembershipState {
            grant: None,
            holds: BTreeSet::new(),
            losses: 0,
            certain_until: Instant::now(),
            heard: Instant::now(),
            trouble: None,
            id: String::new(),
        });
        let member = MembershipTask {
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

    /// Whether the state has changed.
    pub(super) fn has_changed(&self) -> bool {
        self.seen.has_changed().unwrap_or(false)
    }

    /// Waits until the state changes.
    pub(super) async fn changed(&mut self) {
        // Cannot fail, because `self` owns a sender.
        let _ = self.seen.changed().await;
        self.seen.mark_changed();
    }

    /// Returns the current state. A join error is returned only once.
    pub(super) fn snapshot(&mut self) -> ConsumerMembershipState {
        let mut seen = self.seen.borrow_and_update().clone();
        self.state.send_if_modified(|state| {
            seen.trouble = state.trouble.take();
            false
        });
        seen
    }

    /// The last assignment; `None` if the membership was lost more than `losses` times.
    pub(super) fn grant(&self, losses: u64) -> Option<MemberGrant> {
        let state = self.seen.borrow();
        state.grant.clone().filter(|_| state.losses == losses)
    }

    /// Claims the `wanted` partitions that are still assigned. Returns the assignment and those partitions, if any.
    pub(super) fn take(
        &self,
        wanted: &BTreeSet<TopicPartition>,
    ) -> Option<(MemberGrant, BTreeSet<TopicPartition>)> {
        let mut taken = None;
        self.state.send_if_modified(|state| {
            if let Some(grant) = &state.grant {
                let held = wanted & &grant.assigned;
                state.holds.extend(held.iter().cloned());
                taken = Some((grant.clone(), held));
            }
            false
        });
        taken.filter(|(_, held)| !held.is_empty())
    }

    /// Releases partitions for reassignment.
    pub(super) fn release(&self, partitions: &BTreeSet<TopicPartition>) {
        self.state
            .send_modify(|state| state.holds.retain(|of| !partitions.contains(of)));
    }

    /// Leaves the group at once.
    pub(super) async fn leave(self) -> Result<(), CallError> {
        self.task.abort();
        // The join may have succeeded without a response.
        let id = self.seen.borrow().id.clone();
        if id.is_empty() {
            return Ok(());
        }
        self.group.leave(id).await
    }
}

impl Drop for MembershipHandle {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The task that talks to the coordinator.
struct MembershipTask {
    group: CoordinatorClient,
    wanted: Subscription,
    settings: ConsumerSettings,
    state: watch::Sender<ConsumerMembershipState>,
}

impl MembershipTask {
    async fn run(self) {
        // Time of the last contact with the coordinator.
        let mut silent_since = Instant::now();
        loop {
            let (joined, sent) = self.join(&mut silent_since).await;
            self.apply_grant(joined, sent);
            self.heartbeat_loop().await;
            self.state.send_modify(|state| {
                silent_since = state.heard;
                state.grant = None;
                state.holds.clear();
                state.losses += 1;
            });
        }
    }

    /// Joins as a new member, retrying indefinitely. Also returns the successful request's send time.
    async fn join(&self, silent_since: &mut Instant) -> (MemberGrant, Instant) {
        // Generated once, so that retries create only one member.
        let id = new_id();
        self.state.send_modify(|state| state.id.clone_from(&id));
        loop {
            let sent = Instant::now();
            let joining = self.group.join(id.clone(), &self.wanted, &self.settings);
            let error = match joining.await {
                Ok(grant) => return (grant, sent),
                Err(error) => error,
            };
            let is_silent_for_long = silent_since.elapsed() >= self.settings.retry_for;
            if error.is_transient() && !is_silent_for_long {
                sleep(RETRY_AFTER).await;
                continue;
            }
            *silent_since = Instant::now();
            self.state.send_modify(|state| state.trouble = Some(error));
            sleep(REFUSED_RETRY_AFTER).await;
        }
    }

    fn apply_grant(&self, grant: MemberGrant, sent: Instant) {
        self.state.send_modify(|state| {
            state.grant = Some(grant);
            state.certain_until = sent + capped(self.settings.session_timeout);
            state.heard = sent;
            state.trouble = None;
        });
    }

    /// Sends heartbeats until the membership is lost.
    async fn heartbeat_loop(&self) {
        let heartbeat_timeout = self.settings.session_timeout / 3;
        let mut changes = self.state.subscribe();
        loop {
            let state = changes.borrow_and_update().clone();
            let Some(grant) = state.grant else { return };
            let holds = &grant.assigned | &state.holds;
            let is_settled = holds == grant.assigned;
            if !is_settled {
                // There is nothing to report until the consumer releases a partition.
                let _ = timeout(
                    HEARTBEAT_WAIT_MAX.min(heartbeat_timeout),
                    self.wait_for_release(&mut changes, &holds),
                )
                .await;
            }
            let state = changes.borrow_and_update().clone();
            let holds = &grant.assigned | &state.holds;
            let wait = if is_settled {
                HEARTBEAT_WAIT_MAX.min(heartbeat_timeout)
            } else {
                Duration::ZERO
            };
            let sent = Instant::now();
            let answer = timeout(
                wait + heartbeat_timeout,
                self.group.heartbeat(&grant, &holds, wait),
            )
            .await;
            match answer {
                Ok(Ok(next)) => self.apply_grant(next, sent),
                Ok(Err(CallError::Refused(refusal)))
                    if refusal.is(Reason::UnknownMember) || refusal.is(Reason::StaleGeneration) =>
                {
                    tracing::info!(group = %self.group.name, %refusal, "removed from the group, rejoining");
                    return;
                }
                // The next join reports the error to the application.
                Ok(Err(error)) if error.denial().is_some() => return,
                _ if state.heard.elapsed() >= self.settings.session_timeout => return,
                // The coordinator is changing; the next one restarts all session timers.
                Ok(Err(CallError::Refused(_))) => sleep(RETRY_AFTER).await,
                _ => {
                    self.shorten_ownership();
                    sleep(RETRY_AFTER).await;
                }
            }
        }
    }

    /// Shortens `certain_until` after a possible disconnect, when the group keeps waiting only for static members.
    fn shorten_ownership(&self) {
        if self.settings.instance.is_none() {
            let by = Instant::now() + LOST_CONNECTION_WAIT;
            self.state
                .send_modify(|state| state.certain_until = state.certain_until.min(by));
        }
    }

    /// Waits until the consumer releases a partition.
    async fn wait_for_release(
        &self,
        changes: &mut watch::Receiver<ConsumerMembershipState>,
        held: &BTreeSet<TopicPartition>,
    ) {
        let has_let_go = |state: &ConsumerMembershipState| {
            let assigned = state.grant.as_ref().map(|grant| &grant.assigned);
            assigned.is_none_or(|assigned| (assigned | &state.holds) != *held)
        };
        // Cannot fail, because `self` owns a sender.
        let _ = changes.wait_for(has_let_go).await;
    }
}

fn new_id() -> String {
    uuid::Uuid::new_v4().to_string()
}
