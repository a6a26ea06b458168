//! The groups of one broker, which a test can stop, crash and reopen.

use std::collections::HashMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use model::batch::{Batch, BatchBuilder, Codec, ProducerStamp};
use model::clock::SimulatedClock;
use model::{Offset, PartitionIndex, ProducerId, ReplicaId, Timestamp, TopicId};
use parking_lot::Mutex;
use peers::{NoPeers, Peers};
use replication::{
    AnswerSink, Cores, GroupStart, GroupStatus, LogGroup, OpenGroupError, ProduceOutcome,
    ProposeError, Replication, ReplicationSettings,
};
use segment_log::disk::{Disk, SimulatedDisk};
use segment_log::{LogDirectory, LogDirectorySettings, LogSettings};
use tokio::sync::watch;

/// Long enough for any machine; a test that waits this long has failed.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) const TOPIC: TopicId = TopicId::from_bytes([7; 16]);

/// One process: a log directory, its cores, its groups.
pub(crate) struct Process {
    pub(crate) replication: Arc<Replication>,
    pub(crate) directory: Arc<LogDirectory>,
    cores: Arc<Cores>,
}

impl Process {
    pub(crate) fn start(disk: Arc<dyn Disk>) -> Self {
        Self::with(disk, |_| ())
    }

    /// A process with peers.
    pub(crate) fn member(disk: Arc<dyn Disk>, replica: ReplicaId, peers: Arc<dyn Peers>) -> Self {
        Self::member_with(disk, replica, peers, |_| ())
    }

    /// A process with peers and non-default settings.
    pub(crate) fn member_with(
        disk: Arc<dyn Disk>,
        replica: ReplicaId,
        peers: Arc<dyn Peers>,
        change: fn(&mut ReplicationSettings),
    ) -> Self {
        Self::connected(disk, peers, |settings| {
            settings.replica = replica;
            change(settings);
        })
    }

    pub(crate) fn with(disk: Arc<dyn Disk>, change: impl FnOnce(&mut ReplicationSettings)) -> Self {
        Self::connected(disk, Arc::new(NoPeers), change)
    }

    fn connected(
        disk: Arc<dyn Disk>,
        peers: Arc<dyn Peers>,
        change: impl FnOnce(&mut ReplicationSettings),
    ) -> Self {
        let clock = Arc::new(SimulatedClock::new(Timestamp::from_millis(1_000_000)));
        let settings = LogDirectorySettings {
            sync_threads: 2,
            ..LogDirectorySettings::default()
        };
        let directory = LogDirectory::open(disk, clock.clone(), settings).expect("opens");
        let cores = Arc::new(Cores::start(NonZeroUsize::new(2).unwrap()).expect("starts"));
        let mut settings = ReplicationSettings::new(ReplicaId::new(0));
        change(&mut settings);
        let replication =
            Replication::open(directory.clone(), clock, cores.clone(), settings, peers);
        let replication = replication.expect("opens");
        replication.attach::<crate::attached::Claims>();
        Self {
            replication,
            directory,
            cores,
        }
    }

    pub(crate) async fn open(&self, settings: &LogSettings) -> Result<LogGroup, OpenGroupError> {
        self.open_as(settings, alone()).await
    }

    pub(crate) async fn open_as(
        &self,
        settings: &LogSettings,
        start: GroupStart,
    ) -> Result<LogGroup, OpenGroupError> {
        let partition = PartitionIndex::new(0);
        let opened = self
            .replication
            .open_log_group(TOPIC, partition, settings.clone(), start, 0);
        opened.await
    }

    /// Opens the partition and waits until it serves.
    pub(crate) async fn serve(&self, settings: &LogSettings) -> LogGroup {
        let group = self.open(settings).await.expect("the group opens");
        let status = serving(&group).await;
        assert!(status.serves, "{status:?}");
        group
    }

    /// Shuts down cleanly, as on SIGTERM.
    pub(crate) async fn stop(self) {
        self.try_stop().await.expect("everything is synced");
    }

    /// Like `stop`, for a failing disk. The directory reports a failed log only while a thread still holds that log.
    pub(crate) async fn try_stop(self) -> Result<(), segment_log::SyncFailed> {
        self.replication.shutdown().await;
        let directory = self.directory.clone();
        let closed = tokio::task::spawn_blocking(move || directory.close());
        let closed = closed.await.unwrap();
        self.vanish().await;
        closed
    }

    /// Drops everything without a shutdown. The caller decides what happens to the disk.
    pub(crate) async fn vanish(self) {
        self.replication.shutdown().await;
        let gone = tokio::task::spawn_blocking(move || {
            self.cores.shutdown();
            drop(self.replication);
        });
        gone.await.unwrap();
    }
}

/// Deletes the purged segments that a stopped process left over, for tests that pick a file by its position in the
/// directory.
pub(crate) fn delete_purged(disk: &SimulatedDisk, log: &std::path::Path) {
    let clock = Arc::new(SimulatedClock::new(Timestamp::from_millis(1_000_000)));
    let settings = LogDirectorySettings {
        sync_threads: 0,
        ..LogDirectorySettings::default()
    };
    let directory = LogDirectory::open(disk.mount(), clock, settings).expect("opens");
    let log = directory.open_log(log, LogSettings::default());
    let _open = log.expect("is sound");
    directory.record_ends();
    directory.close().expect("everything is synced");
}

/// A group of this replica alone.
pub(crate) fn alone() -> GroupStart {
    GroupStart::alone(ReplicaId::new(0))
}

pub(crate) async fn serving(group: &LogGroup) -> GroupStatus {
    tokio::time::timeout(PATIENCE, group.serving())
        .await
        .expect("serves or stops in time")
}

/// Small segments, so that a test sees many.
pub(crate) fn small_segments() -> LogSettings {
    LogSettings {
        segment_bytes: 1_000,
        index_interval_bytes: 200,
        tail_cache_bytes: 500,
        ..LogSettings::default()
    }
}

/// Collects outcomes by tag.
#[derive(Default)]
pub(crate) struct Answers {
    found: Mutex<HashMap<u64, ProduceOutcome>>,
    count: watch::Sender<usize>,
}

impl AnswerSink for Answers {
    fn answer(&self, tag: u64, outcome: ProduceOutcome) {
        let twice = self.found.lock().insert(tag, outcome);
        assert!(twice.is_none(), "tag {tag} was answered twice");
        self.count.send_modify(|count| *count += 1);
    }
}

impl Answers {
    pub(crate) fn with_sink() -> (Arc<Self>, Arc<dyn AnswerSink>) {
        let answers = Arc::new(Self::default());
        (answers.clone(), answers)
    }

    pub(crate) async fn wait_for(&self, tag: u64) -> ProduceOutcome {
        let mut count = self.count.subscribe();
        let found = count.wait_for(|_| self.found.lock().contains_key(&tag));
        let found = tokio::time::timeout(PATIENCE, found).await;
        found.expect("is answered in time").expect("lives");
        self.get(tag).unwrap()
    }

    pub(crate) fn get(&self, tag: u64) -> Option<ProduceOutcome> {
        self.found.lock().get(&tag).cloned()
    }
}

/// Proposes one batch and waits for its outcome.
pub(crate) async fn produce(
    group: &LogGroup,
    batch: Batch,
) -> Result<ProduceOutcome, ProposeError> {
    let (answers, sink) = Answers::with_sink();
    group.propose(batch, &sink, 0).await?;
    Ok(answers.wait_for(0).await)
}

pub(crate) async fn append(group: &LogGroup, batch: Batch) -> Offset {
    match produce(group, batch).await {
        Ok(ProduceOutcome::Appended { base_offset, .. }) => base_offset,
        other => panic!("{other:?}"),
    }
}

/// Returns the log start in force.
pub(crate) async fn set_log_start(group: &LogGroup, to: u64) -> u64 {
    let moved = group.set_log_start(Offset::new(to), Timestamp::from_millis(0));
    moved.await.expect("is committed").get()
}

/// A batch of `records` records, each with the value `text`.
pub(crate) fn batch(text: &str, records: u32) -> Batch {
    build(BatchBuilder::new(Codec::None), text, records)
}

pub(crate) fn stamped(producer: u64, epoch: i16, sequence: i32, records: u32) -> Batch {
    let stamp = ProducerStamp {
        id: ProducerId::new(producer),
        epoch,
        base_sequence: sequence,
    };
    let builder = BatchBuilder::new(Codec::None).with_producer(stamp);
    build(builder, &format!("{producer}/{epoch}/{sequence}"), records)
}

fn build(mut builder: BatchBuilder, text: &str, records: u32) -> Batch {
    for _ in 0..records {
        builder.push(
            Timestamp::from_millis(1_000),
            None,
            Some(text.as_bytes()),
            &[],
        );
    }
    builder.build().expect("builds")
}

/// Every batch from `from` to the high watermark.
pub(crate) fn read_all(group: &LogGroup, from: Offset) -> Vec<Batch> {
    let mut found = Vec::new();
    let mut next = from;
    loop {
        let fetched = group.read(next, 1_000).expect("reads");
        if fetched.bytes == 0 {
            return found;
        }
        for mut chunk in fetched.batches {
            while !chunk.is_empty() {
                found.push(Batch::split_off(&mut chunk).expect("a whole batch"));
            }
        }
        next = fetched.next_offset;
    }
}

/// Polls a condition every few milliseconds until it holds.
pub(crate) async fn until(is_so: impl Fn() -> bool) {
    until_some(|| is_so().then_some(())).await;
}

/// Waits until something is found, and returns it.
pub(crate) async fn until_some<T>(find: impl Fn() -> Option<T>) -> T {
    let looked = async {
        loop {
            if let Some(found) = find() {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let looked = tokio::time::timeout(PATIENCE, looked).await;
    looked.expect("it becomes so in time")
}

/// Occupies the group's core until the result is dropped.
pub(crate) async fn block_core(group: &LogGroup) -> std::sync::mpsc::Sender<()> {
    let (release, released) = std::sync::mpsc::channel();
    let (block, blocked) = tokio::sync::oneshot::channel();
    (group.runtime()).spawn(async move { (block.send(()), released.recv()) });
    blocked.await.unwrap();
    release
}
