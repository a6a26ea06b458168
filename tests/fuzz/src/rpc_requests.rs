//! A client's bytes as the requests of `Producer`, `Consumer`, `Topic` and `Cluster`, checked as their services do.

/// The broker's default.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// One input.
pub fn run(data: &[u8]) {
    grpc_admin::fuzzing::every_request(data, MESSAGE_BYTES_MAX);
}
