//! Strandline's core types: positions, ids, names, the record batch format, limits and the clock.
//!
//! Every other crate may depend on this one. It has no I/O, async, configuration or protocol code. Records are stored
//! as Kafka's RecordBatch v2, byte for byte; see [`batch`].

pub mod access;
pub mod batch;
pub mod clock;
pub mod disk_epoch;
pub mod durability;
pub mod exchange;
pub mod group;
pub mod group_id;
pub mod host;
pub mod id;
pub mod limits;
pub mod name;
pub mod partitioner;
#[doc(hidden)]
pub mod planted;
pub mod ports;
pub mod position;
mod service_topic;
pub mod space;
pub mod spelling;
pub mod text;
pub mod timestamp;
pub mod transaction;
pub mod vocabulary;

pub use clock::{Clock, SystemClock};
pub use disk_epoch::DiskEpoch;
pub use durability::{Acks, Durability};
pub use group::{GroupName, GroupNameError, MemberId};
pub use group_id::GroupId;
pub use id::{BrokerId, ClusterId, DiskId, PartitionIndex, ProducerId, ReplicaId, TopicId};
pub use name::{NameError, TopicName};
pub use position::{FilePosition, LogId, LogIndex, Offset, Term};
pub use service_topic::ServiceTopic;
pub use space::{DiskHeadroom, SpaceDebt, SpacePriority};
pub use timestamp::{Timestamp, TimestampType};
pub use transaction::{
    AbortedRange, Isolation, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome,
    TransactionalId,
};
