//! Decodes a journal file truncated at every byte and with every bit flipped.

use std::path::Path;

use model::batch::{Batch, BatchBuilder, Codec};
use model::{LogIndex, Offset, Timestamp};

use super::frame::{AppendRecord, FrameWriter};
use super::scan::JournalScan;
use crate::recorded_ends::EndPosition;
use crate::segment::SegmentName;

const TAG: [u8; 8] = *b"the mark";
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
    let mut bytes = Vec::new();
    let mut ends = Vec::new();
    for number in 0..3 {
        frame.begin(TAG);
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
    assert_eq!(&bytes[12..20], TAG);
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
    let scan = JournalScan::of(&mut bytes.clone());
    assert_eq!(scan.frames.len(), 2);
    let records: Vec<_> = scan.records(&bytes).map(|(_, record)| record).collect();
    let expected = [
        written("a", 100, &both[..]),
        written("b", 0, &both[..both.len() / 2]),
        AppendRecord::Forgotten { log: "a".into() },
    ];
    assert_eq!(records, expected);
}

/// Scans the bytes with the zeros that are reserved after the frames.
fn scan(bytes: &[u8]) -> (JournalScan, Vec<u8>) {
    let mut bytes = [bytes, &[0; 64]].concat();
    (JournalScan::of(&mut bytes), bytes)
}

#[test]
fn a_write_that_ends_at_any_byte_or_lacks_any_sector_is_torn_and_no_damage() {
    let (whole, ends) = file(&[batch(&[7; 900])]);
    for cut in ends[0]..whole.len() {
        let (found, _) = scan(&whole[..cut]);
        assert!(found.damaged.is_empty(), "cut at {cut}");
        assert_eq!(found.is_torn, found.end < cut, "cut at {cut}");
        assert!(ends.contains(&found.end), "cut at {cut}");
    }
    for sector in 0..ends[1].div_ceil(512) {
        let mut torn = whole[..ends[1]].to_vec();
        torn[(sector * 512).max(ends[0])..(sector * 512 + 512).min(ends[1])].fill(0);
        let (found, _) = scan(&torn);
        assert!(found.is_torn && found.damaged.is_empty(), "sector {sector}");
    }
}

#[test]
fn every_flipped_bit_is_corrected() {
    let (whole, _) = file(&[batch(b"value")]);
    for bit in 0..whole.len() * 8 {
        let mut flipped = whole.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let (found, bytes) = scan(&flipped);
        assert_eq!((found.frames.len(), found.corrected), (2, vec![bit / 8]));
        assert!(bytes.starts_with(&whole), "bit {bit}");
    }
}

#[test]
fn other_damage_costs_its_frame_alone_and_is_not_taken_for_a_torn_tail() {
    let (whole, ends) = file(&[batch(b"value")]);
    let damaged = |byte: usize| {
        let mut bytes = whole.clone();
        bytes[byte] ^= 0x81;
        scan(&bytes).0
    };
    for byte in 0..ends[0] {
        assert_eq!(damaged(byte).frames.len(), 2, "byte {byte}");
    }
    for byte in ends[0]..ends[1] {
        let found = damaged(byte);
        assert_eq!(found.damaged.first(), Some(&(ends[0]..ends[1])));
        assert_eq!(found.frames.first(), Some(&(ends[1]..ends[2])));
    }
    // With a wrong length, the frame would end in the reserved zeros.
    for byte in ends[1] + 8..ends[2] {
        let found = damaged(byte);
        assert_eq!(found.damaged.first(), Some(&(ends[1]..usize::MAX)));
    }
}
