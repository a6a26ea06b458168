//! Converts lines to records.

use bytes::Bytes;
use model::batch::{BatchBuilder, Record, RecordHeader};
use model::{Offset, Timestamp};

use crate::parsers::{KeyValueArg, Separator};

/// Maximum encoding overhead of a record.
const OVERHEAD_BYTES: usize = 40;

/// The conversion options that apply to every line.
#[derive(Debug)]
pub(super) struct RecordShape {
    separator: Option<Separator>,
    /// The value that stands for null.
    null_marker: Option<String>,
    headers: Vec<RecordHeader>,
    headers_bytes: usize,
}

/// A line split into key and value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LineRecord {
    pub(super) key: Option<Bytes>,
    pub(super) value: Bytes,
}

impl RecordShape {
    pub(super) fn new(
        separator: Option<Separator>,
        null_marker: Option<String>,
        headers: Vec<KeyValueArg>,
    ) -> Self {
        let header = |header: KeyValueArg| RecordHeader {
            key: header.key.into(),
            value: Some(header.value.into()),
        };
        let headers: Vec<_> = headers.into_iter().map(header).collect();
        let bytes = |header: &RecordHeader| {
            header.key.len() + header.value.as_ref().map_or(0, Bytes::len) + 10
        };
        let headers_bytes = headers.iter().map(bytes).sum();
        Self {
            separator,
            null_marker,
            headers,
            headers_bytes,
        }
    }

    /// Splits a line at the first separator; without one, the whole line is the value.
    pub(super) fn take_apart(&self, line: Bytes) -> LineRecord {
        let found = self.separator.as_ref().and_then(|Separator(separator)| {
            let at = line
                .windows(separator.len())
                .position(|window| window == separator)?;
            Some((line.slice(..at), line.slice(at + separator.len()..)))
        });
        match found {
            Some((key, value)) => LineRecord {
                key: Some(key),
                value,
            },
            None => LineRecord {
                key: None,
                value: line,
            },
        }
    }

    /// Whether a separator is configured but missing from this line.
    pub(super) fn lacks_key(&self, record: &LineRecord) -> bool {
        self.separator.is_some() && record.key.is_none()
    }

    pub(super) fn is_null(&self, value: &[u8]) -> bool {
        self.null_marker.as_deref().map(str::as_bytes) == Some(value)
    }

    /// Upper bound of the record's encoded size.
    pub(super) fn bytes_max(&self, record: &LineRecord) -> usize {
        OVERHEAD_BYTES
            + self.headers_bytes
            + record.key.as_ref().map_or(0, Bytes::len)
            + record.value.len()
    }

    /// Adds a line to a batch.
    pub(super) fn push(&self, batch: &mut BatchBuilder, record: &LineRecord, now: Timestamp) {
        batch.push(
            now,
            record.key.as_deref(),
            Some(&record.value[..]).filter(|value| !self.is_null(value)),
            &self.headers,
        );
    }

    /// Converts a line to a standalone record.
    pub(super) fn record(&self, record: LineRecord, now: Timestamp) -> Record {
        Record {
            offset: Offset::ZERO,
            timestamp: now,
            key: record.key,
            value: Some(record.value).filter(|value| !self.is_null(value)),
            headers: self.headers.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apart(separator: &str, line: &'static [u8]) -> (Option<Vec<u8>>, Vec<u8>) {
        let shape = RecordShape::new(Some(Separator(separator.into())), None, Vec::new());
        let record = shape.take_apart(Bytes::from_static(line));
        (record.key.map(|key| key.to_vec()), record.value.to_vec())
    }

    #[test]
    fn the_first_separator_splits_and_without_one_there_is_no_key() {
        assert_eq!(apart(":", b"k:v:w"), (Some(b"k".to_vec()), b"v:w".to_vec()));
        assert_eq!(apart(":", b":v"), (Some(Vec::new()), b"v".to_vec()));
        assert_eq!(apart("::", b"k:v::"), (Some(b"k:v".to_vec()), Vec::new()));
        assert_eq!(apart("::", b":"), (None, b":".to_vec()));
        assert_eq!(apart(":", b""), (None, Vec::new()));
    }
}
