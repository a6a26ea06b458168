//! Local replicas in doubt, which may have lost acknowledged records. Each waits for readmission and is reported to the
//! metadata, so that every broker can show it and an operator can accept the loss.

use std::sync::Arc;

use metadata::command::{EndedDoubt, NoteDoubts, ReportedDoubt};
use metadata::{Command, DoubtStatus};
use model::{PartitionIndex, ReplicaId, TopicName};
use replication::LogSettings;

use super::heal::others;
use super::local::log_settings;
use super::slot::{LocalReplicaState, PartitionSlot};
use super::{OpenTopic, PartitionTable};
use crate::{Broker, PartitionError};

/// Starts the wait for a leader to readmit a replica in doubt. `since` is the run of the data directory in which the
/// doubt arose.
pub(super) fn await_readmission(
    broker: &Broker,
    topic: &OpenTopic,
    partition: PartitionIndex,
    since: u64,
) {
    let id = topic.topic.id();
    let accepted = accepted(topic, partition, broker.replica());
    let replication = &broker.replication;
    let settings = log_settings(LogSettings::default(), topic.topic.config());
    let others = others(broker, id, partition);
    // If the replica is already waiting, these calls only pass on a newly accepted loss.
    replication.readmit_log_group(id, partition, settings, others, since, accepted);
    replication.accept_loss(id, partition, accepted);
}

/// The newest run whose loss is accepted, or 0; runs start at 1.
fn accepted(topic: &OpenTopic, partition: PartitionIndex, here: ReplicaId) -> u64 {
    let doubt = topic.topic.partition(partition);
    let doubt = doubt.and_then(|placed| placed.doubt_of(here));
    let accepted = doubt.filter(|doubt| doubt.state == DoubtStatus::Accepted);
    accepted.map_or(0, |doubt| doubt.since)
}

/// Reports the new and ended doubts of these topics to the metadata. Returns false if it must be retried.
pub(super) async fn report(broker: &Broker, topics: &[Arc<OpenTopic>]) -> bool {
    let UnreportedDoubts { news, lost } = unreported(broker, topics);
    if news.arisen.is_empty() && news.ended.is_empty() {
        return true;
    }
    match broker.change_once(&Command::NoteDoubts(news)).await {
        Ok(_) => {
            broker.meters.accepted_losses.increment(lost.len() as u64);
            for (topic, partition) in lost {
                tracing::error!(%topic, %partition, replica = %broker.replica(), "LOSS ACCEPTED: the replica has started with what was left of its records after a power cut");
            }
            true
        }
        Err(error) => {
            tracing::debug!(%error, "doubts not reported to the metadata, retrying");
            false
        }
    }
}

/// The new and ended doubts that the metadata lacks.
struct UnreportedDoubts {
    news: NoteDoubts,
    /// The partitions among `news` whose doubt has ended with an accepted loss.
    lost: Vec<(TopicName, PartitionIndex)>,
}

fn unreported(broker: &Broker, topics: &[Arc<OpenTopic>]) -> UnreportedDoubts {
    let here = broker.replica();
    let mut news = NoteDoubts {
        replica: here,
        arisen: Vec::new(),
        ended: Vec::new(),
    };
    let mut lost = Vec::new();
    for open in topics {
        let topic = open.topic.id();
        for ((index, slot), placed) in (0..).zip(&open.slots).zip(open.topic.partitions()) {
            let partition = PartitionIndex::new(index);
            let known = placed.doubt_of(here);
            match doubt_in(slot) {
                LocalDoubt::Doubt(since) if known.is_none_or(|known| known.since < since) => {
                    news.arisen.push(ReportedDoubt {
                        topic,
                        partition,
                        since,
                    });
                }
                LocalDoubt::None if known.is_some_and(|known| known.state != DoubtStatus::Lost) => {
                    let is_lost = !broker.replication.was_readmitted(topic, partition);
                    let is_accepted = known.is_some_and(|k| k.state == DoubtStatus::Accepted);
                    if is_lost && is_accepted {
                        lost.push((open.topic.name().clone(), partition));
                    }
                    news.ended.push(EndedDoubt {
                        topic,
                        partition,
                        is_lost,
                    });
                }
                _ => {}
            }
        }
    }
    UnreportedDoubts { news, lost }
}

/// Whether a local replica is in doubt.
enum LocalDoubt {
    /// The replica has been in doubt since this run of the data directory.
    Doubt(u64),
    /// The replica is open, and so not in doubt.
    None,
    /// The replica is not open, or is not on this broker.
    Unknown,
}

fn doubt_in(slot: &PartitionSlot) -> LocalDoubt {
    match slot.local() {
        Some(LocalReplicaState::Failed {
            error: PartitionError::InDoubt { since, .. },
            ..
        }) => LocalDoubt::Doubt(since),
        Some(LocalReplicaState::Open(_)) => LocalDoubt::None,
        _ => LocalDoubt::Unknown,
    }
}

impl PartitionTable {
    /// How many replicas here are in doubt.
    pub(crate) fn in_doubt(&self) -> u64 {
        let topics = self.topics();
        let slots = topics.values().flat_map(|topic| &topic.slots);
        let in_doubt = slots.filter(|slot| matches!(doubt_in(slot), LocalDoubt::Doubt(_)));
        in_doubt.count() as u64
    }
}
