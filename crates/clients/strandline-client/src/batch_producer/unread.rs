//! Keeps the errors that no delivery has returned, so that closing a producer reports them.

use std::sync::{Arc, OnceLock};

use super::error::ProduceError;

/// A producer's first error whose delivery was dropped unread. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct FirstUnreadError(Arc<OnceLock<ProduceError>>);

impl FirstUnreadError {
    /// Prepares an error for its delivery.
    pub(crate) fn track(&self, error: ProduceError) -> ErrorInTransit {
        ErrorInTransit {
            error: Some(error),
            unread: self.clone(),
        }
    }

    /// Fails with the first unread error, if there is one.
    pub(crate) fn check(&self) -> Result<(), ProduceError> {
        self.0.get().cloned().map_or(Ok(()), Err)
    }
}

/// An error on its way to a delivery. The delivery may be dropped before or after the error arrives, so the error
/// reports itself when it is dropped unread.
#[derive(Debug)]
pub(crate) struct ErrorInTransit {
    error: Option<ProduceError>,
    unread: FirstUnreadError,
}

impl ErrorInTransit {
    pub(crate) fn read(mut self) -> ProduceError {
        self.error.take().unwrap_or(ProduceError::Abandoned)
    }
}

impl Drop for ErrorInTransit {
    fn drop(&mut self) {
        if let Some(error) = self.error.take() {
            self.unread.0.get_or_init(|| error);
        }
    }
}
