//! Group membership, bootstrap and follower progress.

use std::collections::BTreeSet;
use std::time::Duration;

use model::{LogIndex, ReplicaId};

/// How a replica starts a group for which it has no files. A replica that has files keeps the members stored there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupStart {
    /// Bootstraps the group with these voters. All replicas must pass the same list. The first voter stands for
    /// election at once, also after a restart.
    Found(Vec<ReplicaId>),
    /// Joins an existing group and waits for its leader to replicate.
    Join,
}

impl GroupStart {
    /// A group of this replica alone.
    pub fn alone(replica: ReplicaId) -> Self {
        Self::Found(vec![replica])
    }
}

/// The replicas of a group.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    pub voters: BTreeSet<ReplicaId>,
    /// Replicas that receive the log but do not vote.
    pub learners: BTreeSet<ReplicaId>,
}

impl Members {
    /// A membership with these voters and no learners.
    pub fn of_voters(voters: impl IntoIterator<Item = ReplicaId>) -> Self {
        Self {
            voters: voters.into_iter().collect(),
            learners: BTreeSet::new(),
        }
    }

    pub(crate) fn is_only_voter(&self, replica: ReplicaId) -> bool {
        self.voters.len() == 1 && self.voters.contains(&replica)
    }
}

/// A leader's view of another member.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Follower {
    pub replica: ReplicaId,
    pub is_voter: bool,
    /// The last entry known to be durable on the follower, if any.
    pub matched: Option<LogIndex>,
    /// How many entries of the leader's log the follower is not known to have.
    pub lag: u64,
    /// Age of the newest request that the follower acknowledged; `None` if it has not responded to this leader.
    pub silent_for: Option<Duration>,
    /// Whether the follower has lagged for a long time without storing an entry.
    pub is_stalled: bool,
    /// Whether the follower is within the bounds of lag and silence, is not stalled, and needs no snapshot.
    pub is_in_sync: bool,
}

/// How far one call brought a group towards the wanted members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reconfigured {
    /// The wanted membership is committed.
    Done,
    /// One step was committed; more are needed.
    Stepped,
    /// A replica that is to vote must first catch up: try again soon.
    CatchingUp {
        /// The replica that is furthest behind.
        replica: ReplicaId,
        /// How many entries that replica lacks.
        lag: u64,
    },
}
