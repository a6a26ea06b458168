//! Bounds the producers that all partitions of a data directory remember together.
//!
//! Replicas must remember the same producers, so a replica cannot evict a producer just because its own memory is
//! short. Instead a leader proposes no batch of an unknown producer while its directory is at the limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{Gauge, gauge};
use parking_lot::Mutex;
use thiserror::Error;
use tokio::time::Instant;

/// Minimum interval between warnings.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// A new producer is refused, because the partitions of this broker remember too many.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error(
    "its producer is new to the partition, and the broker has reached its producers_max of {limit}, counted over all \
     partitions; retry when idle ones have expired, raise producers_max, or lower producer_expiry"
)]
pub struct TooManyProducers {
    /// [`ReplicationSettings::producers_max`](crate::ReplicationSettings::producers_max).
    pub limit: u64,
}

/// The sum of all [`ProducerShare`]s, and its limit.
pub(crate) struct ProducerBudget {
    remembered: AtomicU64,
    limit: u64,
    gauge: Gauge,
    warned_at: Mutex<Option<Instant>>,
}

impl ProducerBudget {
    pub(crate) fn new(limit: u64) -> Arc<Self> {
        gauge!("strandline_producers_max").set(limit as f64);
        Arc::new(Self {
            remembered: AtomicU64::new(0),
            limit,
            gauge: gauge!("strandline_producers"),
            warned_at: Mutex::default(),
        })
    }

    pub(crate) fn is_used_up(&self) -> bool {
        self.remembered.load(Ordering::Relaxed) >= self.limit
    }

    /// Builds the error and logs it, at most once per `WARN_INTERVAL`, because Kafka clients retry it without showing
    /// its message.
    pub(crate) fn refuse(&self) -> TooManyProducers {
        let limit = self.limit;
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|warned_at| warned_at.elapsed() >= WARN_INTERVAL) {
            *warned_at = Some(Instant::now());
            tracing::warn!(
                limit,
                "new idempotent producers are refused: raise producers_max, or lower producer_expiry"
            );
        }
        TooManyProducers { limit }
    }
}

/// The number of producers that one replica remembers. They count against the budget until this share is dropped.
pub(crate) struct ProducerShare {
    pub(crate) budget: Arc<ProducerBudget>,
    counted: AtomicU64,
}

impl ProducerShare {
    pub(crate) fn of(budget: Arc<ProducerBudget>) -> Self {
        Self {
            budget,
            counted: AtomicU64::new(0),
        }
    }

    /// Sets this replica's count. All cores read the sum for each batch, so the sum is written only when it changes.
    pub(crate) fn set(&self, producers: usize) {
        let now = producers as u64;
        let before = self.counted.swap(now, Ordering::Relaxed);
        if now != before {
            let change = now.wrapping_sub(before);
            self.budget.remembered.fetch_add(change, Ordering::Relaxed);
            self.budget.gauge.increment(now as f64 - before as f64);
        }
    }
}

impl Drop for ProducerShare {
    fn drop(&mut self) {
        self.set(0);
    }
}
