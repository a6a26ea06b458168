//! The journal of recorded ends. Everything below a log's recorded end is durable, so bad data there is damage.
//!
//! The key is the log's directory, hashed if too long, and the value is `u64 end index, u64 end offset`. The key
//! `\0appends` holds the append journal's covered position, a [`JournalPosition`], which earlier versions ignore.

use std::path::Path;
use std::sync::Arc;

use model::planted::Bug;
use model::{LogIndex, Offset};
use parking_lot::Mutex;

use crate::append_journal::JournalPosition;
use crate::disk::Disk;
use crate::journal::{JournalError, KEY_BYTES_MAX, KeyedJournal, Values};
use crate::small_file::PayloadReader;

pub(crate) const RECORDED_ENDS_FILE: &str = "noted-ends";
/// The key of the covered position. It cannot collide with a log's key, because no path begins with a zero byte.
pub(crate) const COVERED_KEY: &[u8] = b"\0appends";

/// An exclusive end of a log, as index and offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EndPosition {
    pub(crate) index: LogIndex,
    pub(crate) offset: Offset,
}

impl EndPosition {
    /// The end of a log that never had an entry.
    pub(crate) const ZERO: Self = Self {
        index: LogIndex::ZERO,
        offset: Offset::ZERO,
    };

    pub(crate) fn encode(self) -> Vec<u8> {
        let fields = [self.index.get(), self.offset.get()];
        fields.map(u64::to_be_bytes).concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut fields = PayloadReader::new(bytes);
        Some(Self {
            index: LogIndex::new(fields.u64()?),
            offset: Offset::new(fields.u64()?),
        })
    }
}

pub(crate) struct RecordedEnds {
    journal: KeyedJournal,
    /// The latest recorded ends, including those not synced yet.
    latest: Mutex<Values>,
}

impl RecordedEnds {
    pub(crate) fn open(disk: Arc<dyn Disk>) -> Result<Self, JournalError> {
        let (journal, latest) = KeyedJournal::open(disk, Path::new(RECORDED_ENDS_FILE))?;
        Ok(Self {
            journal,
            latest: Mutex::new(latest),
        })
    }

    pub(crate) fn of(&self, log: &Path) -> Option<EndPosition> {
        EndPosition::decode(self.latest.lock().get(&key(log))?)
    }

    /// The keys of all logs.
    pub(crate) fn logs(&self) -> Vec<Vec<u8>> {
        let latest = self.latest.lock();
        let logs = latest.keys().filter(|key| *key != COVERED_KEY);
        logs.cloned().collect()
    }

    /// The append journal position below which the log ends of all writes are recorded; `None` if the append journal
    /// has no file.
    pub(crate) fn covered(&self) -> Option<JournalPosition> {
        JournalPosition::decode(self.latest.lock().get(COVERED_KEY)?)
    }

    /// Sets [`RecordedEnds::covered`]. The position becomes durable with the next sync, and so never before the ends
    /// that it covers.
    pub(crate) fn cover(&self, position: Option<JournalPosition>) -> Result<(), JournalError> {
        let value = position.map_or_else(Vec::new, JournalPosition::encode);
        self.put(COVERED_KEY.to_vec(), value)
    }

    /// Records a durable end. The record becomes durable with the next sync.
    pub(crate) fn record(&self, log: &Path, end: EndPosition) -> Result<(), JournalError> {
        self.put(key(log), end.encode())
    }

    /// Durably lowers a recorded end, before bytes above it change. `None` removes the log. On error the old end
    /// remains.
    pub(crate) fn lower(&self, log: &Path, end: Option<EndPosition>) -> Result<(), JournalError> {
        let Some(recorded) = self.of(log) else {
            return Ok(());
        };
        match end {
            Some(_) if Bug::KeepNotedEnd.is_planted() => return Ok(()),
            Some(end) if recorded <= end => return Ok(()),
            Some(end) => self.record(log, end)?,
            None => self.put(key(log), Vec::new())?,
        }
        self.journal.sync().inspect_err(|_| {
            // Restore the old end, or a retry would assume that it is lowered although the file may disagree. This
            // cannot fail, because an existing key is never too long.
            let _ = self.record(log, recorded);
        })
    }

    pub(crate) fn sync(&self) -> Result<(), JournalError> {
        self.journal.sync()
    }

    fn put(&self, key: Vec<u8>, value: Vec<u8>) -> Result<(), JournalError> {
        let mut latest = self.latest.lock();
        self.journal.append(&key, &value)?;
        if value.is_empty() {
            latest.remove(&key);
        } else {
            latest.insert(key, value);
        }
        Ok(())
    }
}

/// The key of a log: its path, or for a long path, a checksum of it followed by its last bytes.
pub(crate) fn key(log: &Path) -> Vec<u8> {
    let path = log.as_os_str().as_encoded_bytes();
    if path.len() <= KEY_BYTES_MAX {
        return path.to_vec();
    }
    let kept = path.len() - (KEY_BYTES_MAX - 4);
    let tail = path.get(kept..).unwrap_or_default();
    [&crc32fast::hash(path).to_be_bytes(), tail].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimulatedDisk;

    #[test]
    fn an_end_that_could_not_be_lowered_is_lowered_by_a_retry() {
        for forgets in [false, true] {
            let disk = SimulatedDisk::new(1);
            let recorded = RecordedEnds::open(disk.mount()).unwrap();
            let log = Path::new("log");
            let end = |index| EndPosition {
                index: LogIndex::new(index),
                offset: Offset::new(index),
            };
            recorded.record(log, end(200)).unwrap();
            recorded.sync().unwrap();
            disk.set_capacity(1);
            // Use up the preallocated space.
            for other in 0_u64.. {
                let path = format!("{other:060}");
                recorded.record(Path::new(&path), end(1)).unwrap();
                if recorded.sync().is_err() {
                    break;
                }
            }
            let lower = (!forgets).then(|| end(100));
            assert!(recorded.lower(log, lower).is_err());
            disk.set_capacity(1 << 30);
            recorded.lower(log, lower).unwrap();
            disk.crash();
            let found = RecordedEnds::open(disk.mount()).unwrap().of(log);
            assert_eq!(found, lower);
        }
    }
}
