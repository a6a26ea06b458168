//! Tables of schemas and values. `tests/clients` compares random ones with other implementations.

#![allow(clippy::unwrap_used)]

mod avro_schemas;
mod compatibility;
mod fixture;
mod json;
mod json_schemas;
mod protobuf_schemas;
mod schemas;
mod standard_json;
mod values;
