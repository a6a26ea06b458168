//! A record to write.

use bytes::Bytes;
use model::batch::RecordHeader;
use model::{PartitionIndex, Timestamp, TopicName};

/// Maximum encoding overhead of a record: its attributes and seven varints.
const FRAME_BYTES_MAX: usize = 40;
/// Maximum encoding overhead of a header: two varints.
const HEADER_FRAME_BYTES_MAX: usize = 10;

/// A record to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingRecord {
    /// The destination topic.
    pub topic: TopicName,
    /// The partition. With `None`, the key selects it; records without a key join an open batch.
    pub partition: Option<PartitionIndex>,
    /// The key; `None` is null, which differs from empty.
    pub key: Option<Bytes>,
    /// The value; `None` is null, which differs from empty.
    pub value: Option<Bytes>,
    /// The headers, in order. Keys may repeat.
    pub headers: Vec<RecordHeader>,
    /// The creation time; `None` uses the send time.
    pub timestamp: Option<Timestamp>,
}

impl OutgoingRecord {
    /// Creates an empty record for a topic.
    pub fn new(topic: TopicName) -> Self {
        Self {
            topic,
            partition: None,
            key: None,
            value: None,
            headers: Vec::new(),
            timestamp: None,
        }
    }

    /// Sets the partition, overriding the key's.
    #[must_use]
    pub fn partition(self, partition: PartitionIndex) -> Self {
        Self {
            partition: Some(partition),
            ..self
        }
    }

    /// Sets the key. Records with the same key go to the same partition and are read in send order.
    #[must_use]
    pub fn key(self, key: impl Into<Bytes>) -> Self {
        Self {
            key: Some(key.into()),
            ..self
        }
    }

    /// Sets the value.
    #[must_use]
    pub fn value(self, value: impl Into<Bytes>) -> Self {
        Self {
            value: Some(value.into()),
            ..self
        }
    }

    /// Appends a header.
    #[must_use]
    pub fn header(mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        self.headers.push(RecordHeader {
            key: key.into(),
            value: Some(value.into()),
        });
        self
    }

    /// Sets the creation time.
    #[must_use]
    pub fn timestamp(self, timestamp: Timestamp) -> Self {
        Self {
            timestamp: Some(timestamp),
            ..self
        }
    }

    /// Upper bound of the encoded size, before compression.
    pub(super) fn bytes_max(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let headers = self.headers.iter();
        let headers = headers
            .map(|header| HEADER_FRAME_BYTES_MAX + header.key.len() + length(&header.value))
            .sum::<usize>();
        FRAME_BYTES_MAX + length(&self.key) + length(&self.value) + headers
    }
}

#[cfg(test)]
mod tests {
    use model::batch::{BatchBuilder, Codec};

    use super::*;

    #[test]
    fn no_record_takes_more_bytes_in_a_batch_than_estimated() {
        let topic = || TopicName::new("t").unwrap();
        let value = vec![0; 3 << 20];
        let full = OutgoingRecord::new(topic())
            .key("key")
            .value(value)
            .header("a", "b")
            .header("a", "");
        for record in [OutgoingRecord::new(topic()), full] {
            let mut builder = BatchBuilder::new(Codec::None);
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            // The largest possible timestamp delta.
            builder.push(Timestamp::from_millis(0), None, None, &[]);
            let before = builder.plain_bytes();
            let late = Timestamp::from_millis(i64::MAX);
            builder.push(late, key, value, &record.headers);
            assert!(builder.plain_bytes() - before <= record.bytes_max());
        }
    }
}
