//! Reserves a follower's disk space.
//!
//! A follower that is short of space refuses entries and lags, so that its disk keeps the space for the groups that it
//! leads. But an entry that frees space cannot commit while a quorum refuses an earlier entry. So if the leader's
//! commit index stalls, the follower accepts uncommitted entries with the highest priority.

use std::sync::atomic::Ordering;
use std::time::Duration;

use model::SpacePriority;
use model::batch::Batch;
use model::batch::control::{self, ControlKind};
use segment_log::{NoSpace, SpaceReservation};
use tokio::time::Instant;

use crate::raft::shared::GroupShared;
use crate::raft::types::RaftLogId;

const SMALL_ENTRY_BYTES: usize = 4096;

/// How long the commit index must stall before this follower assumes that the quorum needs it, and how long that
/// assumption lasts.
const STALL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct FollowerSpace {
    stalled: Option<StalledCommit>,
    needed_until: Option<Instant>,
}

/// The leader's commit index at the last refusal.
struct StalledCommit {
    committed: Option<RaftLogId>,
    /// When this commit index was first seen.
    since: Instant,
}

impl FollowerSpace {
    /// Reserves space for the `new` entries of an append that ends with `last`.
    pub(super) fn reserve(
        &mut self,
        shared: &GroupShared,
        new: &[Batch],
        last: Option<RaftLogId>,
        committed: Option<RaftLogId>,
    ) -> Result<Option<SpaceReservation>, NoSpace> {
        let counted = new.iter().filter(|batch| !is_rafts_own(batch));
        let bytes: u64 = counted.map(|batch| batch.total_bytes() as u64).sum();
        if bytes == 0 {
            return Ok(None);
        }
        let reserve = |priority| shared.log.reserve_replicated(priority, bytes).map(Some);
        // Usually there is plenty, and the entries' priority does not matter.
        reserve(SpacePriority::Producing)
            .or_else(|_| reserve(priority_of(shared, new)))
            .or_else(|full| match last > committed && self.is_needed(committed) {
                true => reserve(SpacePriority::Freeing),
                false => Err(full),
            })
    }

    fn is_needed(&mut self, committed: Option<RaftLogId>) -> bool {
        let now = Instant::now();
        self.stalled.take_if(|it| it.committed != committed);
        let stalled = self.stalled.get_or_insert(StalledCommit {
            committed,
            since: now,
        });
        if now >= stalled.since + STALL {
            self.needed_until = Some(now + STALL);
        }
        self.needed_until.is_some_and(|until| now < until)
    }
}

/// Guesses the space priority of replicated entries. The log does not store priorities, so this returns the highest one
/// that such entries usually have.
fn priority_of(shared: &GroupShared, entries: &[Batch]) -> SpacePriority {
    let is_command = |batch: &Batch| batch.header().is_control();
    let is_small = |batch: &Batch| batch.total_bytes() <= SMALL_ENTRY_BYTES;
    let is_busy = || shared.commands().is_busy.load(Ordering::Relaxed);
    match entries.iter().all(is_command) {
        true if entries.iter().all(is_small) => match shared.is_state_group() && !is_busy() {
            // A broker learns from these commands what to delete, and needs them to become ready after a start.
            true => SpacePriority::Freeing,
            // With `Freeing`, message acknowledgements and offset commits would use up the ballast.
            false => SpacePriority::Consuming,
        },
        true if shared.is_state_group() => SpacePriority::Committing,
        true => SpacePriority::Consuming,
        // A queue log's leader already stops publishers when its fullest replica runs short of space.
        false if shared.log.holds_messages() => SpacePriority::Moving,
        false => SpacePriority::Producing,
    }
}

/// Whether this is a small internal entry other than a command. Such entries need no reservation: the disk's slack
/// covers them, and they may free space.
fn is_rafts_own(batch: &Batch) -> bool {
    batch.total_bytes() <= SMALL_ENTRY_BYTES
        && control::decode(batch).is_ok_and(|(kind, _)| kind != ControlKind::Command)
}
