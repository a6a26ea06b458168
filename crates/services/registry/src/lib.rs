//! The schema registry, and the validation of records. `registry-api` serves it over REST, and `grpc-admin` over gRPC.
//!
//! ```text
//! add, delete, settings, lookup ─▶ catalog: one compacted topic, which every broker holds in memory
//!  └─▶ workers ◀── validation ◀── the broker's produce path
//! ```
//! No schema is parsed in this process. Errors are gRPC's, with Confluent's code in their metadata.

mod add;
mod catalog;
mod compatibility;
mod delete;
mod error;
mod issued_ids;
mod keys;
mod lookup;
mod outlines;
mod records;
pub mod rights;
mod service;
mod settings;
mod state;
mod validation;

pub use add::{CONTRACT_BYTES_MAX, NUMBER_MAX, SchemaDraft, SentSchema};
pub use catalog::{Catalog, CatalogPlanner};
pub use compatibility::ComparedVersions;
pub use delete::DeletedVersions;
pub use error::{CODE, RegistryFault, RegistryResult, no_schema, no_subject, of_worker};
pub use keys::WantedKey;
pub use lookup::{FoundVersion, REFERENCES_MAX};
pub use records::{CatalogChange, StoredSchema, VersionReference};
pub use rights::ReadableSchemas;
pub use service::SchemaRegistry;
pub use settings::{CompatibilityLevel, DEFAULTS, SubjectMode, SubjectSettings};
pub use state::CatalogState;
