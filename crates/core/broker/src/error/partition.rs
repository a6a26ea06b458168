//! Errors common to all partition operations.

use std::path::PathBuf;

use model::name::QUEUE_LOGS_TOPIC;
use model::{BrokerId, Offset, PartitionIndex, ServiceTopic, TopicName};

use super::{Explain, MissingTopicError, NotJoined};

/// The message of [`PartitionError::ShuttingDown`].
pub(crate) const SHUTTING_DOWN: &str = "the broker is shutting down; try again in a moment";

/// Why a partition cannot serve a request on this broker.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionError {
    /// No topic has this name.
    UnknownTopic,
    /// The topic has fewer partitions.
    UnknownPartition {
        partitions: u32,
    },
    /// Another broker leads the partition, or it has no leader.
    NotLeader {
        leader: Option<BrokerId>,
    },
    /// This broker believes that it leads but cannot reach a quorum.
    NoQuorum,
    /// The disks of `replaced` of the `of` replicas were replaced, so no leader can be elected.
    Lost {
        replaced: usize,
        of: usize,
    },
    /// The partition's log is damaged below its durable end.
    Damaged {
        /// The file, relative to the data directory.
        file: PathBuf,
        byte: u64,
        reason: String,
    },
    /// The local replica may have lost acknowledged records in a power cut.
    InDoubt {
        /// The run (opening) of the data directory in which the doubt arose.
        since: u64,
        /// What the replica is waiting for.
        reason: String,
    },
    /// The local replica is damaged, and the missing data is being copied from the other replicas.
    BeingRepaired {
        leader: Option<BrokerId>,
        damage: String,
    },
    /// The partition could not be opened.
    NotOpened {
        reason: String,
    },
    Opening,
    /// The cleaner has not yet removed the deleted values below `barrier` from the local replica.
    NotCleaned {
        barrier: Offset,
    },
    /// The partition has stopped: a write or sync failed, or it is being deleted.
    Stopped {
        reason: String,
    },
    /// This broker's metadata may be stale, so only another broker can say whether the partition exists.
    NotJoined(NotJoined),
    ShuttingDown,
}

impl Explain for PartitionError {
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String {
        match self {
            Self::UnknownTopic => MissingTopicError::Unknown {
                topic: topic.clone(),
            }
            .to_string(),
            Self::UnknownPartition { partitions } => format!(
                "topic `{topic}` has no partition {partition}: it has {partitions}, numbered from 0; choose one of them or add partitions"
            ),
            Self::NotLeader { leader } => format!(
                "this broker does not lead partition {partition} of topic `{topic}`; {}",
                hint(*leader)
            ),
            Self::NoQuorum => format!(
                "partition {partition} of topic `{topic}` has no quorum; try again, or list missing replicas with `strand topic describe {topic}`"
            ),
            Self::Lost { replaced, of } => format!(
                "partition {partition} of topic `{topic}` has no leader: {replaced} of its {of} replicas were on disks that were replaced, and no quorum of those that knew its records is left; {}",
                lost_remedy(topic)
            ),
            Self::Damaged { file, byte, reason } => format!(
                "partition {partition} of topic `{topic}` is damaged: {} at byte {byte}: {reason}; {}",
                file.display(),
                replication::REPAIR_ADVICE
            ),
            Self::InDoubt { reason, .. } => format!(
                "the replica here of partition {partition} of topic `{topic}` may have forgotten records that it acknowledged before a power cut (durability `page-cache`, or a damaged append journal), and takes no part until a leader has given them back: {reason}; bring the partition's other brokers back, or, where too few of them remember, accept the loss: strand topic accept-loss {topic} --partition {partition}"
            ),
            Self::BeingRepaired { leader, damage } => format!(
                "the replica of partition {partition} of topic `{topic}` on this broker is being repaired from the others: \
                 {damage}; {}",
                hint(*leader)
            ),
            Self::NotOpened { reason } => format!(
                "partition {partition} of topic `{topic}` could not be opened: {reason}; restart the broker once that is fixed"
            ),
            Self::NotCleaned { barrier } => format!(
                "partition {partition} of topic `{topic}` is still being compacted below offset {barrier} on this broker; try again"
            ),
            Self::Opening => {
                format!("partition {partition} of topic `{topic}` is being opened; try again")
            }
            Self::Stopped { reason } => format!(
                "partition {partition} of topic `{topic}` has stopped: {reason}; restart the broker once that is fixed"
            ),
            Self::NotJoined(error) => error.to_string(),
            Self::ShuttingDown => SHUTTING_DOWN.to_owned(),
        }
    }
}

impl From<NotJoined> for PartitionError {
    fn from(error: NotJoined) -> Self {
        Self::NotJoined(error)
    }
}

fn hint(leader: Option<BrokerId>) -> String {
    match leader {
        Some(leader) => format!("broker {leader} does"),
        None => "no leader is known now; try again".to_owned(),
    }
}

/// The advice for a lost partition. An internal topic cannot be deleted, so its loss must be accepted instead.
fn lost_remedy(topic: &TopicName) -> String {
    match topic.as_str() == QUEUE_LOGS_TOPIC || ServiceTopic::is_name(topic.as_str()) {
        true => format!("`strand topic accept-loss {topic}` lets it begin again without them"),
        false => "delete the topic, and create it again".to_owned(),
    }
}
