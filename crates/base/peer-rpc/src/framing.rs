//! gRPC's framing: length-prefixed messages in the data of an HTTP/2 stream.
//!
//! ```text
//! 0  u8   1: compressed
//! 1  u32  length, big-endian
//! 5  the message
//! ```
//! Source: "gRPC over HTTP2", Length-Prefixed-Message.
//!
//! tonic copies every message into a buffer. Here a large incoming message is a slice of the received data, and large
//! outgoing fields are not copied. This module does not depend on any service or message type.

mod body;
mod parser;
mod writer;

use std::collections::VecDeque;

use bytes::Bytes;

pub use body::{IncomingMessages, ReceiveError, request_body, response};
pub use parser::{BadMessage, MessageBounds, MessageParser, Prefix};
pub use writer::{MessageWriter, field_bytes};

/// Length-prefixed messages, split into buffers around each large field.
pub type Pieces = VecDeque<Bytes>;

/// The compressed flag and the length.
const PREFIX_BYTES: usize = 5;

/// Data up to this size is copied. When sending, a separate HTTP/2 frame would cost more; when receiving, a slice would
/// keep the whole buffer alive.
const COPIED_BYTES_MAX: usize = 4 << 10;
