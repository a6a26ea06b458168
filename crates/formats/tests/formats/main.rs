//! Tables of schemas and values. `tests/clients` compares random ones with other implementations.

#![allow(clippy::unwrap_used)]

mod compatibility;
mod fixture;
mod json;
mod schemas;
mod values;
