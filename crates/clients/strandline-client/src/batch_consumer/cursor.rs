//! Read position and retry state of one subscribed partition.

use std::time::Duration;

use model::Offset;
use tokio::time::Instant;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct PartitionCursor {
    /// The offset to read next.
    pub(super) position: Offset,
    /// The last reported address of the leader, or of a nearer replica.
    pub(super) leader: Option<String>,
    /// Whether a stream carries the partition.
    pub(super) is_read: bool,
    /// Whether its broker has forwarded the last read.
    pub(super) is_relayed: bool,
    /// Earliest time of the next request.
    pub(super) not_before: Instant,
    backoff: Duration,
    /// When reading first failed.
    since: Option<Instant>,
}

impl PartitionCursor {
    pub(super) fn new(position: Offset) -> Self {
        Self {
            position,
            leader: None,
            is_read: false,
            is_relayed: false,
            not_before: Instant::now(),
            backoff: BACKOFF_MIN,
            since: None,
        }
    }

    /// Like `new`, but delays the first request.
    pub(super) fn delayed(position: Offset, after: Duration) -> Self {
        Self {
            not_before: Instant::now() + after,
            ..Self::new(position)
        }
    }

    /// Clears the failure and resets the backoff.
    pub(super) fn mark_healthy(&mut self) {
        self.since = None;
        self.backoff = BACKOFF_MIN;
    }

    /// Schedules a retry after the backoff. Returns when reading first failed.
    pub(super) fn record_failure(&mut self, leader: Option<String>) -> Instant {
        let now = Instant::now();
        self.is_read = false;
        self.leader = leader;
        self.not_before = now + self.backoff;
        self.backoff = (self.backoff * 2).min(BACKOFF_MAX);
        *self.since.get_or_insert(now)
    }

    /// Makes the partition due at once on another stream.
    pub(super) fn mark_due(&mut self) {
        self.is_read = false;
        self.not_before = Instant::now();
    }

    pub(super) fn is_failing(&self) -> bool {
        self.since.is_some()
    }
}
