//! Transforms: jq programs that brokers apply to each record of a topic, exactly once. `grpc-admin` serves them.
//!
//! ```text
//! put, control ─▶ the catalog ─▶ supervisor ─▶ lane: read ─ worker ─ one transaction of outputs, errors and offsets
//! ```
//! Lane `i` of `L` takes the source's partitions `p` with `p mod L = i`, and runs where partition `i` is led. So there is no
//! membership and no rebalance: a new leader takes the lane's transactional id, which fences the old one.
//!
//! Reasons of failed records quote them. They go to the error topic and to previews, never to a log, a metric or a finding.

mod control;
mod definition;
mod describe;
mod errors;
mod guard;
mod lane;
mod lineage;
mod links;
mod memory;
mod preview;
mod progress;
mod put;
mod route;
mod run;
mod scan;
mod service;
mod spec;
mod status;
mod supervisor;
mod writers;

pub use lineage::{CopyKind, TransformCopies};
pub use put::ChangeAccounting;
pub use service::TransformService;
pub use status::TransformStats;

type TransformResult<T> = Result<T, rpc::v1::Error>;

/// An error that may pass.
fn unavailable(reason: impl ToString) -> rpc::v1::Error {
    rpc::v1::Error::new(rpc::Reason::NotReady, reason.to_string())
}
