//! The status of a group.

use std::sync::Arc;

use model::{Isolation, Offset, ReplicaId, Term};

/// The last leader and term that a replica knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownLeader {
    /// `None` while the replica knows no leader of the term.
    pub leader: Option<ReplicaId>,
    /// The term.
    pub term: Term,
}

/// A log group's ends as clients may see them; they never go back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupEnds {
    /// The first offset that can be read.
    pub log_start: Offset,
    /// End offset of the committed records (exclusive).
    pub high_watermark: Offset,
    /// The first offset of the oldest open transaction, or else the high watermark. At least the log start.
    pub last_stable: Offset,
}

impl GroupEnds {
    /// The offset at which reads with this isolation end (exclusive).
    pub const fn end_for(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark,
            Isolation::ReadCommitted => self.last_stable,
        }
    }
}

/// A group at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupStatus {
    /// The last known leader.
    pub leader: Option<ReplicaId>,
    /// The newest term that this replica knows.
    pub term: Term,
    /// Whether this replica leads and has applied an entry of its own term. Only then are its ends certain, and only
    /// then may it answer produce, fetch and list-offsets. If the group has stopped and this replica is its only voter,
    /// this stays true, so that reads continue.
    pub serves: bool,
    /// End offset of the committed records (exclusive).
    pub high_watermark: Offset,
    /// The first offset that can be read.
    pub log_start: Offset,
    /// End offset of all records, committed or not (exclusive).
    pub log_end: Offset,
    /// The replicas that vote.
    pub voters: Vec<ReplicaId>,
    /// The voters that are not lagging; known to the leader only, else empty.
    pub in_sync: Vec<ReplicaId>,
    /// How many elections this replica has seen decided since it was opened.
    pub elections: u64,
    /// Why the group has stopped, if it has.
    pub stopped: Option<Arc<str>>,
}
