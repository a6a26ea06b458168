//! The sizes and traffic of the local replicas, topic by topic. Reads only memory, and wakes no hibernating group.

use std::sync::Arc;
use std::time::Duration;

use model::{Offset, PartitionIndex, Timestamp, TopicId, TopicName};

use super::TrafficCounts;
use crate::partitions::{LocalPartition, LocalReplicaState, OpenTopic};
use crate::{Broker, Explain, PartitionError};

/// A topic's replicas on this broker.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicReplicas {
    pub id: TopicId,
    pub name: TopicName,
    /// Whether the topic belongs to the queues or to another service.
    pub is_internal: bool,
    /// Sorted by partition, without those that are still being opened.
    pub replicas: Vec<ReplicaStats>,
}

/// One local replica. Its numbers are zero if it could not be opened.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaStats {
    pub partition: PartitionIndex,
    /// Whether the replica leads and may answer clients, so that its offsets are current.
    pub serves: bool,
    pub log_start: Offset,
    /// The end of the readable records (exclusive).
    pub high_watermark: Offset,
    /// The offset below which no transaction is open.
    pub last_stable: Offset,
    /// The size of the replica's log, in bytes.
    pub bytes: u64,
    /// The largest timestamp in the segments that have readable records.
    pub last_record: Option<Timestamp>,
    /// Why the replica has stopped or could not be opened.
    pub stopped: Option<String>,
    /// The progress of compaction; `None` unless the partition is or was compacted.
    pub cleaning: Option<CleaningStats>,
}

/// How far a replica is compacted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CleaningStats {
    /// The first offset that is neither compacted nor deleted.
    pub dirty_from: Offset,
    /// The bytes from `dirty_from` to the end of the log.
    pub dirty_bytes: u64,
    /// How long the cleaner has had unfinished work on its current order to clean.
    pub behind_for: Duration,
    /// What the cleaner is waiting for, or why it failed.
    pub problem: Option<String>,
}

impl LocalPartition {
    pub(super) fn cleaning_stats(&self) -> Option<CleaningStats> {
        let group = Some(&self.group).filter(|it| it.is_cleaned())?;
        let report = group.cleaner_report();
        Some(CleaningStats {
            dirty_from: group.dirty_from(),
            dirty_bytes: group.dirty_bytes(),
            behind_for: report
                .behind_since
                .map_or(Duration::ZERO, |since| since.elapsed()),
            problem: report.problem,
        })
    }
}

/// A local replica that has stopped or could not be opened.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaFailure {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub reason: String,
}

impl Broker {
    /// The local replicas of one topic or of all, sorted by name.
    pub fn local_replicas(&self, only: Option<&TopicName>) -> Vec<TopicReplicas> {
        let of_topic = |open: Arc<OpenTopic>| {
            let name = open.topic.name();
            let replicas = states(&open).filter_map(|(index, state)| stats(name, index, &state));
            TopicReplicas {
                id: open.topic.id(),
                name: name.clone(),
                is_internal: self.is_internal(&open.topic),
                replicas: replicas.collect(),
            }
        };
        self.local_topics(only).into_iter().map(of_topic).collect()
    }

    /// The local replicas that have stopped or could not be opened, sorted by topic and partition. Replicas in doubt
    /// are left out, because the metadata lists them.
    pub fn replica_failures(&self) -> Vec<ReplicaFailure> {
        let mut failures = Vec::new();
        for open in self.local_topics(None) {
            let topic = open.topic.name();
            failures.extend(states(&open).filter_map(|(partition, state)| {
                let error = failure(&state)?;
                let is_in_doubt = matches!(error, PartitionError::InDoubt { .. });
                (!is_in_doubt).then(|| ReplicaFailure {
                    topic: topic.clone(),
                    partition,
                    reason: error.explain(topic, partition),
                })
            }));
        }
        failures
    }

    /// The traffic of each local topic since the previous call, or since its replicas were opened. Two callers would
    /// each see a part of it. The counters in [`Broker::stats`] are not affected.
    pub fn take_traffic(&self) -> Vec<(TopicId, TrafficCounts)> {
        let of_topic = |open: Arc<OpenTopic>| {
            let mut counts = TrafficCounts::default();
            for local in open.slots.iter().filter_map(|slot| slot.open()) {
                counts += local.traffic.take();
            }
            (open.topic.id(), counts)
        };
        self.local_topics(None).into_iter().map(of_topic).collect()
    }

    /// The topics with a replica here, sorted by name. Deleted ones that are still being closed are left out.
    fn local_topics(&self, only: Option<&TopicName>) -> Vec<Arc<OpenTopic>> {
        let table = self.partitions.topics();
        let local = |topic: &Arc<metadata::Topic>| {
            let open = table.get(topic.name())?;
            let is_local = open.slots.iter().any(|slot| slot.is_local());
            (is_local && open.topic.id() == topic.id()).then(|| Arc::clone(open))
        };
        self.state(|state| match only {
            Some(name) => Vec::from_iter(state.topic_named(name).and_then(local)),
            None => state.topics().filter_map(local).collect(),
        })
    }
}

fn states(open: &OpenTopic) -> impl Iterator<Item = (PartitionIndex, LocalReplicaState)> {
    let slots = (0..).zip(&open.slots);
    slots.filter_map(|(index, slot)| Some((PartitionIndex::new(index), slot.local()?)))
}

fn failure(state: &LocalReplicaState) -> Option<PartitionError> {
    match state {
        LocalReplicaState::Opening => None,
        LocalReplicaState::Open(local) => Some(local.stopped(&local.group.stopped()?)),
        LocalReplicaState::Failed { error, .. } => Some(error.clone()),
    }
}

fn stats(
    topic: &TopicName,
    partition: PartitionIndex,
    state: &LocalReplicaState,
) -> Option<ReplicaStats> {
    let closed = ReplicaStats {
        partition,
        serves: false,
        log_start: Offset::ZERO,
        high_watermark: Offset::ZERO,
        last_stable: Offset::ZERO,
        bytes: 0,
        last_record: None,
        cleaning: None,
        stopped: failure(state).map(|error| error.explain(topic, partition)),
    };
    match state {
        LocalReplicaState::Opening => None,
        LocalReplicaState::Open(local) => Some(with_log(closed, local)),
        LocalReplicaState::Failed { .. } => Some(closed),
    }
}

fn with_log(closed: ReplicaStats, local: &LocalPartition) -> ReplicaStats {
    let status = local.group.status();
    let segments = local.group.log().extents();
    let readable = segments.iter().filter(|segment| {
        segment.base_offset.max(status.log_start) < segment.end_offset.min(status.high_watermark)
    });
    ReplicaStats {
        serves: status.serves,
        log_start: status.log_start,
        high_watermark: status.high_watermark,
        last_stable: local.group.ends().last_stable.min(status.high_watermark),
        bytes: local.bytes(),
        cleaning: local.cleaning_stats(),
        last_record: readable.filter_map(|segment| segment.max_timestamp).max(),
        ..closed
    }
}
