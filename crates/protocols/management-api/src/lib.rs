//! The part of RabbitMQ's management HTTP API that its users' tools need.
//!
//! ```text
//! api ── one request: who may ask, who asks, the body; then routes
//!   ├─ cluster, connections, vhosts, users, exchanges, bindings, queues, messages, export, import
//!   └─ call, form, listing, parsed_size, rates, reply ── what they share
//! ```
//! Like the console it is a gRPC client inside the process, and knows neither the broker nor sockets. So every right and
//! limit is that of gRPC. It stores nothing; it only remembers recent counts, for rates.

mod api;
mod bindings;
mod call;
mod cluster;
mod connections;
mod exchanges;
mod export;
mod form;
mod import;
mod listing;
mod messages;
mod parsed_size;
mod queues;
mod rates;
mod reply;
mod routes;
#[cfg(test)]
mod tests;
mod users;
mod vhosts;

pub use api::{ManagementApi, ManagementSettings};
