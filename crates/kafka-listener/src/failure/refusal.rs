//! Maps refused changes of the cluster metadata to Kafka error codes. The parent module maps all other errors,
//! including refused batches.

use broker::Refusal;
use kafka_wire::ErrorCode;

pub(super) const fn of(refusal: &Refusal) -> ErrorCode {
    match refusal {
        Refusal::Config(_) | Refusal::ConfigSetAndRemoved { .. } => ErrorCode::InvalidConfig,
        Refusal::UnknownTopic { .. } | Refusal::UnknownPartition { .. } => {
            ErrorCode::UnknownTopicOrPartition
        }
        Refusal::UnknownTopicId { .. } | Refusal::TopicDeletedSince { .. } => {
            ErrorCode::UnknownTopicId
        }
        Refusal::TopicExists { .. } => ErrorCode::TopicAlreadyExists,
        Refusal::BadPartitionCount { .. }
        | Refusal::PartitionsMayOnlyGrow { .. }
        | Refusal::PartitionsChanged { .. } => ErrorCode::InvalidPartitions,
        Refusal::NoReplicas { .. } | Refusal::ReplicationFactorTooLarge { .. } => {
            ErrorCode::InvalidReplicationFactor
        }
        Refusal::WrongReplicaCount { .. }
        | Refusal::UnknownReplica { .. }
        | Refusal::ReplicaTwice { .. }
        | Refusal::ReassignedTwice { .. }
        | Refusal::BrokerLeaves { .. }
        | Refusal::UnknownBroker { .. } => ErrorCode::InvalidReplicaAssignment,
        Refusal::TooManyTopics { .. } | Refusal::TooManyPartitions { .. } => {
            ErrorCode::PolicyViolation
        }
        // Transient: a retry may succeed.
        Refusal::NotFormed
        | Refusal::StillForming { .. }
        | Refusal::MoveSuperseded { .. }
        | Refusal::TopicIdTaken { .. } => ErrorCode::RequestTimedOut,
        // No Kafka request causes these.
        Refusal::OtherCluster { .. }
        | Refusal::BadInitialBrokers { .. }
        | Refusal::LimitOutOfBounds { .. }
        | Refusal::TooManyBrokers { .. }
        | Refusal::OlderCopyOfDisk { .. }
        | Refusal::OtherCopyOfDisk { .. }
        | Refusal::DiskOfOtherBroker { .. }
        | Refusal::DiskWasReplaced { .. }
        | Refusal::TooManyReplacedDisks { .. }
        | Refusal::AddressTooLong { .. }
        | Refusal::BadProducerIdCount { .. }
        | Refusal::ProducerIdsExhausted { .. }
        | Refusal::IsLeaving { .. }
        | Refusal::TooFewBrokersRemain { .. }
        | Refusal::LastBroker { .. }
        | Refusal::NothingInDoubt { .. } => ErrorCode::UnknownServerError,
    }
}
