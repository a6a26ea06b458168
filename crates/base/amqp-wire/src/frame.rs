//! Frames, and how they are taken from a read buffer.
//!
//! ```text
//! frame        u8 type, u16 channel, u32 payload bytes, payload, u8 206
//! 1 method     u16 class id, u16 method id, arguments
//! 2 header     u16 class id, u16 unused, u64 body bytes, properties
//! 3 body       a part of the body
//! 8 heartbeat  nothing
//! ```

pub(crate) mod write;

use bytes::{Buf, Bytes, BytesMut};

use crate::primitives::{expect_end, take_u16, take_u64};
use crate::{AmqpDecodeError, AmqpFieldError, AmqpMethod};

/// What a client sends before its first frame.
pub const PROTOCOL_HEADER: [u8; 8] = *b"AMQP\x00\x00\x09\x01";
/// The id of the class `basic`, the only one whose methods have content.
pub const BASIC_CLASS: u16 = 60;
/// What a frame adds to its payload. `frame_max` includes it.
const FRAME_OVERHEAD_BYTES: usize = FRAME_START_BYTES + 1;

const FRAME_START_BYTES: usize = 7;
const FRAME_END: u8 = 206;
/// The part of a header frame's payload before the properties.
const CONTENT_HEADER_BYTES: usize = 12;

const METHOD_FRAME: u8 = 1;
const HEADER_FRAME: u8 = 2;
const BODY_FRAME: u8 = 3;
const HEARTBEAT_FRAME: u8 = 8;

/// One received frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpFrame {
    /// 0 is the connection itself.
    pub channel: u16,
    /// What the frame carries.
    pub payload: FramePayload,
}

/// The content of a frame, by its type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FramePayload {
    /// A request, a response or the start of a message.
    Method(AmqpMethod),
    /// Follows a method that has content.
    Header {
        /// The class id, which must equal that of the method.
        class: u16,
        /// The total size of the body frames' payloads.
        body_bytes: u64,
        /// Not yet validated: see [`BasicProperties::decode`](crate::BasicProperties::decode).
        properties: Bytes,
    },
    /// A part of a message's body.
    Body(Bytes),
    /// A sign of life.
    Heartbeat,
}

impl AmqpFrame {
    /// Removes the first frame from `buffer`, or returns `None` if it is incomplete. Never grows the buffer.
    ///
    /// A frame larger than `frame_bytes_max` is refused as soon as its first 7 bytes are there. Like RabbitMQ, this
    /// tolerates 8 bytes more, because some clients apply the limit to the payload. As in `connection.tune`, 0 is no
    /// limit.
    ///
    /// After an error that [loses framing](AmqpDecodeError::loses_framing) the buffer is unchanged. After any other,
    /// the bad frame has been removed.
    pub fn split(
        buffer: &mut BytesMut,
        frame_bytes_max: u32,
    ) -> Result<Option<Self>, AmqpDecodeError> {
        let Some((start, rest)) = buffer.split_first_chunk::<FRAME_START_BYTES>() else {
            return Ok(None);
        };
        let [kind, channel_high, channel_low, length @ ..] = *start;
        let length = u32::from_be_bytes(length);
        if frame_bytes_max != 0 && length > frame_bytes_max {
            return Err(AmqpDecodeError::FrameTooLarge {
                frame_bytes: u64::from(length) + FRAME_OVERHEAD_BYTES as u64,
                frame_bytes_max,
            });
        }
        let Some((payload, &[end, ..])) = rest.split_at_checked(length as usize) else {
            return Ok(None);
        };
        if end != FRAME_END {
            return Err(AmqpDecodeError::BadFrameEnd(end));
        }
        let payload_bytes = payload.len();
        let mut decoded = decode_payload(kind, payload);
        // What stays encoded is the end of the payload.
        let kept = match &mut decoded {
            Ok(FramePayload::Header { properties, .. }) => Some((properties, CONTENT_HEADER_BYTES)),
            Ok(FramePayload::Body(body)) => Some((body, 0)),
            _ => None,
        };
        if let Some((kept, skipped)) = kept {
            buffer.advance(FRAME_START_BYTES + skipped);
            *kept = buffer.split_to(payload_bytes - skipped).freeze();
            buffer.advance(1);
        } else {
            buffer.advance(payload_bytes + FRAME_OVERHEAD_BYTES);
        }
        let channel = u16::from_be_bytes([channel_high, channel_low]);
        decoded.map(|payload| Some(Self { channel, payload }))
    }
}

/// Leaves the properties and the body empty: the caller splits them off the buffer.
#[inline]
fn decode_payload(kind: u8, mut input: &[u8]) -> Result<FramePayload, AmqpDecodeError> {
    let malformed = |kind| move |cause| AmqpDecodeError::Frame { kind, cause };
    match kind {
        METHOD_FRAME => {
            let ids = take_two_u16(&mut input).map_err(malformed("method"))?;
            AmqpMethod::decode(ids, input).map(FramePayload::Method)
        }
        HEADER_FRAME => {
            let (class, _unused) = take_two_u16(&mut input).map_err(malformed("header"))?;
            Ok(FramePayload::Header {
                class,
                body_bytes: take_u64(&mut input).map_err(malformed("header"))?,
                properties: Bytes::new(),
            })
        }
        BODY_FRAME => Ok(FramePayload::Body(Bytes::new())),
        HEARTBEAT_FRAME => {
            expect_end(input).map_err(malformed("heartbeat"))?;
            Ok(FramePayload::Heartbeat)
        }
        _ => Err(AmqpDecodeError::UnknownFrameType(kind)),
    }
}

#[inline]
fn take_two_u16(input: &mut &[u8]) -> Result<(u16, u16), AmqpFieldError> {
    Ok((take_u16(input)?, take_u16(input)?))
}
