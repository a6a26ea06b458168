//! Limits that more than one crate must agree on.

/// The largest batch that can be configured (`max.message.bytes`), in bytes: 64 MiB.
pub const BATCH_BYTES_LIMIT: u64 = 64 << 20;

/// The default of `max.message.bytes`: a batch with its header, in bytes (Kafka's 1,048,588).
pub const BATCH_BYTES_DEFAULT: u64 = 1_048_588;

/// The default limit of one gRPC message, in bytes: 16 MiB.
pub const GRPC_MESSAGE_BYTES_DEFAULT: u64 = 16 << 20;

/// The maximum decompressed size of a batch, in bytes: 64 MiB.
pub const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// A group is behind if its oldest unread record is older than this, in seconds.
pub const BEHIND_SECONDS: f64 = 60.0;

/// A disk is nearly full if more than this share of it is used.
pub const NEARLY_FULL: f64 = 0.85;
