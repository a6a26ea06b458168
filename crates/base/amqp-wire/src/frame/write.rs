//! Appends frames to a write buffer.
//!
//! Only a body can span frames. A method or a property list always becomes one frame, even above the peer's
//! `frame_max`, as in RabbitMQ.

use bytes::{BufMut, BytesMut};

use super::{
    BASIC_CLASS, BODY_FRAME, CONTENT_HEADER_BYTES, FRAME_END, FRAME_OVERHEAD_BYTES, HEADER_FRAME,
    HEARTBEAT_FRAME, METHOD_FRAME,
};
use crate::AmqpMethod;
use crate::primitives::put_with_length;

/// Appends a method frame.
pub fn put_method(out: &mut BytesMut, channel: u16, method: &AmqpMethod) {
    let (class_id, method_id) = method.ids();
    put_frame(out, METHOD_FRAME, channel, |out| {
        out.put_u16(class_id);
        out.put_u16(method_id);
        method.put_arguments(out);
    });
}

/// Appends the header frame of a message. `properties` are the flags and the property list, so at least 2 bytes.
pub fn put_content_header(out: &mut BytesMut, channel: u16, body_bytes: u64, properties: &[u8]) {
    put_frame(out, HEADER_FRAME, channel, |out| {
        out.put_u16(BASIC_CLASS);
        out.put_u16(0);
        out.put_u64(body_bytes);
        out.put_slice(properties);
    });
}

/// Appends the header frame of a message and a copy of its body, in frames of at most `frame_bytes_max`. An empty
/// body has no frame.
pub fn put_content(
    out: &mut BytesMut,
    channel: u16,
    properties: &[u8],
    body: &[u8],
    frame_bytes_max: u32,
) {
    let parts = body.chunks(body_frame_bytes_max(frame_bytes_max));
    let overhead = (1 + parts.len()) * FRAME_OVERHEAD_BYTES + CONTENT_HEADER_BYTES;
    out.reserve(overhead + properties.len() + body.len());
    put_content_header(out, channel, body.len() as u64, properties);
    for part in parts {
        put_frame(out, BODY_FRAME, channel, |out| out.put_slice(part));
    }
}

/// Appends a heartbeat frame.
pub fn put_heartbeat(out: &mut BytesMut) {
    put_frame(out, HEARTBEAT_FRAME, 0, |_| ());
}

/// How many bytes of a body fit one frame; at least 1. As in `connection.tune`, a `frame_bytes_max` of 0 is no limit.
#[inline]
pub fn body_frame_bytes_max(frame_bytes_max: u32) -> usize {
    let limit = if frame_bytes_max == 0 {
        u32::MAX
    } else {
        frame_bytes_max
    };
    (limit as usize).saturating_sub(FRAME_OVERHEAD_BYTES).max(1)
}

/// Appends the 7 bytes that precede `part_bytes` of a body, at most [`body_frame_bytes_max`].
///
/// To send a large body without copying it, call [`put_content_header`]. Then, for each part, send these bytes, the
/// part itself, and the byte of [`put_frame_end`].
#[inline]
pub fn put_body_frame_start(out: &mut BytesMut, channel: u16, part_bytes: usize) {
    debug_assert!(
        u32::try_from(part_bytes).is_ok(),
        "{part_bytes} bytes in one frame"
    );
    out.put_u8(BODY_FRAME);
    out.put_u16(channel);
    out.put_u32(part_bytes as u32);
}

/// Appends the byte that ends a frame.
#[inline]
pub fn put_frame_end(out: &mut BytesMut) {
    out.put_u8(FRAME_END);
}

#[inline]
fn put_frame(out: &mut BytesMut, kind: u8, channel: u16, put_payload: impl FnOnce(&mut BytesMut)) {
    out.put_u8(kind);
    out.put_u16(channel);
    put_with_length(out, put_payload);
    put_frame_end(out);
}
