//! Opens the local partitions that are not open yet.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use model::{PartitionIndex, ReplicaId, TopicId};
use replication::{GroupStart, LogSettings, OpenGroupError, OpenLogError};

use crate::partitions::doubts::await_readmission;
use crate::partitions::heal::repair;
use crate::partitions::local::log_settings;
use crate::partitions::{LocalPartition, LocalReplicaState, OpenTopic, PartitionSlot};
use crate::{Broker, Explain, PartitionError};

/// How long to wait for a sole replica to serve.
const SERVING_WAIT_MAX: Duration = Duration::from_secs(5);

/// A partition to be opened.
pub(super) struct ToOpen {
    topic: Arc<OpenTopic>,
    partition: PartitionIndex,
    slot: Arc<PartitionSlot>,
}

impl ToOpen {
    pub(super) fn group(&self) -> (TopicId, PartitionIndex) {
        (self.topic.topic.id(), self.partition)
    }

    /// Whether this replica founds the group or joins it, if it has no files yet.
    fn start(&self, here: ReplicaId) -> GroupStart {
        let placed = self.topic.topic.partition(self.partition);
        let founders = placed.map_or(&[][..], |placed| placed.founders());
        if founders.contains(&here) {
            GroupStart::Found(founders.to_vec())
        } else {
            GroupStart::Join
        }
    }

    /// Whether the partition is open without a leader but should get one soon, because its first founder and a quorum
    /// of the founders are reachable.
    pub(super) fn is_electing(&self, broker: &Broker) -> bool {
        let has_no_leader =
            (self.slot.open()).is_some_and(|local| local.group.leader().leader.is_none());
        let GroupStart::Found(founders) = self.start(broker.replica()) else {
            return false;
        };
        let is_there = |founder: &&ReplicaId| broker.is_replica_reachable(**founder);
        has_no_leader
            && founders.first().filter(is_there).is_some()
            && founders.iter().filter(is_there).count() > founders.len() / 2
    }

    /// The number of replicas per broker when the partition was created. It determines the heartbeat interval.
    fn replicas_per_broker(&self) -> u64 {
        let placed = self.topic.topic.partition(self.partition);
        placed.map_or(0, |placed| placed.replicas_per_broker)
    }

    /// Whether this is the only replica.
    fn is_alone(&self, here: ReplicaId) -> bool {
        let placed = self.topic.topic.partition(self.partition);
        placed.is_some_and(|placed| placed.replicas == [here] && !placed.is_moving())
    }
}

pub(super) fn to_open<'a>(topics: impl Iterator<Item = &'a Arc<OpenTopic>>) -> Vec<ToOpen> {
    topics
        .flat_map(|topic| (0..).zip(&topic.slots).map(move |found| (topic, found)))
        .filter(|(_, (_, slot))| slot.wants_opening())
        .map(|(topic, (index, slot))| ToOpen {
            topic: topic.clone(),
            partition: PartitionIndex::new(index),
            slot: slot.clone(),
        })
        .collect()
}

/// Opens a partition and, if it is the only replica, waits until it serves. False if it should be retried.
pub(super) async fn open(broker: &Broker, wanted: &ToOpen) -> bool {
    let topic = &wanted.topic.topic;
    let placed = topic.partition(wanted.partition);
    let lost = placed.and_then(|placed| broker.lost(topic, wanted.partition, placed));
    // Never found a lost partition's group: its remaining founders are not a quorum, and the log may have begun again
    // without them.
    let start = match lost {
        Some(_) => GroupStart::Join,
        None => wanted.start(broker.replica()),
    };
    open_as(broker, wanted, start).await
}

/// Opens a local replica whose files were just deleted.
pub(in crate::partitions) async fn open_without_files(
    broker: &Broker,
    topic: Arc<OpenTopic>,
    partition: PartitionIndex,
    start: GroupStart,
) {
    if let Some(slot) = topic.slot(partition).cloned() {
        let wanted = ToOpen {
            topic,
            partition,
            slot,
        };
        open_as(broker, &wanted, start).await;
    }
}

async fn open_as(broker: &Broker, wanted: &ToOpen, start: GroupStart) -> bool {
    let topic = &wanted.topic.topic;
    let config = topic.config();
    let settings = log_settings(LogSettings::default(), config);
    let replication = &broker.replication;
    let here = broker.replica();
    match replication
        .open_log_group(
            topic.id(),
            wanted.partition,
            settings,
            start,
            wanted.replicas_per_broker(),
        )
        .await
    {
        Ok(group) => {
            let name = topic.name().clone();
            let local = Arc::new(LocalPartition::new(
                name,
                wanted.partition,
                group,
                here,
                broker.partitions.brokers.clone(),
                config.durability,
            ));
            // A replica that arrives at a ready broker is new or moving: it counts as in sync until a leader reports
            // otherwise.
            if broker.was_ready.load(Ordering::Relaxed) {
                local.keeps_up(Some(true));
            }
            if wanted.is_alone(here) {
                // Times out on a full disk; readiness then reports it, and other partitions are not delayed.
                let _ = tokio::time::timeout(SERVING_WAIT_MAX, local.group.serving()).await;
            }
            wanted.slot.set(LocalReplicaState::Open(local));
            true
        }
        Err(error) => failed(broker, wanted, error).await,
    }
}

/// Records why opening failed, and starts a repair if other replicas can fix the damage. False if it should be retried.
async fn failed(broker: &Broker, wanted: &ToOpen, error: OpenGroupError) -> bool {
    let topic = wanted.topic.topic.name();
    let partition = wanted.partition;
    if let OpenGroupError::InDoubt { since, state } = error {
        wait_in_doubt(broker, wanted, since, state);
        return false;
    }
    if let OpenGroupError::Repairing { state } = &error {
        tracing::debug!(%topic, %partition, %state, "a partition is being repaired");
        if wanted.slot.has_failed() {
            return false;
        }
    } else {
        tracing::error!(%topic, %partition, %error, "a partition is not opened");
    }
    let is_damage = error.is_damage();
    let is_transient = error.is_transient();
    let suspects = error.suspect().map(Path::to_owned).into_iter().collect();
    let error = open_error(error);
    let is_repaired = is_damage && repair(broker, &wanted.topic, partition, suspects).await;
    let error = match is_repaired {
        true => PartitionError::BeingRepaired {
            leader: None,
            damage: error.explain(topic, partition),
        },
        false => error,
    };
    let is_retryable = is_transient || is_repaired;
    wanted.slot.set(LocalReplicaState::Failed {
        error,
        is_retryable,
    });
    !is_retryable
}

/// Marks the replica as in doubt, and leaves it closed until it is readmitted or its loss is accepted.
fn wait_in_doubt(broker: &Broker, wanted: &ToOpen, since: u64, state: String) {
    let topic = wanted.topic.topic.name();
    let partition = wanted.partition;
    await_readmission(broker, &wanted.topic, partition, since);
    let error = PartitionError::InDoubt {
        since,
        reason: state,
    };
    let is_news = !matches!(
        wanted.slot.local(),
        Some(LocalReplicaState::Failed {
            error: PartitionError::InDoubt { .. },
            ..
        })
    );
    if is_news {
        tracing::warn!(%topic, %partition, since, "a replica is in doubt after a power cut");
    }
    wanted.slot.set(LocalReplicaState::Failed {
        error,
        is_retryable: true,
    });
}

fn open_error(error: OpenGroupError) -> PartitionError {
    match error {
        OpenGroupError::Log(OpenLogError::Damaged {
            file, byte, reason, ..
        }) => PartitionError::Damaged { file, byte, reason },
        OpenGroupError::Damaged { file, source } => PartitionError::Damaged {
            file,
            byte: 0,
            reason: source.to_string(),
        },
        OpenGroupError::StateLost { file, reason, .. } => PartitionError::Damaged {
            file,
            byte: 0,
            reason,
        },
        other => PartitionError::NotOpened {
            reason: other.to_string(),
        },
    }
}
