//! Moves the messages of another AMQP broker's queues into the queues of the same names here.
//!
//! ```text
//! plan ─▶ schedule: a few connections take turns at the queues ─▶ turn: consume, store, acknowledge ─▶ connection
//! ```
//! It is a client of both brokers and keeps no state. A message is acknowledged at the source only after a quorum here has
//! it, so whatever is killed, at most the prefetched messages are repeated.

mod address;
mod connection;
mod error;
mod plan;
mod schedule;
mod turn;

pub use address::SourceAddress;
pub use error::QueueImportError;
pub use plan::{ImportedQueue, QueueImport, QueueImportSettings, QueueImportState};
