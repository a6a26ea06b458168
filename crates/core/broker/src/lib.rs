//! The operations of a broker: produce, fetch, offset lookups, topics, retention and cluster administration.
//!
//! This crate knows no client protocol: no protobuf, sockets, gRPC or Kafka error codes. Its data lives in
//! [`replication`], in one Raft group for each local partition and one for the cluster's metadata.
//!
//! ```text
//! Broker ── use cases (one file each)
//!   ├─ cluster state   the metadata group: commands in, results out
//!   ├─ partitions      which topics there are and which local partitions are open; kept in step with the
//!   │                  cluster's state by one loop (`reconcile`)
//!   ├─ security        logins, checks of rights, quotas, the report and the audit log
//!   ├─ services        the seam where the queues and other crates register their state groups, tasks and peer calls
//!   └─ in background   reconcile, retention, scrub, gossip, leadership, replica moves, group coordinators
//! ```

mod arrival;
mod broker;
mod cluster;
mod cluster_gossip;
mod coordinators;
mod error;
mod fetch;
mod gossip;
mod leader_epochs;
mod leadership;
mod list_offsets;
mod listeners;
mod meters;
mod movement;
mod partitions;
mod produce;
mod producer_ids;
mod readiness;
mod retention;
mod scrub;
mod security;
mod services;
mod settings;
mod shutdown;
mod start;
mod state;
mod state_groups;
mod stats;
mod throttles;
mod topics;

// Types in the broker's results and errors, re-exported so that users need not depend on their crates.
pub use credentials::sasl::SaslMechanism;
pub use credentials::scram::{from_salted_password, is_salted_here};
pub use metadata::access::{check_credential, check_quota, check_rule};
pub use metadata::plan::TopicWarning;
pub use metadata::{
    AccessChange, AccessRefusal, AmqpAccount, AmqpUserChange, BrokerAdminState, ConfigError,
    ConfigKind, ConfigSource, DoubtStatus, MetadataRefusal, NamePattern, TokenRecord,
    TopicConfigDescription, UserChange, UserExpectation, UserRecord, VhostPatterns,
};

pub use replication::{
    ByteBudget, ByteShare, FilePart, ProduceRefusal, TermEnd, TransactionTerms, deferring_wakes,
};

pub use arrival::{MessageReservation, RequestMemory, RequestMemoryPool};
pub use broker::Broker;
pub use cluster::{
    BrokerOverview, ClusterMember, ClusterOverview, DrainPreview, FaultyPartition, KafkaNode,
    LeadershipMove, NewestFormats, ReassignmentRequest, RebalanceSummary, ReplicaMove,
    ReplicaMoveState, TopicHealth, TopicOutline,
};
pub use cluster_gossip::{BrokerAddress, BrokerLoad, ClusterGossip, LeaderView, NoGossip};
pub use coordinators::{CoordinatedGroups, NextTransactions};
pub use error::{
    At, ChangeError, CommitError, DeleteOffsetError, DeleteRecordsError, Explain, FetchError,
    GroupError, InitProducerError, ListOffsetsError, MissingTopicError, NotJoined, PartitionError,
    ProduceBatchError, ProposeForAnotherError, RegistrationError, StartError,
    TransferLeadershipError,
};
pub use fetch::{
    CoveringBatches, FetchOutput, FetchParams, FetchPermit, FetchedPartition, FollowedOutput,
    FollowedPartitions, PartitionFetch, PartitionReader,
};
pub use gossip::BrokerHeadroom;
pub use groups::{
    COMMIT_METADATA_BYTES_MAX, ClassicHeartbeat, CommitOffsets, CommitPosition, CommittedOffset,
    Committer, DeleteOffsets, DeletedOffsets, FetchOffsets, GroupDetails, GroupHeartbeat,
    GroupOverview, GroupPositions, GroupProtocol, GroupState, HEARTBEAT_INTERVAL, JoinClassicGroup,
    JoinGroup, JoinProtocol, JoinedGeneration, LeaveGroup, MemberAssignment, MemberDescription,
    MemberSettings, NamedPartition, NewOffset, OffsetAndMetadata, PatternError, RequestProgress,
    SESSION_TIMEOUT, ServerAssignor, ShareHeartbeat, StableOffsets, SyncClassicGroup,
    TopicSubscription,
};
pub use list_offsets::{FoundOffset, GapEnd, OffsetAt, OffsetQuery};
pub use partitions::{LocalPartition, Located};
pub use produce::{
    CommittedBatch, Destination, OwnSlot, ProduceResult, ProduceResults, ProduceSession,
    TransactionVerdict,
};
pub use readiness::{NotReady, NotReadyReason, Readiness};
pub use security::{
    AccessChangeError, AccessChanged, AccessDenied, Caller, ClientOrigin, HeaderLogins,
    ListedQuota, ListedToken, LoginError, PasswordLogin, SaslExchange, SaslStep, SecurityFindings,
    SecuritySettings, TokenLogin, with_busy_time,
};
pub use services::{
    AppendTerms, BatchValidator, LeaveHook, LogAddress, LogBound, LogCallError, LogExcerpt,
    ServiceTask, StartingBroker, StateGroupFounding, StateGroupSlot,
};
pub use settings::{BrokerIdentity, BrokerSettings, Formation};
pub use start::{StateGroupId, registered_replica, registration};
pub use stats::{
    BrokerStats, CleaningStats, PartitionStats, PartitionTotals, ReplicaFailure, ReplicaStats,
    TopicReplicas, TrafficCounts,
};
pub use throttles::Throttle;
pub use topics::{
    BROKERS_WAIT_MAX, ConfigListEdit, CreateTopic, DoubtDetails, LossAcceptance, PartitionDetails,
    TopicCreation, TopicDefaults, TopicDetails, TopicListing, TopicLookup, TopicPlanner,
};
