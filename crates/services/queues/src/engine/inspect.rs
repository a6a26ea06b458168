//! The queries that show a queue's messages and consumers to an operator.

use super::QueueEngine;
use super::read::limited;
use crate::message::QueuedMessage;
use crate::runs::{ALL_IDS, StateRun};
use crate::{
    ConsumerLoad, ConsumerNumber, LivingState, LocatedRun, MessageFacts, PeekPosition, QueueNumber,
    QueueSessionId,
};

impl QueueEngine {
    /// At most `most` messages in one state, from a position on: ready ones in delivery order, others by id.
    pub fn peek(
        &self,
        queue: QueueNumber,
        state: LivingState,
        from: PeekPosition,
        most: u32,
    ) -> Option<Vec<(LocatedRun, MessageFacts)>> {
        let queue = self.queues.get(&queue)?;
        let facts = |message: QueuedMessage, until| MessageFacts {
            priority: message.priority,
            failures: message.failures,
            until,
        };
        let ids = from.id.0..ALL_IDS.end;
        let runs: Box<dyn Iterator<Item = _>> = match state {
            LivingState::Ready => {
                let unread = queue.unread(self.position.high_watermark);
                let unread = unread.start.max(ids.start)..unread.end;
                let unread = StateRun::new(unread, QueuedMessage::default());
                let ready = queue.ready.iter_from(from).chain([unread]);
                Box::new(ready.map(|run| run.with(facts(run.state, None))))
            }
            LivingState::Delayed => Box::new(
                queue
                    .delayed
                    .within(ids)
                    .map(|run| run.with(facts(run.state.message, Some(run.state.due)))),
            ),
            LivingState::Held => Box::new(
                queue
                    .held
                    .within(ids)
                    .map(|run| run.with(facts(run.state.message, run.state.until))),
            ),
        };
        let located = |run: StateRun<_>| {
            self.records_of(queue, run.ids())
                .map(move |it| (it, run.state))
        };
        Some(limited(runs, most).flat_map(located).collect())
    }

    /// `None` if the consumer is not attached.
    pub fn consumer_load(
        &self,
        queue: QueueNumber,
        consumer: (QueueSessionId, ConsumerNumber),
    ) -> Option<ConsumerLoad> {
        let consumers = &self.queues.get(&queue)?.consumers;
        let consumer = consumers.all().get(consumer)?;
        Some(ConsumerLoad {
            held: consumer.held,
            is_active: consumers.is_active(&consumer),
        })
    }

    /// Grows by one with each new message. Its start differs between replicas.
    pub fn arrivals(&self, queue: QueueNumber) -> Option<u64> {
        let queue = self.queues.get(&queue)?;
        let end = queue.window.map(|_| self.position.high_watermark);
        Some(end.unwrap_or(queue.enqueued))
    }
}
