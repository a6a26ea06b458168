//! The error of a request for a producer id.

use thiserror::Error;

use super::ChangeError;

/// Why no producer id is issued.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("no producer id is issued: {0}")]
pub struct InitProducerError(#[from] pub ChangeError);
