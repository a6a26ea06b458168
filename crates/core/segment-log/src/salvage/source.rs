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
pub(super) const WINDOW_BYTES: u64 = 256 << 10;

/// The append journal's writes to one segment file, in order.
#[derive(Default)]
pub(super) struct SegmentPatches(Vec<(u64, Vec<u8>)>);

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
                self.0.push((write.position, write.bytes.to_vec()));
            }
        }
        Ok(())
    }

    /// Applies the writes to the segment file and syncs it.
    pub(super) fn apply(&self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        let file = disk.open(path)?;
        for (position, bytes) in &self.0 {
            file.write_at(FilePosition::new(*position), &[IoSlice::new(bytes)])?;
        }
        file.sync()
    }
}

pub(super) struct SegmentSource {
    file: TolerantFile,
    patches: Arc<SegmentPatches>,
    pub(super) length: u64,
    window: (u64, Bytes),
}

impl SegmentSource {
    pub(super) fn open(
        disk: &dyn Disk,
        path: &Path,
        patches: Arc<SegmentPatches>,
    ) -> io::Result<Self> {
        let file = TolerantFile::new(disk.open(path)?);
        let ends = patches.0.iter().map(|(at, bytes)| at + bytes.len() as u64);
        Ok(Self {
            length: ends.fold(file.length(), u64::max),
            window: (0, Bytes::new()),
            file,
            patches,
        })
    }

    /// Returns `length` bytes at `position`, cut short at the end of the file.
    pub(super) fn get(&mut self, position: u64, length: u64) -> io::Result<Bytes> {
        let position = position.min(self.length);
        let end = position.saturating_add(length).min(self.length);
        let (start, held) = &self.window;
        if position < *start || end > start + held.len() as u64 {
            let ahead = end.max(position + WINDOW_BYTES).min(self.length);
            self.window = (position, self.read(position, ahead)?.into());
        }
        let (start, held) = &self.window;
        Ok(held.slice((position - start) as usize..(end - start) as usize))
    }

    fn read(&self, start: u64, end: u64) -> io::Result<Vec<u8>> {
        let mut buffer = vec![0; self.file.length().min(end).saturating_sub(start) as usize];
        if !buffer.is_empty() {
            self.file.read_at(FilePosition::new(start), &mut buffer)?;
        }
        buffer.resize((end - start) as usize, 0);
        for (at, bytes) in &self.patches.0 {
            let from = start.max(*at);
            let to = end.min(at + bytes.len() as u64);
            if from < to {
                buffer[(from - start) as usize..(to - start) as usize]
                    .copy_from_slice(&bytes[(from - at) as usize..(to - at) as usize]);
            }
        }
        Ok(buffer)
    }
}
