//! The gRPC clients with which pages call the broker's services, as the visitor.

pub(crate) use rpc::local::LocalApi as VisitorApi;

/// The deadline of a call that reads, as a `grpc-timeout`.
pub(crate) const READ_TIMEOUT: &str = "5S";
/// The deadline of a call that changes something.
pub(crate) const CHANGE_TIMEOUT: &str = "30S";
