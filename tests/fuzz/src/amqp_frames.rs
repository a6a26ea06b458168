//! Splits an AMQP stream that arrives in reads sized by the first byte. The frames must not depend on the read size,
//! and each must write and read the same.

use amqp_wire::{AmqpDecodeError, AmqpFrame, BasicProperties, FramePayload, put_method};
use bytes::BytesMut;

const FRAME_BYTES_MAX: u32 = 1 << 12;

/// One input.
pub fn run(data: &[u8]) {
    let Some((read_bytes, stream)) = data.split_first() else {
        return;
    };
    let in_one = frames(stream, stream.len());
    assert_eq!(in_one, frames(stream, usize::from(*read_bytes)));
    for frame in in_one.into_iter().flatten() {
        match &frame.payload {
            FramePayload::Method(method) => {
                let mut out = BytesMut::new();
                put_method(&mut out, frame.channel, method);
                assert_eq!(frames(&out, out.len()), [Ok(frame)]);
            }
            FramePayload::Header { properties, .. } => {
                if let Ok(decoded) = BasicProperties::decode(properties) {
                    assert_eq!(decoded.encode(), *properties);
                }
            }
            FramePayload::Body(body) => assert!(body.len() <= FRAME_BYTES_MAX as usize),
            FramePayload::Heartbeat => {}
        }
    }
}

/// The frames and errors, up to the first error that loses framing.
fn frames(stream: &[u8], read_bytes: usize) -> Vec<Result<AmqpFrame, AmqpDecodeError>> {
    let mut buffer = BytesMut::new();
    let mut found = Vec::new();
    for read in stream.chunks(read_bytes.max(1)) {
        buffer.extend_from_slice(read);
        while let Some(result) = AmqpFrame::split(&mut buffer, FRAME_BYTES_MAX).transpose() {
            let is_last = result.as_ref().is_err_and(AmqpDecodeError::loses_framing);
            found.push(result);
            if is_last {
                return found;
            }
        }
    }
    found
}
