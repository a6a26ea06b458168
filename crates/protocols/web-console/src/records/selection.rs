//! The partitions and records that an address asks for, and positions in them.

use std::num::NonZeroU32;
use std::ops::Range;

use memchr::memmem::Finder;
use rpc::v1;

use super::decode::{self, ReadableRecord};
use super::json::unescaped;
use crate::address::FormFields;
use crate::reply::PageError;
use crate::visit::Visit;

/// The partitions that one page merges. It reads from each, and its links hold an offset for each.
pub(crate) const MERGED_MAX: i32 = 256;

/// Selects records by their exact key, by text in their key, value or headers, and by a jq expression.
#[derive(Default)]
pub(crate) struct RecordFilter {
    key: Option<String>,
    text: Option<Finder<'static>>,
    pub(crate) jq: Option<String>,
    /// The earliest timestamp. Producers set timestamps, so older ones may follow the first record that has it.
    pub(crate) since_ms: Option<i64>,
    /// Whether aborted and undecided records are shown too.
    pub(crate) shows_uncommitted: bool,
}

impl RecordFilter {
    pub(crate) fn is_search(&self) -> bool {
        self.key.is_some() || self.text.is_some() || self.jq.is_some()
    }

    pub(crate) fn isolation(&self) -> v1::IsolationLevel {
        match self.shows_uncommitted {
            true => v1::IsolationLevel::ReadUncommitted,
            false => v1::IsolationLevel::ReadCommitted,
        }
    }

    /// Fails unless the jq expression may run.
    pub(crate) async fn check(&self, visit: &Visit) -> Result<(), PageError> {
        match &self.jq {
            None => Ok(()),
            // That site could learn about the records from how long the page takes.
            Some(_) if visit.is_linked_from_elsewhere => Err(PageError::invalid(
                "this jq filter may come from a link on another site; press `Show` to run it",
            )),
            Some(jq) => decode::call(&visit.api, "", &[], jq).await.map(drop),
        }
    }

    /// The text to mark; may be empty.
    pub(crate) fn needle(&self) -> &[u8] {
        self.text.as_ref().map(Finder::needle).unwrap_or_default()
    }

    pub(crate) fn matches(&self, readable: &ReadableRecord) -> bool {
        let record = &readable.record;
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        if !readable.passes_jq
            || self
                .since_ms
                .is_some_and(|since| record.timestamp_ms() < since)
            || self
                .key
                .as_ref()
                .is_some_and(|wanted| key != Some(wanted.as_bytes()))
        {
            return false;
        }
        let Some(text) = &self.text else {
            return true;
        };
        let has_text = |bytes: &[u8]| {
            text.find(bytes).is_some()
                || unescaped(bytes).is_some_and(|plain| text.find(plain.as_bytes()).is_some())
        };
        let contains = |bytes: Option<&[u8]>| bytes.is_some_and(has_text);
        let in_header =
            |one: &v1::Header| contains(Some(&one.key[..])) || contains(one.value.as_deref());
        contains(key) || contains(value) || record.headers.iter().any(in_header)
    }
}

/// The parameters `partition` (a number, a range `256-511`, or `all`), `key`, `text`, `jq` and `uncommitted`.
pub(crate) struct RecordSelection {
    /// At least one and at most [`MERGED_MAX`].
    pub(crate) partitions: Range<i32>,
    pub(crate) filter: RecordFilter,
}

impl RecordSelection {
    pub(crate) fn parse(query: &FormFields, topic: &v1::TopicInfo) -> Result<Self, PageError> {
        let total = topic.partitions.len() as i32;
        let (asked, key) = (query.get("partition"), query.get("key"));
        // A key selects no partition: clients hash keys differently, and partitions may have been added.
        let range = match asked {
            None | Some("all") => Some((0, total - 1)),
            Some(text) => {
                let (first, last) = text.split_once('-').unwrap_or((text, text));
                first.parse::<i32>().ok().zip(last.parse::<i32>().ok())
            }
        };
        let range = range.filter(|&(first, last)| 0 <= first && first <= last && last < total);
        let (first, last) = range.ok_or_else(|| no_partition(asked.unwrap_or("0"), topic))?;
        Ok(Self {
            partitions: first..(last + 1).min(first + MERGED_MAX),
            filter: RecordFilter {
                key: key.map(str::to_owned),
                text: query.get("text").map(|text| Finder::new(text).into_owned()),
                jq: query
                    .get("jq")
                    .filter(|it| !it.trim().is_empty())
                    .map(str::to_owned),
                since_ms: None,
                shows_uncommitted: query.get("uncommitted").is_some(),
            },
        })
    }

    /// Parses a [`cursor`], with one entry per selected partition. One that was added since then is at its beginning.
    pub(crate) fn parse_cursor(&self, text: &str) -> Result<Vec<Option<i64>>, PageError> {
        let mut entries = text.split('.');
        let entry = |_| match entries.next().unwrap_or("0") {
            "-" => Ok(None),
            digits => match digits.parse::<i64>() {
                Ok(offset) if offset >= 0 => Ok(Some(offset)),
                _ => Err(PageError::invalid(
                    "the offsets in this address are malformed; open the topic again",
                )),
            },
        };
        self.partitions.clone().map(entry).collect()
    }
}

/// A position between two records in each partition, for an address. `None` stands for one that could not be read.
pub(crate) fn cursor(offsets: &[Option<i64>]) -> String {
    let entry = |offset: &Option<i64>| offset.map_or("-".to_owned(), |offset| offset.to_string());
    offsets.iter().map(entry).collect::<Vec<_>>().join(".")
}

/// The value of `partition` that selects these partitions.
pub(crate) fn range_word(partitions: &Range<i32>) -> String {
    match partitions.len() {
        1 => partitions.start.to_string(),
        _ => format!("{}-{}", partitions.start, partitions.end - 1),
    }
}

/// Where the broker puts a key.
pub(crate) fn key_partition(key: &[u8], topic: &v1::TopicInfo) -> Option<i32> {
    let total = NonZeroU32::new(topic.partitions.len() as u32)?;
    Some(rpc::wire_partition(model::partitioner::partition_for_key(
        key, total,
    )))
}

pub(crate) fn no_partition(asked: &str, topic: &v1::TopicInfo) -> PageError {
    let (name, last) = (&topic.name, topic.partitions.len().saturating_sub(1));
    PageError::invalid(format!(
        "topic `{name}` has no partition `{asked}`: choose from 0 to {last}"
    ))
}

/// Parses the partition and offset of one record.
pub(crate) fn parse_position(partition: &str, offset: &str) -> Result<(i32, i64), PageError> {
    let position = partition
        .parse::<i32>()
        .ok()
        .zip(offset.parse::<i64>().ok());
    let position = position.filter(|&(partition, offset)| partition >= 0 && offset >= 0);
    position.ok_or_else(|| {
        PageError::not_found(format!(
            "`{partition}/{offset}` is not a partition and an offset"
        ))
    })
}
