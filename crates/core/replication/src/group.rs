//! A running Raft group of either kind: proposals, status and shutdown.

mod confirm;
mod followers;
mod propose;
mod reconfigure;
mod space;
mod transfer;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use futures_util::future::BoxFuture;
use model::planted::Bug;
use model::{Clock, Durability, GroupId, ReplicaId, Term};
use parking_lot::Mutex;
use peers::{Peers, Registration};
use segment_log::{LogDirectory, LogSettings};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::time::timeout;

use crate::byte_budget::{ByteBudget, ByteShare};
use crate::error::{OpenGroupError, ProposeError};
use crate::home_cores::HomeCores;
use crate::inbox::Inbox;
use crate::keeper::{Keeper, Leadership};
use crate::members::{GroupStart, Members};
use crate::modes::{Instances, RaftWrite};
use crate::process;
use crate::producers::ProducerBudget;
use crate::pulse::Pulses;
use crate::raft::config::Configs;
use crate::raft::machine::Machine;
use crate::raft::pace::CatchUpLimiter;
use crate::raft::proposal::Proposal;
use crate::raft::responder::{AckResponder, Proposer, WriteOutcome};
use crate::raft::shared::{DirectoryLimits, GroupShared};
use crate::raft::votes::Votes;
use crate::settings::ReplicationSettings;
use crate::status::{GroupStatus, KnownLeader};

pub(crate) use propose::{COMMAND_ENTRY_BYTES, apply_result, command_result};

/// How long a batch waits for a newly elected leader to serve.
const TAKE_OVER_WAIT_MAX: Duration = Duration::from_secs(1);
/// How long a batch waits for the budget of uncommitted bytes.
const UNCOMMITTED_WAIT_MAX: Duration = Duration::from_secs(30);

/// The resources that all groups of a data directory share.
#[derive(Clone)]
pub(crate) struct GroupContext {
    pub(crate) directory: Arc<LogDirectory>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) votes: Arc<Votes>,
    pub(crate) settings: ReplicationSettings,
    pub(crate) configs: Configs,
    pub(crate) pace: Arc<CatchUpLimiter>,
    pub(crate) producers: Arc<ProducerBudget>,
    pub(crate) pulses: Arc<Pulses>,
    pub(crate) home_cores: Arc<HomeCores>,
    /// Limits concurrent elections after a broker is lost.
    pub(crate) campaigns: Arc<Semaphore>,
    /// Lets only one group at a time install a large snapshot, because a state is in memory twice while its snapshot is
    /// decoded.
    pub(crate) installing: Arc<Semaphore>,
    pub(crate) peers: Arc<dyn Peers>,
}

impl GroupContext {
    pub(crate) fn limits(&self) -> DirectoryLimits {
        DirectoryLimits {
            pace: self.pace.clone(),
            producers: self.producers.clone(),
        }
    }
}

/// Which group is opened, and how.
pub(crate) struct OpenGroupSpec {
    pub(crate) id: GroupId,
    pub(crate) path: PathBuf,
    /// The group's key in the vote journal.
    pub(crate) key: Vec<u8>,
    pub(crate) settings: LogSettings,
    pub(crate) start: GroupStart,
}

/// A running group.
pub(crate) struct RaftGroup {
    pub(crate) shared: Arc<GroupShared>,
    pub(crate) instances: Arc<Instances>,
    pub(crate) home: Handle,
    pub(crate) replica: ReplicaId,
    settings: ReplicationSettings,
    /// Serializes membership changes and leadership transfers.
    changing: tokio::sync::Mutex<()>,
    leadership: watch::Receiver<Leadership>,
    lagging: followers::LaggingFollowers,
    uncommitted: ByteBudget,
    keeper: Mutex<Option<oneshot::Receiver<()>>>,
    pub(crate) id: GroupId,
    pub(crate) peers: Arc<dyn Peers>,
    registration: Mutex<Option<Registration>>,
}

/// The occupant of a group's slot: a running group or a recovery task.
pub(crate) trait GroupOccupant: Send + Sync {
    /// Stops the group. Pending proposals complete with an unknown outcome.
    fn stop(&self) -> BoxFuture<'_, ()>;

    /// For a recovery task, the error that opening the group returns while the task runs. `None` for a running group.
    fn recovering(&self) -> Option<OpenGroupError> {
        None
    }

    /// Accepts the data loss if the replica's doubt arose in run `upto` of the data directory or earlier.
    fn accept_loss(&self, _upto: u64) {}
}

impl RaftGroup {
    /// Opens the group's log, recovers it, and starts Raft on `home`.
    pub(crate) async fn open(
        context: GroupContext,
        home: Handle,
        opening: OpenGroupSpec,
        machine: Machine,
    ) -> Result<Arc<Self>, OpenGroupError> {
        let peers = context.peers.clone();
        let id = opening.id;
        let settings = context.settings.clone();
        let replica = settings.replica;
        let instances = Instances::open(context, &home, opening, machine).await?;
        let instances = Arc::new(instances);
        let keeper = Keeper::new(instances.clone(), &settings);
        let leadership = keeper.leadership();
        let keeper = process::counting_calls(instances.calls(), keeper.run());
        let keeper = instances.tasks().spawn(keeper);
        let uncommitted = ByteBudget::new(settings.uncommitted_bytes_max);
        let group = Arc::new(Self {
            shared: instances.shared.clone(),
            instances,
            home,
            replica,
            settings,
            changing: tokio::sync::Mutex::default(),
            leadership,
            lagging: followers::LaggingFollowers::default(),
            uncommitted,
            keeper: Mutex::new(Some(keeper)),
            id,
            peers: peers.clone(),
            registration: Mutex::default(),
        });
        let inbox = Arc::new(Inbox::new(Arc::downgrade(&group)));
        *group.registration.lock() = Some(peers.register(id, inbox));
        Ok(group)
    }

    /// The term in which this replica serves, and so proposes.
    pub(crate) fn serving_term(&self) -> Result<u64, ProposeError> {
        if let Some(reason) = self.stopped() {
            return Err(ProposeError::Stopped { reason });
        }
        let leadership = self.leadership.borrow();
        let leader = leadership.leader;
        if leader == Some(self.replica) && self.has_applied_own_term(&leadership) {
            return Ok(leadership.term);
        }
        Err(ProposeError::NotLeader {
            leader: leader.filter(|leader| *leader != self.replica),
        })
    }

    /// Whether this replica has applied an entry of the newest term, and therefore everything committed before it.
    fn has_applied_own_term(&self, leadership: &Leadership) -> bool {
        self.shared.applied_term() == leadership.term || Bug::ServeBeforeOwnTerm.is_planted()
    }

    /// Waits until a newly elected replica serves and `bytes` fit in the uncommitted budget. Returns the term to
    /// propose in.
    pub(crate) async fn admit(&self, bytes: u64) -> Result<(u64, ByteShare), ProposeError> {
        let mut term = self.serving_term();
        if term.is_err() && self.known_leader() == Some(self.replica) {
            // The leader has not yet applied the entries of earlier terms.
            let _ = timeout(TAKE_OVER_WAIT_MAX, self.serving()).await;
            term = self.serving_term();
        }
        let term = term?;
        if let Some(share) = self.uncommitted.try_take(bytes) {
            return Ok((term, share));
        }
        // The wait needs a timeout: a quorum with hung disks commits nothing, but still answers heartbeats.
        let share = timeout(UNCOMMITTED_WAIT_MAX, self.uncommitted.take(bytes)).await;
        let share = share.map_err(|_| self.too_many_uncommitted())?;
        Ok((self.serving_term()?, share))
    }

    /// Like [`RaftGroup::admit`], without waiting.
    pub(crate) fn admit_now(&self, bytes: u64) -> Result<(u64, ByteShare), ProposeError> {
        let term = self.serving_term()?;
        let share = self.uncommitted.try_take(bytes);
        let share = share.ok_or_else(|| self.too_many_uncommitted())?;
        Ok((term, share))
    }

    fn too_many_uncommitted(&self) -> ProposeError {
        ProposeError::TooManyUncommitted {
            bytes: self.uncommitted.held(),
            limit: self.uncommitted.bytes_max(),
        }
    }

    /// Submits a proposal to the sole writer or to Raft. The proposer always gets an outcome.
    pub(crate) async fn write(&self, term: u64, proposal: Proposal, proposer: Proposer) {
        let mut offered = (proposal, proposer);
        let raft = loop {
            let Some([returned]) = self.instances.sole.offer(term, [offered], false) else {
                return;
            };
            offered = returned;
            match self.instances.awake_unless_sole().await {
                Ok(Some(raft)) => break raft,
                Ok(None) => {}
                Err(error) => {
                    tracing::debug!(log = %self.shared.log.path().display(), %error, "proposal not submitted");
                    let (_, proposer) = offered;
                    return proposer.answer(WriteOutcome::NotLeader(None));
                }
            }
        };
        let (proposal, proposer) = offered;
        let position = self.shared.waiting.add(proposer, term);
        let responder = AckResponder::new(self.shared.waiting.clone(), position);
        let write = RaftWrite {
            term,
            proposal,
            responder,
        };
        if let Some(write) = self.instances.rest_gate.queue_if_resting(write) {
            write.submit(&raft).await;
        }
    }

    /// Why the group has stopped, if it has.
    pub(crate) fn stopped(&self) -> Option<Arc<str>> {
        if let Some(reason) = &self.leadership.borrow().stopped {
            return Some(reason.clone());
        }
        let failed = self.shared.log.failed()?;
        Some(failed.to_string().into())
    }

    pub(crate) fn half_voters(&self) -> Vec<ReplicaId> {
        self.leadership
            .borrow()
            .half_voters
            .iter()
            .copied()
            .collect()
    }

    pub(crate) fn members(&self) -> Members {
        self.leadership.borrow().members.clone()
    }

    /// The last known leader.
    pub(crate) fn known_leader(&self) -> Option<ReplicaId> {
        self.leadership.borrow().leader
    }

    /// The last known leader and term.
    pub(crate) fn leader(&self) -> KnownLeader {
        let leadership = self.leadership.borrow();
        KnownLeader {
            leader: leadership.leader,
            term: term_of(&leadership),
        }
    }

    /// See [`GroupStatus::serves`].
    pub(crate) fn serves(&self) -> bool {
        let is_stopped = self.stopped().is_some();
        self.serves_as(&self.leadership.borrow(), is_stopped)
    }

    fn serves_as(&self, leadership: &Leadership, is_stopped: bool) -> bool {
        leadership.leader == Some(self.replica)
            && self.has_applied_own_term(leadership)
            && (!is_stopped || leadership.members.is_only_voter(self.replica))
    }

    pub(crate) fn status(&self) -> GroupStatus {
        let ends = *self.shared.ends.borrow();
        let leadership = self.leadership.borrow().clone();
        let stopped = self.stopped();
        GroupStatus {
            leader: leadership.leader,
            term: term_of(&leadership),
            serves: self.serves_as(&leadership, stopped.is_some()),
            high_watermark: ends.high_watermark,
            log_start: ends.log_start,
            log_end: self.shared.log.ends().end_offset,
            in_sync: self.in_sync(),
            elections: leadership.elections,
            voters: leadership.members.voters.into_iter().collect(),
            stopped,
        }
    }

    /// Waits until this replica does not serve, or the group has stopped.
    #[boxed]
    pub(crate) async fn stops_serving(&self) {
        let mut leadership = self.leadership.clone();
        while self.serves() {
            if leadership.changed().await.is_err() {
                return;
            }
        }
    }

    /// Waits until the group serves or has stopped.
    pub(crate) async fn serving(&self) -> GroupStatus {
        let mut leadership = self.leadership.clone();
        loop {
            // Created before the check, so that no notification is missed.
            let term_moved = self.shared.term_moved.notified();
            let status = self.status();
            if status.serves || status.stopped.is_some() {
                return status;
            }
            // The keeper sets a stop reason before it drops the sender.
            let alive = tokio::select! {
                changed = leadership.changed() => changed.is_ok(),
                () = term_moved => true,
            };
            if !alive {
                return self.status();
            }
        }
    }
}

impl GroupOccupant for RaftGroup {
    fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            drop(self.registration.lock().take());
            self.shared.stop_waiting();
            self.instances.stop().await;
            self.sync_what_is_acknowledged().await;
            let keeper = self.keeper.lock().take();
            if let Some(keeper) = keeper
                && let Err(error) = keeper.await
            {
                tracing::error!(log = %self.shared.log.path().display(), %error, "the group's maintenance task crashed");
            }
            self.instances.wait_for_log_release().await;
            self.shared.waiting.give_all_up();
            let newcomer = self.shared.newcomer.clone();
            // Fails only at runtime shutdown, when nothing is deleted any more.
            let _ = process::blocking(move || newcomer.close()).await;
        })
    }
}

impl RaftGroup {
    /// Syncs entries that were acknowledged without a sync (`page-cache` durability, or transient commands), so that a
    /// power cut after a clean shutdown loses nothing.
    async fn sync_what_is_acknowledged(&self) {
        let log = self.shared.log.clone();
        let ends = log.ends();
        let is_lax =
            log.settings().durability == Durability::PageCache || self.shared.has_attached();
        if !is_lax || ends.durable_index == ends.end_index || log.failed().is_some() {
            return;
        }
        // The log reports a failure itself, and the shutdown then counts as unclean.
        let _ = process::blocking(move || log.sync()).await;
    }
}

/// Clamps the term to what a batch header can hold.
fn term_of(leadership: &Leadership) -> Term {
    Term::new(leadership.term).unwrap_or(Term::MAX)
}

#[cfg(test)]
pub(crate) mod tests;
