//! Decoding and encoding errors.

use thiserror::Error;

/// Why a message cannot be decoded.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum ReadError {
    #[error("{needed} bytes are needed, {left} are left")]
    Truncated { needed: usize, left: usize },
    #[error("{left} bytes are left after the last field")]
    Trailing { left: usize },
    /// A list declares more elements than there are bytes left.
    #[error("a list of {count} elements cannot fit in {left} bytes")]
    Count { count: usize, left: usize },
    /// The message's lists exceed the reader's memory limit.
    #[error("a list of {count} elements exceeds the memory limit for this message")]
    Memory { count: usize },
    /// A length below -1, which means null.
    #[error("invalid length {0}")]
    Length(i64),
    #[error("a non-nullable field is null")]
    Null,
    #[error("a length takes more than five bytes")]
    Varint,
    #[error("a string is not UTF-8")]
    Text,
}

/// A string or list is too long to encode.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("a string or list of length {length} is too long for this version; the limit is {limit}")]
pub struct WriteError {
    pub length: usize,
    pub limit: usize,
}
