//! Topic config validation errors.

use thiserror::Error;

/// Why topic configs were rejected. Long names and values are truncated.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ConfigError {
    #[error("there is no topic config `{name}`; {}", suggestion(.closest))]
    Unknown {
        name: String,
        /// A known name with similar spelling.
        closest: Option<String>,
    },
    #[error("topic config `{name}` cannot be `{value}`; use {bounds}")]
    OutOfBounds {
        name: String,
        value: String,
        /// What is allowed, as a phrase: "an integer from 1 to 9".
        bounds: String,
    },
    #[error(
        "the value of topic config `{name}` has {bytes} bytes, the limit is {limit}; shorten it"
    )]
    TooLong {
        name: String,
        bytes: u64,
        limit: u64,
    },
    /// The value is valid in Kafka but unsupported here, or is ambiguous.
    #[error("topic config `{name}` cannot be `{value}`: {reason}")]
    Refused {
        name: String,
        value: String,
        reason: String,
    },
    #[error(
        "topic config `{smaller}` ({smaller_value}) must not exceed `{larger}` ({larger_value}); change one of them"
    )]
    Conflict {
        smaller: String,
        smaller_value: i64,
        larger: String,
        larger_value: i64,
    },
    #[error(
        "topic config `min.insync.replicas` cannot be {wanted}: a write is acknowledged by the quorum, \
         {quorum} of {replicas} replicas, never by more; use at most {quorum} or raise the replication factor"
    )]
    AboveQuorum {
        wanted: u64,
        quorum: u64,
        replicas: u64,
    },
}

fn suggestion(closest: &Option<String>) -> String {
    match closest {
        Some(name) => format!("did you mean `{name}`?"),
        None => "describe a topic to see all configs".to_owned(),
    }
}
