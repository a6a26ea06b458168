//! Confluent's REST API of the schema registry.
//!
//! ```text
//! api ── admits and authenticates a request, and reads its body
//!   └─ routes ── the paths
//!        ├─ schemas    subjects, versions, ids, compatibility checks
//!        └─ settings   `/config` and `/mode`
//! call ── a request's parameters and body
//! ```
//! The crate translates between JSON and the types of `registry`. It stores nothing and binds no socket.
//!
//! Source: Confluent's "Schema Registry API Reference", and the requests of its clients.

mod api;
mod call;
mod routes;
mod schemas;
mod settings;

pub use api::{RegistryApi, RegistryApiSettings};
