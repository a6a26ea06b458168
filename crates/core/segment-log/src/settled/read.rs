//! Reads settled files in whole, verified blocks. Each read opens the files that it needs and uses no mapping. All
//! calls block.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use model::batch::Batch;
use model::{FilePosition, Offset, Timestamp};

use super::file::{SettledBlock, SettledFooter, TRAILER_BYTES};
use super::manifest::{MANIFEST_FILE, SettledManifest};
use super::{SettledEntry, SettledFiles, SettledState, log_damage};
use crate::disk::DiskFile;
use crate::{FetchedBatches, ReadFromError, ReadLogError, is_transient};

impl SettledFiles {
    /// Like [`Log::read_from`](crate::Log::read_from), but the batches have gaps, and stop at the settled end. The only
    /// possible marker is the filler at the last settled offset.
    pub fn read_from(
        &self,
        from: Offset,
        up_to: Offset,
        max_bytes: usize,
    ) -> Result<FetchedBatches, ReadFromError> {
        'again: loop {
            let manifest = self.manifest_for(from)?;
            if from < manifest.start {
                let wanted = from;
                let log_start = manifest.start;
                return Err(ReadFromError::BelowLogStart { wanted, log_start });
            }
            let fetched = FetchedBatches::empty_at(from);
            let mut read = SettledRead {
                fetched,
                up_to,
                max_bytes,
                end: manifest.end(),
            };
            for entry in manifest.above(from) {
                match self.visit(entry, |file| read.add_file(file)) {
                    Ok(Some(true)) => {}
                    Ok(None) => continue 'again,
                    Err(error) if read.fetched.bytes == 0 => return Err(error.into()),
                    // Return the batches read so far; the next read reports any error.
                    Ok(Some(false)) | Err(_) => break,
                }
            }
            return Ok(read.fetched);
        }
    }

    /// The offset, at or after `from`, at which to begin searching for a timestamp of at least `wanted`; `None` if no
    /// file has such a timestamp.
    pub fn seek_timestamp(
        &self,
        wanted: Timestamp,
        from: Offset,
    ) -> Result<Option<Offset>, ReadLogError> {
        let last = self.offsets().end.previous().unwrap_or_default();
        let manifest = self.manifest_for(from.max(last))?;
        let mut files = manifest.above(from).iter();
        let Some(entry) = files.find(|it| it.max_timestamp >= Some(wanted)) else {
            return Ok(None);
        };
        let found = self.visit(entry, |file| {
            let block = file
                .blocks
                .iter()
                .find(|it| it.max_timestamp >= Some(wanted));
            Ok(block.map(|it| it.offsets.start))
        })?;
        Ok(Some(
            found.flatten().unwrap_or(entry.first_offset).max(from),
        ))
    }

    /// Checks every block of a file, unless it has been replaced.
    pub fn verify(&self, entry: &SettledEntry) -> Result<(), ReadLogError> {
        let verify = |file: &OpenSettledFile| {
            file.blocks
                .iter()
                .try_for_each(|block| file.block(block).map(drop))
        };
        self.visit(entry, verify).map(drop)
    }

    /// Returns the manifest. Fails if `offset` is settled but the manifest has lost the file for it.
    fn manifest_for(&self, offset: Offset) -> Result<Arc<SettledManifest>, ReadLogError> {
        let state = self.state.lock();
        if (state.manifest.end()..state.end()).contains(&offset) {
            let file = self.path.join(MANIFEST_FILE);
            let reason = lacks(&state);
            return Err(ReadLogError::Damaged {
                file,
                byte: 0,
                reason,
            });
        }
        Ok(state.manifest.clone())
    }

    /// Opens a file, passes it to `read`, and records any damage. Returns `None` if the read failed because the file
    /// has been replaced.
    fn visit<T>(
        &self,
        entry: &SettledEntry,
        read: impl FnOnce(&OpenSettledFile) -> Result<T, ReadLogError>,
    ) -> Result<Option<T>, ReadLogError> {
        let (file, byte, reason) = match self.open_file(entry).and_then(|file| read(&file)) {
            Err(ReadLogError::Damaged { file, byte, reason }) => (file, byte, reason),
            outcome => return outcome.map(Some),
        };
        if !self.manifest().files.contains(entry) {
            return Ok(None);
        }
        if !*self.is_open.lock() {
            let source = Arc::new(io::Error::other("the log was closed"));
            return Err(ReadLogError::Io { file, source });
        }
        let mut state = self.state.lock();
        if state.manifest.files.contains(entry) && state.damaged.insert(entry.id) {
            log_damage(&file, byte, &reason);
        }
        Err(ReadLogError::Damaged { file, byte, reason })
    }

    fn open_file(&self, entry: &SettledEntry) -> Result<OpenSettledFile, ReadLogError> {
        let path = self.file_path(entry.id);
        let file = self.shared.disk.open(&path);
        let file = file.map_err(|error| unreadable(path.clone(), 0, error))?;
        let mut open = OpenSettledFile {
            path,
            file,
            blocks: Vec::new(),
        };
        let trailer = entry.bytes.saturating_sub(TRAILER_BYTES);
        let footer = SettledFooter::locate(entry.bytes, &open.bytes(&(trailer..entry.bytes))?);
        let at =
            footer.ok_or_else(|| open.damage(trailer, "its footer has an impossible length"))?;
        let footer = SettledFooter::decode(&open.verified(&at, entry.footer_crc)?);
        open.blocks = footer
            .map_err(|error| open.damage(at.start, &error.to_string()))?
            .blocks;
        Ok(open)
    }
}

pub(super) fn lacks(state: &SettledState) -> String {
    let first = state.manifest.end();
    let end = state.end();
    format!("it is lost, or names no files for the offsets from {first} below {end}")
}

struct OpenSettledFile {
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    blocks: Vec<SettledBlock>,
}

impl OpenSettledFile {
    fn block(&self, block: &SettledBlock) -> Result<Bytes, ReadLogError> {
        self.verified(&block.bytes, block.crc)
    }

    fn verified(&self, range: &Range<u64>, crc: u32) -> Result<Bytes, ReadLogError> {
        let bytes = self.bytes(range)?;
        match crc32fast::hash(&bytes) == crc {
            true => Ok(bytes),
            false => Err(self.damage(range.start, "the block there has a wrong checksum")),
        }
    }

    fn bytes(&self, range: &Range<u64>) -> Result<Bytes, ReadLogError> {
        if range.end > self.file.length() {
            return Err(self.damage(self.file.length(), "it is cut short"));
        }
        let mut bytes = vec![0; (range.end - range.start) as usize];
        let read = self
            .file
            .read_at(FilePosition::new(range.start), &mut bytes);
        read.map_err(|error| unreadable(self.path.clone(), range.start, error))?;
        Ok(bytes.into())
    }

    fn damage(&self, byte: u64, reason: &str) -> ReadLogError {
        let file = self.path.clone();
        let reason = reason.to_owned();
        ReadLogError::Damaged { file, byte, reason }
    }
}

fn unreadable(file: PathBuf, byte: u64, error: io::Error) -> ReadLogError {
    match is_transient(&error) {
        true => ReadLogError::Io {
            file,
            source: Arc::new(error),
        },
        false => ReadLogError::Damaged {
            file,
            byte,
            reason: error.to_string(),
        },
    }
}

struct SettledRead {
    fetched: FetchedBatches,
    up_to: Offset,
    max_bytes: usize,
    /// The settled end.
    end: Offset,
}

impl SettledRead {
    /// Adds a file's batches. Returns whether the read should continue with the next file.
    fn add_file(&mut self, file: &OpenSettledFile) -> Result<bool, ReadLogError> {
        let from = self.fetched.next_offset;
        for block in file.blocks.iter().filter(|it| it.offsets.end > from) {
            if !self.add_block(&file.block(block)?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn add_block(&mut self, block: &Bytes) -> bool {
        let fetched = &mut self.fetched;
        let mut span = 0..0;
        let mut goes_on = true;
        for batch in Batch::split_all(block.clone()) {
            let header = batch.header();
            let bytes = batch.total_bytes();
            if header.end_offset() <= fetched.next_offset {
                span = span.end + bytes..span.end + bytes;
                continue;
            }
            let is_too_much = fetched.bytes > 0 && fetched.bytes + bytes > self.max_bytes;
            if is_too_much || header.end_offset() > self.up_to {
                fetched.next_offset = fetched
                    .next_offset
                    .max(header.base_offset().min(self.up_to));
                goes_on = false;
                break;
            }
            fetched.next_offset = header.end_offset();
            // A marker here is a filler, the last batch of its file. Return it only at the settled end.
            if !header.is_marker() || header.end_offset() == self.end {
                fetched.has_transactions |= header.is_transactional();
                fetched.bytes += bytes;
                span.end += bytes;
            }
        }
        if !span.is_empty() {
            let span = block.slice(span);
            // Copy a small span: a slice would keep the whole block in memory, which no budget accounts for.
            let is_small = span.len() < block.len() / 2;
            fetched.batches.push(if is_small {
                Bytes::copy_from_slice(&span)
            } else {
                span
            });
            fetched.files.push(None);
        }
        goes_on && fetched.bytes < self.max_bytes.max(1) && fetched.next_offset < self.up_to
    }
}
