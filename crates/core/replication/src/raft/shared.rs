//! The state that a group's log store, state machine and handle share.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use model::planted::Bug;
use model::{Clock, LogIndex, Offset, SpaceDebt};
use parking_lot::{Mutex, MutexGuard, RwLock};
use segment_log::{CheckpointError, Log};
use tokio::sync::{Notify, watch};

use super::apply::{Applied, FrozenState};
use super::checkpoint::{AppliedPosition, settled_end_of};
use super::current_snapshot::CurrentSnapshot;
use super::decide;
use super::entry;
use super::network::GroupLinks;
use super::pace::CatchUpLimiter;
use super::persist::PersistFailure;
use super::types::{RaftLogId, Vote, to_raft};
use super::votes::Votes;
use super::waiting::PendingProposals;
use crate::changes::ChangeWatches;
use crate::log_group::LocalCleaning;
use crate::modes::Newcomer;
use crate::process;
use crate::producers::{ProducerBudget, ProducerShare, Producers};
use crate::status::GroupEnds;

/// How many headers are read from the disk at a time.
pub(crate) const HEADERS_AT_ONCE: usize = 4096;

/// A group's row in the vote journal.
#[derive(Clone)]
pub(crate) struct GroupVotes {
    pub(crate) votes: Arc<Votes>,
    pub(crate) key: Arc<[u8]>,
}

/// The limits that all groups of a data directory share.
pub(crate) struct DirectoryLimits {
    pub(crate) pace: Arc<CatchUpLimiter>,
    pub(crate) producers: Arc<ProducerBudget>,
}

/// The snapshot as it is stored.
#[derive(Clone)]
pub(crate) struct StoredSnapshot {
    pub(crate) position: AppliedPosition,
    pub(crate) bytes: Bytes,
}

impl StoredSnapshot {
    /// Returns `None` for malformed bytes.
    pub(crate) fn read(bytes: Bytes) -> Option<Self> {
        let position = AppliedPosition::decode(&mut &bytes[..])?;
        Some(Self { position, bytes })
    }

    /// The records below this offset are deleted.
    pub(crate) fn deleted_below(&self, log: &Log) -> Offset {
        match settled_end_of(&self.bytes) {
            Some(end) => end.offset.min(log.settled_or_empty().offsets().start),
            None => self.position.high_watermark,
        }
    }

    /// The checkpoint at `base`, if it exists and is intact. Blocks.
    pub(crate) fn at_base(log: &Log, base: LogIndex) -> Result<Option<Self>, CheckpointError> {
        match log.read_checkpoint(base) {
            Ok(bytes) => Ok(bytes.and_then(Self::read)),
            Err(error) if error.is_loss() => {
                tracing::error!(%error, "unusable checkpoint skipped");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

/// A group's state.
pub(crate) struct GroupShared {
    pub(crate) log: Log,
    pub(crate) votes: GroupVotes,
    /// The last vote that Raft has begun to save since the group was opened.
    pub(crate) saved_vote: Mutex<Option<Vote>>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The first entry after the state that the group was opened or hibernated with.
    pub(crate) opened_at: Mutex<LogIndex>,
    pub(crate) applied: RwLock<Applied>,
    /// The tail state: the producers as of the log end, including uncommitted entries.
    pub(crate) tail: Mutex<Producers>,
    /// Counts the producers in `tail` against the broker's budget.
    pub(crate) producer_share: ProducerShare,
    pub(crate) committed: Arc<Mutex<Option<RaftLogId>>>,
    pub(crate) snapshot: Mutex<Option<CurrentSnapshot>>,
    /// Held during the blocking snapshot write, so that `snapshot` stays readable on the group's core.
    pub(crate) storing_snapshot: Mutex<()>,
    /// Checkpoints that wait for the keeper to store them, each with its segment base.
    pub(crate) checkpoints: Mutex<Vec<(LogIndex, FrozenState)>>,
    /// Wakes the keeper: a checkpoint is to be stored, or the log start has moved.
    pub(crate) keeper: Notify,
    /// Set when a truncation may have removed segment bases.
    bases_moved: AtomicBool,
    /// Set when the group is stopping, to end retry loops. Shared with the log readers.
    pub(crate) stopping: Arc<AtomicBool>,
    /// Notified when the log fails permanently.
    pub(crate) log_failed: Arc<Notify>,
    pub(crate) newcomer: Arc<Newcomer>,
    pub(crate) links: Arc<GroupLinks>,
    pub(crate) pace: Arc<CatchUpLimiter>,
    /// The term in which this leader replicates to future voters; `u64::MAX` if there are none.
    pub(crate) moves_in_term: Arc<AtomicU64>,
    pub(crate) waiting: Arc<PendingProposals>,
    pub(crate) ends: watch::Sender<GroupEnds>,
    /// Fired after `ends` or the leadership has changed.
    pub(crate) watches: ChangeWatches,
    /// The term of the last applied entry.
    term: AtomicU64,
    /// Notified when `term` changes.
    pub(crate) term_moved: Notify,
    commands: OnceLock<Box<GroupCommands>>,
    /// See [`CleaningOrder::barrier`](crate::CleaningOrder::barrier).
    pub(crate) barrier: AtomicU64,
    pub(crate) cleaning: OnceLock<Box<Mutex<LocalCleaning>>>,
}

pub(crate) type CommandTest = fn(&[u8]) -> bool;

/// The tests that classify a state group's commands.
pub(crate) struct CommandTests {
    /// Whether a command does nothing but free space.
    pub(crate) frees: CommandTest,
    /// Whether a command deletes anything.
    pub(crate) deletes: CommandTest,
}

/// The state that only groups with commands need.
#[derive(Default)]
pub(crate) struct GroupCommands {
    /// Counts applied commands.
    pub(crate) applied: watch::Sender<u64>,
    /// Held while a batch and its command are submitted, to keep them adjacent.
    pub(crate) proposing: tokio::sync::Mutex<()>,
    /// See [`GroupHandle::set_freeing_commands`](crate::GroupHandle::set_freeing_commands).
    pub(crate) tests: OnceLock<CommandTests>,
    /// See [`GroupHandle::set_busy`](crate::GroupHandle::set_busy).
    pub(crate) is_busy: AtomicBool,
    /// Whether a state group's leader has scheduled a trim of the log.
    pub(crate) is_trim_due: AtomicBool,
    /// Whether this leader has recently proposed a deletion from a large state.
    pub(crate) has_deleted: AtomicBool,
    /// Whether the attached machine's last debt was above zero.
    has_debt: AtomicBool,
}

impl GroupShared {
    pub(crate) fn new(
        log: Log,
        votes: GroupVotes,
        clock: Arc<dyn Clock>,
        applied: Applied,
        snapshot: Option<StoredSnapshot>,
        limits: DirectoryLimits,
        newcomer: Newcomer,
    ) -> Result<Self, PersistFailure> {
        let snapshot = snapshot.map(|stored| CurrentSnapshot::of(stored, &applied.machine));
        let ends = applied.readable();
        let term = applied.position.last.map_or(0, |last| *last.leader_id);
        let mut committed = votes.votes.committed(&votes.key)?;
        if !Bug::TrustCommitted.is_planted() {
            // The hint is stored apart from the log, whose tail may be lost. A committed entry that is missing would
            // look purged.
            committed = committed.min(log.ends().last.map(to_raft));
        }
        let log_failed = Arc::new(Notify::new());
        let on_failure = log_failed.clone();
        // `notify_one` stores a permit for a later waiter.
        log.on_failure(Box::new(move || on_failure.notify_one()));
        let shared = Self {
            committed: Arc::new(Mutex::new(committed)),
            log,
            votes,
            saved_vote: Mutex::default(),
            clock,
            opened_at: Mutex::new(applied.position.next()),
            barrier: AtomicU64::new(applied.machine.barrier().get()),
            cleaning: OnceLock::new(),
            applied: RwLock::new(applied),
            tail: Mutex::default(),
            producer_share: ProducerShare::of(limits.producers),
            snapshot: Mutex::new(snapshot),
            storing_snapshot: Mutex::default(),
            checkpoints: Mutex::default(),
            keeper: Notify::new(),
            bases_moved: AtomicBool::new(true),
            stopping: Arc::default(),
            log_failed,
            newcomer: Arc::new(newcomer),
            links: Arc::default(),
            pace: limits.pace,
            moves_in_term: Arc::new(AtomicU64::new(u64::MAX)),
            waiting: Arc::default(),
            ends: watch::Sender::new(ends),
            watches: ChangeWatches::default(),
            term: AtomicU64::new(term),
            term_moved: Notify::new(),
            commands: OnceLock::new(),
        };
        shared.rebuild_tail()?;
        let debt = shared.applied.read().machine.debt();
        shared.record_debt(debt);
        Ok(shared)
    }

    /// Rebuilds the tail state from the applied producers and the unapplied entries, and infers commits from membership
    /// changes. Fails if the log does not continue where the applied state ends. Blocks.
    pub(crate) fn rebuild_tail(&self) -> Result<(), PersistFailure> {
        let applied = self.applied.read();
        let mut tail = applied.machine.producers().cloned().unwrap_or_default();
        let from = applied.position.next();
        let end_offset = applied.position.high_watermark;
        drop(applied);
        if Bug::ForgetProducersOfTheTail.is_planted() {
            *self.tail.lock() = tail;
            return Ok(());
        }
        let ends = self.log.ends();
        if from == ends.end_index {
            adjoins(from, end_offset, ends.end_offset)?;
        }
        let mut range = from.max(ends.first_index)..ends.end_index;
        // A leader proposes a change of members only after the previous one is committed.
        let mut newest_change = None;
        let mut committed_change = None;
        while range.start < range.end {
            let headers = self.log.read_headers(range.clone(), HEADERS_AT_ONCE)?;
            let Some(last) = headers.last() else { break };
            range.start = last.index.next();
            if let Some(next) = headers.first().filter(|next| next.index == from) {
                adjoins(from, end_offset, next.header.base_offset())?;
            }
            for header in &headers {
                decide::record(&mut tail, header)?;
                if let Some(id) = entry::change_of_members(header)? {
                    committed_change = newest_change.replace(id);
                }
            }
        }
        self.producer_share.set(tail.count());
        *self.tail.lock() = tail;
        let mut committed = self.committed.lock();
        *committed = (*committed).max(committed_change);
        Ok(())
    }

    /// Publishes the applied state. Internal entries do not notify the watchers of `ends`.
    pub(crate) fn publish(&self) {
        let applied = self.applied.read();
        self.barrier
            .store(applied.machine.barrier().get(), Ordering::Release);
        let now = applied.readable();
        let last = applied.position.last;
        let debt = applied.machine.debt();
        drop(applied);
        self.record_debt(debt);
        let mut trimmed = false;
        let mut has_moved = false;
        self.ends.send_if_modified(|ends| {
            trimmed = ends.log_start != now.log_start;
            has_moved = std::mem::replace(ends, now) != now;
            // Notify only if there are receivers, because notifying takes eight locks. A later subscriber still reads
            // the new value.
            has_moved && self.ends.receiver_count() > 0
        });
        if has_moved {
            self.watches.fire();
        }
        if trimmed {
            self.keeper.notify_one();
        }
        let term = last.map_or(0, |last| *last.leader_id);
        if self.term.swap(term, Ordering::AcqRel) != term {
            self.term_moved.notify_waiters();
        }
    }

    fn record_debt(&self, debt: Option<SpaceDebt>) {
        let Some(debt) = debt else { return };
        let has_debt = debt != SpaceDebt::default();
        if self.commands().has_debt.swap(has_debt, Ordering::Relaxed) || has_debt {
            self.log.set_debt(debt);
        }
    }

    pub(crate) fn is_state_group(&self) -> bool {
        self.applied.read().machine.keeps_log_from().is_none()
    }

    pub(crate) fn last_applied(&self) -> Option<RaftLogId> {
        self.applied.read().position.last
    }

    /// The last entry known to be committed.
    pub(crate) fn last_committed(&self) -> Option<RaftLogId> {
        self.last_applied().max(*self.committed.lock())
    }

    /// The last entry that the snapshot covers.
    pub(crate) fn last_in_snapshot(&self) -> Option<RaftLogId> {
        self.snapshot.lock().as_ref()?.position.last
    }

    /// Whether `vote` is still current: Raft has not begun to save a different one.
    pub(crate) fn keeps_vote(&self, vote: Vote) -> bool {
        self.saved_vote.lock().is_none_or(|saved| saved == vote)
    }

    /// The term of the last applied entry.
    pub(crate) fn applied_term(&self) -> u64 {
        self.term.load(Ordering::Acquire)
    }

    /// The state for commands. It is allocated on the first call, because most groups never have a command.
    pub(crate) fn commands(&self) -> &GroupCommands {
        self.commands.get_or_init(Box::default)
    }

    pub(crate) fn local_cleaning(&self) -> MutexGuard<'_, LocalCleaning> {
        self.cleaning.get_or_init(Box::default).lock()
    }

    /// Wakes the watchers of applied commands, after a snapshot has replaced the state.
    pub(crate) fn notify_restored(&self) {
        if let Some(commands) = self.commands.get() {
            commands.applied.send_modify(|count| *count += 1);
        }
    }

    /// Whether this is a partition with an attached machine.
    pub(crate) fn has_attached(&self) -> bool {
        self.applied.read().machine.attached().is_some()
    }

    /// Frees the memory that only a running instance needs. The next instance starts without reading the log.
    pub(crate) fn hibernate(&self) {
        *self.opened_at.lock() = self.applied.read().position.next();
        self.log.drop_tail_cache();
        self.waiting.shrink();
    }

    /// Ends all retry loops.
    pub(crate) fn stop_waiting(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Invalidates cached segment bases.
    pub(crate) fn forget_bases(&self) {
        self.bases_moved.store(true, Ordering::Release);
    }

    /// Whether the cached segment bases were invalidated since the last call.
    pub(crate) fn bases_moved(&self) -> bool {
        self.bases_moved.swap(false, Ordering::AcqRel)
    }
}

/// Checks that entry `next` starts at the state's end offset.
fn adjoins(next: LogIndex, end_offset: Offset, found: Offset) -> io::Result<()> {
    match found == end_offset {
        true => Ok(()),
        false => Err(io::Error::other(format!(
            "the state before entry {next} ends at offset {end_offset}, and the log continues at {found}: they do not belong together"
        ))),
    }
}

/// Runs `act` on a blocking thread.
pub(crate) async fn blocking<T: Send + 'static>(
    act: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    process::blocking(act).await.map_err(io::Error::other)?
}
