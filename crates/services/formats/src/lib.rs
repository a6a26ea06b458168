//! Avro, Protobuf and JSON Schema: reading schemas, converting values, checking compatibility, and Confluent's framing.
//!
//! Values are jaq's, so that a program takes them as they are. The crate does no I/O. A schema or a value can make it
//! take any time and memory, so a broker calls only [`framing`] itself, and leaves the rest to a worker.

mod avro;
pub mod decimal;
pub mod framing;
pub mod json;
mod json_schema;
mod marks;
mod misfit;
mod outline;
mod protobuf;
mod reading;
mod scalar;
mod schema;
pub mod shape;
mod times;

pub use jaq_json::Val;
pub use marks::ValueMarks;
pub use misfit::Misfit;
pub use protobuf::UNKNOWN_FIELDS;
pub use schema::derive::InputSchema;
pub use schema::{CompiledSchema, SchemaForms, SchemaKind, SchemaSource};
