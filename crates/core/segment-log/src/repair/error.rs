//! Errors of a log repair.

use std::io;
use std::path::PathBuf;

use model::{LogIndex, Offset, Term};
use thiserror::Error;

use crate::error::is_transient;
use crate::journal::JournalError;

/// Why a damaged log cannot be surveyed or changed.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum RepairError {
    /// The log is open or already under repair.
    #[error("{} is open: a log must be closed for repair", path.display())]
    Open { path: PathBuf },
    /// The log's files contradict each other.
    #[error("{}: {reason}; keep the directory and replace this replica", file.display())]
    Contradiction {
        /// The file, relative to the data directory.
        file: PathBuf,
        reason: String,
    },
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("{}: {source}", file.display())]
    Io {
        /// The file or directory, relative to the data directory.
        file: PathBuf,
        source: io::Error,
    },
}

impl RepairError {
    /// Whether the error is transient, such as a full disk or running out of file handles.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Io { source, .. } if is_transient(source))
    }
}

/// Why a copied entry is rejected. The entries before it were accepted.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum FillError {
    #[error("no missing range begins at entry {first}")]
    NotMissing { first: LogIndex },
    /// The copy's checksum does not match.
    #[error("the copy of entry {index} is invalid: {reason}")]
    Unsound { index: LogIndex, reason: String },
    /// The copy's term differs from the local entry's.
    #[error("entry {index} was of term {expected:?} here, the copy is of term {found:?}")]
    OtherTerm {
        index: LogIndex,
        /// The term according to the term table.
        expected: Option<Term>,
        found: Option<Term>,
    },
    #[error("entry {index} must begin at offset {expected}, the copy begins at {found}")]
    WrongOffset {
        index: LogIndex,
        /// The end offset of the previous entry.
        expected: Offset,
        found: Offset,
    },
    /// The copies do not end where the undamaged entries resume.
    #[error("the copies end at offset {found}, entry {index} begins at {expected}")]
    DoesNotMeet {
        /// The first undamaged entry after the missing range.
        index: LogIndex,
        /// The base offset of that entry.
        expected: Offset,
        /// The end offset of the copies.
        found: Offset,
    },
    /// The repair itself failed.
    #[error(transparent)]
    Repair(#[from] RepairError),
}
