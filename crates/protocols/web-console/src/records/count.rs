//! Counts the committed records in ranges of offsets, which also hold markers, aborted records and compaction's gaps.

use std::ops::Range;
use std::time::Duration;

use rpc::v1::IsolationLevel;
use tokio::time::{Instant, timeout_at};

use super::read::{FETCH_BYTES_MAX, fetch, fetched_bytes, reading_from};
use crate::api::VisitorApi;

const BYTES_MAX: usize = 4 << 20;
const TIME_MAX: Duration = Duration::from_secs(1);
/// What a fetch asks for per offset, so that a short range does not use up the budget.
const BYTES_PER_OFFSET: usize = 4 << 10;

/// Counts by reading, within one budget for all ranges of a page.
pub(crate) struct RecordCounter<'a> {
    api: &'a VisitorApi,
    deadline: Instant,
    bytes_left: usize,
}

impl<'a> RecordCounter<'a> {
    pub(crate) fn new(api: &'a VisitorApi) -> Self {
        Self {
            api,
            deadline: Instant::now() + TIME_MAX,
            bytes_left: BYTES_MAX,
        }
    }

    /// `None` beyond the budget, if the range cannot be read, or if a transaction in it is still open.
    pub(crate) async fn count(
        &mut self,
        topic: &str,
        partition: i32,
        offsets: Range<i64>,
    ) -> Option<i64> {
        let (mut at, mut records) = (offsets.start, 0);
        while at < offsets.end {
            if self.bytes_left == 0 || Instant::now() >= self.deadline {
                return None;
            }
            let bytes_max = BYTES_PER_OFFSET.saturating_mul((offsets.end - at) as usize);
            let (wanted, bytes_max) = (
                reading_from(topic, partition, at),
                bytes_max.min(FETCH_BYTES_MAX),
            );
            let fetching = fetch(self.api, wanted, bytes_max, IsolationLevel::ReadCommitted);
            let result = timeout_at(self.deadline, fetching).await.ok()?.ok()?;
            if result.error.is_some() || result.next_offset <= at {
                return None;
            }
            self.bytes_left = self
                .bytes_left
                .saturating_sub(fetched_bytes(&result.records));
            let within = result
                .records
                .iter()
                .filter(|record| record.offset() < offsets.end);
            records += within.count() as i64;
            at = result.next_offset;
        }
        Some(records)
    }
}
