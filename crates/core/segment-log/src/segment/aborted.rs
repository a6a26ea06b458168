//! The aborted ranges whose markers lie in one segment. They are stored with its sparse index.
//!
//! ```text
//! u64 count, then for each: u64 producer, u64 first offset, u64 marker's offset
//! ```

use std::ops::Range;

use model::{AbortedRange, Offset, ProducerId};

use crate::small_file::PayloadReader;

/// A segment's aborted ranges, ascending by marker offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AbortedIndex {
    ranges: Vec<AbortedRange>,
    /// The length of the longest range, which bounds a search.
    span_max: u64,
}

impl AbortedIndex {
    pub(super) fn push(&mut self, range: AbortedRange) {
        self.span_max = self
            .span_max
            .max(range.marker_offset.since(range.first_offset));
        self.ranges.push(range);
    }

    pub(super) fn first_offset(&self) -> Option<Offset> {
        self.ranges.iter().map(|range| range.first_offset).min()
    }

    pub(crate) fn overlapping(
        &self,
        offsets: &Range<Offset>,
    ) -> impl Iterator<Item = AbortedRange> {
        let ended = self
            .ranges
            .partition_point(|range| range.marker_offset < offsets.start);
        (self.ranges.iter().skip(ended).copied())
            .take_while(|range| range.marker_offset < offsets.end.plus(self.span_max))
            .filter(|range| range.first_offset < offsets.end)
    }

    pub(super) fn encode(&self, payload: &mut Vec<u8>) {
        payload.extend((self.ranges.len() as u64).to_be_bytes());
        for range in &self.ranges {
            let numbers = [
                range.producer.get(),
                range.first_offset.get(),
                range.marker_offset.get(),
            ];
            payload.extend(numbers.into_iter().flat_map(u64::to_be_bytes));
        }
    }

    pub(super) fn decode(fields: &mut PayloadReader<'_>) -> Option<Self> {
        let mut index = Self::default();
        for _ in 0..fields.u64()? {
            index.push(AbortedRange {
                producer: ProducerId::new(fields.u64()?),
                first_offset: Offset::new(fields.u64()?),
                marker_offset: Offset::new(fields.u64()?),
            });
        }
        index
            .ranges
            .is_sorted_by_key(|range| range.marker_offset)
            .then_some(index)
    }
}
