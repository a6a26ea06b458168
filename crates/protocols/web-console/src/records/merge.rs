//! Merges partitions into a page, and says which offsets to read next. It does no I/O.
//!
//! A page takes an unbroken run of each partition, so the positions after it are where the next page begins: no record
//! is skipped or repeated, whatever the timestamps are. Those only decide which partition is next.

use std::collections::VecDeque;
use std::ops::Range;

/// A partition's reads grow while they stay under this size.
const GROWTH_BYTES_MAX: usize = 512 << 10;
/// The same in records, for all partitions together.
const GROWTH_RECORDS_MAX: usize = 32_768;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadDirection {
    Earlier,
    Later,
}

/// A record that was read; `row` is set if it is to be shown.
pub(crate) struct ScannedRecord<T> {
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) row: Option<Box<T>>,
}

/// The result of reading a range of offsets from its start.
pub(crate) enum ScannedRange<T> {
    /// All records below `end`, which lies after the range's start and not after its end.
    Read {
        records: Vec<ScannedRecord<T>>,
        end: i64,
        bytes: usize,
    },
    /// Retention has deleted the start of the range.
    Deleted {
        log_start: i64,
    },
    Failed,
}

/// One partition of a merge.
struct MergeLane<T> {
    partition: i32,
    kept: Range<i64>,
    /// The boundary between what was read and what was not.
    frontier: i64,
    /// Read but not yet merged, in the direction of reading.
    waiting: VecDeque<ScannedRecord<T>>,
    /// How many offsets the next read asks for.
    span: i64,
    has_failed: bool,
}

impl<T> MergeLane<T> {
    /// The offsets to read next; empty at the end.
    fn next_range(&self, direction: ReadDirection) -> Range<i64> {
        let (at, span) = (self.frontier, self.span);
        match direction {
            _ if self.has_failed => at..at,
            ReadDirection::Earlier => at.saturating_sub(span).max(self.kept.start)..at,
            ReadDirection::Later => at..at.saturating_add(span).min(self.kept.end),
        }
    }

    fn is_starved(&self, direction: ReadDirection) -> bool {
        self.waiting.is_empty() && !self.next_range(direction).is_empty()
    }
}

/// One page in the making.
pub(crate) struct PageMerge<T> {
    direction: ReadDirection,
    rows_max: usize,
    lanes: Vec<MergeLane<T>>,
    /// In the direction of reading.
    pub(crate) rows: Vec<T>,
    /// The records merged, shown or not.
    pub(crate) scanned: i64,
    /// The timestamp up to which all partitions were merged.
    pub(crate) reached: Option<i64>,
    /// Whether the next page would begin elsewhere than this one.
    pub(crate) has_advanced: bool,
}

impl<T> PageMerge<T> {
    /// Each lane is a partition, the offsets that it keeps, and the position to begin at.
    pub(crate) fn new(
        direction: ReadDirection,
        rows_max: usize,
        lanes: Vec<(i32, Range<i64>, i64)>,
    ) -> Self {
        let span = (rows_max / lanes.len().max(1) + 1) as i64;
        let lane = |(partition, kept, at): (i32, Range<i64>, i64)| MergeLane {
            partition,
            frontier: at.min(kept.end).max(kept.start),
            kept,
            waiting: VecDeque::new(),
            span,
            has_failed: false,
        };
        Self {
            direction,
            rows_max,
            lanes: lanes.into_iter().map(lane).collect(),
            rows: Vec::new(),
            scanned: 0,
            reached: None,
            has_advanced: false,
        }
    }

    /// Merges as far as possible. Returns the reads that it needs to go on, none once the page is complete.
    pub(crate) fn advance(&mut self) -> Vec<(i32, Range<i64>)> {
        let direction = self.direction;
        let mut is_starved = self.lanes.iter().any(|lane| lane.is_starved(direction));
        while !is_starved {
            let Some((timestamp, starves)) = self.take_next() else {
                break;
            };
            (self.reached, is_starved) = (Some(timestamp), starves);
        }
        let has_room = self.rows.len() < self.rows_max;
        let starved = self
            .lanes
            .iter()
            .filter(|lane| has_room && lane.is_starved(direction));
        starved
            .map(|lane| (lane.partition, lane.next_range(direction)))
            .collect()
    }

    /// Ends the page with what has been read, although unread records might have come first.
    pub(crate) fn cut_short(&mut self) {
        while self.take_next().is_some() {}
    }

    /// Merges one record. Returns its timestamp, and whether its partition must be read before the next.
    fn take_next(&mut self) -> Option<(i64, bool)> {
        if self.rows.len() >= self.rows_max {
            return None;
        }
        let lanes = self.lanes.iter_mut();
        let heads = lanes.filter_map(|lane| Some((lane.waiting.front()?.timestamp, lane)));
        let (timestamp, lane) = match self.direction {
            ReadDirection::Earlier => heads.max_by_key(|head| head.0),
            ReadDirection::Later => heads.min_by_key(|head| head.0),
        }?;
        self.rows
            .extend(lane.waiting.pop_front()?.row.map(|row| *row));
        self.scanned += 1;
        Some((timestamp, lane.is_starved(self.direction)))
    }

    /// Takes the result of a read that [`Self::advance`] asked for.
    pub(crate) fn accept(&mut self, partition: i32, result: ScannedRange<T>) {
        let records_max = GROWTH_RECORDS_MAX / self.lanes.len().max(1);
        let Some(lane) = self
            .lanes
            .iter_mut()
            .find(|lane| lane.partition == partition)
        else {
            return;
        };
        let asked = lane.next_range(self.direction);
        let (mut records, end, bytes) = match result {
            ScannedRange::Read {
                records,
                end,
                bytes,
            } => (records, end, bytes),
            ScannedRange::Deleted { log_start } => {
                lane.kept.start = log_start;
                lane.frontier = lane.frontier.max(log_start);
                return;
            }
            ScannedRange::Failed => {
                lane.has_failed = true;
                return;
            }
        };
        let is_earlier = self.direction == ReadDirection::Earlier;
        if is_earlier && end < asked.end {
            // A log is read forwards, and the read ended before the records that come first here.
            lane.span = (end - asked.start)
                .min((asked.end - asked.start) / 2)
                .max(1);
            return;
        }
        // A read in a gap of a compacted topic has the bytes of the records after it.
        if records.is_empty() || (bytes < GROWTH_BYTES_MAX && records.len() < records_max) {
            lane.span = lane
                .span
                .saturating_mul(if records.is_empty() { 8 } else { 2 });
        }
        lane.frontier = if is_earlier { asked.start } else { end };
        if is_earlier {
            records.reverse();
        }
        let mut hits = records
            .iter()
            .enumerate()
            .filter(|(_, one)| one.row.is_some());
        if let Some((index, surplus)) = hits.nth(self.rows_max) {
            lane.frontier = surplus.offset + i64::from(is_earlier);
            records.truncate(index);
        }
        lane.waiting = records.into();
        self.has_advanced = true;
    }

    /// Each partition, and the boundary between its merged and its other records.
    pub(crate) fn positions(&self) -> Vec<(i32, i64)> {
        let is_earlier = self.direction == ReadDirection::Earlier;
        let position = |lane: &MergeLane<T>| {
            let next = lane
                .waiting
                .front()
                .map(|next| next.offset + i64::from(is_earlier));
            (lane.partition, next.unwrap_or(lane.frontier))
        };
        self.lanes.iter().map(position).collect()
    }

    /// Whether a readable partition has offsets beyond its position.
    pub(crate) fn has_more(&self, direction: ReadDirection) -> bool {
        let mut lanes = self.lanes.iter().zip(self.positions());
        lanes.any(|(lane, (_, at))| match direction {
            _ if lane.has_failed => false,
            ReadDirection::Earlier => at > lane.kept.start,
            ReadDirection::Later => at < lane.kept.end,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// For each offset its timestamp and whether it matches; `None` is a gap.
    type OffsetSlots = Vec<Option<(i64, bool)>>;

    fn read(
        log: &OffsetSlots,
        partition: i32,
        asked: Range<i64>,
        reach: i64,
    ) -> ScannedRange<(i32, i64)> {
        let end = asked.end.min(asked.start + reach);
        let record = |offset: i64| {
            let (timestamp, is_hit) = log[offset as usize]?;
            let row = is_hit.then(|| Box::new((partition, offset)));
            Some(ScannedRecord {
                offset,
                timestamp,
                row,
            })
        };
        let records = (asked.start..end).filter_map(record).collect();
        ScannedRange::Read {
            records,
            end,
            bytes: 0,
        }
    }

    /// The rows of all pages. A page is cut short after `reads_max` reads; retention has deleted below `log_start`.
    fn walk(
        logs: &[OffsetSlots],
        direction: ReadDirection,
        (rows_max, reach, reads_max): (usize, i64, usize),
        log_start: i64,
    ) -> Vec<(i32, i64)> {
        let origin = if direction == ReadDirection::Later {
            0
        } else {
            i64::MAX
        };
        let mut positions: Vec<_> = (0..logs.len() as i32).map(|one| (one, origin)).collect();
        let mut rows = Vec::new();
        for _ in 0..1_000 {
            let lane = |&(one, at): &(i32, i64)| (one, 0..logs[one as usize].len() as i64, at);
            let mut merge =
                PageMerge::new(direction, rows_max, positions.iter().map(lane).collect());
            let mut reads = 0;
            while let Some((partition, asked)) = merge.advance().pop() {
                if reads >= reads_max && merge.has_advanced {
                    merge.cut_short();
                    break;
                }
                reads += 1;
                let result = match asked.start < log_start {
                    true => ScannedRange::Deleted { log_start },
                    false => read(&logs[partition as usize], partition, asked, reach),
                };
                merge.accept(partition, result);
            }
            assert!(merge.rows.len() <= rows_max);
            rows.append(&mut merge.rows);
            positions = merge.positions();
            if !merge.has_more(direction) {
                return rows;
            }
        }
        panic!("paging does not end");
    }

    #[test]
    fn a_long_gap_takes_few_reads_although_each_returns_the_records_after_it() {
        let mut merge = PageMerge::<()>::new(ReadDirection::Later, 50, vec![(0, 0..1 << 30, 0)]);
        for _ in 0..10 {
            if let Some((partition, asked)) = merge.advance().pop() {
                merge.accept(
                    partition,
                    ScannedRange::Read {
                        records: Vec::new(),
                        end: asked.end,
                        bytes: GROWTH_BYTES_MAX,
                    },
                );
            }
        }
        assert!(!merge.has_more(ReadDirection::Later));
    }

    fn any_logs() -> impl Strategy<Value = Vec<OffsetSlots>> {
        let entry = prop::option::of((0..20_i64, any::<bool>()));
        prop::collection::vec(prop::collection::vec(entry, 0..40), 1..5)
    }

    proptest! {
        #[test]
        fn paging_visits_each_record_exactly_once(
            logs in any_logs(), limits in (1..9_usize, 1..20_i64, 1..30_usize), log_start in 0..6_i64,
        ) {
            let mut expected = Vec::new();
            for (partition, log) in (0..).zip(&logs) {
                let offsets = log_start..log.len() as i64;
                let hits = offsets.filter(|offset| log[*offset as usize].is_some_and(|one| one.1));
                expected.extend(hits.map(|offset| (partition, offset)));
            }
            for direction in [ReadDirection::Earlier, ReadDirection::Later] {
                let mut rows = walk(&logs, direction, limits, log_start);
                rows.sort_unstable();
                prop_assert_eq!(&rows, &expected);
            }
        }

        #[test]
        fn ordered_partitions_are_merged_by_time(mut logs in any_logs(), reach in 1..20_i64) {
            logs.iter_mut().for_each(|log| log.sort_unstable());
            let time = |row: &(i32, i64)| logs[row.0 as usize][row.1 as usize].unwrap().0;
            let limits = (7, reach, usize::MAX);
            let later = walk(&logs, ReadDirection::Later, limits, 0);
            let earlier = walk(&logs, ReadDirection::Earlier, limits, 0);
            prop_assert!(later.iter().map(time).is_sorted());
            prop_assert!(earlier.iter().rev().map(time).is_sorted());
        }
    }
}
