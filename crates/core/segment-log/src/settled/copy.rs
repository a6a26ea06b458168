//! Replaces local settled records with copies from other replicas, by offset. This module does not deal with peers.
//!
//! A source must have settled at least up to the end of the copy. The source then holds no record that is superseded by
//! a later record below that end, regardless of how it divides its files or what it cleans meanwhile. A copy that
//! extends the local files first replaces all the old ones, oldest first, because they may hold values whose tombstones
//! the source has dropped. So a deleted key never reappears, even after a crash, and there is never a second set of
//! files.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use model::batch::Batch;
use model::planted::Bug;
use model::{Offset, Term, Timestamp};

use super::writer::SyncSteps;
use super::{SettleError, SettledEnd, SettledFiles, SettledWriter};
use crate::ReadFromError;

const PART_BYTES: usize = 1 << 20;

/// The range of offsets that a copy needs next.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WantedPart {
    pub from: Offset,
    pub up_to: Offset,
    /// The offset up to which the source must have settled.
    pub reach: Offset,
    /// Whether the copy extends the local files to `reach`, instead of replacing a damaged file. Such a copy is of no
    /// use once the source has a later snapshot.
    pub extends: bool,
}

/// Record batches from one file of a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettledPart {
    /// Spans of whole batches.
    pub batches: Vec<Bytes>,
    /// Where the next part begins.
    pub next_offset: Offset,
    /// The term at `next_offset`, if the source's file ends there.
    pub end_term: Option<Term>,
    /// The [`last_append`](crate::SettledEntry::last_append) of the source's file.
    pub last_append: Timestamp,
    /// The [`first_tombstone`](crate::SettledEntry::first_tombstone) of the source's file.
    pub first_tombstone: Option<Offset>,
}

/// A copy in progress.
pub struct SettledCopy {
    writer: SettledWriter,
    next: Offset,
    end: SettledEnd,
    reach: Offset,
    last_append: Timestamp,
    is_trimmed: bool,
}

impl SettledFiles {
    /// Reads a part for another replica; `None` if this replica has not settled far enough. Blocks.
    pub fn read_part(&self, wanted: WantedPart) -> Result<Option<SettledPart>, ReadFromError> {
        let manifest = self.manifest();
        if manifest.end() < wanted.reach.max(wanted.up_to) {
            return Ok(None);
        }
        // Skip offsets below the log start: the other replica applies the same log start before it serves reads.
        let from = wanted.from.max(manifest.start);
        let Some(file) = manifest.above(from).first().filter(|_| from < wanted.up_to) else {
            return Ok(Some(SettledPart {
                next_offset: wanted.up_to,
                ..SettledPart::default()
            }));
        };
        let mut read = self.read_from(from, wanted.up_to.min(file.end.offset), PART_BYTES)?;
        read.retain_records();
        Ok(Some(SettledPart {
            batches: read.batches,
            next_offset: read.next_offset,
            end_term: (read.next_offset == file.end.offset).then_some(file.end.term),
            last_append: file.last_append,
            first_tombstone: file.first_tombstone,
        }))
    }

    /// Begins or resumes a copy that extends the files to `end`. `None` if they already reach it, or if another writer
    /// exists.
    pub fn extend_to(self: &Arc<Self>, end: SettledEnd) -> Option<SettledCopy> {
        let writer = self.writer().filter(|_| !self.reaches(end.offset))?;
        let manifest = self.manifest();
        let uncopied = self.state.lock().uncopied.clone();
        let resumed = if uncopied.end == end.offset {
            uncopied.start
        } else {
            Offset::ZERO
        };
        let first = manifest
            .above(resumed)
            .first()
            .filter(|_| !Bug::CopyOnlyNewOffsets.is_planted());
        let from = first.map_or(manifest.end(), |it| it.first_offset);
        Some(SettledCopy::new(writer, from, end, end.offset))
    }

    /// Begins a copy that replaces one damaged file, or all files if the manifest is lost. `None` if nothing is
    /// damaged, or if another writer exists.
    pub fn replace_damaged(self: &Arc<Self>) -> Option<SettledCopy> {
        let lacking = self.state.lock().lacking();
        if let Some(end) = lacking {
            return self.extend_to(end);
        }
        let writer = self.writer()?;
        let manifest = self.manifest();
        let damaged = self.state.lock().damaged.clone();
        let file = manifest.files.iter().find(|it| damaged.contains(&it.id))?;
        Some(SettledCopy::new(
            writer,
            file.first_offset,
            file.end,
            manifest.end(),
        ))
    }
}

impl SettledCopy {
    fn new(mut writer: SettledWriter, from: Offset, end: SettledEnd, reach: Offset) -> Self {
        writer.seek(from);
        // Sync in larger steps than the cleaner does: the group is short of a replica until the copy ends.
        writer.steps = SyncSteps::of_at_least(PART_BYTES as u64);
        Self {
            writer,
            next: from,
            end,
            reach,
            last_append: Timestamp::default(),
            is_trimmed: false,
        }
    }

    /// The part to fetch next; `None` once the copy is complete and durable.
    pub fn wanted(&self) -> Option<WantedPart> {
        (self.next < self.end.offset).then(|| WantedPart {
            from: self.next,
            up_to: self.replaced_end().unwrap_or(self.end).offset,
            reach: self.reach,
            extends: !self.writer.files.reaches(self.reach),
        })
    }

    /// Stores the part that [`SettledCopy::wanted`] asked for. Blocks.
    pub fn store(mut self, part: SettledPart) -> Result<Self, SettleError> {
        let replaced = self.replaced_end();
        let limit = replaced.unwrap_or(self.end);
        if part.next_offset <= self.next || part.next_offset > limit.offset {
            let reason = format!(
                "another replica's batches do not end at offset {}",
                limit.offset
            );
            return Err(SettleError::at(self.writer.files.path())(io::Error::other(
                reason,
            )));
        }
        if !std::mem::replace(&mut self.is_trimmed, true) {
            self.writer.trim(Offset::ZERO)?;
        }
        self.last_append = self.last_append.max(part.last_append);
        // Keep files small on a full disk: each must free the segments that it replaces before the next one fits.
        let file_bytes =
            (8 * self.writer.files.shared.budget.step_bytes_max()).max(PART_BYTES as u64);
        for batch in part.batches.into_iter().flat_map(Batch::split_all) {
            // Skip an overlapping batch: another source may hold the last stored batch with more of its records.
            if self.writer.encoder.accepts(&batch) {
                let header = batch.header();
                if header.base_offset() < self.writer.encoder.first_offset {
                    // The first batch may begin below the log start. Begin the file there, so that the cleaner sees
                    // those records.
                    self.writer.seek(header.base_offset());
                }
                if let Some(term) = header
                    .term()
                    .filter(|_| replaced.is_none() && self.writer.bytes() >= file_bytes)
                {
                    self.commit(header.base_offset(), term)?;
                }
                let tombstone = part.first_tombstone.filter(|it| *it < header.end_offset());
                self.writer
                    .push(&batch, tombstone.map(|it| it.max(header.base_offset())));
            }
        }
        self.writer.flush()?;
        self.next = part.next_offset;
        let term = match self.next == limit.offset {
            true => Some(limit.term),
            false => part.end_term.filter(|_| replaced.is_none()),
        };
        if let Some(term) = term {
            self.commit(self.next, term)?;
        }
        Ok(self)
    }

    fn commit(&mut self, offset: Offset, term: Term) -> Result<(), SettleError> {
        self.writer
            .commit(SettledEnd { offset, term }, self.last_append)?;
        self.writer.files.state.lock().uncopied = offset..self.end.offset;
        Ok(())
    }

    /// The end of the local file that is being replaced.
    fn replaced_end(&self) -> Option<SettledEnd> {
        Some(self.writer.files.manifest().above(self.next).first()?.end)
    }
}
