//! Converts between protobuf records and batches.
//!
//! A batch is read with [`model::batch::Records`], which bounds what decompression may yield; each record then
//! becomes a message that shares the decompressed block.

use bytes::Bytes;
use model::Timestamp;
use model::batch::{Batch, BatchBuilder, BuildError, Codec, ProducerStamp, Record, RecordHeader};

use crate::{v1, wire_offset};

/// Builds one batch. Records without a timestamp get `now`; offsets are ignored.
pub fn encode<'a>(
    records: impl IntoIterator<Item = &'a v1::Record>,
    codec: Codec,
    producer: Option<ProducerStamp>,
    now: Timestamp,
) -> Result<Batch, BuildError> {
    let mut builder = BatchBuilder::new(codec);
    if let Some(stamp) = producer {
        builder = builder.with_producer(stamp);
    }
    let mut headers = Vec::new();
    for record in records {
        headers.clear();
        headers.extend(record.headers.iter().map(|header| RecordHeader {
            key: header.key.clone(),
            value: header.value.clone(),
        }));
        builder.push(
            record.timestamp_ms.map_or(now, Timestamp::from_millis),
            record.key.as_deref(),
            record.value.as_deref(),
            &headers,
        );
    }
    builder.build()
}

impl From<Record> for v1::Record {
    fn from(record: Record) -> Self {
        let header = |header: RecordHeader| v1::Header {
            key: header.key,
            value: header.value,
        };
        Self {
            key: record.key,
            value: record.value,
            headers: record.headers.into_iter().map(header).collect(),
            timestamp_ms: Some(record.timestamp.as_millis()),
            offset: Some(wire_offset(record.offset)),
        }
    }
}

/// Whether a record with this key, this value and these names of headers is worth a call of `DecodeRecords`.
pub fn may_be_framed<'a>(
    key: &Option<Bytes>,
    value: &Option<Bytes>,
    mut headers: impl Iterator<Item = &'a Bytes>,
) -> bool {
    let has_id =
        |bytes: &Bytes| matches!(bytes.first_chunk::<5>(), Some([0, id @ ..]) if *id != [0; 4]);
    key.iter().chain(value).any(has_id)
        || headers.any(|name| name == "__key_schema_id" || name == "__value_schema_id")
}
