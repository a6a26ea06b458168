//! A record to write.

use bytes::Bytes;
use model::batch::RecordHeader;
use model::{PartitionIndex, Timestamp, TopicName};

/// Most bytes that a record takes in a batch beside its key, value and headers: its attributes and seven varints.
const FRAME_BYTES_MAX: usize = 40;
/// The same for a header: two varints.
const HEADER_FRAME_BYTES_MAX: usize = 10;

/// A record to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingRecord {
    /// The topic that it goes to.
    pub topic: TopicName,
    /// The partition; `None`: by its key, without one wherever a batch is open.
    pub partition: Option<PartitionIndex>,
    /// The key; `None` is null, which differs from empty.
    pub key: Option<Bytes>,
    /// The value; `None` is null, which differs from empty.
    pub value: Option<Bytes>,
    /// The headers, in order. Keys may repeat.
    pub headers: Vec<RecordHeader>,
    /// When it was created; `None`: when it is sent.
    pub timestamp: Option<Timestamp>,
}

impl OutgoingRecord {
    /// A record for a topic, with nothing in it yet.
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

    /// Sends it to this partition, whatever its key.
    #[must_use]
    pub fn partition(self, partition: PartitionIndex) -> Self {
        Self {
            partition: Some(partition),
            ..self
        }
    }

    /// Gives it a key. Records of one key go to one partition, and are read in the order in which they were sent.
    #[must_use]
    pub fn key(self, key: impl Into<Bytes>) -> Self {
        Self {
            key: Some(key.into()),
            ..self
        }
    }

    /// Gives it a value.
    #[must_use]
    pub fn value(self, value: impl Into<Bytes>) -> Self {
        Self {
            value: Some(value.into()),
            ..self
        }
    }

    /// Adds a header behind the others.
    #[must_use]
    pub fn header(mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        self.headers.push(RecordHeader {
            key: key.into(),
            value: Some(value.into()),
        });
        self
    }

    /// Says when it was created.
    #[must_use]
    pub fn timestamp(self, timestamp: Timestamp) -> Self {
        Self {
            timestamp: Some(timestamp),
            ..self
        }
    }

    /// Most bytes that it takes in a batch, before compression.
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
    fn no_record_takes_more_bytes_in_a_batch_than_were_reckoned() {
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
            // The widest difference of timestamps that there is.
            builder.push(Timestamp::from_millis(0), None, None, &[]);
            let before = builder.plain_bytes();
            let late = Timestamp::from_millis(i64::MAX);
            builder.push(late, key, value, &record.headers);
            assert!(builder.plain_bytes() - before <= record.bytes_max());
        }
    }
}
