//! A broker's default ports, on which the broker, its clients and `strand dev` must agree.

/// The gRPC API.
pub const GRPC: u16 = 7700;

/// [`GRPC`] on loopback: where a client connects if it is given no address.
pub const GRPC_ON_LOOPBACK: &str = "127.0.0.1:7700";

/// Other brokers.
pub const PEER: u16 = 7701;

/// The console, metrics and health checks.
pub const HTTP: u16 = 7702;

/// Kafka's protocol.
pub const KAFKA: u16 = 9092;

/// AMQP 0-9-1.
pub const AMQP: u16 = 5672;

/// RabbitMQ's management HTTP API.
pub const MANAGEMENT: u16 = 15672;

/// The schema registry's REST API.
pub const REGISTRY: u16 = 8081;
