//! Normalizes human-friendly values (`7 days`, `1GB`, `Yes`, `PageCache`) to Kafka's form, which topics store.
//!
//! This runs before a command is proposed, so replicas, including older versions, see only the stored form.

use std::collections::BTreeMap;
use std::time::Duration;

use model::vocabulary::{self, WordError};

use super::error::ConfigError;
use super::parse::{CONFIG_VALUE_BYTES_MAX, ConfigValue, clipped, parse};
use super::table::{ConfigKind, ConfigRow, row};
use crate::ReplicationFactor;

/// Aliases for -1 in `retention.ms` and `retention.bytes`.
const NO_LIMIT: [&str; 4] = ["forever", "infinite", "unlimited", "none"];

/// Converts configs to their stored form. Valid and unparsable values pass through unchanged; applying the command
/// refuses the latter and reports the bounds.
///
/// # Errors
/// [`ConfigError::Refused`] for an ambiguous value.
pub fn in_stored_form(
    mut configs: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, ConfigError> {
    for (name, value) in &mut configs {
        let is_left = value.len() > CONFIG_VALUE_BYTES_MAX || parse(name, value).is_ok();
        let Some(row) = row(name).filter(|_| !is_left) else {
            continue;
        };
        match stored_form(row, value) {
            Ok(Some(stored)) => *value = stored,
            Err(WordError::Ambiguous(reason)) => {
                return Err(ConfigError::Refused {
                    name: name.clone(),
                    value: clipped(value),
                    reason: reason.to_owned(),
                });
            }
            Ok(None) | Err(WordError::Malformed(_) | WordError::TooLarge) => {}
        }
    }
    Ok(configs)
}

/// Lowers a `min.insync.replicas` above `replicas` to that number, if every replica must acknowledge a write. Kafka
/// does the same, so applications declare 2 whatever the cluster. With more replicas the quorum applies, and a value
/// above it stays to be refused.
pub fn within_replicas(
    mut configs: BTreeMap<String, String>,
    replicas: ReplicationFactor,
) -> BTreeMap<String, String> {
    const NAME: &str = "min.insync.replicas";
    if let Some(value) = configs.get_mut(NAME)
        && let Ok((_, ConfigValue::Integer(wanted))) = parse(NAME, value)
        && wanted > i64::from(replicas.get())
        && replicas.quorum() == replicas.get()
    {
        *value = replicas.get().to_string();
    }
    configs
}

fn stored_form(row: &ConfigRow, text: &str) -> Result<Option<String>, WordError> {
    let choice = |choices: &[&'static str], word: &str| {
        let mut choices = choices.iter().copied();
        choices.find(|name| vocabulary::names_choice(word, name))
    };
    Ok(match row.kind {
        ConfigKind::Integer { .. } => Some(integer(row.name, text)?),
        ConfigKind::Boolean => vocabulary::yes_or_no(text).map(|switch| switch.to_string()),
        ConfigKind::Choice(choices) => choice(choices, text).map(str::to_owned),
        ConfigKind::List(choices) => {
            let words = text.split(',').map(|word| choice(choices, word));
            let words: Option<Vec<_>> = words.collect();
            words.map(|words| words.join(","))
        }
        ConfigKind::Ratio | ConfigKind::ReplicaList => None,
    })
}

/// Kafka's names end in their unit.
fn integer(name: &str, text: &str) -> Result<String, WordError> {
    let is_no_limit = |word: &&str| vocabulary::names_choice(text, word);
    // Kafka takes any negative size as no limit.
    let is_negative_size =
        name == "retention.bytes" && text.trim().parse::<i64>().is_ok_and(i64::is_negative);
    if is_negative_size || (name.starts_with("retention.") && NO_LIMIT.iter().any(is_no_limit)) {
        return Ok("-1".to_owned());
    }
    Ok(match name.rsplit('.').next() {
        Some("ms") if text.contains(char::is_alphabetic) => {
            let bare = Duration::from_millis(1);
            (vocabulary::duration(text, Some(bare))?.as_millis()).to_string()
        }
        Some("bytes") => vocabulary::size(text)?.to_string(),
        _ => vocabulary::count(text)?.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(name: &str, value: &str) -> Result<String, String> {
        let configs = BTreeMap::from([(name.to_owned(), value.to_owned())]);
        let configs = in_stored_form(configs).map_err(|error| error.to_string())?;
        Ok(configs[name].clone())
    }

    #[test]
    fn words_become_what_kafka_stores() {
        for (name, value, expected) in [
            ("retention.ms", "7 days", "604800000"),
            ("retention.ms", "Forever", "-1"),
            ("retention.bytes", "1.5 GB", "1610612736"),
            ("retention.bytes", "-2", "-1"),
            ("max.message.bytes", "16M", "16777216"),
            ("segment.ms", "90min", "5400000"),
            ("flush.messages", "10_000", "10000"),
            ("preallocate", "yes", "true"),
            ("durability", "PageCache", "page-cache"),
            ("cleanup.policy", "Compact, DELETE", "compact,delete"),
            ("message.timestamp.type", "log_append_time", "LogAppendTime"),
        ] {
            assert_eq!(stored(name, value).as_deref(), Ok(expected), "{value}");
            assert!(parse(name, expected).is_ok(), "{expected}");
        }
    }

    #[test]
    fn stored_and_unparsable_values_are_unchanged() {
        for (name, value) in [
            ("retention.ms", "-1"),
            ("retention.ms", "86.400"),
            ("retention.ms", "soon"),
            ("retention.ms", "1GB"),
            ("segment.ms", "forever"),
            ("compression.gzip.level", "1"),
            ("no.such.config", "1d"),
        ] {
            assert_eq!(stored(name, value).as_deref(), Ok(value));
        }
    }

    #[test]
    fn min_insync_replicas_is_lowered_only_where_every_replica_acknowledges() {
        let name = "min.insync.replicas";
        for (replicas, value, expected) in [
            (1, "2", "1"),
            (2, "3", "2"),
            (2, "1", "1"),
            (3, "3", "3"),
            (3, "4", "4"),
            (1, "many", "many"),
        ] {
            let configs = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let replicas = ReplicationFactor::new(replicas).unwrap();
            assert_eq!(within_replicas(configs, replicas)[name], expected);
        }
    }

    #[test]
    fn a_month_is_not_taken_for_a_minute() {
        let refusal = stored("retention.ms", "1M").unwrap_err();
        assert!(refusal.contains("minutes or months"), "{refusal}");
    }
}
