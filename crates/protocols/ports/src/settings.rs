//! The broker's settings that the ports enforce.

/// The limits of the gRPC, Kafka and AMQP ports. Each field is the broker setting of the same name.
#[derive(Clone, Copy, Debug)]
pub struct PortSettings {
    /// Maximum number of open connections of each protocol.
    pub connections_max: u64,
    /// Whether plaintext clients are refused.
    pub require_tls: bool,
    /// Maximum number of open gRPC calls of all connections together.
    pub calls_max: u64,
    /// Maximum number of open gRPC calls of one connection.
    pub streams_per_connection_max: u32,
    /// Maximum size of an incoming gRPC message.
    pub message_bytes_max: u64,
    /// Memory for incoming gRPC messages and HTTP/2 flow-control windows together.
    pub request_bytes_max: u64,
}
