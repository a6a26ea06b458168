//! The tail cache: keeps a log's newest entries in memory until they are released, as many headers and a few whole
//! batches. Staged entries are never evicted.

use std::collections::VecDeque;

use bytes::Bytes;
use model::batch::{Batch, BatchHeader};
use model::{LogIndex, Offset};

/// Per-log limits on cached written entries. They shrink as the number of logs grows, because one slow follower can
/// keep the entries of all logs from being released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TailLimits {
    batch_bytes_max: u64,
    headers_max: usize,
}

/// The limit on the cached batches of all logs together, in bytes.
const BATCH_BYTES_TOTAL: u64 = 256 << 20;
/// The limit on the cached headers of all logs together. Each takes 160 bytes.
const HEADERS_TOTAL: u64 = 256 << 10;
/// The limit on the cached headers of one log. It leaves space for newly staged entries in a buffer of 2,048.
const HEADERS_MAX: u64 = 1536;
/// Per-log minimum, so that replication reads from memory however many logs there are.
const BATCH_BYTES_MIN: u64 = 16 << 10;
const HEADERS_MIN: u64 = 64;

impl TailLimits {
    /// The limits for one of `logs` logs, capped at `batch_bytes_max`.
    pub(crate) fn among(logs: u64, batch_bytes_max: u64) -> Self {
        let share = |total: u64| total / logs.max(1);
        let headers = share(HEADERS_TOTAL).clamp(HEADERS_MIN, HEADERS_MAX);
        Self {
            batch_bytes_max: share(BATCH_BYTES_TOTAL)
                .max(BATCH_BYTES_MIN)
                .min(batch_bytes_max),
            headers_max: headers as usize,
        }
    }
}

pub(crate) struct CachedEntry {
    pub(crate) header: BatchHeader,
    /// The whole batch; `None` once it is evicted and only the header remains.
    pub(crate) batch: Option<Batch>,
}

#[derive(Default)]
pub(crate) struct TailCache {
    first: LogIndex,
    entries: VecDeque<CachedEntry>,
    /// The number of leading entries whose batch was evicted.
    stripped: usize,
    batch_bytes: u64,
    /// The base offsets of the last two generations of appended entries. These entries are probably in the page cache,
    /// even if they were released from this cache.
    recent: Option<[Offset; 2]>,
    /// The number of entries in the newer generation. A new one begins once this reaches half of the header limit.
    newer_entries: usize,
}

impl TailCache {
    /// Empties the cache. The next entry pushed has the index `next`.
    pub(crate) fn restart(&mut self, next: LogIndex) {
        *self = Self {
            first: next,
            ..Self::default()
        };
    }

    pub(crate) fn first(&self) -> LogIndex {
        self.first
    }

    /// The first offset of the recently appended entries.
    pub(crate) fn recent_from(&self) -> Option<Offset> {
        self.recent.map(|[older, newer]| older.min(newer))
    }

    pub(crate) fn push(&mut self, batch: Batch) {
        if self.newer_entries == 0 {
            let base = batch.header().base_offset();
            self.recent = Some([self.recent.map_or(base, |[_, newer]| newer), base]);
        }
        self.newer_entries += 1;
        self.batch_bytes += batch.total_bytes() as u64;
        self.entries.push_back(CachedEntry {
            header: *batch.header(),
            batch: Some(batch),
        });
    }

    pub(crate) fn get(&self, index: LogIndex) -> Option<&CachedEntry> {
        if index < self.first {
            return None;
        }
        self.entries.get(index.since(self.first) as usize)
    }

    /// Removes entries at `end` and later.
    pub(crate) fn truncate(&mut self, end: LogIndex) {
        while self.first.plus(self.entries.len() as u64) > end {
            let Some(cut) = self.entries.pop_back() else {
                break;
            };
            self.batch_bytes -= bytes_of(&cut);
        }
        self.stripped = self.stripped.min(self.entries.len());
        if end < self.first {
            self.first = end;
        }
    }

    /// Evicts the entries below `end`, which must be written.
    pub(crate) fn release(&mut self, end: LogIndex) {
        while self.first < end
            && let Some(evicted) = self.entries.pop_front()
        {
            self.batch_bytes -= bytes_of(&evicted);
            self.stripped = self.stripped.saturating_sub(1);
            self.first = self.first.next();
        }
    }

    /// Evicts the oldest entries until the limits hold, but none at `written_end` or later.
    pub(crate) fn shrink(&mut self, limits: TailLimits, written_end: LogIndex) {
        let written = written_end.since(self.first) as usize;
        while self.batch_bytes > limits.batch_bytes_max && self.stripped < written {
            let Some(entry) = self.entries.get_mut(self.stripped) else {
                break;
            };
            self.batch_bytes -= entry.batch.take().map_or(0, |b| b.total_bytes() as u64);
            self.stripped += 1;
        }
        let excess = self.entries.len().saturating_sub(limits.headers_max);
        self.release(self.first.plus(excess as u64).min(written_end));
        if self.newer_entries >= limits.headers_max / 2 {
            self.newer_entries = 0;
        }
        // Shrink a large buffer left by a burst, or by a time when fewer logs shared the limit.
        if self.entries.capacity() > 4 * limits.headers_max {
            self.entries.shrink_to(2 * limits.headers_max);
        }
    }
}

impl CachedEntry {
    /// An internal entry's payload, if the batch is still cached.
    pub(crate) fn payload(&self) -> Option<Bytes> {
        self.batch.as_ref().map(|batch| batch.records().clone())
    }
}

fn bytes_of(entry: &CachedEntry) -> u64 {
    entry.batch.as_ref().map_or(0, |b| b.total_bytes() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_more_logs_the_less_each_keeps() {
        let whole = TailLimits::among(1, 1 << 20);
        assert_eq!(whole.batch_bytes_max, 1 << 20);
        for logs in [1, 100, 1_000, 10_000] {
            let each = TailLimits::among(logs, 1 << 20);
            assert!(each.batch_bytes_max * logs <= BATCH_BYTES_TOTAL);
            assert!(each.headers_max as u64 * logs <= HEADERS_TOTAL.max(HEADERS_MIN * logs));
        }
        assert_eq!(TailLimits::among(10_000, 300).batch_bytes_max, 300);
    }
}
