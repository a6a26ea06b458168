//! Reads a segment file as a starting broker would find it after replaying the append journal. Bad sectors read as
//! damage.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, IoSlice};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use model::FilePosition;

use crate::append_journal::SegmentWrites;
use crate::disk::{Disk, DiskFile};
use crate::repair::TolerantFile;

/// The minimum size of a read from the file, in bytes.
pub(super) const READ_BYTES_MIN: u64 = 256 << 10;

/// The append journal's writes to one segment file, in order.
#[derive(Default)]
pub(super) struct SegmentPatches {
    writes: Vec<SegmentPatch>,
}

struct SegmentPatch {
    position: u64,
    bytes: Vec<u8>,
}

impl SegmentPatch {
    /// The position after the last written byte.
    fn end(&self) -> u64 {
        self.position + self.bytes.len() as u64
    }
}

pub(super) type PatchesByFile = BTreeMap<std::path::PathBuf, Arc<SegmentPatches>>;

impl SegmentPatches {
    /// Adds journaled writes. Like replay, skips superseded writes and writes to a file that does not exist.
    pub(super) fn add(
        &mut self,
        disk: &dyn Disk,
        path: &Path,
        journaled: &SegmentWrites<'_>,
    ) -> io::Result<()> {
        let file = match disk.open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            opened => TolerantFile::new(opened?),
        };
        for write in &journaled.writes {
            if !write.is_superseded(&file)? {
                self.writes.push(SegmentPatch {
                    position: write.position,
                    bytes: write.bytes.to_vec(),
                });
            }
        }
        Ok(())
    }

    /// Applies the writes to the segment file and syncs it.
    pub(super) fn apply(&self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        if self.writes.is_empty() {
            return Ok(());
        }
        let file = disk.open(path)?;
        for SegmentPatch { position, bytes } in &self.writes {
            file.write_at(FilePosition::new(*position), &[IoSlice::new(bytes)])?;
        }
        file.sync()
    }
}

pub(super) struct SegmentSource {
    file: TolerantFile,
    patches: Arc<SegmentPatches>,
    pub(super) length: u64,
    /// The bytes that were read last.
    buffer: Bytes,
    /// The position of `buffer` in the file.
    buffer_start: u64,
}

impl SegmentSource {
    pub(super) fn open(
        disk: &dyn Disk,
        path: &Path,
        patches: Arc<SegmentPatches>,
    ) -> io::Result<Self> {
        let file = TolerantFile::new(disk.open(path)?);
        let ends = patches.writes.iter().map(SegmentPatch::end);
        Ok(Self {
            length: ends.fold(file.length(), u64::max),
            buffer: Bytes::new(),
            buffer_start: 0,
            file,
            patches,
        })
    }

    /// Returns `length` bytes at `position`, cut short at the end of the file.
    pub(super) fn get(&mut self, position: u64, length: u64) -> io::Result<Bytes> {
        let position = position.min(self.length);
        let end = position.saturating_add(length).min(self.length);
        if position < self.buffer_start || end > self.buffer_start + self.buffer.len() as u64 {
            let ahead = end.max(position + READ_BYTES_MIN).min(self.length);
            self.buffer = self.read(position, ahead)?.into();
            self.buffer_start = position;
        }
        let start = self.buffer_start;
        Ok(self
            .buffer
            .slice((position - start) as usize..(end - start) as usize))
    }

    fn read(&self, start: u64, end: u64) -> io::Result<Vec<u8>> {
        let mut buffer = vec![0; self.file.length().min(end).saturating_sub(start) as usize];
        if !buffer.is_empty() {
            self.file.read_at(FilePosition::new(start), &mut buffer)?;
        }
        buffer.resize((end - start) as usize, 0);
        for patch in &self.patches.writes {
            let at = patch.position;
            let from = start.max(at);
            let to = end.min(patch.end());
            if from < to {
                buffer[(from - start) as usize..(to - start) as usize]
                    .copy_from_slice(&patch.bytes[(from - at) as usize..(to - at) as usize]);
            }
        }
        Ok(buffer)
    }
}
