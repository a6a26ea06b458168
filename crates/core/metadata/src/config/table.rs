//! The topic configs, one row each, sorted by name.
//!
//! Source: Kafka's `LogConfig` and its published topic configs (4.0 to 4.2, and the two
//! `remote.copy.lag.*` that follow them), plus `durability` and `schema.validation.*`, which are ours. Where a default or a bound
//! differs from Kafka's, the row's documentation says so.
//!
//! Every replica checks commands against this table, so within one command format version a bound may
//! only be widened, and a stored override must stay readable.

mod rows;
#[cfg(test)]
mod tests;

pub use rows::TOPIC_CONFIGS;

/// One topic config.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug)]
pub struct ConfigRow {
    pub name: &'static str,
    pub kind: ConfigKind,
    /// `None` if the default depends on the topic (`min.insync.replicas`).
    pub default: Option<&'static str>,
    pub effect: ConfigEffect,
    /// Help text for users.
    pub documentation: &'static str,
}

/// The type of a config's value, with its bounds (both inclusive).
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigKind {
    Integer {
        min: i64,
        max: i64,
    },
    Boolean,
    /// A number from 0 to 1.
    Ratio,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// Any of these words, separated by commas; may be empty.
    List(&'static [&'static str]),
    /// `partition:broker` pairs separated by commas, or `*`; may be empty.
    ReplicaList,
}

/// What a config does in Strandline.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigEffect {
    Honoured,
    /// Only `value` takes effect. Other values are stored, and `otherwise` explains why they have no effect.
    HonouredFor {
        value: &'static str,
        otherwise: &'static str,
    },
    /// The value is stored and reported but has no effect, for the given reason.
    StoredWithoutEffect(&'static str),
    /// `value` is refused; other values are accepted.
    Refused {
        value: &'static str,
        reason: &'static str,
    },
}

/// The row of the config `name`; `None` if there is no such config.
pub fn row(name: &str) -> Option<&'static ConfigRow> {
    let index = TOPIC_CONFIGS.binary_search_by_key(&name, |row| row.name);
    TOPIC_CONFIGS.get(index.ok()?)
}

impl ConfigKind {
    /// What is allowed, as a phrase for an error: "an integer from 1 to 9".
    pub fn bounds(self) -> String {
        match self {
            Self::Integer { min, max: i64::MAX } => format!("an integer from {min}"),
            Self::Integer { min, max } => format!("an integer from {min} to {max}"),
            Self::Boolean => "`true` or `false`".to_owned(),
            Self::Ratio => "a number from 0 to 1".to_owned(),
            Self::Choice(choices) => format!("one of {}", choices.join(", ")),
            Self::List(choices) => format!("a comma-separated list of {}", choices.join(", ")),
            Self::ReplicaList => {
                "`*` or a comma-separated list of partition:broker pairs".to_owned()
            }
        }
    }
}

impl ConfigEffect {
    /// A caveat for users about `value`; `None` if it takes effect as documented.
    pub fn note(self, value: &str) -> Option<&'static str> {
        match self {
            Self::Honoured | Self::Refused { .. } => None,
            Self::HonouredFor {
                value: honoured, ..
            } if value.trim() == honoured => None,
            Self::HonouredFor { otherwise, .. } => Some(otherwise),
            Self::StoredWithoutEffect(reason) => Some(reason),
        }
    }
}
