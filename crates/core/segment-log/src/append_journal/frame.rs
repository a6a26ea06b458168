//! The append journal's frame format. Each sync writes one frame.
//!
//! ```text
//!  0  magic, length, crc    as in every small file
//! 12  tag      8 bytes      the same in all frames of a file, and unknown to clients, whose bytes frames also hold
//! 20  records: u8 kind, u16 path bytes, path of the log
//!     kind 1, batches written: u64 base offset, u64 base index (of the segment), u64 end offset, u64 end index (of the
//!                              log after them), u64 position, u32 bytes, the batches
//!     kind 2, log forgotten:   invalidates all earlier records of this log
//! ```
//! The first frame of a file has no records: it was synced before the file got its name.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use model::batch::Batch;
use model::{LogIndex, Offset};

use crate::recorded_ends::EndPosition;
use crate::segment::SegmentName;
use crate::small_file::{self, FRAME_BYTES, PayloadReader};

pub(super) const MAGIC: [u8; 4] = *b"SLa1";
pub(super) const TAG_BYTES: usize = 8;
const BATCHES: u8 = 1;
const FORGOTTEN: u8 = 2;
/// Buffer capacity retained between frames, in bytes.
const KEPT_BYTES: usize = 256 << 10;

/// A random tag shared by all frames of a file. A scan searches for it to find the next frame after damage.
pub(super) type FrameTag = [u8; TAG_BYTES];

/// Builds frames.
#[derive(Default)]
pub(super) struct FrameWriter {
    bytes: Vec<u8>,
}

impl FrameWriter {
    /// Starts a frame, reusing the buffer.
    pub(super) fn begin(&mut self, tag: FrameTag) {
        self.bytes.clear();
        self.bytes.shrink_to(KEPT_BYTES);
        self.bytes.extend_from_slice(&[0; FRAME_BYTES]);
        self.bytes.extend_from_slice(&tag);
    }

    /// Adds batches that are contiguous in a segment file.
    pub(super) fn batches<'a>(
        &mut self,
        log: &Path,
        segment: SegmentName,
        end: EndPosition,
        position: u64,
        batches: impl Iterator<Item = &'a Batch>,
    ) {
        self.log(BATCHES, log);
        for number in [
            segment.base_offset.get(),
            segment.base_index.get(),
            end.offset.get(),
            end.index.get(),
            position,
        ] {
            self.bytes.extend_from_slice(&number.to_be_bytes());
        }
        let length_at = self.bytes.len();
        self.bytes.extend_from_slice(&[0; 4]);
        for part in batches.flat_map(Batch::parts) {
            self.bytes.extend_from_slice(part);
        }
        // Fits a `u32`: a log with a large write syncs its own file.
        let length = (self.bytes.len() - length_at - 4) as u32;
        if let Some(field) = self.bytes.get_mut(length_at..length_at + 4) {
            field.copy_from_slice(&length.to_be_bytes());
        }
    }

    /// Adds a record that invalidates the log's earlier records.
    pub(super) fn forgotten(&mut self, log: &Path) {
        self.log(FORGOTTEN, log);
    }

    /// Fills in the header and returns the frame.
    pub(super) fn finish(&mut self) -> &[u8] {
        small_file::fill_head(MAGIC, &mut self.bytes);
        &self.bytes
    }

    fn log(&mut self, kind: u8, log: &Path) {
        let path = log.as_os_str().as_encoded_bytes();
        self.bytes.push(kind);
        // Fits a `u16`: the operating system limits path lengths.
        self.bytes
            .extend_from_slice(&(path.len() as u16).to_be_bytes());
        self.bytes.extend_from_slice(path);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum AppendRecord<'a> {
    Batches {
        log: PathBuf,
        segment: SegmentName,
        /// The log's end after these batches.
        end: EndPosition,
        position: u64,
        bytes: &'a [u8],
    },
    /// Invalidates the log's earlier records.
    Forgotten { log: PathBuf },
}

/// The length of the frame at the start of `bytes`, if it is valid and has this tag.
pub(super) fn length_if_valid(bytes: &[u8], tag: &FrameTag) -> Option<usize> {
    let frame = small_file::first_frame(MAGIC, bytes)?;
    records(frame.payload.strip_prefix(tag)?).map(|_| frame.length)
}

/// Whether a payload has this tag, and all its batches match their own checksums.
pub(super) fn has_valid_batches(payload: &[u8], tag: &FrameTag) -> bool {
    let is_valid = |record: &AppendRecord<'_>| {
        let AppendRecord::Batches { bytes, .. } = record else {
            return true;
        };
        let mut rest = Bytes::copy_from_slice(bytes);
        let mut batches = std::iter::from_fn(|| Batch::split_off(&mut rest).ok());
        batches.all(|batch| batch.check_crc().is_ok()) && rest.is_empty()
    };
    let records = payload.strip_prefix(tag).and_then(records);
    records.is_some_and(|records| records.iter().all(is_valid))
}

/// Decodes the bytes after a frame's tag.
pub(super) fn records(mut bytes: &[u8]) -> Option<Vec<AppendRecord<'_>>> {
    let mut records = Vec::new();
    while !bytes.is_empty() {
        records.push(record(&mut bytes)?);
    }
    Some(records)
}

fn record<'a>(rest: &mut &'a [u8]) -> Option<AppendRecord<'a>> {
    let ([kind, p0, p1], after) = rest.split_first_chunk::<3>()?;
    let path_bytes = usize::from(u16::from_be_bytes([*p0, *p1]));
    let (log, after) = after.split_at_checked(path_bytes)?;
    let log = PathBuf::from(std::str::from_utf8(log).ok()?);
    if *kind == FORGOTTEN {
        *rest = after;
        return Some(AppendRecord::Forgotten { log });
    }
    let mut fields = PayloadReader::new(after);
    let segment = SegmentName {
        base_offset: Offset::new(fields.u64()?),
        base_index: LogIndex::new(fields.u64()?),
    };
    let end = EndPosition {
        offset: Offset::new(fields.u64()?),
        index: LogIndex::new(fields.u64()?),
    };
    let position = fields.u64()?;
    let (length, after) = fields.rest.split_first_chunk::<4>()?;
    let (bytes, after) = after.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    *rest = after;
    (*kind == BATCHES).then_some(AppendRecord::Batches {
        log,
        segment,
        end,
        position,
        bytes,
    })
}
