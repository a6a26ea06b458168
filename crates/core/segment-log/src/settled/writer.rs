//! Replaces settled files, one new file at a time. Calls block unless they say otherwise.

use std::collections::BTreeSet;
use std::io::{self, IoSlice};
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use model::batch::Batch;
use model::{Clock, FilePosition, Offset, Timestamp};
use thiserror::Error;

use super::file::SettledEncoder;
use super::manifest::{MANIFEST_FILE, SettledManifest, file_id};
use super::{SettledEnd, SettledEntry, SettledFiles};
use crate::disk::pace::next_step_bytes;
use crate::disk::{Disk, DiskFile, durable};
use crate::space::CleanedFile;
use crate::{NoSpace, ReadFromError, SyncFailed};

/// A file is synced in steps of at least this size, so that no single sync delays producers' syncs for long.
const SYNC_BYTES_MIN: u64 = 256 << 10;

/// Why records were not settled. What was committed before stays valid.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum SettleError {
    /// The disk is too full, and the call can be repeated. After any other error the writer must be dropped.
    #[error(transparent)]
    NoSpace(#[from] NoSpace),
    #[error(transparent)]
    Read(#[from] ReadFromError),
    #[error(transparent)]
    Stopped(#[from] SyncFailed),
    #[error("{}: {source}", file.display())]
    Io { file: PathBuf, source: io::Error },
}

impl SettleError {
    /// Returns a function that attaches a file or directory to an I/O error.
    pub fn at(file: &Path) -> impl FnOnce(io::Error) -> Self {
        |source| Self::Io {
            file: file.to_owned(),
            source,
        }
    }
}

/// The only writer of a log's settled files. It builds one file at a time; dropping the writer abandons an unfinished
/// file.
pub struct SettledWriter {
    pub(super) files: Arc<SettledFiles>,
    pub(super) encoder: SettledEncoder,
    first_tombstone: Option<Offset>,
    created: Option<UnfinishedSettledFile>,
    pub(super) steps: SyncSteps,
}

/// A settled file that was created and is not in the manifest yet.
#[derive(Clone)]
struct UnfinishedSettledFile {
    id: u64,
    file: Arc<dyn DiskFile>,
}

impl SettledFiles {
    /// Returns the writer; `None` while another one exists. Does not block.
    pub fn writer(self: &Arc<Self>) -> Option<SettledWriter> {
        let is_taken = mem::replace(&mut self.state.lock().has_writer, true);
        (!is_taken).then(|| SettledWriter {
            files: self.clone(),
            encoder: SettledEncoder::new(self.manifest().end()),
            first_tombstone: None,
            created: None,
            steps: SyncSteps::of_at_least(SYNC_BYTES_MIN),
        })
    }
}

impl Drop for SettledWriter {
    fn drop(&mut self) {
        self.files.state.lock().has_writer = false;
    }
}

impl SettledWriter {
    /// Deletes the files that end at or below the log start, which must be durable, and unfinished ones.
    pub fn trim(&mut self, log_start: Offset) -> Result<(), SettleError> {
        self.created = None;
        self.first_tombstone = None;
        self.encoder = SettledEncoder::new(self.encoder.first_offset);
        let old = self.files.manifest();
        let files = old.above(log_start).to_vec();
        let start = files
            .first()
            .map_or(log_start.max(old.end()), |it| it.first_offset);
        // Store the manifest if there are leftovers too: after a failed commit, the old or the new one may be on the
        // disk.
        let is_due = start != old.start || self.files.state.lock().has_leftovers;
        match is_due {
            true => self.store(SettledManifest { start, files }),
            false => Ok(()),
        }
    }

    /// Sets the first offset of the next file: the start of an existing file, the settled end, or the log start.
    pub fn seek(&mut self, first_offset: Offset) {
        debug_assert!(self.bytes() == 0, "an unfinished file");
        self.encoder = SettledEncoder::new(first_offset);
    }

    /// The bytes of the unfinished file.
    pub fn bytes(&self) -> u64 {
        self.encoder.bytes()
    }

    /// Buffers a record batch in memory. The batch has no tombstone below `first_tombstone`, or none at all if that is
    /// `None`.
    pub fn push(&mut self, batch: &Batch, first_tombstone: Option<Offset>) {
        self.encoder.push(batch);
        self.first_tombstone = self.first_tombstone.or(first_tombstone);
    }

    /// Writes the batches that are in memory.
    pub fn flush(&mut self) -> Result<(), SettleError> {
        let bytes = self.encoder.unwritten.len() as u64;
        if bytes == 0 {
            return Ok(());
        }
        let shared = &self.files.shared;
        let _space = shared
            .budget
            .reserve(&*shared.disk, &self.files.path, bytes)?;
        let UnfinishedSettledFile { id, file } = self.file()?;
        let clock = &*self.files.shared.clock;
        let unwritten = &self.encoder.unwritten;
        let written = self.steps.append(&*file, unwritten, clock);
        self.encoder.unwritten.clear();
        written.map_err(SettleError::at(&self.files.file_path(id)))
    }

    /// Finishes the file at `end`, which must be the end of an existing file or lie above all of them. Then durably
    /// replaces the files that it overlaps, and deletes them. The next file begins at `end`.
    pub fn commit(&mut self, end: SettledEnd, last_append: Timestamp) -> Result<(), SettleError> {
        self.flush()?;
        let UnfinishedSettledFile { id, file } = self.file()?;
        self.created = None;
        let encoder = mem::replace(&mut self.encoder, SettledEncoder::new(end.offset));
        let fits = encoder.end_offset() <= end.offset;
        let (footer, rest) = encoder.finish(end, last_append);
        let entry = SettledEntry {
            first_tombstone: self.first_tombstone.take(),
            ..footer.entry(id, last_append)
        };
        let path = self.files.file_path(id);
        let manifest = self.files.manifest().with(entry).filter(|_| fits);
        let manifest =
            manifest.ok_or_else(|| io::Error::other("its offsets do not fit the other files"));
        let manifest = manifest.map_err(SettleError::at(&path))?;
        let written = append(&*file, &rest).and_then(|()| file.sync());
        written.map_err(SettleError::at(&path))?;
        self.change(&self.files.path, |disk, path| disk.sync_directory(path))?;
        self.store(manifest)
    }

    fn file(&mut self) -> Result<UnfinishedSettledFile, SettleError> {
        if let Some(created) = &self.created {
            return Ok(created.clone());
        }
        let id = {
            let mut state = self.files.state.lock();
            state.has_leftovers = true;
            state.next_id += 1;
            state.next_id - 1
        };
        let file = self.change(&self.files.file_path(id), |disk, path| disk.create(path))?;
        Ok(self
            .created
            .insert(UnfinishedSettledFile { id, file })
            .clone())
    }

    /// Replaces the manifest, and only then deletes the files that it does not name.
    fn store(&self, manifest: SettledManifest) -> Result<(), SettleError> {
        let SettledFiles {
            shared,
            path,
            state,
            ..
        } = &*self.files;
        let bytes = manifest.encode();
        state.lock().has_leftovers = true;
        self.change(&path.join(MANIFEST_FILE), |disk, file| {
            shared.with_ballast(|| durable::replace_file_durably(disk, file, &bytes))?;
            shared
                .budget
                .keep_for_cleaner(path, CleanedFile::Settled, manifest.largest_bytes());
            Ok(())
        })?;
        let named: BTreeSet<_> = manifest.files.iter().map(|it| it.id).collect();
        let (replaced, spared_below) = {
            let mut state = state.lock();
            let replaced = mem::replace(&mut state.manifest, Arc::new(manifest));
            state.damaged.retain(|id| named.contains(id));
            if state.required.is_some() && state.lacking().is_none() {
                state.unnamed_below = 0;
            }
            (replaced, state.unnamed_below)
        };
        let listed = self.change(path, |disk, path| disk.list(path))?;
        let unnamed = listed
            .iter()
            .filter_map(|it| file_id(&it.name))
            .filter(|id| !named.contains(id));
        for id in unnamed {
            if id >= spared_below || replaced.files.iter().any(|it| it.id == id) {
                self.change(&self.files.file_path(id), |disk, file| {
                    disk.remove_large_file(file)
                })?;
            }
        }
        state.lock().has_leftovers = false;
        Ok(())
    }

    /// Runs a file operation. Fails if the log is closed, because its directory may then have another owner.
    fn change<T>(
        &self,
        path: &Path,
        act: impl FnOnce(&dyn Disk, &Path) -> io::Result<T>,
    ) -> Result<T, SettleError> {
        let is_open = self.files.is_open.lock();
        match *is_open {
            true => act(&*self.files.shared.disk, path),
            false => Err(io::Error::other("the log was closed")),
        }
        .map_err(SettleError::at(path))
    }
}

/// Paces the syncs of a file that is being written.
pub(super) struct SyncSteps {
    least: u64,
    /// The bytes that may still be written before the next sync.
    left: u64,
}

impl SyncSteps {
    pub(super) fn of_at_least(least: u64) -> Self {
        Self { least, left: least }
    }

    fn append(
        &mut self,
        file: &dyn DiskFile,
        mut bytes: &[u8],
        clock: &dyn Clock,
    ) -> io::Result<()> {
        while let Some(step) = bytes.split_off(..self.left as usize) {
            append(file, step)?;
            let began = clock.now().as_millis();
            file.sync()?;
            let took = Duration::from_millis(clock.now().as_millis().abs_diff(began));
            self.left = next_step_bytes(self.least, took);
        }
        self.left -= bytes.len() as u64;
        append(file, bytes)
    }
}

fn append(file: &dyn DiskFile, bytes: &[u8]) -> io::Result<()> {
    file.write_at(FilePosition::new(file.length()), &[IoSlice::new(bytes)])
}
