//! A keyed journal: the latest small value of each key, in one checksummed append-only file.
//!
//! ```text
//!  0  magic    "SLj1"
//!  4  length   u32    bytes of records
//!  8  crc      u32    CRC-32 of magic, length, records
//! 12  records: u8 key bytes, u16 value bytes, key, value      (no value: the key is removed)
//! ```
//! Each sync appends one frame. A crash can tear only the last frame, because each is synced before the next is
//! written. So a bad frame followed by another, valid or not, is damage. A bad first frame is damage too, because it
//! was synced before the file got its name. A single flipped bit in any frame is corrected. Zeros are preallocated
//! after the frames, so that a full disk does not fail writes at once. The file is rewritten when it is opened, and
//! when it has grown far beyond what its keys need. The journal does not interpret keys or values.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::FilePosition;
use parking_lot::Mutex;
use thiserror::Error;

use crate::disk::{Disk, DiskFile, durable};
use crate::error::{REPAIR_ADVICE, SyncFailed, is_transient};
use crate::flipped_bit::correct_frame;
use crate::small_file;

mod frame;
#[cfg(test)]
mod tests;

use frame::{decode_records, encode_records};

/// The longest key, in bytes.
pub const KEY_BYTES_MAX: usize = 64;
/// The longest value, in bytes.
pub const VALUE_BYTES_MAX: usize = 1024;

/// A journal is compacted once it has this many bytes per key, clamped to `COMPACT_BYTES_MIN` and `COMPACT_BYTES_MAX`.
const COMPACT_BYTES_PER_KEY: u64 = 4 << 10;
const COMPACT_BYTES_MIN: u64 = 256 << 10;
const COMPACT_BYTES_MAX: u64 = 8 << 20;
const MAGIC: [u8; 4] = *b"SLj1";
pub(crate) const FILE_BYTES_MAX: usize = 1 << 30;
/// Bytes preallocated after the frames: enough for the ends or votes of over a thousand logs.
const AHEAD_BYTES: u64 = 128 << 10;

/// The latest value of each key.
pub type Values = BTreeMap<Vec<u8>, Vec<u8>>;

/// A journal is damaged before its tail, so durable values are lost.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{} is damaged at byte {byte}, its durable values are lost; {REPAIR_ADVICE}", file.display())]
pub struct JournalDamaged {
    /// The journal, relative to the data directory.
    pub file: PathBuf,
    /// Where the bad frame starts.
    pub byte: u64,
}

/// Why a journal cannot be opened, written or synced.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum JournalError {
    #[error(transparent)]
    Damaged(#[from] JournalDamaged),
    /// The journal is missing, although it is created before any log.
    #[error("{} is missing although logs exist, so its durable values are lost; {REPAIR_ADVICE}", file.display())]
    Lost {
        /// The journal, relative to the data directory.
        file: PathBuf,
    },
    /// A write or sync failed. After a final failure the journal accepts nothing more.
    #[error(transparent)]
    Failed(#[from] SyncFailed),
    /// The key or value is too long.
    #[error(
        "key of {key} bytes or value of {value} bytes is too long; the limits are {KEY_BYTES_MAX} and {VALUE_BYTES_MAX}"
    )]
    TooLong { key: usize, value: usize },
    #[error("{}: {source}", file.display())]
    Io {
        /// The journal, relative to the data directory.
        file: PathBuf,
        source: io::Error,
    },
}

/// A keyed journal. Concurrent callers share one sync.
pub struct KeyedJournal {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    staged: Mutex<StagedValues>,
    writer: Mutex<JournalWriter>,
}

#[derive(Default)]
struct StagedValues {
    pending: Values,
    appended: u64,
}

struct JournalWriter {
    file: Arc<dyn DiskFile>,
    /// Whether the file has replaced another and its directory entry is not durable yet.
    is_new: bool,
    end: u64,
    latest: Values,
    /// The count of appends that are durable.
    synced: u64,
    failed: Option<SyncFailed>,
}

impl KeyedJournal {
    /// Opens the journal at `path` and returns the latest value of each key. Creates it only if the data directory has
    /// no logs yet.
    pub fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<(Self, Values), JournalError> {
        let io = io_at(path);
        if !disk.exists(path).map_err(&io)? && has_directories(&*disk).map_err(&io)? {
            return Err(JournalError::Lost {
                file: path.to_owned(),
            });
        }
        Self::open_or_create(disk, path)
    }

    /// Like [`KeyedJournal::open`], but always creates a missing journal. For journals that earlier versions did not
    /// keep.
    pub fn open_or_create(
        disk: Arc<dyn Disk>,
        path: &Path,
    ) -> Result<(Self, Values), JournalError> {
        let io = io_at(path);
        let stored = durable::read_small_file(&*disk, path, FILE_BYTES_MAX).map_err(&io)?;
        // The file is created with one frame, so an empty file has lost data.
        if stored.as_ref().is_some_and(Vec::is_empty) {
            return Err(JournalError::Damaged(JournalDamaged {
                file: path.to_owned(),
                byte: 0,
            }));
        }
        let mut stored = stored.unwrap_or_default();
        for byte in correct_flipped_bits(&mut stored) {
            tracing::error!(file = %path.display(), byte, "corrected a flipped bit in a journal; nothing is lost, check the disk");
        }
        let ReplayedJournal { latest, valid_end } = replay(path, &stored)?;
        let RewrittenJournal { file, end } = rewrite(&*disk, path, &latest)
            .or_else(|error| match stored.get(..valid_end) {
                Some(sound) if is_transient(&error) && !sound.is_empty() => {
                    rewrite_in_place(&*disk, path, sound)
                }
                _ => Err(error),
            })
            .map_err(&io)?;
        disk.sync_directory(durable::parent(path)).map_err(io)?;
        let journal = Self {
            disk,
            path: path.to_owned(),
            staged: Mutex::default(),
            writer: Mutex::new(JournalWriter {
                file,
                is_new: false,
                end,
                latest: latest.clone(),
                synced: 0,
                failed: None,
            }),
        };
        Ok((journal, latest))
    }

    /// Stages a value; an empty one removes the key. Durable after the next [`KeyedJournal::sync`].
    pub fn append(&self, key: &[u8], value: &[u8]) -> Result<(), JournalError> {
        if key.len() > KEY_BYTES_MAX || value.len() > VALUE_BYTES_MAX {
            return Err(JournalError::TooLong {
                key: key.len(),
                value: value.len(),
            });
        }
        let mut staged = self.staged.lock();
        staged.pending.insert(key.to_vec(), value.to_vec());
        staged.appended += 1;
        Ok(())
    }

    /// Makes everything appended so far durable. Blocks.
    ///
    /// # Errors
    /// After a final failure every later call fails too. Otherwise (a full disk) the next call retries the staged
    /// values.
    pub fn sync(&self) -> Result<(), JournalError> {
        let target = self.staged.lock().appended;
        let mut writer = self.writer.lock();
        if let Some(failed) = &writer.failed {
            return Err(failed.clone().into());
        }
        if writer.synced >= target {
            return Ok(());
        }
        let (pending, appended) = {
            let mut staged = self.staged.lock();
            (std::mem::take(&mut staged.pending), staged.appended)
        };
        let written = self.write(&mut writer, &pending);
        match &written {
            Ok(()) => writer.synced = appended,
            Err(failed) if failed.is_final => writer.failed = Some(failed.clone()),
            Err(_) => {
                let mut staged = self.staged.lock();
                for (key, value) in pending {
                    // Values appended in the meantime are newer.
                    staged.pending.entry(key).or_insert(value);
                }
            }
        }
        Ok(written?)
    }

    fn write(&self, writer: &mut JournalWriter, pending: &Values) -> Result<(), SyncFailed> {
        let frame = encode(pending);
        apply(&mut writer.latest, pending.clone());
        let end = writer.end + frame.len() as u64;
        let allowed = writer.latest.len() as u64 * COMPACT_BYTES_PER_KEY;
        if end > allowed.clamp(COMPACT_BYTES_MIN, COMPACT_BYTES_MAX) && !writer.is_new {
            match rewrite(&*self.disk, &self.path, &writer.latest) {
                Ok(RewrittenJournal { file, end }) => {
                    // The old file is unlinked and must not receive further frames, even if the next step fails.
                    writer.file = file;
                    writer.end = end;
                    writer.is_new = true;
                    self.sync_name(writer)?;
                    // Preallocate only now: on a nearly full disk, the space comes from the old file's freed blocks.
                    reserve_ahead(&*writer.file, end);
                    return Ok(());
                }
                // Keep appending to the old file while space lasts.
                Err(error) if is_transient(&error) => {}
                Err(error) => return Err(SyncFailed::fatal(&self.path, error)),
            }
        }
        reserve_ahead(&*writer.file, end);
        let at = FilePosition::new(writer.end);
        let written = writer.file.write_at(at, &[IoSlice::new(&frame)]);
        written.map_err(|error| SyncFailed::of_write(&self.path, error))?;
        let synced = writer.file.sync();
        synced.map_err(|error| SyncFailed::fatal(&self.path, error))?;
        writer.end = end;
        self.sync_name(writer)
    }

    /// Syncs the directory entry of a new file. Until then nothing in it is durable.
    fn sync_name(&self, writer: &mut JournalWriter) -> Result<(), SyncFailed> {
        if writer.is_new {
            let synced = self.disk.sync_directory(durable::parent(&self.path));
            synced.map_err(|error| SyncFailed::of_directory_sync(&self.path, error))?;
            writer.is_new = false;
        }
        Ok(())
    }
}

fn apply(latest: &mut Values, records: Values) {
    for (key, value) in records {
        if value.is_empty() {
            latest.remove(&key);
        } else {
            latest.insert(key, value);
        }
    }
}

fn io_at(path: &Path) -> impl Fn(io::Error) -> JournalError {
    |source| JournalError::Io {
        file: path.to_owned(),
        source,
    }
}

/// Whether the root has subdirectories other than those of a fresh mount. Journals are created before the first log.
fn has_directories(disk: &dyn Disk) -> io::Result<bool> {
    let mut entries = disk.list(Path::new(""))?.into_iter();
    let is_foreign = |name: &str| name == "lost+found" || name.starts_with('.');
    Ok(entries.any(|entry| entry.is_directory && !is_foreign(&entry.name)))
}

/// Zero-fills after `end` if little preallocated space is left. On failure, the write itself reports the error.
fn reserve_ahead(file: &dyn DiskFile, end: u64) {
    let length = file.length();
    if length < end + AHEAD_BYTES / 2
        && let Err(error) = file.reserve(length..end + AHEAD_BYTES)
    {
        tracing::debug!(%error, "no space reserved for a journal");
    }
}

/// A journal file that was just written and synced.
struct RewrittenJournal {
    file: Arc<dyn DiskFile>,
    /// The position of the next frame.
    end: u64,
}

/// Replaces the journal with a one-frame file whose name is not durable yet. On error the old file remains.
fn rewrite(disk: &dyn Disk, path: &Path, latest: &Values) -> io::Result<RewrittenJournal> {
    let bytes = encode(latest);
    let file = durable::replace_file(disk, path, &bytes)?;
    let end = bytes.len() as u64;
    reserve_ahead(&*file, end);
    Ok(RewrittenJournal { file, end })
}

/// Fallback without space for a new file: rewrites the valid frames in place, zeroes the rest, and syncs.
fn rewrite_in_place(disk: &dyn Disk, path: &Path, sound: &[u8]) -> io::Result<RewrittenJournal> {
    let file = disk.open(path)?;
    let end = sound.len() as u64;
    let zeros = vec![0; file.length().saturating_sub(end) as usize];
    file.write_at(
        FilePosition::ZERO,
        &[IoSlice::new(sound), IoSlice::new(&zeros)],
    )?;
    file.sync()?;
    Ok(RewrittenJournal { file, end })
}

/// The content of a journal file.
pub(crate) struct ReplayedJournal {
    pub(crate) latest: Values,
    /// The end position of the valid frames.
    valid_end: usize,
}

/// Applies the frames of a journal file in order, up to a torn tail.
pub(crate) fn replay(path: &Path, bytes: &[u8]) -> Result<ReplayedJournal, JournalDamaged> {
    let mut latest = Values::new();
    let mut at = 0;
    while let Some(rest) = bytes.get(at..)
        && (rest.iter().any(|byte| *byte != 0) || (at == 0 && !rest.is_empty()))
    {
        let Some(KeyedFrame { records, length }) = valid_frame(rest) else {
            // Each frame is synced before the next is written, so a bad frame followed by another is not a torn tail.
            let after = rest.get(1..).unwrap_or_default();
            let has_successor = after.windows(MAGIC.len()).any(|bytes| bytes == MAGIC);
            if at == 0 || has_successor {
                return Err(JournalDamaged {
                    file: path.to_owned(),
                    byte: at as u64,
                });
            }
            tracing::warn!(file = %path.display(), byte = at, "cut a torn tail off the journal");
            break;
        };
        apply(&mut latest, records);
        at += length;
    }
    Ok(ReplayedJournal {
        latest,
        valid_end: at,
    })
}

/// A decoded frame.
struct KeyedFrame {
    records: Values,
    /// The size of the frame, including its header.
    length: usize,
}

/// Decodes the frame at the start of `bytes`, if it is valid.
fn valid_frame(bytes: &[u8]) -> Option<KeyedFrame> {
    let frame = small_file::first_frame(MAGIC, bytes)?;
    Some(KeyedFrame {
        records: decode_records(frame.payload)?,
        length: frame.length,
    })
}

/// Encodes values as one frame, which is also a complete journal file.
pub(crate) fn encode(values: &Values) -> Vec<u8> {
    small_file::encode(MAGIC, &encode_records(values))
}

/// Corrects each frame that has one flipped bit, up to the first other bad frame. Returns the positions of the
/// corrected bytes.
pub(crate) fn correct_flipped_bits(bytes: &mut [u8]) -> Vec<usize> {
    let is_plausible = |payload: &[u8]| {
        let fits = |(key, value): (&Vec<u8>, &Vec<u8>)| {
            (1..=KEY_BYTES_MAX).contains(&key.len()) && value.len() <= VALUE_BYTES_MAX
        };
        decode_records(payload).is_some_and(|records| records.iter().all(fits))
    };
    let mut at = 0;
    let mut corrected = Vec::new();
    while let Some(rest) = bytes.get_mut(at..) {
        if let Some(frame) = small_file::first_frame(MAGIC, rest) {
            at += frame.length;
        } else if let Some(byte) = correct_frame(MAGIC, rest, is_plausible) {
            corrected.push(at + byte);
        } else {
            break;
        }
    }
    corrected
}

/// The latest values in all valid frames, also in those after damage.
pub(crate) fn values_around_damage(bytes: &[u8]) -> Values {
    let mut at = 0;
    let mut latest = Values::new();
    while let Some(rest) = bytes.get(at..) {
        let frame = rest.starts_with(&MAGIC).then(|| valid_frame(rest));
        match frame.flatten() {
            Some(frame) => {
                apply(&mut latest, frame.records);
                at += frame.length;
            }
            None => at += 1,
        }
    }
    latest
}
