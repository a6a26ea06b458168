//! Minimal gRPC, Kafka, AMQP, NATS and HTTP clients. The gRPC client writes encoded messages directly into HTTP/2 frames.
//!
//! The load generator shares the processors with the server, so a message is encoded once and sent many times.

mod amqp;
mod connection;
mod kafka;
mod message;
mod nats;
mod socket;
mod tls;
mod web;

pub(crate) use amqp::{AmqpConnection, CHANNEL};
pub(crate) use connection::{Connection, Requests, Responses};
pub(crate) use kafka::{KafkaConnection, kafka_frame};
pub(crate) use message::frame;
pub(crate) use nats::NatsConnection;
pub(crate) use socket::{SILENCE_MAX, Socket};
pub(crate) use tls::{Route, client_config};
pub(crate) use web::{WebConnection, timed_page};
