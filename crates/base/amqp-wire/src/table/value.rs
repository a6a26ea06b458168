//! The values of field tables, with RabbitMQ's type bytes, which differ from the specification's.
//!
//! ```text
//! value  u8 type, then:
//! V      nothing            t     u8, 0 is false       D    u8 scale, u32
//! b B    i8, u8             f d   f32, f64             S x  u32 length, bytes
//! s u    i16, u16           l L   i64                  F    u32 length, entry*
//! I i    i32, u32           T     u64 seconds          A    u32 length, value*
//! ```

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};

use super::{FieldTable, validate_entries};
use crate::AmqpFieldError;
use crate::primitives::{
    put_long_string, put_with_length, take_array, take_bytes, take_u8, take_u16, take_u32, take_u64,
};

/// One value of a table or an array.
#[derive(Clone, Debug, PartialEq)]
pub enum FieldValue {
    /// `S`: a long string, usually but not always UTF-8.
    Text(Bytes),
    /// `T`: seconds since the Unix epoch.
    Timestamp(u64),
    /// `b`
    I8(i8),
    /// `B`
    U8(u8),
    /// `s`
    I16(i16),
    /// `u`
    U16(u16),
    /// `I`
    I32(i32),
    /// `i`
    U32(u32),
    /// `l`; `L` reads the same.
    I64(i64),
    /// `f`
    F32(f32),
    /// `d`
    F64(f64),
    /// `t`
    Bool(bool),
    /// `D`: `value` / 10<sup>`scale`</sup>.
    Decimal {
        /// The number of decimal places.
        scale: u8,
        /// The digits.
        value: u32,
    },
    /// `F`
    Table(FieldTable),
    /// `A`
    Array(Vec<FieldValue>),
    /// `x`
    Bytes(Bytes),
    /// `V`: no value.
    Void,
}

impl FieldValue {
    /// The value of any integer type. A timestamp is not one.
    pub fn as_i64(&self) -> Option<i64> {
        match *self {
            Self::I8(number) => Some(number.into()),
            Self::U8(number) => Some(number.into()),
            Self::I16(number) => Some(number.into()),
            Self::U16(number) => Some(number.into()),
            Self::I32(number) => Some(number.into()),
            Self::U32(number) => Some(number.into()),
            Self::I64(number) => Some(number),
            _ => None,
        }
    }

    /// The value of a float, a decimal or an integer, rounded if necessary.
    pub fn as_f64(&self) -> Option<f64> {
        match *self {
            Self::F32(number) => Some(number.into()),
            Self::F64(number) => Some(number),
            Self::Decimal { scale, value } => Some(f64::from(value) / 10_f64.powi(scale.into())),
            _ => self.as_i64().map(|number| number as f64),
        }
    }

    /// The content of a [`Self::Text`] that is UTF-8.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::Text(text) => str::from_utf8(text).ok(),
            _ => None,
        }
    }

    /// The content of a [`Self::Bool`].
    pub fn as_bool(&self) -> Option<bool> {
        match *self {
            Self::Bool(value) => Some(value),
            _ => None,
        }
    }

    /// The type's name in RabbitMQ's error messages.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Text(_) => "longstr",
            Self::Timestamp(_) => "timestamp",
            Self::I8(_) => "byte",
            Self::U8(_) => "unsignedbyte",
            Self::I16(_) => "short",
            Self::U16(_) => "unsignedshort",
            Self::I32(_) => "signedint",
            Self::U32(_) => "unsignedint",
            Self::I64(_) => "long",
            Self::F32(_) => "float",
            Self::F64(_) => "double",
            Self::Bool(_) => "bool",
            Self::Decimal { .. } => "decimal",
            Self::Table(_) => "table",
            Self::Array(_) => "array",
            Self::Bytes(_) => "binary",
            Self::Void => "void",
        }
    }

    /// Appends the type and the value. A table or array may have `levels` levels, itself included.
    pub(super) fn put(&self, out: &mut BytesMut, levels: usize) {
        let mut fixed = |tag: u8, content: &[u8]| {
            out.put_u8(tag);
            out.put_slice(content);
        };
        match self {
            Self::Timestamp(seconds) => fixed(b'T', &seconds.to_be_bytes()),
            Self::I8(number) => fixed(b'b', &number.to_be_bytes()),
            Self::U8(number) => fixed(b'B', &number.to_be_bytes()),
            Self::I16(number) => fixed(b's', &number.to_be_bytes()),
            Self::U16(number) => fixed(b'u', &number.to_be_bytes()),
            Self::I32(number) => fixed(b'I', &number.to_be_bytes()),
            Self::U32(number) => fixed(b'i', &number.to_be_bytes()),
            Self::I64(number) => fixed(b'l', &number.to_be_bytes()),
            Self::F32(number) => fixed(b'f', &number.to_be_bytes()),
            Self::F64(number) => fixed(b'd', &number.to_be_bytes()),
            Self::Bool(value) => fixed(b't', &[u8::from(*value)]),
            Self::Decimal { scale, value } => {
                out.put_slice(&[b'D', *scale]);
                out.put_u32(*value);
            }
            Self::Text(bytes) => {
                out.put_u8(b'S');
                put_long_string(out, bytes);
            }
            Self::Bytes(bytes) => {
                out.put_u8(b'x');
                put_long_string(out, bytes);
            }
            Self::Table(table) if validate_entries(table.as_bytes(), levels).is_ok() => {
                out.put_u8(b'F');
                put_long_string(out, table.as_bytes());
            }
            Self::Array(values) if levels > 0 => {
                out.put_u8(b'A');
                put_with_length(out, |out| {
                    values.iter().for_each(|value| value.put(out, levels - 1))
                });
            }
            Self::Void | Self::Table(_) | Self::Array(_) => out.put_u8(b'V'),
        }
    }
}

/// The value without its type, and text without quotes.
impl fmt::Display for FieldValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => String::from_utf8_lossy(text).fmt(f),
            Self::Timestamp(seconds) => seconds.fmt(f),
            Self::I8(number) => number.fmt(f),
            Self::U8(number) => number.fmt(f),
            Self::I16(number) => number.fmt(f),
            Self::U16(number) => number.fmt(f),
            Self::I32(number) => number.fmt(f),
            Self::U32(number) => number.fmt(f),
            Self::I64(number) => number.fmt(f),
            Self::F32(number) => number.fmt(f),
            Self::F64(number) => number.fmt(f),
            Self::Bool(value) => value.fmt(f),
            Self::Decimal { scale: 0, value } => value.fmt(f),
            Self::Decimal { scale, value } => {
                let places = usize::from(*scale);
                let digits = format!("{value:0width$}", width = places + 1);
                let (whole, fraction) = digits.split_at(digits.len() - places);
                write!(f, "{whole}.{fraction}")
            }
            Self::Table(table) => table.fmt(f),
            Self::Array(values) => {
                f.write_str("[")?;
                for (index, value) in values.iter().enumerate() {
                    let separator = if index == 0 { "" } else { ", " };
                    write!(f, "{separator}{value}")?;
                }
                f.write_str("]")
            }
            Self::Bytes(bytes) => bytes.escape_ascii().fmt(f),
            Self::Void => f.write_str("void"),
        }
    }
}

impl From<&str> for FieldValue {
    fn from(text: &str) -> Self {
        Self::Text(Bytes::copy_from_slice(text.as_bytes()))
    }
}

impl From<String> for FieldValue {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

impl From<i64> for FieldValue {
    fn from(number: i64) -> Self {
        Self::I64(number)
    }
}

impl From<bool> for FieldValue {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<FieldTable> for FieldValue {
    fn from(table: FieldTable) -> Self {
        Self::Table(table)
    }
}

/// A value that has been delimited but not decoded.
#[derive(Clone, Copy)]
pub(super) struct EncodedFieldValue<'a> {
    tag: u8,
    /// Without the length, for the types that have one.
    content: &'a [u8],
}

impl<'a> EncodedFieldValue<'a> {
    pub(super) fn take(input: &mut &'a [u8]) -> Result<Self, AmqpFieldError> {
        let tag = take_u8(input)?;
        let length = match tag {
            b'V' => 0,
            b't' | b'b' | b'B' => 1,
            b's' | b'u' => 2,
            b'I' | b'i' | b'f' => 4,
            b'D' => 5,
            b'l' | b'L' | b'd' | b'T' => 8,
            b'S' | b'x' | b'F' | b'A' => take_u32(input)? as usize,
            _ => return Err(AmqpFieldError::UnknownType(tag)),
        };
        let content = take_bytes(input, length)?;
        Ok(Self { tag, content })
    }

    /// Checks the content of a table or array that may have `levels` levels, itself included.
    pub(super) fn validate(mut self, levels: usize) -> Result<(), AmqpFieldError> {
        match self.tag {
            b'F' => validate_entries(self.content, levels),
            b'A' => {
                let below = levels.checked_sub(1).ok_or(AmqpFieldError::TooDeep)?;
                while !self.content.is_empty() {
                    Self::take(&mut self.content)?.validate(below)?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Decodes a value that lies within `table`. The table's validation bounds the recursion.
    pub(super) fn decode(mut self, table: &Bytes) -> Result<FieldValue, AmqpFieldError> {
        let input = &mut self.content;
        Ok(match self.tag {
            b'S' => FieldValue::Text(table.slice_ref(input)),
            b'T' => FieldValue::Timestamp(take_u64(input)?),
            b'b' => FieldValue::I8(take_u8(input)?.cast_signed()),
            b'B' => FieldValue::U8(take_u8(input)?),
            b's' => FieldValue::I16(take_u16(input)?.cast_signed()),
            b'u' => FieldValue::U16(take_u16(input)?),
            b'I' => FieldValue::I32(take_u32(input)?.cast_signed()),
            b'i' => FieldValue::U32(take_u32(input)?),
            b'l' | b'L' => FieldValue::I64(take_u64(input)?.cast_signed()),
            b'f' => FieldValue::F32(f32::from_be_bytes(take_array(input)?)),
            b'd' => FieldValue::F64(f64::from_be_bytes(take_array(input)?)),
            b't' => FieldValue::Bool(take_u8(input)? != 0),
            b'D' => FieldValue::Decimal {
                scale: take_u8(input)?,
                value: take_u32(input)?,
            },
            b'F' => FieldValue::Table(FieldTable(table.slice_ref(input))),
            b'A' => {
                let mut values = Vec::new();
                while !input.is_empty() {
                    values.push(Self::take(input)?.decode(table)?);
                }
                FieldValue::Array(values)
            }
            b'x' => FieldValue::Bytes(table.slice_ref(input)),
            b'V' => FieldValue::Void,
            tag => return Err(AmqpFieldError::UnknownType(tag)),
        })
    }
}
