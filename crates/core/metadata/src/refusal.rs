//! Why a command was refused. A refused command has changed nothing.

use model::{BrokerId, ClusterId, DiskId, ReplicaId, TopicId, TopicName};
use thiserror::Error;

use crate::access::AccessRefusal;
use crate::broker::BrokerAdminState;
use crate::config::ConfigError;

/// Why a command was refused.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum MetadataRefusal {
    #[error("the cluster is not formed yet; wait until all initial brokers have met")]
    NotFormed,
    #[error(
        "this cluster is {ours}, not {theirs}; start the broker with an empty data directory or in its own cluster"
    )]
    OtherCluster { ours: ClusterId, theirs: ClusterId },
    #[error("a cluster cannot form from {wanted} brokers; use 1 to {limit}")]
    BadInitialBrokers { wanted: u32, limit: u32 },
    #[error("the limit `{name}` cannot be {wanted}; use 1 to {ceiling}")]
    LimitOutOfBounds {
        name: String,
        wanted: u32,
        ceiling: u32,
    },
    #[error(
        "the cluster has reached its limit of {limit} brokers, decommissioned ones included; instead of {broker}, use the id of one of those"
    )]
    TooManyBrokers { broker: BrokerId, limit: u32 },
    /// The start counter decreased.
    #[error(
        "broker {broker} presents start {presented} of disk {disk}, but start {known} is known: this is an older \
         copy of the disk and may have forgotten acknowledged records; start with an empty data directory"
    )]
    OlderCopyOfDisk {
        broker: BrokerId,
        disk: DiskId,
        known: u64,
        presented: u64,
    },
    /// The disk epoch is older than the registered one, or has the same number with another nonce.
    #[error(
        "broker {broker} presents registered start {presented} of disk {disk}, but the cluster has taken start {known} \
         of another copy of that disk: this is an older copy and may have forgotten acknowledged records; start with an \
         empty data directory"
    )]
    OtherCopyOfDisk {
        broker: BrokerId,
        disk: DiskId,
        known: u64,
        presented: u64,
    },
    #[error(
        "disk {disk} belongs to broker {owner}, not to broker {broker}; give each broker its own data directory"
    )]
    DiskOfOtherBroker {
        disk: DiskId,
        owner: BrokerId,
        broker: BrokerId,
    },
    #[error(
        "disk {disk} of broker {broker} has been replaced by another one; start with an empty data directory"
    )]
    DiskWasReplaced { disk: DiskId, broker: BrokerId },
    #[error(
        "the cluster remembers {limit} replaced disks and can take no more; form a new cluster"
    )]
    TooManyReplacedDisks { limit: u64 },
    #[error("the {what} of broker {broker} has {bytes} bytes, the limit is {limit}; shorten it")]
    AddressTooLong {
        broker: BrokerId,
        what: String,
        bytes: u64,
        limit: u64,
    },
    #[error("there is no broker {broker}; list the brokers to see their ids")]
    UnknownBroker { broker: BrokerId },
    #[error("topic `{name}` exists already, with id {id}; choose another name or delete it first")]
    TopicExists { name: TopicName, id: TopicId },
    #[error("topic id {id} belongs to topic `{name}`; generate another id")]
    TopicIdTaken { id: TopicId, name: TopicName },
    /// A late retry of a creation whose topic has since been deleted.
    #[error("topic {id} was created and has been deleted since; create it again with another id")]
    TopicDeletedSince { id: TopicId },
    #[error("there is no topic `{name}`; create it, or list topics to see which exist")]
    UnknownTopic { name: TopicName },
    #[error("there is no topic with id {id}; it may have been deleted")]
    UnknownTopicId { id: TopicId },
    #[error("the cluster has reached its limit of {limit} topics; delete some first")]
    TooManyTopics { limit: u32 },
    #[error("a topic cannot have {wanted} partitions; use 1 to {limit}")]
    BadPartitionCount { wanted: u64, limit: u32 },
    #[error(
        "{wanted} more partitions do not fit: the cluster has {have} of at most {limit}; use fewer, or delete topics"
    )]
    TooManyPartitions { wanted: u64, have: u64, limit: u32 },
    #[error(
        "the topic has {have} partitions and cannot have {wanted}: partitions may only be added; use more than {have}"
    )]
    PartitionsMayOnlyGrow { have: u32, wanted: u32 },
    /// The topic has changed since the command was built.
    #[error(
        "the topic has {have} partitions, {expected} were expected: another client may have added some; describe the topic and retry"
    )]
    PartitionsChanged { expected: u32, have: u32 },
    #[error("a topic cannot have 0 replicas; use 1 to {brokers}")]
    NoReplicas { brokers: u64 },
    #[error(
        "{wanted} replicas need {wanted} brokers, the cluster has {brokers}; use at most {brokers} or add brokers"
    )]
    ReplicationFactorTooLarge { wanted: u64, brokers: u64 },
    /// The replication factor needs initial brokers that have not registered yet.
    #[error(
        "{registered} of the cluster's first {brokers} brokers have registered since it formed, and {wanted} replicas need \
         {wanted}; try again in a moment, check that all of them are running, or ask for at most {registered} replicas"
    )]
    StillForming {
        registered: u64,
        brokers: u64,
        wanted: u64,
    },
    #[error(
        "partition {partition} is given {replicas} replicas where the topic has {wanted}; specify that many, or give all \
         partitions of the topic the same new number at once"
    )]
    WrongReplicaCount {
        partition: u32,
        replicas: u64,
        wanted: u64,
    },
    #[error(
        "partition {partition} was placed on replica {replica}, which belongs to no current broker; place it again"
    )]
    UnknownReplica { partition: u32, replica: ReplicaId },
    #[error("partition {partition} was placed twice on replica {replica}; place it again")]
    ReplicaTwice { partition: u32, replica: ReplicaId },
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("topic config `{name}` is both set and removed; do one of them")]
    ConfigSetAndRemoved { name: String },
    #[error("a block cannot have {wanted} producer ids; use 1 to {limit}")]
    BadProducerIdCount { wanted: u64, limit: u64 },
    #[error("{wanted} producer ids do not fit: only {left} are left; ask for fewer")]
    ProducerIdsExhausted { wanted: u64, left: u64 },
    /// The partition has been reassigned since the command was built.
    #[error(
        "partition {partition} of topic `{topic}` has been reassigned since (epoch {have}, {expected} was expected); \
         describe the topic and retry"
    )]
    MoveSuperseded {
        topic: TopicName,
        partition: u32,
        expected: u64,
        have: u64,
    },
    #[error("topic `{topic}` has no partition {partition}: it has {partitions}, numbered from 0")]
    UnknownPartition {
        topic: TopicName,
        partition: u32,
        partitions: u32,
    },
    #[error("partition {partition} of topic `{topic}` is reassigned twice; list it once")]
    ReassignedTwice { topic: TopicName, partition: u32 },
    /// A replica was placed on a decommissioning or decommissioned broker.
    #[error(
        "partition {partition} was placed on broker {broker}, which is {state}; place it elsewhere"
    )]
    BrokerLeaves {
        partition: u32,
        broker: BrokerId,
        state: BrokerAdminState,
    },
    /// The broker is decommissioning or decommissioned.
    #[error(
        "broker {broker} is {state}, which is final; start it with an empty data directory once it is decommissioned"
    )]
    IsLeaving {
        broker: BrokerId,
        state: BrokerAdminState,
    },
    #[error(
        "without broker {broker} there are {remaining} brokers, but topic `{topic}` has {wanted} replicas; \
         add a broker, or reassign the topic to fewer replicas first"
    )]
    TooFewBrokersRemain {
        broker: BrokerId,
        topic: TopicName,
        wanted: u64,
        remaining: u64,
    },
    #[error("broker {broker} is the last one; add another before it leaves")]
    LastBroker { broker: BrokerId },
    #[error(
        "no replica of {} is in doubt: there is no loss to accept; `strand topic describe {topic}` shows the replicas' states", describe_scope(topic, *partition)
    )]
    NothingInDoubt {
        topic: TopicName,
        partition: Option<u32>,
    },
    #[error(transparent)]
    Access(#[from] AccessRefusal),
    #[error(
        "queues need the topic name `{name}`, which an ordinary topic has; copy its records to another topic and delete it"
    )]
    QueueLogsNameTaken { name: TopicName },
    #[error(
        "topic `{name}` {}", match model::ServiceTopic::is_name(.name.as_str()) {
            true => "is internal and cannot be changed; use `strand schema` and `strand transform` instead",
            false if model::name::KAFKA_INTERNAL_TOPICS.contains(&name.as_str()) => "is internal to Kafka and cannot be created here; choose another name",
            false => "holds the messages of queues and cannot be deleted; delete or purge the queues instead",
        }
    )]
    InternalTopic { name: TopicName },
    #[error(
        "the command that enables queues names another topic or no valid voters; try again when the brokers are reachable"
    )]
    QueuesMisplanned,
}

fn describe_scope(topic: &TopicName, partition: Option<u32>) -> String {
    match partition {
        Some(partition) => format!("partition {partition} of topic `{topic}`"),
        None => format!("topic `{topic}`"),
    }
}
