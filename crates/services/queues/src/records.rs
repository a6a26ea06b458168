//! The records that the messages of lists refer to.
//!
//! A record that was enqueued in several queues has one id in all of them. So its position in the log is kept here, once, and
//! moving it touches no queue.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::runs::{RunMap, RunState, StateRun};

/// The live records of one log.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordTable {
    /// By offset.
    live: RunMap<RecordUse>,
    /// By message id; only the live records that were moved.
    moved: RunMap<RecordShift>,
}

/// A live record.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[repr(C, packed(4))]
pub(crate) struct RecordUse {
    /// Its offset minus its message id.
    shift: u64,
    /// The queues that have its message.
    queues: u32,
}

impl RunState for RecordUse {
    type Key = ();

    fn weight(&self) -> u32 {
        self.queues
    }
}

/// A record's offset minus its message id.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct RecordShift(pub(crate) u64);

impl RunState for RecordShift {
    type Key = ();
}

impl RecordTable {
    /// The table of these live records, unless two of them have the same id.
    pub(crate) fn restore(live: RunMap<RecordUse>) -> Option<Self> {
        let mut moved = RunMap::default();
        for run in live.iter().filter(|run| run.state.shift > 0) {
            let shift = run.state.shift;
            let ids = run.first.checked_sub(shift)?..run.end() - shift;
            let mut unmoved = live.within(ids.clone());
            if moved.within(ids.clone()).next().is_some()
                || unmoved.any(|other| other.state.shift == 0)
            {
                return None;
            }
            moved.insert(StateRun::new(ids, RecordShift(shift)));
        }
        Some(Self { live, moved })
    }

    /// The live records by offset. Their weight is the number of their messages.
    pub(crate) fn live(&self) -> &RunMap<RecordUse> {
        &self.live
    }

    /// Its bytes. Takes one step per page.
    pub(crate) fn memory(&self) -> usize {
        self.live.memory() + self.moved.memory()
    }

    /// The longest head of `ids` whose records are consecutive, or `None` if `ids` is empty.
    pub(crate) fn locate(&self, ids: Range<u64>) -> Option<StateRun<RecordShift>> {
        let run = match self.moved.within(ids.clone()).next() {
            Some(moved) if moved.first == ids.start => moved,
            Some(moved) => StateRun::new(ids.start..moved.first, RecordShift(0)),
            None => StateRun::new(ids, RecordShift(0)),
        };
        (run.count > 0).then_some(run)
    }

    /// Counts one more queue for records of the last batch.
    pub(crate) fn retain(&mut self, mut ids: Range<u64>) {
        while !ids.is_empty() {
            let used = self.live.within(ids.clone()).next();
            let mut run = match used {
                Some(used) if used.first == ids.start => {
                    self.live.cut(used.ids());
                    used
                }
                _ => {
                    let end = used.map_or(ids.end, |used| used.first);
                    let (shift, queues) = (0, 0);
                    StateRun::new(ids.start..end, RecordUse { shift, queues })
                }
            };
            run.state.queues = run.state.queues.saturating_add(1);
            self.live.insert(run);
            ids.start = run.end();
        }
    }

    /// Counts one queue less for these messages' records.
    pub(crate) fn release(&mut self, mut ids: Range<u64>) {
        while let Some(located) = self.locate(ids.clone()) {
            let shift = located.state.0;
            let mut offsets = located.first + shift..located.end() + shift;
            while let Some(mut run) = self.live.cut(offsets.clone()) {
                offsets.start = run.end();
                run.state.queues = run.state.queues.saturating_sub(1);
                if run.state.queues > 0 {
                    self.live.insert(run);
                } else {
                    self.forget_move(run);
                }
            }
            ids.start = located.end();
        }
    }

    /// The live ones among the records at `from` now have copies from `to` on. `to` is not below `from.end`.
    pub(crate) fn relocate(&mut self, from: Range<u64>, to: u64) {
        let distance = to - from.start;
        while let Some(mut run) = self.live.cut(from.clone()) {
            let ids = self.forget_move(run);
            run.first += distance;
            run.state.shift += distance;
            self.live.insert(run);
            self.moved
                .insert(StateRun::new(ids, RecordShift(run.state.shift)));
        }
    }

    /// Whether the table counts exactly these messages, and no record lies at or above `end`.
    pub(crate) fn matches(&self, messages: impl Iterator<Item = Range<u64>>, end: u64) -> bool {
        let (mut sum, mut moved) = (0_u64, 0);
        for run in self.live.iter() {
            let RecordUse { shift, queues } = run.state;
            let ids = run.first - shift..run.end() - shift;
            let mut shifts = self.moved.within(ids.clone());
            if queues == 0 || run.end() > end || shifts.any(|other| other.state.0 != shift) {
                return false;
            }
            moved += if shift > 0 { u64::from(run.count) } else { 0 };
            sum = sum.wrapping_add(checksum(ids).wrapping_mul(queues.into()));
        }
        self.live.is_consistent()
            && moved == self.moved.count()
            && sum == messages.map(checksum).fold(0, u64::wrapping_add)
    }

    /// Returns the ids of these records.
    fn forget_move(&mut self, run: StateRun<RecordUse>) -> Range<u64> {
        let ids = run.first - run.state.shift..run.end() - run.state.shift;
        while self.moved.cut(ids.clone()).is_some() {}
        ids
    }
}

/// The checksums of a range's parts add up to its own, so their sum does not depend on how ids are divided into runs.
fn checksum(ids: Range<u64>) -> u64 {
    let mix = |id: u64| {
        let id = (id ^ (id >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (id ^ (id >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb)
    };
    mix(ids.end).wrapping_sub(mix(ids.start))
}
