//! One line of a history.

use serde::{Deserialize, Serialize};

/// The invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Nanoseconds of the history's monotonic clock.
    pub t: u64,
    /// A sequential client. A consumer that seeks becomes a new process.
    pub process: u32,
    /// Which operation: the same number when it begins and when it ends.
    pub op: u64,
    /// Whether it begins, or how it ended.
    #[serde(rename = "type")]
    pub kind: Kind,
    /// The request, and its response once completed.
    #[serde(flatten)]
    pub action: Action,
}

/// Whether an operation begins, or how it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// It begins.
    Invoke,
    /// It was done.
    Ok,
    /// It was certainly not done.
    Fail,
    /// It may or may not have been done: timeouts, lost connections.
    Info,
}

/// What clients do to a topic, alone or as a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "snake_case")]
pub enum Action {
    /// Produces one batch.
    Send {
        /// The target partition.
        partition: u32,
        /// The records, in order; no value occurs twice in a history.
        values: Vec<String>,
        /// The offset of the first record; in an `ok`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        offset: Option<u64>,
    },
    /// Fetches.
    Poll {
        /// The partition to read.
        partition: u32,
        /// The first offset wanted.
        from: u64,
        /// Whether it is part of the final read, which must return every acknowledged record.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        last_reading: bool,
        /// What was read; in an `ok`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        seen: Option<Seen>,
    },
    /// Requests the log start or high watermark.
    ListOffsets {
        /// Which partition.
        partition: u32,
        /// Which end.
        end: End,
        /// The answer; in an `ok`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        offset: Option<u64>,
    },
    /// Assigns a partition to a group member, effective from the `ok`. Each new process of a member needs its own
    /// assignment.
    Assign {
        /// The group. A deleted and recreated group gets another name here.
        group: String,
        /// Which partition.
        partition: u32,
        /// The new owner.
        member: Member,
    },
    /// Commits that a group has processed a partition. A group that begins elsewhere than at the log start has an
    /// operator's commit before all others.
    Commit {
        /// The group.
        group: String,
        /// Which partition.
        partition: u32,
        /// The committing member; absent for an operator.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        member: Option<Member>,
        /// The offset of the next record to process. Absent if the commit is deleted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        offset: Option<u64>,
    },
    /// Fetches a group's committed offset.
    Committed {
        /// The group.
        group: String,
        /// Which partition.
        partition: u32,
        /// The answer; in an `ok`, and absent where nothing is committed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        offset: Option<u64>,
    },
    /// Fault injection ends; the cluster must make progress from here on.
    Heal,
}

/// A member of a consumer group, in one of the group's generations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its name: the same when it comes back as a static member.
    pub name: String,
    /// The group's generation, or the member's epoch.
    pub generation: u32,
}

/// What a poll read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// Offsets and values, as they came.
    pub records: Vec<(u64, String)>,
    /// The first offset there is.
    pub log_start: u64,
    /// End offset of the readable records (exclusive).
    pub high_watermark: u64,
    /// Whether a quorum confirmed the broker's leadership after the poll began. Only then are the ends certainly
    /// current.
    #[serde(default = "confirmed")]
    pub confirmed: bool,
}

fn confirmed() -> bool {
    true
}

/// An end of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum End {
    /// The first offset there is.
    Earliest,
    /// End offset of the readable records (exclusive).
    Latest,
}
