//! The keeper, a group's maintenance task: stores checkpoints, advances the snapshot, purges the log and publishes
//! leadership.

mod succession;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use model::{GroupId, ReplicaId};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::members::Members;
use crate::modes::idle_time::IdleTime;
use crate::modes::{Instance, InstanceState, Instances, enrolments, heartbeats};
use crate::process;
use crate::raft::handover::Handover;
use crate::raft::shared::GroupShared;
use crate::settings::ReplicationSettings;

pub(crate) use succession::CAMPAIGNS_MAX;

/// Delay before a failed disk operation is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Limit on a partition's checkpoints queued while the disk fails; the oldest are dropped first.
const CHECKPOINTS_WAITING_MAX: usize = 16;
/// Initial delay, doubled per attempt, before a new group's first voter stands for election. The other voters are still
/// opening.
const STAND_INTERVAL: Duration = Duration::from_millis(50);
const STANDS_MAX: u32 = 6;
/// Election timeouts that a proposer waits while leadership in its term is unconfirmed.
const PROPOSAL_ELECTION_TIMEOUTS: u32 = 2;

/// The leadership as known to this replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Leadership {
    pub(crate) leader: Option<ReplicaId>,
    pub(crate) term: u64,
    pub(crate) members: Members,
    /// The voters in only one half of a joint configuration.
    pub(crate) half_voters: BTreeSet<ReplicaId>,
    /// The number of decided elections that this replica has seen.
    pub(crate) elections: u64,
    /// Why the group has stopped, if it has.
    pub(crate) stopped: Option<Arc<str>>,
}

impl Leadership {
    /// Returns whether anything changed.
    fn update(&mut self, mut now: Self) -> bool {
        let is_decided = now.leader.is_some() && (now.leader, now.term) != (self.leader, self.term);
        now.elections = self.elections + u64::from(is_decided);
        now.stopped = self.stopped.clone();
        std::mem::replace(self, now.clone()) != now
    }
}

pub(crate) struct Keeper {
    shared: Arc<GroupShared>,
    instances: Arc<Instances>,
    replica: ReplicaId,
    slow_follower_timeout: Duration,
    leadership: watch::Sender<Leadership>,
}

impl Keeper {
    pub(crate) fn new(instances: Arc<Instances>, settings: &ReplicationSettings) -> Self {
        // Only a group without other members is opened hibernating.
        let leadership = instances.dormant().map(|dormant| Leadership {
            leader: Some(dormant.leader),
            term: *dormant.last.leader_id,
            members: Members::of_voters([dormant.leader]),
            ..Leadership::default()
        });
        Self {
            shared: instances.shared.clone(),
            instances,
            replica: settings.replica,
            slow_follower_timeout: settings.slow_follower_timeout,
            leadership: watch::Sender::new(leadership.unwrap_or_default()),
        }
    }

    pub(crate) fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    /// Runs until the group stops. Short-lived futures are boxed to keep the task small, because thousands of keepers
    /// sit idle for hibernating groups.
    pub(crate) async fn run(self) {
        let mut votes = self.shared.votes.votes.failed();
        let failed = async {
            let reason = votes.wait_for(Option::is_some).await;
            // The sender outlives the group.
            reason.ok().and_then(|reason| reason.clone())
        };
        let (reason, has_failed) = tokio::select! {
            reason = self.follow_leadership() => (reason, self.shared.log.failed().is_some()),
            () = self.shared.log_failed.notified() => (self.reason(self.instances.current().as_deref()), true),
            reason = failed => (reason.unwrap_or_else(|| "votes cannot be saved".into()), true),
            never = succession::watch_leaders(&self.instances, self.replica, self.leadership()) => match never {},
            () = self.keep() => return,
            () = self.expire_proposals() => return,
            () = async {
                Box::pin(self.stand()).await;
                std::future::pending().await
            } => return,
        };
        Box::pin(self.end(reason, has_failed)).await;
    }

    async fn end(&self, reason: Arc<str>, has_failed: bool) {
        if has_failed && !self.shared.is_stopping() {
            self.publish_stopped(&reason);
            self.transfer_after_failure().await;
            self.instances.stop().await;
        }
        let log = self.shared.log.path().display();
        if self.shared.is_stopping() {
            tracing::debug!(%log, "the group has stopped");
        } else {
            tracing::warn!(%log, %reason, "the group has stopped");
        }
        self.publish_stopped(&reason);
    }

    fn publish_stopped(&self, reason: &Arc<str>) {
        let reason = Some(reason.clone());
        self.leadership.send_modify(|now| now.stopped = reason);
        self.shared.watches.fire();
    }

    /// Publishes leadership until Raft stops, then returns the reason.
    async fn follow_leadership(&self) -> Arc<str> {
        let mut idle = IdleTime::new(&self.instances.pulses.settings);
        loop {
            let changed = self.instances.changed.notified();
            let raft = match self.instances.state() {
                InstanceState::Runs(raft) => raft,
                InstanceState::Hibernates(_) if self.instances.is_closed() => {
                    return self.reason(None);
                }
                // The leadership does not change while the group hibernates.
                InstanceState::Hibernates(dormant) => tokio::select! {
                    biased;
                    () = changed => continue,
                    reason = self.instances.sole.keep(idle.usual) => return self.failure().unwrap_or(reason),
                    never = enrolments::keep(&self.instances, &dormant) => match never {},
                },
            };
            let idle_time = idle.at(Instant::now());
            Box::pin(self.follow_instance(&raft, idle_time)).await;
            idle.end(idle_time, Instant::now());
            self.instances.wait_for_replacement().await;
            let next = self.instances.current();
            if next.is_some_and(|next| Arc::ptr_eq(&next, &raft)) {
                return self.reason(Some(&raft));
            }
        }
    }

    /// Publishes leadership until the instance stops.
    async fn follow_instance(&self, raft: &Instance, idle_time: Duration) {
        let mut metrics = raft.server_metrics();
        loop {
            let now = {
                let metrics = metrics.borrow_and_update();
                let members = metrics.membership_config.membership();
                let replicas =
                    |ids: &mut dyn Iterator<Item = u64>| ids.map(ReplicaId::new).collect();
                Leadership {
                    leader: metrics.current_leader.map(ReplicaId::new),
                    term: metrics.vote.leader_id.term,
                    members: Members {
                        voters: replicas(&mut members.voter_ids()),
                        learners: replicas(&mut members.learner_ids()),
                    },
                    half_voters: match &members.get_joint_config()[..] {
                        [old, new] => replicas(&mut old.symmetric_difference(new).copied()),
                        _ => BTreeSet::new(),
                    },
                    elections: 0,
                    stopped: None,
                }
            };
            let is_alone = now.members == Members::of_voters([self.replica]);
            let leader = now.leader;
            if self.leadership.send_if_modified(|known| known.update(now)) {
                self.shared.watches.fire();
            }
            let changed = tokio::select! {
                changed = metrics.changed() => changed,
                never = self.tick(raft, leader, is_alone, idle_time) => match never {},
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Drives a leader's heartbeats and the other replicas' election timers. A restarted leader does not resume leading
    /// unless it is alone and has lost nothing; otherwise openraft would restore it and no timer would tick.
    async fn tick(
        &self,
        raft: &Instance,
        leader: Option<ReplicaId>,
        is_alone: bool,
        idle_time: Duration,
    ) -> Infallible {
        let tick = |ticks| raft.runtime_config().tick(ticks);
        let leads = leader == Some(self.replica);
        if leader.is_some() && !leads {
            return self.instances.ticks.follow(tick).await;
        }
        tick(!leads);
        if !leads {
            return std::future::pending().await;
        }
        if is_alone && matches!(self.instances.group(), GroupId::Log { .. }) {
            let mut pause = self.instances.ticks.heartbeat;
            loop {
                let has_held_up = self.instances.hand_over_to_sole().await;
                tokio::time::sleep(pause.min(self.instances.pulses.settings.hibernate_after)).await;
                // Back off: on a slow disk, such an attempt blocks proposals for a long time and then fails.
                if has_held_up {
                    pause = pause.saturating_mul(2);
                }
            }
        }
        let is_only_voter = self.leadership.borrow().members.is_only_voter(self.replica);
        tokio::select! {
            never = heartbeats::send(&self.instances, raft, is_only_voter), if !is_alone => never,
            never = self.hibernate_when_idle(idle_time) => never,
        }
    }

    /// Tries to hibernate each time that nothing was proposed for `idle_time`.
    async fn hibernate_when_idle(&self, idle_time: Duration) -> Infallible {
        if let GroupId::Log { .. } = self.instances.group() {
            // Start the pulses now, because hibernation needs a pulse session with each follower's broker.
            let voters = self.leadership.borrow().members.voters.clone();
            let others = voters.into_iter().filter(|voter| *voter != self.replica);
            others.for_each(|other| drop(self.instances.pulses.contact(other)));
        }
        let mut end = self.shared.log.ends().end_index;
        loop {
            tokio::time::sleep(idle_time).await;
            let now = self.shared.log.ends().end_index;
            if std::mem::replace(&mut end, now) == now {
                self.instances.hibernate_as_leader().await;
            }
        }
    }

    /// Stands for election until there is a leader, if this replica is a new group's first voter. Pre-votes do not
    /// raise the term.
    async fn stand(&self) {
        let mut leadership = self.leadership.subscribe();
        let stands = match self.instances.stands_first {
            true => STANDS_MAX,
            false => 0,
        };
        for stand in 0..stands {
            let decided = leadership.wait_for(|now| now.leader.is_some());
            if tokio::time::timeout(STAND_INTERVAL * (1 << stand), decided)
                .await
                .is_ok()
            {
                break;
            }
            let Some(raft) = self.instances.current() else {
                break;
            };
            if raft.trigger().elect(true).await.is_err() {
                break;
            }
        }
    }

    /// Transfers leadership after a disk failure.
    async fn transfer_after_failure(&self) {
        let handover = match self.instances.state() {
            InstanceState::Runs(raft) => Handover::of(&raft, self.replica),
            InstanceState::Hibernates(dormant) => Handover::of_dormant(&dormant),
        };
        if let Some(handover) = handover {
            let log = self.shared.log.path().display();
            let heir = handover.heir();
            tracing::warn!(%log, %heir, "disk failed, transferring leadership");
            self.instances.hand_over(handover).await;
        }
    }

    /// Times out proposals with an unknown outcome. A partitioned leader neither commits them nor learns of its
    /// successor.
    async fn expire_proposals(&self) {
        let timeout = self.instances.election_timeout * PROPOSAL_ELECTION_TIMEOUTS;
        loop {
            self.shared.waiting.wait_non_empty().await;
            while let Some(since) = self.shared.waiting.since() {
                let now = Instant::now();
                // Proposals of a confirmed term keep waiting and are checked again.
                let until = (since + timeout).max(now + timeout / 4);
                Box::pin(tokio::time::sleep_until(until)).await;
                let Some(before) = Instant::now().checked_sub(timeout) else {
                    continue;
                };
                let given_up = self.shared.waiting.give_up(before, self.term_led());
                if given_up > 0 {
                    let log = self.shared.log.path().display();
                    tracing::warn!(%log, given_up, "proposals have an unknown outcome: no quorum has answered");
                }
            }
        }
    }

    /// The term in which this replica leads, if a quorum recently confirmed it.
    fn term_led(&self) -> Option<u64> {
        let leadership = self.leadership.borrow();
        let is_confirmed = self.instances.leads_confirmed(&leadership, self.replica);
        is_confirmed.then_some(leadership.term)
    }

    fn failure(&self) -> Option<Arc<str>> {
        Some(self.shared.log.failed()?.to_string().into())
    }

    /// Why the group has stopped. `raft` is its last instance, if it had one.
    fn reason(&self, raft: Option<&Instance>) -> Arc<str> {
        if let Some(failure) = self.failure() {
            return failure;
        }
        let error =
            raft.and_then(|raft| raft.metrics().borrow_watched().running_state.clone().err());
        match error {
            None | Some(Fatal::Stopped) => "it was stopped".into(),
            Some(error) => error.to_string().into(),
        }
    }

    /// Does the state machine's blocking work: checkpoints and the snapshot.
    async fn keep(&self) {
        let mut held_up_since = None;
        loop {
            let done = async { (self.store_checkpoints().await, self.move_snapshot().await) };
            let (Some(stored), Some(moved)) = Box::pin(done).await else {
                // Raft or the runtime is shutting down; another branch reports why.
                return std::future::pending().await;
            };
            let now = Instant::now();
            let since = *held_up_since.get_or_insert(now);
            if moved {
                held_up_since = None;
            } else if now.duration_since(since) >= self.slow_follower_timeout {
                self.stop_sending_purgeable();
            }
            let called = self.shared.keeper.notified();
            if stored && moved {
                called.await;
            } else {
                // Nothing signals when the obstacle clears, so retry after a timeout.
                let _ = Box::pin(tokio::time::timeout(RETRY_INTERVAL, called)).await;
            }
        }
    }

    /// Stops sending entries that are due to be purged.
    fn stop_sending_purgeable(&self) {
        let Some(last) = self.shared.last_in_snapshot() else {
            return;
        };
        let not_sent_below = &self.shared.links.not_sent_below;
        if not_sent_below.swap(last.index + 1, Ordering::AcqRel) <= last.index {
            let log = self.shared.log.path().display();
            tracing::warn!(%log, upto = last.index, "slow follower blocks the log purge, sending it the snapshot");
        }
    }

    /// Stores the queued checkpoints, and queues the failed ones again. Returns whether all were stored; `None` if the
    /// core is shutting down.
    async fn store_checkpoints(&self) -> Option<bool> {
        let waiting = std::mem::take(&mut *self.shared.checkpoints.lock());
        let mut refused = Vec::new();
        for (base, state) in waiting {
            let shared = self.shared.clone();
            let frozen = state.clone();
            let stored = move || {
                shared.log.set_state_bytes(frozen.len());
                shared.skips_checkpoint(base, frozen.len())
                    || shared.store_checkpoint(base, &frozen)
            };
            if !process::blocking(stored).await.ok()? {
                refused.push((base, state));
            }
        }
        let all = refused.is_empty();
        let waiting_max = match self.shared.is_state_group() {
            true => 1,
            false => CHECKPOINTS_WAITING_MAX,
        };
        let mut waiting = self.shared.checkpoints.lock();
        waiting.splice(..0, refused);
        let too_many = waiting.len().saturating_sub(waiting_max);
        waiting.drain(..too_many);
        Some(all)
    }

    /// Stores the snapshot durably, notifies openraft, then purges the log up to it. Returns whether that is complete;
    /// `None` at shutdown.
    async fn move_snapshot(&self) -> Option<bool> {
        let shared = self.shared.clone();
        let advance = process::blocking(move || shared.advance_snapshot());
        let last = match advance.await.ok()? {
            Ok(Some(last)) => last,
            Ok(None) => return Some(true),
            Err(error) => {
                let log = self.shared.log.path().display();
                tracing::warn!(%log, %error, "snapshot not stored, log not trimmed");
                return Some(false);
            }
        };
        let triggered = async {
            if self.instances.purge_as_sole(last).await {
                return Some(());
            }
            let raft = self.instances.awake().await.ok()?;
            raft.trigger().snapshot().await.ok()?;
            let mut snapshot = raft.watch_snapshot_progress();
            // openraft ignores the trigger while it builds an older snapshot.
            let built = async { snapshot.wait_until_ge(&Some(last)).await.ok() };
            tokio::time::timeout(RETRY_INTERVAL, built).await.ok()??;
            // Ask for one index more than needed: openraft ignores an index that it has already scheduled, even if it
            // postponed that purge and no longer leads. It never purges beyond the snapshot.
            raft.trigger().purge_log(last.index + 1).await.ok()
        };
        // The caller's retry triggers the purge again, on the next instance if this one has stopped.
        if triggered.await.is_none() {
            return Some(false);
        }
        // openraft purges asynchronously, once no follower is being sent these entries.
        let purged = self.shared.log.ends().purged;
        Some(purged.is_some_and(|purged| purged.index.get() >= last.index))
    }
}
