//! Numbers and strings, of which everything else is made.
//!
//! ```text
//! number        big-endian
//! short string  u8 length, bytes
//! long string   u32 length, bytes
//! ```
//! Each `take_` function advances its input past what it returns.

use bytes::{BufMut, BytesMut};

use crate::{AmqpFieldError, SHORT_STRING_BYTES_MAX};

#[inline]
pub(crate) fn take_array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], AmqpFieldError> {
    let (taken, rest) = input.split_first_chunk().ok_or(AmqpFieldError::Truncated)?;
    *input = rest;
    Ok(*taken)
}

#[inline]
pub(crate) fn take_u8(input: &mut &[u8]) -> Result<u8, AmqpFieldError> {
    take_array(input).map(u8::from_be_bytes)
}

#[inline]
pub(crate) fn take_u16(input: &mut &[u8]) -> Result<u16, AmqpFieldError> {
    take_array(input).map(u16::from_be_bytes)
}

#[inline]
pub(crate) fn take_u32(input: &mut &[u8]) -> Result<u32, AmqpFieldError> {
    take_array(input).map(u32::from_be_bytes)
}

#[inline]
pub(crate) fn take_u64(input: &mut &[u8]) -> Result<u64, AmqpFieldError> {
    take_array(input).map(u64::from_be_bytes)
}

#[inline]
pub(crate) fn take_bytes<'a>(
    input: &mut &'a [u8],
    count: usize,
) -> Result<&'a [u8], AmqpFieldError> {
    input.split_off(..count).ok_or(AmqpFieldError::Truncated)
}

#[inline]
pub(crate) fn take_short_string<'a>(input: &mut &'a [u8]) -> Result<&'a [u8], AmqpFieldError> {
    let length = take_u8(input)?;
    take_bytes(input, length.into())
}

#[inline]
pub(crate) fn take_long_string<'a>(input: &mut &'a [u8]) -> Result<&'a [u8], AmqpFieldError> {
    let length = take_u32(input)?;
    take_bytes(input, length as usize)
}

#[inline]
pub(crate) fn expect_end(input: &[u8]) -> Result<(), AmqpFieldError> {
    match input.len() {
        0 => Ok(()),
        left => Err(AmqpFieldError::TrailingBytes(left)),
    }
}

/// The part of `bytes` that a short string can hold.
#[inline]
pub(crate) fn cut_to_short_string(bytes: &[u8]) -> &[u8] {
    bytes.get(..SHORT_STRING_BYTES_MAX).unwrap_or(bytes)
}

#[inline]
pub(crate) fn put_short_string(out: &mut BytesMut, bytes: &[u8]) {
    let bytes = cut_to_short_string(bytes);
    out.put_u8(bytes.len() as u8);
    out.put_slice(bytes);
}

pub(crate) fn put_long_string(out: &mut BytesMut, bytes: &[u8]) {
    put_with_length(out, |out| out.put_slice(bytes));
}

/// Appends what `put` writes, which must be less than 4 GiB, after its length as a `u32`.
#[inline]
pub(crate) fn put_with_length(out: &mut BytesMut, put: impl FnOnce(&mut BytesMut)) {
    out.put_u32(0);
    let start = out.len();
    put(out);
    let length = out.len() - start;
    debug_assert!(u32::try_from(length).is_ok(), "{length} bytes in one field");
    if let Some(slot) = out.get_mut(start - size_of::<u32>()..start) {
        slot.copy_from_slice(&(length as u32).to_be_bytes());
    }
}
