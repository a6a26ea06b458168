//! Errors of the data directory.

use std::io;
use std::path::{Path, PathBuf};

use model::ClusterId;
use segment_log::REPAIR_ADVICE;
use thiserror::Error;

/// Why a data directory cannot be used.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum DirectoryError {
    /// Another process holds the lock.
    #[error("the data directory {} is in use by {}; stop it, or choose another directory with --data", path.display(), holder.map_or_else(|| "another process".to_owned(), |pid| format!("the broker with process id {pid}")))]
    Locked {
        path: PathBuf,
        /// The holder's process id, if readable.
        holder: Option<u32>,
    },
    /// The directory is not empty and has no identity file.
    #[error("the data directory {} is not empty and not a broker's (it holds {found:?}); choose an empty or missing directory with --data", path.display())]
    Foreign {
        path: PathBuf,
        /// One of its entries.
        found: String,
    },
    /// A newer version wrote the directory.
    #[error("the data directory {} has format {format}, this version knows {known}; run the newer version, or choose another directory with --data", path.display())]
    Newer {
        path: PathBuf,
        format: u64,
        /// The newest supported format.
        known: u64,
    },
    #[error("the data directory {} belongs to broker {stored}, not {wanted}; start with --id {stored}, or choose another directory with --data", path.display())]
    OtherBroker {
        path: PathBuf,
        stored: u32,
        wanted: u32,
    },
    #[error("the data directory {} belongs to cluster {stored}, but the brokers of cluster_peers form cluster {wanted}; check --cluster-peers, or choose an empty directory with --data to join that one", path.display())]
    OtherCluster {
        path: PathBuf,
        stored: ClusterId,
        wanted: ClusterId,
    },
    /// The identity file is corrupt or missing.
    #[error("{} is damaged: {reason}; {REPAIR_ADVICE}", file.display())]
    Damaged { file: PathBuf, reason: String },
    /// An offline repair was interrupted between its renames.
    #[error("the repair of the data directory {0} was interrupted; complete it: strand log repair --data {0}", path.display())]
    UnfinishedRepair { path: PathBuf },
    #[error("the data directory {}: cannot {doing}: {source}", path.display())]
    Io {
        path: PathBuf,
        /// The operation that failed.
        doing: &'static str,
        source: io::Error,
    },
}

impl DirectoryError {
    /// Whether the disk is full.
    pub fn is_no_space(&self) -> bool {
        matches!(self, Self::Io { source, .. } if super::is_no_space(source))
    }

    pub(super) fn io(path: &Path, doing: &'static str) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |source| Self::Io {
            path,
            doing,
            source,
        }
    }
}
