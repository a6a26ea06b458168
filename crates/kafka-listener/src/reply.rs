//! What a request is answered with.

use std::time::Duration;

use kafka_wire::Writer;

use crate::handlers::produce::Produced;
use crate::send::{Files, Kept};

/// What a request is answered with.
pub(crate) enum Reply {
    /// A response.
    Ready(Writer),
    /// A response with batches.
    Fetched(Fetched),
    /// A response, once the batches are written; none where the client waits for none.
    Produced(Box<Produced>),
}

/// A response with batches.
pub(crate) struct Fetched {
    pub(crate) body: Writer,
    /// Where batches stand in files.
    pub(crate) files: Files,
    pub(crate) kept: Kept,
    /// How long it is held back: it has nothing, and its request could not wait.
    pub(crate) delay: Duration,
}
