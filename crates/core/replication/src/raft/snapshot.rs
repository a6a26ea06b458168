//! Stores checkpoints and the snapshot. The snapshot is small, lags behind the applied state, and is durable before
//! anything is purged. Everything here blocks.
//!
//! A checkpoint is the state as of a segment's base. The checkpoint at the base up to which the log may be purged
//! becomes the snapshot.

use std::io;

use bytes::Bytes;
use model::planted::Bug;
use model::{LogIndex, Offset};
use segment_log::{CHECKPOINT_BYTES_MAX, CheckpointError};

use super::append::cleans_all;
use super::apply::Applied;
use super::checkpoint::{AppliedPosition, relying_on_settled};
use super::current_snapshot::CurrentSnapshot;
use super::machine::Machine;
use super::persist::PersistFailure;
use super::shared::{GroupShared, StoredSnapshot};
use super::types::{RaftLogId, from_raft};

/// A checkpoint up to this size is stored at every segment base.
const SMALL_CHECKPOINT_BYTES: usize = 1 << 20;

impl GroupShared {
    /// Whether the checkpoint at `base` is too large to store. An attached machine may grow with the log, so a
    /// checkpoint at every base would take quadratic space. A large checkpoint is stored only once the log since the
    /// previous one is as large as it is. That also bounds how much a start replays, and how much a purge leaves
    /// behind.
    pub(crate) fn skips_checkpoint(&self, base: LogIndex, bytes: usize) -> bool {
        if bytes <= SMALL_CHECKPOINT_BYTES || !self.has_attached() {
            return false;
        }
        if bytes > CHECKPOINT_BYTES_MAX {
            tracing::warn!(log = %self.log.path().display(), bytes, limit = CHECKPOINT_BYTES_MAX, "state too large for a checkpoint, later segments are kept until it shrinks");
            return true;
        }
        // Never skip the checkpoint at an order to clean everything: an erasure waits until the segments before its
        // order are deleted.
        let first = self
            .log
            .read_entries(base..base.next(), 1)
            .unwrap_or_default();
        if first.iter().any(|(_, batch)| cleans_all(batch)) {
            return false;
        }
        let stored = self.log.checkpoints().unwrap_or_default();
        let previous = stored.into_iter().rfind(|stored| *stored < base);
        let since = previous.unwrap_or(LogIndex::ZERO)..base;
        let segments = self.log.segments().into_iter();
        let segments = segments.filter(|segment| since.contains(&segment.base_index));
        segments.map(|segment| segment.bytes).sum::<u64>() < bytes as u64
    }

    /// Stores the state at a segment's base. Returns false if the caller should retry. A failure slows the next start
    /// and delays purges.
    pub(crate) fn store_checkpoint(&self, base: LogIndex, state: &[u8]) -> bool {
        // Read the commit index before the sync, so that it names a durable entry. If a power cut takes transient
        // entries, their ids are used again.
        let committed = *self.committed.lock();
        // Sync first, because the applied state may be ahead of the durable log. After a power cut openraft would
        // otherwise see a gap and wipe the log.
        let stored = self.log.sync().map_err(io::Error::other).and_then(|()| {
            match self.log.write_checkpoint(base, state) {
                // Truncated or purged meanwhile.
                Err(CheckpointError::NoSuchBase { .. }) => Ok(()),
                outcome => outcome.map_err(io::Error::other),
            }
        });
        if let Err(error) = &stored {
            tracing::warn!(log = %self.log.path().display(), %base, %error, "checkpoint not stored");
        }
        if let Some(committed) = committed.filter(|_| stored.is_ok()) {
            let row = &self.votes;
            if let Err(error) = row.votes.record_committed(&row.key, committed) {
                tracing::warn!(log = %self.log.path().display(), %error, "committed hint not journaled");
            }
        }
        stored.is_ok()
    }

    /// Promotes the newest checkpoint with no needed entries below it to the snapshot. Returns the snapshot's last log
    /// id until the log is purged up to it, even across a restart.
    pub(crate) fn advance_snapshot(&self) -> Result<Option<RaftLogId>, CheckpointError> {
        if let Some(newer) = self.newer_snapshot()? {
            // An attached machine refers to records. The commands that released the records must be durable before the
            // purge, or after a power cut the machine would refer to deleted records.
            let applied = self.applied.read().position.next();
            if self.has_attached() && self.log.ends().durable_index < applied {
                self.log.sync()?;
            }
            self.keep_snapshot(newer)?;
        }
        let last = self.last_in_snapshot();
        let purged = self.log.ends().purged.map(|purged| purged.index.get());
        Ok(last.filter(|last| purged < Some(last.index)))
    }

    fn newer_snapshot(&self) -> Result<Option<StoredSnapshot>, CheckpointError> {
        let log_start = self.applied.read().machine.keeps_log_from();
        let keeps_from = log_start.map(|start| start.max(self.log.settled_end()));
        let snapshot = self.last_in_snapshot();
        let above = snapshot.map_or(0, |last| last.index + 1);
        let segments = self.log.segments();
        let unneeded = segments.iter().rev().filter(|segment| {
            let needed = keeps_from.is_some_and(|from| segment.base_offset > from);
            !needed && segment.base_index.get() > above
        });
        let stored = match segments.last() {
            Some(last) if last.base_index.get() > above => self.log.checkpoints()?,
            _ => return Ok(None),
        };
        for segment in unneeded.filter(|segment| stored.contains(&segment.base_index)) {
            if let Some(mut found) = StoredSnapshot::at_base(&self.log, segment.base_index)? {
                if log_start.is_some_and(|start| start < segment.base_offset) {
                    found.bytes = relying_on_settled(&found.bytes);
                }
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Stores a snapshot, unless there is a newer one: it never goes backwards.
    fn keep_snapshot(&self, snapshot: StoredSnapshot) -> Result<(), CheckpointError> {
        let _storing = self.storing_snapshot.lock();
        let newest = self.last_in_snapshot();
        if newest.is_some() && newest >= snapshot.position.last {
            return Ok(());
        }
        if !Bug::PurgeBeforeSnapshot.is_planted() {
            self.log.write_snapshot(&snapshot.bytes)?;
        }
        let current = CurrentSnapshot::of(snapshot, &self.applied.read().machine);
        *self.snapshot.lock() = Some(current);
        Ok(())
    }

    /// Stores the current applied state as the snapshot.
    pub(crate) fn snapshot_applied(&self) -> io::Result<()> {
        let (position, frozen) = {
            let applied = self.applied.read();
            (applied.position.clone(), applied.freeze())
        };
        let bytes = Bytes::clone(&frozen);
        // Sync first, as for a checkpoint: the snapshot must not be ahead of the durable log.
        self.log.sync().map_err(io::Error::other)?;
        let kept = self.keep_snapshot(StoredSnapshot { position, bytes });
        kept.map_err(io::Error::other)
    }

    /// Replaces the state with a leader's snapshot. Retryable after a disk error. Fails if the snapshot is malformed or
    /// older than the applied state.
    pub(crate) fn install_snapshot(&self, bytes: Bytes) -> Result<(), PersistFailure> {
        let malformed = |reason| io::Error::other(format!("the leader's snapshot: {reason}"));
        let position = AppliedPosition::decode(&mut &bytes[..])
            .ok_or_else(|| malformed("malformed position".to_owned()))?;
        let last = position.last;
        let end_offset = position.high_watermark;
        let applied = self.applied.read().position.clone();
        if last < applied.last || end_offset < applied.high_watermark {
            return Err(malformed(format!(
                "it is at {last:?} and offset {end_offset}, before {:?} and offset {} that are applied here",
                applied.last, applied.high_watermark
            ))
            .into());
        }
        let snapshot = StoredSnapshot {
            position,
            bytes: bytes.clone(),
        };
        let deleted_below = snapshot.deleted_below(&self.log);
        self.keep_snapshot(snapshot)?;
        // Purge now, because openraft purges only later, and until then the state would be ahead of its log.
        if let Some(last) = last
            && last.index >= self.log.ends().end_index.get()
        {
            self.log.purge(from_raft(last)?, end_offset)?;
        }
        self.restore(&bytes, deleted_below).map_err(malformed)?;
        self.log.set_state_bytes(bytes.len());
        self.forget_bases();
        self.rebuild_tail()?;
        self.publish();
        self.notify_restored();
        Ok(())
    }

    /// Replaces the applied state. For a partition, the new state is decoded and the old one dropped outside the lock,
    /// because the group's core takes that lock.
    fn restore(&self, bytes: &[u8], deleted_below: Offset) -> Result<(), String> {
        let blank = self.applied.read().machine.blank();
        if let Machine::Commands(_) = blank {
            // Restore in place, because readers hold a handle to a state group's machine.
            return self.applied.write().restore(bytes);
        }
        let mut restored = Applied::new(blank);
        restored.restore(bytes)?;
        restored.machine.purged_below(deleted_below);
        std::mem::swap(&mut *self.applied.write(), &mut restored);
        Ok(())
    }
}
