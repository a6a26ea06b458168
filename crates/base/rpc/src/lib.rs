//! The gRPC API: generated types and checked conversions to the [`model`].
//!
//! `proto/strandline/v1` documents every field. This crate has no server or client logic. [`Reason`] lists every error
//! reason; `v1::Error` carries one with its metadata, inside a response or as a status.

pub mod access;
pub mod codec;
mod enums;
mod error;
mod fields;
pub mod http_gate;
pub mod local;
mod positions;
mod reason;
mod records;
mod unary;

pub use error::DOMAIN;
pub use fields::{InvalidField, bytes, millis, offset, partition, producer_stamp, timestamp};
pub use positions::{by_topic, wire_offset, wire_partition, wire_producer};
pub use reason::{ExitClass, Reason, Retry};
pub use records::{encode, may_be_framed};

/// The public API, package `strandline.v1`: messages, clients, servers.
pub mod v1 {
    tonic::include_proto!("strandline.v1");
}

/// The descriptors of every file of the API, encoded, with comments: what the reflection service shows.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
