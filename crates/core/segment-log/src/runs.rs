//! Tracks the runs (openings) of a data directory, to detect which `page-cache` logs may have lost acknowledged entries
//! in a power cut.
//!
//! A `page-cache` log acknowledges entries that are written but not synced. They survive a killed process, but not a
//! reboot or remount. So each run (one opening of the data directory) durably records its [`CacheId`] before any
//! append, and records a clean shutdown once every log is synced. A start that finds an unclean run with a different
//! cache id has detected a power cut.
//!
//! ```text
//! the journal `runs`
//!   key "\0run"   u8 version 1, u64 this run, u64 the run that found the last power cut (0: none has),
//!                 u8 1: it ended cleanly, u8 1: its cache id is known, the cache id (24 bytes)
//!   key of a log  u64 the run in which the log was last known to hold all that it has acknowledged
//! ```
//!
//! **A log has a key from before its first unsynced acknowledgement** until it is reopened in `fsync` mode, even if its
//! setting changes in between. A log is *in doubt* if a power cut was detected after the run stored under its key.
//! Doubt is therefore derived, and needs no write to begin or persist: every start finds it until
//! [`Runs::mark_complete`] records that the log is complete again or the loss is accepted. Logs that always synced
//! before acknowledging have no key and are never in doubt; nor are logs created after the power cut. The exception is
//! a power cut together with damage to the append journal, which gives every log a key ([`Runs::doubt_all`]).
//!
//! [Entries appended without a sync](crate::Log::append_unsynced) need no key, because their loss is acceptable.
//!
//! A run ends cleanly only if all logs with a key are synced, including those that a killed earlier run left unsynced
//! and this run has not opened.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::disk::{CacheId, Disk};
use crate::error::OpenError;
use crate::journal::{JournalError, KeyedJournal, Values};
use crate::recorded_ends::key;
use crate::small_file::PayloadReader;

pub(crate) const RUNS_FILE: &str = "runs";
/// The key of the run's own record. It cannot collide with a log's key, because no path begins with a zero byte.
const RUN_KEY: &[u8] = b"\0run";
const VERSION: u8 = 1;

/// The stored record of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RunRecord {
    number: u64,
    /// The run that found the last power cut; 0 where none has.
    power_cut_at: u64,
    ended_cleanly: bool,
    cache: Option<CacheId>,
}

/// The runs of a data directory, and the logs that acknowledge before syncing.
pub(crate) struct Runs {
    journal: KeyedJournal,
    run: RunRecord,
    /// The number of the previous run.
    last: Option<u64>,
    /// Logs that may hold acknowledged, unsynced bytes, each with the last run in which it was known to be complete.
    acks_before_sync: Mutex<BTreeMap<Vec<u8>, u64>>,
    /// The logs in `acks_before_sync` that are closed and unsynced. Any entry here prevents a clean shutdown.
    unsynced: Mutex<BTreeMap<Vec<u8>, UnsyncedReason>>,
}

/// Why a closed log may hold acknowledged bytes that are not on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UnsyncedReason {
    /// A killed run or a close left the bytes unsynced. The next open syncs them.
    Sync,
    /// A sync failed. The page cache may mark unwritten data as clean, so later syncs prove nothing.
    FailedSync,
}

impl Runs {
    /// Reads the records of earlier runs.
    pub(crate) fn open(disk: Arc<dyn Disk>) -> Result<Self, OpenError> {
        let cache = disk.cache_id()?;
        let (journal, mut stored) = KeyedJournal::open_or_create(disk, Path::new(RUNS_FILE))?;
        let last = stored
            .remove(RUN_KEY)
            .map(|bytes| RunRecord::decode(&bytes));
        let lax = logs_acking_before_sync(&stored);
        let run = RunRecord::after(last, cache);
        let was_left = last.is_some_and(|last| !last.is_some_and(|last| last.ended_cleanly));
        let owing = was_left.then(|| {
            lax.keys()
                .map(|log| (log.clone(), UnsyncedReason::Sync))
                .collect()
        });
        if run.power_cut_at == run.number {
            tracing::warn!(
                run = run.number,
                logs = lax.len(),
                "the run before did not end, and the machine was restarted or the filesystem mounted again: page-cache logs may have lost acknowledged records"
            );
        }
        Ok(Self {
            journal,
            run,
            last: last.flatten().map(|last| last.number),
            acks_before_sync: Mutex::new(lax),
            unsynced: Mutex::new(owing.unwrap_or_default()),
        })
    }

    /// Durably records the start of this run. Must precede any append.
    pub(crate) fn begin(&self) -> Result<(), JournalError> {
        self.journal.append(RUN_KEY, &self.run.encode())?;
        self.journal.sync()
    }

    /// The number of the previous run.
    pub(crate) fn last(&self) -> Option<u64> {
        self.last
    }

    pub(crate) fn number(&self) -> u64 {
        self.run.number
    }

    pub(crate) fn follows_power_cut(&self) -> bool {
        self.run.power_cut_at == self.run.number
    }

    /// Durably puts the logs with these keys in doubt since the power cut before this run. Blocks.
    pub(crate) fn doubt_all(&self, logs: Vec<Vec<u8>>) -> Result<(), JournalError> {
        let mut lax = self.acks_before_sync.lock();
        for log in logs {
            self.journal.append(&log, &0_u64.to_be_bytes())?;
            lax.insert(log, 0);
        }
        drop(lax);
        self.journal.sync()
    }

    /// The run since which a log is in doubt, if it is.
    pub(crate) fn doubt_of(&self, log: &Path) -> Option<u64> {
        let whole_at = *self.acks_before_sync.lock().get(&key(log))?;
        let forgot_at = self.run.power_cut_at;
        (forgot_at > whole_at).then_some(forgot_at)
    }

    /// Whether a log may hold acknowledged bytes that were never synced.
    pub(crate) fn acks_before_sync(&self, log: &Path) -> bool {
        self.acks_before_sync.lock().contains_key(&key(log))
    }

    /// Marks a log as open: its unsynced data is synced now or on close. Returns whether it had any.
    pub(crate) fn opened(&self, log: &Path) -> bool {
        let key = key(log);
        let mut owing = self.unsynced.lock();
        let owed = owing.get(&key).copied();
        if owed == Some(UnsyncedReason::Sync) {
            owing.remove(&key);
        }
        owed.is_some()
    }

    /// Durably records that a log holds all acknowledged entries, and whether it may acknowledge before syncing from
    /// now on (`stays_lax`). On error the old state remains. Blocks.
    pub(crate) fn mark_complete(&self, log: &Path, stays_lax: bool) -> Result<(), JournalError> {
        let before = self.acks_before_sync.lock().get(&key(log)).copied();
        self.put(log, stays_lax.then_some(self.run.number))?;
        self.journal.sync().inspect_err(|_| {
            // Restore the old value. This cannot fail, because an existing key is never too long.
            let _ = self.put(log, before);
        })
    }

    /// Removes the key of a fully synced or deleted log. A power cut before the next [`Runs::sync`] may still put the
    /// log in doubt, needlessly.
    pub(crate) fn forget(&self, log: &Path) {
        let is_known = self.acks_before_sync(log);
        if is_known && let Err(error) = self.put(log, None) {
            tracing::debug!(log = %log.display(), %error, "removing a log from the runs journal failed");
        }
    }

    /// Marks a log as closed with unsynced bytes, which prevents a clean shutdown until it is reopened.
    pub(crate) fn leave_unsynced(&self, log: &Path) {
        if self.acks_before_sync(log) {
            self.unsynced
                .lock()
                .entry(key(log))
                .or_insert(UnsyncedReason::Sync);
        }
    }

    /// Marks a log's sync as failed, which prevents a clean shutdown even if it is reopened.
    pub(crate) fn sync_failed(&self, log: &Path) {
        if self.acks_before_sync(log) {
            self.unsynced
                .lock()
                .insert(key(log), UnsyncedReason::FailedSync);
        }
    }

    /// Durably records a clean shutdown, unless a closed log is unsynced. All open logs must be synced.
    pub(crate) fn end(&self) -> Result<(), JournalError> {
        if !self.unsynced.lock().is_empty() {
            return Ok(());
        }
        let ended = RunRecord {
            ended_cleanly: true,
            ..self.run
        };
        self.journal.append(RUN_KEY, &ended.encode())?;
        self.journal.sync()
    }

    /// Makes removed keys durable.
    pub(crate) fn sync(&self) -> Result<(), JournalError> {
        self.journal.sync()
    }

    fn put(&self, log: &Path, whole_at: Option<u64>) -> Result<(), JournalError> {
        let key = key(log);
        // Held across both updates, to keep the journal and the map consistent.
        let mut lax = self.acks_before_sync.lock();
        match whole_at {
            Some(run) => {
                self.journal.append(&key, &run.to_be_bytes())?;
                lax.insert(key, run);
            }
            None => {
                self.journal.append(&key, &[])?;
                lax.remove(&key);
                self.unsynced.lock().remove(&key);
            }
        }
        Ok(())
    }
}

/// The number of the run that wrote these values.
pub(crate) fn last_run(stored: &Values) -> Option<u64> {
    Some(RunRecord::decode(stored.get(RUN_KEY)?)?.number)
}

fn logs_acking_before_sync(stored: &Values) -> BTreeMap<Vec<u8>, u64> {
    let logs = stored.iter().map(|(log, bytes)| {
        // An unreadable value does not prove that the log is complete.
        let whole_at = PayloadReader::new(bytes).u64().unwrap_or(0);
        (log.clone(), whole_at)
    });
    logs.collect()
}

impl RunRecord {
    /// The run after `last`. `Some(None)` means that this version cannot decode the last record.
    fn after(last: Option<Option<Self>>, cache: Option<CacheId>) -> Self {
        let first = Self {
            number: 1,
            power_cut_at: 0,
            ended_cleanly: false,
            cache,
        };
        let Some(last) = last else {
            return first;
        };
        // After an undecodable record, use a number above every run that a key can name.
        let number = last.map_or(u64::MAX, |last| last.number.saturating_add(1));
        let lives_on = |last: Self| last.cache.is_some() && last.cache == cache;
        let forgot_at = match last {
            Some(last) if last.ended_cleanly || lives_on(last) => last.power_cut_at,
            _ => number,
        };
        Self {
            number,
            power_cut_at: forgot_at,
            ..first
        }
    }

    fn encode(self) -> Vec<u8> {
        let mut bytes = vec![VERSION];
        bytes.extend_from_slice(&self.number.to_be_bytes());
        bytes.extend_from_slice(&self.power_cut_at.to_be_bytes());
        bytes.push(u8::from(self.ended_cleanly));
        bytes.push(u8::from(self.cache.is_some()));
        let cache = self.cache.map(|cache| *cache.as_bytes());
        bytes.extend_from_slice(&cache.unwrap_or_default());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut fields = PayloadReader::new(bytes);
        if fields.u8()? != VERSION {
            return None;
        }
        let number = fields.u64()?;
        let forgot_at = fields.u64()?;
        let ended_cleanly = fields.u8()? == 1;
        let is_known = fields.u8()? == 1;
        let cache = *fields.rest.first_chunk::<{ CacheId::BYTES }>()?;
        Some(Self {
            number,
            power_cut_at: forgot_at,
            ended_cleanly,
            cache: is_known.then(|| CacheId::from_bytes(cache)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: Option<CacheId> = Some(CacheId::from_bytes([1; CacheId::BYTES]));
    const ELSEWHERE: Option<CacheId> = Some(CacheId::from_bytes([2; CacheId::BYTES]));

    const RUN: RunRecord = RunRecord {
        number: 7,
        power_cut_at: 3,
        ended_cleanly: false,
        cache: HERE,
    };

    #[test]
    fn only_a_run_that_was_cut_off_elsewhere_has_forgotten() {
        let forgot_at =
            |last: RunRecord, cache| RunRecord::after(Some(Some(last)), cache).power_cut_at;
        assert_eq!(forgot_at(RUN, HERE), 3);
        assert_eq!(forgot_at(RUN, ELSEWHERE), 8);
        let clean = RunRecord {
            ended_cleanly: true,
            ..RUN
        };
        assert_eq!(forgot_at(clean, ELSEWHERE), 3);
        // Without a cache id, any unclean shutdown may have been a power cut.
        assert_eq!(forgot_at(RunRecord { cache: None, ..RUN }, None), 8);
        assert_eq!(forgot_at(RUN, None), 8);
        assert_eq!(RunRecord::after(None, HERE).power_cut_at, 0);
        let senseless = RunRecord::after(Some(None), HERE);
        assert_eq!(senseless.power_cut_at, senseless.number);
    }

    #[test]
    fn golden_bytes_and_round_trip() {
        let bytes = RUN.encode();
        assert_eq!(
            bytes[..19],
            [1, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 3, 0, 1]
        );
        assert_eq!(bytes[19..], [1; CacheId::BYTES]);
        assert_eq!(RunRecord::decode(&bytes), Some(RUN));
        assert!((0..bytes.len()).all(|cut| RunRecord::decode(&bytes[..cut]).is_none()));
    }
}
