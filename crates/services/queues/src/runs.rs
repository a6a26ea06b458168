//! A map from numbers (message ids or offsets) to states, kept as runs of consecutive numbers with equal states.

use std::fmt;
use std::iter;
use std::ops::Range;

use serde::de::Error;
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::pages::{PageEntry, PagedSet};
use crate::{MessageId, MessageRun};

/// Every number that a run can contain.
pub(crate) const ALL_IDS: Range<u64> = 0..u64::MAX;

/// The state of each number in a run.
pub(crate) trait RunState: Copy + PartialEq {
    /// A second order of the runs, such as their deadlines.
    type Key: Ord + Copy + fmt::Debug;

    /// The keys under which [`RunMap::first_by_key`] finds the run.
    fn keys(&self) -> impl Iterator<Item = Self::Key> {
        iter::empty()
    }

    /// One number's part of [`RunMap::weight`].
    fn weight(&self) -> u32 {
        0
    }
}

/// At least one number. `first + count` does not overflow.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct StateRun<S> {
    pub(crate) first: u64,
    pub(crate) count: u32,
    pub(crate) state: S,
}

impl<S: Copy> StateRun<S> {
    /// `ids` must not be longer than `u32::MAX`.
    pub(crate) fn new(ids: Range<u64>, state: S) -> Self {
        Self {
            first: ids.start,
            count: saturate(ids.end.saturating_sub(ids.start)),
            state,
        }
    }

    pub(crate) fn end(&self) -> u64 {
        self.first + u64::from(self.count)
    }

    pub(crate) fn ids(&self) -> Range<u64> {
        self.first..self.end()
    }

    pub(crate) fn messages(&self) -> MessageRun {
        MessageRun {
            first: MessageId(self.first),
            count: self.count,
        }
    }

    /// The same numbers in another state.
    pub(crate) fn with<T: Copy>(&self, state: T) -> StateRun<T> {
        StateRun::new(self.ids(), state)
    }

    /// The first `most` numbers.
    pub(crate) fn head(mut self, most: u64) -> Self {
        self.count = self.count.min(saturate(most));
        self
    }

    fn clipped(&self, ids: &Range<u64>) -> Self {
        Self::new(
            self.first.max(ids.start)..self.end().min(ids.end),
            self.state,
        )
    }
}

impl<S: RunState> PageEntry for StateRun<S> {
    type Key = u64;

    fn key(&self) -> u64 {
        self.first
    }

    fn weight(&self) -> u64 {
        u64::from(self.count) * u64::from(self.state.weight())
    }
}

/// Disjoint runs. Inserting merges them and cutting splits them.
#[derive(Clone, Debug)]
pub(crate) struct RunMap<S: RunState> {
    runs: PagedSet<StateRun<S>>,
    /// Each key of each run, with the run's first number.
    index: PagedSet<(S::Key, u64)>,
    count: u64,
    weight: u64,
}

impl<S: RunState> RunMap<S> {
    /// The number of numbers, not of runs.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn weight(&self) -> u64 {
        self.weight
    }

    /// Takes one step per page.
    pub(crate) fn run_count(&self) -> u64 {
        self.runs.len() as u64
    }

    /// The bytes of its runs and their index. Takes one step per page.
    pub(crate) fn memory(&self) -> usize {
        self.runs.memory() + self.index.memory()
    }

    pub(crate) fn first(&self) -> Option<StateRun<S>> {
        self.runs.first()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = StateRun<S>> + '_ {
        self.runs.iter()
    }

    /// The parts of runs that lie in `ids`, ascending.
    pub(crate) fn within(&self, ids: Range<u64>) -> impl Iterator<Item = StateRun<S>> + '_ {
        let Range { start, end } = ids;
        let reaching = self.runs.at_or_before(start);
        let reaching = reaching.filter(|run| run.end() > start);
        self.runs
            .iter_from(reaching.map_or(start, |run| run.first))
            .map(move |run| run.clipped(&(start..end)))
            .take_while(|run| run.count > 0)
    }

    /// The weight of the numbers in `ids`. Takes one step per page.
    pub(crate) fn weight_within(&self, ids: Range<u64>) -> u64 {
        let Some(first) = self.within(ids.clone()).next() else {
            return 0;
        };
        let last = self.runs.at_or_before(ids.end - 1);
        let Some(last) = last.filter(|last| last.first > first.first) else {
            return first.weight();
        };
        self.runs
            .weight_between(first.end(), last.first)
            .saturating_add(first.weight())
            .saturating_add(last.clipped(&ids).weight())
    }

    pub(crate) fn first_key(&self) -> Option<S::Key> {
        self.index.first().map(|(key, _)| key)
    }

    /// The run with the lowest key, if that is at most `limit`.
    pub(crate) fn first_by_key(&self, limit: S::Key) -> Option<StateRun<S>> {
        let (_, first) = self.index.first().filter(|(key, _)| *key <= limit)?;
        self.runs.get(first)
    }

    /// The keys from `from` on, ascending; one for each run that has it.
    pub(crate) fn keys_from(&self, from: S::Key) -> impl Iterator<Item = S::Key> + '_ {
        self.index.iter_from((from, 0)).map(|(key, _)| key)
    }

    /// The first run that has this key.
    pub(crate) fn first_with_key(&self, key: S::Key) -> Option<StateRun<S>> {
        let (found, first) = self.index.iter_from((key, 0)).next()?;
        self.runs.get(first).filter(|_| found == key)
    }

    /// Adds a run whose numbers are not in the map.
    pub(crate) fn insert(&mut self, mut run: StateRun<S>) {
        if let Some(next) = self.runs.get(run.end())
            && next.state == run.state
            && let Some(count) = run.count.checked_add(next.count)
        {
            self.remove(next);
            run.count = count;
        }
        if let Some(previous) = self.runs.at_or_before(run.first)
            && previous.end() == run.first
            && previous.state == run.state
            && let Some(count) = previous.count.checked_add(run.count)
        {
            self.replace(previous, StateRun { count, ..previous });
        } else {
            self.add(run);
        }
    }

    /// Removes and returns the first part of a run that lies in `ids`.
    pub(crate) fn cut(&mut self, ids: Range<u64>) -> Option<StateRun<S>> {
        let part = self.within(ids).next()?;
        let whole = self.runs.at_or_before(part.first)?;
        if part.end() < whole.end() {
            self.add(whole.clipped(&(part.end()..whole.end())));
        }
        if whole.first < part.first {
            self.replace(whole, whole.head(part.first - whole.first));
        } else {
            self.remove(whole);
        }
        Some(part)
    }

    /// Whether the runs are disjoint, and the index and the totals match them.
    pub(crate) fn is_consistent(&self) -> bool {
        let (mut end, mut count, mut weight, mut keys) = (0, 0, 0_u64, 0);
        for run in self.iter() {
            let is_indexed = |key| self.index.get((key, run.first)).is_some();
            if run.count == 0 || run.first < end || !run.state.keys().all(is_indexed) {
                return false;
            }
            end = run.end();
            count += u64::from(run.count);
            weight = weight.wrapping_add(run.weight());
            keys += run.state.keys().count();
        }
        (count, weight, keys) == (self.count, self.weight, self.index.len())
    }

    fn add(&mut self, run: StateRun<S>) {
        for key in run.state.keys() {
            self.index.insert((key, run.first));
        }
        self.replace(run.head(0), run);
    }

    /// Changes a run's length.
    fn replace(&mut self, old: StateRun<S>, new: StateRun<S>) {
        self.runs.insert(new);
        self.recount(old, new);
    }

    fn remove(&mut self, run: StateRun<S>) {
        for key in run.state.keys() {
            self.index.remove((key, run.first));
        }
        self.runs.remove(run.first);
        self.recount(run, run.head(0));
    }

    fn recount(&mut self, old: StateRun<S>, new: StateRun<S>) {
        let change = |total: u64, old: u64, new: u64| total.wrapping_sub(old).wrapping_add(new);
        self.count = change(self.count, old.count.into(), new.count.into());
        self.weight = change(self.weight, old.weight(), new.weight());
    }
}

impl<S: RunState> Default for RunMap<S> {
    fn default() -> Self {
        Self {
            runs: PagedSet::default(),
            index: PagedSet::default(),
            count: 0,
            weight: 0,
        }
    }
}

impl<S: RunState + Serialize> Serialize for RunMap<S> {
    fn serialize<W: Serializer>(&self, serializer: W) -> Result<W::Ok, W::Error> {
        let mut list = serializer.serialize_seq(Some(self.runs.len()))?;
        let mut end = 0;
        for run in self.iter() {
            list.serialize_element(&(run.first.wrapping_sub(end), run.count, run.state))?;
            end = run.end();
        }
        list.end()
    }
}

impl<'de, S: RunState + Deserialize<'de>> Deserialize<'de> for RunMap<S> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut map = Self::default();
        let mut end = 0_u64;
        for (gap, count, state) in Vec::<(u64, u32, S)>::deserialize(deserializer)? {
            let first = end.saturating_add(gap);
            end = first
                .checked_add(count.into())
                .filter(|_| count > 0)
                .ok_or_else(|| D::Error::custom("a run is empty or ends above 2^64"))?;
            // Without merging, so that the runs are those of the replica that wrote them.
            map.add(StateRun::new(first..end, state));
        }
        Ok(map)
    }
}

pub(crate) fn saturate(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
