//! The coordinator loop, active while this broker leads the coordinator's state group.
//!
//! A round decides the pending requests against the applied state and proposes all changes as one entry, so a thousand
//! offset commits cost one sync. The next round starts once that entry is applied: no decision depends on uncommitted
//! state. A parked request is decided again when its group changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::GroupName;
use replication::{ReadIndexError, StateGroup};
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::delete::expire_offsets;
use super::machine::{APPLIED, GroupsMachine, encode};
use super::request::DecisionContext;
use super::round::{CoordinatorRound, RoundOutcome};
use super::sessions::{MemberSessions, TICK};
use super::state::CoordinatorEntry;
use super::work::CoordinatorWork;
use crate::{Broker, ChangeError};

/// How often old offsets and unused groups are expired.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

/// How many requests one round takes.
const ROUND_REQUESTS_MAX: usize = 4_096;

/// Limits how long a round decides requests, and checks topics, while it holds the state locks.
const ROUND_TIME_MAX: Duration = Duration::from_millis(20);

/// The most bytes of an entry: it is sent in one message.
const ENTRY_BYTES_MAX: usize = 16 << 20;

/// How long to wait for a quorum. After that another broker may be the coordinator.
const QUORUM_WAIT_MAX: Duration = Duration::from_secs(1);

/// The poll interval of `catch_up`.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(20);

type CoordinatorQueue = mpsc::Receiver<Box<dyn CoordinatorWork>>;

/// Coordinates whenever this broker leads, until it stops.
pub(super) async fn run(
    broker: Arc<Broker>,
    group: StateGroup<GroupsMachine>,
    mut queue: CoordinatorQueue,
) {
    loop {
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => break,
            status = group.serving() => if let Some(reason) = status.stopped {
                tracing::error!(%reason, "groups are not coordinated here any more");
                refuse_all(&broker, &group, &mut queue).await;
                break;
            },
            asked = queue.recv() => {
                let Some(work) = asked else { return };
                work.refuse(&not_leading(&broker, &group));
                continue;
            }
        }
        let mut tenure = ActiveCoordinator::begin(&broker, &group);
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => {}
            () = group.stops_serving() => {}
            reason = tenure.run_rounds(&mut queue) => tracing::debug!(%reason, "coordinator restarts"),
        }
        tenure.end();
    }
    queue.close();
    while let Some(work) = queue.recv().await {
        work.refuse(&ChangeError::ShuttingDown);
    }
}

async fn refuse_all(
    broker: &Broker,
    group: &StateGroup<GroupsMachine>,
    queue: &mut CoordinatorQueue,
) {
    loop {
        let asked = tokio::select! {
            asked = queue.recv() => asked,
            () = broker.wait_for_shutdown() => None,
        };
        let Some(work) = asked else { return };
        let reason = match group.status().stopped {
            Some(reason) => ChangeError::Stopped {
                reason: reason.to_string(),
            },
            None => not_leading(broker, group),
        };
        work.refuse(&reason);
    }
}

fn not_leading(broker: &Broker, group: &StateGroup<GroupsMachine>) -> ChangeError {
    ChangeError::NotLeader {
        leader: group.leader().and_then(|leader| broker.broker_of(leader)),
    }
}

/// The in-memory state of one uninterrupted period as coordinator.
struct ActiveCoordinator<'a> {
    broker: &'a Broker,
    group: &'a StateGroup<GroupsMachine>,
    sessions: MemberSessions,
    /// Requests parked until their group changes.
    parked: BTreeMap<GroupName, Vec<Box<dyn CoordinatorWork>>>,
    /// Requests decided but not yet committed or confirmed.
    decided: Vec<Box<dyn CoordinatorWork>>,
    /// Groups that have changed in the last round.
    changed: BTreeSet<GroupName>,
    /// Taken from the queue, and not yet decided.
    waiting: Vec<Box<dyn CoordinatorWork>>,
    /// Groups to check for topic changes.
    topics_to_check: BTreeSet<GroupName>,
    /// Groups whose target assignment is stale.
    pending_targets: BTreeSet<GroupName>,
    /// The version of the state whose members all have sessions.
    known_version: Option<u64>,
    /// When parked requests are next checked.
    next_check: Instant,
    next_expiry: Instant,
}

impl<'a> ActiveCoordinator<'a> {
    fn begin(broker: &'a Broker, group: &'a StateGroup<GroupsMachine>) -> Self {
        let now = Instant::now();
        Self {
            broker,
            group,
            sessions: MemberSessions::default(),
            parked: BTreeMap::new(),
            decided: Vec::new(),
            changed: BTreeSet::new(),
            waiting: Vec::new(),
            topics_to_check: BTreeSet::new(),
            pending_targets: BTreeSet::new(),
            known_version: None,
            next_check: now,
            next_expiry: now + EXPIRY_INTERVAL,
        }
    }

    /// Fails all pending requests, so that clients retry at the new coordinator.
    fn end(self) {
        let reason = match self.broker.is_stopping() {
            true => ChangeError::ShuttingDown,
            false => not_leading(self.broker, self.group),
        };
        let held = self.parked.into_values().flatten();
        for work in held.chain(self.waiting) {
            work.refuse(&reason);
        }
        // Their entry may still commit.
        for work in self.decided {
            work.refuse(&ChangeError::OutcomeUnknown);
        }
    }

    /// Runs rounds until an error leaves the state or the leadership uncertain; returns that error.
    async fn run_rounds(&mut self, queue: &mut CoordinatorQueue) -> ChangeError {
        catch_up(self.broker, self.group, queue).await;
        let mut topics = self.broker.metadata.applied();
        topics.mark_changed();
        loop {
            // Drain the queue even when other work is pending.
            while self.waiting.len() < ROUND_REQUESTS_MAX
                && let Ok(work) = queue.try_recv()
            {
                self.waiting.push(work);
            }
            if self.topics_to_check.is_empty() && topics.has_changed().unwrap_or(false) {
                topics.mark_unchanged();
                self.topics_to_check = self
                    .group
                    .read(|machine| machine.groups().groups.keys().cloned().collect());
            }
            let decided = self.decide();
            let began = Instant::now();
            let outcome = self.commit_round(decided).await;
            // No heartbeat was processed meanwhile.
            self.sessions.extend_all(began.elapsed());
            match outcome {
                Ok(()) => self.decided.drain(..).for_each(|work| work.answer()),
                Err(reason) => {
                    for work in std::mem::take(&mut self.decided) {
                        work.refuse(&reason);
                    }
                    if !is_without_effect(&reason) {
                        return reason;
                    }
                    tracing::warn!(%reason, "changes of consumer groups are refused");
                    // The round had no effect: decide everything again after a tick.
                    self.known_version = None;
                    let held = std::mem::take(&mut self.parked);
                    self.waiting.extend(held.into_values().flatten());
                    topics.mark_changed();
                    sleep(TICK).await;
                }
            }
            let has_more = !self.topics_to_check.is_empty() || !self.pending_targets.is_empty();
            if has_more || !self.changed.is_empty() || !self.waiting.is_empty() {
                // A round that wrote nothing has not yielded yet.
                yield_now().await;
                continue;
            }
            let is_anybody_there = self.sessions.has_timers() || !self.parked.is_empty();
            tokio::select! {
                biased;
                taken = queue.recv_many(&mut self.waiting, ROUND_REQUESTS_MAX) => if taken == 0 {
                    return ChangeError::ShuttingDown;
                },
                _ = topics.changed() => topics.mark_changed(),
                () = sleep(TICK), if is_anybody_there => {}
                () = tokio::time::sleep_until(self.next_expiry) => {}
            }
        }
    }

    /// Decides all that can be decided now.
    fn decide(&mut self) -> RoundOutcome {
        let (broker, group) = (self.broker, self.group);
        let time = broker.clock.now();
        let is_first_release = |id| broker.gossip.was_of_first_release(id);
        group.read(|machine| {
            broker.state(|cluster| {
                let now = Instant::now();
                let state = machine.groups();
                let mut round =
                    CoordinatorRound::new(state, cluster, (now, time), &is_first_release);
                if self.known_version != Some(state.version) {
                    // A member may have joined in an entry whose outcome was unknown.
                    self.sessions.adopt(state, now);
                    self.known_version = Some(state.version);
                    let groups = state.groups.iter();
                    let to_aim = groups.filter(|(_, kept)| kept.group.consumer.is_to_aim);
                    self.pending_targets = to_aim.map(|(name, _)| name.clone()).collect();
                }
                if now >= self.next_expiry {
                    self.next_expiry = now + EXPIRY_INTERVAL;
                    expire_offsets(&mut round, broker.settings.offsets_retention);
                }
                self.sessions.expire(&mut round);
                let mut work = self.wake(now);
                work.append(&mut self.waiting);
                let mut work = work.into_iter();
                while !round.is_full()
                    && now.elapsed() < ROUND_TIME_MAX
                    && let Some(one) = work.next()
                {
                    self.decide_request(one, &mut round);
                }
                self.waiting = work.collect();
                self.notice_topics(&mut round);
                // Compute targets in this round, so that parked joins and heartbeats get their new assignments at once.
                self.pending_targets
                    .append(&mut round.take_pending_targets());
                while round.can_compute_target()
                    && let Some(name) = self.pending_targets.pop_first()
                {
                    round.compute_target_assignment(&name);
                    for one in self.parked.remove(&name).unwrap_or_default() {
                        self.decide_request(one, &mut round);
                    }
                }
                round.decided()
            })
        })
    }

    /// Skips a request whose caller has disconnected.
    fn decide_request(
        &mut self,
        mut work: Box<dyn CoordinatorWork>,
        round: &mut CoordinatorRound<'_>,
    ) {
        if work.is_abandoned() {
            return work.lose(&mut self.sessions, round.now);
        }
        let mut context = DecisionContext {
            round,
            sessions: &mut self.sessions,
        };
        if work.decide(&mut context) {
            self.decided.push(work);
        } else {
            let held = self.parked.entry(work.group().clone());
            held.or_default().push(work);
        }
    }

    /// Invalidates the target assignment of groups whose topics were created, deleted or extended.
    fn notice_topics(&mut self, round: &mut CoordinatorRound<'_>) {
        let began = Instant::now();
        while !round.is_full()
            && began.elapsed() < ROUND_TIME_MAX
            && let Some(name) = self.topics_to_check.pop_first()
        {
            let consumer = round.group(&name).map(|group| &group.consumer);
            let is_unaware = consumer.is_some_and(|consumer| {
                !consumer.members.is_empty() && !consumer.knows_topics(round.cluster)
            });
            if is_unaware {
                round.invalidate_target(&name);
            }
        }
    }

    /// Takes the parked requests whose group changed, whose deadline passed or whose caller disconnected.
    fn wake(&mut self, now: Instant) -> Vec<Box<dyn CoordinatorWork>> {
        let changed = std::mem::take(&mut self.changed);
        let held = &mut self.parked;
        let of_changed = changed.iter().filter_map(|name| held.remove(name));
        let mut woken: Vec<_> = of_changed.flatten().collect();
        if now >= self.next_check {
            self.next_check = now + TICK;
            let is_due = |work: &mut Box<dyn CoordinatorWork>| {
                work.is_abandoned() || work.ask_again_at().is_some_and(|at| at <= now)
            };
            for held in held.values_mut() {
                woken.extend(held.extract_if(.., is_due));
            }
            held.retain(|_, held| !held.is_empty());
        }
        woken
    }

    /// Replicates the round's changes; without changes, confirms the leadership.
    async fn commit_round(&mut self, decided: RoundOutcome) -> Result<(), ChangeError> {
        if decided.changes.is_empty() {
            let is_read = self.decided.iter().any(|work| work.is_read());
            if self.decided.is_empty() || (!is_read && self.group.is_confirmed()) {
                return Ok(());
            }
            return confirm(self.broker, self.group).await;
        }
        let entry = CoordinatorEntry {
            version: decided.version,
            metadata: self.broker.metadata.applied_index().get(),
            changes: decided.changes,
        };
        let too_large = |reason| ChangeError::TooLarge { reason };
        let bytes = encode(&entry).map_err(too_large)?;
        if bytes.len() > ENTRY_BYTES_MAX {
            let (bytes, limit) = (bytes.len(), ENTRY_BYTES_MAX);
            return Err(too_large(format!(
                "{bytes} bytes at once, the limit is {limit}"
            )));
        }
        // Never forward the entry: another coordinator may have decided differently.
        let proposed = self.group.propose_here(bytes).await;
        match proposed.map_err(|error| self.broker.change_error(error))? {
            taken if taken == APPLIED => {
                self.changed = decided.changed;
                self.known_version = Some(decided.version + 1);
                Ok(())
            }
            // An entry whose outcome was unknown was applied first.
            _ => Err(ChangeError::NotLeader { leader: None }),
        }
    }
}

/// Waits until the local metadata is as new as that of the last decision: stale topics would briefly revoke partitions.
/// Refuses requests after `QUORUM_WAIT_MAX`.
async fn catch_up(
    broker: &Broker,
    group: &StateGroup<GroupsMachine>,
    queue: &mut CoordinatorQueue,
) {
    let known = group.read(|machine| machine.groups().metadata);
    let refuse_from = Instant::now() + QUORUM_WAIT_MAX;
    while broker.metadata.applied_index().get() < known {
        tokio::select! {
            () = sleep(CATCH_UP_INTERVAL) => {}
            Some(work) = queue.recv(), if Instant::now() >= refuse_from => {
                work.refuse(&ChangeError::NotLeader { leader: None });
            }
        }
    }
}

/// Whether nothing was written and this broker may still be the coordinator.
const fn is_without_effect(reason: &ChangeError) -> bool {
    matches!(
        reason,
        ChangeError::NoQuorum
            | ChangeError::NoSpace { .. }
            | ChangeError::TooManyWaiting { .. }
            | ChangeError::TooLarge { .. }
    )
}

/// Confirms the leadership with a quorum, so that the response is no older than any coordinator's earlier one.
pub(super) async fn confirm(
    broker: &Broker,
    group: &StateGroup<GroupsMachine>,
) -> Result<(), ChangeError> {
    match timeout(QUORUM_WAIT_MAX, group.confirm()).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(ReadIndexError::Stopped { reason })) => Err(ChangeError::Stopped {
            reason: reason.to_string(),
        }),
        Ok(Err(ReadIndexError::NotLeader { .. })) => Err(not_leading(broker, group)),
        Ok(Err(ReadIndexError::NoQuorum { .. })) | Err(_) => Err(ChangeError::NoQuorum),
    }
}
