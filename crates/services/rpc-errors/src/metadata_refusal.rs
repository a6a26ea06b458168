//! Maps refused changes of the cluster metadata to gRPC reasons.

use broker::{AccessRefusal, ConfigError, MetadataRefusal};
use rpc::{Reason, v1};

pub(crate) fn of(refusal: &MetadataRefusal) -> v1::Error {
    let said = |reason| v1::Error::new(reason, refusal.to_string());
    match refusal {
        MetadataRefusal::Access(refusal) => access(refusal),
        MetadataRefusal::Config(error) => config(error),
        MetadataRefusal::ConfigSetAndRemoved { name } => {
            said(Reason::InvalidConfig).with("config", name)
        }
        MetadataRefusal::UnknownTopic { name } => said(Reason::UnknownTopic).with("topic", name),
        MetadataRefusal::UnknownTopicId { .. } | MetadataRefusal::TopicDeletedSince { .. } => {
            said(Reason::UnknownTopic)
        }
        MetadataRefusal::TopicExists { name, id } => {
            said(Reason::TopicExists).with("topic", name).with("id", id)
        }
        MetadataRefusal::QueueLogsNameTaken { name } => {
            said(Reason::TopicExists).with("topic", name)
        }
        MetadataRefusal::InternalTopic { name } => {
            said(Reason::InvalidTopicName).with("topic", name)
        }
        MetadataRefusal::TooManyTopics { limit } => {
            said(Reason::TooManyTopics).with("limit", limit)
        }
        MetadataRefusal::TooManyPartitions { limit, .. } => {
            said(Reason::TooManyPartitions).with("limit", limit)
        }
        MetadataRefusal::BadPartitionCount { wanted, limit } => said(Reason::InvalidPartitionCount)
            .with("value", wanted)
            .with("limit", limit),
        MetadataRefusal::PartitionsMayOnlyGrow { have, wanted } => {
            said(Reason::InvalidPartitionCount)
                .with("value", wanted)
                .with("partitions", have)
        }
        MetadataRefusal::NoReplicas { brokers }
        | MetadataRefusal::ReplicationFactorTooLarge { brokers, .. } => {
            said(Reason::InvalidReplicationFactor).with("limit", brokers)
        }
        MetadataRefusal::PartitionsChanged { .. }
        | MetadataRefusal::QueuesMisplanned
        | MetadataRefusal::TopicIdTaken { .. }
        | MetadataRefusal::MoveSuperseded { .. }
        | MetadataRefusal::IsLeaving { .. } => said(Reason::Conflict),
        MetadataRefusal::WrongReplicaCount { .. }
        | MetadataRefusal::UnknownReplica { .. }
        | MetadataRefusal::ReplicaTwice { .. }
        | MetadataRefusal::ReassignedTwice { .. }
        | MetadataRefusal::BrokerLeaves { .. } => said(Reason::InvalidReplicas),
        MetadataRefusal::TooFewBrokersRemain { broker, .. }
        | MetadataRefusal::LastBroker { broker } => {
            said(Reason::TooFewBrokers).with("broker", broker)
        }
        MetadataRefusal::UnknownBroker { broker } => {
            said(Reason::UnknownBroker).with("broker", broker)
        }
        MetadataRefusal::UnknownPartition {
            topic, partitions, ..
        } => said(Reason::UnknownPartition)
            .with("topic", topic)
            .with("partitions", partitions),
        MetadataRefusal::NothingInDoubt { topic, .. } => {
            said(Reason::NothingInDoubt).with("topic", topic)
        }
        MetadataRefusal::NotFormed | MetadataRefusal::StillForming { .. } => said(Reason::NotReady),
        MetadataRefusal::TooManyBrokers { limit, .. } => {
            said(Reason::Overloaded).with("limit", limit)
        }
        // Only brokers get these, never clients.
        MetadataRefusal::OtherCluster { .. }
        | MetadataRefusal::BadInitialBrokers { .. }
        | MetadataRefusal::LimitOutOfBounds { .. }
        | MetadataRefusal::OlderCopyOfDisk { .. }
        | MetadataRefusal::OtherCopyOfDisk { .. }
        | MetadataRefusal::DiskOfOtherBroker { .. }
        | MetadataRefusal::DiskWasReplaced { .. }
        | MetadataRefusal::TooManyReplacedDisks { .. }
        | MetadataRefusal::AddressTooLong { .. }
        | MetadataRefusal::BadProducerIdCount { .. }
        | MetadataRefusal::ProducerIdsExhausted { .. } => said(Reason::Internal),
    }
}

/// Maps a refused change of users, tokens, rules or quotas.
pub fn access(refusal: &AccessRefusal) -> v1::Error {
    let said = |reason| v1::Error::new(reason, refusal.to_string());
    match refusal {
        AccessRefusal::UnknownUser(user) => said(Reason::UnknownUser).with("user", user),
        AccessRefusal::UserExists(user) => said(Reason::UserExists).with("user", user),
        AccessRefusal::UnknownToken(id) => said(Reason::UnknownToken).with("id", id),
        AccessRefusal::TooMany { limit, .. } => said(Reason::AccessLimit).with("limit", limit),
        AccessRefusal::Invalid { .. } => said(Reason::InvalidField),
    }
}

fn config(error: &ConfigError) -> v1::Error {
    let said = |reason| v1::Error::new(reason, error.to_string());
    match error {
        ConfigError::Unknown { name, .. } => said(Reason::UnknownConfig).with("config", name),
        ConfigError::OutOfBounds {
            name,
            value,
            bounds,
        } => said(Reason::InvalidConfig)
            .with("config", name)
            .with("value", value)
            .with("bounds", bounds),
        ConfigError::TooLong { name, limit, .. } => said(Reason::InvalidConfig)
            .with("config", name)
            .with("limit", limit),
        ConfigError::Refused { name, value, .. } => said(Reason::InvalidConfig)
            .with("config", name)
            .with("value", value),
        ConfigError::Conflict {
            smaller, larger, ..
        } => said(Reason::InvalidConfig)
            .with("config", smaller)
            .with("larger", larger),
        ConfigError::AboveQuorum { wanted, quorum, .. } => said(Reason::InvalidConfig)
            .with("config", "min.insync.replicas")
            .with("value", wanted)
            .with("limit", quorum),
    }
}
