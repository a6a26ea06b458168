//! Why a batch is not acknowledged.

use groups::TransactionError;
use model::batch::InvalidBatch;
use model::{PartitionIndex, TopicName};
use replication::{ProduceRefusal, TooManyProducers};

use super::{ChangeError, Explain, MissingTopicError, PartitionError};

/// Why a batch was not acknowledged. Nothing was written, except possibly with [`ProduceBatchError::OutcomeUnknown`].
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProduceBatchError {
    /// The partition cannot serve requests on this broker.
    Partition(PartitionError),
    Invalid {
        reason: InvalidBatch,
    },
    /// The topic is missing and could not be created.
    NotCreated {
        reason: ChangeError,
    },
    /// The log refuses the batch: its sequence number, producer epoch or expected offset does not match.
    Refused(ProduceRefusal),
    /// The batch comes from a new producer, and the broker already tracks `producers_max` producers.
    TooManyProducers(TooManyProducers),
    /// The transaction coordinator refused the batch, or did not answer.
    Transaction(TransactionError),
    /// A record fails the topic's `schema.validation`. The reason may quote the record.
    Unfit {
        reason: String,
    },
    /// The records cannot be checked against their schemas now.
    NotValidated {
        reason: String,
    },
    /// The topic belongs to a service.
    InternalTopic,
    /// The leader's disk is full, or the disks of too many followers are. Sizes are in bytes, and `free` excludes the
    /// space reserved for writes of higher priority.
    NoSpace {
        needed: u64,
        free: u64,
    },
    /// Leadership was lost, or the partition stopped, between the append and its commit.
    OutcomeUnknown,
}

impl ProduceBatchError {
    /// Whether the same batch may be accepted later.
    pub(crate) fn is_retryable(&self) -> bool {
        match self {
            Self::Partition(_)
            | Self::NotCreated { .. }
            | Self::NotValidated { .. }
            | Self::TooManyProducers(_)
            | Self::NoSpace { .. }
            | Self::OutcomeUnknown => true,
            Self::Transaction(error) => error.is_transient(),
            Self::Invalid { .. } | Self::Unfit { .. } | Self::InternalTopic | Self::Refused(_) => {
                false
            }
        }
    }
}

impl Explain for ProduceBatchError {
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String {
        match self {
            Self::Partition(error) => error.explain(topic, partition),
            Self::Invalid { reason } => {
                format!("a batch for partition {partition} of topic `{topic}` is refused: {reason}")
            }
            Self::NotCreated { reason } => MissingTopicError::NotCreated {
                topic: topic.clone(),
                reason: reason.clone(),
            }
            .to_string(),
            Self::Refused(ProduceRefusal::LogMovedOn { expected, actual }) => format!(
                "a batch for partition {partition} of topic `{topic}` was to be written at offset {expected}, but the log ends at {actual}; read the records in between, then retry"
            ),
            Self::Refused(refusal) => format!(
                "a batch for partition {partition} of topic `{topic}` is refused: {refusal}"
            ),
            Self::TooManyProducers(reason) => {
                format!("a batch for partition {partition} of topic `{topic}` is refused: {reason}")
            }
            Self::Transaction(reason) => {
                format!("a batch for partition {partition} of topic `{topic}` is refused: {reason}")
            }
            Self::Unfit { reason } => {
                format!("topic `{topic}` validates schemas and refuses a batch: {reason}")
            }
            Self::NotValidated { reason } => format!(
                "a batch for topic `{topic}` cannot be validated now, and was not written: {reason}"
            ),
            Self::InternalTopic if model::ServiceTopic::is_name(topic.as_str()) => {
                super::of_service(topic)
            }
            Self::InternalTopic => format!(
                "topic `{topic}` holds the messages of queues and cannot be produced to; publish to a queue instead"
            ),
            Self::NoSpace { needed, free } => format!(
                "a batch for partition {partition} of topic `{topic}` needs {needed} bytes of disk, {free} are free for new records on its brokers; delete records or enlarge the disk"
            ),
            Self::OutcomeUnknown => format!(
                "whether a batch for partition {partition} of topic `{topic}` was written is unknown; a producer with sequence numbers may safely send it again"
            ),
        }
    }
}

impl From<PartitionError> for ProduceBatchError {
    fn from(error: PartitionError) -> Self {
        Self::Partition(error)
    }
}
