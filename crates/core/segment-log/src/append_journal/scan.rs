//! Divides a journal file into valid frames, damage and a torn tail.

use std::ops::Range;

use super::frame::{self, AppendRecord, MAGIC, TAG_BYTES};
use crate::flipped_bit::correct_frame;
use crate::small_file::{self, FRAME_BYTES};

/// The length of a frame without records. A file's first frame is empty, and no frame is shorter.
const EMPTY_FRAME_BYTES: usize = FRAME_BYTES + TAG_BYTES;
/// A device writes this many bytes or none of them.
const SECTOR_BYTES: usize = 512;

/// The layout of a journal file, as byte positions.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct JournalScan {
    /// The valid frames after the first.
    pub(super) frames: Vec<Range<usize>>,
    /// The positions of the bytes in which a flipped bit was corrected.
    pub(super) corrected: Vec<usize>,
    /// Bytes that were synced and are unreadable. Damage at the tail ends at `usize::MAX`.
    pub(super) damaged: Vec<Range<usize>>,
    /// Whether an incomplete frame follows the last valid one.
    pub(super) is_torn: bool,
    /// Where the last valid frame ends.
    pub(super) end: usize,
}

impl JournalScan {
    /// Scans a file's bytes, and corrects single flipped bits in place.
    pub(super) fn of(bytes: &mut [u8]) -> Self {
        let mut scan = Self::default();
        let Some(tag) = scan.read_tag(bytes) else {
            scan.damaged.push(0..usize::MAX);
            return scan;
        };
        let mut at = EMPTY_FRAME_BYTES;
        scan.end = at;
        while let Some(rest) = bytes.get_mut(at..) {
            if let Some(length) = frame::length_if_valid(rest, &tag) {
                scan.frames.push(at..at + length);
                at += length;
                scan.end = at;
                continue;
            }
            if is_zero(rest) {
                break;
            }
            let is_plausible = |payload: &[u8]| frame::has_valid_batches(payload, &tag);
            if let Some(byte) = correct_frame(MAGIC, rest, is_plausible) {
                scan.corrected.push(at + byte);
                continue;
            }
            // Each frame is synced before the next one is written, so a bad frame with a successor is not a torn tail.
            let after = rest.get(EMPTY_FRAME_BYTES..).unwrap_or_default();
            let Some(found) = after.windows(TAG_BYTES).position(|bytes| bytes == tag) else {
                scan.is_torn = is_torn(rest, at);
                scan.damaged
                    .extend((!scan.is_torn).then_some(at..usize::MAX));
                break;
            };
            let next = at + EMPTY_FRAME_BYTES + found - FRAME_BYTES;
            scan.damaged.push(at..next);
            at = next;
        }
        scan
    }

    /// The records of the valid frames in order, each with the position of its frame.
    pub(super) fn records<'a>(
        &self,
        bytes: &'a [u8],
    ) -> impl Iterator<Item = (usize, AppendRecord<'a>)> {
        self.frames.iter().flat_map(move |range| {
            let records = bytes.get(range.start + EMPTY_FRAME_BYTES..range.end);
            let records = records.and_then(frame::records).unwrap_or_default();
            records.into_iter().map(|record| (range.start, record))
        })
    }

    /// Reads the file's tag from its first frame, or else its second. Later bytes cannot be trusted for this,
    /// because a client's records may look like a frame.
    fn read_tag(&mut self, bytes: &mut [u8]) -> Option<frame::FrameTag> {
        if small_file::first_frame(MAGIC, bytes).is_none() {
            let is_empty = |payload: &[u8]| payload.len() == TAG_BYTES;
            self.corrected.extend(correct_frame(MAGIC, bytes, is_empty));
        }
        [0, EMPTY_FRAME_BYTES].into_iter().find_map(|at| {
            let frame = small_file::first_frame(MAGIC, bytes.get(at..)?)?;
            frame.payload.first_chunk().copied()
        })
    }
}

/// Whether the invalid frame that starts `rest`, at byte `at` of the file, may be an interrupted write. An interrupted
/// write leaves whole sectors, or the frame's end, as the zeros that were there before.
fn is_torn(rest: &[u8], at: usize) -> bool {
    let length = small_file::framed_length(rest).filter(|_| rest.starts_with(&MAGIC));
    let Some(frame) = rest.get(..length.unwrap_or(0).max(EMPTY_FRAME_BYTES)) else {
        return true;
    };
    let (first, others) = frame.split_at((SECTOR_BYTES - at % SECTOR_BYTES).min(frame.len()));
    is_zero(first)
        || others.chunks(SECTOR_BYTES).any(is_zero)
        || frame.ends_with(&[0, 0])
        || small_file::lacks_last_byte(frame)
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}
