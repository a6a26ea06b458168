//! Kafka's requests and responses as typed messages, without I/O.
//!
//! ```text
//! frame    i32 bytes, then a header and a message
//! request  i16 API, i16 version, i32 correlation id, client id, [tags], then the request's fields
//! response i32 correlation id, [tags], then the response's fields
//! ```
//! [`messages`] declares each message once: its fields in wire order, and the versions that have them. A field's type
//! and the version determine its encoding. *Flexible* versions (KIP-482) use compact lengths and may end with tagged
//! fields; unknown tags are skipped.
//!
//! The decoder checks each length against the remaining bytes before allocating, and record batches are slices of the
//! input. Lists may take about 24 times their wire size in memory, so a listener should allow large requests only if
//! they carry records.
//!
//! `None` is written as null in every version, even where Kafka's guide forbids null for that field. Source:
//! <https://kafka.apache.org/protocol>.

mod api;
mod error;
mod error_code;
mod frame;
mod header;
mod message;
pub mod messages;
mod primitives;
mod reader;
#[cfg(test)]
mod tests;
mod wire;
mod writer;

pub use api::{Api, ApiRequest, Visitor};
pub use error::{ReadError, WriteError};
pub use error_code::ErrorCode;
pub use frame::{request_frame, response_frame};
pub use header::RequestHeader;
pub use primitives::{ChunkedBytes, SecretBytes};
pub use reader::WireReader;
pub use wire::{Form, Wire};
pub use writer::WireWriter;
