//! The ports that clients connect to: accepting, TLS, the limits on connections and calls, and the recorder of metrics.
//!
//! ```text
//! connections ── a slot for each connection of a port
//!   ├─ grpc          tracked_stream ──▶ tonic's server ──▶ grpc-api
//!   ├─ client_port   kafka, amqp ──▶ kafka-listener, amqp-listener
//!   └─ http          tracked_stream ──▶ the HTTP routes of `server`
//! admin_socket ── tonic's server without those limits
//! recorder ── the counters, gauges and histograms that requests update
//! ```
//! Every request passes through this crate, so a release build optimises it for speed, unlike `server`. Generic code and
//! the body of an `async fn` are compiled in the crate that uses them. The functions that serve gRPC, Kafka and AMQP are
//! therefore not generic, and are `#[boxed]` if they are async.
//!
//! The crate binds no socket and reads no flag or config file.

mod admin_socket;
mod amqp;
mod client_port;
mod connections;
mod grpc;
mod http;
mod kafka;
pub mod metric_text;
mod recorder;
mod settings;
mod tracked_stream;

pub use admin_socket::serve_admin_socket;
pub use client_port::ClientPortServer;
pub use connections::{ConnectionActivity, ConnectionLimits, Connections};
pub use grpc::GrpcServer;
pub use http::LimitedListener;
pub use recorder::MetricRecorder;
pub use settings::PortSettings;
pub use tracked_stream::{ConnectedClient, TrackedStream};
