//! Why a leadership is not handed over.

use model::{BrokerId, PartitionIndex, TopicName};

use super::{Explain, PartitionError};

/// Why a leadership is not handed over. The partition may have been without a leader for a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferLeadershipError {
    /// The partition does not serve, or not here.
    Partition(PartitionError),
    /// The broker holds none of it.
    NoReplica {
        /// The broker asked for.
        broker: BrokerId,
    },
    /// No other broker is to have it: nobody else can ever lead.
    OnlyReplica,
    /// No other broker could lead now.
    NobodyElse,
    /// It did not come about.
    Refused {
        /// The broker that was to lead.
        broker: Option<BrokerId>,
        /// Why not.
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
            Self::NobodyElse => format!(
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
