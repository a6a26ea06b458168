//! The disk space of a state group's commands, and what callers may ask about space.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::{DiskHeadroom, Offset, SpacePriority};
use segment_log::{NoSpace, SpaceReservation};

use super::RaftGroup;
use crate::group_handle::GroupHandle;
use crate::process;
use crate::raft::proposal::{LogStartChange, Proposal};
use crate::raft::responder::Proposer;
use crate::raft::shared::CommandTest;
use crate::replication::Replication;

/// The deletions of this long share one checkpoint.
const TRIM_DELAY: Duration = Duration::from_millis(500);
/// The same while the leader's own disk takes records.
const TRIM_INTERVAL: Duration = Duration::from_secs(5);
/// Such trims rewrite no more of the state than this. Each holds up commits, and outdates a snapshot in transit.
const TRIM_BYTES_PER_SECOND: u64 = 512 << 10;

impl Replication {
    /// What each priority may still write to the disk. Asks the filesystem nothing.
    pub fn headroom(&self) -> DiskHeadroom {
        self.directory().headroom()
    }

    /// Like [`Replication::headroom`], after asking the filesystem. `None` if it does not answer.
    pub fn measure_headroom(&self) -> Option<DiskHeadroom> {
        self.directory().measure_headroom()
    }

    /// The bytes that all groups have reserved since the start, as leaders and as followers.
    pub fn reserved_total(&self) -> u64 {
        self.directory().reserved_total()
    }
}

impl GroupHandle {
    /// Names the commands of a state group that have [`SpacePriority::Freeing`]; the others have
    /// [`SpacePriority::Committing`]. `deletes` also names those that delete among other changes. Both are called
    /// only when space is short or the state is large. Only the first call counts.
    pub fn set_freeing_commands(&self, frees: CommandTest, deletes: CommandTest) {
        let group = &self.group;
        if group
            .shared
            .commands()
            .frees_space
            .set((frees, deletes))
            .is_ok()
        {
            process::spawn_on(&group.home, trim_after_deletions(Arc::downgrade(group)));
        }
    }

    /// Notes that clients write to this state group all the time. As a follower on a full disk it then lags, like a
    /// partition, and leaves the ballast to the groups that delete.
    pub fn mark_busy(&self) {
        (self.group.shared.commands().is_busy).store(true, Ordering::Relaxed);
    }

    /// The bytes that this leader has admitted and not yet committed.
    pub fn uncommitted_bytes(&self) -> u64 {
        self.group.uncommitted.held()
    }
}

impl RaftGroup {
    pub(super) fn reserve_command(
        self: &Arc<Self>,
        command: &[u8],
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        let log = &self.shared.log;
        let commands = self.shared.commands();
        let tests = commands.frees_space.get();
        if log.has_large_state() && tests.is_some_and(|(_, deletes)| deletes(command)) {
            commands.has_deleted.store(true, Ordering::Release);
        }
        log.reserve(bytes).or_else(|_| {
            if !tests.is_some_and(|(frees, _)| frees(command)) {
                return log.reserve_as(SpacePriority::Committing, bytes);
            }
            if log.has_large_state() {
                self.trim_soon();
            }
            log.reserve_as(SpacePriority::Freeing, bytes)
        })
    }

    /// Has every replica store the state again. Otherwise a deletion frees nothing before the segment is full.
    fn trim_soon(self: &Arc<Self>) {
        if (self.shared.commands().is_trim_due).swap(true, Ordering::AcqRel) {
            return;
        }
        let group = Arc::downgrade(self);
        process::spawn_on(&self.home, async move {
            tokio::time::sleep(TRIM_DELAY).await;
            let Some(group) = group.upgrade() else { return };
            (group.shared.commands().is_trim_due).store(false, Ordering::Release);
            let Ok(term) = group.serving_term() else {
                return;
            };
            // A state machine ignores this entry, but it begins a segment.
            let start = Proposal::LogStart(LogStartChange {
                to: Offset::ZERO,
                producers_below: Offset::ZERO,
            });
            group.write(term, start, Proposer::unheard()).await;
        });
    }
}

/// Trims a large state after deletions, whatever the leader's space: a follower may lack some, and publishers are paused
/// before a disk refuses records. A new leader trims once, because its predecessor may have been about to.
async fn trim_after_deletions(group: Weak<RaftGroup>) {
    let (mut known_term, mut pace) = (None, TrimPace::default());
    loop {
        tokio::time::sleep(TRIM_INTERVAL).await;
        let Some(group) = group.upgrade() else { return };
        let Ok(term) = group.serving_term() else {
            continue;
        };
        let is_new = known_term.replace(term) != Some(term);
        let has_deleted = (group.shared.commands().has_deleted).swap(false, Ordering::AcqRel);
        let bytes = group
            .shared
            .snapshot
            .lock()
            .as_ref()
            .map_or(0, |it| it.length);
        if pace.is_due(is_new || has_deleted, bytes as u64) && group.shared.log.has_large_state() {
            group.trim_soon();
        }
    }
}

#[derive(Default)]
struct TrimPace {
    is_wanted: bool,
    /// What may be rewritten by now; `None` before the first trim, which is not delayed.
    allowed_bytes: Option<u64>,
}

impl TrimPace {
    /// Called once in each [`TRIM_INTERVAL`].
    fn is_due(&mut self, has_deleted: bool, state_bytes: u64) -> bool {
        self.is_wanted |= has_deleted;
        self.allowed_bytes = self
            .allowed_bytes
            .map(|it| it + TRIM_BYTES_PER_SECOND * TRIM_INTERVAL.as_secs());
        let is_due = self.is_wanted && self.allowed_bytes.is_none_or(|it| it >= state_bytes);
        if is_due {
            (self.is_wanted, self.allowed_bytes) = (false, Some(0));
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_larger_state_is_trimmed_less_often_and_no_deletion_is_forgotten() {
        let trims = |deletions, state_bytes| {
            let mut pace = TrimPace::default();
            (0..100)
                .filter(|at| pace.is_due(*at < deletions, state_bytes))
                .count()
        };
        assert_eq!(trims(100, 1 << 20), 100);
        assert_eq!([0, 2, 100].map(|count| trims(count, 50 << 20)), [0, 2, 5]);
    }
}
