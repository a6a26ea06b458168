//! The typed form of a topic's configs.

use std::collections::BTreeMap;
use std::time::Duration;

use model::limits::BATCH_BYTES_DEFAULT;
use model::{Durability, TimestampType};

use super::error::ConfigError;
use super::parse::{ConfigValue, parse};

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The topic configs that affect the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicConfig {
    /// `durability`: what an acknowledgement promises.
    pub durability: Durability,
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub dirty_millionths_min: u32,
    /// `min.compaction.lag.ms`: how long a record is not compacted.
    pub compaction_lag_min: Duration,
    /// `max.compaction.lag.ms`: after how long a record is compacted, whatever the ratio.
    pub compaction_lag_max: Duration,
    /// `delete.retention.ms`: how long a tombstone outlives the values of its key.
    pub tombstone_retention: Duration,
    /// `retention.ms`: how long records are kept; `None` = forever.
    pub retention: Option<Duration>,
    /// `retention.bytes`: how much of a partition is kept; `None` = all.
    pub retention_bytes: Option<u64>,
    /// `segment.bytes`: the size at which a segment is rolled.
    pub segment_bytes: u64,
    /// `segment.ms`: the age at which a segment is rolled.
    pub segment_age: Duration,
    /// `max.message.bytes`: the largest batch, header included.
    pub batch_bytes_max: u64,
    /// `message.timestamp.type`: who sets timestamps.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`: how old a timestamp may be; `None` = any age.
    pub timestamp_before_max: Option<Duration>,
    /// `message.timestamp.after.max.ms`: how far ahead a timestamp may be; `None` = any.
    pub timestamp_after_max: Option<Duration>,
    /// `min.insync.replicas`, if set. The quorum always applies.
    pub min_insync_replicas: Option<u64>,
    /// `index.interval.bytes`: bytes between index entries.
    pub index_interval_bytes: u64,
    /// `schema.validation.key`.
    pub key_validation: SchemaValidation,
    /// `schema.validation.value`.
    pub value_validation: SchemaValidation,
}

/// How keys or values are checked against the topic's subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaValidation {
    /// Not at all.
    None,
    /// The subject must have the schema that they name.
    Id,
    /// They must also fit it.
    Full,
}

/// `cleanup.policy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Old segments are deleted by time and size.
    pub delete: bool,
    /// The last record of each key is kept.
    pub compact: bool,
}

impl Default for TopicConfig {
    fn default() -> Self {
        Self {
            durability: Durability::Fsync,
            cleanup: CleanupPolicy {
                delete: true,
                compact: false,
            },
            dirty_millionths_min: 500_000,
            compaction_lag_min: Duration::ZERO,
            compaction_lag_max: Duration::from_millis(i64::MAX as u64),
            tombstone_retention: WEEK / 7,
            retention: Some(WEEK),
            retention_bytes: None,
            segment_bytes: 128 << 20,
            segment_age: WEEK,
            batch_bytes_max: BATCH_BYTES_DEFAULT,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max: None,
            timestamp_after_max: Some(Duration::from_secs(60 * 60)),
            min_insync_replicas: None,
            index_interval_bytes: 4096,
            key_validation: SchemaValidation::None,
            value_validation: SchemaValidation::None,
        }
    }
}

impl TopicConfig {
    /// Parses the overrides; other configs keep their defaults.
    ///
    /// The caller must also call [`TopicConfig::check_quorum`], which needs the replication factor.
    ///
    /// # Errors
    /// The first override, by name, that is unknown, out of bounds, refused or in conflict with another.
    pub fn from_overrides(overrides: &BTreeMap<String, String>) -> Result<Self, ConfigError> {
        let mut config = Self::default();
        for (name, text) in overrides {
            let (row, value) = parse(name, text)?;
            match (row.name, &value) {
                (name, ConfigValue::Integer(number)) => config.set_number(name, *number),
                (name, ConfigValue::Words(words)) => config.set_words(name, words),
                (_, ConfigValue::Boolean(_)) => {}
            }
        }
        if config.compaction_lag_min > config.compaction_lag_max {
            return Err(ConfigError::Conflict {
                smaller: "min.compaction.lag.ms".to_owned(),
                smaller_value: config.compaction_lag_min.as_millis() as i64,
                larger: "max.compaction.lag.ms".to_owned(),
                larger_value: config.compaction_lag_max.as_millis() as i64,
            });
        }
        Ok(config)
    }

    /// Whether keys or values are checked against schemas.
    #[inline]
    pub fn validates_schemas(&self) -> bool {
        self.key_validation != SchemaValidation::None
            || self.value_validation != SchemaValidation::None
    }

    /// Refuses a `min.insync.replicas` above the quorum of `replicas`.
    pub fn check_quorum(&self, replicas: crate::ReplicationFactor) -> Result<(), ConfigError> {
        let quorum = u64::from(replicas.quorum());
        match self.min_insync_replicas {
            Some(wanted) if wanted > quorum => Err(ConfigError::AboveQuorum {
                wanted,
                quorum,
                replicas: u64::from(replicas.get()),
            }),
            _ => Ok(()),
        }
    }

    /// Applies a numeric config, ignoring those without effect.
    fn set_number(&mut self, name: &str, number: i64) {
        // The table's bounds leave -1 as the only negative number of these configs.
        let count = u64::try_from(number).ok();
        let millis = count.map(Duration::from_millis);
        // Kafka uses `i64::MAX` for "no limit".
        let limit = millis.filter(|_| number != i64::MAX);
        match (name, count.zip(millis)) {
            ("retention.ms", _) => self.retention = millis,
            ("retention.bytes", _) => self.retention_bytes = count,
            ("message.timestamp.before.max.ms", _) => self.timestamp_before_max = limit,
            ("message.timestamp.after.max.ms", _) => self.timestamp_after_max = limit,
            ("segment.bytes", Some((bytes, _))) => self.segment_bytes = bytes,
            ("segment.ms", Some((_, age))) => self.segment_age = age,
            ("min.compaction.lag.ms", Some((_, lag))) => self.compaction_lag_min = lag,
            ("max.compaction.lag.ms", Some((_, lag))) => self.compaction_lag_max = lag,
            ("delete.retention.ms", Some((_, time))) => self.tombstone_retention = time,
            ("max.message.bytes", Some((bytes, _))) => self.batch_bytes_max = bytes,
            ("index.interval.bytes", Some((bytes, _))) => self.index_interval_bytes = bytes,
            ("min.insync.replicas", _) => self.min_insync_replicas = count,
            _ => {}
        }
    }

    /// Applies a ratio, choice or list config, ignoring those without effect.
    fn set_words(&mut self, name: &str, words: &[String]) {
        let has = |wanted: &str| words.iter().any(|word| word == wanted);
        let validation = || match (has("id"), has("full")) {
            (true, _) => SchemaValidation::Id,
            (_, true) => SchemaValidation::Full,
            _ => SchemaValidation::None,
        };
        match name {
            "schema.validation.key" => self.key_validation = validation(),
            "schema.validation.value" => self.value_validation = validation(),
            "cleanup.policy" => {
                self.cleanup = CleanupPolicy {
                    delete: has("delete"),
                    compact: has("compact"),
                }
            }
            "min.cleanable.dirty.ratio" => {
                if let Some(Ok(ratio)) = words.first().map(|word| word.parse::<f64>()) {
                    self.dirty_millionths_min = (ratio * 1e6).round() as u32;
                }
            }
            "durability" if has(Durability::PageCache.as_str()) => {
                self.durability = Durability::PageCache;
            }
            "durability" => self.durability = Durability::Fsync,
            "message.timestamp.type" if has("LogAppendTime") => {
                self.timestamp_type = TimestampType::LogAppendTime;
            }
            "message.timestamp.type" => self.timestamp_type = TimestampType::CreateTime,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
