//! The engine's queries. They answer for the engine's time, which is that of the last command.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use model::{Offset, ReplicaId, Timestamp};

use super::QueueEngine;
use crate::queue::EngineQueue;
use crate::records::RecordShift;
use crate::runs::{ALL_IDS, RunMap, StateRun};
use crate::{
    ConsumerNumber, DeadRun, DropCounts, IdleQueue, LeaseRun, LeaseTerm, LocatedRun, MessageId,
    QueueCounts, QueueNumber, QueueSessionId, SessionEvent,
};

impl QueueEngine {
    /// The next offset that a list takes from its intake.
    pub fn intake_mark(&self, queue: QueueNumber) -> Offset {
        self.queues
            .get(&queue)
            .map_or(Offset::ZERO, |it| it.intake_mark)
    }

    /// The latest time of any command.
    pub fn now(&self) -> Timestamp {
        self.position.now
    }

    /// When a `Tick` would next change something. It can be in the past.
    pub fn next_timer(&self) -> Option<Timestamp> {
        let timer = self.indexes.timers.get_min().map(|(at, _)| *at);
        let at_once = self.has_unfinished().then_some(self.now());
        timer.into_iter().chain(at_once).min()
    }

    /// A replica's latest session, and whether it is open.
    pub fn latest_session(&self, replica: ReplicaId) -> Option<(QueueSessionId, bool)> {
        let session = self.sessions.get(&replica)?;
        Some((session.id, session.is_open))
    }

    /// The queues whose time until they expire is running.
    pub fn idle_queues(&self) -> Vec<IdleQueue> {
        let idle = self.indexes.timers.iter().filter_map(|&(_, number)| {
            let queue = self.queues.get(&number)?;
            Some(IdleQueue {
                number,
                unused_after: queue.unused_at().and(queue.settings.unused_after)?,
                is_auto_delete: queue.settings.is_auto_delete,
            })
        });
        idle.collect()
    }

    /// Whether a queue has a consumer whose leases outlive its session.
    pub fn has_timed_consumer(&self, queue: QueueNumber) -> bool {
        let mut consumers =
            (self.queues.get(&queue).into_iter()).flat_map(|queue| queue.consumers.all().iter());
        consumers.any(|it| it.terms.lease != LeaseTerm::Session)
    }

    /// The sessions with a consumer that is handed messages under leases of at most this length. Takes one step per queue
    /// and consumer.
    pub fn sessions_with_leases_up_to(&self, most: Duration) -> BTreeSet<QueueSessionId> {
        let consumers = (self.queues.values()).flat_map(|queue| queue.consumers.all().iter());
        consumers
            .filter(|it| !it.terms.is_pulling)
            .filter(|it| matches!(it.terms.lease, LeaseTerm::Timed(lease) if lease <= most))
            .map(|it| it.key.0)
            .collect()
    }

    /// The queues that have dropped messages, ascending.
    pub fn drops(&self) -> impl Iterator<Item = (QueueNumber, DropCounts)> + '_ {
        self.drops.iter().map(|(number, counts)| (*number, *counts))
    }

    /// How many of `wanted` messages one take should get, by [`QueueSettings::take_size`](crate::QueueSettings::take_size).
    pub fn take_size(&self, queue: QueueNumber, wanted: u32) -> u32 {
        let Some(queue) = self.queues.get(&queue) else {
            return wanted;
        };
        let ready = queue.ready.levels().rev().flat_map(RunMap::iter);
        let runs = ready.map(|run| (run.count, run.state.failures));
        queue.settings.take_size(wanted, runs)
    }

    /// The id after the first `runs` runs of dead messages from `from` on. `None` if no others follow.
    pub fn after_dead_runs(
        &self,
        queue: QueueNumber,
        from: MessageId,
        runs: u32,
    ) -> Option<MessageId> {
        let mut dead = self.queues.get(&queue)?.dead.within(from.0..ALL_IDS.end);
        let last = dead.nth(runs.saturating_sub(1) as usize)?;
        dead.next().map(|_| MessageId(last.end()))
    }

    /// The open sessions.
    pub fn sessions(&self) -> Vec<QueueSessionId> {
        let open = self.sessions.values().filter(|session| session.is_open);
        open.map(|session| session.id).collect()
    }

    /// Whether the session is open, and has had this round and this event. A log that lost entries may lack them.
    pub fn has_reached(&self, session: QueueSessionId, round: u64, event: u64) -> bool {
        let session = self.session(session);
        session.is_some_and(|session| session.sequence >= round && session.last_event() >= event)
    }

    /// At most `most` events from number `after + 1` on, or `None` if the session is not open. The list is empty if the
    /// session has already reported that event as seen.
    pub fn events(
        &self,
        session: QueueSessionId,
        after: u64,
        most: usize,
    ) -> Option<Vec<SessionEvent>> {
        Some(self.session(session)?.events(after, most))
    }

    /// The records of those messages that are still held under the lease's claim, by ascending id.
    pub fn locate(&self, queue: QueueNumber, lease: &LeaseRun) -> Vec<LocatedRun> {
        let mut located: Vec<LocatedRun> = Vec::new();
        let Some(queue) = self.queues.get(&queue) else {
            return located;
        };
        let held = queue.claimed(lease.messages.ids(), lease.claim, self.now());
        for run in held.flat_map(|run| self.records_of(queue, run.ids())) {
            let last = located.last_mut();
            let last =
                last.filter(|last| last.offset.plus(last.messages.count.into()) == run.offset);
            if !last.is_some_and(|last| last.messages.try_join(run.messages)) {
                located.push(run);
            }
        }
        located
    }

    /// When the first timed lease ends among the messages that are still held under the lease's claim.
    pub fn lease_end(&self, queue: QueueNumber, lease: &LeaseRun) -> Option<Timestamp> {
        let queue = self.queues.get(&queue)?;
        let held = queue.claimed(lease.messages.ids(), lease.claim, self.now());
        held.filter_map(|run| run.state.until).min()
    }

    /// How many messages a `Take` by this consumer, or by a request, would get. `None` if it would be refused.
    pub fn takeable(
        &self,
        queue: QueueNumber,
        by: Option<(QueueSessionId, ConsumerNumber)>,
    ) -> Option<u64> {
        let queue = self.queues.get(&queue).filter(|queue| !queue.is_unused)?;
        let available = queue.available(self.position.high_watermark);
        let Some(key) = by else {
            return Some(available);
        };
        let consumer = queue.consumers.all().get(key)?;
        Some(available.min(queue.consumers.credit_of(&consumer).into()))
    }

    /// The queue's counts, or `None` if it is not configured in this log.
    pub fn counts(&self, queue: QueueNumber) -> Option<QueueCounts> {
        let dropped = self.drops.get(&queue).copied().unwrap_or_default();
        let queue = self.queues.get(&queue)?;
        Some(queue.counts(self.now(), self.position.high_watermark, dropped))
    }

    /// Each queue and the revision of its settings, ascending.
    pub fn queues(&self) -> impl Iterator<Item = (QueueNumber, u64)> + '_ {
        let queues = self.queues.iter();
        queues.map(|(number, queue)| (*number, queue.revision))
    }

    /// At most `messages_max` dead messages with ids from `from` on, ascending.
    pub fn dead(&self, queue: QueueNumber, from: MessageId, messages_max: u32) -> Vec<DeadRun> {
        let mut found = Vec::new();
        let Some(queue) = self.queues.get(&queue) else {
            return found;
        };
        let runs = queue.dead.within(from.0..ALL_IDS.end);
        for run in limited(runs, messages_max) {
            found.extend(self.records_of(queue, run.ids()).map(|located| DeadRun {
                located,
                reason: run.state.reason,
                failures: run.state.message.failures,
                died_at: run.state.died_at,
            }));
        }
        found
    }

    /// The queues that have dead messages and the policy `Forward`.
    pub fn to_forward(&self) -> Vec<QueueNumber> {
        self.indexes.forwarding.iter().copied().collect()
    }

    /// The queues that are unused and await their deletion.
    pub fn unused(&self) -> Vec<QueueNumber> {
        self.indexes.unused.iter().copied().collect()
    }

    /// The lowest record of any list's message, dead ones included.
    pub fn list_floor(&self) -> Option<Offset> {
        let first = self.records.live().first()?;
        Some(Offset::new(first.first))
    }

    /// The bodies' bytes of all lists' messages, held and dead ones included. A record counts once for each of its
    /// queues. Takes one step per queue.
    pub fn list_bytes(&self) -> u64 {
        let lists = self.queues.values().filter(|queue| queue.window.is_none());
        let bytes = lists.flat_map(|list| [list.bytes(), list.held.weight(), list.dead.weight()]);
        bytes.fold(0, u64::saturating_add)
    }

    /// How many list messages have their records at these offsets. A record counts once for each of its queues.
    pub fn live_estimate(&self, offsets: Range<Offset>) -> u64 {
        let offsets = offsets.start.get()..offsets.end.get();
        self.records.live().weight_within(offsets)
    }

    /// The first offset and the length of each run of live records at these offsets; at most `most` records in all.
    pub fn live_records(&self, offsets: Range<Offset>, most: u32) -> Vec<(Offset, u32)> {
        let offsets = offsets.start.get()..offsets.end.get();
        let mut found: Vec<(Offset, u32)> = Vec::new();
        for run in limited(self.records.live().within(offsets), most) {
            match found.last_mut() {
                Some((first, count)) if first.plus((*count).into()).get() == run.first => {
                    *count += run.count;
                }
                _ => found.push((Offset::new(run.first), run.count)),
            }
        }
        found
    }

    pub(super) fn records_of(
        &self,
        queue: &EngineQueue,
        mut ids: Range<u64>,
    ) -> impl Iterator<Item = LocatedRun> {
        let is_window = queue.window.is_some();
        std::iter::from_fn(move || {
            let mut run = self.records.locate(ids.clone())?;
            if is_window {
                run.state = RecordShift(0);
            }
            ids.start = run.end();
            Some(LocatedRun {
                messages: run.messages(),
                offset: Offset::new(run.first + run.state.0),
            })
        })
    }
}

/// The runs that hold the first `most` numbers.
pub(super) fn limited<S: Copy>(
    runs: impl Iterator<Item = StateRun<S>>,
    most: u32,
) -> impl Iterator<Item = StateRun<S>> {
    runs.scan(most, |left, run| {
        let run = run.head((*left).into());
        *left -= run.count;
        (run.count > 0).then_some(run)
    })
}
