//! Log recovery. Bad data above the recorded end is a torn tail and is truncated; below it, it is damage and is left
//! untouched.
//!
//! Full segments are sealed in log order while appends continue in later ones, and no end above a segment is recorded
//! before it is sealed. So the log may end in any segment above the recorded end. Segments after the first torn one are
//! deleted: their entries were either never acknowledged, or acknowledged without a sync.

use std::collections::VecDeque;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::planted::Bug;
use model::{Durability, LogIndex, Timestamp};
use parking_lot::Mutex;

use super::spare::SPARE_FILE;
use super::state::LogMemoryState;
use super::truncate::remove_segment_files;
use super::write::{LogWriter, WritableSegment};
use super::{Log, LogInner, LogSettings};
use crate::directory::DirectoryContext;
use crate::disk::durable::remove_if_there;
use crate::disk::{DirectoryEntry, DiskFile};
use crate::error::{OpenLogError, is_transient};
use crate::recorded_ends::EndPosition;
use crate::segment::file::{read_index, write_index};
use crate::segment::scan::{ScanCursor, ScanDepth, walk};
use crate::segment::{SealedSegment, SegmentFile, SegmentName, SegmentSummary, SparseIndex};
use crate::settled::{SettledFiles, is_settled_name};
use crate::start_file::{START_FILE, StoredLogStart};
use crate::tail_cache::TailCache;
use crate::term_table::{TERM_FILE, TermTable};

mod last_segment;

/// A log being opened.
struct Recovery<'a> {
    shared: &'a DirectoryContext,
    path: &'a Path,
    settings: &'a LogSettings,
    start: Option<StoredLogStart>,
    terms: TermTable,
    recorded: Option<EndPosition>,
    /// The end of the segments validated so far.
    end: Option<EndPosition>,
    /// Whether the log did not exist.
    is_new: bool,
}

/// Records whether the log may acknowledge before syncing, and returns that.
fn may_ack_before_sync(
    shared: &DirectoryContext,
    path: &Path,
    durability: Durability,
    is_new: bool,
) -> bool {
    let runs = &shared.runs;
    let is_in_doubt = !is_new && runs.doubt_of(path).is_some();
    match durability {
        // Recovery has synced everything, so a power cut can no longer put the log in doubt.
        Durability::Fsync if !is_in_doubt => {
            runs.forget(path);
            false
        }
        Durability::Fsync => false,
        Durability::PageCache if runs.acks_before_sync(path) && !is_new => true,
        Durability::PageCache => {
            let recorded = runs.mark_complete(path, true);
            if let Err(error) = &recorded {
                tracing::warn!(log = %path.display(), %error, "recording page-cache mode failed, syncing every append");
            }
            recorded.is_ok()
        }
    }
}

/// The state of a segment that has a successor.
enum RecoveredSegment {
    Whole(SealedSegment),
    /// Valid at least up to the recorded end, but not up to its successor: the log ends here.
    Torn(Box<ScannedSegment>),
}

/// The result of scanning a whole segment.
struct ScannedSegment {
    summary: SegmentSummary,
    index: SparseIndex,
    file: Arc<dyn DiskFile>,
    /// Why the scan stopped, unless at zeros or the end of the file.
    scan_error: Option<String>,
    /// The largest timestamp of the segment's first entry.
    first_batch_timestamp: Option<Timestamp>,
    /// The position of the recorded end in the file.
    recorded_position: Option<u64>,
}

impl Log {
    pub(crate) fn recover(
        shared: Arc<DirectoryContext>,
        path: &Path,
        settings: LogSettings,
    ) -> Result<Self, OpenLogError> {
        let durability = settings.durability;
        shared.deletions.cancel(path);
        shared.appends.replay_and_invalidate(path)?;
        let mut recovery = Recovery::read(&shared, path, &settings)?;
        let listed = shared.disk.list(path).map_err(|error| recovery.io(error))?;
        let has_settled = listed.iter().any(|entry| is_settled_name(&entry.name));
        let settled = has_settled.then(|| SettledFiles::open(&shared, path, &listed));
        let settled = settled.transpose().map_err(|error| recovery.io(error))?;
        let (sealed, last) = recovery.segments(&listed)?;
        let is_new = recovery.is_new;
        let (mut state, writer) = recovery.finish(sealed, last)?;
        let synced = state.synced;
        let was_left_unsynced = shared.runs.opened(path);
        state.may_ack_before_sync = may_ack_before_sync(&shared, path, durability, is_new);
        shared.budget.log_opened(path);
        let inner = Arc::new_cyclic(|this| LogInner {
            this: this.clone(),
            path: path.to_owned(),
            was_left_unsynced,
            cutting: Mutex::new(()),
            flushing: Mutex::new(()),
            writer: Mutex::new(writer),
            state: Mutex::new(state),
            settled: settled.map(Into::into).unwrap_or_default(),
            shared,
        });
        if synced.index > LogIndex::ZERO {
            inner.record_end(synced);
        }
        inner.count_file(&mut inner.writer.lock());
        inner.keep_for_cleaner(&inner.state.lock(), 0);
        Ok(Self { inner })
    }
}

impl<'a> Recovery<'a> {
    /// Reads the small files; creates the directory of a new log.
    fn read(
        shared: &'a DirectoryContext,
        path: &'a Path,
        settings: &'a LogSettings,
    ) -> Result<Self, OpenLogError> {
        let mut recovery = Self {
            shared,
            path,
            settings,
            start: None,
            terms: TermTable::default(),
            recorded: match Bug::TruncateOnDamage.is_planted() {
                true => None,
                false => shared.recorded_ends.of(path),
            },
            end: None,
            is_new: false,
        };
        let disk = &*shared.disk;
        if !disk.exists(path).map_err(|error| recovery.io(error))? {
            recovery.is_new = true;
            disk.create_directory(path)
                .map_err(|error| recovery.io(error))?;
            return Ok(recovery);
        }
        // A killed process may have left removals or renames unsynced; make the visible state durable.
        disk.sync_directory(path)
            .map_err(|error| recovery.io(error))?;
        let start = StoredLogStart::read(disk, path).map_err(|error| recovery.io(error))?;
        recovery.start = start
            .transpose()
            .map_err(|error| recovery.damaged(START_FILE, 0, error.to_string()))?;
        let terms = TermTable::read(disk, path).map_err(|error| recovery.io(error))?;
        recovery.terms = terms
            .transpose()
            .map_err(|error| recovery.damaged(TERM_FILE, 0, error.to_string()))?
            .unwrap_or_default();
        recovery.end = recovery.first();
        Ok(recovery)
    }

    /// The log start according to the start file.
    fn first(&self) -> Option<EndPosition> {
        self.start.map(StoredLogStart::first)
    }

    /// Returns the sealed segments and the scan of the last one.
    fn segments(
        &mut self,
        listed: &[DirectoryEntry],
    ) -> Result<(VecDeque<SealedSegment>, Option<ScannedSegment>), OpenLogError> {
        let mut names = self.names(listed)?;
        self.drop_purged(&mut names)?;
        self.check_first(&names)?;
        let mut sealed = VecDeque::new();
        for (at, name) in names.iter().copied().enumerate() {
            if !self.adjoins(name)? {
                self.report_cut(name);
                self.remove(names.get(at..).unwrap_or_default())?;
                return Ok((sealed, None));
            }
            let after = names.get(at + 1..).unwrap_or_default();
            let Some(next) = after.first() else {
                return Ok((sealed, Some(self.scan(name)?)));
            };
            match self.before(*next, name)? {
                RecoveredSegment::Whole(segment) => {
                    self.end = Some(segment.summary.end());
                    sealed.push_back(segment);
                }
                RecoveredSegment::Torn(scanned) => {
                    self.report_cut(*next);
                    self.remove(after)?;
                    return Ok((sealed, Some(*scanned)));
                }
            }
        }
        Ok((sealed, None))
    }

    fn names(&self, listed: &[DirectoryEntry]) -> Result<Vec<SegmentName>, OpenLogError> {
        let disk = &*self.shared.disk;
        if listed.iter().any(|entry| entry.name == SPARE_FILE) {
            let removed = remove_if_there(disk, &self.path.join(SPARE_FILE));
            removed.map_err(|error| self.io(error))?;
        }
        Ok(SegmentName::among(listed.iter().map(|entry| &entry.name)))
    }

    /// Finishes a purge that a crash has interrupted.
    fn drop_purged(&self, names: &mut Vec<SegmentName>) -> Result<(), OpenLogError> {
        let Some(first) = self.first() else {
            return Ok(());
        };
        // Delete them now: if later segments prove torn and are deleted, no name would mark these as purged.
        self.remove(&SegmentName::take_purged(names, first.index))
    }

    fn check_first(&self, names: &[SegmentName]) -> Result<(), OpenLogError> {
        // A log that was never purged starts with its first term, and truncation removes the first segment last.
        let is_whole = self.start.is_none();
        let of_term = self.terms.starts().first().map(|start| start.index);
        let first = self.first().map(|first| first.index).or(of_term);
        match (first, names.first()) {
            (Some(first), Some(name))
                if name.base_index > first && (is_whole || self.is_below_recorded_end(name)) =>
            {
                let reason = format!(
                    "the log starts at entry {first}, its first segment at {}",
                    name.base_index
                );
                Err(self.damaged_at(&name.log_file(), 0, reason, first))
            }
            _ => Ok(()),
        }
    }

    fn is_below_recorded_end(&self, name: &SegmentName) -> bool {
        self.recorded
            .is_some_and(|recorded| recorded.index > name.base_index)
    }

    /// Whether a segment starts where the previous one ends. A gap above the recorded end is a leftover of an
    /// interrupted truncation or reset; below it, entries are missing.
    fn adjoins(&self, name: SegmentName) -> Result<bool, OpenLogError> {
        let Some(end) = self.end else {
            return Ok(true);
        };
        let base = name.base();
        // The first segment may begin below the log start.
        let begins_in_purged = self.first() == Some(end) && base <= end;
        if base == end || begins_in_purged {
            return Ok(true);
        }
        let needed = self.first().map_or(end, |first| end.max(first));
        let is_missing = self
            .recorded
            .is_some_and(|recorded| recorded.index > needed.index);
        if is_missing || self.is_below_recorded_end(&name) {
            let reason = format!(
                "it starts at entry {}, the one before ends at {}",
                base.index, end.index
            );
            return Err(self.damaged(&name.log_file(), 0, reason));
        }
        Ok(false)
    }

    /// Checks the segment `name`, which precedes `next`. Trusts its stored index if that is valid, and otherwise scans
    /// the whole segment.
    fn before(
        &self,
        next: SegmentName,
        name: SegmentName,
    ) -> Result<RecoveredSegment, OpenLogError> {
        let path = self.path.join(name.log_file());
        let index_path = self.path.join(name.index_file());
        let disk = &*self.shared.disk;
        let length = disk.open(&path).map_err(|error| self.io(error))?.length();
        let stored = read_index(disk, &index_path).map_err(|error| self.io(error))?;
        let (mut summary, index) = match stored {
            Some((summary, index)) if summary.name == name && summary.bytes == length => {
                (summary, index)
            }
            _ => {
                let scanned = self.scan(name)?;
                let summary = scanned.summary;
                if self
                    .recorded
                    .is_some_and(|recorded| recorded.index > summary.end_index)
                {
                    // The recorded end is above this segment, so the segment was sealed and must be valid to its last
                    // byte.
                    if summary.bytes != length {
                        let reason = scanned.scan_error.unwrap_or_else(|| "zeros".to_owned());
                        let byte = summary.bytes;
                        let end = summary.end_index;
                        return Err(self.damaged_at(&name.log_file(), byte, reason, end));
                    }
                } else if summary.end() != next.base() {
                    return Ok(RecoveredSegment::Torn(Box::new(scanned)));
                } else {
                    // Truncate even if the length matches: after a failed sync, the page cache shows a truncation that
                    // the disk lacks.
                    let cut = scanned.file.set_length(summary.bytes);
                    cut.map_err(|error| self.io(error))?;
                    // A killed process may have left the segment unsynced.
                    self.truncate_and_make_durable(
                        &*scanned.file,
                        summary.bytes,
                        scanned.recorded_position,
                    )
                    .map_err(|error| self.io(error))?;
                }
                (summary, scanned.index)
            }
        };
        // A scan or a repair cannot tell when the records arrived, so retention treats them as appended now.
        if summary.last_append.is_none() {
            summary.last_append = Some(self.shared.clock.now());
            // Store the index, or every start would scan the segment again. But keep the old index if entries are
            // missing, because a repair needs it.
            let bytes = index.encode(&summary);
            let has_space = || self.shared.budget.take_ahead(disk, bytes.len() as u64);
            if summary.end() == next.base() && has_space() {
                write_index(disk, &index_path, &bytes);
            }
        }
        let file = SegmentFile::new(self.path, name, summary.bytes);
        Ok(RecoveredSegment::Whole(SealedSegment {
            summary,
            file: Arc::new(file),
        }))
    }

    /// Scans a segment up to the first invalid batch, verifying checksums.
    fn scan(&self, name: SegmentName) -> Result<ScannedSegment, OpenLogError> {
        let file = self.shared.disk.open(&self.path.join(name.log_file()));
        let file = file.map_err(|error| self.io(error))?;
        let from = ScanCursor::start_of(name);
        let mut summary = SegmentSummary::empty(name);
        let mut index = SparseIndex::default();
        let recorded = self
            .recorded
            .map_or(LogIndex::ZERO, |recorded| recorded.index);
        let mut first_batch_timestamp = None;
        let mut recorded_position = (recorded <= name.base_index).then_some(0);
        let interval = self.settings.index_interval_bytes;
        let walked = walk(
            &*file,
            from,
            file.length(),
            &self.terms,
            ScanDepth::Batches,
            |at| {
                index.count(&mut summary, &at.header, at.aborted(), interval);
                first_batch_timestamp = first_batch_timestamp.or(Some(at.header.max_timestamp()));
                if summary.end_index == recorded {
                    recorded_position = Some(summary.bytes);
                }
                ControlFlow::Continue(())
            },
        );
        let walked = walked.map_err(|error| match is_transient(&error) {
            true => self.io(error),
            // Name the file with the unreadable sector: a repair might otherwise trust its index.
            false => {
                let at = summary.bytes;
                let first_missing = summary.end_index;
                self.damaged_at(&name.log_file(), at, error.to_string(), first_missing)
            }
        })?;
        Ok(ScannedSegment {
            summary,
            index,
            file,
            scan_error: walked.bad,
            first_batch_timestamp,
            recorded_position,
        })
    }

    fn report_cut(&self, first: SegmentName) {
        let file = self.path.join(first.log_file());
        tracing::warn!(file = %file.display(), "cut a torn tail: this segment and later ones do not continue the log");
    }

    /// Deletes segments that hold no acknowledged entries.
    fn remove(&self, names: &[SegmentName]) -> Result<(), OpenLogError> {
        let disk = &*self.shared.disk;
        for name in names.iter().rev() {
            remove_segment_files(disk, self.path, *name).map_err(|error| self.io(error))?;
            // Sync after each removal: a crash must not leave a later segment without the ones before.
            disk.sync_directory(self.path)
                .map_err(|error| self.io(error))?;
        }
        Ok(())
    }

    fn io(&self, source: io::Error) -> OpenLogError {
        OpenLogError::Io {
            path: self.path.to_owned(),
            source,
        }
    }

    fn damaged(&self, file: &str, byte: u64, reason: String) -> OpenLogError {
        let end = self.end.map_or(LogIndex::ZERO, |end| end.index);
        self.damaged_at(file, byte, reason, end)
    }

    fn damaged_at(
        &self,
        file: &str,
        byte: u64,
        reason: String,
        first_missing: LogIndex,
    ) -> OpenLogError {
        OpenLogError::Damaged {
            file: PathBuf::from(self.path).join(file),
            byte,
            reason,
            first_missing,
            recorded_end: self
                .recorded
                .map_or(first_missing, |recorded| recorded.index),
        }
    }

    /// Checks the end against the recorded end and builds the log's state.
    fn finish(
        mut self,
        mut sealed: VecDeque<SealedSegment>,
        last: Option<ScannedSegment>,
    ) -> Result<(LogMemoryState, LogWriter), OpenLogError> {
        let mut active = match last {
            Some(scanned) => self.recover_last_segment(scanned)?,
            None => None,
        };
        let found = self.end.unwrap_or(EndPosition::ZERO);
        let end = self.first().map_or(found, |first| found.max(first));
        if let Some(recorded) = self.recorded.filter(|recorded| recorded.index > end.index) {
            let reason = format!(
                "the file is missing, entries below {} were durable",
                recorded.index
            );
            return Err(self.damaged(&SegmentName::at(end).log_file(), 0, reason));
        }
        if found < end {
            // An interrupted reset, or purged entries that were never synced: the old segments are obsolete.
            let mut old: Vec<_> = sealed
                .drain(..)
                .map(|segment| segment.summary.name)
                .collect();
            old.extend(active.take().map(|(active, _)| active.summary.name));
            self.remove(&old)?;
        }
        Ok(self.state(sealed, active, end))
    }

    fn state(
        mut self,
        sealed: VecDeque<SealedSegment>,
        active: Option<last_segment::ResumedSegment>,
        end: EndPosition,
    ) -> (LogMemoryState, LogWriter) {
        let mut writer = LogWriter::default();
        let mut first_segment = sealed.front().map(|segment| segment.summary.name);
        let active = active.map(|(active, file)| {
            first_segment = first_segment.or(Some(active.summary.name));
            writer.current = Some(WritableSegment::new(active.file.clone(), file));
            active
        });
        let begins = first_segment.map(SegmentName::base);
        let first = self.first().or(begins).unwrap_or(end);
        // Data that was not rewritten and synced is durable only up to the recorded end or the last sealed segment.
        let synced = match (self.settings.durability, &active) {
            (Durability::PageCache, Some(active)) => {
                let base = active.summary.name.base();
                self.recorded.map_or(base, |recorded| recorded.max(base))
            }
            _ => end,
        };
        let terms_dirty = self.terms.truncate(end.index);
        match begins {
            // Keep the terms from the first segment's base on: scans still pass over its entries below the log start.
            Some(begins) => self.terms.trim(begins.index),
            // After a reset, the file may still list terms later than those appended next.
            None => self.terms = TermTable::default(),
        }
        let mut tail = TailCache::default();
        tail.restart(end.index);
        let mut state = LogMemoryState {
            settings: self.settings.clone(),
            start: self.start,
            first,
            sealed,
            active,
            closed: None,
            is_closing: false,
            end,
            last: None,
            written: end,
            durable: synced.clamp(first, end),
            synced: synced.min(end),
            journaled: synced.min(end),
            terms: Arc::new(self.terms),
            terms_dirty,
            tail,
            staged: Vec::new(),
            waiting: VecDeque::new(),
            queued: false,
            cuts: 0,
            may_ack_before_sync: false,
            unsynced_bytes: 0,
            failed: None,
            on_failure: None,
        };
        state.last = state.last_before(end.index);
        state.debug_check();
        (state, writer)
    }
}
