//! Disk operations that openraft awaits. Every error is fatal to it, so transient ones, such as a full disk, are
//! retried.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use segment_log::{
    CheckpointError, JournalError, PurgeError, ReadLogError, SyncFailed, TruncateError,
};
use thiserror::Error;

use super::shared::{GroupShared, blocking};

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Error)]
pub(crate) enum PersistFailure {
    /// Nothing is lost; the operation can be retried.
    #[error(transparent)]
    Transient(io::Error),
    #[error(transparent)]
    Final(io::Error),
}

/// Retries `act` on a blocking thread until it succeeds, fails permanently, or the group stops.
pub(crate) async fn persist(
    shared: &Arc<GroupShared>,
    act: impl Fn(&GroupShared) -> Result<(), PersistFailure> + Clone + Send + 'static,
) -> io::Result<()> {
    loop {
        let shared_there = shared.clone();
        let act = act.clone();
        let outcome = blocking(move || Ok(act(&shared_there))).await?;
        match outcome {
            Ok(()) => return Ok(()),
            Err(PersistFailure::Final(error)) => return Err(error),
            Err(PersistFailure::Transient(error)) if shared.is_stopping() => return Err(error),
            Err(PersistFailure::Transient(error)) => {
                tracing::warn!(log = %shared.log.path().display(), %error, "disk operation failed, retrying in 100 ms");
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

impl PersistFailure {
    fn of(error: impl std::error::Error + Send + Sync + 'static, is_transient: bool) -> Self {
        let error = io::Error::other(error);
        match is_transient {
            true => Self::Transient(error),
            false => Self::Final(error),
        }
    }
}

impl From<SyncFailed> for PersistFailure {
    fn from(failed: SyncFailed) -> Self {
        let is_transient = !failed.is_final;
        Self::of(failed, is_transient)
    }
}

impl From<ReadLogError> for PersistFailure {
    fn from(error: ReadLogError) -> Self {
        let is_transient = error.is_transient();
        Self::of(error, is_transient)
    }
}

impl From<JournalError> for PersistFailure {
    fn from(error: JournalError) -> Self {
        match error {
            JournalError::Failed(failed) => failed.into(),
            error => Self::of(error, false),
        }
    }
}

impl From<CheckpointError> for PersistFailure {
    fn from(error: CheckpointError) -> Self {
        match error {
            CheckpointError::Stopped(failed) => failed.into(),
            CheckpointError::Io { ref source, .. } => {
                let is_transient = segment_log::is_transient(source);
                Self::of(error, is_transient)
            }
            error => Self::of(error, false),
        }
    }
}

impl From<PurgeError> for PersistFailure {
    fn from(error: PurgeError) -> Self {
        match error {
            PurgeError::Failed(failed) => failed.into(),
        }
    }
}

impl From<TruncateError> for PersistFailure {
    fn from(error: TruncateError) -> Self {
        match error {
            TruncateError::Failed(failed) => failed.into(),
            TruncateError::Read(error) => error.into(),
            error @ TruncateError::BelowPurge { .. } => Self::of(error, false),
        }
    }
}

impl From<io::Error> for PersistFailure {
    fn from(error: io::Error) -> Self {
        Self::Final(error)
    }
}

impl From<PersistFailure> for io::Error {
    fn from(failure: PersistFailure) -> Self {
        let (PersistFailure::Transient(error) | PersistFailure::Final(error)) = failure;
        error
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_file_handle_left_passes_wherever_it_is_met_and_damage_does_not() {
        let file = std::path::PathBuf::from("partitions/t/0");
        let no_handle = || io::Error::from_raw_os_error(24);
        let unread = || ReadLogError::Io {
            file: file.clone(),
            source: Arc::new(no_handle()),
        };
        let not_stored = CheckpointError::Io {
            file: file.clone(),
            source: no_handle(),
        };
        let transient = [
            PersistFailure::from(unread()),
            PersistFailure::from(TruncateError::Read(unread())),
            PersistFailure::from(not_stored),
        ];
        for failure in transient {
            assert!(
                matches!(failure, PersistFailure::Transient(_)),
                "{failure:?}"
            );
        }
        let damaged = ReadLogError::Damaged {
            file,
            byte: 7,
            reason: "a wrong checksum".to_owned(),
        };
        let failure = PersistFailure::from(TruncateError::Read(damaged));
        assert!(matches!(failure, PersistFailure::Final(_)), "{failure:?}");
    }
}
