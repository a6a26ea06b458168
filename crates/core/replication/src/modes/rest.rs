//! A quiet partition *rests*: its Raft instances stay, and [pulses](crate::pulse) replace their heartbeats.
//!
//! The leader's Raft instance does not see the pulses, so it believes that its lease has ended, and would refuse
//! proposals. Before the instance is used again, one heartbeat is [answered locally](crate::raft::replay). That answer
//! never confirms a read, and never extends the [real lease](super::lease).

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

/// Holds back the users of a leader's instance until its rest has ended.
#[derive(Default)]
pub(crate) struct RestGate {
    /// `None` unless the leader rests.
    waiting: Mutex<Option<RestWaiters>>,
    opened: Notify,
}

struct RestWaiters {
    /// The resting leader's state. Callers end its enrolments themselves instead of leaving that to the home core, so
    /// that the followers replace a leader whose core hangs.
    quiet: Arc<Dormant>,
    writes: Vec<RaftWrite>,
}

/// Ends a rest on drop, so that a cancelled rest ends too.
struct RestGuard<'a> {
    instances: &'a Instances,
    quiet: &'a Arc<Dormant>,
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
    /// for many partitions does not wait for each to wake. Otherwise returns the write. The caller has claimed the
    /// instance.
    pub(crate) fn pass(&self, write: RaftWrite) -> Option<RaftWrite> {
        match &mut *self.waiting.lock() {
            None => return Some(write),
            Some(waiting) => {
                waiting.quiet.end_enrolments();
                waiting.writes.push(write);
            }
        }
        None
    }

    /// Ends the rest, if there is one. The caller has claimed the instance.
    pub(super) async fn open(&self) {
        loop {
            let opened = self.opened.notified();
            match &*self.waiting.lock() {
                None => return,
                Some(waiting) => waiting.quiet.end_enrolments(),
            }
            opened.await;
        }
    }

    /// Takes the queued writes. Opens the gate and returns `None` only once none is left, so that no later write
    /// overtakes a queued one.
    fn take_writes(&self) -> Option<Vec<RaftWrite>> {
        let mut waiting = self.waiting.lock();
        waiting.take_if(|it| it.writes.is_empty());
        waiting.as_mut().map(|it| mem::take(&mut it.writes))
    }
}

impl Instances {
    /// The state that this leader would rest with, if everything is committed and every follower holds the whole log.
    pub(crate) fn quiet_leader(&self, raft: &Instance) -> Option<Dormant> {
        let quiet = self.dormant_leader(raft)?;
        let is_level = (quiet.followers().iter())
            .all(|one| one.contact.has_session() && one.matched() == Some(quiet.last));
        (is_level && !quiet.followers().is_empty() && self.is_unused(raft, &quiet)).then_some(quiet)
    }

    /// Rests until the instance is needed or an enrolment of `quiet` ends. Returns whether proposals have ended the
    /// rest.
    pub(crate) async fn rest(&self, raft: &Instance, quiet: &Arc<Dormant>) -> bool {
        {
            // Users claim the instance before they take this lock.
            let mut waiting = self.rest_gate.waiting.lock();
            if !self.is_unused(raft, quiet) {
                return false;
            }
            *waiting = Some(RestWaiters {
                quiet: quiet.clone(),
                writes: Vec::new(),
            });
        }
        let _rests = RestGuard {
            instances: self,
            quiet,
        };
        *self.last_quiet.lock() = Some(quiet.clone());
        let enrolments = (quiet.followers().iter())
            .map(|one| Box::pin(OptionFuture::from(one.enrolment_ends())));
        select_all(enrolments).await;
        quiet.end_enrolments();
        self.renew_raft_lease(raft, quiet).await;
        let mut has_written = false;
        while let Some(writes) = self.rest_gate.take_writes() {
            has_written = true;
            for write in writes {
                write.submit(raft).await;
            }
        }
        has_written
    }

    fn is_unused(&self, raft: &Instance, quiet: &Dormant) -> bool {
        self.uses.is_free() && self.is_idle(raft, quiet.vote(), quiet.last)
    }

    async fn renew_raft_lease(&self, raft: &Instance, quiet: &Dormant) {
        let is_fresh = |now: &RaftDataMetrics<Types>| {
            (now.last_quorum_acked).is_some_and(|at| at.elapsed() < self.lease() / 2)
        };
        let mut metrics = raft.data_metrics();
        if is_fresh(&metrics.borrow_watched()) || !self.holds_lease(quiet) {
            return;
        }
        let level = quiet.level_within(self.lease());
        let _replay = self.shared.links.replay.begin(quiet.last, level);
        // The keeper reports an instance that has stopped.
        let _ = raft.trigger().heartbeat().await;
        let _ = timeout(self.lease() / 4, metrics.wait_until(is_fresh)).await;
    }
}

impl Drop for RestGuard<'_> {
    fn drop(&mut self) {
        let Self { instances, quiet } = self;
        quiet.end_enrolments();
        let unsent = instances.rest_gate.waiting.lock().take();
        for write in unsent.into_iter().flat_map(|it| it.writes) {
            write.responder.refuse();
        }
        instances.rest_gate.opened.notify_waiters();
    }
}
