//! The requests of the load, and what carries them to the brokers.

use std::time::Duration;

use bytes::Bytes;
use checker::transactions::Partition;
use model::batch::Batch;
use model::{Isolation, ProducerIdAndEpoch, Timestamp};

/// Access to a cluster. Brokers are named by their ids. The caller limits the time of each call.
pub trait TransactionTransport: Send + Sync + 'static {
    /// To one process of one broker.
    type Connection: Send + Sync + 'static;

    /// The target's leader, as any broker says.
    fn locate(&self, target: &Target) -> impl Future<Output = Option<u32>> + Send;

    /// Returns once the broker has accepted the connection.
    fn connect(&self, broker: u32) -> impl Future<Output = Option<Self::Connection>> + Send;

    /// Sends a request once.
    fn ask(
        &self,
        connection: &mut Self::Connection,
        request: Request,
    ) -> impl Future<Output = Result<Reply, Failure>> + Send;

    /// The brokers that hold the partition, once it no longer moves.
    fn replicas(&self, partition: Partition) -> impl Future<Output = Vec<u32>> + Send;

    /// Tries to make the broker the partition's leader.
    fn hand_over(&self, partition: Partition, to: u32) -> impl Future<Output = ()> + Send;

    /// The time for a new record.
    fn timestamp(&self) -> Timestamp;
}

/// Kafka's `transaction.version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The producer adds its partitions and groups, and keeps its epoch.
    One,
    /// Writes add them, and each transaction has its own epoch (KIP-890).
    Two,
}

impl Protocol {
    /// The name under which its commits are counted.
    pub const fn commits(self) -> &'static str {
        match self {
            Self::One => "commit, version 1",
            Self::Two => "commit, version 2",
        }
    }
}

/// The sender of a transaction's request.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct Owner {
    pub id: String,
    pub producer: ProducerIdAndEpoch,
    pub protocol: Protocol,
}

/// Whose leader serves a request.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Partition(Partition),
    Group(String),
    Transaction(String),
}

/// Kafka's requests, each for one partition. A group's offset is always that of `Partition::Whole(0)`.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub enum Request {
    /// A producer id for plain batches.
    InitPlain,
    Init {
        id: String,
        timeout: Duration,
        current: Option<ProducerIdAndEpoch>,
    },
    AddPartition(Owner, Partition),
    AddGroup(Owner, String),
    Produce(Option<Owner>, Partition, Batch),
    CommitOffset(Owner, String, u64),
    End {
        owner: Owner,
        commits: bool,
    },
    /// Committed records, without waiting.
    Fetch {
        partition: Partition,
        from: u64,
        bytes_max: u32,
    },
    Latest(Partition, Isolation),
    StableOffset(String),
}

impl Request {
    pub(super) fn target(&self) -> Target {
        match self {
            // Any broker will do.
            Self::InitPlain => Target::Partition(Partition::Whole(0)),
            Self::Init { id, .. } => Target::Transaction(id.clone()),
            Self::AddPartition(owner, _) | Self::AddGroup(owner, _) | Self::End { owner, .. } => {
                Target::Transaction(owner.id.clone())
            }
            Self::Produce(_, partition, _)
            | Self::Fetch { partition, .. }
            | Self::Latest(partition, _) => Target::Partition(*partition),
            Self::CommitOffset(_, group, _) | Self::StableOffset(group) => {
                Target::Group(group.clone())
            }
        }
    }
}

/// The response to a request that has succeeded.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub enum Reply {
    /// Also for a group without an offset.
    Empty,
    Producer(ProducerIdAndEpoch),
    Offset(u64),
    Fetched(Fetched),
}

impl Reply {
    pub(super) fn producer(self) -> ProducerIdAndEpoch {
        match self {
            Self::Producer(producer) => producer,
            other => panic!("{other:?} names no producer"),
        }
    }

    pub(super) fn offset(self) -> Option<u64> {
        match self {
            Self::Offset(offset) => Some(offset),
            _ => None,
        }
    }
}

/// The response to a fetch.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct Fetched {
    pub batches: Vec<Bytes>,
    pub last_stable: u64,
    /// The first offset and the producer id of each aborted transaction.
    pub aborted: Vec<(u64, u64)>,
    /// Where to continue, if the broker has removed markers and aborted batches itself.
    pub next: Option<u64>,
}

/// Why a request has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// It may take effect, even later. Clients repeat it.
    Transient,
    /// The producer is fenced, or its transaction has ended.
    Refused,
    /// An error that a correct client must never get.
    Unexpected(String),
}
