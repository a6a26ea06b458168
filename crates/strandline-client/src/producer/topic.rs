//! What is known of a topic, and the records that wait until it is. Pure: no I/O; the time is given.

use std::collections::VecDeque;
use std::num::NonZeroU32;
use std::time::Duration;

use tokio::time::Instant;

use super::accumulator::AcceptedRecord;
use super::placement::Placement;
use crate::call_error::CallError;

/// How long it is believed that a topic is as it was: a growing one is noticed then (Kafka's `metadata.max.age.ms`).
const AGE_MAX: Duration = Duration::from_secs(300);
/// How soon a broker is asked again that could not tell.
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// How a topic is, as a broker says.
#[derive(Clone, Copy, Debug)]
pub(super) struct TopicShape {
    pub(super) partitions: NonZeroU32,
    /// Its `max.message.bytes`; `None` where that is not known.
    pub(super) batch_bytes_max: Option<usize>,
}

/// A topic that records are sent to.
#[derive(Debug)]
pub(super) struct Topic {
    /// `None` until its shape is known.
    pub(super) placement: Option<Placement>,
    /// For want of a placement. In order.
    pub(super) waiting: VecDeque<AcceptedRecord>,
    /// Why its shape is not known.
    pub(super) setback: Option<CallError>,
    is_being_asked: bool,
    /// Until when what is known is believed.
    fresh_until: Instant,
    first_turn: u32,
}

impl Topic {
    /// `first_turn` chooses where records without a key begin.
    pub(super) fn new(now: Instant, first_turn: u32) -> Self {
        Self {
            placement: None,
            waiting: VecDeque::new(),
            setback: None,
            is_being_asked: false,
            fresh_until: now,
            first_turn,
        }
    }

    /// How soon a broker is to be asked; `None` where none is. Says so once: until there is an answer, it is being asked.
    pub(super) fn ask(&mut self, now: Instant) -> Option<Duration> {
        if self.is_being_asked || self.fresh_until > now {
            return None;
        }
        self.is_being_asked = true;
        Some(match self.setback {
            Some(_) => ASK_AGAIN,
            None => Duration::ZERO,
        })
    }

    /// Takes in its shape; returns the records that have waited for it.
    pub(super) fn learn(
        &mut self,
        shape: TopicShape,
        batch_bytes: usize,
        now: Instant,
    ) -> VecDeque<AcceptedRecord> {
        let allowed = shape.batch_bytes_max.unwrap_or(usize::MAX);
        // What cannot be compressed grows a little when that is tried.
        let bytes_max = (allowed - allowed / 16).min(batch_bytes);
        self.placement = Some(match self.placement {
            Some(placement) => placement.updated(shape.partitions, bytes_max),
            None => Placement::new(shape.partitions, bytes_max, self.first_turn),
        });
        self.setback = None;
        self.is_being_asked = false;
        self.fresh_until = now + AGE_MAX;
        std::mem::take(&mut self.waiting)
    }

    /// There was no answer. What was known is believed until there is one.
    pub(super) fn miss(&mut self, cause: CallError) {
        self.setback = Some(cause);
        self.is_being_asked = false;
    }

    /// A broker has said something that does not fit what is known.
    pub(super) fn doubt(&mut self, now: Instant) {
        self.fresh_until = now;
    }

    /// Takes out a record whose time has come.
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
    fn a_topic_is_asked_about_once_then_when_what_is_known_is_old_or_in_doubt() {
        let now = Instant::now();
        let mut topic = Topic::new(now, 0);
        assert_eq!(topic.ask(now), Some(Duration::ZERO));
        assert_eq!(topic.ask(now), None);
        topic.learn(SHAPE, 5000, now);
        assert_eq!(topic.ask(now + AGE_MAX / 2), None);
        assert_eq!(topic.ask(now + AGE_MAX), Some(Duration::ZERO));
        topic.learn(SHAPE, 5000, now + AGE_MAX);
        topic.doubt(now + AGE_MAX);
        assert_eq!(topic.ask(now + AGE_MAX), Some(Duration::ZERO));
    }

    #[test]
    fn after_a_setback_a_broker_is_not_asked_at_once_and_what_was_known_still_holds() {
        let now = Instant::now();
        let mut topic = Topic::new(now, 0);
        topic.learn(SHAPE, 5000, now);
        topic.doubt(now);
        topic.ask(now);
        topic.miss(CallError::Unreachable {
            address: "127.0.0.1:1".to_owned(),
            cause: "connection refused".to_owned(),
        });
        assert_eq!(topic.ask(now), Some(ASK_AGAIN));
        assert!(topic.placement.is_some());
    }

    #[test]
    fn a_batch_is_as_large_as_the_topic_and_the_producer_allow_and_a_grown_topic_is_used() {
        let now = Instant::now();
        let mut topic = Topic::new(now, 1);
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
