//! A broker's persisted membership status.

use std::fmt;
use std::io;

use model::{ClusterId, ReplicaId};

/// The membership status of a data directory. The status only advances from `Empty` towards `Member`, although a
/// promise can be superseded by membership of another, existing cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MembershipStatus {
    /// Neither a member of a cluster nor promised to one.
    #[default]
    Empty,
    /// Promised to be an initial member of a cluster that may not exist yet.
    Promised(Promise),
    /// Permanently a member.
    Member(ClusterMembership),
}

/// A promise to join a cluster. The broker makes no other promise afterwards.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promise {
    pub cluster: ClusterId,
    pub initial_brokers: u32,
}

/// A data directory's membership of a cluster.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterMembership {
    pub cluster: ClusterId,
    pub replica: ReplicaId,
    /// The number of initial brokers, if this directory was one of them; its state groups then start with `Found`.
    /// `None` if it joined later; they then start with `Join`.
    pub initial_brokers: Option<u32>,
}

impl MembershipStatus {
    /// The cluster that the data directory belongs to or is promised to.
    pub fn cluster(&self) -> Option<ClusterId> {
        match self {
            Self::Empty => None,
            Self::Promised(promise) => Some(promise.cluster),
            Self::Member(member) => Some(member.cluster),
        }
    }

    /// Whether this status comes strictly before `other` in the order `Empty`, `Promised`, `Member`.
    pub(crate) fn precedes(&self, other: &Self) -> bool {
        matches!(
            (self, other),
            (Self::Empty, Self::Promised(_) | Self::Member(_))
                | (Self::Promised(_), Self::Member(_))
        )
    }

    /// The membership, if there is one.
    pub fn member(&self) -> Option<ClusterMembership> {
        match self {
            Self::Member(member) => Some(*member),
            Self::Empty | Self::Promised(_) => None,
        }
    }
}

impl fmt::Display for MembershipStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("not in a cluster"),
            Self::Promised(promise) => write!(f, "promised to cluster {}", promise.cluster),
            Self::Member(member) => write!(
                f,
                "a member of cluster {} as replica {}",
                member.cluster, member.replica
            ),
        }
    }
}

/// Durable storage for the membership status: the broker's identity file.
pub trait PromiseStore: Send {
    /// Reads the stored status.
    fn load(&mut self) -> io::Result<MembershipStatus>;

    /// Stores a status and blocks until it is durable: a promise lost in a power cut could split the cluster in two.
    /// After an error, the status may or may not be durable.
    fn keep(&mut self, status: &MembershipStatus) -> io::Result<()>;
}
