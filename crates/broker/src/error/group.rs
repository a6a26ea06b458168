//! Why a consumer group does not do what is asked of it.

use model::{BrokerId, GroupName, MemberId, PartitionIndex, TopicName};
use thiserror::Error;

use super::ChangeError;
use crate::groups::{COMMIT_METADATA_BYTES_MAX, GroupProtocol, PatternError};

/// Why a consumer group does not do what is asked of it.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum GroupError {
    /// Another broker coordinates it, or none.
    #[error("this broker does not coordinate group `{group}`; {}", match .coordinator { Some(broker) => format!("broker {broker} does"), None => "no coordinator is known now; try again".to_owned() })]
    NotCoordinator {
        /// The group.
        group: GroupName,
        /// Who does, where that is known.
        coordinator: Option<BrokerId>,
    },
    /// The state of the coordinator's groups was not changed, or not confirmed.
    #[error("group `{group}` cannot be coordinated now: {reason}")]
    Unavailable {
        /// The group.
        group: GroupName,
        /// Why.
        reason: ChangeError,
    },
    /// There is no such group.
    #[error("there is no group `{group}`; list groups to see those there are")]
    UnknownGroup {
        /// The name asked for.
        group: GroupName,
    },
    /// The member does not belong to the group, or no longer.
    #[error(
        "`{member}` is no member of group `{group}`: it has left, was silent for longer than its session timeout, or another process has taken its place; join again"
    )]
    UnknownMember {
        /// The group.
        group: GroupName,
        /// The member.
        member: MemberId,
    },
    /// The member speaks of another generation than the group is at.
    #[error(
        "member `{member}` speaks of generation {generation}, group `{group}` knows it at {current}; join again"
    )]
    StaleGeneration {
        /// The group.
        group: GroupName,
        /// The member.
        member: MemberId,
        /// What the member said.
        generation: u32,
        /// What is true.
        current: u32,
        /// What the group's members speak.
        protocol: GroupProtocol,
    },
    /// The group's members speak the other protocol.
    #[error(
        "the members of group `{group}` speak the {} protocol, and a group speaks one at a time; have all of them leave, or use another group", spoken.as_str()
    )]
    OtherProtocol {
        /// The group.
        group: GroupName,
        /// What its members speak.
        spoken: GroupProtocol,
    },
    /// Only an empty group may be changed so.
    #[error("group `{group}` has members; stop them first")]
    HasMembers {
        /// The group.
        group: GroupName,
    },
    /// There are as many members as there may be.
    #[error("group `{group}` has {limit} members, and may not have more")]
    TooManyMembers {
        /// The group.
        group: GroupName,
        /// The limit.
        limit: usize,
    },
    /// The group's coordinator holds as much as it may.
    #[error(
        "the coordinator of group `{group}` holds {limit} {of}, and takes no more; delete groups that are not used"
    )]
    CoordinatorFull {
        /// The group.
        group: GroupName,
        /// The limit.
        limit: usize,
        /// What it counts.
        of: &'static str,
    },
    /// What the members tell each other is too much.
    #[error(
        "the members of group `{group}` would tell each other {bytes} bytes, the limit is {limit}; subscribe to fewer topics, by a pattern for example"
    )]
    TooLarge {
        /// The group.
        group: GroupName,
        /// How much it would be.
        bytes: usize,
        /// The limit, in bytes.
        limit: usize,
    },
    /// The session timeout is too short or too long.
    #[error("a session timeout of {wanted_ms} ms is out of bounds; use {min_ms} to {max_ms} ms")]
    SessionTimeout {
        /// What was asked for, in milliseconds.
        wanted_ms: u64,
        /// The shortest there may be, in milliseconds.
        min_ms: u64,
        /// The longest there may be, in milliseconds.
        max_ms: u64,
    },
    /// The pattern does not compile.
    #[error(transparent)]
    Pattern(#[from] PatternError),
    /// A classic group's members join anew: this one has to, too.
    #[error("the members of group `{group}` join anew: join again")]
    RebalanceInProgress {
        /// The group.
        group: GroupName,
    },
    /// A classic group's new member has an id now, and is to join with that.
    #[error("join group `{group}` again as member `{member}`")]
    MemberIdRequired {
        /// The group.
        group: GroupName,
        /// The id.
        member: MemberId,
    },
    /// No protocol is spoken by all members of a classic group.
    #[error(
        "this member and the others of group `{group}` have no protocol in common; give all of them the same assignor"
    )]
    InconsistentProtocol {
        /// The group.
        group: GroupName,
    },
    /// Another process has joined as the same instance.
    #[error(
        "instance `{instance}` of group `{group}` is another process by now; give each its own name"
    )]
    FencedInstance {
        /// The group.
        group: GroupName,
        /// The instance.
        instance: String,
    },
}

/// Why a committed offset was not deleted.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum DeleteOffsetError {
    /// There is no such topic, or it has fewer partitions.
    #[error("there is no partition {partition} of topic `{topic}`, and no offset of it")]
    UnknownPartition {
        /// The topic.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
    },
    /// Members of the group read the topic, or may.
    #[error("members of the group read topic `{topic}`; stop them first")]
    Subscribed {
        /// The topic.
        topic: TopicName,
    },
}

/// Why an offset was not committed.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum CommitError {
    /// There is no such topic, or it has fewer partitions.
    #[error("nothing can be committed for partition {partition} of topic `{topic}`: there is none")]
    UnknownPartition {
        /// The topic.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
    },
    /// The member has not been given the partition, or not any more.
    #[error(
        "member `{member}` does not own partition {partition} of topic `{topic}`, so its commit is refused: another one goes on from what was committed before"
    )]
    NotOwned {
        /// The topic.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
        /// Who committed.
        member: MemberId,
    },
    /// The member had lost the partition, and was given it again since.
    #[error(
        "the commit for partition {partition} of topic `{topic}` is of generation {generation}, and its member owns the partition since {since}: it comes too late"
    )]
    StaleGeneration {
        /// The topic.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
        /// The commit's generation.
        generation: u32,
        /// Since which the member owns the partition.
        since: u32,
    },
    /// The metadata is too long.
    #[error(
        "the metadata committed for partition {partition} of topic `{topic}` has {bytes} bytes, the limit is {COMMIT_METADATA_BYTES_MAX}; store it elsewhere"
    )]
    MetadataTooLarge {
        /// The topic.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
        /// Its length.
        bytes: usize,
    },
}
