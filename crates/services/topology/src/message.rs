//! An AMQP message as a record, and any record as an AMQP message.
//!
//! ```text
//! key                 the header x-partition-key, if the message has one
//! value               the body
//! header amqp         the exchange, the routing key and the properties: [`RecordEnvelope`]
//! header amqp-key     the routing key as received, if that is not UTF-8
//! header amqp-bcc     a field table with BCC, if the message may be routed again
//! header amqp-deaths  a field table whose keys are the queues that it has died in since it was published or
//!                     rejected, if it may die again
//! header amqp-import  in a stream, how far an import is complete: `OFFSET CHECKSUM SOURCE`
//! ```
//! A record without a valid header `amqp` comes from Kafka or gRPC. Its headers become the message's, and its key
//! becomes `x-partition-key`.

use amqp_wire::{
    ENVELOPE_HEADER, PARTITION_KEY, ROUTING_KEY_HEADER, RecordEnvelope, RoutingKey,
    SHORT_STRING_BYTES_MAX, ShortText,
};
use bytes::Bytes;
use model::batch::{Record, RecordHeader};
use serde::{Deserialize, Serialize};

use crate::{BasicProperties, FieldTable, FieldValue};

pub(crate) const BCC_HEADER: &[u8] = b"amqp-bcc";
pub(crate) const DEATHS_HEADER: &[u8] = b"amqp-deaths";
/// The record header that says how far a stream has been imported.
pub const IMPORT_HEADER: &[u8] = b"amqp-import";

/// Flags that announce no property.
const NO_PROPERTIES: &[u8] = &[0, 0];

/// The most bytes of a Kafka record's headers that a message gets, so that they fit the usual frame of 128 KiB.
const FOREIGN_HEADER_BYTES_MAX: usize = 120 << 10;
/// The header that counts those that did not fit.
const OMITTED_HEADERS: &str = "x-strandline-omitted-headers";
/// The lengths and the type of a table's entry.
const ENTRY_OVERHEAD_BYTES: usize = 6;

/// A message as AMQP carries it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AmqpMessage {
    /// The exchange that it was published to; UTF-8.
    pub exchange: Bytes,
    /// Its routing key; any bytes.
    pub routing_key: Bytes,
    /// The property flags and list, as received. The router takes no bytes at all as no properties.
    pub properties: Bytes,
    /// The payload.
    pub body: Bytes,
}

impl AmqpMessage {
    /// The message in `record`. One from Kafka or gRPC appears as published to `queue` through the default exchange.
    pub fn from_record(record: &Record, queue: &str) -> Self {
        let mut message = Self::unpack(record).unwrap_or_else(|| {
            let (name, _) = queue.split_at(queue.floor_char_boundary(SHORT_STRING_BYTES_MAX));
            Self {
                routing_key: Bytes::copy_from_slice(name.as_bytes()),
                properties: foreign_properties(record),
                ..Self::default()
            }
        });
        message.body = record.value.clone().unwrap_or_default();
        message
    }

    /// Whether `record` was published as an AMQP message.
    pub fn is_in(record: &Record) -> bool {
        Self::unpack(record).is_some()
    }

    /// All but the body.
    fn unpack(record: &Record) -> Option<Self> {
        let envelope = RecordEnvelope::decode(header_of(record, ENVELOPE_HEADER)?)?;
        let received = header_of(record, ROUTING_KEY_HEADER);
        let received = received.filter(|key| key.len() <= SHORT_STRING_BYTES_MAX);
        Some(Self {
            exchange: envelope.exchange,
            routing_key: received.cloned().unwrap_or(envelope.routing_key),
            properties: envelope.properties,
            body: Bytes::new(),
        })
    }
}

/// Whether a record header is one of those that hold the parts of an AMQP message.
pub fn is_amqp_record_header(key: &[u8]) -> bool {
    [
        ENVELOPE_HEADER,
        ROUTING_KEY_HEADER,
        BCC_HEADER,
        DEATHS_HEADER,
        IMPORT_HEADER,
    ]
    .contains(&key)
}

/// The headers `amqp` and `amqp-key`. The exchange and the routing key must fit a short string.
pub(crate) fn envelope_headers(message: &AmqpMessage, properties: &[u8]) -> Vec<RecordHeader> {
    let (exchange, key) = (&message.exchange, &message.routing_key);
    if str::from_utf8(key).is_ok() {
        return vec![envelope(exchange, key, properties)];
    }
    let text = ShortText::from(&*RoutingKey::text_of(key));
    let received = RecordHeader {
        key: Bytes::from_static(ROUTING_KEY_HEADER),
        value: Some(key.clone()),
    };
    vec![envelope(exchange, text.as_bytes(), properties), received]
}

fn envelope(exchange: &[u8], routing_key: &[u8], properties: &[u8]) -> RecordHeader {
    let properties = if properties.is_empty() {
        NO_PROPERTIES
    } else {
        properties
    };
    RecordHeader {
        key: Bytes::from_static(ENVELOPE_HEADER),
        value: Some(RecordEnvelope::encode(exchange, routing_key, properties)),
    }
}

pub(crate) fn header_of<'a>(record: &'a Record, key: &[u8]) -> Option<&'a Bytes> {
    let header = record.headers.iter().find(|header| header.key == key)?;
    header.value.as_ref()
}

fn foreign_properties(record: &Record) -> Bytes {
    let key = record
        .key
        .as_ref()
        .filter(|_| header_of(record, PARTITION_KEY.as_bytes()).is_none());
    let headers = record
        .headers
        .iter()
        .map(|header| (&*header.key, header.value.as_ref()));
    let (mut bytes_left, mut omitted) = (FOREIGN_HEADER_BYTES_MAX, 0);
    let mut table: FieldTable = headers
        .chain(key.map(|key| (PARTITION_KEY.as_bytes(), Some(key))))
        .filter_map(|(name, value)| {
            let bytes = name.len() + value.map_or(0, Bytes::len) + ENTRY_OVERHEAD_BYTES;
            if bytes > bytes_left {
                omitted += 1;
                return None;
            }
            bytes_left -= bytes;
            Some((
                name,
                value.cloned().map_or(FieldValue::Void, FieldValue::Text),
            ))
        })
        .collect();
    if omitted > 0 {
        table = table.with(OMITTED_HEADERS, FieldValue::I64(omitted));
    }
    if table.is_empty() {
        return Bytes::from_static(NO_PROPERTIES);
    }
    let properties = BasicProperties {
        headers: Some(table),
        ..BasicProperties::default()
    };
    properties.encode()
}
