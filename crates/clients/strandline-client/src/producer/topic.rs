//! A topic's cached metadata and the records that wait for it. Pure: no I/O; the caller supplies the time.

use std::collections::VecDeque;
use std::num::NonZeroU32;
use std::time::Duration;

use tokio::time::Instant;

use super::accumulator::AcceptedRecord;
use super::placement::StickyPartitioner;
use crate::call_error::CallError;

/// How long metadata is cached, and so how soon new partitions are used (Kafka's `metadata.max.age.ms`).
const AGE_MAX: Duration = Duration::from_secs(300);
/// Delay before a failed metadata request is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Topic metadata from a broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct TopicShape {
    pub(super) partitions: NonZeroU32,
    /// The topic's `max.message.bytes`, if known.
    pub(super) batch_bytes_max: Option<usize>,
}

/// A topic that records are sent to.
#[derive(Debug)]
pub(super) struct CachedTopic {
    /// `None` until the metadata is known.
    pub(super) placement: Option<StickyPartitioner>,
    /// Records that wait for the metadata, in order.
    pub(super) waiting: VecDeque<AcceptedRecord>,
    /// The error of the last metadata request.
    pub(super) last_error: Option<CallError>,
    is_being_asked: bool,
    /// When the cached metadata expires.
    fresh_until: Instant,
    first_turn: u32,
}

impl CachedTopic {
    /// `first_turn` selects the first partition for records without a key.
    pub(super) fn new(now: Instant, first_turn: u32) -> Self {
        Self {
            placement: None,
            waiting: VecDeque::new(),
            last_error: None,
            is_being_asked: false,
            fresh_until: now,
            first_turn,
        }
    }

    /// Marks a metadata request as pending and returns its delay; `None` if the cache is fresh or a request is already
    /// pending.
    pub(super) fn start_refresh(&mut self, now: Instant) -> Option<Duration> {
        if self.is_being_asked || self.fresh_until > now {
            return None;
        }
        self.is_being_asked = true;
        Some(match self.last_error {
            Some(_) => RETRY_DELAY,
            None => Duration::ZERO,
        })
    }

    /// Stores the metadata and returns the records that waited for it.
    pub(super) fn learn(
        &mut self,
        shape: TopicShape,
        batch_bytes: usize,
        now: Instant,
    ) -> VecDeque<AcceptedRecord> {
        let allowed = shape.batch_bytes_max.unwrap_or(usize::MAX);
        // Compression slightly enlarges incompressible data.
        let bytes_max = (allowed - allowed / 16).min(batch_bytes);
        self.placement = Some(match self.placement {
            Some(placement) => placement.updated(shape.partitions, bytes_max),
            None => StickyPartitioner::new(shape.partitions, bytes_max, self.first_turn),
        });
        self.last_error = None;
        self.is_being_asked = false;
        self.fresh_until = now + AGE_MAX;
        std::mem::take(&mut self.waiting)
    }

    /// Records a failed request. The cached metadata stays in use.
    pub(super) fn refresh_failed(&mut self, cause: CallError) {
        self.last_error = Some(cause);
        self.is_being_asked = false;
    }

    /// Expires the cache after a response that contradicts it.
    pub(super) fn invalidate(&mut self, now: Instant) {
        self.fresh_until = now;
    }

    /// Pops the first record if it is past its deadline.
    pub(super) fn pop_expired(&mut self, now: Instant) -> Option<AcceptedRecord> {
        self.waiting.pop_front_if(|first| first.deadline <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHAPE: TopicShape = TopicShape {
        partitions: NonZeroU32::MIN,
        batch_bytes_max: Some(1600),
    };

    #[test]
    fn metadata_is_requested_once_and_again_when_expired_or_invalidated() {
        let now = Instant::now();
        let mut topic = CachedTopic::new(now, 0);
        assert_eq!(topic.start_refresh(now), Some(Duration::ZERO));
        assert_eq!(topic.start_refresh(now), None);
        topic.learn(SHAPE, 5000, now);
        assert_eq!(topic.start_refresh(now + AGE_MAX / 2), None);
        assert_eq!(topic.start_refresh(now + AGE_MAX), Some(Duration::ZERO));
        topic.learn(SHAPE, 5000, now + AGE_MAX);
        topic.invalidate(now + AGE_MAX);
        assert_eq!(topic.start_refresh(now + AGE_MAX), Some(Duration::ZERO));
    }

    #[test]
    fn a_failed_request_delays_the_retry_and_keeps_the_cache() {
        let now = Instant::now();
        let mut topic = CachedTopic::new(now, 0);
        topic.learn(SHAPE, 5000, now);
        topic.invalidate(now);
        topic.start_refresh(now);
        topic.refresh_failed(CallError::Unreachable {
            address: "127.0.0.1:1".to_owned(),
            cause: "connection refused".to_owned(),
        });
        assert_eq!(topic.start_refresh(now), Some(RETRY_DELAY));
        assert!(topic.placement.is_some());
    }

    #[test]
    fn a_batch_is_as_large_as_the_topic_and_the_producer_allow_and_a_grown_topic_is_used() {
        let now = Instant::now();
        let mut topic = CachedTopic::new(now, 1);
        topic.learn(SHAPE, 5000, now);
        let grown = TopicShape {
            partitions: NonZeroU32::new(2).unwrap(),
            batch_bytes_max: Some(9000),
        };
        assert_eq!(topic.placement.unwrap().batch_bytes_max, 1500);
        topic.learn(grown, 5000, now);
        let placement = topic.placement.unwrap();
        assert_eq!(placement.batch_bytes_max, 5000);
        assert_eq!(placement.sticky().get(), 1);
    }
}
