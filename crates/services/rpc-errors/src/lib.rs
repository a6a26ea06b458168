//! Converts the errors that services and protocols both return to [`rpc::v1::Error`].
//!
//! The schema registry and transforms report their errors in that form, so these conversions lie below them. The errors
//! that only gRPC's handlers meet, such as those of partitions and groups, are converted in `grpc-api/failure.rs`.

mod caller;
mod change;
mod metadata_refusal;
mod queue;

pub use caller::{denied, login_failure};
pub use change::change;
pub use metadata_refusal::access;
pub use queue::{queue, topology};
