//! Rate-limits follower catch-up from disk, leaving disk and network bandwidth for other work.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Burst allowance after an idle period.
const BURST: Duration = Duration::from_millis(100);

/// A bound on bytes per second, shared by all groups of a data directory.
#[derive(Debug)]
pub(crate) struct CatchUpLimiter {
    bytes_per_second: u64,
    /// The time at which the bytes read so far are paid off at the configured rate.
    paid_at: Mutex<Option<Instant>>,
    /// An additional limit for replica moves, set by an operator at runtime.
    throttle: watch::Sender<Option<u64>>,
    throttle_paid_at: Mutex<Option<Instant>>,
}

impl CatchUpLimiter {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second,
            paid_at: Mutex::default(),
            throttle: watch::Sender::default(),
            throttle_paid_at: Mutex::default(),
        }
    }

    /// Sets or clears the move throttle, in bytes per second. A change releases current waiters.
    pub(crate) fn set_throttle(&self, throttle: Option<u64>) {
        if *self.throttle.borrow() != throttle {
            *self.throttle_paid_at.lock() = None;
            self.throttle.send_replace(throttle);
        }
    }

    /// Waits until `bytes` may be read.
    pub(crate) async fn take(&self, bytes: u64) {
        if let Some(until) = pay(&self.paid_at, bytes, self.bytes_per_second) {
            sleep_until(until).await;
        }
    }

    /// Waits until the throttle, if set, allows `bytes` for a replica move.
    pub(crate) async fn take_throttled(&self, bytes: u64) {
        let mut throttle = self.throttle.subscribe();
        let rate = *throttle.borrow();
        if let Some(until) = rate.and_then(|rate| pay(&self.throttle_paid_at, bytes, rate)) {
            let _ = timeout_at(until, throttle.changed()).await;
        }
    }
}

/// Charges `bytes` against the rate. Returns the time to wait for, if it is in the future.
fn pay(paid_at: &Mutex<Option<Instant>>, bytes: u64, bytes_per_second: u64) -> Option<Instant> {
    let now = Instant::now();
    let mut paid_at = paid_at.lock();
    let cost = Duration::from_secs_f64(bytes as f64 / bytes_per_second.max(1) as f64);
    let from = paid_at
        .unwrap_or(now)
        .max(now.checked_sub(BURST).unwrap_or(now));
    Some(*paid_at.insert(from + cost)).filter(|until| *until > now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_throttle_holds_until_it_is_taken_back() {
        let pace = CatchUpLimiter::new(1 << 30);
        pace.set_throttle(Some(10));
        let start = Instant::now();
        tokio::join!(pace.take_throttled(1_000), async {
            pace.take(1_000).await;
            assert!(start.elapsed() < BURST, "it holds for moves alone");
            tokio::time::sleep(Duration::from_secs(50)).await;
            pace.set_throttle(None);
        });
        assert_eq!(start.elapsed().as_secs(), 50);
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_passes_and_what_follows_is_held_back() {
        let pace = CatchUpLimiter::new(1_000);
        let start = Instant::now();
        pace.take(100).await;
        let burst = start.elapsed();
        assert!(burst <= BURST, "{burst:?}");
        for _ in 0..10 {
            pace.take(100).await;
        }
        let all = start.elapsed();
        assert!(all >= Duration::from_millis(900), "{all:?}");
        assert!(all <= Duration::from_millis(1_200), "{all:?}");
    }
}
