//! Maps refused changes of the cluster metadata to Kafka error codes. The parent module maps all other errors,
//! including refused batches.

use broker::{AccessRefusal, MetadataRefusal};
use kafka_wire::ErrorCode;

pub(super) const fn of(refusal: &MetadataRefusal) -> ErrorCode {
    match refusal {
        MetadataRefusal::Config(_) | MetadataRefusal::ConfigSetAndRemoved { .. } => {
            ErrorCode::InvalidConfig
        }
        MetadataRefusal::UnknownTopic { .. } | MetadataRefusal::UnknownPartition { .. } => {
            ErrorCode::UnknownTopicOrPartition
        }
        MetadataRefusal::UnknownTopicId { .. } | MetadataRefusal::TopicDeletedSince { .. } => {
            ErrorCode::UnknownTopicId
        }
        MetadataRefusal::TopicExists { .. } => ErrorCode::TopicAlreadyExists,
        MetadataRefusal::BadPartitionCount { .. }
        | MetadataRefusal::PartitionsMayOnlyGrow { .. }
        | MetadataRefusal::PartitionsChanged { .. } => ErrorCode::InvalidPartitions,
        MetadataRefusal::NoReplicas { .. } | MetadataRefusal::ReplicationFactorTooLarge { .. } => {
            ErrorCode::InvalidReplicationFactor
        }
        MetadataRefusal::WrongReplicaCount { .. }
        | MetadataRefusal::UnknownReplica { .. }
        | MetadataRefusal::ReplicaTwice { .. }
        | MetadataRefusal::ReassignedTwice { .. }
        | MetadataRefusal::BrokerLeaves { .. }
        | MetadataRefusal::UnknownBroker { .. } => ErrorCode::InvalidReplicaAssignment,
        MetadataRefusal::TooManyTopics { .. } | MetadataRefusal::TooManyPartitions { .. } => {
            ErrorCode::PolicyViolation
        }
        MetadataRefusal::QueueLogsNameTaken { .. } => ErrorCode::PolicyViolation,
        MetadataRefusal::InternalTopic { .. } => ErrorCode::InvalidTopicException,
        MetadataRefusal::Access(refusal) => access(refusal),
        // Transient: a retry may succeed.
        MetadataRefusal::NotFormed
        | MetadataRefusal::StillForming { .. }
        | MetadataRefusal::QueuesMisplanned
        | MetadataRefusal::MoveSuperseded { .. }
        | MetadataRefusal::TopicIdTaken { .. } => ErrorCode::RequestTimedOut,
        // No Kafka request causes these.
        MetadataRefusal::OtherCluster { .. }
        | MetadataRefusal::BadInitialBrokers { .. }
        | MetadataRefusal::LimitOutOfBounds { .. }
        | MetadataRefusal::TooManyBrokers { .. }
        | MetadataRefusal::OlderCopyOfDisk { .. }
        | MetadataRefusal::OtherCopyOfDisk { .. }
        | MetadataRefusal::DiskOfOtherBroker { .. }
        | MetadataRefusal::DiskWasReplaced { .. }
        | MetadataRefusal::TooManyReplacedDisks { .. }
        | MetadataRefusal::AddressTooLong { .. }
        | MetadataRefusal::BadProducerIdCount { .. }
        | MetadataRefusal::ProducerIdsExhausted { .. }
        | MetadataRefusal::IsLeaving { .. }
        | MetadataRefusal::TooFewBrokersRemain { .. }
        | MetadataRefusal::LastBroker { .. }
        | MetadataRefusal::NothingInDoubt { .. } => ErrorCode::UnknownServerError,
    }
}

pub(crate) const fn access(refusal: &AccessRefusal) -> ErrorCode {
    match refusal {
        AccessRefusal::UnknownUser(_) | AccessRefusal::UnknownToken(_) => {
            ErrorCode::ResourceNotFound
        }
        AccessRefusal::UserExists(_) => ErrorCode::DuplicateResource,
        AccessRefusal::TooMany { .. } => ErrorCode::PolicyViolation,
        AccessRefusal::Invalid { .. } => ErrorCode::InvalidRequest,
    }
}
