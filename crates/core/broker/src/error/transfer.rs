//! Errors of leadership transfers.

use model::{BrokerId, PartitionIndex, TopicName};

use super::{Explain, PartitionError};

/// Why a leadership transfer failed. The partition may have been leaderless briefly.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferLeadershipError {
    /// The partition cannot serve requests on this broker.
    Partition(PartitionError),
    /// The target broker has no replica.
    NoReplica { broker: BrokerId },
    /// The partition has no other replica.
    OnlyReplica,
    /// No other broker could lead now.
    NoEligibleReplica,
    /// The transfer to `broker` did not complete.
    Refused {
        broker: Option<BrokerId>,
        reason: String,
    },
}

impl Explain for TransferLeadershipError {
    fn explain(&self, topic: &TopicName, partition: PartitionIndex) -> String {
        match self {
            Self::Partition(error) => error.explain(topic, partition),
            Self::NoReplica { broker } => format!(
                "broker {broker} holds no replica of partition {partition} of topic `{topic}`; choose one that does"
            ),
            Self::OnlyReplica => format!(
                "partition {partition} of topic `{topic}` has no other replica that could lead it; give it one with `strand topic reassign`"
            ),
            Self::NoEligibleReplica => format!(
                "no other broker has a replica of partition {partition} of topic `{topic}` that is in sync and may lead; try again once one has caught up"
            ),
            Self::Refused { broker, reason } => format!(
                "partition {partition} of topic `{topic}` is not handed over{}: {reason}",
                broker
                    .map(|broker| format!(" to broker {broker}"))
                    .unwrap_or_default()
            ),
        }
    }
}

impl From<PartitionError> for TransferLeadershipError {
    fn from(error: PartitionError) -> Self {
        Self::Partition(error)
    }
}
