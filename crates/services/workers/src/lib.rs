//! Runs users' programs and reads their schemas in child processes, which the kernel bounds.
//!
//! ```text
//! broker   pool ── one thread and one child per worker
//!            │  job ▶          ◀ questions about schemas, the output
//! worker   serve ── jobs ── transform ── jq
//!            └ watchdog: ends the process when a record has used its CPU time
//! ```
//! No embedded language bounds memory, and a broker aborts on a panic. A worker has no credentials and no connection but
//! the one to its broker. It contains faults, and is no barrier against native code.

mod child;
mod context;
mod jobs;
mod jq;
mod plan;
mod pool;
mod protocol;
mod serve;
mod transform;
mod turns;

pub use formats::framing::{RecordPart, SchemaTag};
pub use formats::{Misfit, SchemaSource};
pub use plan::*;
pub use pool::{WorkerError, WorkerPool, WorkerSettings};
pub use protocol::{
    DerivedLookup, KnownSchema, PlainRecord, RecordView, SchemaDirectory, WorkerDeath,
};
pub use serve::{WORKER_COMMAND, serve};
