//! Splitting and writing frames.

use amqp_wire::{
    AmqpDecodeError, AmqpFieldError, AmqpFrame, AmqpMethod, FramePayload, PROTOCOL_HEADER,
    ReplyCode, body_frame_bytes_max, put_body_frame_start, put_content, put_content_header,
    put_frame_end, put_heartbeat, put_method,
};
use bytes::{Bytes, BytesMut};
use rand::Rng;

use crate::{framed, golden, seeded, split_one};

/// A publish of 5 bytes in frames of 11, and a heartbeat.
const STREAM: &str = "01 0102 0000000a 003c 0028 0000 00 01 'q' 01 ce \
                      02 0102 0000000f 003c 0000 0000000000000005 1000 02 ce \
                      03 0102 00000003 'hel' ce 03 0102 00000002 'lo' ce \
                      08 0000 00000000 ce";

fn publish() -> AmqpMethod {
    AmqpMethod::BasicPublish {
        exchange: "".into(),
        routing_key: "q".into(),
        mandatory: true,
        immediate: false,
    }
}

/// The frames of `stream` when it arrives `read_bytes` at a time, up to the first error.
fn split_all(stream: &[u8], read_bytes: usize) -> (Vec<AmqpFrame>, Option<AmqpDecodeError>) {
    let (mut buffer, mut frames) = (BytesMut::new(), Vec::new());
    for read in stream.chunks(read_bytes) {
        buffer.extend_from_slice(read);
        while let Some(result) = AmqpFrame::split(&mut buffer, 4096).transpose() {
            match result {
                Ok(frame) => frames.push(frame),
                Err(error) => return (frames, Some(error)),
            }
        }
    }
    (frames, None)
}

#[test]
fn writers_match_the_golden_bytes() {
    let mut out = BytesMut::new();
    put_method(&mut out, 0x102, &publish());
    put_content(&mut out, 0x102, &golden("1000 02"), b"hello", 11);
    put_heartbeat(&mut out);
    assert_eq!(out, golden(STREAM));
    assert_eq!(PROTOCOL_HEADER[..], golden("'AMQP' 00 00 09 01"));
}

#[test]
fn the_golden_stream_splits_the_same_in_reads_of_every_size() {
    let header = FramePayload::Header {
        class: 60,
        body_bytes: 5,
        properties: golden("1000 02"),
    };
    let expected = [
        (0x102, FramePayload::Method(publish())),
        (0x102, header),
        (0x102, FramePayload::Body("hel".into())),
        (0x102, FramePayload::Body("lo".into())),
        (0, FramePayload::Heartbeat),
    ]
    .map(|(channel, payload)| AmqpFrame { channel, payload });
    let stream = golden(STREAM);
    for read_bytes in 1..=stream.len() {
        assert_eq!(split_all(&stream, read_bytes), (expected.to_vec(), None));
    }
}

#[test]
fn a_body_is_a_slice_of_the_read_buffer() {
    let mut buffer = framed(3, b"body");
    let address = buffer[7..].as_ptr();
    let frame = AmqpFrame::split(&mut buffer, 4096).unwrap().unwrap();
    assert!(matches!(frame.payload, FramePayload::Body(body) if body.as_ptr() == address));
}

#[test]
fn eight_bytes_above_frame_max_pass_and_nine_are_refused_from_the_header() {
    assert!(
        AmqpFrame::split(&mut framed(3, &[0; 4096]), 4096)
            .unwrap()
            .is_some()
    );
    assert!(
        AmqpFrame::split(&mut framed(3, &[0; 4097]), 0)
            .unwrap()
            .is_some()
    );
    for (start, frame_bytes) in [
        ("03 0001 00001001", 4105),
        ("01 0000 ffffffff", (1 << 32) + 7),
    ] {
        let mut buffer = BytesMut::from(golden(start));
        let error = AmqpFrame::split(&mut buffer, 4096).unwrap_err();
        assert_eq!(
            error,
            AmqpDecodeError::FrameTooLarge {
                frame_bytes,
                frame_bytes_max: 4096
            }
        );
        assert_eq!(error.reply_code(), ReplyCode::FrameError);
        assert!(error.loses_framing());
        assert_eq!(buffer, golden(start));
    }
}

#[test]
fn malformed_frames_are_refused() {
    let (_, error) = split_all(&golden("08 0000 00000000 cd"), 8);
    assert_eq!(error, Some(AmqpDecodeError::BadFrameEnd(205)));
    assert!(error.unwrap().loses_framing());

    let malformed = |kind, cause| Err(AmqpDecodeError::Frame { kind, cause });
    assert_eq!(
        split_one(4, b"x"),
        Err(AmqpDecodeError::UnknownFrameType(4))
    );
    assert_eq!(
        split_one(8, b"x"),
        malformed("heartbeat", AmqpFieldError::TrailingBytes(1))
    );
    for length in 0..12 {
        assert_eq!(
            split_one(2, &vec![0; length]),
            malformed("header", AmqpFieldError::Truncated)
        );
    }
    for length in 0..4 {
        assert_eq!(
            split_one(1, &vec![0; length]),
            malformed("method", AmqpFieldError::Truncated)
        );
    }
}

#[test]
fn bodies_fill_frames_exactly_whether_copied_or_not() {
    for (body_bytes, body_frames) in [(0, 0), (1, 1), (4088, 1), (4089, 2), (8176, 2), (8177, 3)] {
        let body: Bytes = (0..body_bytes).map(|at: u64| at as u8).collect();
        let (mut copied, mut pieced) = (BytesMut::new(), BytesMut::new());
        put_content(&mut copied, 7, &[0, 0], &body, 4096);
        put_content_header(&mut pieced, 7, body_bytes, &[0, 0]);
        for part in body.chunks(body_frame_bytes_max(4096)) {
            put_body_frame_start(&mut pieced, 7, part.len());
            pieced.extend_from_slice(part);
            put_frame_end(&mut pieced);
        }
        assert_eq!(copied, pieced);
        assert_eq!(split_all(&copied, 1000).0.len(), 1 + body_frames);
    }
    assert_eq!(body_frame_bytes_max(8), 1);
    assert_eq!(body_frame_bytes_max(0), u32::MAX as usize - 8);
}

#[test]
fn a_damaged_stream_splits_the_same_however_it_arrives() {
    let mut random = seeded();
    for _ in 0..10_000 {
        let mut stream = golden(STREAM).to_vec();
        let at = random.random_range(0..stream.len());
        stream[at] = random.random();
        assert_eq!(
            split_all(&stream, random.random_range(1..20)),
            split_all(&stream, stream.len())
        );
    }
}
