//! A partition without writes *rests*: its Raft instances keep running, but the [pulses](crate::pulse) between brokers
//! replace their heartbeats.
//!
//! Before a rest, the leader gives each follower an [enrolment](crate::pulse::Enrolment). While the enrolment lasts,
//! each answered pulse counts as a heartbeat of this partition. The rest ends when any enrolment ends.
//!
//! There are two leases: openraft's, which counts only its own requests, and the [real lease](super::lease), which also
//! counts pulses. openraft's expires during a rest, so it would refuse proposals. Before the instance is used again,
//! one heartbeat is therefore [answered locally](crate::raft::replay). That answer never confirms a read, and never
//! extends the real lease.

use std::mem;
use std::sync::Arc;

use futures_util::future::{OptionFuture, select_all};
use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftDataMetrics;
use openraft::raft::ClientWriteResult;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::{Dormant, Instance, Instances};
use crate::raft::proposal::Proposal;
use crate::raft::responder::AckResponder;
use crate::raft::types::{CommittedTerm, Types};

/// A proposal for an instance. Dropping it reports an unknown outcome.
pub(crate) struct RaftWrite {
    pub(crate) term: u64,
    pub(crate) proposal: Proposal,
    pub(crate) responder: AckResponder<ClientWriteResult<Types>>,
}

/// Holds back the callers that need a leader's Raft instance until its rest has ended. A caller must first
/// [claim](super::uses::Uses::claim) the instance, so that no new rest begins.
#[derive(Default)]
pub(crate) struct RestGate {
    /// `None` while the gate is open, that is, unless the leader rests.
    waiting: Mutex<Option<RestWaiters>>,
    opened: Notify,
}

struct RestWaiters {
    /// Callers end the enrolments in this state on their own thread. So if the partition's thread hangs, pulses stop
    /// counting as its heartbeats, and the followers elect another leader.
    rest_state: Arc<Dormant>,
    writes: Vec<RaftWrite>,
}

/// Ends a rest on drop, so that a cancelled rest ends too.
struct RestGuard<'a> {
    instances: &'a Instances,
    rest_state: &'a Arc<Dormant>,
}

impl RaftWrite {
    pub(crate) async fn submit(self, raft: &Instance) {
        let write = raft
            .write(self.proposal)
            .with_leader(CommittedTerm::new(self.term));
        // A stopped instance drops the responder.
        let _ = write.responder(self.responder).await;
    }
}

impl RestGate {
    /// If the leader rests, ends the rest and queues the write, which the resting task then submits. That way a request
    /// for many partitions does not wait for each to wake. Otherwise returns the write.
    pub(crate) fn queue_if_resting(&self, write: RaftWrite) -> Option<RaftWrite> {
        match &mut *self.waiting.lock() {
            None => return Some(write),
            Some(waiting) => {
                waiting.rest_state.end_enrolments();
                waiting.writes.push(write);
            }
        }
        None
    }

    /// Ends the rest, if there is one, and waits until the gate is open.
    pub(super) async fn end_rest(&self) {
        loop {
            let opened = self.opened.notified();
            match &*self.waiting.lock() {
                None => return,
                Some(waiting) => waiting.rest_state.end_enrolments(),
            }
            opened.await;
        }
    }

    /// Takes the queued writes. Opens the gate and returns `None` only once none is left, so that no later write
    /// overtakes a queued one. Wakes no caller: [`RestGuard`] does that.
    fn take_writes(&self) -> Option<Vec<RaftWrite>> {
        let mut waiting = self.waiting.lock();
        waiting.take_if(|it| it.writes.is_empty());
        waiting.as_mut().map(|it| mem::take(&mut it.writes))
    }
}

impl Instances {
    /// The state that this leader would rest with, if everything is committed, and every follower holds the whole log
    /// and answers pulses.
    pub(crate) fn state_to_rest_with(&self, raft: &Instance) -> Option<Dormant> {
        let rest_state = self.dormant_leader(raft)?;
        let are_all_ready = (rest_state.followers().iter())
            .all(|one| one.contact.has_session() && one.matched() == Some(rest_state.last));
        (are_all_ready && !rest_state.followers().is_empty() && self.is_unused(raft, &rest_state))
            .then_some(rest_state)
    }

    /// Rests until the instance is needed or an enrolment ends; does not rest if the instance is no longer idle.
    /// Returns whether it submitted queued writes, which make a heartbeat unnecessary.
    pub(crate) async fn rest(&self, raft: &Instance, rest_state: &Arc<Dormant>) -> bool {
        {
            // Callers claim the instance before they take this lock. So either this check sees the claim, or the caller
            // sees the closed gate.
            let mut waiting = self.rest_gate.waiting.lock();
            if !self.is_unused(raft, rest_state) {
                return false;
            }
            *waiting = Some(RestWaiters {
                rest_state: rest_state.clone(),
                writes: Vec::new(),
            });
        }
        let _guard = RestGuard {
            instances: self,
            rest_state,
        };
        // The real lease counts the pulses of this rest, even after the rest has ended.
        *self.last_quiet.lock() = Some(rest_state.clone());
        // An enrolment that has already ended gives `None`, which is ready at once.
        let enrolment_ends = (rest_state.followers().iter())
            .map(|one| Box::pin(OptionFuture::from(one.enrolment_ends())));
        select_all(enrolment_ends).await;
        rest_state.end_enrolments();
        self.renew_raft_lease(raft, rest_state).await;
        let mut has_written = false;
        while let Some(writes) = self.rest_gate.take_writes() {
            has_written = true;
            for write in writes {
                write.submit(raft).await;
            }
        }
        has_written
    }

    fn is_unused(&self, raft: &Instance, rest_state: &Dormant) -> bool {
        self.uses.is_free() && self.is_idle(raft, rest_state.vote(), rest_state.last)
    }

    /// Renews openraft's lease by answering one heartbeat locally, for the followers that hold the whole log and were
    /// heard within the lease. Does nothing if openraft's lease is fresh, or if the real lease has ended: the followers
    /// must then answer themselves.
    async fn renew_raft_lease(&self, raft: &Instance, rest_state: &Dormant) {
        let is_fresh = |now: &RaftDataMetrics<Types>| {
            (now.last_quorum_acked).is_some_and(|at| at.elapsed() < self.lease() / 2)
        };
        let mut metrics = raft.data_metrics();
        if is_fresh(&metrics.borrow_watched()) || !self.holds_lease(rest_state) {
            return;
        }
        let caught_up = rest_state.caught_up_within(self.lease());
        let _replay = self.shared.links.replay.begin(rest_state.last, caught_up);
        // An error means that the instance has stopped, which the group's maintenance task (`keeper`) reports.
        let _ = raft.trigger().heartbeat().await;
        let _ = timeout(self.lease() / 4, metrics.wait_until(is_fresh)).await;
    }
}

impl Drop for RestGuard<'_> {
    fn drop(&mut self) {
        let Self {
            instances,
            rest_state,
        } = self;
        rest_state.end_enrolments();
        let unsent = instances.rest_gate.waiting.lock().take();
        for write in unsent.into_iter().flat_map(|it| it.writes) {
            // The write was never submitted, so report `NotLeader` instead of an unknown outcome.
            write.responder.refuse();
        }
        instances.rest_gate.opened.notify_waiters();
    }
}
