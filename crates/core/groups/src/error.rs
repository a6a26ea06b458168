//! Errors of consumer group requests.

use metadata::ChangeError;
use model::{BrokerId, GroupName, MemberId, PartitionIndex, TopicName};
use thiserror::Error;

use crate::{COMMIT_METADATA_BYTES_MAX, GroupProtocol, PatternError};

/// Why a consumer group request failed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum GroupError {
    /// Another broker coordinates it, or none.
    #[error("this broker does not coordinate group `{group}`; {}", match .coordinator { Some(broker) => format!("broker {broker} does"), None => "no coordinator is known now; try again".to_owned() })]
    NotCoordinator {
        group: GroupName,
        coordinator: Option<BrokerId>,
    },
    /// The change was not committed, or the leadership not confirmed.
    #[error("group `{group}` cannot be coordinated now: {reason}")]
    Unavailable {
        group: GroupName,
        reason: ChangeError,
    },
    #[error("there is no group `{group}`; list groups to see which exist")]
    UnknownGroup { group: GroupName },
    /// The member does not belong to the group, or no longer.
    #[error(
        "`{member}` is no member of group `{group}`: it has left, was silent for longer than its session timeout, or another process has taken its place; join again"
    )]
    UnknownMember { group: GroupName, member: MemberId },
    /// The member's generation or member epoch is not the current one.
    #[error(
        "member `{member}` speaks of generation {generation}, group `{group}` knows it at {current}; join again"
    )]
    StaleGeneration {
        group: GroupName,
        member: MemberId,
        generation: u32,
        current: u32,
        protocol: GroupProtocol,
    },
    /// The group's members use the other protocol, and some are no plain consumers.
    #[error(
        "the members of group `{group}` speak the {} protocol, and cannot share it with this member; have all of them leave, or use another group", spoken.as_str()
    )]
    OtherProtocol {
        group: GroupName,
        spoken: GroupProtocol,
    },
    /// A share group's request names a consumer group, or the reverse.
    #[error(
        "group `{group}` is a {} group, and a share group and a consumer group cannot have the same name; use another name, or delete the group", kind.as_str()
    )]
    OtherKind {
        group: GroupName,
        kind: GroupProtocol,
    },
    /// A share group's queue was not declared or deleted.
    #[error("a queue of share group `{group}` cannot be changed: {reason}")]
    QueueFailed {
        group: GroupName,
        reason: String,
        /// Whether the same request may succeed later.
        is_transient: bool,
    },
    /// The operation requires an empty group.
    #[error("group `{group}` has members; stop them first")]
    HasMembers { group: GroupName },
    #[error("group `{group}` has {limit} members, and may not have more")]
    TooManyMembers { group: GroupName, limit: usize },
    #[error(
        "the coordinator of group `{group}` holds {limit} {of}, and takes no more; delete groups that are not used"
    )]
    CoordinatorFull {
        group: GroupName,
        limit: usize,
        /// The unit of `limit`.
        of: &'static str,
    },
    #[error(
        "the coordinator of group `{group}` holds the open or recent transactions of {limit} pairs of group and producer; try again in a few minutes"
    )]
    TooManyTransactions { group: GroupName, limit: usize },
    /// The members' names and subscriptions, or their assignments, exceed the limit, in bytes.
    #[error(
        "the members of group `{group}` would exchange {bytes} bytes, the limit is {limit}; subscribe to fewer topics, by a pattern for example"
    )]
    TooLarge {
        group: GroupName,
        bytes: usize,
        limit: usize,
    },
    #[error("a session timeout of {wanted_ms} ms is out of bounds; use {min_ms} to {max_ms} ms")]
    SessionTimeout {
        wanted_ms: u64,
        min_ms: u64,
        max_ms: u64,
    },
    /// The pattern does not compile.
    #[error(transparent)]
    Pattern(#[from] PatternError),
    /// A classic group is rebalancing: the member must rejoin.
    #[error("group `{group}` is rebalancing; join again")]
    RebalanceInProgress { group: GroupName },
    /// A new classic member must rejoin with this id.
    #[error("join group `{group}` again as member `{member}`")]
    MemberIdRequired { group: GroupName, member: MemberId },
    /// The members of a classic group have no protocol in common.
    #[error(
        "this member and the others of group `{group}` have no protocol in common; give all of them the same assignor"
    )]
    InconsistentProtocol { group: GroupName },
    /// Another process has joined as the same instance.
    #[error(
        "instance `{instance}` of group `{group}` is another process by now; give each its own name"
    )]
    FencedInstance { group: GroupName, instance: String },
}

/// Why a committed offset was not deleted.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum DeleteOffsetError {
    /// There is no such topic, or it has fewer partitions.
    #[error("there is no partition {partition} of topic `{topic}`, and no offset of it")]
    UnknownPartition {
        topic: TopicName,
        partition: PartitionIndex,
    },
    /// Members subscribe to the topic, or their subscriptions are opaque.
    #[error("members of the group read topic `{topic}`; stop them first")]
    Subscribed { topic: TopicName },
}

/// Why an offset was not committed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum CommitError {
    /// There is no such topic, or it has fewer partitions.
    #[error("nothing can be committed for partition {partition} of topic `{topic}`: there is none")]
    UnknownPartition {
        topic: TopicName,
        partition: PartitionIndex,
    },
    /// The member does not own the partition.
    #[error(
        "member `{member}` does not own partition {partition} of topic `{topic}`, so its commit is refused: the next owner resumes from the last committed offset"
    )]
    NotOwned {
        topic: TopicName,
        partition: PartitionIndex,
        member: MemberId,
    },
    /// The commit's member epoch is older than the partition's assignment.
    #[error(
        "the commit for partition {partition} of topic `{topic}` is of generation {generation}, and its member owns the partition since {since}: it comes too late"
    )]
    StaleGeneration {
        topic: TopicName,
        partition: PartitionIndex,
        generation: u32,
        /// The epoch of the assignment.
        since: u32,
    },
    #[error(
        "the metadata committed for partition {partition} of topic `{topic}` has {bytes} bytes, the limit is {COMMIT_METADATA_BYTES_MAX}; store it elsewhere"
    )]
    MetadataTooLarge {
        topic: TopicName,
        partition: PartitionIndex,
        bytes: usize,
    },
    #[error(
        "the offset of partition {partition} of topic `{topic}` is refused: open transactions would hold more than {limit} bytes of offsets at the group's coordinator; commit less metadata, or end transactions sooner"
    )]
    TooManyPending {
        topic: TopicName,
        partition: PartitionIndex,
        limit: u64,
    },
    /// The offset would take the coordinator's committed offsets above `limit` bytes.
    #[error(
        "the offset of partition {partition} of topic `{topic}` is not committed: the group's coordinator would hold more than {limit} bytes of offsets, its share of offsets_memory_max; delete unused groups, commit less metadata or raise that setting"
    )]
    OverBudget {
        topic: TopicName,
        partition: PartitionIndex,
        limit: u64,
    },
}
