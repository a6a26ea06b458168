//! A prost codec that rejects requests whose decoded size would far exceed their wire size.
//!
//! An empty record takes two bytes on the wire and over a hundred in memory, so 16 MiB of them would take a gigabyte.
//! The decoder therefore first counts a request's elements (nested messages, repeated strings) using the descriptors,
//! and skips payloads.

mod elements;

use std::fmt::Display;
use std::marker::PhantomData;

use bytes::Buf;
use prost::{Message, Name};
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::reason::Reason;
use crate::v1;
use elements::{ELEMENTS_MAX, Elements};

/// The codec of every service. Encodes `T` and decodes `U`.
#[derive(Clone, Copy, Debug)]
pub struct BoundedCodec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for BoundedCodec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for BoundedCodec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Name + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = ProtobufEncoder<T>;
    type Decoder = BoundedDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        ProtobufEncoder(PhantomData)
    }

    fn decoder(&mut self) -> Self::Decoder {
        BoundedDecoder::default()
    }
}

/// Writes messages.
#[derive(Debug)]
pub struct ProtobufEncoder<T>(PhantomData<T>);

impl<T: Message> Encoder for ProtobufEncoder<T> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, message: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode_raw(buffer);
        Ok(())
    }
}

/// Decodes messages, counting a request's elements first.
#[derive(Debug)]
pub struct BoundedDecoder<U> {
    elements: Option<&'static Elements>,
    message: PhantomData<U>,
}

impl<U: Message + Name + Default> Default for BoundedDecoder<U> {
    fn default() -> Self {
        Self {
            elements: Elements::of_request(U::NAME),
            message: PhantomData,
        }
    }
}

impl<U: Message + Name + Default> BoundedDecoder<U> {
    /// Decodes one message from a contiguous buffer.
    ///
    /// # Errors
    /// A status with the reason `MESSAGE_TOO_LARGE` or `MALFORMED_MESSAGE`.
    pub fn read(&self, mut buffer: impl Buf) -> Result<U, Status> {
        if let Some(elements) = self.elements
            && elements
                .are_too_many(buffer.chunk())
                .ok_or_else(|| malformed(&"a field is cut off or has an invalid key", U::NAME))?
        {
            let message = format!(
                "the message has more than {ELEMENTS_MAX} records, headers or other parts, which is the limit; send \
                 smaller ones, or records as encoded batches"
            );
            let error = v1::Error::new(Reason::MessageTooLarge, message);
            return Err(error.with("limit", ELEMENTS_MAX).into());
        }
        U::decode(&mut buffer).map_err(|error| malformed(&error, U::NAME))
    }
}

fn malformed(problem: &dyn Display, name: &str) -> Status {
    let message = format!("{problem}; the bytes are not a valid {name}, see proto/strandline/v1");
    v1::Error::new(Reason::MalformedMessage, message).into()
}

impl<U: Message + Name + Default> Decoder for BoundedDecoder<U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        self.read(buffer).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(bytes: &[u8]) -> String {
        let decoder = BoundedDecoder::<v1::ProduceStreamRequest>::default();
        decoder
            .read(bytes)
            .map_err(|status| v1::Error::from_status(&status).reason)
            .unwrap_err()
    }

    #[test]
    fn a_message_of_a_million_empty_records_is_refused_before_it_is_decoded() {
        let records = vec![v1::Record::default(); 1_000_000];
        let request = v1::ProduceStreamRequest {
            batch: Some(v1::ProduceBatch {
                payload: Some(v1::produce_batch::Payload::Records(v1::PlainRecords {
                    records,
                    ..v1::PlainRecords::default()
                })),
                ..v1::ProduceBatch::default()
            }),
            acks: 0,
        };
        assert_eq!(reason(&request.encode_to_vec()), "MESSAGE_TOO_LARGE");
    }

    #[test]
    fn records_after_an_unknown_group_are_counted_too() {
        // Field 100 as an empty group, which prost skips; then `records`, empty, over and over.
        let group = [0xa3, 0x06, 0xa4, 0x06];
        let records: Vec<_> = group
            .into_iter()
            .chain([0x0a, 0].repeat(1_000_000))
            .collect();
        let encoded = |tag, content: &[u8]| {
            let mut bytes = Vec::new();
            prost::encoding::bytes::encode(tag, &content.to_vec(), &mut bytes);
            bytes
        };
        let batch = v1::produce_batch::Payload::Records(v1::PlainRecords::default());
        let mut head = Vec::new();
        batch.encode(&mut head);
        let tag = u32::from(head[0] >> 3);
        let request = encoded(1, &encoded(tag, &records));
        assert!(v1::ProduceStreamRequest::decode(&request[..]).is_ok());
        assert_eq!(reason(&request), "MESSAGE_TOO_LARGE");
    }

    #[test]
    fn values_deep_inside_a_field_table_are_counted_too() {
        let array = |values| v1::AmqpValue {
            kind: Some(v1::amqp_value::Kind::Array(v1::AmqpArray { values })),
        };
        let wide = array(vec![v1::AmqpValue::default(); ELEMENTS_MAX]);
        let deep = (0..40).fold(wide, |inner, _| array(vec![inner]));
        let request = v1::CreateQueueRequest {
            arguments: [("x".to_owned(), deep)].into(),
            ..v1::CreateQueueRequest::default()
        };
        let decoder = BoundedDecoder::<v1::CreateQueueRequest>::default();
        let refused = decoder.read(&request.encode_to_vec()[..]).unwrap_err();
        assert_eq!(v1::Error::from_status(&refused).reason, "MESSAGE_TOO_LARGE");
    }

    #[test]
    fn malformed_bytes_are_refused_and_truncation_never_panics() {
        assert_eq!(reason(b"\xff\xff\xff"), "MALFORMED_MESSAGE");
        let record = v1::Record {
            headers: vec![v1::Header::default()],
            value: Some(bytes::Bytes::from_static(b"value")),
            ..v1::Record::default()
        };
        let request = v1::ProduceRequest {
            batches: vec![v1::ProduceBatch {
                topic: "t".to_owned(),
                payload: Some(v1::produce_batch::Payload::Records(v1::PlainRecords {
                    records: vec![record],
                    ..v1::PlainRecords::default()
                })),
                ..v1::ProduceBatch::default()
            }],
            acks: 0,
        };
        let bytes = request.encode_to_vec();
        let decoder = BoundedDecoder::<v1::ProduceRequest>::default();
        for cut in 0..bytes.len() {
            let _ = decoder.read(&bytes[..cut]);
        }
        assert_eq!(decoder.read(&bytes[..]).unwrap(), request);
    }
}
