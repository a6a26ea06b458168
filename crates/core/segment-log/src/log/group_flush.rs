//! Group flush: one sync of the append journal makes the small writes of many logs durable.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::MutexGuard;

use super::LogInner;
use super::flush::FlushedEnd;
use super::state::{JOURNALED_BYTES_MAX, StagedEntry};
use crate::append_journal::JournaledWrite;
use crate::directory::DirectoryContext;
use crate::recorded_ends::EndPosition;

/// A sync starts after this many written bytes; the remaining logs share the next one.
const GROUP_FLUSH_BYTES: usize = 4 << 20;

/// The batches that a log has written to its segment file but not synced.
struct PendingGroupWrite<'a> {
    log: &'a Arc<LogInner>,
    _flushing: MutexGuard<'a, ()>,
    staged: Vec<StagedEntry>,
    end: EndPosition,
}

/// Flushes the logs with small writes as a group. Returns the logs that need their own flush. Blocks.
pub(crate) fn flush_group(
    shared: &DirectoryContext,
    logs: Vec<Arc<LogInner>>,
) -> Vec<Arc<LogInner>> {
    if logs.len() < shared.appends.settings.logs_min {
        return logs;
    }
    let mut others = Vec::new();
    let mut written = Vec::new();
    let mut bytes = 0;
    for log in &logs {
        match log.write_small() {
            Some(write) => {
                bytes += write.bytes();
                written.push(write);
            }
            None => others.push(log.clone()),
        }
        if bytes >= GROUP_FLUSH_BYTES {
            others.extend(commit(shared, std::mem::take(&mut written)));
            bytes = 0;
        }
    }
    others.extend(commit(shared, written));
    others
}

/// Journals the writes and runs their callbacks. Returns the logs that must sync their own files instead.
fn commit(shared: &DirectoryContext, written: Vec<PendingGroupWrite<'_>>) -> Vec<Arc<LogInner>> {
    let writes: Vec<_> = written
        .iter()
        .filter_map(PendingGroupWrite::as_write)
        .collect();
    if writes.is_empty() {
        return Vec::new();
    }
    let began = Instant::now();
    let position = match shared.appends.commit(&writes, &shared.budget) {
        Ok(position) => position,
        Err(error) => {
            tracing::debug!(%error, "not journaled: each log syncs its own file");
            return written.iter().map(|write| write.log.clone()).collect();
        }
    };
    drop(writes);
    shared.meters.sync_seconds.record(began.elapsed());
    // Acknowledge all writes first, so that no acknowledgement waits while an end is recorded.
    let ends: Vec<_> = written.iter().map(PendingGroupWrite::complete).collect();
    for (write, end) in written.into_iter().zip(ends) {
        write.finish(end);
    }
    if let Some(position) = position {
        shared.appends.cover(position);
    }
    Vec::new()
}

impl LogInner {
    /// Whether this log's own flush would be short and start immediately.
    pub(crate) fn is_flush_short(&self) -> bool {
        !self.flushing.is_locked() && self.state.lock().has_small_write()
    }

    /// Writes the staged batches if they are small and no other work is pending. `None` if the log needs, or is in, its
    /// own flush.
    fn write_small(self: &Arc<Self>) -> Option<PendingGroupWrite<'_>> {
        // Waiting for the lock would delay the other logs.
        let flushing = self.flushing.try_lock()?;
        let mut writer = self.writer.lock();
        let is_clean = writer.leftovers.is_none() && writer.unsealed.is_empty();
        if !is_clean || !self.state.lock().has_small_write() {
            return None;
        }
        let segment = writer.current.as_ref()?.segment.clone();
        let staged = self.write_staged(&mut writer, false);
        // The log's own flush hits the same failure and reports it.
        let staged = staged.ok()?;
        let is_in_one = staged.iter().all(|s| Arc::ptr_eq(&s.segment, &segment));
        let end = staged.last()?.end;
        let written = PendingGroupWrite {
            log: self,
            _flushing: flushing,
            staged,
            end,
        };
        // More may have been staged since the check.
        (is_in_one && written.bytes() <= JOURNALED_BYTES_MAX).then_some(written)
    }
}

impl PendingGroupWrite<'_> {
    fn bytes(&self) -> usize {
        let bytes = self.staged.iter().map(|staged| staged.batch.total_bytes());
        bytes.sum()
    }

    fn as_write(&self) -> Option<JournaledWrite<'_>> {
        let first = self.staged.first()?;
        Some(JournaledWrite {
            log: self.log,
            segment: first.segment.name,
            end: self.end,
            position: first.position,
            batches: self.staged.iter().map(|staged| &staged.batch).collect(),
        })
    }

    fn complete(&self) -> Option<EndPosition> {
        self.log.complete(FlushedEnd {
            end: self.end,
            in_files: false,
        })
    }

    fn finish(self, durable: Option<EndPosition>) {
        let log = self.log;
        if let Some(end) = durable {
            log.record_end(end);
        }
        drop(self);
        log.leave_queue(Ok(()));
    }
}
