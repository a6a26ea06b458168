//! Where a queue's messages are: what a declaration asks for, and what the broker made of it.

use std::collections::BTreeMap;
use std::time::Duration;

use model::group::GROUP_NAME_BYTES_MAX;
use model::name::KAFKA_INTERNAL_TOPICS;
use model::{Offset, PartitionIndex, Timestamp, TopicId, TopicName};
use serde::{Deserialize, Serialize};

use super::arguments::{
    QueueType, TOPIC, check_arguments, invalid_argument, parse_age, parse_start,
};
use crate::limits::{check_argument_bytes, check_name, check_name_within};
use crate::{QueueDeclaration, QueuePath, TopologyError};

/// The prefix of the broker's own topics. One of them holds the messages of all queues.
const INTERNAL_TOPIC_PREFIX: &str = "__strandline";

const DERIVED_STEM_BYTES_MAX: usize = 200;

/// The bounds of a topic's `segment.bytes`.
const SEGMENT_BYTES_MIN: i64 = 64 << 10;
const SEGMENT_BYTES_MAX: i64 = i32::MAX as i64;

/// The storage that a declaration asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WantedStorage {
    /// A list in a queue log.
    List,
    /// An existing topic's records as a work queue.
    Window {
        /// The topic.
        topic: TopicName,
        /// The first record.
        start: WindowStart,
    },
    /// A topic that consumers read by offset.
    Stream {
        /// The topic.
        topic: TopicName,
        /// Whether the topic is created and deleted with the queue.
        is_own: bool,
        /// The configs of an own topic.
        configs: BTreeMap<String, String>,
    },
}

/// Where a new window starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowStart {
    /// At the log start.
    Earliest,
    /// At the high watermark.
    Latest,
    /// At the first record of this time or later.
    Since(Timestamp),
    /// At the first record of this age or younger.
    Ago(Duration),
}

/// Where a queue's messages are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueStorage {
    /// A list in a queue log.
    List {
        /// The partition of the queue logs' topic.
        log: PartitionIndex,
    },
    /// A topic's records as a work queue.
    Window {
        /// The topic.
        topic: TopicName,
        /// Its id at the declaration.
        id: TopicId,
        /// The first offset in each partition. Partitions that are added later start at 0.
        starts: Vec<Offset>,
    },
    /// A topic that consumers read by offset.
    Stream {
        /// The topic.
        topic: TopicName,
        /// Its id at the declaration.
        id: TopicId,
        /// Whether the topic is deleted with the queue.
        is_own: bool,
    },
}

impl QueueStorage {
    /// A stream takes as much as a list: a message of 16 MiB, with its properties and the batch's overhead.
    pub const STREAM_BATCH_BYTES_MAX: i64 = 18 << 20;
}

impl WantedStorage {
    pub(crate) fn is_met_by(&self, storage: &QueueStorage) -> bool {
        match (self, storage) {
            (Self::List, QueueStorage::List { .. }) => true,
            (Self::Window { topic: wanted, .. }, QueueStorage::Window { topic, .. })
            | (Self::Stream { topic: wanted, .. }, QueueStorage::Stream { topic, .. }) => {
                wanted == topic
            }
            _ => false,
        }
    }
}

impl QueueDeclaration {
    /// Validates the name, the flags and all known arguments, and says what storage they ask for.
    pub fn wanted_storage(&self) -> Result<WantedStorage, TopologyError> {
        self.storage_with(|path| match usable_topic(&path.name) {
            Ok(topic) if !KAFKA_INTERNAL_TOPICS.contains(&topic.as_str()) => Ok(topic),
            _ => derived_topic(path),
        })
    }

    /// The same for the stored form, in which a stream's own topic has the stream's name or is named by an argument.
    pub(crate) fn stored_storage(&self) -> Result<WantedStorage, TopologyError> {
        self.storage_with(|path| usable_topic(&path.name))
    }

    pub(super) fn storage_with(
        &self,
        own_topic: fn(&QueuePath) -> Result<TopicName, String>,
    ) -> Result<WantedStorage, TopologyError> {
        check_argument_bytes(&self.arguments)?;
        let kind = QueueType::of(self)?;
        check_arguments(self, kind)?;
        if let Some(group) = &self.share_group {
            return self.share_window(group);
        }
        check_name("queue name", &self.path.name)?;
        if kind != QueueType::Classic {
            self.check_permanent()?;
        }
        let named = self.arguments.get(TOPIC).map(|name| {
            usable_topic(&name.to_string()).map_err(|fault| invalid_argument(self, TOPIC, &fault))
        });
        Ok(match (kind, named.transpose()?) {
            (QueueType::Stream, None) => self.own_stream(own_topic(&self.path))?,
            (QueueType::Stream, Some(topic)) => WantedStorage::Stream {
                topic,
                is_own: false,
                configs: BTreeMap::new(),
            },
            (_, None) => WantedStorage::List,
            (_, Some(topic)) => WantedStorage::Window {
                topic,
                start: self.start().unwrap_or(WindowStart::Earliest),
            },
        })
    }

    fn check_permanent(&self) -> Result<(), TopologyError> {
        let property = match (self.is_auto_delete, self.owner, self.is_durable) {
            (true, _, _) => "auto-delete",
            (_, Some(_), _) => "exclusive-owner",
            (_, _, false) => "non-durable",
            _ => return Ok(()),
        };
        let text = format!("invalid property '{property}' for {}", self.path);
        Err(TopologyError::invalid(text))
    }

    fn start(&self) -> Option<WindowStart> {
        match self.arguments.get("x-strandline-start-ago") {
            Some(millis) => Some(WindowStart::Ago(Duration::from_millis(
                millis.as_i64()?.unsigned_abs(),
            ))),
            None => parse_start(&self.arguments.get("x-strandline-start")?),
        }
    }

    fn share_window(&self, group: &str) -> Result<WantedStorage, TopologyError> {
        check_name_within("share group name", group, GROUP_NAME_BYTES_MAX)?;
        let topic = self.path.name.rsplit(':').next().unwrap_or_default();
        let expected = QueuePath::of_share_group(group, topic);
        if self.path != expected {
            let text = format!(
                "share group '{group}' cannot use {}; use {expected}",
                self.path
            );
            return Err(TopologyError::invalid(text));
        }
        Ok(WantedStorage::Window {
            topic: usable_topic(topic).map_err(TopologyError::invalid)?,
            start: self.start().unwrap_or(WindowStart::Latest),
        })
    }

    fn own_stream(&self, topic: Result<TopicName, String>) -> Result<WantedStorage, TopologyError> {
        let topic = topic.map_err(|fault| {
            TopologyError::invalid(format!(
                "{} is a stream, so its name must be a topic's, or '{TOPIC}' must name an existing topic: {fault}",
                self.path
            ))
        })?;
        let number = |key| self.arguments.get(key)?.as_i64();
        let age = self.arguments.get("x-max-age");
        let age = age.and_then(|age| parse_age(age.as_str()?));
        // Unlike a topic, a stream keeps its messages forever by default.
        let retention = age.map_or(-1, |age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
        let segment = number("x-stream-max-segment-size-bytes");
        let segment = segment.map(|bytes| bytes.clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX));
        let configs = [
            (
                "max.message.bytes",
                Some(QueueStorage::STREAM_BATCH_BYTES_MAX),
            ),
            ("retention.ms", Some(retention)),
            ("retention.bytes", number("x-max-length-bytes")),
            ("segment.bytes", segment),
        ];
        let configs = configs
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?.to_string())));
        Ok(WantedStorage::Stream {
            topic,
            is_own: true,
            configs: configs.collect(),
        })
    }
}

/// The topic of a stream that cannot have one of its own name: what is left of that name, and a hash of the path
/// (FNV-1a). Brokers must agree on it.
pub(super) fn derived_topic(path: &QueuePath) -> Result<TopicName, String> {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-');
    let legal = path.name.replace(|c| !is_legal(c), "_");
    let hashed = path.resource_name().into_bytes().into_iter();
    let hash = hashed.fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    let stem = match legal.trim_start_matches(['_', '-']) {
        "" => "stream",
        stem => stem,
    };
    usable_topic(&format!("{stem:.DERIVED_STEM_BYTES_MAX$}-{hash:08x}"))
}

fn usable_topic(name: &str) -> Result<TopicName, String> {
    if name.starts_with(INTERNAL_TOPIC_PREFIX) {
        return Err(format!(
            "topic names that start with {INTERNAL_TOPIC_PREFIX} are reserved; use another topic"
        ));
    }
    TopicName::new(name).map_err(|error| error.to_string())
}
