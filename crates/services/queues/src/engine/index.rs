//! The sets of queues that need attention, so that no command or query scans all queues. They are not stored.

use imbl::OrdSet;
use model::Timestamp;

use crate::queue::EngineQueue;
use crate::{DeadLetterPolicy, QueueNumber};

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct QueueIndexes {
    /// Each queue's next timer.
    pub(super) timers: OrdSet<(Timestamp, QueueNumber)>,
    pub(super) windows: OrdSet<QueueNumber>,
    /// The queues that have dead letters to forward.
    pub(super) forwarding: OrdSet<QueueNumber>,
    pub(super) unused: OrdSet<QueueNumber>,
    /// The messages of the lists that forward their dead letters.
    pub(super) forwardable: u64,
    /// The held messages of all queues.
    pub(super) held: u64,
}

/// A queue's entries in the indexes. The default is none.
#[derive(Clone, Copy, Default)]
pub(super) struct QueueMarks {
    timer: Option<Timestamp>,
    is_window: bool,
    is_forwarding: bool,
    is_unused: bool,
    forwardable: u64,
    held: u64,
}

impl QueueMarks {
    pub(super) fn of(queue: &EngineQueue) -> Self {
        let forwards = queue.settings.dead_letters == DeadLetterPolicy::Forward;
        Self {
            timer: queue.next_timer(),
            is_window: queue.window.is_some(),
            is_forwarding: forwards && queue.dead.count() > 0,
            forwardable: match forwards && queue.window.is_none() {
                true => queue.list_length() + queue.held.count() + queue.dead.count(),
                false => 0,
            },
            is_unused: queue.is_unused,
            held: queue.held.count(),
        }
    }
}

impl QueueIndexes {
    pub(super) fn add(&mut self, number: QueueNumber, queue: &EngineQueue) {
        self.update(number, QueueMarks::default(), QueueMarks::of(queue));
    }

    pub(super) fn update(&mut self, number: QueueNumber, old: QueueMarks, new: QueueMarks) {
        self.forwardable =
            (self.forwardable.wrapping_sub(old.forwardable)).wrapping_add(new.forwardable);
        self.held = self.held.wrapping_sub(old.held).wrapping_add(new.held);
        if old.timer != new.timer {
            if let Some(at) = old.timer {
                self.timers.remove(&(at, number));
            }
            self.timers.extend(new.timer.map(|at| (at, number)));
        }
        for (set, was_member, is_member) in [
            (&mut self.windows, old.is_window, new.is_window),
            (&mut self.forwarding, old.is_forwarding, new.is_forwarding),
            (&mut self.unused, old.is_unused, new.is_unused),
        ] {
            if is_member && !was_member {
                set.insert(number);
            } else if was_member && !is_member {
                set.remove(&number);
            }
        }
    }
}
