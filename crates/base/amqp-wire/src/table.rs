//! Field tables: message headers, arguments and peer properties.
//!
//! ```text
//! table  entry*; inside a method, a property list or another table it follows its length as a u32
//! entry  short string key, value
//! ```
//! [`value`] draws the values.

pub(crate) mod value;

use std::{fmt, iter};

use bytes::{BufMut, Bytes, BytesMut};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::primitives::{cut_to_short_string, put_short_string, take_short_string};
use crate::{AmqpDecodeError, AmqpFieldError};
use value::{EncodedFieldValue, FieldValue};

/// How deep tables and arrays may nest. The outermost table is level 1.
pub const TABLE_DEPTH_MAX: usize = 16;

/// A valid field table in its encoded form, so that it is passed on as it came. Values are decoded on demand.
///
/// Tables compare and hash by their bytes: use [`Self::sorted`] to ignore the order of entries. Keys may repeat.
///
/// Building a table cannot fail, and the result always parses: a key is cut to 255 bytes, and a table or array that
/// would nest deeper than [`TABLE_DEPTH_MAX`] becomes [`FieldValue::Void`].
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FieldTable(Bytes);

impl FieldTable {
    /// Validates `entries`, which have no length before them, without copying or allocating.
    pub fn parse(entries: Bytes) -> Result<Self, AmqpDecodeError> {
        Self::validated(entries).map_err(AmqpDecodeError::Table)
    }

    pub(crate) fn validated(entries: Bytes) -> Result<Self, AmqpFieldError> {
        validate_entries(&entries, TABLE_DEPTH_MAX)?;
        Ok(Self(entries))
    }

    /// The encoded entries, as [`Self::parse`] takes them.
    pub fn as_bytes(&self) -> &Bytes {
        &self.0
    }

    /// Whether the table has no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keys and values in their encoded order. Strings and nested tables are slices of the table.
    pub fn iter(&self) -> impl Iterator<Item = (Bytes, FieldValue)> + '_ {
        self.entries().filter_map(|entry| {
            Some((
                self.0.slice_ref(entry.key),
                entry.value.decode(&self.0).ok()?,
            ))
        })
    }

    /// The value of the first entry with this key. Skips the other values without decoding them.
    pub fn get(&self, key: &str) -> Option<FieldValue> {
        self.get_by_bytes(key.as_bytes())
    }

    /// [`Self::get`] for a key that need not be UTF-8, such as one from [`Self::iter`].
    pub fn get_by_bytes(&self, key: &[u8]) -> Option<FieldValue> {
        let entry = self.entries().find(|entry| entry.key == key)?;
        entry.value.decode(&self.0).ok()
    }

    /// A copy with one entry for `key`, in the position of the first existing one or else at the end. Other entries
    /// keep their bytes.
    #[must_use]
    pub fn with(&self, key: impl AsRef<[u8]>, value: FieldValue) -> Self {
        let key = cut_to_short_string(key.as_ref());
        let mut out = BytesMut::with_capacity(self.0.len());
        let mut entries = self.entries();
        for entry in entries.by_ref().take_while(|entry| entry.key != key) {
            out.put_slice(entry.encoded);
        }
        put_entry(&mut out, key, &value);
        for entry in entries.filter(|entry| entry.key != key) {
            out.put_slice(entry.encoded);
        }
        Self(out.freeze())
    }

    /// A copy without the entries for `key`. Other entries keep their bytes.
    #[must_use]
    pub fn without(&self, key: impl AsRef<[u8]>) -> Self {
        self.rebuilt_from(self.entries().filter(|entry| entry.key != key.as_ref()))
    }

    /// A copy with the entries sorted by key. Equal keys, and the entries of nested tables, keep their order.
    #[must_use]
    pub fn sorted(&self) -> Self {
        let mut entries: Vec<_> = self.entries().collect();
        entries.sort_by_key(|entry| entry.key);
        self.rebuilt_from(entries.into_iter())
    }

    fn entries(&self) -> impl Iterator<Item = EncodedTableEntry<'_>> {
        let mut input = &*self.0;
        // The table is valid, so only its end makes `take` fail.
        iter::from_fn(move || EncodedTableEntry::take(&mut input).ok())
    }

    fn rebuilt_from<'a>(&self, entries: impl Iterator<Item = EncodedTableEntry<'a>>) -> Self {
        let mut out = BytesMut::with_capacity(self.0.len());
        entries.for_each(|entry| out.put_slice(entry.encoded));
        Self(out.freeze())
    }
}

impl<K: AsRef<[u8]>> FromIterator<(K, FieldValue)> for FieldTable {
    fn from_iter<I: IntoIterator<Item = (K, FieldValue)>>(entries: I) -> Self {
        let mut out = BytesMut::new();
        for (key, value) in entries {
            put_entry(&mut out, key.as_ref(), &value);
        }
        Self(out.freeze())
    }
}

impl fmt::Debug for FieldTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// `{key: value, key: value}`
impl fmt::Display for FieldTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, (key, value)) in self.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{}: {value}", String::from_utf8_lossy(&key))?;
        }
        f.write_str("}")
    }
}

impl Serialize for FieldTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for FieldTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(Bytes::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

struct EncodedTableEntry<'a> {
    key: &'a [u8],
    value: EncodedFieldValue<'a>,
    /// The whole entry.
    encoded: &'a [u8],
}

impl<'a> EncodedTableEntry<'a> {
    fn take(input: &mut &'a [u8]) -> Result<Self, AmqpFieldError> {
        let start = *input;
        let key = take_short_string(input)?;
        let value = EncodedFieldValue::take(input)?;
        let (encoded, _) = start.split_at(start.len() - input.len());
        Ok(Self {
            key,
            value,
            encoded,
        })
    }
}

/// Checks a table that may have `levels` levels, itself included.
fn validate_entries(mut input: &[u8], levels: usize) -> Result<(), AmqpFieldError> {
    let below = levels.checked_sub(1).ok_or(AmqpFieldError::TooDeep)?;
    while !input.is_empty() {
        EncodedTableEntry::take(&mut input)?.value.validate(below)?;
    }
    Ok(())
}

fn put_entry(out: &mut BytesMut, key: &[u8], value: &FieldValue) {
    put_short_string(out, key);
    value.put(out, TABLE_DEPTH_MAX - 1);
}
