//! Applies committed entries, and captures checkpoints at segment bases. Each pass over new entries calls `begin`, then
//! `apply` for each entry, then `publish`.

use std::collections::VecDeque;
use std::io;
use std::mem;
use std::sync::Arc;

use model::LogIndex;

use super::evictions::EvictionReporter;
use super::proposal::ApplyResult;
use super::shared::GroupShared;
use super::types::RaftLogEntry;

/// Applies a group's committed entries. Only one applier may work on a group at a time.
pub(crate) struct Applier {
    shared: Arc<GroupShared>,
    bases: Bases,
    evictions: EvictionReporter,
    /// The number of commands that this pass has applied. `evicted` counts the producers that it has evicted.
    commands: u64,
    evicted: usize,
}

/// The segment bases that are still to be applied.
#[derive(Default)]
struct Bases {
    ahead: VecDeque<LogIndex>,
    last: Option<LogIndex>,
}

impl Applier {
    pub(crate) fn new(shared: Arc<GroupShared>) -> Self {
        Self {
            shared,
            bases: Bases::default(),
            evictions: EvictionReporter::new(),
            commands: 0,
            evicted: 0,
        }
    }

    /// Applies the next entry. Its proposer gets the result only after [`Applier::publish`]: a producer with an
    /// acknowledgement must be able to read its records.
    pub(crate) fn apply(&mut self, entry: &RaftLogEntry) -> io::Result<ApplyResult> {
        self.checkpoint_before(entry.log_id.index);
        let result = self
            .shared
            .applied
            .write()
            .apply_counting(entry, &mut self.evicted)?;
        self.commands += u64::from(match result {
            ApplyResult::Command(_) => true,
            ApplyResult::LogStart(_) => self.shared.has_attached(),
            ApplyResult::Nothing | ApplyResult::Produced(_) | ApplyResult::Cleaning(_) => false,
        });
        Ok(result)
    }

    /// Ends a pass: publishes the applied state, and notifies the watchers.
    pub(crate) fn publish(&mut self) {
        self.shared.publish();
        let applied = self.shared.applied.read().position.next();
        let unsent = self.shared.links.unsent.first_below(applied);
        self.shared.log.release_cached(unsent);
        if self.commands > 0 {
            let applied = &self.shared.commands().applied;
            applied.send_modify(|count| *count += mem::take(&mut self.commands));
        }
        self.evictions
            .record(mem::take(&mut self.evicted), self.shared.log.path());
    }

    /// Begins a pass over entries that are already in the log, and picks up new segment bases.
    pub(crate) fn begin(&mut self) {
        let last = self.shared.log.last_base();
        if !self.shared.bases_moved() && last == self.bases.last {
            return;
        }
        let applied = self.shared.last_applied();
        let next = applied.map_or(0, |applied| applied.index + 1);
        let bases = self.shared.log.segment_bases().into_iter();
        self.bases.ahead = bases.filter(|base| base.get() >= next.max(1)).collect();
        self.bases.last = last;
    }

    /// Before a segment's first entry is applied, hands the state to the keeper.
    fn checkpoint_before(&mut self, index: u64) {
        while let Some(base) = self.bases.ahead.front().filter(|base| base.get() <= index) {
            let base = *base;
            self.bases.ahead.pop_front();
            let applied = self.shared.applied.read();
            let reaches = applied.position.last.map(|last| last.index + 1);
            if base.get() == index && reaches == Some(index) {
                if applied.machine.keeps_log_from().is_none() {
                    // A state group needs only its newest checkpoint, and each is a copy of the whole state.
                    self.shared.checkpoints.lock().clear();
                }
                let state = applied.freeze();
                self.shared.checkpoints.lock().push((base, state));
                self.shared.keeper.notify_one();
            }
        }
    }
}
