//! Record quota and rate limit of a benchmark.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

/// The records and time remaining, shared by all streams.
#[derive(Clone, Debug)]
pub(super) struct Quota {
    records: Rc<Cell<u64>>,
    used_up: Rc<Notify>,
    until: Option<Instant>,
}

impl Quota {
    pub(super) fn new(records: Option<u64>, duration: Option<Duration>) -> Self {
        Self {
            records: Rc::new(Cell::new(records.unwrap_or(u64::MAX))),
            used_up: Rc::default(),
            until: duration.map(|duration| Instant::now() + duration),
        }
    }

    /// Takes up to `records` from the quota; 0 once it is exhausted.
    pub(super) fn take(&self, records: u64) -> u64 {
        if self.until.is_some_and(|until| Instant::now() >= until) {
            return 0;
        }
        let left = self.records.get();
        let taken = left.min(records);
        self.records.set(left - taken);
        if self.is_used_up() {
            self.used_up.notify_waiters();
        }
        taken
    }

    /// Exhausts the quota.
    pub(super) fn end(&self) {
        self.records.set(0);
    }

    pub(super) fn is_used_up(&self) -> bool {
        self.records.get() == 0
    }

    /// Waits until no record is left. All streams run on one thread, so the notification cannot be missed.
    pub(super) async fn used_up(&self) {
        if !self.is_used_up() {
            self.used_up.notified().await;
        }
    }

    /// The deadline, if any.
    pub(super) fn until(&self) -> Option<Instant> {
        self.until
    }
}

/// The send schedule of one stream. Latency counts from the scheduled time, so a stalled broker cannot hide the delay
/// of later batches (coordinated omission).
#[derive(Debug)]
pub(super) struct SendSchedule {
    next: Instant,
    interval: Duration,
    /// When the stream last woke from waiting for its schedule.
    woke: Instant,
}

impl SendSchedule {
    /// One of `streams` that together send `rate` records a second, in batches of `records`.
    pub(super) fn new(rate: u64, records: u32, stream: u32, streams: u32) -> Self {
        let interval =
            Duration::from_secs_f64(f64::from(records) * f64::from(streams) / rate.max(1) as f64);
        // Stagger the streams.
        let next = Instant::now() + interval.mul_f64(f64::from(stream) / f64::from(streams.max(1)));
        Self {
            next,
            interval,
            woke: next,
        }
    }

    /// When the next batch is due.
    pub(super) fn due(&self) -> Instant {
        self.next
    }

    /// Notes the end of a wait for the schedule. The timer ends it up to a millisecond late, which is not the broker's
    /// latency.
    pub(super) fn note_waking(&mut self, now: Instant) {
        self.woke = now;
    }

    /// Moves on to the next batch, and returns the time from which this batch's latency counts.
    pub(super) fn advance(&mut self) -> Instant {
        let start = self.next.max(self.woke);
        self.next += self.interval;
        start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_shared_and_never_overdrawn() {
        let quota = Quota::new(Some(5), None);
        let other = quota.clone();
        assert_eq!((quota.take(3), other.take(3), quota.take(3)), (3, 2, 0));
        assert_eq!(Quota::new(None, Some(Duration::ZERO)).take(1), 0);
    }

    #[test]
    fn batches_are_due_at_the_rate_whatever_becomes_of_them() {
        let mut pace = SendSchedule::new(1000, 10, 0, 2);
        let first = pace.due();
        pace.advance();
        pace.advance();
        assert_eq!(pace.due() - first, Duration::from_millis(40));
    }

    #[test]
    fn a_late_timer_adds_no_latency_and_does_not_shift_the_schedule() {
        let mut pace = SendSchedule::new(2000, 1, 0, 1);
        let first = pace.due();
        pace.note_waking(first + Duration::from_micros(900));
        let starts = [(); 3].map(|()| (pace.advance() - first).as_micros());
        assert_eq!(starts, [900, 900, 1000]);
    }
}
