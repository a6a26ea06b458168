//! The messages between brokers, and gRPC's [`framing`], which the public API's bulk calls use too.
//!
//! This crate does not know the public API, so a change of that does not recompile replication or the broker.

pub mod framing;

/// The broker-to-broker protocol, package `strandline.internal.v1`: messages only.
pub mod internal {
    tonic::include_proto!("strandline.internal.v1");
}
