//! Minimal gRPC and Kafka clients. The gRPC client writes encoded messages directly into HTTP/2 frames.
//!
//! The load generator shares the processors with the server, so a message is encoded once and sent many times.

mod connection;
mod kafka;
mod message;
mod tls;

pub(crate) use connection::{Connection, Requests, Responses};
pub(crate) use kafka::{KafkaConnection, kafka_frame};
pub(crate) use message::frame;
pub(crate) use tls::{Route, client_config};
