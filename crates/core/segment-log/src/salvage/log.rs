//! The planned content of one log after an offline repair.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use model::batch::{Batch, BatchHeader, HEADER_BYTES};
use model::{LogId, LogIndex, Offset, Term};

use super::gap::{LostEntries, add_marker};
use super::rewrite::DirectoryRewrite;
use super::scan::SegmentPiece;
use super::source::{PatchesByFile, SegmentSource};
use super::{FileFault, SalvageDirectory, SalvageError, read_or_lost};
use crate::disk::Disk;
use crate::log::{
    SNAPSHOT_FILE, STATE_FILE_BYTES_MAX, checkpoint_file, decode_state, encode_state,
};
use crate::recorded_ends::EndPosition;
use crate::segment::SegmentName;
use crate::segment::scan::checked;
use crate::start_file::{START_FILE, StoredLogStart};
use crate::term_table::{TERM_FILE, TermStart, TermTable};

/// A log's valid entries, with replacements for the lost ones. Nothing is written yet.
pub struct LogSalvage {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) path: PathBuf,
    /// The names of the files in the log's directory.
    pub(super) files: Vec<String>,
    patches: PatchesByFile,
    members: Batch,
    pub(super) recorded: Option<EndPosition>,
    pub(super) start: Option<StoredLogStart>,
    /// The stored term table, if it is intact. `terms` is the table of the salvaged entries.
    pub(super) old_terms: TermTable,
    terms: TermTable,
    pub(super) segments: Vec<SalvagedSegment>,
    pub(super) end: EndPosition,
    pub(super) faults: Vec<FileFault>,
    /// New files other than segments, by name.
    pub(super) states: BTreeMap<String, Vec<u8>>,
    /// The names of the settled files that stay, and of their manifest.
    pub(super) settled: Vec<String>,
}

pub(super) struct SalvagedSegment {
    pub(super) name: SegmentName,
    pub(super) pieces: Vec<SegmentPiece>,
    pub(super) is_changed: bool,
    /// Whether zeros or a torn tail follow the segment's batches, which is allowed only in the last segment.
    pub(super) has_rest: bool,
}

/// An item that [`LogSalvage::visit`] reports.
#[derive(Debug)]
pub enum SalvagedEntry<'a> {
    /// Entries are lost here. Their replacements follow.
    Loss(&'a LostEntries),
    /// An entry that is intact, was corrected, or replaces a lost one.
    Batch(LogIndex, &'a Batch),
}

impl SalvageDirectory {
    /// The snapshot of the log at `path`, or why it cannot be read; `None` if it has none. Blocks.
    pub fn snapshot(&self, path: &Path) -> Result<Option<Result<Bytes, String>>, SalvageError> {
        read_state(&*self.disk, &path.join(SNAPSHOT_FILE), LogIndex::ZERO)
    }
}

impl LogSalvage {
    pub(super) fn empty(
        directory: &SalvageDirectory,
        path: &Path,
        members: Batch,
    ) -> Result<Self, SalvageError> {
        let listed = match directory.disk.list(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(SalvageError::at(path))?,
        };
        let patches = directory.patches.range(path.to_owned()..);
        let patches = patches.take_while(|(file, _)| file.starts_with(path));
        Ok(Self {
            disk: directory.disk.clone(),
            path: path.to_owned(),
            files: listed.into_iter().map(|entry| entry.name).collect(),
            patches: patches
                .map(|(file, it)| (file.clone(), it.clone()))
                .collect(),
            members,
            recorded: directory.recorded_end(path),
            start: None,
            old_terms: TermTable::default(),
            terms: TermTable::default(),
            segments: Vec::new(),
            end: EndPosition::ZERO,
            faults: Vec::new(),
            states: BTreeMap::new(),
            settled: Vec::new(),
        })
    }

    /// The log's directory, relative to the data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The log's damaged and missing files. Indexes and checkpoints are not listed, because a broker can start without
    /// them.
    pub fn faults(&self) -> &[FileFault] {
        &self.faults
    }

    /// Records a fault of the log as a whole.
    pub fn add_fault(&mut self, reason: &str) {
        self.faults.push(FileFault::new(&self.path, reason));
    }

    /// The lost entries that were not purged, ascending.
    pub fn losses(&self) -> impl Iterator<Item = &LostEntries> {
        let pieces = self.segments.iter().flat_map(|segment| &segment.pieces);
        pieces.filter_map(|piece| match piece {
            SegmentPiece::Gap(gap) if gap.lost.first >= self.first().index => Some(&gap.lost),
            _ => None,
        })
    }

    /// The last purged entry and its end offset.
    pub fn purged(&self) -> Option<(LogId, Offset)> {
        self.start.map(|start| (start.purged, start.offset))
    }

    /// The last entry, purged or not.
    pub fn last(&self) -> Option<LogId> {
        let index = self.end.index.previous()?;
        let term = self.term_at(index)?;
        Some(LogId { term, index })
    }

    /// The end offset (exclusive).
    pub fn end_offset(&self) -> Offset {
        self.end.offset
    }

    /// The term of an entry. The last purged one still has one.
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        let purged = self.start.filter(|start| start.purged.index == index);
        (purged.map(|start| start.purged.term)).or_else(|| self.terms.term_at(index))
    }

    /// The first index of each segment that is not below the log start, ascending.
    pub fn bases(&self) -> Vec<LogIndex> {
        let bases = self.segments.iter().map(|segment| segment.name.base_index);
        bases.filter(|base| *base >= self.first().index).collect()
    }

    /// The checkpoint at a segment's base, if it is intact. Blocks.
    pub fn checkpoint(&self, base: LogIndex) -> Result<Option<Bytes>, SalvageError> {
        let file = self.path.join(checkpoint_file(base));
        Ok(read_state(&*self.disk, &file, base)?.and_then(Result::ok))
    }

    /// Reports the entries from index `from` on, in order. Blocks.
    pub fn visit<E: From<SalvageError>>(
        &self,
        from: LogIndex,
        mut visit: impl FnMut(SalvagedEntry<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let before = self
            .segments
            .partition_point(|it| it.name.base_index <= from);
        for segment in self.segments.iter().skip(before.saturating_sub(1)) {
            self.visit_segment(segment, &mut |entry| match entry {
                SalvagedEntry::Loss(lost) if lost.first.plus(lost.count) <= from => Ok(()),
                SalvagedEntry::Batch(index, _) if index < from => Ok(()),
                entry => visit(entry),
            })?;
        }
        Ok(())
    }

    /// Replaces the snapshot, and records `reason` as a fault of the old one.
    pub fn replace_snapshot(&mut self, state: &[u8], reason: String) {
        let file = self.path.join(SNAPSHOT_FILE);
        self.faults.push(FileFault::new(file, reason));
        let framed = encode_state(LogIndex::ZERO, state);
        self.states.insert(SNAPSHOT_FILE.to_owned(), framed);
    }

    /// Puts each transaction marker into the last gap that begins within the marker's offset range and has a free
    /// offset and index. Returns the offset that each marker received, if any.
    pub fn replace_markers(&mut self, markers: &[(Batch, Range<Offset>)]) -> Vec<Option<Offset>> {
        let first = self.first().index;
        let added = markers.iter().map(|(marker, among)| {
            let mut changed = self.segments.iter_mut().rev().filter(|it| it.is_changed);
            changed.find_map(|segment| add_marker(segment, first, marker, among))
        });
        let added = added.collect();
        self.assign_terms();
        added
    }

    /// Appends a segment with one entry, and with a checkpoint of the state before it. Returns the stamped entry.
    pub fn append_segment(&mut self, mut batch: Batch, state: Option<&[u8]>) -> (LogIndex, Batch) {
        let name = SegmentName::at(self.end);
        let EndPosition { index, offset } = self.end;
        batch.stamp(offset, self.last().map_or(Term::ZERO, |last| last.term));
        if let Some(state) = state {
            self.states
                .insert(checkpoint_file(index), encode_state(index, state));
        }
        self.end = EndPosition {
            index: index.next(),
            offset: batch.header().end_offset(),
        };
        self.segments.push(SalvagedSegment {
            name,
            pieces: vec![SegmentPiece::Made(batch.clone())],
            is_changed: true,
            has_rest: false,
        });
        self.assign_terms();
        (index, batch)
    }

    /// The id of the last entry that the log ever had, as far as is known.
    pub fn last_ever(&self) -> Option<LogId> {
        let end = self.recorded.map_or(self.end, |it| it.max(self.end));
        let terms = self.old_terms.last().map(|start| start.term);
        Some(LogId {
            term: terms.max(self.last().map(|last| last.term))?,
            index: end.index.previous()?,
        })
    }

    /// Replaces all entries with a snapshot as of `last`.
    pub fn reset(&mut self, last: LogId, state: &[u8]) {
        self.start = Some(StoredLogStart {
            purged: last,
            offset: self.end.offset,
        });
        self.segments = Vec::new();
        self.end = self.first();
        self.terms = TermTable::default();
        let framed = encode_state(LogIndex::ZERO, state);
        self.states = BTreeMap::from([(SNAPSHOT_FILE.to_owned(), framed)]);
    }

    pub(super) fn first(&self) -> EndPosition {
        self.start.map_or(EndPosition::ZERO, StoredLogStart::first)
    }

    pub(super) fn source(&self, name: SegmentName) -> io::Result<SegmentSource> {
        let file = self.path.join(name.log_file());
        let patches = self.patches.get(&file).cloned().unwrap_or_default();
        SegmentSource::open(&*self.disk, &file, patches)
    }

    /// Bounds each gap's terms by those of its neighbours, and builds the table of all entries.
    pub(super) fn assign_terms(&mut self) {
        let mut after = Term::MAX;
        for piece in self.segments.iter_mut().flat_map(|it| &mut it.pieces).rev() {
            match piece {
                SegmentPiece::Valid { term, .. } => after = *term,
                SegmentPiece::Made(batch) => after = batch.header().term().unwrap_or(after),
                SegmentPiece::Gap(gap) => gap.term_after = after,
            }
        }
        let purged = self.start.map_or(Term::ZERO, |start| start.purged.term);
        let mut table = TermTable::default();
        for segment in &mut self.segments {
            let mut at = segment.name.base();
            for piece in &mut segment.pieces {
                if let SegmentPiece::Gap(gap) = piece {
                    gap.term_before = table.last().map_or(purged, |last| last.term);
                }
                let mut add = |term: Option<Term>, count, end_offset| {
                    if let Some(term) = term.filter(|_| term > table.last().map(|it| it.term)) {
                        let EndPosition { index, offset } = at;
                        table.push(TermStart {
                            term,
                            index,
                            offset,
                        });
                    }
                    at.index = at.index.plus(count);
                    at.offset = end_offset;
                };
                let mut add_batch =
                    |header: &BatchHeader| add(header.term(), 1, header.end_offset());
                match piece {
                    SegmentPiece::Made(batch) => add_batch(batch.header()),
                    SegmentPiece::Gap(gap) => (gap.fill(&self.members, &self.old_terms))
                        .for_each(|batch| add_batch(batch.header())),
                    SegmentPiece::Valid {
                        count,
                        end_offset,
                        term,
                        ..
                    } => add(Some(*term), *count, *end_offset),
                }
            }
        }
        self.terms = table;
    }

    fn visit_segment<E: From<SalvageError>>(
        &self,
        segment: &SalvagedSegment,
        visit: &mut dyn FnMut(SalvagedEntry<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let io = SalvageError::at(&self.path.join(segment.name.log_file()));
        let mut indexes = segment.name.base_index;
        let mut next = || {
            let index = indexes;
            indexes = index.next();
            index
        };
        for piece in &segment.pieces {
            match piece {
                SegmentPiece::Made(batch) => visit(SalvagedEntry::Batch(next(), batch))?,
                SegmentPiece::Gap(gap) => {
                    visit(SalvagedEntry::Loss(&gap.lost))?;
                    for batch in gap.fill(&self.members, &self.old_terms) {
                        visit(SalvagedEntry::Batch(next(), &batch))?;
                    }
                }
                SegmentPiece::Valid { bytes, .. } => {
                    let mut source = self.source(segment.name).map_err(&io)?;
                    let mut position = bytes.start;
                    while position < bytes.end {
                        let batch = read_again(&mut source, position).map_err(&io)?;
                        position += batch.total_bytes() as u64;
                        visit(SalvagedEntry::Batch(next(), &batch))?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Passes the new content of `segments[at]` to `write`.
    pub(super) fn write_segment(
        &self,
        at: usize,
        write: &mut dyn FnMut(&[u8]) -> Result<(), SalvageError>,
    ) -> Result<(), SalvageError> {
        self.visit_segment(&self.segments[at], &mut |entry| match entry {
            SalvagedEntry::Batch(_, batch) => batch.parts().into_iter().try_for_each(&mut *write),
            SalvagedEntry::Loss(_) => Ok(()),
        })
    }

    /// Plans the new files, and sets aside every other file that does not belong to an unchanged segment.
    pub(super) fn add_to(mut self, rewrite: &mut DirectoryRewrite) {
        let states = std::mem::take(&mut self.states);
        let log = Arc::new(self);
        let mut kept = vec![SNAPSHOT_FILE.to_owned()];
        kept.extend_from_slice(&log.settled);
        for (at, segment) in log.segments.iter().enumerate() {
            let name = segment.name;
            kept.push(checkpoint_file(name.base_index));
            if segment.is_changed || segment.has_rest && at + 1 < log.segments.len() {
                rewrite.replace_segment(log.path.join(name.log_file()), log.clone(), at);
            } else {
                kept.extend([name.log_file(), name.index_file()]);
            }
        }
        kept.sort_unstable();
        for file in log
            .files
            .iter()
            .filter(|it| kept.binary_search(it).is_err())
        {
            rewrite.set_aside(log.path.join(file));
        }
        if !log.segments.is_empty() {
            rewrite.replace(log.path.join(TERM_FILE), log.terms.encode());
        }
        if let Some(start) = log.start {
            rewrite.replace(log.path.join(START_FILE), start.encode());
        }
        for (file, bytes) in states {
            rewrite.replace(log.path.join(file), bytes);
        }
    }
}

/// Reads a batch that the survey found valid.
fn read_again(source: &mut SegmentSource, position: u64) -> io::Result<Batch> {
    let changed = |reason| {
        io::Error::other(format!(
            "byte {position} has changed since it was read: {reason}"
        ))
    };
    let header = BatchHeader::parse(&source.get(position, HEADER_BYTES as u64)?);
    let header = header.map_err(|error| changed(error.to_string()))?;
    let bytes = source.get(position, header.total_bytes() as u64)?;
    checked(bytes).map_err(|error| changed(error.to_string()))
}

fn read_state(
    disk: &dyn Disk,
    file: &Path,
    at: LogIndex,
) -> Result<Option<Result<Bytes, String>>, SalvageError> {
    let stored = read_or_lost(disk, file, STATE_FILE_BYTES_MAX)?;
    Ok(stored.map(|bytes| decode_state(at, bytes?)))
}
