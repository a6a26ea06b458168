//! The schema registry, with Confluent's REST API and the gRPC service `Schema`, and the validation of records.
//!
//! ```text
//! rest, grpc ─▶ add, delete, settings, lookup ─▶ catalog: one compacted topic, which every broker holds in memory
//!                └─▶ workers ◀── validation ◀── the broker's produce path
//! ```
//! No schema is parsed in this process. Errors are gRPC's, with Confluent's code in their metadata.

mod add;
mod catalog;
mod compatibility;
mod delete;
mod error;
mod grpc;
mod issued_ids;
mod keys;
mod lookup;
mod outlines;
mod records;
mod rest;
mod rights;
mod service;
mod settings;
mod state;
mod validation;

pub use catalog::{Catalog, CatalogPlanner};
pub use error::of_worker;
pub use grpc::SchemaService;
pub use keys::WantedKey;
pub use records::CatalogChange;
pub use rest::{RegistryApi, RegistryApiSettings};
pub use rights::ReadableSchemas;
pub use service::SchemaRegistry;
pub use state::CatalogState;
