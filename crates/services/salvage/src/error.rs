//! Why a data directory is not repaired.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use segment_log::salvage::SalvageError;
use thiserror::Error;

/// Why a data directory is not repaired.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum OfflineRepairError {
    #[error(transparent)]
    Files(#[from] SalvageError),
    /// The broker has peers, and has lost what only they can replace.
    #[error("{} is damaged or missing, and this broker has peers, so nothing was changed. Start the broker: it repairs its logs from the other replicas. If it does not start, replace its disk; copy the directory first if it holds the only replica of a partition", file.display())]
    HasPeers { file: PathBuf },
    /// Only a start may replay the append journal into replicated logs.
    #[error(
        "this broker has peers and did not stop cleanly, so nothing was changed; start it, stop it with SIGTERM, and repair again"
    )]
    NotStoppedCleanly,
    #[error(
        "the identity file and the metadata that repeats it are both lost, so nothing was changed; restore one of them from a backup, and repair again"
    )]
    OwnerUnknown,
    #[error(
        "`state/metadata` and `noted-ends` are both lost, so nothing was changed; restore one of them from a backup, and repair again"
    )]
    MetadataUnknown,
    /// The metadata cannot take the partitions that it has forgotten.
    #[error(
        "the partitions whose topics are lost cannot be given new ones, so nothing was changed: {0}"
    )]
    NotAdopted(metadata::MetadataRefusal),
    /// Intact bytes that this version does not understand.
    #[error("{} cannot be decoded: {reason}; repair with the version that wrote it", log.display())]
    Undecodable { log: PathBuf, reason: String },
}

impl OfflineRepairError {
    /// Whether the disk is full.
    pub fn is_no_space(&self) -> bool {
        matches!(self, Self::Files(SalvageError::Io { source, .. })
            if matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded))
    }

    pub(crate) fn undecodable(log: &Path, reason: impl ToString) -> Self {
        let (log, reason) = (log.to_owned(), reason.to_string());
        Self::Undecodable { log, reason }
    }
}
