//! One error enum per operation.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use model::{LogIndex, ReplicaId, Term};
use segment_log::{CheckpointError, JournalError, NoSpace, OpenLogError, REPAIR_ADVICE};
use thiserror::Error;

/// Why the groups of a data directory cannot be opened.
#[derive(Debug, Error)]
pub enum OpenReplicationError {
    /// The vote journal is unusable, so this replica may have lost its votes.
    #[error(transparent)]
    Votes(#[from] JournalError),
    /// A setting is out of its bounds.
    #[error("inconsistent Raft settings: {0}")]
    Settings(String),
}

/// Why a group cannot be opened. Other groups are unaffected.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum OpenGroupError {
    /// The log is damaged (naming file and byte) or cannot be read.
    #[error(transparent)]
    Log(#[from] OpenLogError),
    /// The group's checkpoint or snapshot cannot be read or stored.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// Damage was found beyond the part that opening a log checks.
    #[error("the group's log is damaged: {source}; without another replica, {REPAIR_ADVICE}")]
    Damaged { file: PathBuf, source: io::Error },
    /// The snapshot is unusable, and no checkpoint can replace it.
    #[error("{} cannot be used: {reason}; the log holds the entries from {first} only, so the state before must come from another replica; without one, {REPAIR_ADVICE}", file.display())]
    StateLost {
        /// The snapshot, relative to the data directory.
        file: PathBuf,
        reason: String,
        /// The first entry that the log holds.
        first: LogIndex,
    },
    /// This version cannot decode the log's contents.
    #[error("the group's log cannot be decoded: {source}")]
    Contents { source: io::Error },
    /// The log has entries from a leader, but the group's vote is missing from the vote journal.
    #[error(
        "the group at {} has entries of term {term}, but no vote in it: this replica has forgotten whom it voted for, \
         because the file `votes` is cut short or outdated; {REPAIR_ADVICE}",
        path.display()
    )]
    VoteLost {
        path: PathBuf,
        /// The term of the log's last entry.
        term: Term,
    },
    /// The disk is full. Retryable.
    #[error(transparent)]
    NoSpace(#[from] NoSpace),
    /// Disk space, file handles or memory are exhausted. Retryable.
    #[error("the group cannot be opened yet: {source}")]
    UsedUp { source: io::Error },
    #[error("the group does not start: {reason}")]
    Raft { reason: String },
    #[error("the group at {} is open already, or being removed", path.display())]
    AlreadyOpen { path: PathBuf },
    /// The log is damaged, and is being repaired from other replicas.
    #[error("the group's log is being repaired: {state}")]
    Repairing {
        /// What is missing, and what blocks the repair.
        state: String,
    },
    /// A power cut may have lost entries that were acknowledged before their sync.
    #[error(
        "the replica here may have forgotten records that it acknowledged before a power cut (durability `page-cache`, or a damaged append journal), and takes no part until a leader has given them back: {state}"
    )]
    InDoubt {
        /// The run of the data directory in which the doubt arose.
        since: u64,
        /// What blocks readmission.
        state: String,
    },
    /// The data directory is being closed, or its votes have failed.
    #[error("no group can be opened any more: {reason}")]
    Stopped { reason: Arc<str> },
}

impl OpenGroupError {
    /// Whether the log or its snapshot is damaged: other replicas may have what is missing.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Log(error) => is_damage(error),
            Self::Damaged { .. } | Self::StateLost { .. } => true,
            _ => false,
        }
    }

    /// The damaged file, if known, for a repair to check.
    pub fn suspect(&self) -> Option<&Path> {
        match self {
            Self::Log(OpenLogError::Damaged { file, .. })
            | Self::Damaged { file, .. }
            | Self::StateLost { file, .. } => Some(file),
            _ => None,
        }
    }

    /// Whether the error is transient, such as a full disk or exhausted file handles.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::NoSpace(_)
            | Self::UsedUp { .. }
            | Self::AlreadyOpen { .. }
            | Self::Repairing { .. }
            | Self::InDoubt { .. }
            | Self::Log(OpenLogError::Io { .. } | OpenLogError::AlreadyOpen { .. })
            | Self::Checkpoint(CheckpointError::Io { .. }) => true,
            Self::Log(OpenLogError::Damaged { .. } | OpenLogError::Journal(_))
            | Self::Checkpoint(_)
            | Self::Damaged { .. }
            | Self::StateLost { .. }
            | Self::VoteLost { .. }
            | Self::Contents { .. }
            | Self::Raft { .. }
            | Self::Stopped { .. } => false,
        }
    }
}

/// Whether the error means that the log is damaged, so that a repair from other replicas may help.
pub(crate) fn is_damage(error: &OpenLogError) -> bool {
    match error {
        OpenLogError::Damaged { .. } => true,
        OpenLogError::Io { source, .. } => !segment_log::is_transient(source),
        _ => false,
    }
}

/// Why a group was not removed.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum RemoveGroupError {
    #[error(transparent)]
    Log(#[from] OpenLogError),
    /// The vote cannot be deleted.
    #[error(transparent)]
    Votes(#[from] JournalError),
    #[error("the group at {} is being opened or removed, try again", path.display())]
    Busy { path: PathBuf },
    /// The removal task panicked.
    #[error("removing it has crashed: {0}")]
    Crashed(String),
}

/// Why a proposal was not made. Nothing was written, except for [`ProposeError::Unknown`].
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ProposeError {
    /// This replica does not lead, or has not yet applied an entry of its own term.
    #[error("this replica does not lead the group{}", .leader.map(|l| format!(", replica {l} does")).unwrap_or_default())]
    NotLeader { leader: Option<ReplicaId> },
    #[error("no quorum of the group's replicas answers; try again in a moment")]
    NoQuorum,
    /// The disk is full or nearly so.
    #[error(transparent)]
    NoSpace(#[from] NoSpace),
    #[error(
        "{bytes} bytes are proposed and not yet committed, the limit is {limit}; send more slowly"
    )]
    TooManyUncommitted { bytes: u64, limit: u64 },
    #[error("the group has stopped: {reason}")]
    Stopped { reason: Arc<str> },
    /// The proposal may or may not have been written.
    #[error(
        "the outcome is unknown: leadership was lost or the group stopped while it was being written"
    )]
    Unknown,
}

/// Why the high watermark cannot be confirmed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ReadIndexError {
    #[error("this replica does not lead the group{}", .leader.map(|l| format!(", replica {l} does")).unwrap_or_default())]
    NotLeader { leader: Option<ReplicaId> },
    #[error("no quorum has confirmed that this replica leads: {reason}")]
    NoQuorum { reason: String },
    #[error("the group has stopped: {reason}")]
    Stopped { reason: Arc<str> },
}

/// Why a group's members were not changed by this call.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ReconfigureError {
    #[error("this replica does not lead the group{}", .leader.map(|l| format!(", replica {l} does")).unwrap_or_default())]
    NotLeader { leader: Option<ReplicaId> },
    #[error("the group's members are being changed already, try again soon")]
    Busy,
    #[error("a group without voters can do nothing: name at least one")]
    NoVoters,
    /// Raft rejected the change.
    #[error("the group's members are not changed: {reason}")]
    Refused { reason: String },
    /// The step may or may not be committed: check the members and retry.
    #[error("whether the group's members have changed is unknown: leadership was lost in between")]
    Unknown,
    #[error("the group has stopped: {reason}")]
    Stopped { reason: Arc<str> },
}

/// Why a leadership transfer failed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum TransferError {
    #[error("this replica does not lead the group{}", .leader.map(|l| format!(", replica {l} does")).unwrap_or_default())]
    NotLeader { leader: Option<ReplicaId> },
    #[error("replica {to} does not vote in the group and cannot lead it")]
    NotVoter { to: ReplicaId },
    #[error(
        "replica {to} lacks {lag} entries, more than the {limit} with which it could lead soon"
    )]
    TooFarBehind {
        to: ReplicaId,
        /// The number of entries that the target has not acknowledged.
        lag: u64,
        limit: u64,
    },
    #[error("a leadership transfer is already in progress, try again soon")]
    Busy,
    /// The transfer timed out. This replica restarted its Raft instance and may lead again.
    #[error("replica {to} has not taken over within {} ms", waited.as_millis())]
    Failed { to: ReplicaId, waited: Duration },
    #[error("the group has stopped: {reason}")]
    Stopped { reason: Arc<str> },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_file_handle_left_passes_and_damage_does_not() {
        let path = PathBuf::from("partitions/t/0");
        let no_handle = OpenLogError::Io {
            path: path.clone(),
            source: io::Error::from_raw_os_error(24),
        };
        assert!(OpenGroupError::from(no_handle).is_transient());
        let damaged = OpenLogError::Damaged {
            file: path.clone(),
            byte: 7,
            reason: "a wrong checksum".to_owned(),
            first_missing: LogIndex::ZERO,
            recorded_end: LogIndex::new(1),
        };
        assert!(!OpenGroupError::from(damaged).is_transient());
        let checkpoint = CheckpointError::Damaged {
            file: path,
            reason: "a wrong checksum".to_owned(),
        };
        assert!(!OpenGroupError::from(checkpoint).is_transient());
    }
}
