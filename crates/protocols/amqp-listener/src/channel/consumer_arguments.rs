//! The arguments of `basic.consume`. A known one is used or refused; any other is reported as unused.

use std::collections::BTreeSet;
use std::time::Duration;

use amqp_wire::{FieldTable, FieldValue};
use model::Timestamp;
use queue_service::{QueueDefinition, QueueStorage, StreamStart, parse_age};

use super::feed::StreamFilter;
use crate::fault::AmqpFault;

pub(super) const CONSUMER_TIMEOUT: &str = "x-consumer-timeout";

pub(super) struct ConsumerArguments {
    pub(super) priority: i32,
    pub(super) timeout: Option<Duration>,
    pub(super) start: StreamStart,
    pub(super) filter: Option<StreamFilter>,
    /// The names of those without effect.
    pub(super) unused: Vec<String>,
}

impl ConsumerArguments {
    /// An argument without a value counts as absent.
    pub(super) fn read(table: &FieldTable, queue: &QueueDefinition) -> Result<Self, AmqpFault> {
        let is_stream = matches!(queue.storage, QueueStorage::Stream { .. });
        let mut read = Self {
            priority: 0,
            timeout: None,
            start: StreamStart::Next,
            filter: None,
            unused: Vec::new(),
        };
        let (mut values, mut matches_unfiltered) = (None, false);
        for (key, value) in table.iter().filter(|(_, value)| *value != FieldValue::Void) {
            let key = String::from_utf8_lossy(&key);
            let invalid = |expected| invalid_argument(&key, queue, expected);
            match &*key {
                "x-priority" => {
                    let priority = value.as_i64().ok_or_else(|| invalid("an integer"))?;
                    read.priority = priority.clamp(i32::MIN.into(), i32::MAX.into()) as i32;
                    // The consumers of a topic take their messages themselves.
                    if priority != 0 && queue.topic().is_some() {
                        read.unused.push(key.into_owned());
                    }
                }
                CONSUMER_TIMEOUT => {
                    read.timeout = Some(millis(&value).ok_or_else(|| invalid("milliseconds"))?)
                }
                "x-stream-offset" | "x-stream-filter" | "x-stream-match-unfiltered"
                    if !is_stream =>
                {
                    return Err(invalid("a stream"));
                }
                "x-stream-offset" => {
                    let expected =
                        "first, last, next, an offset, a timestamp, or an age such as 5m";
                    read.start = stream_start(&value).ok_or_else(|| invalid(expected))?;
                }
                "x-stream-filter" => {
                    values = Some(
                        texts(value).ok_or_else(|| invalid("a string or an array of strings"))?,
                    );
                }
                "x-stream-match-unfiltered" => {
                    matches_unfiltered = value.as_bool().ok_or_else(|| invalid("a boolean"))?;
                }
                // A failover keeps the consumer and its deliveries, so there is nothing to tell it.
                "x-cancel-on-ha-failover" => {}
                _ => read.unused.push(key.into_owned()),
            }
        }
        read.filter = values.map(|values| StreamFilter {
            values,
            matches_unfiltered,
        });
        Ok(read)
    }
}

pub(super) fn millis(value: &FieldValue) -> Option<Duration> {
    let millis = u64::try_from(value.as_i64()?).ok()?;
    Some(Duration::from_millis(millis))
}

fn texts(value: FieldValue) -> Option<BTreeSet<bytes::Bytes>> {
    let values = match value {
        FieldValue::Array(values) => values,
        single => vec![single],
    };
    let texts = values.into_iter().map(|value| match value {
        FieldValue::Text(text) => Some(text),
        _ => None,
    });
    texts.collect()
}

fn invalid_argument(name: &str, queue: &QueueDefinition, expected: &str) -> AmqpFault {
    let path = queue.path();
    AmqpFault::precondition(format!(
        "invalid arg '{name}' for {path}: expected {expected}"
    ))
}

fn stream_start(value: &FieldValue) -> Option<StreamStart> {
    if let FieldValue::Timestamp(seconds) = value {
        let millis = i64::try_from(*seconds).ok()?.checked_mul(1_000)?;
        return Some(StreamStart::Time(Timestamp::from_millis(millis)));
    }
    if let Some(offset) = value.as_i64() {
        return u64::try_from(offset).ok().map(StreamStart::Offset);
    }
    match value.as_str()? {
        "first" => Some(StreamStart::First),
        "last" => Some(StreamStart::Last),
        "next" => Some(StreamStart::Next),
        age => parse_age(age).map(StreamStart::Ago),
    }
}
