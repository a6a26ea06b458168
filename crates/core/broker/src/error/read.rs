//! Errors of fetches and offset lookups.

use std::path::PathBuf;

use model::batch::RecordError;
use model::{Offset, PartitionIndex, TopicName};

use super::{Explain, PartitionError};

/// Why a partition's records are not read.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchError {
    /// The partition cannot serve requests on this broker.
    Partition(PartitionError),
    /// The topic belongs to the queues or to another service.
    InternalTopic,
    /// The records were deleted.
    BelowLogStart { wanted: Offset, log_start: Offset },
    /// The records do not exist.
    AboveLogEnd { wanted: Offset, log_end: Offset },
    /// The stored bytes differ from what was written.
    Damaged {
        /// The file, relative to the data directory.
        file: PathBuf,
        byte: u64,
        reason: String,
    },
    /// An I/O error.
    Unreadable {
        /// The file, relative to the data directory.
        file: PathBuf,
        reason: String,
    },
}

impl Explain for FetchError {
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String {
        match self {
            Self::Partition(error) => error.explain(topic, partition),
            Self::InternalTopic if model::ServiceTopic::is_name(topic.as_str()) => {
                super::of_service(topic)
            }
            Self::InternalTopic => format!(
                "topic `{topic}` holds the messages of queues, and cannot be read; receive from the queues instead"
            ),
            Self::BelowLogStart { wanted, log_start } => format!(
                "offset {wanted} of partition {partition} of topic `{topic}` is below its log start {log_start}; read from there"
            ),
            Self::AboveLogEnd { wanted, log_end } => format!(
                "offset {wanted} of partition {partition} of topic `{topic}` is above its log end {log_end}; read from there"
            ),
            Self::Damaged { file, byte, reason } => format!(
                "partition {partition} of topic `{topic}` is damaged: {} at byte {byte}: {reason}; resume reading after the damage, or {}",
                file.display(),
                replication::REPAIR_ADVICE
            ),
            Self::Unreadable { file, reason } => format!(
                "partition {partition} of topic `{topic}`: {} cannot be read: {reason}",
                file.display()
            ),
        }
    }
}

impl From<PartitionError> for FetchError {
    fn from(error: PartitionError) -> Self {
        Self::Partition(error)
    }
}

/// Why an offset is not found.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListOffsetsError {
    /// The partition cannot serve requests on this broker, or its log cannot be read.
    Read(FetchError),
    /// The batch at the requested timestamp has records that cannot be decoded.
    Records { reason: RecordError },
    /// The search for a record has read as many bytes as one search may. Repeating the request resumes it.
    Unfinished { reached: Offset },
}

impl Explain for ListOffsetsError {
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String {
        match self {
            Self::Read(error) => error.explain(topic, partition),
            Self::Unfinished { reached } => format!(
                "partition {partition} of topic `{topic}`: the search has passed about 20 MiB without a record, up to offset {reached}; try again to continue it"
            ),
            Self::Records { reason } => {
                format!("partition {partition} of topic `{topic}`: {reason}")
            }
        }
    }
}

impl From<FetchError> for ListOffsetsError {
    fn from(error: FetchError) -> Self {
        Self::Read(error)
    }
}

impl From<PartitionError> for ListOffsetsError {
    fn from(error: PartitionError) -> Self {
        Self::Read(error.into())
    }
}
