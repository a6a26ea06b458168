//! Histograms that update their buckets when recording: atomic additions, no allocation, no later aggregation.

use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use metrics::HistogramFn;

use crate::metric_text::write_series;

/// Upper bounds of all histograms, in seconds: from a write to the page cache to a stalled disk.
const BOUNDS: [f64; 17] = [
    0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5,
    1.0, 2.5, 5.0, 10.0,
];

/// Nanoseconds per second.
const NANOSECONDS: f64 = 1e9;

/// Threads record in different shards: a shared cache line would move between cores with every batch.
const SHARDS: usize = 8;

static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static SHARD: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARDS;
}

/// One series of a histogram.
#[derive(Default)]
pub(super) struct Buckets([BucketShard; SHARDS]);

/// Non-cumulative count per bucket, and the sum.
#[derive(Default)]
#[repr(align(64))]
struct BucketShard {
    counts: [AtomicU64; BOUNDS.len() + 1],
    nanoseconds: AtomicU64,
}

impl HistogramFn for Buckets {
    fn record(&self, seconds: f64) {
        let bucket = BOUNDS.partition_point(|bound| *bound < seconds);
        let shard = &self.0[SHARD.with(|shard| *shard)];
        if let Some(count) = shard.counts.get(bucket) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        let nanoseconds = (seconds * NANOSECONDS) as u64;
        shard.nanoseconds.fetch_add(nanoseconds, Ordering::Relaxed);
    }
}

impl Buckets {
    fn sum(&self, of: impl Fn(&BucketShard) -> &AtomicU64) -> u64 {
        let values = self.0.iter().map(|shard| of(shard).load(Ordering::Relaxed));
        values.fold(0, u64::wrapping_add)
    }

    /// Writes the cumulative buckets, the sum and the count.
    pub(super) fn render(&self, text: &mut String, name: &str, labels: &str) {
        let mut total = 0;
        let bounds = BOUNDS.iter().map(f64::to_string);
        let bounds = bounds.chain(["+Inf".to_owned()]);
        let comma = if labels.is_empty() { "" } else { "," };
        for (bucket, bound) in bounds.enumerate() {
            total += self.sum(|shard| &shard.counts[bucket]);
            let _ = writeln!(
                text,
                "{name}_bucket{{{labels}{comma}le=\"{bound}\"}} {total}"
            );
        }
        let seconds = self.sum(|shard| &shard.nanoseconds) as f64 / NANOSECONDS;
        write_series(text, &format!("{name}_sum"), labels, seconds);
        write_series(text, &format!("{name}_count"), labels, total);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_counted_below_their_bounds() {
        let buckets = Buckets::default();
        for seconds in [0.000_01, 0.001, 0.001_1, 0.5, 99.0] {
            buckets.record(seconds);
        }
        let mut text = String::new();
        buckets.render(&mut text, "took_seconds", "rpc=\"Fetch\"");
        for line in [
            "took_seconds_bucket{rpc=\"Fetch\",le=\"0.00005\"} 1",
            "took_seconds_bucket{rpc=\"Fetch\",le=\"0.0005\"} 1",
            "took_seconds_bucket{rpc=\"Fetch\",le=\"0.001\"} 2",
            "took_seconds_bucket{rpc=\"Fetch\",le=\"0.0025\"} 3",
            "took_seconds_bucket{rpc=\"Fetch\",le=\"0.5\"} 4",
            "took_seconds_bucket{rpc=\"Fetch\",le=\"10\"} 4",
            "took_seconds_bucket{rpc=\"Fetch\",le=\"+Inf\"} 5",
            "took_seconds_sum{rpc=\"Fetch\"} 99.50211",
            "took_seconds_count{rpc=\"Fetch\"} 5",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} in {text}");
        }
    }
}
