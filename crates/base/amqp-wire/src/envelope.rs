//! What a record keeps of an AMQP message beside its body, in one header.
//!
//! ```text
//! header amqp  u8 length, exchange; u8 length, routing key in UTF-8; the property flags and list as received
//! ```

use bytes::Bytes;

use crate::{BasicProperties, FieldValue};

/// The name of the record's header.
pub const ENVELOPE_HEADER: &[u8] = b"amqp";

/// The name of a second header, which holds a routing key that is not UTF-8.
pub const ROUTING_KEY_HEADER: &[u8] = b"amqp-key";
/// The message's header that is the record's key.
pub const PARTITION_KEY: &str = "x-partition-key";

/// The value of [`ENVELOPE_HEADER`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordEnvelope {
    /// UTF-8 that fits a short string.
    pub exchange: Bytes,
    /// UTF-8 that fits a short string.
    pub routing_key: Bytes,
    /// The property flags and list.
    pub properties: Bytes,
}

impl RecordEnvelope {
    /// `None` if the header is invalid. Any producer can write it, and invalid bytes would break a consumer's decoder.
    pub fn decode(header: &Bytes) -> Option<Self> {
        let mut rest = header.clone();
        let exchange = split_text(&mut rest)?;
        let routing_key = split_text(&mut rest)?;
        BasicProperties::decode(&rest).ok()?;
        Some(Self {
            exchange,
            routing_key,
            properties: rest,
        })
    }

    /// The header for these parts, which are as in the fields.
    pub fn encode(exchange: &[u8], routing_key: &[u8], properties: &[u8]) -> Bytes {
        let lengths = ([exchange.len() as u8], [routing_key.len() as u8]);
        [&lengths.0, exchange, &lengths.1, routing_key, properties]
            .concat()
            .into()
    }

    /// The header of the same message for a record with another key, or with none. It has no routing key, which often
    /// repeats the old key.
    pub fn with_partition_key(&self, key: Option<Bytes>) -> Option<Bytes> {
        let mut properties = BasicProperties::decode(&self.properties).ok()?;
        properties.headers = match key {
            Some(key) => {
                let table = properties.headers.unwrap_or_default();
                Some(table.with(PARTITION_KEY, FieldValue::Text(key)))
            }
            None => properties.headers.map(|it| it.without(PARTITION_KEY)),
        };
        let properties = properties.encode();
        Some(Self::encode(&self.exchange, &[], &properties))
    }
}

fn split_text(input: &mut Bytes) -> Option<Bytes> {
    let (length, rest) = input.split_first()?;
    let (text, rest) = rest.split_at_checked((*length).into())?;
    str::from_utf8(text).ok()?;
    let text = input.slice_ref(text);
    *input = input.slice_ref(rest);
    Some(text)
}
