//! A queue's ready messages, in delivery order: highest priority first, then by id.

use std::ops::Range;

use model::Timestamp;
use serde::{Deserialize, Serialize};

use crate::PeekPosition;
use crate::message::QueuedMessage;
use crate::runs::{ALL_IDS, RunMap, StateRun};

pub(crate) type ReadyRun = StateRun<QueuedMessage>;

/// The maps for all priorities take 8 KiB, which an emptied queue must not keep.
const SPARE_LEVELS_MAX: usize = 10;

/// One map per priority, from 0 to the highest that has a message.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ReadyLevels(Vec<RunMap<QueuedMessage>>);

impl ReadyLevels {
    pub(crate) fn levels(&self) -> impl DoubleEndedIterator<Item = &RunMap<QueuedMessage>> {
        self.0.iter()
    }

    pub(crate) fn count(&self) -> u64 {
        self.levels().map(RunMap::count).sum()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.levels().map(RunMap::weight).fold(0, u64::wrapping_add)
    }

    /// The run to deliver next.
    pub(crate) fn next(&self) -> Option<ReadyRun> {
        self.0.last()?.first()
    }

    /// The runs from a position on, in delivery order.
    pub(crate) fn iter_from(&self, from: PeekPosition) -> impl Iterator<Item = ReadyRun> {
        let highest = usize::from(from.priority);
        let levels = self.0.iter().enumerate().take(highest + 1).rev();
        levels.flat_map(move |(priority, level)| {
            let first = if priority == highest { from.id.0 } else { 0 };
            level.within(first..ALL_IDS.end)
        })
    }

    /// The lowest part of a run that lies in `ids`, whatever its priority.
    pub(crate) fn first_within(&self, ids: Range<u64>) -> Option<ReadyRun> {
        self.levels()
            .filter_map(|level| level.within(ids.clone()).next())
            .min_by_key(|run| run.first)
    }

    pub(crate) fn next_expiry(&self) -> Option<Timestamp> {
        self.levels().filter_map(RunMap::first_key).min()
    }

    pub(crate) fn first_expired(&self, now: Timestamp) -> Option<ReadyRun> {
        self.levels().find_map(|level| level.first_by_key(now))
    }

    pub(crate) fn insert(&mut self, run: ReadyRun) {
        let priority = usize::from(run.state.priority);
        if self.0.len() <= priority {
            self.0.reserve_exact(priority + 1 - self.0.len());
            self.0.resize_with(priority + 1, RunMap::default);
        }
        self.0[priority].insert(run);
    }

    /// Removes a run, or a part of one, that another method has returned.
    pub(crate) fn remove(&mut self, run: ReadyRun) {
        if let Some(level) = self.0.get_mut(usize::from(run.state.priority)) {
            level.cut(run.ids());
        }
        while self.0.pop_if(|level| level.count() == 0).is_some() {}
        if self.0.capacity() > self.0.len() + SPARE_LEVELS_MAX {
            self.0.shrink_to_fit();
        }
    }

    /// The bytes of its runs, and of the maps below the highest priority, which exist even if they are empty.
    pub(crate) fn memory(&self) -> usize {
        let lower = self.0.len().saturating_sub(1) * size_of::<RunMap<QueuedMessage>>();
        lower + self.levels().map(RunMap::memory).sum::<usize>()
    }

    pub(crate) fn is_consistent(&self) -> bool {
        let is_level = |(level, priority): (&RunMap<QueuedMessage>, u8)| {
            let fits = |run: ReadyRun| run.state.priority == priority && !run.state.is_immediate();
            level.is_consistent() && level.iter().all(fits)
        };
        self.0.len() <= usize::from(u8::MAX) + 1
            && self.0.last().is_none_or(|level| level.count() > 0)
            && self.levels().zip(0..=u8::MAX).all(is_level)
    }
}
