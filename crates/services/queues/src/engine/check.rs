//! The engine's invariants. Applying relies on them, so a snapshot that breaks one is refused.

use std::collections::BTreeMap;

use super::QueueEngine;
use super::index::QueueIndexes;
use crate::queue::{EngineQueue, WINDOW_DEAD_MAX};
use crate::step::UnfinishedWork;
use crate::{QueueFormatError, QueueNumber};

impl QueueEngine {
    /// Checks every invariant. It reads the whole state.
    pub fn check(&self) -> Result<(), QueueFormatError> {
        let position = &self.position;
        let records = position.batch.map_or(0, |batch| batch.records);
        require(
            position.log_start.max(position.batch_end) <= position.high_watermark
                && u64::from(records) <= position.batch_end,
            "the log start and the last batch lie below the high watermark",
        )?;
        let mut indexes = QueueIndexes::default();
        for (number, queue) in &self.queues {
            self.check_messages(queue)?;
            self.check_holders(*number, queue)?;
            indexes.add(*number, queue);
        }
        require(indexes == self.indexes, "the indexes match the queues")?;
        for dropped in &self.dropped {
            self.check_messages(dropped)?;
        }
        let lists = self.queues.values().filter(|queue| queue.window.is_none());
        let lists = lists.chain(&self.dropped);
        let messages = lists.flat_map(|queue| queue.runs().map(|run| run.ids()));
        require(
            self.records.matches(messages, position.unclaimed().start),
            "the live records are those of the lists' messages",
        )
    }

    fn check_messages(&self, queue: &EngineQueue) -> Result<(), QueueFormatError> {
        require(
            queue.ready.is_consistent()
                && queue.delayed.is_consistent()
                && queue.held.is_consistent()
                && queue.dead.is_consistent(),
            "a queue's runs match their priorities, timers and totals",
        )?;
        let mut ids: Vec<_> = queue.runs().map(|run| run.ids()).collect();
        ids.sort_by_key(|ids| ids.start);
        require(
            ids.is_sorted_by(|earlier, later| earlier.end <= later.start),
            "a message has one state",
        )?;
        let Some(window) = queue.window else {
            return Ok(());
        };
        let start = self.position.log_start;
        require(
            (start..=self.position.high_watermark).contains(&window.next)
                && ids.first().is_none_or(|ids| start <= ids.start)
                && ids.last().is_none_or(|ids| ids.end <= window.next)
                && queue.dead.count() <= WINDOW_DEAD_MAX,
            "a window lies within its log and its limit of dead messages",
        )
    }

    fn check_holders(
        &self,
        number: QueueNumber,
        queue: &EngineQueue,
    ) -> Result<(), QueueFormatError> {
        require(
            queue.sessions().all(|session| {
                let is_visited = self.visited.contains(&(session.replica, number));
                (self.session(session).is_some() && is_visited)
                    || (self.unfinished).contains(&(number, UnfinishedWork::Session(session)))
            }),
            "consumers and session leases belong to sessions that are open or being ended",
        )?;
        let mut held = BTreeMap::<_, u64>::new();
        for run in queue.held.iter() {
            if let Some(consumer) = queue.consumers.holder_of(&run.state) {
                *held.entry(consumer.key).or_default() += u64::from(run.count);
            }
        }
        let mut consumers = queue.consumers.all().iter();
        let holders = queue.held.iter().map(|run| run.state.holder);
        require(
            queue.consumers.is_consistent(holders)
                && consumers.all(|one| held.get(&one.key).copied().unwrap_or(0) == one.held.into()),
            "consumers match their line and their leases",
        )
    }
}

fn require(holds: bool, invariant: &'static str) -> Result<(), QueueFormatError> {
    let broken = QueueFormatError::Inconsistent { invariant };
    holds.then_some(()).ok_or(broken)
}
