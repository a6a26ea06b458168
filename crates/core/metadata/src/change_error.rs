//! Errors of metadata changes.

use std::time::Duration;

use model::BrokerId;
use thiserror::Error;

use crate::MetadataRefusal;

/// Why a change of topics (or of anything else in the cluster's state) was not made.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ChangeError {
    /// The change breaks a rule; nothing has changed.
    #[error(transparent)]
    Refused(#[from] MetadataRefusal),
    /// Another broker leads the cluster's metadata, or none.
    #[error("this broker does not lead the cluster's metadata; {}", match .leader { Some(leader) => format!("broker {leader} does"), None => "no leader is known now; try again".to_owned() })]
    NotLeader { leader: Option<BrokerId> },
    /// No quorum of the brokers that keep the cluster's metadata answers; nothing has changed.
    #[error(
        "no quorum of the brokers that keep the cluster's metadata answers; try again, or list unreachable brokers with `strand cluster describe`"
    )]
    NoQuorum,
    /// The disk is full; nothing has changed.
    #[error(
        "the cluster's metadata needs {needed} bytes of disk, {free} are free; delete records or enlarge the disk"
    )]
    NoSpace { needed: u64, free: u64 },
    /// A broker would hold more replicas than it has memory for; nothing has changed.
    #[error(
        "broker {broker} would hold {wanted} replicas, its replicas_max is {limit}; use fewer partitions, add brokers, or give it more memory"
    )]
    TooManyReplicas {
        broker: BrokerId,
        wanted: u64,
        limit: u64,
    },
    /// A broker has no disk space for new replicas; nothing has changed.
    #[error(
        "the new partitions need {needed} bytes of disk on broker {broker}, {free} are free; delete records or enlarge the disk"
    )]
    NoSpaceForReplicas {
        broker: BrokerId,
        needed: u64,
        free: u64,
    },
    /// A broker may not be able to read the change; nothing has changed.
    #[error("this feature is new to the cluster and needs version {needed} of the metadata's format on every broker, but broker {broker} {}", match .reads { Some(reads) => format!("reads only {reads}; upgrade it first"), None => "is down; start or decommission it".to_owned() })]
    UpgradeFirst {
        broker: BrokerId,
        /// The version that the cluster would be raised to.
        needed: u8,
        /// The newest that it reads; `None` where it is not connected.
        reads: Option<u8>,
    },
    /// The client is over its quota of topic changes; nothing has changed.
    #[error(
        "the client is over its quota `controller_mutation_rate`; try again in {} ms, or raise it with `strand security quota set`",
        .retry_after.as_millis()
    )]
    OverQuota { retry_after: Duration },
    /// Too many changes wait to be committed; nothing has changed.
    #[error(
        "{bytes} bytes of changes wait to be committed, the limit is {limit}; try again in a moment"
    )]
    TooManyWaiting { bytes: u64, limit: u64 },
    /// The metadata group has stopped.
    #[error(
        "the cluster's metadata has stopped on this broker: {reason}; restart it once that is fixed"
    )]
    Stopped { reason: String },
    /// Leadership was lost, or the broker stopped, in between.
    #[error("whether the change was made is unknown; check, and try again if it was not")]
    OutcomeUnknown,
    /// A value that is too long to be stored; nothing has changed.
    #[error("the change cannot be stored: {reason}; shorten it")]
    TooLarge { reason: String },
    /// The broker is shutting down; nothing has changed.
    #[error("the broker is shutting down; try again in a moment")]
    ShuttingDown,
}
