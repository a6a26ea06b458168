//! Decoding errors.

use model::TopicId;
use thiserror::Error;

use crate::config::ConfigError;

/// Why a command, answer or snapshot cannot be decoded. `at` is a byte offset in the message: the start of the item for
/// a wrong type or length, its end for a bad value or key.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum DecodeError {
    #[error(
        "the bytes do not begin with `SM{wanted}`: this is another kind of message, or damaged"
    )]
    NotThisKind { wanted: char },
    #[error("the message is of format version {found}, this broker reads {known}; upgrade it")]
    OtherVersion { found: u8, known: u8 },
    #[error("at byte {at}, {wanted} bytes are missing: the message is truncated")]
    Truncated {
        at: u64,
        /// Number of missing bytes.
        wanted: u64,
    },
    #[error("at byte {at}, {bytes} bytes follow the end of the message")]
    TrailingBytes { at: u64, bytes: u64 },
    #[error("at byte {at}, an item of type `{wanted}` is expected, byte {found:#04x} found")]
    WrongType { at: u64, wanted: char, found: u8 },
    #[error("at byte {at}, a length of {found} exceeds the limit of {limit}")]
    TooLong { at: u64, found: u64, limit: u64 },
    #[error("at byte {at}, a length of {wanted} is expected, {found} found")]
    WrongLength { at: u64, wanted: u64, found: u64 },
    #[error("before byte {at}, {found} is not a {what}")]
    BadNumber {
        at: u64,
        what: &'static str,
        found: u64,
    },
    #[error("before byte {at}, the text is not {what}")]
    BadText { at: u64, what: &'static str },
    #[error("before byte {at}, the keys of a map are not in ascending order")]
    KeysNotAscending { at: u64 },
    /// A topic whose configs this broker does not accept.
    #[error("topic {topic}: {error}; this broker is older or newer than the one that stored it")]
    Config { topic: TopicId, error: ConfigError },
    #[error("inconsistent metadata, violated invariant: {invariant}")]
    Inconsistent { invariant: &'static str },
}
