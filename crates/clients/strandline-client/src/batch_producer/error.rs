//! Producer errors.

use std::time::Duration;

use model::batch::BuildError;
use rpc::{Reason, v1};
use thiserror::Error;

use crate::call_error::CallError;
use crate::refusal::Refusal;

/// Why a batch was not acknowledged.
#[derive(Clone, Debug, Error)]
pub enum ProduceError {
    /// The broker refused it. Nothing of it was written.
    #[error(transparent)]
    Refused(Refusal),
    /// It was not sent in time. Nothing of it was written.
    #[error("the batch could not be sent within {timeout:?}: {cause}")]
    NotSent {
        /// The delivery timeout.
        timeout: Duration,
        /// The last error.
        cause: CallError,
    },
    /// The batch was sent, but no result was received. It may have been written, or may still be.
    #[error(
        "it is unknown whether the batch was written: {cause}; read the end of the topic before sending it again"
    )]
    OutcomeUnknown {
        /// Why there is no result.
        cause: String,
        /// The broker's error, if it sent one.
        refusal: Option<Refusal>,
    },
    /// An earlier batch of the same partition failed and the producer stops at failures. Nothing of this one was
    /// written.
    #[error("an earlier batch was not written")]
    BehindFailed,
    /// Batches with unknown outcomes exhausted the producer's epochs. Nothing of this one was written.
    #[error("the producer has used up its epochs for this partition: make a new producer")]
    UsedUp,
    /// The producer was dropped or its runtime ended. It may have been written or not.
    #[error("the producer ended before the batch had its result")]
    Abandoned,
}

impl ProduceError {
    pub(super) fn unknown(cause: impl Into<String>) -> Self {
        Self::OutcomeUnknown {
            cause: cause.into(),
            refusal: None,
        }
    }

    /// The error for a batch that was certainly not written within `timeout`.
    pub(crate) fn not_written(cause: CallError, timeout: Duration) -> Self {
        match cause {
            CallError::Refused(refusal) => Self::Refused(refusal),
            cause => Self::NotSent { timeout, cause },
        }
    }

    /// Refuses records that do not fit in a batch, as the broker would.
    pub(crate) fn unbuildable(error: &BuildError) -> Self {
        let error = v1::Error::new(Reason::BatchTooLarge, error.to_string());
        Self::Refused(Refusal::from(error))
    }

    /// Whether nothing of the batch was or will be written.
    pub fn certainly_not_written(&self) -> bool {
        matches!(
            self,
            Self::Refused(_) | Self::NotSent { .. } | Self::BehindFailed | Self::UsedUp
        )
    }
}

impl From<Refusal> for ProduceError {
    fn from(refusal: Refusal) -> Self {
        if refusal.outcome_is_unknown() {
            Self::OutcomeUnknown {
                cause: refusal.message.clone(),
                refusal: Some(refusal),
            }
        } else {
            Self::Refused(refusal)
        }
    }
}
