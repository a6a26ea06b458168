//! Reads by log index, for Raft: from the tail cache if possible, otherwise with `read_at`. Never uses the mapping,
//! because the entries may be uncommitted and truncated during the read.

use std::ops::{ControlFlow, Range};

use bytes::Bytes;
use model::batch::Batch;
use model::{FilePosition, LogIndex, Offset};

use super::locate::{LocatedSegment, SeekTarget, SegmentReadRange};
use super::state::LogMemoryState;
use super::{HeaderAt, Log, LogInner};
use crate::error::ReadLogError;
use crate::segment::scan::{ScanDepth, ScanOutcome, ScannedBatch, checked};

/// A read of headers ends once it has this many bytes of internal entries, whose payloads come with their headers.
const PAYLOAD_BYTES_MAX: usize = 4 << 20;

impl Log {
    /// Reads up to `max` contiguous headers from `range.start`, at least one if that entry exists. A concurrent
    /// truncation or purge may yield fewer or none. Batches not yet verified are read in full and verified.
    pub fn read_headers(
        &self,
        range: Range<LogIndex>,
        max: usize,
    ) -> Result<Vec<HeaderAt>, ReadLogError> {
        let located = {
            let state = self.inner.state.lock();
            let cached = headers_in_memory(&state, &range, max);
            if !cached.is_empty() || state.held(&range).is_empty() || max == 0 {
                return Ok(cached);
            }
            state.locate(SeekTarget::Index(range.start), Offset::ZERO)
        };
        let Some(at) = located else {
            return Ok(Vec::new());
        };
        let outcome = self.inner.headers_from_file(&at, &range, max);
        self.inner.unless_cut(&at, outcome)
    }

    /// Like [`Log::read_headers`], but only from the tail cache, so it never blocks. Empty if the first entry is not
    /// cached.
    pub fn recent_headers(&self, range: Range<LogIndex>, max: usize) -> Vec<HeaderAt> {
        headers_in_memory(&self.inner.state.lock(), &range, max)
    }

    /// Like [`Log::read_entries`], but only from the tail cache, so it never blocks. Empty if the first entry is not
    /// cached.
    pub fn recent_entries(
        &self,
        range: Range<LogIndex>,
        max_bytes: usize,
    ) -> Vec<(LogIndex, Batch)> {
        entries_in_memory(&self.inner.state.lock(), &range, max_bytes)
    }

    /// Reads about `max_bytes` of contiguous entries from `range.start`, at least one if that entry exists. A
    /// concurrent truncation or purge may yield fewer or none. Verifies checksums.
    pub fn read_entries(
        &self,
        range: Range<LogIndex>,
        max_bytes: usize,
    ) -> Result<Vec<(LogIndex, Batch)>, ReadLogError> {
        let located = {
            let state = self.inner.state.lock();
            let cached = entries_in_memory(&state, &range, max_bytes);
            if !cached.is_empty() || state.held(&range).is_empty() {
                return Ok(cached);
            }
            state.locate(SeekTarget::Index(range.start), Offset::ZERO)
        };
        let Some(at) = located else {
            return Ok(Vec::new());
        };
        let outcome = self.inner.entries_from_file(&at, &range, max_bytes);
        self.inner.unless_cut(&at, outcome)
    }
}

impl LogMemoryState {
    /// The part of `range` that the log holds; empty if its first entry is purged.
    fn held(&self, range: &Range<LogIndex>) -> Range<LogIndex> {
        match range.start < self.first.index {
            true => range.start..range.start,
            false => range.start..range.end.min(self.end.index),
        }
    }
}

fn headers_in_memory(state: &LogMemoryState, range: &Range<LogIndex>, max: usize) -> Vec<HeaderAt> {
    let tail = &state.tail;
    let range = state.held(range);
    if range.start < tail.first() {
        return Vec::new();
    }
    let mut found = Vec::with_capacity(max.min(range.end.since(range.start) as usize));
    let mut index = range.start;
    while index < range.end && found.len() < max {
        let Some(entry) = tail.get(index) else { break };
        let payload = if entry.header.is_control() {
            let Some(payload) = entry.payload() else {
                break;
            };
            Some(payload)
        } else {
            None
        };
        found.push(HeaderAt {
            index,
            header: entry.header,
            payload,
        });
        index = index.next();
    }
    found
}

fn entries_in_memory(
    state: &LogMemoryState,
    range: &Range<LogIndex>,
    max_bytes: usize,
) -> Vec<(LogIndex, Batch)> {
    let tail = &state.tail;
    let range = state.held(range);
    let mut found = Vec::new();
    let mut bytes = 0;
    let mut index = range.start;
    while index < range.end {
        let Some(batch) = tail.get(index).and_then(|entry| entry.batch.clone()) else {
            break;
        };
        bytes += batch.total_bytes();
        if bytes > max_bytes && !found.is_empty() {
            break;
        }
        found.push((index, batch));
        index = index.next();
    }
    found
}

impl LogInner {
    fn headers_from_file(
        &self,
        at: &LocatedSegment,
        range: &Range<LogIndex>,
        max: usize,
    ) -> Result<Vec<HeaderAt>, ReadLogError> {
        let Some(opened) = self.open(at, SeekTarget::Index(range.start))? else {
            return Ok(Vec::new());
        };
        let mut found = Vec::new();
        let mut controls = Vec::new();
        let mut payload_bytes = 0;
        let depth = ScanDepth::Checked(&at.segment.verified);
        let walked = at.walk(&opened, depth, |visited: ScannedBatch| {
            let is_enough = found.len() >= max || payload_bytes >= PAYLOAD_BYTES_MAX;
            if visited.index >= range.end || is_enough {
                return ControlFlow::Break(());
            }
            if visited.index >= range.start {
                if visited.header.is_control() {
                    payload_bytes += visited.header.total_bytes();
                    controls.push((found.len(), visited.position));
                }
                found.push(HeaderAt {
                    index: visited.index,
                    header: visited.header,
                    payload: None,
                });
            }
            ControlFlow::Continue(())
        })?;
        for (slot, position) in controls {
            if let Some(header) = found.get_mut(slot) {
                header.payload = Some(self.payload(at, &opened, position, header)?);
            }
        }
        self.at_least_one(at, found, &walked, range.start)
    }

    /// A control batch's payload, checked against its checksum.
    fn payload(
        &self,
        at: &LocatedSegment,
        opened: &SegmentReadRange,
        position: u64,
        header: &HeaderAt,
    ) -> Result<Bytes, ReadLogError> {
        let mut bytes = vec![0; header.header.total_bytes()];
        let read = opened.file.read_at(FilePosition::new(position), &mut bytes);
        read.map_err(|error| at.io(error))?;
        let batch =
            checked(bytes.into()).map_err(|error| at.damage(position, error.to_string()))?;
        Ok(batch.records().clone())
    }

    fn entries_from_file(
        &self,
        at: &LocatedSegment,
        range: &Range<LogIndex>,
        max_bytes: usize,
    ) -> Result<Vec<(LogIndex, Batch)>, ReadLogError> {
        let Some(mut opened) = self.open(at, SeekTarget::Index(range.start))? else {
            return Ok(Vec::new());
        };
        // Skip the bodies before the wanted entry.
        let skipped = at.walk(&opened, ScanDepth::Headers, |visited| {
            if visited.index >= range.start {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        opened.from = skipped.at;
        let mut found: Vec<(LogIndex, Batch)> = Vec::new();
        if skipped.at.index < range.start {
            return self.at_least_one(at, found, &skipped, range.start);
        }
        let mut bytes = 0;
        let walked = at.walk(&opened, ScanDepth::Batches, |visited| {
            bytes += visited.header.total_bytes();
            let enough = bytes > max_bytes && !found.is_empty();
            if visited.index >= range.end || enough {
                return ControlFlow::Break(());
            }
            if let Some(batch) = visited.batch {
                found.push((visited.index, batch));
            }
            ControlFlow::Continue(())
        })?;
        self.at_least_one(at, found, &walked, range.start)
    }

    /// Returns `found`. An empty result is damage, unless the entry is not written yet.
    fn at_least_one<T>(
        &self,
        at: &LocatedSegment,
        found: Vec<T>,
        walked: &ScanOutcome,
        wanted: LogIndex,
    ) -> Result<Vec<T>, ReadLogError> {
        if !found.is_empty() || wanted >= at.summary.end_index {
            return Ok(found);
        }
        if self.state.lock().written.index <= wanted {
            return Ok(found);
        }
        let reason = walked.bad.clone();
        let reason =
            reason.unwrap_or_else(|| format!("zeros where entry {} should be", walked.at.index));
        Err(at.damage(walked.at.position, reason))
    }
}
