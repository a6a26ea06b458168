//! The configs of share groups (KIP-932, KIP-1191, KIP-1240), with Kafka's defaults and bounds.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Isolation, TopicName};
use queues::{DeadLetterPolicy, QueueSettings, SharedQueueSettings};

use crate::{DeadLetterTarget, QueueDefinition, TopologyError, WindowStart};

/// A config of a share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareGroupConfig {
    /// Kafka's name.
    pub name: &'static str,
    /// The value unless it is set.
    pub default: Option<&'static str>,
    /// What it does, with its bounds.
    pub doc: &'static str,
}

const COPY_RECORD: ShareGroupConfig = ShareGroupConfig {
    name: "errors.deadletterqueue.copy.record.enable",
    default: Some("false"),
    doc: "Whether a record in the dead-letter topic includes the original's key and value.",
};
const DEAD_LETTER_TOPIC: ShareGroupConfig = ShareGroupConfig {
    name: "errors.deadletterqueue.topic.name",
    default: None,
    doc: "The topic for records that were rejected or delivered too often. Without one, the group's queue keeps them.",
};
const OFFSET_RESET: ShareGroupConfig = ShareGroupConfig {
    name: "share.auto.offset.reset",
    default: Some("latest"),
    doc: "Where the group starts in a topic: earliest, latest, or by_duration: and an ISO 8601 duration such as PT1H.",
};
const DELIVERY_LIMIT: ShareGroupConfig = ShareGroupConfig {
    name: "share.delivery.count.limit",
    default: Some("5"),
    doc: "How often a record is delivered at most, from 2 to 10.",
};
const ISOLATION: ShareGroupConfig = ShareGroupConfig {
    name: "share.isolation.level",
    default: Some("read_uncommitted"),
    doc: "read_uncommitted or read_committed. Both wait for open transactions; only the first delivers aborted records.",
};
const LOCKS_MAX: ShareGroupConfig = ShareGroupConfig {
    name: "share.partition.max.record.locks",
    default: Some("2000"),
    doc: "How many records of one partition the members may hold together, from 100 to 10000.",
};
const LOCK_DURATION: ShareGroupConfig = ShareGroupConfig {
    name: "share.record.lock.duration.ms",
    default: Some("30000"),
    doc: "How long a member holds a record, in milliseconds, from 15000 to 60000.",
};

/// All configs of a share group, by name.
pub const SHARE_GROUP_CONFIGS: &[ShareGroupConfig] = &[
    COPY_RECORD,
    DEAD_LETTER_TOPIC,
    OFFSET_RESET,
    DELIVERY_LIMIT,
    ISOLATION,
    LOCKS_MAX,
    LOCK_DURATION,
];

/// Fits a topic's name. Numbers could otherwise have any count of leading zeros.
const VALUE_BYTES_MAX: usize = 255;

/// Where a group with these configs starts in a topic.
pub fn share_group_start(configs: &BTreeMap<String, String>) -> WindowStart {
    parse_reset(OFFSET_RESET.value_in(configs)).unwrap_or(WindowStart::Latest)
}

/// Whether a group with these configs gets aborted records.
pub fn share_group_isolation(configs: &BTreeMap<String, String>) -> Isolation {
    match ISOLATION.value_in(configs) {
        "read_committed" => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    }
}

impl ShareGroupConfig {
    pub(crate) fn named(name: &str) -> Result<&'static Self, TopologyError> {
        let found = SHARE_GROUP_CONFIGS
            .iter()
            .find(|config| config.name == name);
        found.ok_or_else(|| {
            let names: Vec<_> = SHARE_GROUP_CONFIGS
                .iter()
                .map(|config| config.name)
                .collect();
            TopologyError::invalid(format!(
                "unknown group config '{name}'; use one of {}",
                names.join(", ")
            ))
        })
    }

    pub(crate) fn check(&self, value: &str) -> Result<(), TopologyError> {
        let within = |least: u32, most| value.parse().is_ok_and(|n| (least..=most).contains(&n));
        let (is_valid, expected) = match *self {
            LOCK_DURATION => (within(15_000, 60_000), "15000 to 60000"),
            DELIVERY_LIMIT => (within(2, 10), "2 to 10"),
            LOCKS_MAX => (within(100, 10_000), "100 to 10000"),
            OFFSET_RESET => (
                parse_reset(value).is_some(),
                "earliest, latest or by_duration:PnDTnHnMn.nS",
            ),
            ISOLATION => (
                matches!(value, "read_uncommitted" | "read_committed"),
                "read_uncommitted or read_committed",
            ),
            DEAD_LETTER_TOPIC => (
                value.is_empty() || (TopicName::new(value).is_ok() && !value.starts_with("__")),
                "a topic name that does not start with __",
            ),
            _ => (
                value.to_ascii_lowercase().parse::<bool>().is_ok(),
                "true or false",
            ),
        };
        if is_valid && value.len() <= VALUE_BYTES_MAX {
            return Ok(());
        }
        let name = self.name;
        Err(TopologyError::invalid(format!(
            "invalid value '{value:.VALUE_BYTES_MAX$}' for group config '{name}'; use {expected}"
        )))
    }

    fn value_in<'a>(&self, configs: &'a BTreeMap<String, String>) -> &'a str {
        let set = configs.get(self.name).map(String::as_str);
        set.or(self.default).unwrap_or_default()
    }
}

impl QueueDefinition {
    /// Sets what follows from the share group's validated configs.
    pub(crate) fn configure_shared(&mut self, configs: &BTreeMap<String, String>) {
        let number = |config: ShareGroupConfig| config.value_in(configs).parse::<u32>().ok();
        if let Some(millis) = number(LOCK_DURATION) {
            self.lease = Duration::from_millis(millis.into());
        }
        let topic = TopicName::new(DEAD_LETTER_TOPIC.value_in(configs)).ok();
        // A group that reads its own dead-letter topic would forward a bad record forever.
        let topic = topic.filter(|name| self.topic().is_none_or(|(read, _)| read != name));
        self.dead_letter_target = topic.map(|name| DeadLetterTarget::Topic {
            name,
            copies_record: COPY_RECORD.value_in(configs).eq_ignore_ascii_case("true"),
        });
        self.settings = SharedQueueSettings::from(QueueSettings {
            failures_max: number(DELIVERY_LIMIT),
            held_max: number(LOCKS_MAX),
            dead_letters: match self.dead_letter_target {
                Some(_) => DeadLetterPolicy::Forward,
                None => DeadLetterPolicy::Keep,
            },
            ..QueueSettings::default()
        });
    }
}

fn parse_reset(value: &str) -> Option<WindowStart> {
    match value {
        "earliest" => Some(WindowStart::Earliest),
        "latest" => Some(WindowStart::Latest),
        _ => parse_iso_duration(value.strip_prefix("by_duration:")?).map(WindowStart::Ago),
    }
}

/// `PnDTnHnMn.nS`, in any case. Each part is optional, but not all.
fn parse_iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let text = text
        .strip_prefix('P')
        .filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    let seconds = |mut rest: &str, units: &[(char, f64)]| {
        let mut sum = 0.0;
        for &(unit, seconds) in units {
            if let Some((count, after)) = rest.split_once(unit) {
                let is_number = count
                    .chars()
                    .all(|c| c.is_ascii_digit() || (c == '.' && unit == 'S'));
                sum += count.parse::<f64>().ok().filter(|_| is_number)? * seconds;
                rest = after;
            }
        }
        rest.is_empty().then_some(sum)
    };
    let days = seconds(days, &[('D', 86_400.0)])?;
    let time = seconds(time, &[('H', 3600.0), ('M', 60.0), ('S', 1.0)])?;
    Duration::try_from_secs_f64(days + time).ok()
}
