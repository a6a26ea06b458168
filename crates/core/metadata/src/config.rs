//! Topic configs: names, valid values and effects.
//!
//! [`TOPIC_CONFIGS`] has one row per Kafka 4.x or Strandline topic config. A topic stores the strings that a user set
//! (its *overrides*); [`TopicConfig`] is their typed form, without sentinels. This module does not depend on topics,
//! replicas or broker settings.

mod describe;
mod error;
mod normalize;
mod parse;
mod table;
mod topic_config;

pub use describe::{ConfigSource, TopicConfigDescription, describe};
pub use error::ConfigError;
pub use normalize::{in_stored_form, within_replicas};
pub use table::{ConfigEffect, ConfigKind, ConfigRow, TOPIC_CONFIGS, row};
pub use topic_config::{CleanupPolicy, SchemaValidation, TopicConfig};

pub(crate) use parse::{clipped, require_row};
