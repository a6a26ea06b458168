//! Translates topic configs that are valid in Kafka 4.4 but have no stored form here, so that MirrorMaker can copy them.
//!
//! This runs before a command is proposed: every replica, of any version, validates the command against its own table.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::ErrorCode;
use model::limits::BATCH_BYTES_LIMIT;

use crate::call::KafkaRequestContext;
use crate::rights::KafkaRefusal;

/// Lets share groups write dead letters to a topic. Here every topic takes them, from those who may write to it.
const TAKES_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// Limits the size of a decompressed record. Kafka's default is the largest array of a JVM, which is no limit.
const RECORD_BYTES_MAX: &str = "max.decompressed.message.bytes";
const NO_RECORD_LIMIT: i32 = i32::MAX - 8;

/// Lowers `max.message.bytes` to the largest batch, and leaves out the configs that ask for what always holds here.
pub(super) fn to_set(
    mut set: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, KafkaRefusal> {
    let refused = |name: &str, reason: &str| {
        Err(KafkaRefusal::new(
            ErrorCode::InvalidConfig,
            format!("topic config `{name}` {reason}"),
        ))
    };
    if let Some(value) = set.remove(TAKES_DEAD_LETTERS)
        && value.trim().to_ascii_lowercase().parse::<bool>().is_err()
    {
        return refused(TAKES_DEAD_LETTERS, "must be `true` or `false`");
    }
    if let Some(value) = set.remove(RECORD_BYTES_MAX)
        && number(&value) < Some(NO_RECORD_LIMIT)
    {
        let reason = "cannot be set: the broker stores batches without decompressing them; limit them with `max.message.bytes`";
        return refused(RECORD_BYTES_MAX, reason);
    }
    if let Some(value) = set.get_mut("max.message.bytes")
        && number(value).map(i64::from) > Some(BATCH_BYTES_LIMIT.cast_signed())
    {
        tracing::warn!(
            wanted = value.trim(),
            limit = BATCH_BYTES_LIMIT,
            "max.message.bytes is lowered to the largest batch"
        );
        *value = BATCH_BYTES_LIMIT.to_string();
    }
    Ok(set)
}

/// Leaves out unknown configs: none of them is set, and Kafka ignores their deletion too.
pub(super) fn to_remove(
    mut remove: BTreeSet<String>,
    call: &KafkaRequestContext,
) -> BTreeSet<String> {
    let known = call.broker.topic_defaults().configs;
    remove.retain(|name| known.iter().any(|config| config.name == name));
    remove
}

fn number(text: &str) -> Option<i32> {
    text.trim().parse().ok()
}
