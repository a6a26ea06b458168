//! Writes staged entries with one `pwritev` per segment, and creates segment files.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use model::{Durability, FilePosition};

use super::LogInner;
use super::append::BACKGROUND_SYNC_BYTES;
use super::seal::Unsealed;
use super::state::StagedEntry;
use super::truncate::PendingTruncation;
use crate::disk::DiskFile;
use crate::error::SyncFailed;
use crate::segment::SegmentFile;
use crate::space::is_full;
use crate::tail_cache::TailLimits;
use crate::term_table::{TERM_FILE, TermTable};

/// The first zero-fill step, in bytes, which is also the disk usage of an almost empty log.
const RESERVE_STEP_MIN: u64 = 64 << 10;
/// The largest flush that zero-fills ahead. Larger flushes are limited by bandwidth, and zero-filling would double
/// their writes.
const RESERVE_FLUSH_BYTES_MAX: u64 = 256 << 10;
/// The largest write that may use all of the ballast on a full disk, in bytes. Raft's own entries have no reservation
/// and are small.
const BALLAST_WRITE_BYTES_MAX: u64 = 64 << 10;

/// The log's write state.
#[derive(Default)]
pub(super) struct LogWriter {
    /// The segment whose file is open for writing.
    pub(super) current: Option<WritableSegment>,
    /// A truncation left unfinished for lack of a file handle. It must complete before the next write.
    pub(super) leftovers: Option<PendingTruncation>,
    pub(super) unsealed: Unsealed,
    /// Whether the spare file exists.
    pub(super) has_spare: bool,
    /// Whether the log is listed in [`WritableFiles`](crate::writable_files::WritableFiles).
    pub(super) is_counted: bool,
}

impl LogWriter {
    /// Queues the current segment for sealing by a sync thread.
    pub(super) fn leave(&mut self) {
        if let Some(WritableSegment { segment, file, .. }) = self.current.take() {
            self.unsealed.push(segment, file);
        }
    }
}

pub(super) struct WritableSegment {
    pub(super) segment: Arc<SegmentFile>,
    pub(super) file: Arc<dyn DiskFile>,
    /// The end of the zero-filled part. `step` is the size of the next extension.
    pub(super) reserved_end: u64,
    step: u64,
}

impl WritableSegment {
    pub(super) fn new(segment: Arc<SegmentFile>, file: Arc<dyn DiskFile>) -> Self {
        Self {
            segment,
            reserved_end: file.length(),
            file,
            step: RESERVE_STEP_MIN,
        }
    }
}

impl LogInner {
    /// Writes and returns all staged entries. `syncs_file` says whether the caller will sync the segment file next;
    /// only then does zero-filling ahead pay off.
    ///
    /// A final failure is latched before `writer` is released, so that the next caller does not assume the entries were
    /// written. After a transient failure, unwritten entries stay staged.
    pub(super) fn write_staged(
        &self,
        writer: &mut LogWriter,
        syncs_file: bool,
    ) -> Result<Vec<StagedEntry>, SyncFailed> {
        let mut state = self.state.lock();
        state.check()?;
        let terms = std::mem::take(&mut state.terms_dirty).then(|| state.terms.clone());
        let mut staged = std::mem::take(&mut state.staged);
        let is_synced = syncs_file && state.settings.durability == Durability::Fsync;
        let step_max = state.settings.reserve_step_max;
        drop(state);
        let mut count = 0;
        let mut bytes = 0;
        let mut outcome = self.finish_cut(writer);
        if let (Ok(()), Some(terms)) = (&outcome, &terms) {
            outcome = self.write_terms(terms);
        }
        for entries in staged.chunk_by(|a, b| Arc::ptr_eq(&a.segment, &b.segment)) {
            if outcome.is_ok() {
                outcome = self
                    .write_to_segment(writer, entries, is_synced, step_max)
                    .map(|written| {
                        count += entries.len();
                        bytes += written;
                    });
            }
        }
        let mut state = self.state.lock();
        if let Some(last) = count.checked_sub(1).and_then(|at| staged.get(at)) {
            state.written = last.end;
            state.unsynced_bytes += bytes;
            if !writer.unsealed.is_empty() {
                state.unsynced_bytes = state.unsynced_bytes.max(BACKGROUND_SYNC_BYTES);
            }
            let logs = self.shared.budget.open_logs();
            let limits = TailLimits::among(logs, state.settings.tail_cache_bytes);
            state.tail.shrink(limits, last.end.index);
        }
        state.debug_check();
        match outcome {
            Ok(()) => Ok(staged),
            Err(failed) => {
                if failed.is_final {
                    if state.failed.is_none() {
                        self.report_stop(&failed);
                        state.failed = Some(failed.clone());
                    }
                } else {
                    state.terms_dirty |= terms.is_some();
                    state.staged.splice(0..0, staged.drain(count..));
                }
                Err(failed)
            }
        }
    }

    fn write_terms(&self, terms: &TermTable) -> Result<(), SyncFailed> {
        let shared = &self.shared;
        shared
            .with_ballast(|| terms.write(&*shared.disk, &self.path))
            .map_err(|error| SyncFailed::of_write(&self.file_path(TERM_FILE), error))
    }

    /// Writes entries that belong to one segment, and returns their size in bytes.
    fn write_to_segment(
        &self,
        writer: &mut LogWriter,
        entries: &[StagedEntry],
        is_synced: bool,
        step_max: u64,
    ) -> Result<u64, SyncFailed> {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return Ok(0);
        };
        let end = last.position + last.batch.total_bytes() as u64;
        let current = self.enter(writer, &first.segment)?;
        if is_synced && self.shared.disk.overwrites_in_place() {
            self.zero_fill(current, first.position, end, step_max);
        }
        let at = FilePosition::new(first.position);
        let parts: Vec<_> = entries
            .iter()
            .flat_map(|staged| staged.batch.parts())
            .map(IoSlice::new)
            .collect();
        let length = current.file.length();
        let write = || match is_synced {
            true => current.file.write_before_sync(at, &parts),
            false => current.file.write_at(at, &parts),
        };
        let began = Instant::now();
        let written = if end - first.position <= BALLAST_WRITE_BYTES_MAX {
            self.shared.with_ballast(write)
        } else {
            // A large write may use part of the ballast too: until it succeeds, no entry that frees space can follow
            // it.
            let ballast = &self.shared.ballast;
            match write() {
                Err(error) if is_full(&error) && ballast.release_for(end - first.position) => {
                    write()
                }
                written => written,
            }
        };
        self.shared.budget.record_write(&self.path, &written);
        written.map_err(|error| {
            // Remove a partial write. No reader has seen it, and it would take space that smaller writes could use.
            let _ = current.file.set_length(length);
            SyncFailed::of_write(&first.segment.path, error)
        })?;
        self.shared.meters.append_seconds.record(began.elapsed());
        first.segment.set_written(end);
        Ok(end - first.position)
    }

    /// Zero-fills ahead of a busy log, so that its syncs need not write the file's size too.
    fn zero_fill(&self, current: &mut WritableSegment, from: u64, end: u64, step_max: u64) {
        if end <= current.reserved_end || end - from > RESERVE_FLUSH_BYTES_MAX {
            return;
        }
        let budget = &self.shared.budget;
        let affordable = budget.step_bytes_max().max(RESERVE_STEP_MIN);
        let step = current
            .step
            .min(step_max.max(RESERVE_STEP_MIN))
            .min(affordable);
        let start = current.reserved_end.max(from);
        let target = (start + step).max(end).next_multiple_of(RESERVE_STEP_MIN);
        // Zero-filling must not take reserved space.
        if !budget.take_ahead(&*self.shared.disk, target - start) {
            return;
        }
        match current.file.reserve(start..target) {
            Ok(()) => current.reserved_end = target,
            // Harmless: the write has its own reservation.
            Err(error) => {
                tracing::debug!(file = %current.segment.path.display(), %error, "not zero-filled")
            }
        }
        current.step = current
            .step
            .saturating_mul(2)
            .min(step_max.max(RESERVE_STEP_MIN));
    }

    /// Switches the writer to `segment`: creates its file and queues the previous one for sealing.
    fn enter<'w>(
        &self,
        writer: &'w mut LogWriter,
        segment: &Arc<SegmentFile>,
    ) -> Result<&'w mut WritableSegment, SyncFailed> {
        if writer.current.is_none() {
            self.reopen_file(writer)?;
        }
        let same = writer
            .current
            .as_ref()
            .is_some_and(|current| Arc::ptr_eq(&current.segment, segment));
        if !same {
            let is_first = {
                let state = self.state.lock();
                let first = state.summaries().next();
                first.is_none_or(|first| first.name == segment.name)
            };
            let file = self.create(writer, &segment.path, is_first)?;
            segment.attach(file.clone());
            writer.leave();
            if !is_first {
                writer.unsealed.name_created();
            }
            writer.current = Some(WritableSegment::new(segment.clone(), file));
            self.count_file(writer);
        }
        match &mut writer.current {
            Some(current) => Ok(current),
            None => Err(self.failure(&segment.path, io::ErrorKind::NotFound.into())),
        }
    }

    /// Creates a segment file. The first segment's name is durable before any write, so that its absence means damage.
    /// Later names become durable before their entries are acknowledged.
    fn create(
        &self,
        writer: &mut LogWriter,
        path: &Path,
        is_first: bool,
    ) -> Result<Arc<dyn DiskFile>, SyncFailed> {
        let disk = &*self.shared.disk;
        if !is_first && let Some(file) = self.begin_in_spare(writer, path) {
            return Ok(file);
        }
        let file = self.shared.with_ballast(|| disk.create(path));
        let file = file.map_err(|error| SyncFailed::of_write(path, error))?;
        if is_first {
            disk.sync_directory(&self.path).map_err(|error| {
                // Free the name for the next attempt; the file is empty.
                match disk.remove_file(path) {
                    Ok(()) if !is_full(&error) => SyncFailed::of_write(path, error),
                    _ => self.failure(path, error),
                }
            })?;
        }
        Ok(file)
    }

    pub(super) fn failure(&self, file: &Path, error: io::Error) -> SyncFailed {
        SyncFailed::fatal(file, error)
    }
}
