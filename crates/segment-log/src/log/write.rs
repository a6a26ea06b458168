//! Writing: staged entries go to their segments in one `pwritev` per segment. Segments are created here.

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use model::{Durability, FilePosition};

use super::LogInner;
use super::append::BACKGROUND_SYNC_BYTES;
use super::seal::Unsealed;
use super::state::Staged;
use super::truncate::Leftovers;
use crate::disk::DiskFile;
use crate::error::SyncFailed;
use crate::segment::SegmentFile;
use crate::space::is_full;
use crate::tail_cache::TailLimits;
use crate::term_table::{TERM_FILE, TermTable};

/// The first step of zero-filling, in bytes: what an almost empty log costs.
const RESERVE_STEP_MIN: u64 = 64 << 10;
/// Rounds larger than this are limited by bandwidth: zero-filling would write everything twice.
const RESERVE_ROUND_BYTES_MAX: u64 = 256 << 10;
/// What may be written with the ballast's space on a full disk, in bytes: Raft's own entries, which nothing was
/// reserved for, are small.
const BALLAST_WRITE_BYTES_MAX: u64 = 64 << 10;

/// Where bytes are being written.
#[derive(Default)]
pub(super) struct Writer {
    /// The segment whose file is open for writing.
    pub(super) current: Option<Current>,
    /// Of a cut for which there was no file handle: nothing is written before that is done.
    pub(super) leftovers: Option<Leftovers>,
    pub(super) unsealed: Unsealed,
    /// The next segment's file is there already.
    pub(super) has_spare: bool,
    /// The append journal is synced, not the file: zeros ahead would gain nothing.
    pub(super) is_journaled: bool,
    /// The log is listed in [`WritableFiles`](crate::writable_files::WritableFiles).
    pub(super) is_counted: bool,
}

impl Writer {
    /// Leaves the segment written to: a sync thread is to seal it.
    pub(super) fn leave(&mut self) {
        if let Some(Current { segment, file, .. }) = self.current.take() {
            self.unsealed.push(segment, file);
        }
    }
}

pub(super) struct Current {
    pub(super) segment: Arc<SegmentFile>,
    pub(super) file: Arc<dyn DiskFile>,
    /// How far the file is zero-filled, and by how much it will be next.
    pub(super) reserved_end: u64,
    step: u64,
}

impl Current {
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
    /// Writes everything staged, and returns it.
    /// A final failure is latched while the writer is still held: who comes next must not take it for written. After
    /// another one what was not written stays staged.
    pub(super) fn write_staged(&self, writer: &mut Writer) -> Result<Vec<Staged>, SyncFailed> {
        let (mut staged, terms, settings) = {
            let mut state = self.state.lock();
            state.check()?;
            let terms = std::mem::take(&mut state.terms_dirty).then(|| state.terms.clone());
            let staged = std::mem::take(&mut state.staged);
            let settings = (state.settings.durability, state.settings.reserve_step_max);
            (staged, terms, settings)
        };
        let (mut count, mut bytes) = (0, 0);
        let mut outcome = self.finish_cut(writer);
        if let (Ok(()), Some(terms)) = (&outcome, &terms) {
            outcome = self.write_terms(terms);
        }
        for run in staged.chunk_by(|a, b| Arc::ptr_eq(&a.segment, &b.segment)) {
            if outcome.is_ok() {
                outcome = self.write_run(writer, run, settings).map(|written| {
                    count += run.len();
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
            .map_err(|error| SyncFailed::of_write(&self.beside(TERM_FILE), error))
    }

    fn write_run(
        &self,
        writer: &mut Writer,
        run: &[Staged],
        (durability, step_max): (Durability, u64),
    ) -> Result<u64, SyncFailed> {
        let (Some(first), Some(last)) = (run.first(), run.last()) else {
            return Ok(0);
        };
        let end = last.position + last.batch.total_bytes() as u64;
        let is_synced = durability == Durability::Fsync && !writer.is_journaled;
        let current = self.enter(writer, &first.segment)?;
        if is_synced && self.shared.disk.overwrites_in_place() {
            self.zero_fill(current, first.position, end, step_max);
        }
        let at = FilePosition::new(first.position);
        let parts: Vec<_> = run
            .iter()
            .flat_map(|staged| staged.batch.parts())
            .map(IoSlice::new)
            .collect();
        let length = current.file.length();
        let write = || current.file.write_at(at, &parts);
        let began = Instant::now();
        let written = if end - first.position <= BALLAST_WRITE_BYTES_MAX {
            self.shared.with_ballast(write)
        } else {
            write()
        };
        self.shared.budget.note_write(&self.path, &written);
        written.map_err(|error| {
            // What a full disk took of it is in the way of smaller writes; it was not told to anybody yet.
            let _ = current.file.set_length(length);
            SyncFailed::of_write(&first.segment.path, error)
        })?;
        self.shared.meters.append_seconds.record(began.elapsed());
        first.segment.set_written(end);
        Ok(end - first.position)
    }

    /// Zero-fills ahead of a busy log, so that its syncs need not write the file's size too.
    fn zero_fill(&self, current: &mut Current, from: u64, end: u64, step_max: u64) {
        if end <= current.reserved_end || end - from > RESERVE_ROUND_BYTES_MAX {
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
        // Space that others were promised is not there to be filled with zeros.
        if !budget.take_ahead(&*self.shared.disk, target - start) {
            return;
        }
        match current.file.reserve(start..target) {
            Ok(()) => current.reserved_end = target,
            // Nothing is lost: the write itself was promised its space.
            Err(error) => {
                tracing::debug!(file = %current.segment.path.display(), %error, "not zero-filled")
            }
        }
        current.step = current
            .step
            .saturating_mul(2)
            .min(step_max.max(RESERVE_STEP_MIN));
    }

    /// Makes `segment` the one written to: its file is created, its predecessor left to be sealed.
    fn enter<'w>(
        &self,
        writer: &'w mut Writer,
        segment: &Arc<SegmentFile>,
    ) -> Result<&'w mut Current, SyncFailed> {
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
                let first = state.facts().next();
                first.is_none_or(|first| first.name == segment.name)
            };
            let file = self.create(writer, &segment.path, is_first)?;
            segment.attach(file.clone());
            writer.leave();
            if !is_first {
                writer.unsealed.name_created();
            }
            writer.current = Some(Current::new(segment.clone(), file));
            self.count_file(writer);
        }
        match &mut writer.current {
            Some(current) => Ok(current),
            None => Err(self.failure(&segment.path, io::ErrorKind::NotFound.into())),
        }
    }

    /// Creates a segment's file. The name of a log's first one is durable before its first byte, so that a log without it
    /// is known to be damaged; those that follow are made durable before they are acknowledged.
    fn create(
        &self,
        writer: &mut Writer,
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
                // The name is free again for the next attempt; nothing was written under it.
                match disk.remove_file(path) {
                    Ok(()) if !is_full(&error) => SyncFailed::of_write(path, error),
                    _ => self.failure(path, error),
                }
            })?;
        }
        Ok(file)
    }

    pub(super) fn failure(&self, file: &Path, error: io::Error) -> SyncFailed {
        SyncFailed::for_good(file, error)
    }
}
