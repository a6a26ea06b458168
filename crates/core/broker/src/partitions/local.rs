//! A partition that is open here.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use boxed::boxed;
use metadata::TopicConfig;
use metrics::Counter;
use model::{Durability, Offset, PartitionIndex, ReplicaId, TopicName};
use parking_lot::Mutex;
use replication::{GroupStatus, LogGroup, LogSettings, ReadIndexError};

use super::BrokersByReplica;
use crate::list_offsets::KnownGaps;
use crate::movement::RepairWait;
use crate::stats::Traffic;
use crate::{At, PartitionError};

/// The local replica of a partition, once it is open.
pub struct LocalPartition {
    /// The partition's topic.
    pub topic: TopicName,
    /// The partition's index in the topic.
    pub partition: PartitionIndex,
    /// The partition's Raft group, which holds its log.
    pub group: LogGroup,
    here: ReplicaId,
    brokers: BrokersByReplica,
    /// The durable end (exclusive) when the partition was opened.
    pub(crate) durable_at_start: Offset,
    /// Whether the last leader reported this replica in sync.
    kept_up: AtomicBool,
    pub(crate) traffic: Traffic,
    pub(crate) gaps: KnownGaps,
    /// Whether an append may be acknowledged before it is synced.
    is_page_cache: AtomicBool,
    /// How many of the group's elections the metric of leader changes already includes.
    elections: AtomicU64,
    /// What blocks the partition's move, for display.
    moving_problem: Mutex<Option<String>>,
    pub(crate) repair_wait: Mutex<Option<Box<RepairWait>>>,
}

impl LocalPartition {
    pub(crate) fn new(
        topic: TopicName,
        partition: PartitionIndex,
        group: LogGroup,
        here: ReplicaId,
        brokers: BrokersByReplica,
        durability: Durability,
    ) -> Self {
        let durable_at_start = group.log().ends().durable_offset;
        Self {
            topic,
            partition,
            group,
            here,
            brokers,
            durable_at_start,
            kept_up: AtomicBool::new(false),
            traffic: Traffic::default(),
            gaps: KnownGaps::default(),
            elections: AtomicU64::default(),
            is_page_cache: AtomicBool::new(durability == Durability::PageCache),
            moving_problem: Mutex::default(),
            repair_wait: Mutex::default(),
        }
    }

    pub(crate) fn sort_key(&self) -> (&TopicName, PartitionIndex) {
        (&self.topic, self.partition)
    }

    /// The weakest durability that an in-flight append may get.
    pub(crate) fn durability(&self) -> Durability {
        if self.is_page_cache.load(Ordering::Acquire) {
            Durability::PageCache
        } else {
            Durability::Fsync
        }
    }

    /// Applies a topic's configs to the log.
    pub(crate) fn configure(&self, config: &TopicConfig) {
        // Set the flag before the log switches to `page-cache`, and clear it after the log switches back, so that no
        // append is reported as more durable than it is.
        if config.durability == Durability::PageCache {
            self.is_page_cache.store(true, Ordering::Release);
        }
        let current = self.group.log().settings();
        self.group
            .log()
            .update_settings(log_settings(current, config));
        if config.durability == Durability::Fsync {
            self.is_page_cache.store(false, Ordering::Release);
        }
    }

    /// Checks that this replica leads and may answer clients.
    pub fn check_serves(&self) -> Result<(), PartitionError> {
        if self.group.serves() {
            return Ok(());
        }
        Err(match self.group.stopped() {
            Some(reason) => self.stopped(&reason),
            None => self.not_leader(self.group.leader().leader),
        })
    }

    /// Whether this replica is in sync, by the latest report of any leader. False before the first report.
    pub(crate) fn keeps_up(&self, reported: Option<bool>) -> bool {
        if let Some(keeps_up) = reported {
            self.kept_up.store(keeps_up, Ordering::Relaxed);
        }
        self.kept_up.load(Ordering::Relaxed)
    }

    /// The group's status, or an error unless this replica may answer clients.
    pub(crate) fn serving(&self) -> Result<GroupStatus, PartitionError> {
        self.check_serves()?;
        Ok(self.group.status())
    }

    /// The high watermark, confirmed by a quorum: no older than any that a leader reported before.
    #[boxed]
    pub async fn latest(&self) -> Result<Offset, PartitionError> {
        let status = self.serving()?;
        match self.group.latest().await {
            // The group has stopped, so no more records are written and this replica has them all.
            Err(ReadIndexError::Stopped { .. }) if status.stopped.is_some() => {
                Ok(status.high_watermark)
            }
            latest => latest.map_err(|error| self.unconfirmed(error)),
        }
    }

    pub(crate) fn moving_problem(&self) -> Option<String> {
        self.moving_problem.lock().clone()
    }

    /// Adds this partition's topic and index to an error.
    pub fn at<E>(&self, error: E) -> At<E> {
        At::new(&self.topic, self.partition, error)
    }

    pub(crate) fn stopped(&self, reason: &str) -> PartitionError {
        PartitionError::Stopped {
            reason: reason.to_owned(),
        }
    }

    /// The `NotLeader` error. It never names this replica, which may lead without serving yet.
    pub(crate) fn not_leader(&self, leader: Option<ReplicaId>) -> PartitionError {
        let other = leader.filter(|leader| *leader != self.here);
        PartitionError::NotLeader {
            leader: other.and_then(|leader| self.brokers.broker(leader)),
        }
    }

    /// Why this replica could not be confirmed as the leader.
    pub fn unconfirmed(&self, error: ReadIndexError) -> PartitionError {
        match error {
            ReadIndexError::NotLeader { leader } => self.not_leader(leader),
            ReadIndexError::Stopped { reason } => self.stopped(&reason),
            ReadIndexError::NoQuorum { .. } => PartitionError::NoQuorum,
        }
    }

    /// Adds to `counter` the elections that it does not include yet. `seen` is the group's total.
    pub(crate) fn count_elections(&self, seen: u64, counter: &Counter) {
        let counted = self.elections.fetch_max(seen, Ordering::Relaxed);
        counter.increment(seen.saturating_sub(counted));
    }

    pub(crate) fn set_moving_problem(&self, problem: Option<String>) {
        *self.moving_problem.lock() = problem;
    }

    /// The bytes of the log's batches on disk.
    pub(crate) fn bytes(&self) -> u64 {
        self.group.log().stored_bytes()
    }
}

impl fmt::Debug for LocalPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LocalPartition({}/{})", self.topic, self.partition)
    }
}

/// Overrides the log settings that a topic's configs determine, and keeps the rest of `current`.
pub(crate) fn log_settings(current: LogSettings, config: &TopicConfig) -> LogSettings {
    LogSettings {
        segment_bytes: config.segment_bytes,
        segment_age: Some(config.segment_age),
        index_interval_bytes: config.index_interval_bytes,
        durability: config.durability,
        is_compacted: config.cleanup.compact,
        ..current
    }
}
