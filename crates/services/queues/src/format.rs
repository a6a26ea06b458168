//! The bytes of commands, outcomes and snapshots.
//!
//! ```text
//! ┌─────────────┬───────────────────────────────────────────┐
//! │ version: u8 │ the value in postcard, to the last byte   │
//! └─────────────┴───────────────────────────────────────────┘
//! ```
//!
//! Postcard writes fields and variants by position, so the order of declarations in this crate is part of the format.
//! `engine/snapshot.rs` lists the fields of a snapshot. The version is 1, but 2 in a paced command and 3 in a snapshot.
//! Snapshots of versions 1 and 2 are read.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

use crate::{ActionOutcome, QueueCommand};

pub(crate) const VERSION: u8 = 1;
pub(crate) const VERSION_PACED: u8 = 2;
pub(crate) const VERSION_MARKED: u8 = 3;

/// Why bytes are not a command or a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum QueueFormatError {
    /// A newer broker wrote them.
    #[error(
        "queue data has format {found}, but this broker reads only up to {VERSION_MARKED}: upgrade it"
    )]
    UnknownVersion {
        /// The first byte.
        found: u8,
    },
    /// They are truncated or damaged.
    #[error("malformed queue data: {0}")]
    Malformed(postcard::Error),
    /// They continue after the value.
    #[error("malformed queue data: {count} bytes follow its end")]
    TrailingBytes {
        /// The number of extra bytes.
        count: usize,
    },
    /// They describe a state that no commands can produce.
    #[error("queue state breaks an invariant: {invariant}")]
    Inconsistent {
        /// What should hold.
        invariant: &'static str,
    },
}

impl QueueCommand {
    /// The payload of a log entry.
    pub fn encode(&self) -> Bytes {
        match self.is_paced {
            true => encode(VERSION_PACED, self),
            false => encode(VERSION, self),
        }
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, QueueFormatError> {
        Ok(Self {
            is_paced: bytes.first() == Some(&VERSION_PACED),
            ..decode(bytes)?
        })
    }
}

impl ActionOutcome {
    /// The response to a proposal.
    pub fn encode(self) -> Bytes {
        encode(VERSION, &self)
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        decode(bytes).ok()
    }
}

pub(crate) fn encode(version: u8, value: &impl Serialize) -> Bytes {
    // Postcard fails only on a full buffer or a list of unknown length. Neither occurs here, and no bytes never decode.
    let bytes = postcard::to_extend(value, vec![version]);
    bytes.unwrap_or_default().into()
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, QueueFormatError> {
    let truncated = QueueFormatError::Malformed(postcard::Error::DeserializeUnexpectedEnd);
    let (&found, body) = bytes.split_first().ok_or(truncated)?;
    if !(VERSION..=VERSION_MARKED).contains(&found) {
        return Err(QueueFormatError::UnknownVersion { found });
    }
    match postcard::take_from_bytes(body).map_err(QueueFormatError::Malformed)? {
        (value, []) => Ok(value),
        (_, rest) => Err(QueueFormatError::TrailingBytes { count: rest.len() }),
    }
}
