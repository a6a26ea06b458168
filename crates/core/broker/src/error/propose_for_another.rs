//! The error of proposing a command that another broker has encoded.

use metadata::DecodeError;
use thiserror::Error;

use super::ChangeError;

/// Why another broker's command has no answer.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ProposeForAnotherError {
    /// The command cannot be decoded; nothing has changed.
    #[error("malformed command from another broker: {0}")]
    Malformed(#[from] DecodeError),
    /// The metadata group did not accept the command, or the outcome is unknown.
    #[error(transparent)]
    Change(#[from] ChangeError),
}
