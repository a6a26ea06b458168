//! One queue's state, and what follows from it. `step.rs` changes it.

use std::ops::Range;
use std::time::Duration;

use model::{Offset, Timestamp};
use serde::{Deserialize, Serialize};

use crate::consumers::ConsumerTable;
use crate::message::{DeadState, DelayedState, HeldState, LeaseTrigger, QueuedMessage};
use crate::ready::{ReadyLevels, ReadyRun};
use crate::runs::{ALL_IDS, RunMap, StateRun, saturate};
use crate::{DropCounts, LeaseClaim, QueueCounts, QueueSessionId, SharedQueueSettings};

/// The limit of a window's dead messages. The lowest offsets are dropped first.
pub(crate) const WINDOW_DEAD_MAX: u64 = 100_000;

/// Each message is in one of `ready`, `delayed`, `held` and `dead`, or is an unread record of the window.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct EngineQueue {
    pub(crate) revision: u64,
    pub(crate) settings: SharedQueueSettings,
    /// `None` for a list.
    pub(crate) window: Option<WindowCursor>,
    pub(crate) ready: ReadyLevels,
    pub(crate) delayed: RunMap<DelayedState>,
    pub(crate) held: RunMap<HeldState>,
    pub(crate) dead: RunMap<DeadState>,
    pub(crate) consumers: ConsumerTable,
    pub(crate) totals: MessageTotals,
    pub(crate) used_at: Timestamp,
    /// Whether it awaits its deletion.
    pub(crate) is_unused: bool,
    /// The next offset to take from a list's intake. Snapshots hold it apart.
    #[serde(skip)]
    pub(crate) intake_mark: Offset,
    /// The messages that a list has accepted since this replica loaded it. It decides nothing.
    #[serde(skip)]
    pub(crate) enqueued: u64,
}

/// A window's position in its partition.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct WindowCursor {
    /// The first unread offset. It lies between the log start and the high watermark, and above all runs.
    pub(crate) next: u64,
    /// The highest serial of any lease so far.
    pub(crate) serial_max: u32,
    /// Offsets below this may have had leases before a reset.
    pub(crate) replay_end: u64,
    /// Their serials continue from this one.
    pub(crate) replay_serial: u32,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct MessageTotals {
    pub(crate) delivered: u64,
    pub(crate) redelivered: u64,
    pub(crate) accepted: u64,
    pub(crate) dead: u64,
}

impl EngineQueue {
    /// The offsets that a window has not read; empty for a list.
    pub(crate) fn unread(&self, high_watermark: u64) -> Range<u64> {
        self.window.map_or(high_watermark, |window| window.next)..high_watermark
    }

    pub(crate) fn ready_count(&self, high_watermark: u64) -> u64 {
        let unread = self.unread(high_watermark);
        self.ready.count() + (unread.end - unread.start)
    }

    /// The number of ready and delayed messages.
    pub(crate) fn length(&self, high_watermark: u64) -> u64 {
        self.ready_count(high_watermark) + self.delayed.count()
    }

    /// The number of a list's ready and delayed messages.
    pub(crate) fn list_length(&self) -> u64 {
        self.ready.count() + self.delayed.count()
    }

    /// The bodies' bytes of ready and delayed messages.
    pub(crate) fn bytes(&self) -> u64 {
        self.ready.bytes().wrapping_add(self.delayed.weight())
    }

    /// How many ready messages `held_max` allows to be handed out.
    pub(crate) fn available(&self, high_watermark: u64) -> u64 {
        let limit = self.settings.held_max.map_or(u64::MAX, u64::from);
        let free = limit.saturating_sub(self.held.count());
        free.min(self.ready_count(high_watermark))
    }

    /// The parts of held runs that lie in `ids` and that `claim` names.
    pub(crate) fn claimed(
        &self,
        ids: Range<u64>,
        claim: LeaseClaim,
        now: Timestamp,
    ) -> impl Iterator<Item = StateRun<HeldState>> + '_ {
        let held = self.held.within(ids);
        held.filter(move |run| run.state.is_claimed_by(claim, now))
    }

    /// The lowest consecutive ids in `ids` that the queue has in one state.
    pub(crate) fn first_present(&self, ids: Range<u64>, high_watermark: u64) -> Option<Range<u64>> {
        let unread = self.unread(high_watermark);
        let found = [
            self.ready.first_within(ids.clone()).map(|run| run.ids()),
            self.delayed.within(ids.clone()).next().map(|run| run.ids()),
            self.held.within(ids.clone()).next().map(|run| run.ids()),
            self.dead.within(ids.clone()).next().map(|run| run.ids()),
            Some(unread.start.max(ids.start)..unread.end.min(ids.end)),
        ];
        let found = found.into_iter().flatten().filter(|ids| !ids.is_empty());
        found.min_by_key(|ids| ids.start)
    }

    /// The runs of all four states.
    pub(crate) fn runs(&self) -> impl Iterator<Item = StateRun<QueuedMessage>> + '_ {
        let ready = self.ready.levels().flat_map(RunMap::iter);
        ready
            .chain(self.delayed.iter().map(|run| run.with(run.state.message)))
            .chain(self.held.iter().map(|run| run.with(run.state.message)))
            .chain(self.dead.iter().map(|run| run.with(run.state.message)))
    }

    /// Removes the lowest ready run in `ids` or, if there is none, the lowest delayed one. `most` gives the limit of
    /// messages for the run that was found; at 0 nothing is removed.
    pub(crate) fn cut_waiting(
        &mut self,
        ids: Range<u64>,
        most: impl FnOnce(&QueuedMessage) -> u64,
    ) -> Option<ReadyRun> {
        if let Some(run) = self.ready.first_within(ids.clone()) {
            let run = run.head(most(&run.state));
            self.ready.remove(run);
            return (run.count > 0).then_some(run);
        }
        let run = self.delayed.within(ids).next()?;
        let run = self.delayed.cut(run.head(most(&run.state.message)).ids())?;
        Some(run.with(run.state.message))
    }

    /// Whether the end of this session changes the queue.
    pub(crate) fn depends_on(&self, session: QueueSessionId) -> bool {
        let lease = self.held.first_with_key(LeaseTrigger::Session(session));
        lease.is_some() || self.consumers.first_of(session).is_some()
    }

    /// The sessions whose end changes the queue, with repetitions.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = QueueSessionId> + '_ {
        let leases = self.held.iter().filter(|run| run.state.until.is_none());
        let consumers = self.consumers.all().iter().map(|consumer| consumer.key.0);
        consumers.chain(leases.map(|run| run.state.session))
    }

    /// When the queue becomes unused unless it is used before.
    pub(crate) fn unused_at(&self) -> Option<Timestamp> {
        let is_idle = !self.is_unused && self.consumers.all().is_empty();
        let after = self.settings.unused_after.filter(|_| is_idle)?;
        Some(self.used_at.plus(after))
    }

    pub(crate) fn next_timer(&self) -> Option<Timestamp> {
        let lease = match self.held.first_key() {
            Some(LeaseTrigger::Time(until)) => Some(until),
            _ => None,
        };
        let (due, expiry) = (self.delayed.first_key(), self.ready.next_expiry());
        let timers = [lease, due, expiry, self.unused_at()];
        timers.into_iter().flatten().min()
    }

    pub(crate) fn counts(
        &self,
        now: Timestamp,
        high_watermark: u64,
        dropped: DropCounts,
    ) -> QueueCounts {
        QueueCounts {
            ready: self.ready_count(high_watermark),
            delayed: self.delayed.count(),
            held: self.held.count(),
            dead: self.dead.count(),
            bytes: self.bytes(),
            consumers: saturate(self.consumers.all().len() as u64),
            delivered_total: self.totals.delivered,
            redelivered_total: self.totals.redelivered,
            accepted_total: self.totals.accepted,
            dead_total: self.totals.dead,
            oldest_age: self.oldest_age(now).filter(|_| self.window.is_none()),
            window_start: self.window_start(),
            dropped,
        }
    }

    /// Looks only at the lowest id of each priority and of the held messages, so it can miss a message that overtook a
    /// delayed one.
    fn oldest_age(&self, now: Timestamp) -> Option<Duration> {
        let ready = self.ready.levels().filter_map(RunMap::first);
        let held = self.held.first().map(|run| run.state.message.since);
        let since = ready.map(|run| run.state.since).chain(held).min()?;
        let millis = now.as_millis().saturating_sub(since.as_millis());
        Some(Duration::from_millis(u64::try_from(millis).unwrap_or(0)))
    }

    fn window_start(&self) -> Option<Offset> {
        let firsts = [
            Some(self.window?.next),
            self.ready.first_within(ALL_IDS).map(|run| run.first),
            self.delayed.first().map(|run| run.first),
            self.held.first().map(|run| run.first),
        ];
        firsts.into_iter().flatten().min().map(Offset::new)
    }
}
