//! The votes of all groups of a data directory, in one journal.
//!
//! ```text
//! key    the group's
//! value  u64 term, u64 candidate, u8 committed, then, if known, u64 term and u64 index of the last committed entry
//! ```
//! The committed entry is only a hint that is stored with the vote. It may be behind the real commit index, and ahead
//! of the part of the log that is on disk.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::{Buf, BufMut};
use model::planted::Bug;
use parking_lot::Mutex;
use segment_log::disk::Disk;
use segment_log::{JournalError, KeyedJournal};
use tokio::sync::watch;

use super::types::{RaftLogId, Vote, raft_id};

/// The journal's name in the data directory.
pub(crate) const FILE: &str = "votes";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Row {
    vote: Vote,
    committed: Option<RaftLogId>,
}

/// The votes of every group.
pub(crate) struct Votes {
    journal: KeyedJournal,
    rows: Mutex<BTreeMap<Vec<u8>, Vec<u8>>>,
    failed: watch::Sender<Option<Arc<str>>>,
}

impl Votes {
    pub(crate) fn open(disk: Arc<dyn Disk>) -> Result<Self, JournalError> {
        let (journal, rows) = KeyedJournal::open(disk, Path::new(FILE))?;
        Ok(Self {
            journal,
            rows: Mutex::new(rows),
            failed: watch::Sender::new(None),
        })
    }

    /// Set to the reason once votes cannot be saved. Every group must then stop.
    pub(crate) fn failed(&self) -> watch::Receiver<Option<Arc<str>>> {
        self.failed.subscribe()
    }

    /// The last saved vote of the group at `key`. A decode error must not be treated as "never voted".
    pub(crate) fn read(&self, key: &[u8]) -> io::Result<Option<Vote>> {
        Ok(self.row(key)?.map(|row| row.vote))
    }

    /// The committed hint of the group at `key`.
    pub(crate) fn committed(&self, key: &[u8]) -> io::Result<Option<RaftLogId>> {
        Ok(self.row(key)?.and_then(|row| row.committed))
    }

    /// Saves a vote durably. Blocks.
    pub(crate) fn save(
        &self,
        key: &[u8],
        vote: Vote,
        committed: Option<RaftLogId>,
    ) -> Result<(), JournalError> {
        let before = self.put(key, encode(Row { vote, committed }))?;
        if Bug::SkipVoteSync.is_planted() {
            return Ok(());
        }
        self.sync().inspect_err(|_| {
            // Roll back, or a retry or a reopened group would treat the vote as durable.
            let mut rows = self.rows.lock();
            match before {
                Some(before) => rows.insert(key.to_vec(), before),
                None => rows.remove(key),
            };
        })
    }

    /// Saves a vote durably, unless the stored one has the same or a later term. Blocks.
    pub(crate) fn raise(&self, key: &[u8], vote: Vote) -> io::Result<()> {
        let kept = self.row(key)?;
        if kept.is_some_and(|kept| kept.vote.leader_id.term >= vote.leader_id.term) {
            return Ok(());
        }
        let committed = kept.and_then(|kept| kept.committed);
        self.save(key, vote, committed).map_err(io::Error::other)
    }

    /// Records the committed hint, which becomes durable with the next vote of any group.
    pub(crate) fn record_committed(&self, key: &[u8], committed: RaftLogId) -> io::Result<()> {
        // The lock is held throughout, so that a concurrently saved vote is not overwritten with the old one.
        let mut rows = self.rows.lock();
        let Some(stored) = rows.get(key) else {
            return Ok(());
        };
        let Row { vote, .. } = decode(stored).ok_or_else(unknown)?;
        let committed = Some(committed);
        let value = encode(Row { vote, committed });
        let staged = self.journal.append(key, &value);
        rows.insert(key.to_vec(), value);
        staged.map_err(io::Error::other)
    }

    /// Deletes the vote of a removed group. Blocks.
    pub(crate) fn forget(&self, key: &[u8]) -> Result<(), JournalError> {
        self.put(key, Vec::new())?;
        self.sync()
    }

    fn row(&self, key: &[u8]) -> io::Result<Option<Row>> {
        match self.rows.lock().get(key) {
            Some(stored) => decode(stored).map(Some).ok_or_else(unknown),
            None => Ok(None),
        }
    }

    /// Sets a row without syncing; an empty value deletes it. Returns the previous value.
    fn put(&self, key: &[u8], value: Vec<u8>) -> Result<Option<Vec<u8>>, JournalError> {
        let mut rows = self.rows.lock();
        self.journal.append(key, &value)?;
        Ok(match value.is_empty() {
            true => rows.remove(key),
            false => rows.insert(key.to_vec(), value),
        })
    }

    fn sync(&self) -> Result<(), JournalError> {
        self.journal.sync().inspect_err(|error| {
            // A transient failure, such as a full disk, stops no group: the caller retries.
            if matches!(error, JournalError::Failed(failed) if !failed.is_final) {
                return;
            }
            let reason: Arc<str> = format!("votes cannot be saved: {error}").into();
            self.failed.send_if_modified(|failed| {
                let first = failed.is_none();
                failed.get_or_insert(reason);
                first
            });
        })
    }
}

/// For fuzzing: whether the bytes decode as a vote. Asserts the round trip.
#[cfg(feature = "testing")]
pub(crate) fn round_trips(bytes: &[u8]) -> bool {
    let row = decode(bytes);
    row.inspect(|row| assert_eq!(encode(*row), bytes)).is_some()
}

/// The vote in a value of the journal.
pub(crate) fn stored_vote(value: &[u8]) -> Option<Vote> {
    decode(value).map(|row| row.vote)
}

/// The journal's value for a vote without a committed hint.
pub(crate) fn encode_vote(vote: Vote) -> Vec<u8> {
    let committed = None;
    encode(Row { vote, committed })
}

fn unknown() -> io::Error {
    io::Error::other("the group's vote is in a form that this version does not know")
}

fn encode(row: Row) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(33);
    bytes.put_u64(row.vote.leader_id.term);
    bytes.put_u64(row.vote.leader_id.voted_for);
    bytes.put_u8(u8::from(row.vote.committed));
    if let Some(id) = row.committed {
        bytes.put_u64(*id.leader_id);
        bytes.put_u64(id.index);
    }
    bytes
}

fn decode(mut bytes: &[u8]) -> Option<Row> {
    let term = bytes.try_get_u64().ok()?;
    let candidate = bytes.try_get_u64().ok()?;
    let vote = match bytes.try_get_u8().ok()? {
        0 => Vote::new(term, candidate),
        1 => Vote::new_committed(term, candidate),
        _ => return None,
    };
    let committed = match bytes.remaining() {
        0 => None,
        _ => Some(raft_id(
            bytes.try_get_u64().ok()?,
            bytes.try_get_u64().ok()?,
        )),
    };
    Some(Row { vote, committed }).filter(|_| bytes.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_reads_back_and_no_cut_of_it_panics_or_is_taken_for_another_vote() {
        for committed in [None, Some(raft_id(3, 77))] {
            let vote = Vote::new_committed(4, 2);
            let bytes = encode(Row { vote, committed });
            assert_eq!(decode(&bytes), Some(Row { vote, committed }));
            for cut in 0..bytes.len() {
                let found = decode(&bytes[..cut]);
                assert!(found.is_none_or(|row| row.vote == vote && row.committed.is_none()));
            }
        }
    }

    #[test]
    fn a_vote_that_found_no_space_is_not_taken_for_saved() {
        let disk = segment_log::disk::SimulatedDisk::new(1);
        let votes = Votes::open(disk.mount()).unwrap();
        let old = Vote::new(4, 1);
        let new = Vote::new_committed(5, 2);
        votes.save(b"p", old, None).unwrap();
        disk.set_capacity(1);
        // What is reserved goes to others.
        let mut others = 0_u64..;
        let is_full = |other: u64| votes.save(&other.to_be_bytes(), old, None).is_err();
        assert!(others.any(is_full));
        assert!(votes.save(b"p", new, None).is_err());
        assert_eq!(votes.read(b"p").unwrap(), Some(old));
        assert!(votes.raise(b"p", new).is_err());
        disk.set_capacity(1 << 30);
        votes.raise(b"p", new).unwrap();
        disk.crash();
        let votes = Votes::open(disk.mount()).unwrap();
        assert_eq!(votes.read(b"p").unwrap(), Some(new));
    }

    #[test]
    fn a_vote_is_raised_and_never_lowered_and_what_was_committed_is_kept() {
        let disk = Arc::new(segment_log::disk::SimulatedDisk::new(1)).mount();
        let votes = Votes::open(disk).unwrap();
        let committed = Some(raft_id(3, 77));
        votes.save(b"p", Vote::new(4, 1), committed).unwrap();
        for (term, expected) in [(4, Vote::new(4, 1)), (3, Vote::new(4, 1))] {
            votes.raise(b"p", Vote::new_committed(term, 2)).unwrap();
            assert_eq!(votes.read(b"p").unwrap(), Some(expected));
        }
        votes.raise(b"p", Vote::new_committed(5, 2)).unwrap();
        assert_eq!(votes.read(b"p").unwrap(), Some(Vote::new_committed(5, 2)));
        assert_eq!(votes.committed(b"p").unwrap(), committed);
        votes.raise(b"other", Vote::new_committed(1, 0)).unwrap();
        let first = votes.read(b"other").unwrap();
        assert_eq!(first, Some(Vote::new_committed(1, 0)));
    }
}
