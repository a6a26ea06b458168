//! Wakes a [hibernating](super::hibernate) group: starts its Raft instance, and restores the lease that pulses have
//! kept alive.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::timeout;

use super::dormant::{Dormant, DormantPeer};
use super::instance::{Instance, InstanceState, Instances, StartRole};
use super::uses::InUse;
use crate::error::OpenGroupError;
use crate::raft::ticks::FollowerPosition;
use crate::raft::types::commit_request;

type Started = Result<Arc<Instance>, OpenGroupError>;

impl Instances {
    /// The running instance; wakes a resting or hibernating group first. Fails if the group has stopped or the instance
    /// does not start.
    pub(crate) async fn awake(self: &Arc<Self>) -> Result<InUse<'_>, OpenGroupError> {
        // Claim first, or a sole replica would shut the new instance down again before this call gets hold of it.
        let _claim = self.uses.claim();
        self.ticks.end_enrolment();
        self.rest_gate.end_rest().await;
        loop {
            if let Some(in_use) = self.uses.of(|| self.current()) {
                return Ok(in_use);
            }
            self.clone().woken(true).await?;
        }
    }

    /// Like [`Instances::awake`], but leaves an open sole writer in place. After `None`, the caller offers its proposal
    /// to that writer again.
    pub(crate) async fn awake_unless_sole(
        self: &Arc<Self>,
    ) -> Result<Option<InUse<'_>>, OpenGroupError> {
        let in_use = self.uses.of(|| self.current());
        if in_use.is_none() {
            self.clone().woken(false).await?;
        }
        Ok(in_use)
    }

    /// Wakes the group on its home core. Boxed rather than `async`, because this rarely needed future would otherwise
    /// enlarge every future that proposes something.
    fn woken(self: Arc<Self>, needs_raft: bool) -> BoxFuture<'static, Result<(), OpenGroupError>> {
        let woken = async move {
            self.check_open()?;
            let this = self.clone();
            self.change(async move { this.wake(needs_raft).await })
                .await?
        };
        woken.boxed()
    }

    async fn wake(&self, needs_raft: bool) -> Result<(), OpenGroupError> {
        let _alone = self.replacing.lock().await;
        let Some(dormant) = self.dormant() else {
            return Ok(());
        };
        self.check_open()?;
        if !needs_raft && self.sole.is_open() {
            return Ok(());
        }
        self.drain_sole().await?;
        let started = match dormant.followed() {
            Some(leader) => self.start_follower(&dormant, leader).await,
            None => self.start_leader(&dormant).await,
        };
        let log = self.shared.log.path().display();
        let raft = started.inspect_err(|error| {
            tracing::warn!(%log, %error, "waking the group failed, the next request retries");
        })?;
        tracing::debug!(%log, "the group wakes");
        self.set_current(InstanceState::Runs(raft));
        self.uses.open();
        Ok(())
    }

    async fn start_follower(&self, dormant: &Dormant, leader: &DormantPeer) -> Started {
        // An open enrolment confirms the leader, so it must end before the instance can vote for another.
        dormant.end_enrolments();
        if let Some(at) = leader.heard() {
            self.ticks.heard(at, None);
            let position = FollowerPosition::level(dormant.vote(), dormant.last);
            self.shared.record_leader_commit(position, at);
        }
        let raft = self.start(StartRole::Follows).await?;
        if self.holds_lease(dormant) {
            // Replays the last pulse as a heartbeat; otherwise the new instance would vote at once.
            let heartbeat = raft.append_entries(commit_request(dormant.vote(), dormant.last));
            // The keeper reports an instance that has stopped.
            let _ = heartbeat.await;
        }
        Ok(raft)
    }

    async fn start_leader(&self, dormant: &Arc<Dormant>) -> Started {
        let last = Some(dormant.last);
        let known = dormant.caught_up_within(self.lease());
        *self.last_quiet.lock() = Some(dormant.clone());
        let _replay = self.shared.links.replay.begin(dormant.last, known.clone());
        let started = self.start(StartRole::ResumesLeading).await;
        if let Ok(raft) = &started {
            let mut metrics = raft.data_metrics();
            let replayed = metrics.wait_until(|now| {
                let matched = now.replication.as_ref();
                matched.is_none_or(|all| known.iter().all(|one| all.get(&one.get()) == Some(&last)))
            });
            // If the replay times out, the remaining probes are really sent to the followers.
            let _ = timeout(self.lease() / 4, replayed).await;
        }
        started
    }
}
