//! What the messages of an engine take, and will take.

use super::QueueEngine;
use crate::queue::EngineQueue;

impl QueueEngine {
    /// The messages of all lists, held and dead ones included. Takes constant time.
    pub fn list_messages(&self) -> u64 {
        self.records.live().weight()
    }

    /// How many of them would be forwarded as dead letters. Takes constant time.
    pub fn forwardable_messages(&self) -> u64 {
        self.indexes.forwardable
    }

    /// Whether a purge, a deletion or a paced command has left work that only ticks do.
    pub fn has_unfinished(&self) -> bool {
        !self.dropped.is_empty() || !self.unfinished.is_empty()
    }

    /// The bytes of memory that its messages take. Takes one step per queue and per page.
    pub fn message_memory(&self) -> u64 {
        let of_queue = |queue: &EngineQueue| {
            queue.ready.memory()
                + queue.delayed.memory()
                + queue.held.memory()
                + queue.dead.memory()
        };
        let queues = self.queues.values().chain(&self.dropped);
        (queues.map(|queue| of_queue(queue)).sum::<usize>() + self.records.memory()) as u64
    }
}
