//! Decodes a journal file truncated at every byte and with every bit flipped.

use std::path::Path;

use model::batch::{Batch, BatchBuilder, Codec};
use model::{LogIndex, Offset, Timestamp};

use super::frame::{AppendRecord, FrameWriter, read};
use crate::recorded_ends::EndPosition;
use crate::segment::SegmentName;

const MARK: [u8; 8] = *b"the mark";
const SEGMENT: SegmentName = SegmentName {
    base_index: LogIndex::new(7),
    base_offset: Offset::new(5),
};

const END: EndPosition = EndPosition {
    index: LogIndex::new(9),
    offset: Offset::new(8),
};

fn batch(value: &[u8]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(Timestamp::from_millis(1), None, Some(value), &[]);
    builder.build().unwrap()
}

/// Builds three frames (the empty first one, batches of two logs, an invalidation of log `a`) and returns their end
/// positions.
fn file(batches: &[Batch]) -> (Vec<u8>, Vec<usize>) {
    let mut frame = FrameWriter::default();
    let (mut bytes, mut ends) = (Vec::new(), Vec::new());
    for number in 0..3 {
        frame.begin(MARK);
        match number {
            0 => {}
            1 => {
                frame.batches(Path::new("a"), SEGMENT, END, 100, batches.iter());
                frame.batches(Path::new("b"), SEGMENT, END, 0, batches[..1].iter());
            }
            _ => frame.forgotten(Path::new("a")),
        }
        bytes.extend_from_slice(frame.finish());
        ends.push(bytes.len());
    }
    (bytes, ends)
}

#[test]
fn golden_bytes_and_round_trip() {
    let batches = [batch(b"one"), batch(b"two")];
    let (bytes, ends) = file(&batches);
    assert_eq!(&bytes[..8], b"SLa1\0\0\0\x08");
    assert_eq!(&bytes[12..20], MARK);
    let second = &bytes[ends[0]..ends[1]];
    assert_eq!(
        &second[20..56],
        b"\x01\0\x01a\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x08\0\0\0\0\0\0\0\x09"
    );
    let both = [batches[0].to_bytes(), batches[1].to_bytes()].concat();
    let written = |log: &str, position, bytes| AppendRecord::Batches {
        log: log.into(),
        segment: SEGMENT,
        end: END,
        position,
        bytes,
    };
    let (records, frames) = read(Path::new("appends"), &bytes).unwrap();
    assert_eq!(frames, 2);
    let expected = [
        written("a", 100, &both[..]),
        written("b", 0, &both[..both.len() / 2]),
        AppendRecord::Forgotten { log: "a".into() },
    ];
    assert_eq!(records, expected);
}

#[test]
fn a_torn_end_is_cut_and_anything_bad_before_another_frame_is_damage() {
    let (whole, ends) = file(&[batch(b"value")]);
    // Zeros are reserved after the frames.
    let read = |mut bytes: Vec<u8>| {
        bytes.extend_from_slice(&[0; 64]);
        super::frame::read(Path::new("appends"), &bytes).map(|(_, frames)| frames)
    };
    for cut in 0..whole.len() {
        let found = read(whole[..cut].to_vec());
        // The padding restores truncated zeros.
        let is_whole = |end: usize| whole[cut.min(end)..end].iter().all(|byte| *byte == 0);
        let sound = ends.iter().filter(|end| is_whole(**end)).count() as u64;
        assert_eq!(found.ok(), sound.checked_sub(1), "cut at {cut}");
    }
    for bit in 0..whole.len() * 8 {
        let mut flipped = whole.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let is_last = bit / 8 >= ends[1];
        assert_eq!(read(flipped).ok(), is_last.then_some(1), "bit {bit}");
    }
}
