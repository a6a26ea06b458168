//! Erases a key from an error topic, where every other record must stay. No I/O.
//!
//! An error topic is not compacted, since a key may have several errors. Its cleaning removes only what an *erasure record*
//! names: the earlier records of its key, and itself. An erasure record is a tombstone whose only header is [`HEADER`].

use std::collections::BTreeMap;

use metadata::Topic;
use model::Offset;
use model::batch::{KeyedBatch, KeyedRecord, RecordHeader};

const HEADER: &[u8] = b"strandline.erasure";
/// A transform adds this header to each failed record, which may have brought any other with it.
const HEADER_OF_ERRORS: &[u8] = b"transform.stage";
/// A pass ends early once its keys take this much memory.
const BYTES_MAX: usize = 8 << 20;
/// About what an entry takes besides its key.
const ENTRY_BYTES: usize = 64;

/// Whether a topic's cleanings remove only erased keys. Any other topic that is not compacted now was so when it got its orders.
pub(crate) fn is_error_topic(topic: &Topic) -> bool {
    !topic.config().cleanup.compact && topic.name().as_str().ends_with(".errors")
}

/// The header of an erasure record.
pub(crate) fn header() -> RecordHeader {
    RecordHeader {
        key: HEADER.into(),
        value: Some(Vec::new().into()),
    }
}

/// The keys of erasure records, each with the offset of its last.
#[derive(Default)]
pub(crate) struct ErasedKeys {
    last_offsets: BTreeMap<Vec<u8>, Offset>,
    bytes: usize,
}

impl ErasedKeys {
    pub(crate) fn is_empty(&self) -> bool {
        self.last_offsets.is_empty()
    }

    /// Adds the next batch, unless the map is full.
    pub(crate) fn add(&mut self, batch: &KeyedBatch<'_>) -> bool {
        if self.bytes >= BYTES_MAX {
            return false;
        }
        for record in batch.records().filter(is_erasure) {
            let key = record.key.unwrap_or_default();
            self.bytes += ENTRY_BYTES + key.len();
            self.last_offsets.insert(key.to_vec(), record.offset);
        }
        true
    }

    pub(crate) fn covers(&self, record: &KeyedRecord<'_>) -> bool {
        let last = record.key.and_then(|key| self.last_offsets.get(key));
        last.is_some_and(|last| record.offset <= *last)
    }
}

fn is_erasure(record: &KeyedRecord<'_>) -> bool {
    record.is_tombstone
        && record.header(HEADER).is_some()
        && record.header(HEADER_OF_ERRORS).is_none()
}
