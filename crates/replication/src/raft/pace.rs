//! Holds back what feeds followers from the disk, so that it leaves some of the disk and the network to others.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};

/// How much may be read at once after a while of rest.
const BURST: Duration = Duration::from_millis(100);

/// A bound on bytes per second, shared by all groups of a data directory.
#[derive(Debug)]
pub(crate) struct Pace {
    bytes_per_second: u64,
    /// When what was read so far is paid for.
    paid_at: Mutex<Option<Instant>>,
    /// A bound for moves alone, which an operator has set while the broker runs.
    throttle: watch::Sender<Option<u64>>,
    throttle_paid_at: Mutex<Option<Instant>>,
}

impl Pace {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second,
            paid_at: Mutex::default(),
            throttle: watch::Sender::default(),
            throttle_paid_at: Mutex::default(),
        }
    }

    /// Bounds moves, in bytes per second, or takes that back. What waits under the old one goes on at once.
    pub(crate) fn set_throttle(&self, throttle: Option<u64>) {
        if *self.throttle.borrow() != throttle {
            *self.throttle_paid_at.lock() = None;
            self.throttle.send_replace(throttle);
        }
    }

    /// Waits until that much may be read.
    pub(crate) async fn take(&self, bytes: u64) {
        if let Some(until) = pay(&self.paid_at, bytes, self.bytes_per_second) {
            sleep_until(until).await;
        }
    }

    /// Waits until the throttle, if there is one, lets that much be sent to a replica that is moved here.
    pub(crate) async fn take_throttled(&self, bytes: u64) {
        let mut throttle = self.throttle.subscribe();
        let rate = *throttle.borrow();
        if let Some(until) = rate.and_then(|rate| pay(&self.throttle_paid_at, bytes, rate)) {
            let _ = timeout_at(until, throttle.changed()).await;
        }
    }
}

/// Adds bytes to what is paid for at a rate; returns when all is paid, unless it is by now.
fn pay(paid_at: &Mutex<Option<Instant>>, bytes: u64, bytes_per_second: u64) -> Option<Instant> {
    let (now, mut paid_at) = (Instant::now(), paid_at.lock());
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
        let pace = Pace::new(1 << 30);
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
        let pace = Pace::new(1_000);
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
