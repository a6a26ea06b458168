//! Reports evictions of idempotent producers, whose retries may then be written twice.

use std::path::Path;
use std::time::Duration;

use metrics::{Counter, counter};
use tokio::time::Instant;

use crate::producers::PRODUCERS_MAX;

/// Minimum interval between warnings per partition.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct EvictionReporter {
    producers: Counter,
    warned_at: Option<Instant>,
}

impl EvictionReporter {
    pub(super) fn new() -> Self {
        Self {
            producers: counter!("strandline_producers_forgotten_total"),
            warned_at: None,
        }
    }

    pub(super) fn record(&mut self, producers: usize, log: &Path) {
        if producers == 0 {
            return;
        }
        self.producers.increment(producers as u64);
        if self
            .warned_at
            .is_none_or(|warned_at| warned_at.elapsed() >= WARN_INTERVAL)
        {
            self.warned_at = Some(Instant::now());
            tracing::warn!(log = %log.display(), producers, limit = PRODUCERS_MAX, "idempotent producers evicted at the limit: their retried batches may be written twice");
        }
    }
}
