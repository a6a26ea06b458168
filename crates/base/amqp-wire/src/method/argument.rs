//! The encodings of method arguments.
//!
//! Consecutive `bool`s share one byte, from its lowest bit up. `Bytes` is a long string. Long strings and tables are
//! copied: no frequent method has them, and a stored slice would keep a whole read buffer alive.

use bytes::{BufMut, Bytes, BytesMut};

use crate::primitives::{
    put_long_string, put_short_string, take_array, take_long_string, take_short_string, take_u8,
};
use crate::{AmqpFieldError, FieldTable, RoutingKey, ShortText};

/// The byte that the preceding `bool`s of a method share.
#[derive(Default)]
pub(super) struct PackedBits {
    byte: u8,
    /// The next `bool`'s bit, or 0 if it starts a new byte.
    mask: u8,
}

pub(super) trait MethodArgument: Sized {
    fn take(input: &mut &[u8], bits: &mut PackedBits) -> Result<Self, AmqpFieldError>;
    fn put(&self, out: &mut BytesMut, bits: &mut PackedBits);
}

impl MethodArgument for bool {
    #[inline]
    fn take(input: &mut &[u8], bits: &mut PackedBits) -> Result<Self, AmqpFieldError> {
        if bits.mask == 0 {
            (bits.byte, bits.mask) = (take_u8(input)?, 1);
        }
        let is_set = bits.byte & bits.mask != 0;
        bits.mask <<= 1;
        Ok(is_set)
    }

    #[inline]
    fn put(&self, out: &mut BytesMut, bits: &mut PackedBits) {
        if bits.mask == 0 {
            out.put_u8(0);
            bits.mask = 1;
        }
        if *self && let Some(byte) = out.last_mut() {
            *byte |= bits.mask;
        }
        bits.mask <<= 1;
    }
}

/// Implements the types that start at a byte boundary.
macro_rules! aligned_arguments {
    ($($type:ty: |$input:ident| $take:expr, |$out:ident, $value:ident| $put:expr;)*) => {$(
        impl MethodArgument for $type {
            #[inline]
            fn take($input: &mut &[u8], bits: &mut PackedBits) -> Result<Self, AmqpFieldError> {
                bits.mask = 0;
                $take
            }

            #[inline]
            fn put(&self, $out: &mut BytesMut, bits: &mut PackedBits) {
                bits.mask = 0;
                let $value = self;
                $put
            }
        }
    )*};
}

aligned_arguments! {
    u8: |input| take_u8(input), |out, number| out.put_u8(*number);
    u16: |input| take_array(input).map(Self::from_be_bytes), |out, number| out.put_u16(*number);
    u32: |input| take_array(input).map(Self::from_be_bytes), |out, number| out.put_u32(*number);
    u64: |input| take_array(input).map(Self::from_be_bytes), |out, number| out.put_u64(*number);
    Bytes: |input| copy_long_string(input), |out, bytes| put_long_string(out, bytes);
    ShortText: |input| take_short_text(input), |out, text| put_short_string(out, text.as_bytes());
    RoutingKey: |input| take_short_string(input).map(Self::from_bytes), |out, key| put_short_string(out, key.as_bytes());
    FieldTable: |input| Self::validated(copy_long_string(input)?), |out, table| put_long_string(out, table.as_bytes());
}

fn copy_long_string(input: &mut &[u8]) -> Result<Bytes, AmqpFieldError> {
    take_long_string(input).map(Bytes::copy_from_slice)
}

#[inline]
fn take_short_text(input: &mut &[u8]) -> Result<ShortText, AmqpFieldError> {
    let text = str::from_utf8(take_short_string(input)?);
    text.map(ShortText::from)
        .map_err(|_| AmqpFieldError::NotUtf8)
}
