//! The leader's view of its followers: progress and in-sync status.

use std::time::Duration;

use model::{LogIndex, ReplicaId};
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::RaftGroup;
use crate::members::Follower;
use crate::modes::InstanceState;
use crate::raft::types::RaftLogId;

/// A follower may be silent for at least this many heartbeat intervals.
const SILENT_BEATS: u32 = 3;

/// The followers that lagged at the last check.
#[derive(Default)]
pub(super) struct LaggingFollowers(Mutex<Vec<LaggingFollower>>);

struct LaggingFollower {
    replica: ReplicaId,
    matched: Option<LogIndex>,
    /// Since when the follower has been stuck at `matched`.
    since: Instant,
}

impl LaggingFollowers {
    /// Marks as out of sync the followers that have lagged without progress for `limit`, such as on a full disk.
    fn flag_stalled(&self, followers: &mut [Follower], limit: Duration) {
        let mut lagging = self.0.lock();
        let before = std::mem::take(&mut *lagging);
        for follower in followers.iter_mut().filter(|it| it.lag > 0) {
            let replica = follower.replica;
            let matched = follower.matched;
            let seen = before
                .iter()
                .find(|it| it.replica == replica && it.matched == matched);
            let since = seen.map_or_else(Instant::now, |it| it.since);
            follower.is_stalled = since.elapsed() >= limit;
            follower.is_in_sync &= !follower.is_stalled;
            lagging.push(LaggingFollower {
                replica,
                matched,
                since,
            });
        }
    }
}

impl RaftGroup {
    /// The other members; empty if this replica does not lead.
    pub(crate) fn followers(&self) -> Vec<Follower> {
        let mut followers = self.followers_now();
        (self.lagging).flag_stalled(&mut followers, self.settings.slow_follower_timeout);
        followers
    }

    fn followers_now(&self) -> Vec<Follower> {
        let raft = match self.instances.state() {
            InstanceState::Runs(raft) => raft,
            InstanceState::Hibernates(dormant) => {
                let followers = dormant.followers().iter().map(|one| {
                    let silent_for = one.heard().map(|sent| sent.elapsed());
                    self.follower(
                        one.contact.replica,
                        Some(dormant.last),
                        one.matched(),
                        silent_for,
                    )
                });
                return followers.collect();
            }
        };
        let metrics = raft.data_metrics().borrow_watched().clone();
        let vote = raft.server_metrics().borrow_watched().vote;
        let others = metrics.replication.iter().flatten();
        let others = others.filter(|(id, _)| **id != self.replica.get());
        let followers = others.map(|(id, matched)| {
            let heard = self.instances.acknowledged_at(vote, ReplicaId::new(*id));
            let silent_for = heard.map(|sent| sent.elapsed());
            self.follower(ReplicaId::new(*id), metrics.last_log, *matched, silent_for)
        });
        followers.collect()
    }

    /// Builds the status of a follower that has replicated up to `matched`, when the leader's log ends with `last`.
    fn follower(
        &self,
        replica: ReplicaId,
        last: Option<RaftLogId>,
        matched: Option<RaftLogId>,
        silent_for: Option<Duration>,
    ) -> Follower {
        let end = |id: Option<RaftLogId>| id.map_or(0, |id| id.index + 1);
        let lag = end(last).saturating_sub(end(matched));
        // A follower that needs the snapshot is out of sync however few entries it lacks, because it may have to copy
        // all settled records first.
        let purged = self.shared.log.ends().purged;
        let needs_snapshot = purged.is_some_and(|it| end(matched) <= it.index.get());
        let bounds = &self.settings;
        let silence_max =
            (bounds.heartbeat_interval * SILENT_BEATS).max(bounds.in_sync_silence_max);
        Follower {
            replica,
            is_voter: self.leadership.borrow().members.voters.contains(&replica),
            matched: matched.map(|matched| LogIndex::new(matched.index)),
            lag,
            silent_for,
            is_stalled: false,
            is_in_sync: lag <= bounds.in_sync_lag_max
                && !needs_snapshot
                && silent_for.is_some_and(|silence| silence <= silence_max),
        }
    }

    /// The in-sync voters, this replica first; empty unless it leads.
    pub(super) fn in_sync(&self) -> Vec<ReplicaId> {
        let leadership = self.leadership.borrow().clone();
        if leadership.leader != Some(self.replica) {
            return Vec::new();
        }
        let own = leadership.members.voters.contains(&self.replica);
        let mut in_sync: Vec<_> = own.then_some(self.replica).into_iter().collect();
        if leadership.members.voters.len() > in_sync.len() {
            let others = self.followers().into_iter();
            let others = others.filter(|other| other.is_voter && other.is_in_sync);
            in_sync.extend(others.map(|other| other.replica));
        }
        in_sync
    }

    /// Whether this leader holds its lease. If so, no other leader can have been elected, unless a voter has restarted
    /// or [lost its connections](crate::modes::lease) to this broker.
    pub(crate) fn is_confirmed(&self) -> bool {
        let leadership = self.leadership.borrow();
        self.instances.leads_confirmed(&leadership, self.replica)
    }

    /// See [`Instances::hears_leader`](crate::modes::Instances::hears_leader).
    pub(crate) fn hears_leader(&self) -> bool {
        let leadership = self.leadership.borrow();
        self.instances.hears_leader(&leadership, self.replica)
    }
}
