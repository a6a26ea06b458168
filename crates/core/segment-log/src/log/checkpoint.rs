//! Checkpoints at segment bases, and the snapshot: opaque bytes stored and deleted with the log.
//!
//! ```text
//! <base log index, 20 digits>.checkpoint, snapshot:   u64 index, then the bytes; frame of `small_file`, magic SLc1
//! ```

use std::io::IoSlice;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use model::LogIndex;

use super::Log;
use crate::directory::DirectoryContext;
use crate::disk::durable;
use crate::error::CheckpointError;
use crate::small_file;

const MAGIC: [u8; 4] = *b"SLc1";
pub(crate) const SNAPSHOT_FILE: &str = "snapshot";
const SUFFIX: &str = ".checkpoint";
pub(crate) const STATE_FILE_BYTES_MAX: usize = 1 << 30;
/// A file up to this size is written regardless of the free space that the filesystem reports.
const ALWAYS_TRIED_BYTES: u64 = 64 << 10;
/// The bytes before the state: the frame header and the log index.
const HEAD_BYTES: usize = small_file::FRAME_BYTES + 8;

/// The largest checkpoint or snapshot that can be read back.
pub const CHECKPOINT_BYTES_MAX: usize = STATE_FILE_BYTES_MAX - HEAD_BYTES;

pub(crate) fn file_name(at: LogIndex) -> String {
    format!("{:020}{SUFFIX}", at.get())
}

impl Log {
    /// Durably stores the state as of a segment's base. It is deleted with that segment. Blocks.
    pub fn write_checkpoint(&self, at: LogIndex, bytes: &[u8]) -> Result<(), CheckpointError> {
        // Keeps the segment from being deleted concurrently, which would orphan the checkpoint.
        let _cut = self.inner.cutting.lock();
        self.inner.state.lock().check()?;
        if !self.segment_bases().contains(&at) {
            return Err(CheckpointError::NoSuchBase { at });
        }
        write_state_file(&self.inner.shared, self.path(), &file_name(at), at, bytes)
    }

    /// The segment bases that have a checkpoint, ascending. Blocks.
    pub fn checkpoints(&self) -> Result<Vec<LogIndex>, CheckpointError> {
        let listed = self.inner.shared.disk.list(&self.inner.path);
        let listed = listed.map_err(|source| CheckpointError::Io {
            file: self.inner.path.clone(),
            source,
        })?;
        // Checkpoints of purged segments may not be deleted yet.
        let bases = self.segment_bases();
        let mut found: Vec<_> = listed
            .iter()
            .filter_map(|entry| entry.name.strip_suffix(SUFFIX)?.parse().ok())
            .map(LogIndex::new)
            .filter(|at| bases.contains(at))
            .collect();
        found.sort_unstable();
        Ok(found)
    }

    /// Reads the checkpoint at a segment base, if any. Blocks.
    pub fn read_checkpoint(&self, at: LogIndex) -> Result<Option<Bytes>, CheckpointError> {
        read_state_file(&self.inner.shared, self.path(), &file_name(at), at)
    }

    /// The snapshot's path, relative to the data directory.
    pub fn snapshot_file(&self) -> PathBuf {
        self.inner.path.join(SNAPSHOT_FILE)
    }

    /// Replaces the snapshot durably. Blocks.
    pub fn write_snapshot(&self, bytes: &[u8]) -> Result<(), CheckpointError> {
        // Keeps the log from being released concurrently; its directory might then have a new owner. The `flushing`
        // lock would do that too, but appends would then wait for a large snapshot.
        let _cut = self.inner.cutting.lock();
        self.inner.state.lock().check()?;
        write_state_file(
            &self.inner.shared,
            self.path(),
            SNAPSHOT_FILE,
            LogIndex::ZERO,
            bytes,
        )
    }

    /// Reads the snapshot, if any. Blocks.
    pub fn read_snapshot(&self) -> Result<Option<Bytes>, CheckpointError> {
        read_state_file(
            &self.inner.shared,
            self.path(),
            SNAPSHOT_FILE,
            LogIndex::ZERO,
        )
    }
}

/// Replaces a checkpoint or the snapshot of the log in `directory`.
pub(crate) fn write_state_file(
    shared: &DirectoryContext,
    directory: &Path,
    name: &str,
    at: LogIndex,
    bytes: &[u8],
) -> Result<(), CheckpointError> {
    let file = directory.join(name);
    let head = head_of_state(at, bytes);
    let parts = [IoSlice::new(&head), IoSlice::new(bytes)];
    let disk = &*shared.disk;
    // Fail early if the file cannot fit. Trying would use up the ballast and fill the disk, leaving nothing for the
    // writes that free space.
    let bytes = (head.len() + bytes.len()) as u64;
    let lacks = |free: u64| free.saturating_add(shared.ballast.available()) < bytes;
    if bytes > ALWAYS_TRIED_BYTES && disk.free_bytes().is_ok_and(lacks) {
        let source = std::io::ErrorKind::StorageFull.into();
        return Err(CheckpointError::Io { file, source });
    }
    shared
        .with_ballast(|| durable::replace_file_durably_from(disk, &file, &parts))
        .map_err(|source| CheckpointError::Io { file, source })
}

/// Reads a checkpoint or the snapshot of the log in `directory`.
pub(crate) fn read_state_file(
    shared: &DirectoryContext,
    directory: &Path,
    name: &str,
    at: LogIndex,
) -> Result<Option<Bytes>, CheckpointError> {
    let file = directory.join(name);
    match durable::read_small_file(&*shared.disk, &file, STATE_FILE_BYTES_MAX) {
        Ok(stored) => {
            let state = stored.map(|stored| decode_state(at, stored)).transpose();
            state.map_err(|reason| CheckpointError::Damaged { file, reason })
        }
        Err(source) => Err(CheckpointError::Io { file, source }),
    }
}

/// Encodes a whole checkpoint or snapshot file.
pub(crate) fn encode_state(at: LogIndex, state: &[u8]) -> Vec<u8> {
    [&head_of_state(at, state)[..], state].concat()
}

/// Encodes the bytes that precede the state in a checkpoint or snapshot file.
fn head_of_state(at: LogIndex, state: &[u8]) -> Vec<u8> {
    let index = at.get().to_be_bytes();
    [&small_file::head_of(MAGIC, &[&index, state])[..], &index].concat()
}

/// Extracts the state from a checkpoint or snapshot file, or says what is wrong with the file.
pub(crate) fn decode_state(at: LogIndex, stored: Vec<u8>) -> Result<Bytes, String> {
    let stored = Bytes::from(stored);
    let payload = small_file::decode(MAGIC, &stored).map_err(|error| error.to_string())?;
    let state = payload.strip_prefix(&at.get().to_be_bytes());
    Ok(stored.slice_ref(state.ok_or("it belongs to another index")?))
}
