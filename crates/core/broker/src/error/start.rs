//! Why a broker does not start.

use metadata::MetadataRefusal;
use model::ClusterId;
use replication::REPAIR_ADVICE;
use thiserror::Error;

use super::ChangeError;

/// Why a broker that is new to a cluster gets no replica id.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum RegistrationError {
    /// The cluster refuses the broker, or has not formed yet.
    #[error(transparent)]
    Refused(#[from] MetadataRefusal),
    /// The response is malformed.
    #[error("the cluster's answer cannot be read: {reason}; run the same version on all brokers")]
    Unreadable { reason: String },
}

/// Why a broker does not start. A damaged partition does not prevent a start.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum StartError {
    /// The metadata group cannot be opened.
    #[error("the cluster's metadata cannot be opened: {reason}")]
    Metadata { reason: String },
    /// The cluster did not form.
    #[error("the cluster cannot form: {0}")]
    Form(#[source] ChangeError),
    /// The cluster refuses this broker.
    #[error("broker cannot register with its cluster: {0}")]
    Register(#[source] ChangeError),
    /// The data directory belongs to one cluster, and the metadata in it to another.
    #[error(
        "this data directory belongs to cluster {ours}, but the metadata in it is of cluster {found}; restore it, or start with an empty one"
    )]
    OtherCluster {
        /// The cluster id of the data directory.
        ours: ClusterId,
        /// The cluster id in the metadata.
        found: ClusterId,
    },
    /// The logs were opened with another replica id than the cluster issued.
    #[error(
        "the cluster knows this broker as replica {issued}, its logs were opened as replica {opened}; start with an empty data directory"
    )]
    OtherReplica { issued: u64, opened: u64 },
    /// The data directory holds partitions, but the metadata that describes them is missing.
    #[error(
        "the data directory holds {partitions} partitions, but the cluster's metadata in `state/metadata` is gone; {REPAIR_ADVICE}"
    )]
    MetadataLost { partitions: usize },
    /// The data directory cannot be listed.
    #[error("the data directory cannot be read: {reason}")]
    Directory { reason: String },
}
