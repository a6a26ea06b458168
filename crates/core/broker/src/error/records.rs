//! Why records are not deleted from the front of a partition.

use model::{Offset, PartitionIndex, TopicName};

use super::{Explain, PartitionError};

/// Why records are not deleted.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeleteRecordsError {
    /// The partition cannot serve requests on this broker.
    Partition(PartitionError),
    /// Records that are not committed cannot be deleted.
    AboveHighWatermark {
        wanted: Offset,
        high_watermark: Offset,
    },
    /// The topic belongs to the queues or to another service.
    InternalTopic,
    /// The disk is too full to record the deletion. Sizes are in bytes.
    NoSpace { needed: u64, free: u64 },
    /// Leadership was lost, or the partition stopped, before the deletion was known to be committed.
    OutcomeUnknown,
}

impl Explain for DeleteRecordsError {
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String {
        match self {
            Self::Partition(error) => error.explain(topic, partition),
            Self::AboveHighWatermark {
                wanted,
                high_watermark,
            } => format!(
                "records of partition {partition} of topic `{topic}` cannot be deleted below offset {wanted}: its high watermark is {high_watermark}; use at most that"
            ),
            Self::InternalTopic if model::ServiceTopic::is_name(topic.as_str()) => {
                super::of_service(topic)
            }
            Self::InternalTopic => format!(
                "topic `{topic}` holds the messages of queues, and its records cannot be deleted; purge the queues instead"
            ),
            Self::NoSpace { needed, free } => format!(
                "deleting records of partition {partition} of topic `{topic}` needs {needed} bytes of disk, {free} are free; free some by other means first"
            ),
            Self::OutcomeUnknown => format!(
                "whether records of partition {partition} of topic `{topic}` were deleted is unknown; it is safe to try again"
            ),
        }
    }
}

impl From<PartitionError> for DeleteRecordsError {
    fn from(error: PartitionError) -> Self {
        Self::Partition(error)
    }
}
