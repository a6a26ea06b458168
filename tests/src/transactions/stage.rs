//! The settings, topics and history that the load's clients share.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use checker::transactions::{Partition, TransactionExpectations, TransactionHistory};
use tokio::time::Instant;

/// The topic that keeps every record.
pub const WHOLE_TOPIC: &str = "whole";
/// The compacted topic. It has one partition.
pub const COMPACTED_TOPIC: &str = "compacted";

/// The name of the partition's topic.
pub const fn topic_of(partition: Partition) -> &'static str {
    match partition {
        Partition::Whole(_) => WHOLE_TOPIC,
        Partition::Compacted(_) => COMPACTED_TOPIC,
    }
}

/// The load's size and pace.
#[derive(Clone, Copy, Debug)]
pub struct LoadSettings {
    /// The partitions of [`WHOLE_TOPIC`].
    pub whole_partitions: u32,
    /// A client's longest rest between requests.
    pub pause: Duration,
    /// After this long a client gives its connection up.
    pub answer_within: Duration,
    /// The longest timeout of a transaction.
    pub timeout_max: Duration,
    /// How long after its timeout a transaction may hold readers back.
    pub abort_within: Duration,
    /// `delete.retention.ms`.
    pub delete_retention: Duration,
    /// The largest difference between the errors of the brokers' clocks.
    pub clocks_apart: Duration,
}

impl LoadSettings {
    /// Each topic's name, number of partitions, and configs as `name=value`. Transactions span their short segments.
    pub fn topics(&self) -> [(&'static str, u32, Vec<String>); 2] {
        let both = ["segment.bytes=65536", "segment.ms=1000", "retention.ms=-1"];
        let retention = format!("delete.retention.ms={}", self.delete_retention.as_millis());
        let cleaning = [
            "cleanup.policy=compact",
            "min.cleanable.dirty.ratio=0.01",
            "max.compaction.lag.ms=1000",
            &retention,
        ];
        let compacted = both.into_iter().chain(cleaning).map(str::to_owned);
        [
            (
                WHOLE_TOPIC,
                self.whole_partitions,
                both.map(str::to_owned).into(),
            ),
            (COMPACTED_TOPIC, 1, compacted.collect()),
        ]
    }

    pub(super) fn partitions(self) -> impl Iterator<Item = Partition> {
        let whole = (0..self.whole_partitions).map(Partition::Whole);
        whole.chain([Partition::Compacted(0)])
    }

    pub(super) fn expectations(&self) -> TransactionExpectations {
        TransactionExpectations {
            stable_within: self.timeout_max + self.abort_within + self.clocks_apart,
            // Brokers count whole milliseconds.
            delete_retention: self.delete_retention - self.clocks_apart - Duration::from_millis(1),
        }
    }
}

pub(super) struct LoadStage<T> {
    pub(super) transport: T,
    pub(super) settings: LoadSettings,
    began: Instant,
    state: Mutex<LoadState>,
}

#[derive(Default)]
pub(super) struct LoadState {
    pub(super) history: TransactionHistory,
    pub(super) counts: BTreeMap<&'static str, u64>,
    pub(super) violations: Vec<String>,
    /// Producers begin nothing new.
    pub(super) is_stopping: bool,
}

impl<T> LoadStage<T> {
    pub(super) fn new(transport: T, settings: LoadSettings) -> Self {
        Self {
            transport,
            settings,
            began: Instant::now(),
            state: Mutex::default(),
        }
    }

    /// The history's time.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, LoadState> {
        self.state.lock().expect("no client has panicked")
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.state().is_stopping
    }

    /// Counts one more, and returns the count.
    pub(super) fn count(&self, what: &'static str) -> u64 {
        let mut state = self.state();
        let count = state.counts.entry(what).or_default();
        *count += 1;
        *count
    }

    pub(super) fn violation(&self, what: String) {
        self.state().violations.push(what);
    }
}
