//! Transforms and schemas in whole brokers, with real workers.
//!
//! `STRAND_TRANSFORM_KILLS` sets how many brokers and workers [`kills`] ends, and `STRAND_LOG_FILES` names a directory with
//! more logs for [`pages`].

mod bad_input;
mod changes;
mod erasures;
mod errors;
mod kills;
mod operations;
mod pages;
mod records;
mod registry;
mod retries;
mod rights;
mod schema_files;
mod schemas;
mod stage;
mod tables;
mod writers;
