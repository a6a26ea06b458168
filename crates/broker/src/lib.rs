//! The use cases of a broker: produce, fetch, list offsets, topics, retention, the cluster.
//!
//! Everything here is free of protocol: it knows no protobuf, no socket, no gRPC and no Kafka code. What it
//! holds is in [`replication`]: one Raft group for each local partition, one for the cluster's metadata.
//!
//! ```text
//! Broker ── use cases (one file each)
//!   ├─ cluster state   the metadata group: commands in, results out
//!   ├─ partitions      which topics there are and which local partitions are open; kept in step with the
//!   │                  cluster's state by one loop (`reconcile`)
//!   └─ in background   reconcile, retention, scrub
//! ```

mod arrival;
mod broker;
mod cluster;
mod error;
mod fetch;
mod figures;
mod groups;
mod hearsay;
mod leader_epochs;
mod leadership;
mod list_offsets;
mod listeners;
mod meters;
mod movement;
mod neighbours;
mod partitions;
mod produce;
mod producer_ids;
mod readiness;
mod retention;
mod scrub;
mod settings;
mod shutdown;
mod start;
mod state;
#[cfg(test)]
mod test_seed;
mod throttles;
mod topics;

// Types in the broker's results and errors, re-exported so that users need not depend on their crates.
pub use metadata::plan::TopicWarning;
pub use metadata::{
    BrokerState, ConfigDescription, ConfigError, ConfigKind, ConfigSource, DoubtState, Refusal,
};

pub use replication::{ByteBudget, ByteShare, FilePart, ProduceRefusal, TermEnd};

pub use arrival::{Arrival, ArrivalMemory};
pub use broker::Broker;
pub use cluster::{
    BrokerDescription, ClusterDescription, KafkaNode, LeaderMove, Move, MoveState, PartitionWish,
    Rebalanced,
};
pub use error::{
    At, ChangeError, CommitError, DeleteOffsetError, DeleteRecordsError, Explain, FetchError,
    GroupError, InitProducerError, ListOffsetsError, MissingTopicError, NotJoined, PartitionError,
    ProduceError, RegistrationError, StartError, TransferLeadershipError,
};
pub use fetch::{
    FetchAnswer, FetchPartition, FetchPermit, FetchRequest, FetchedPartition, PartitionReader,
};
pub use figures::{BrokerFigures, PartitionFigures, Sums};
pub use groups::{
    Assigned, Assignor, COMMIT_METADATA_BYTES_MAX, ClassicHeartbeat, CommitOffsets, Committed,
    CommittedOffset, Committer, DeleteOffsets, FetchOffsets, GroupDescription, GroupHeartbeat,
    GroupListing, GroupProtocol, GroupState, HEARTBEAT_INTERVAL, JoinClassicGroup, JoinGroup,
    JoinProtocol, Joined, LeaveGroup, MemberDescription, MemberSettings, NewOffset, PatternError,
    Place, Progress, SESSION_TIMEOUT, Subscription, SyncClassicGroup,
};
pub use list_offsets::{FoundOffset, OffsetAt, OffsetQuery};
pub use neighbours::{BrokerAddress, BrokerLoad, LeaderView, Neighbours, NoNeighbours};
pub use produce::{Destination, OwnSlot, ProduceResult, ProduceSession, Produced, Results};
pub use readiness::{NotReady, NotReadyReason, Readiness};
pub use settings::{BrokerIdentity, BrokerSettings, Formation};
pub use start::{registered_replica, registration};
pub use throttles::Throttle;
pub use topics::{
    AcceptedLoss, CreateTopic, CreatedTopic, PartitionDescription, ReplicaDoubt, TopicDescription,
    TopicListing, TopicsAndGaps,
};
