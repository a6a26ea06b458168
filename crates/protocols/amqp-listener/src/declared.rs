//! What a connection remembers of the queues that it has declared.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use queue_service::{QueueDefinition, QueueNumber, QueuePath, Topology};

#[derive(Default)]
pub(crate) struct DeclaredQueues {
    /// The `x-consumer-timeout` of redeclarations that differ from their queue in it.
    pub(crate) timeouts: BTreeMap<QueueNumber, Duration>,
    /// The exclusive queues that the client must be able to rely on.
    exclusive: BTreeMap<QueueNumber, Arc<QueueDefinition>>,
}

impl DeclaredQueues {
    /// Watches a queue if it is an exclusive list.
    pub(crate) fn watch(&mut self, queue: &Arc<QueueDefinition>) {
        if queue.declared.owner.is_some() && queue.topic().is_none() {
            self.exclusive.insert(queue.number, queue.clone());
        }
    }

    /// For a queue whose deletion the client expects. Returns whether it was watched.
    pub(crate) fn unwatch(&mut self, queue: &QueueDefinition) -> bool {
        self.exclusive.remove(&queue.number).is_some()
    }

    /// Forgets deleted queues. Returns an exclusive one that the other brokers have deleted because this one was silent.
    pub(crate) fn follow(&mut self, known: &Topology) -> Option<QueuePath> {
        (self.timeouts).retain(|number, _| !known.was_deleted(*number));
        let mut lost = None;
        self.exclusive.retain(|number, queue| {
            match known.queue_by_number(*number) {
                Some(current) => queue.clone_from(current),
                None if queue.settings.unused_after.is_some() => return false,
                None => lost = lost.take().or_else(|| Some(queue.path().clone())),
            }
            true
        });
        lost
    }
}
