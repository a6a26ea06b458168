//! How a key or a value names its schema, as Confluent's serializers write it.
//!
//! ```text
//! in front of the payload   0 | id: u32, big-endian | message indexes | payload
//! or in a record header     0 | id | message indexes      or      1 | GUID: 16 bytes | message indexes
//!
//! message indexes           only Protobuf: a count and that many indexes, as zigzag varints. Count 0 means [0].
//! ```

use std::fmt;

use prost::encoding::{decode_varint, encode_varint};
use serde::{Deserialize, Serialize};

use crate::Misfit;

/// A record's key or its value.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordPart {
    Key,
    Value,
}

/// The name of a schema in a record.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SchemaTag {
    Id(u32),
    Guid([u8; 16]),
}

/// A key or a value that names a schema.
#[derive(Clone, Copy, Debug)]
pub struct FramedBytes<'a> {
    /// The schema.
    pub tag: SchemaTag,
    /// The rest of the header, if the tag is there.
    header: Option<&'a [u8]>,
    pub(crate) rest: &'a [u8],
}

impl RecordPart {
    /// The record header that may name its schema.
    pub const fn header(self) -> &'static [u8] {
        match self {
            Self::Key => b"__key_schema_id",
            Self::Value => b"__value_schema_id",
        }
    }

    /// The one of the two that it stands for.
    #[inline]
    pub fn of<T>(self, key: T, value: T) -> T {
        match self {
            Self::Key => key,
            Self::Value => value,
        }
    }

    /// Its subject in a topic.
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{self}")
    }
}

impl fmt::Display for RecordPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.of("key", "value"))
    }
}

impl fmt::Display for SchemaTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => id.fmt(f),
            Self::Guid(guid) => apache_avro::Uuid::from_bytes(*guid).fmt(f),
        }
    }
}

impl<'a> FramedBytes<'a> {
    /// `header` is the value of the record's last [`RecordPart::header`]. As in clients, it takes precedence.
    #[inline]
    pub fn of(bytes: &'a [u8], header: Option<&'a [u8]>) -> Option<Self> {
        let (tag, rest) = match header.unwrap_or(bytes) {
            [0, a, b, c, d, rest @ ..] => {
                (SchemaTag::Id(u32::from_be_bytes([*a, *b, *c, *d])), rest)
            }
            [1, rest @ ..] if header.is_some() => rest
                .split_first_chunk()
                .map(|(guid, rest)| (SchemaTag::Guid(*guid), rest))?,
            _ => return None,
        };
        Some(Self {
            tag,
            header: header.map(|_| rest),
            rest: header.map_or(rest, |_| bytes),
        })
    }

    /// Protobuf's message indexes, and its payload.
    pub(crate) fn split_indexes(mut self) -> Result<(Vec<usize>, &'a [u8]), Misfit> {
        let bytes = self.header.as_mut().unwrap_or(&mut self.rest);
        let mut next = || {
            let number = decode_varint(bytes)
                .ok()
                .filter(|it| it % 2 == 0 && *it < 1 << 20);
            number.map(|it| it as usize / 2).ok_or_else(|| {
                Misfit::new("the message indexes after the schema's id are missing or malformed")
            })
        };
        let indexes = (0..next()?).map(|_| next()).collect::<Result<_, _>>()?;
        Ok((indexes, self.rest))
    }
}

pub(crate) fn put_id(id: u32, out: &mut Vec<u8>) {
    out.push(0);
    out.extend(id.to_be_bytes());
}

pub(crate) fn put_indexes(indexes: &[usize], out: &mut Vec<u8>) {
    let indexes = if indexes == [0] { &[] } else { indexes };
    for number in [indexes.len()].iter().chain(indexes) {
        encode_varint(2 * *number as u64, out);
    }
}
