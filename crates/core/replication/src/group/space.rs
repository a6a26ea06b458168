//! Reserves disk space for a state group's commands, and trims its log after deletions. Also has the public queries
//! about disk space.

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
use crate::raft::shared::{CommandTest, CommandTests};
use crate::replication::Replication;

/// How long a trim is delayed, so that all deletions within this time share one checkpoint.
const TRIM_DELAY: Duration = Duration::from_millis(500);
/// How often the leader of a large state checks whether deletions call for a trim, even if its own disk has space.
const TRIM_INTERVAL: Duration = Duration::from_secs(5);
/// Limits the rate at which the periodic trims rewrite the state. Each trim delays commits, and makes a snapshot in
/// transit obsolete.
const TRIM_BYTES_PER_SECOND: u64 = 512 << 10;

impl Replication {
    /// The bytes that each priority may still write to the disk. Does not query the filesystem.
    pub fn headroom(&self) -> DiskHeadroom {
        self.directory().headroom()
    }

    /// Like [`Replication::headroom`], but queries the filesystem first. `None` if that query fails.
    pub fn measure_headroom(&self) -> Option<DiskHeadroom> {
        self.directory().measure_headroom()
    }

    /// The bytes that all groups have reserved since the start, as leaders and as followers.
    pub fn reserved_total(&self) -> u64 {
        self.directory().reserved_total()
    }
}

impl GroupHandle {
    /// Sets the tests that classify a state group's commands. A command for which `frees` is true gets
    /// [`SpacePriority::Freeing`]; any other gets [`SpacePriority::Committing`]. `deletes` must also be true for
    /// commands that delete something among other changes. The tests run only when space is short or the state is
    /// large. Only the first call has an effect.
    pub fn set_freeing_commands(&self, frees: CommandTest, deletes: CommandTest) {
        let group = &self.group;
        let tests = CommandTests { frees, deletes };
        if group.shared.commands().tests.set(tests).is_ok() {
            process::spawn_on(&group.home, trim_after_deletions(Arc::downgrade(group)));
        }
    }

    /// Declares that clients write to this state group all the time. On a full disk, a follower of the group then lags
    /// like a partition's follower, and leaves the ballast to the groups that delete data.
    pub fn set_busy(&self) {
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
        let tests = commands.tests.get();
        if log.has_large_state() && tests.is_some_and(|it| (it.deletes)(command)) {
            commands.has_deleted.store(true, Ordering::Release);
        }
        log.reserve(bytes).or_else(|_| {
            if !tests.is_some_and(|it| (it.frees)(command)) {
                return log.reserve_as(SpacePriority::Committing, bytes);
            }
            if log.has_large_state() {
                self.trim_soon();
            }
            log.reserve_as(SpacePriority::Freeing, bytes)
        })
    }

    /// Schedules a trim: every replica stores the state again, and deletes the log before it. Otherwise a deletion
    /// would free no space until the segment is full.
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

/// Periodically trims the log of a large state after deletions, even if the leader has enough space: a follower may be
/// short of space, and publishers are paused before a disk refuses records. A new leader trims once, because its
/// predecessor may have had a trim pending.
async fn trim_after_deletions(group: Weak<RaftGroup>) {
    let mut known_term = None;
    let mut pace = TrimPace::default();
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
    /// The bytes of state that the rate limit allows to be rewritten now; `None` before the first trim, which is not
    /// delayed.
    allowed_bytes: Option<u64>,
}

impl TrimPace {
    /// Whether to trim now. Must be called once per [`TRIM_INTERVAL`].
    fn is_due(&mut self, has_deleted: bool, state_bytes: u64) -> bool {
        self.is_wanted |= has_deleted;
        self.allowed_bytes = self
            .allowed_bytes
            .map(|it| it + TRIM_BYTES_PER_SECOND * TRIM_INTERVAL.as_secs());
        let is_due = self.is_wanted && self.allowed_bytes.is_none_or(|it| it >= state_bytes);
        if is_due {
            self.is_wanted = false;
            self.allowed_bytes = Some(0);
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
