//! One pass of the cleaner over one replica, in short steps that block.
//!
//! It maps the keys of the dirty offsets until the map is full. Then it rewrites the settled files, and settles those
//! offsets. It goes from the oldest on, so a tombstone never goes before the values of its key, wherever a crash stops it.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use model::batch::{Batch, KeyedBatch, KeyedRecord};
use model::planted::Bug;
use model::{Isolation, Offset, SpacePriority, Timestamp};
use replication::{
    CleaningOrder, LogGroup, ReadFromError, SettleError, SettledEnd, SettledEntry, SettledFiles,
    SettledWriter,
};

use crate::erasures::ErasedKeys;
use crate::key_map::KeyMap;
use crate::layout::SettledLayout;
use crate::meters::CleanerMeters;

/// The most that one step reads, unless a single batch is larger.
const STEP_BYTES: u64 = 2 << 20;

pub(crate) struct CleaningPass {
    group: LogGroup,
    files: Arc<SettledFiles>,
    writer: SettledWriter,
    layout: SettledLayout,
    meters: CleanerMeters,
    log_start: Offset,
    horizon: Offset,
    map: KeyMap,
    /// Takes the place of `map` in an error topic.
    erased: Option<ErasedKeys>,
    unmapped: Range<Offset>,
    /// What is left to rewrite or settle, ascending.
    inputs: VecDeque<PassInput>,
    /// The end and the last append of the unfinished file's inputs.
    output: Option<(SettledEnd, Timestamp)>,
    pub(crate) removed_records: u64,
}

/// The rest of a settled file or a segment.
#[derive(Clone)]
struct PassInput {
    offsets: Range<Offset>,
    last_append: Timestamp,
    file: Option<SettledEntry>,
    /// The file stays as it is below this offset. `None` once it is known to be rewritten.
    unchanged_below: Option<Offset>,
    /// Until a segment is known to fit the free space: its offsets that are not measured, and the bytes that stay of the others.
    unmeasured: Option<(Range<Offset>, u64)>,
}

/// Whether a file has records that go whatever follows them.
pub(crate) fn has_expired(file: &SettledEntry, log_start: Offset, horizon: Offset) -> bool {
    file.first_offset < log_start || file.first_tombstone.is_some_and(|it| it < horizon)
}

impl CleaningPass {
    /// Deletes what is below the log start, and plans the rest. Blocks.
    pub(crate) fn begin(
        group: LogGroup,
        mut writer: SettledWriter,
        order: CleaningOrder,
        (layout, keys_max): (SettledLayout, usize),
        meters: CleanerMeters,
    ) -> Result<Self, SettleError> {
        let (log, ends) = (group.log(), group.ends());
        // Records are removed because of entries that a power cut must not take from this replica.
        log.sync()?;
        writer.trim(ends.log_start)?;
        let files = log.settled_or_empty().clone();
        if let Some(file) = files.damaged_file() {
            let reason = format!(
                "it is damaged; without another replica, {}",
                replication::REPAIR_ADVICE
            );
            return Err(SettleError::at(&file)(io::Error::other(reason)));
        }
        let dirty = files.offsets().end..order.target.min(ends.last_stable);
        let settled = files.entries().into_iter().map(|file| PassInput {
            offsets: file.first_offset.max(ends.log_start)..file.end.offset,
            last_append: file.last_append,
            file: Some(file),
            unmeasured: None,
            unchanged_below: (!has_expired(&file, ends.log_start, order.horizon))
                .then_some(file.first_offset),
        });
        let segments = log
            .unsettled_segments()
            .into_iter()
            .map(|segment| PassInput {
                offsets: segment.base_offset..segment.end_offset,
                last_append: segment.last_append.unwrap_or(layout.now),
                file: None,
                unmeasured: (segment.bytes > layout.headroom)
                    .then_some((segment.base_offset..segment.end_offset, 0)),
                unchanged_below: None,
            });
        let mut pass = Self {
            inputs: settled.chain(segments).collect(),
            map: KeyMap::new(dirty.clone(), keys_max),
            erased: None,
            unmapped: dirty.clone(),
            log_start: ends.log_start,
            horizon: order.horizon,
            output: None,
            removed_records: 0,
            group,
            files,
            writer,
            layout,
            meters,
        };
        pass.end_at(dirty.end.max(dirty.start));
        Ok(pass)
    }

    /// Makes a new pass keep all records but those of erased keys.
    pub(crate) fn remove_only_erased(&mut self) {
        self.erased = Some(ErasedKeys::default());
    }

    /// Returns whether the pass is complete. A step can be repeated after [`SettleError::NoSpace`].
    pub(crate) fn step(&mut self) -> Result<bool, SettleError> {
        match self.advance() {
            Err(SettleError::Read(ReadFromError::BelowLogStart { .. })) => {
                self.skip_deleted().map(|()| false)
            }
            outcome => outcome,
        }
    }

    /// Retention has overtaken the pass. Beginning again, with a new map, might never get further.
    fn skip_deleted(&mut self) -> Result<(), SettleError> {
        let start = self.group.ends().log_start;
        if start <= self.log_start || self.output.is_some_and(|(end, _)| end.offset > start) {
            return Err(self.failure("its segments were deleted meanwhile".to_owned()));
        }
        self.group.log().sync()?;
        self.writer.trim(start)?;
        (self.log_start, self.output) = (start, None);
        self.unmapped.start = self.unmapped.start.max(start);
        for input in &mut self.inputs {
            input.offsets.start = input.offsets.start.max(start);
        }
        self.end_at(self.unmapped.end);
        Ok(())
    }

    fn advance(&mut self) -> Result<bool, SettleError> {
        self.writer.flush()?;
        match (self.inputs.front().cloned(), self.output) {
            _ if !self.unmapped.is_empty() => self.map_next()?,
            (Some(input), Some((_, time))) if self.joins(self.writer.bytes(), time, &input) => {
                self.copy(input)?
            }
            (_, Some((end, last_append))) => {
                self.writer.commit(end, last_append)?;
                self.output = None;
                self.group.purge_settled();
            }
            (
                Some(PassInput {
                    offsets,
                    unmeasured: Some((rest, bytes)),
                    ..
                }),
                None,
            ) => self.measure(rest.start.max(offsets.start)..rest.end, bytes)?,
            (Some(input), None) => match input.unchanged_below.filter(|_| !self.takes_next(&input))
            {
                Some(from) => self.probe(input, from)?,
                None => {
                    self.writer.seek(input.offsets.start);
                    self.copy(input)?;
                }
            },
            (None, None) => return Ok(true),
        }
        Ok(false)
    }

    /// Deletes the unfinished file. After a failure, the next pass does.
    pub(crate) fn abandon(mut self) {
        if let Err(error) = self.writer.trim(self.log_start) {
            tracing::debug!(%error, "an unfinished settled file is not deleted yet");
        }
    }

    fn map_next(&mut self) -> Result<(), SettleError> {
        let (batches, next) = self.read(self.unmapped.clone(), false)?;
        self.unmapped.start = next;
        for batch in batches {
            let fits = KeyedBatch::of(&batch).is_none_or(|keyed| match &mut self.erased {
                Some(erased) => erased.add(&keyed),
                None => self.map.add(batch.header(), &keyed),
            });
            if !fits {
                self.end_at(batch.header().base_offset());
                break;
            }
        }
        Ok(())
    }

    fn end_at(&mut self, end: Offset) {
        self.unmapped.end = end;
        self.inputs.retain_mut(|input| {
            input.offsets.end = input.offsets.end.min(end);
            !input.offsets.is_empty()
        });
    }

    /// Whether `next` goes into a file of this size and age. An old file is never split.
    fn joins(&self, bytes: u64, last_append: Timestamp, next: &PassInput) -> bool {
        let is_begun = next
            .file
            .is_some_and(|it| next.offsets.start > it.first_offset);
        let fits = bytes + next.file.map_or(0, |it| it.bytes) < self.layout.file_bytes;
        is_begun
            || (fits
                && next.unmeasured.is_none()
                && self.layout.is_same_age(last_append, next.last_append))
    }

    /// Whether a file is worth rewriting only to join the next input.
    fn takes_next(&self, input: &PassInput) -> bool {
        let small = input
            .file
            .filter(|it| it.bytes < self.layout.file_bytes / 4);
        (small.zip(self.inputs.get(1)))
            .is_some_and(|(file, next)| self.joins(file.bytes, file.last_append, next))
    }

    /// Fails unless what stays of the next segment fits the disk. Settling a part of it would take space and free none.
    fn measure(&mut self, rest: Range<Offset>, mut bytes: u64) -> Result<(), SettleError> {
        let stable = self.group.ends().last_stable;
        if rest.end > stable {
            return Err(self.failure(format!(
                "a segment does not fit the free space, and has an open transaction or uncommitted records at offset {stable}; see `strand transaction list`"
            )));
        }
        if rest.is_empty() {
            self.group.log().reserve_as(SpacePriority::Moving, bytes)?;
            self.inputs[0].unmeasured = None;
            return Ok(());
        }
        let (batches, next) = self.read(rest.clone(), false)?;
        for batch in &batches {
            bytes += self.kept(batch)?.0.map_or(0, |it| it.total_bytes() as u64);
        }
        self.inputs[0].unmeasured = Some((next..rest.end, bytes));
        Ok(())
    }

    /// Looks for a record to remove, so that a file without any is only read.
    fn probe(&mut self, mut input: PassInput, from: Offset) -> Result<(), SettleError> {
        let removes_none =
            self.map.is_empty() && self.erased.as_ref().is_none_or(ErasedKeys::is_empty);
        let (batches, next) = match removes_none {
            true => (Vec::new(), input.offsets.end),
            false => self.read(from..input.offsets.end, true)?,
        };
        let is_unchanged = batches
            .iter()
            .filter_map(KeyedBatch::of)
            .all(|it| it.records().all(|it| self.keeps(&it)));
        input.unchanged_below = is_unchanged.then_some(next);
        self.inputs.pop_front();
        if input.unchanged_below != Some(input.offsets.end) {
            self.inputs.push_front(input);
        }
        Ok(())
    }

    fn copy(&mut self, mut input: PassInput) -> Result<(), SettleError> {
        let (batches, offset) = self.read(input.offsets.clone(), input.file.is_some())?;
        for batch in &batches {
            self.copy_batch(batch)?;
        }
        let term = match input.file {
            Some(file) => file.end.term,
            None => {
                self.meters
                    .dirty_bytes
                    .increment(batches.iter().map(|it| it.total_bytes() as u64).sum());
                let term = offset
                    .previous()
                    .and_then(|last| self.group.log().term_of(last));
                term.ok_or_else(|| self.failure(format!("offset {offset} was deleted meanwhile")))?
            }
        };
        let time = self
            .output
            .map_or(input.last_append, |(_, time)| time.max(input.last_append));
        self.output = Some((SettledEnd { offset, term }, time));
        input.offsets.start = offset;
        self.inputs.pop_front();
        if !input.offsets.is_empty() {
            self.inputs.push_front(input);
        }
        Ok(())
    }

    /// What stays of a batch, and the first tombstone in that.
    fn kept(&self, batch: &Batch) -> Result<(Option<Batch>, Option<Offset>), SettleError> {
        let mut tombstone = None;
        let keeps = |record: &KeyedRecord<'_>| {
            let keeps = self.keeps(record);
            tombstone = tombstone.or((keeps && record.is_tombstone).then_some(record.offset));
            keeps
        };
        let kept = match self.map.supersedes_all(batch.header()) {
            true => Ok(None),
            // A batch that cannot be decoded stays whole.
            false => {
                KeyedBatch::of(batch).map_or_else(|| Ok(Some(batch.clone())), |it| it.retain(keeps))
            }
        };
        let kept = kept.map_err(|error| self.failure(error.to_string()))?;
        Ok((kept, tombstone))
    }

    fn copy_batch(&mut self, batch: &Batch) -> Result<(), SettleError> {
        let (kept, tombstone) = self.kept(batch)?;
        let count = |batch: &Batch| batch.header().record_count();
        let removed = u64::from(count(batch).abs_diff(kept.as_ref().map_or(0, count)));
        self.removed_records += removed;
        self.meters.removed_records.increment(removed);
        if let Some(kept) = kept {
            self.meters
                .written_bytes
                .increment(kept.total_bytes() as u64);
            self.writer.push(&kept, tombstone);
        }
        Ok(())
    }

    fn keeps(&self, record: &KeyedRecord<'_>) -> bool {
        let is_expired = record.is_tombstone && record.offset < self.horizon;
        let is_erased = self.erased.as_ref().is_some_and(|it| it.covers(record));
        record.offset >= self.log_start && !is_expired && !is_erased && !self.map.supersedes(record)
    }

    /// The first committed record batches among `offsets`, and where they end.
    fn read(
        &self,
        offsets: Range<Offset>,
        is_settled: bool,
    ) -> Result<(Vec<Batch>, Offset), SettleError> {
        let from = offsets.start;
        let bytes = STEP_BYTES.min(self.layout.file_bytes) as usize;
        let mut read = match is_settled {
            true => self.files.read_from(from, offsets.end, bytes),
            false => self
                .group
                .read_segments(Isolation::ReadCommitted, offsets, bytes),
        }?;
        if read.next_offset <= from {
            return Err(self.failure(format!("offset {from} cannot be read")));
        }
        if Bug::SupersedeByAborted.is_planted() && !self.unmapped.is_empty() {
            read.aborted.clear();
        }
        read.retain_records();
        let batches = read.batches.into_iter().flat_map(Batch::split_all);
        Ok((batches.collect(), read.next_offset))
    }

    fn failure(&self, reason: String) -> SettleError {
        SettleError::at(self.files.path())(io::Error::other(reason))
    }
}

#[cfg(test)]
mod tests;
