//! Reads the valid entries of a damaged log, which other replicas may need for their own repair.

use std::ops::Range;
use std::sync::Arc;

use model::LogIndex;
use model::batch::Batch;

use super::LogRepair;
use super::error::RepairError;
use super::spans::SpanSearch;
use super::survey::{SegmentCondition, SurveyedSegment, io_error};
use super::tolerant_file::TolerantFile;
use crate::segment::file::read_index;
use crate::segment::scan::{ScanBuffer, ScanCursor};
use crate::segment::{IndexEntry, SegmentSummary, SparseIndex};

/// The start and end of a read.
struct RepairReadRange {
    from: ScanCursor,
    end: LogIndex,
}

impl LogRepair {
    /// Reads about `max_bytes` of contiguous valid entries from `range.start`; none if that entry is missing. Verifies
    /// every checksum, offset and term. Blocks.
    pub fn read_entries(
        &mut self,
        range: Range<LogIndex>,
        max_bytes: usize,
    ) -> Result<Vec<(LogIndex, Batch)>, RepairError> {
        let after = self
            .segments
            .partition_point(|segment| segment.name.base_index <= range.start);
        let Some(at) = after.checked_sub(1) else {
            return Ok(Vec::new());
        };
        let is_below = range.start < self.first_index();
        let readable = self.locate(at, range.start)?;
        let (Some(readable), Some(segment), false) = (readable, self.segments.get(at), is_below)
        else {
            return Ok(Vec::new());
        };
        let name = segment.name;
        let path = self.path.join(name.log_file());
        let file = self.shared.disk.open(&path).map_err(io_error(&path))?;
        let search = SpanSearch {
            file: &TolerantFile::new(file),
            name,
            terms: &self.terms,
            anchors: &[],
            ends: [self.first(), self.recorded],
            offset_max: None,
            interval: self.settings.index_interval_bytes,
        };
        let mut next = readable.from;
        let mut buffer = ScanBuffer::default();
        let mut found = Vec::new();
        let mut bytes = 0;
        while next.index < readable.end.min(range.end) {
            let batch = search
                .batch(&mut buffer, next.position)
                .map_err(io_error(&path))?;
            let sound = batch.ok().filter(|batch| {
                let header = batch.header();
                header.base_offset() == next.offset
                    && header.term() == self.terms.term_at(next.index)
            });
            let Some(batch) = sound else {
                // The segment appeared intact, but its data is not.
                self.rescan(at)?;
                break;
            };
            let index = next.index;
            next = next.after(batch.header());
            if index >= range.start {
                bytes += batch.total_bytes();
                if bytes > max_bytes && !found.is_empty() {
                    break;
                }
                found.push((index, batch));
            }
        }
        Ok(found)
    }

    fn locate(
        &mut self,
        at: usize,
        index: LogIndex,
    ) -> Result<Option<RepairReadRange>, RepairError> {
        let Some(segment) = self.segments.get(at) else {
            return Ok(None);
        };
        match &segment.state {
            SegmentCondition::Intact(summary) if index < summary.end_index => {
                let summary = *summary;
                let stored = self.stored_index(segment, &summary)?;
                let base = summary.name;
                let entry = stored
                    .as_ref()
                    .and_then(|stored| stored.at_or_before_index(index));
                self.index = stored.map(|stored| (base.base_index, stored));
                Ok(Some(RepairReadRange {
                    from: entry.map_or(ScanCursor::start_of(base), IndexEntry::cursor),
                    end: summary.end_index,
                }))
            }
            SegmentCondition::Intact(_) => Ok(None),
            SegmentCondition::Damaged(damaged) => Ok(damaged.spans.iter().find_map(|span| {
                let from = span.cursor_before(index)?;
                let end = span.end_index().filter(|end| index < *end)?;
                Some(RepairReadRange { from, end })
            })),
        }
    }

    fn stored_index(
        &self,
        segment: &SurveyedSegment,
        summary: &SegmentSummary,
    ) -> Result<Option<Arc<SparseIndex>>, RepairError> {
        let base = segment.name.base_index;
        if let Some((_, known)) = self.index.as_ref().filter(|(known, _)| *known == base) {
            return Ok(Some(known.clone()));
        }
        let path = self.path.join(segment.name.index_file());
        let stored = read_index(&*self.shared.disk, &path).map_err(io_error(&path))?;
        let stored = stored
            .filter(|(stored, _)| stored.bytes == summary.bytes && stored.name == summary.name);
        Ok(stored.map(|(_, index)| Arc::new(index)))
    }
}
