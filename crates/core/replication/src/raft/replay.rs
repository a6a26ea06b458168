//! Replays to a waking leader's instance what its followers acknowledged before it hibernated or rested.
//!
//! openraft starts with no follower progress. It refuses proposals until a quorum responds, and bisects for each
//! follower's log end, at one disk read and round trip per step. During a replay these probes carry no data and are
//! answered locally.

use model::ReplicaId;
use parking_lot::Mutex;

use super::types::RaftLogId;

/// One group's replay. It is active only for a moment after the group wakes.
#[derive(Default)]
pub(crate) struct Replay(Mutex<Option<ActiveReplay>>);

struct ActiveReplay {
    /// The last acknowledged entry.
    last: RaftLogId,
    /// The followers that hold `last`.
    followers: Vec<ReplicaId>,
}

/// Ends the replay on drop.
#[must_use]
pub(crate) struct ReplayGuard<'a>(&'a Replay);

impl Drop for ReplayGuard<'_> {
    fn drop(&mut self) {
        *self.0.0.lock() = None;
    }
}

impl Replay {
    /// Begins a replay for `followers`, which have acknowledged the log up to `last`. The instance must get no other
    /// request until the guard is dropped.
    pub(crate) fn begin(&self, last: RaftLogId, followers: Vec<ReplicaId>) -> ReplayGuard<'_> {
        *self.0.lock() = Some(ActiveReplay { last, followers });
        ReplayGuard(self)
    }

    pub(super) fn is_on(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Whether an append up to `last` is acknowledged without being sent.
    pub(super) fn answers(&self, follower: ReplicaId, last: Option<RaftLogId>) -> bool {
        let replay = self.0.lock();
        let replay = replay.as_ref();
        replay.is_some_and(|it| last <= Some(it.last) && it.followers.contains(&follower))
    }
}
