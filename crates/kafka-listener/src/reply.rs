//! The result of a handler.

use std::time::Duration;

use kafka_wire::Writer;

use crate::handlers::produce::Produced;
use crate::send::{Files, Kept};

pub(crate) enum Reply {
    /// An encoded response.
    Ready(Writer),
    Fetched(Fetched),
    /// A response that waits for produce results. Not sent for `acks=0`.
    Produced(Box<Produced>),
}

/// A response with batches.
pub(crate) struct Fetched {
    pub(crate) body: Writer,
    /// The file locations of the batches.
    pub(crate) files: Files,
    pub(crate) kept: Kept,
    /// Delays an empty response whose request had no memory to wait.
    pub(crate) delay: Duration,
}
