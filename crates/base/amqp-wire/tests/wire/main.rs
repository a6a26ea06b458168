//! The codec through its public interface.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod frames;
mod methods;
mod oracle;
mod properties;
mod tables;
mod text;

use amqp_wire::{AmqpDecodeError, AmqpFrame};
use bytes::{Bytes, BytesMut};
use rand::SeedableRng;
use rand::rngs::StdRng;

/// Hex digits and `'quoted'` text, separated by spaces.
fn golden(notation: &str) -> Bytes {
    let mut bytes = Vec::new();
    for word in notation.split_whitespace() {
        if word.starts_with('\'') {
            bytes.extend(word.trim_matches('\'').bytes());
        } else {
            let pairs = (0..word.len()).step_by(2).map(|at| &word[at..at + 2]);
            bytes.extend(pairs.map(|pair| u8::from_str_radix(pair, 16).unwrap()));
        }
    }
    bytes.into()
}

/// `payload` in a frame on channel 1.
fn framed(kind: u8, payload: &[u8]) -> BytesMut {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    BytesMut::from(&[&[kind, 0, 1], &length[..], payload, &[206]].concat()[..])
}

fn split_one(kind: u8, payload: &[u8]) -> Result<AmqpFrame, AmqpDecodeError> {
    let mut buffer = framed(kind, payload);
    let frame = AmqpFrame::split(&mut buffer, 131_072);
    assert!(
        buffer.is_empty(),
        "a delimited frame is consumed, even a bad one"
    );
    frame.map(Option::unwrap)
}

fn seeded() -> StdRng {
    StdRng::seed_from_u64(test_features::seed())
}
