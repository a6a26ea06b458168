//! The moments at which all leaders of a broker send their heartbeats, so that they share one wake-up, and one message
//! to each peer.

use std::time::Duration;

use tokio::time::Instant;

#[derive(Clone, Copy)]
pub(crate) struct BeatGrid {
    start: Instant,
    interval: Duration,
}

impl BeatGrid {
    pub(crate) fn new(interval: Duration) -> Self {
        Self {
            start: Instant::now(),
            interval,
        }
    }

    /// The last grid point within `pause` from now, or the next grid point if there is none.
    pub(crate) fn within(self, pause: Duration) -> Instant {
        let end = Instant::now() + pause.max(self.interval);
        let excess = (end - self.start).as_nanos() % self.interval.as_nanos().max(1);
        end - Duration::from_nanos(excess as u64)
    }
}
