//! The Rust client for Strandline.
//!
//! [`Client`] connects to a cluster, [`Admin`] manages topics, groups and the cluster, [`Producer`] writes records, and
//! [`Consumer`] reads them, with or without a group. At a lower level, [`BatchProducer`] writes batches over a stream
//! and [`BatchConsumer`] reads them by offset. The client encodes and decodes batches, so brokers pass the bytes
//! through. This crate depends on the API and the batch format, not on broker internals.
//!
//! A [`Transaction`] writes records and commits a consumer's offsets atomically.
//!
//! [`WorkQueue`] sends, takes and settles the messages of a queue, and [`QueueConsumer`] runs a handler for each.
//!
//! For TLS and credentials, see [`ClientSecurity`] and [`Profile`].
//!
//! ```no_run
//! use strandline_client::{Client, OutgoingRecord, Producer, ProducerSettings, TopicName};
//!
//! # async fn produce() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect("127.0.0.1:7700")?;
//! let producer = Producer::open(&client, ProducerSettings::default());
//! let greetings = TopicName::new("greetings")?;
//! producer.send(OutgoingRecord::new(greetings).value("hello")).await?.await?;
//! # Ok(())
//! # }
//! ```

mod admin;
mod admin_socket;
mod amqp;
mod batch_consumer;
mod batch_producer;
mod brokers;
mod call_error;
mod client;
mod close_guard;
mod connector;
mod consumer;
mod producer;
mod profile;
mod queue;
mod queue_consumer;
mod refusal;
mod requests;
mod security;
mod settings;
mod topic_partition;
mod unary;
mod unreachable;
mod wire;

pub use admin::{
    AcceptedLoss, AccessReport, AccessVerdict, Admin, AmqpPassword, AmqpUserUpdate,
    BindingDescription, BindingDestination, BrokerDescription, BrokerState, BrokerUsage,
    BrokerVersion, ClosedChanged, ClusterDescription, ClusterFinding, ClusterFindings,
    ClusterVersions, CompactedReplica, CompactionOrder, CompactionStatistics, ConfigDescription,
    ConnectionDescription, ConsumerDescription, ConsumerProgress, CreatedQueue, CreatedTopic,
    DeadLetterAction, DoubtState, ErasureOrders, ErasureProgress, ExchangeDescription,
    ExchangeMessage, FormerReplica, GroupDescription, GroupLagHistory, GroupLagPoint, GroupLagSpan,
    GroupLagSummary, GroupListing, GroupListings, GroupMember, GroupPartition, GroupSearch,
    GroupSearchOrder, GroupSearchState, KeyErasure, LeaderMove, LogStart, MessageCounts,
    MessageRates, Move, MoveState, NewQueue, NewTopic, OffsetPosition, OffsetsError,
    OverflowAction, PartitionDescription, PlannedDecommission, PlannedDrain, PolicyDescription,
    QueueActivity, QueueDescription, QueueHistoryPoint, QueueOptions, QueuePartitionDescription,
    QueueSearch, QueueSearchOrder, QueueSearchState, QueueStart, QueueUsage, Reassigned,
    Reassignment, Rebalance, ReplicaDoubt, ResetOffset, ResetTo, RouteHop, RoutedMessage,
    RulesChanged, SecurityStatus, SummaryCoverage, SummaryList, SummaryRates, TokenDescription,
    TopicChange, TopicDescription, TopicSearch, TopicSearchOrder, TopicSearchState, TopicUsage,
    TransactionDescription, TransactionListing, TransactionListings, UserDescription, UserUpdate,
    VhostOptions, VhostPermission,
};
pub use admin_socket::admin_socket_path;
pub use amqp::{AmqpEnvelope, AmqpProperties, AmqpTable, AmqpValue};
pub use batch_consumer::{
    BatchConsumer, BatchConsumerSettings, Chunk, ConsumeError, Damage, DamagedError, RecordOutcome,
    Trouble,
};
pub use batch_producer::{
    Acknowledgement, BatchDelivery, BatchProducer, BatchProducerSettings, Delivered, OutgoingBatch,
    ProduceError, ProducerClosed,
};
pub use call_error::CallError;
pub use client::{AddressError, Client};
pub use consumer::{Assignor, ConsumedRecord, Consumer, ConsumerSettings, StartAt, Subscription};
pub use model::access::{
    AccessRule, CLUSTER_RESOURCE, Finding, FindingKind, Grantee, Operation, PatternType,
    Permission, Principal, PrincipalError, QuotaChange, QuotaEntity, QuotaKey, QuotaName,
    QuotaRate, Resource, ResourceType, RoleName, Secret, TokenId, UserName, WILDCARD,
};
pub use model::batch::{Codec, RecordHeader};
pub use model::{Acks, BrokerId, Durability, Offset, PartitionIndex, Timestamp, TopicName};
pub use producer::{
    Delivery, OutgoingRecord, Producer, ProducerSettings, RecordMetadata, Transaction,
    TransactionFailure, TransactionSettings,
};
pub use profile::{DEFAULT_SERVER, Profile, ProfileError};
pub use queue::{
    DeadMessage, DeadMessagePage, ImportedMessage, LeasedMessage, OutgoingMessage, PeekState,
    PeekedPage, PeekedQueueMessage, QueueMessage, QueueOutcomes, TakeOptions, WorkQueue,
};
pub use queue_consumer::{HandlerError, QueueConsumer, QueueConsumerSettings};
pub use refusal::Refusal;
pub use rpc::{ExitClass, Reason, Retry};
pub use security::{ClientSecurity, ConnectError, SecretSource};
pub use settings::ClientSettings;
pub use tonic::Code;
pub use topic_partition::TopicPartition;
