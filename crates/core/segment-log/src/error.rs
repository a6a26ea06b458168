//! Error types, one per operation.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{LogIndex, Offset, Term};
use rustix::io::Errno;
use thiserror::Error;

use crate::journal::JournalError;

/// The advice that error messages give for damage that stops a broker.
pub const REPAIR_ADVICE: &str = "stop the broker and run `strand log repair --data DIR`, which keeps all that can be kept and names what is lost";

/// A write or sync failed.
#[derive(Clone, Debug, Error)]
#[error("{}: {reason}; {}", file.display(), self.remedy())]
pub struct SyncFailed {
    /// The file, relative to the data directory.
    pub file: PathBuf,
    /// The underlying I/O error.
    pub reason: Arc<io::Error>,
    /// Whether the log refuses all writes until the process restarts. Otherwise (a full disk, no file handles) nothing
    /// is lost and the write is retried.
    pub is_final: bool,
}

impl SyncFailed {
    /// A final failure: the state on disk is unknown.
    pub(crate) fn fatal(file: &Path, error: io::Error) -> Self {
        Self {
            file: file.to_owned(),
            reason: Arc::new(error),
            is_final: true,
        }
    }

    /// A failed write, retryable if the cause is transient. Never use it for a data sync.
    pub(crate) fn of_write(file: &Path, error: io::Error) -> Self {
        Self {
            is_final: !is_transient(&error),
            ..Self::fatal(file, error)
        }
    }

    /// A failed directory sync. Retryable only if no file handle was available, so that the sync never started.
    pub(crate) fn of_directory_sync(directory: &Path, error: io::Error) -> Self {
        Self {
            is_final: !lacks_handle(&error),
            ..Self::fatal(directory, error)
        }
    }

    fn remedy(&self) -> &'static str {
        if self.is_final {
            "unsynced entries are not acknowledged, restart the broker once the disk is healthy"
        } else {
            "nothing is lost, writing resumes once space and file handles are available"
        }
    }
}

/// Whether an error is transient: an interrupted call, or exhausted space, quota, file handles or memory.
pub fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{Interrupted, OutOfMemory, QuotaExceeded, StorageFull};
    let kind = error.kind();
    lacks_handle(error)
        || matches!(
            kind,
            StorageFull | QuotaExceeded | OutOfMemory | Interrupted
        )
}

/// Whether an error is `EMFILE` or `ENFILE`.
pub(crate) fn lacks_handle(error: &io::Error) -> bool {
    let number = Errno::from_io_error(error);
    matches!(number, Some(Errno::MFILE | Errno::NFILE))
}

/// Why a data directory cannot be opened.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum OpenError {
    /// A journal is damaged or unreadable.
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("the data directory cannot be opened: {0}")]
    Io(#[from] io::Error),
}

/// Why a log cannot be opened.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum OpenLogError {
    /// Data below the durable end is damaged. Nothing was changed.
    #[error("{} is damaged at byte {byte}: {reason}; the entries from {first_missing} below {recorded_end} were durable and must be copied from a replica; without one, {REPAIR_ADVICE}", file.display())]
    Damaged {
        /// The file, relative to the data directory.
        file: PathBuf,
        /// Position of the first bad byte range.
        byte: u64,
        reason: String,
        /// The first entry that cannot be read.
        first_missing: LogIndex,
        /// End index of the entries known to be durable (exclusive).
        recorded_end: LogIndex,
    },
    #[error("{} is open already", path.display())]
    AlreadyOpen { path: PathBuf },
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("{} cannot be opened: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
}

/// Why an append fails. None of its entries is kept.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum AppendError {
    #[error("the log ends at index {end}, the entries start at {first}")]
    WrongIndex { end: LogIndex, first: LogIndex },
    #[error("entry {index} must have the base offset {expected}, it has {found}")]
    WrongOffset {
        index: LogIndex,
        expected: Offset,
        found: Offset,
    },
    /// Terms must not decrease, and every batch must be stamped with one.
    #[error("entry {index} must have a term of {least} or later, it has {found:?}")]
    WrongTerm {
        index: LogIndex,
        /// The last entry's term.
        least: Term,
        found: Option<Term>,
    },
    /// A write or sync has failed.
    #[error(transparent)]
    Failed(#[from] SyncFailed),
}

/// Why a read by log index fails. Racing with truncation or purge is no error.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error)]
pub enum ReadLogError {
    #[error("{} is damaged at byte {byte}: {reason}", file.display())]
    Damaged {
        /// The segment file, relative to the data directory.
        file: PathBuf,
        byte: u64,
        reason: String,
    },
    #[error("{} cannot be read: {source}", file.display())]
    Io {
        /// The segment file, relative to the data directory.
        file: PathBuf,
        source: Arc<io::Error>,
    },
}

impl ReadLogError {
    /// Whether the error is transient, such as running out of file handles, so that the read can be retried.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Damaged { .. } => false,
            Self::Io { source, .. } => is_transient(source),
        }
    }
}

/// Why a read by offset fails.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error)]
pub enum ReadFromError {
    #[error("offset {wanted} is below the log start {log_start}; read from there")]
    BelowLogStart { wanted: Offset, log_start: Offset },
    #[error("offset {wanted} is above the log end {end}; read from there")]
    AboveEnd { wanted: Offset, end: Offset },
    /// This replica has not compacted up to the barrier yet, so it may still hold values whose tombstones are about to
    /// be removed.
    #[error("offsets below {barrier} are still being compacted here; try again")]
    NotCleaned { barrier: Offset },
    /// Stored data is damaged or unreadable.
    #[error(transparent)]
    Stored(#[from] ReadLogError),
}

/// Why a truncation fails.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum TruncateError {
    /// Purged entries are committed and cannot be truncated.
    #[error("the log cannot be cut after {wanted:?}: it is purged below {first}")]
    BelowPurge {
        wanted: Option<LogIndex>,
        first: LogIndex,
    },
    /// The truncation point could not be located.
    #[error(transparent)]
    Read(#[from] ReadLogError),
    /// A write or sync has failed.
    #[error(transparent)]
    Failed(#[from] SyncFailed),
}

/// Why a purge fails.
#[derive(Debug, Error)]
pub enum PurgeError {
    /// A write or sync has failed.
    #[error(transparent)]
    Failed(#[from] SyncFailed),
}

/// Why a checkpoint or snapshot is not written or read.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum CheckpointError {
    #[error("no segment begins at index {at}")]
    NoSuchBase { at: LogIndex },
    /// The log has failed or was released.
    #[error(transparent)]
    Stopped(#[from] SyncFailed),
    #[error("{} is damaged: {reason}", file.display())]
    Damaged {
        /// The file, relative to the data directory.
        file: PathBuf,
        reason: String,
    },
    #[error("{}: {source}", file.display())]
    Io {
        /// The file, relative to the data directory.
        file: PathBuf,
        source: io::Error,
    },
}

impl CheckpointError {
    /// Whether the file is lost: damaged or permanently unreadable.
    pub fn is_loss(&self) -> bool {
        match self {
            Self::Damaged { .. } => true,
            Self::Io { source, .. } => !is_transient(source),
            Self::NoSuchBase { .. } | Self::Stopped(_) => false,
        }
    }
}
