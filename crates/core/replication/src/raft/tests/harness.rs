//! One group's store and state machine, without Raft.

use std::path::Path;
use std::sync::Arc;

use model::batch::{Batch, BatchBuilder, Codec};
use model::clock::SimulatedClock;
use model::{Durability, LogIndex, ReplicaId, Timestamp};
use openraft::storage::{IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::type_config::TypeConfigExt;
use segment_log::disk::{Disk, SimulatedDisk};
use segment_log::{LogDirectory, LogDirectorySettings, LogSettings};
use tokio::sync::oneshot;
use tokio_util::task::TaskTracker;

use super::super::apply::Applied;
use super::super::entry;
use super::super::log_store::LogStore;
use super::super::machine::Machine;
use super::super::membership;
use super::super::pace::CatchUpLimiter;
use super::super::proposal::Proposal;
use super::super::recover::recover;
use super::super::shared::{DirectoryLimits, GroupShared, GroupVotes};
use super::super::state_machine::GroupStateMachine;
pub(crate) use super::super::types::raft_id as id;
use super::super::types::{Payload, RaftLogEntry, Types};
use super::super::votes::Votes;
use crate::modes::Newcomer;
use crate::producers::ProducerBudget;

/// A group's parts. `directory` keeps the sync threads alive.
pub(crate) struct Store {
    pub(crate) directory: Arc<LogDirectory>,
    pub(crate) shared: Arc<GroupShared>,
    pub(crate) log: LogStore,
    pub(crate) machine: GroupStateMachine,
}

/// With zero sync threads, only explicit syncs happen.
pub(crate) fn open(disk: Arc<dyn Disk>, sync_threads: usize, settings: LogSettings) -> Store {
    open_at_pace(disk, sync_threads, settings, 1 << 30)
}

/// Like [`open`], with a catch-up rate limit.
pub(crate) fn open_at_pace(
    disk: Arc<dyn Disk>,
    sync_threads: usize,
    settings: LogSettings,
    bytes_per_second: u64,
) -> Store {
    let clock = Arc::new(SimulatedClock::new(Timestamp::from_millis(1)));
    let limits = LogDirectorySettings {
        sync_threads,
        ..LogDirectorySettings::default()
    };
    let directory = LogDirectory::open(disk.clone(), clock.clone(), limits).unwrap();
    let votes = GroupVotes {
        votes: Arc::new(Votes::open(disk.clone()).unwrap()),
        key: Arc::from(&b"p"[..]),
    };
    let log = directory
        .open_log(Path::new("partitions/t/0"), settings)
        .unwrap();
    let (applied, snapshot): (Applied, _) = recover(&log, Machine::partition()).unwrap();
    let limits = DirectoryLimits {
        pace: Arc::new(CatchUpLimiter::new(bytes_per_second)),
        producers: ProducerBudget::new(u64::MAX),
    };
    let newcomer = Newcomer::open(disk, log.path(), false).unwrap();
    let shared = GroupShared::new(log, votes, clock, applied, snapshot, limits, newcomer);
    let shared = Arc::new(shared.unwrap());
    Store {
        directory,
        log: LogStore::new(shared.clone()),
        machine: GroupStateMachine::new(shared.clone(), TaskTracker::new().token()),
        shared,
    }
}

pub(crate) fn simulated(disk: &SimulatedDisk, durability: Durability) -> Store {
    let settings = LogSettings {
        segment_bytes: 600,
        durability,
        ..LogSettings::default()
    };
    open(disk.mount(), 0, settings)
}

fn records(text: &str) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(Timestamp::from_millis(1), None, Some(text.as_bytes()), &[]);
    builder.build().unwrap()
}

impl Store {
    /// Appends a one-record batch per index, as a leader. The receiver completes once they are durable.
    pub(crate) async fn append(
        &mut self,
        term: u64,
        indices: std::ops::Range<u64>,
    ) -> oneshot::Receiver<std::io::Result<()>> {
        let entries: Vec<RaftLogEntry> = indices
            .map(|index| {
                let batch = records(&format!("entry {index}"));
                let space = self.shared.log.reserve(batch.total_bytes() as u64).unwrap();
                openraft::Entry {
                    log_id: id(term, index),
                    payload: Payload::Normal(Proposal::Batch {
                        batch,
                        conditions: crate::AppendConditions::default(),
                        space,
                    }),
                }
            })
            .collect();
        let (callback, flushed) = signal();
        self.log.append(entries, callback).await.unwrap();
        flushed
    }

    /// Appends a change of members.
    pub(crate) async fn append_members(&mut self, term: u64, index: u64) {
        let members = membership::of_voters(&[ReplicaId::new(0)]);
        let entry = openraft::Entry {
            log_id: id(term, index),
            payload: Payload::Membership(members.unwrap()),
        };
        let (callback, _flushed) = signal();
        self.log.append([entry], callback).await.unwrap();
    }

    /// Applies all unapplied entries.
    pub(crate) async fn apply_all(&mut self) {
        let (applied, _) = self.machine.applied_state().await.unwrap();
        let mut next = LogIndex::new(applied.map_or(0, |last| last.index + 1));
        loop {
            let end = self.shared.log.ends().end_index;
            let headers = self.shared.log.read_headers(next..end, 100).unwrap();
            let Some(last) = headers.last() else { return };
            next = last.index.next();
            let entries = headers
                .into_iter()
                .map(|header| Ok((entry::from_header(header)?, None)));
            let entries = futures_util::stream::iter(entries);
            self.machine.apply(entries).await.unwrap();
        }
    }

    /// What the keeper does with the checkpoints that applying left to it.
    pub(crate) fn store_checkpoints(&self) -> usize {
        let waiting = std::mem::take(&mut *self.shared.checkpoints.lock());
        for (base, state) in &waiting {
            self.shared.store_checkpoint(*base, state);
        }
        waiting.len()
    }
}

fn signal() -> (IOFlushed<Types>, oneshot::Receiver<std::io::Result<()>>) {
    let (sender, receiver) = Types::oneshot();
    (IOFlushed::signal(sender), receiver)
}
