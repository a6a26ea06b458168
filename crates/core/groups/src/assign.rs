//! Computes the target assignment. Pure and deterministic.

mod range;
mod uniform;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use model::{MemberId, PartitionIndex, TopicId};
use serde::{Deserialize, Serialize};

use super::PartitionId;

/// A server-side partition assignor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerAssignor {
    /// Balances partition counts to within one and moves as few partitions as possible.
    #[default]
    Uniform,
    /// Splits each topic into one range per subscriber, so that one member gets the same partitions of equally sized
    /// topics (for joins).
    Range,
    /// Marks a share group, whose members all read all partitions. Consumers cannot choose it.
    Simple,
}

impl ServerAssignor {
    /// The name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
            Self::Simple => "simple",
        }
    }

    /// The assignor of a name.
    pub fn of_name(name: &str) -> Option<Self> {
        [Self::Uniform, Self::Range]
            .into_iter()
            .find(|assignor| assignor.as_str() == name)
    }

    /// Assigns each partition of each subscribed topic to one subscriber.
    pub(crate) fn assign(self, wishes: &AssignmentSpec<'_>) -> TargetAssignment {
        match self {
            Self::Uniform => uniform::assign(wishes),
            Self::Range => range::assign(wishes),
            Self::Simple => TargetAssignment::new(),
        }
    }
}

impl fmt::Display for ServerAssignor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The target assignment, by member.
pub(crate) type TargetAssignment = BTreeMap<MemberId, BTreeSet<PartitionId>>;

/// The assignor's input.
#[derive(Debug)]
pub(crate) struct AssignmentSpec<'a> {
    /// How many partitions each topic has.
    pub(crate) topics: &'a BTreeMap<TopicId, u32>,
    /// In the order in which ranges are given out.
    pub(crate) members: Vec<MemberSpec<'a>>,
}

#[derive(Debug)]
pub(crate) struct MemberSpec<'a> {
    pub(crate) member: &'a MemberId,
    /// Subscribed topics; those that do not exist are ignored.
    pub(crate) topics: BTreeSet<TopicId>,
    /// The previous target assignment.
    pub(crate) before: &'a BTreeSet<PartitionId>,
}

fn partitions(topic: TopicId, count: u32) -> impl Iterator<Item = PartitionId> {
    (0..count).map(move |index| PartitionId {
        topic,
        partition: PartitionIndex::new(index),
    })
}

#[cfg(test)]
mod tests;
