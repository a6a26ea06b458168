//! Lets consumers read from a follower.
//!
//! A follower is *current* if it has applied all that its leader had committed less than a lease ago. So its reads are
//! about as fresh as those of a leader that has just been replaced. A leader whose own lease has ended
//! [withholds](crate::raft::network::Withheld) its commit index, except from a backlog. So a follower that gets nothing
//! but entries that are already committed is not current.

use std::collections::BTreeMap;
use std::time::Duration;

use boxed::boxed;
use bytes::{Buf, Bytes};
use futures_util::future::join_all;
use model::ReplicaId;
use parking_lot::Mutex;
use peers::{PeerCallError, PeerReply, RequestKind};
use tokio::time::{Instant, sleep, timeout};

use super::LogGroup;
use crate::members::Members;
use crate::process;
use crate::raft::shared::GroupShared;
use crate::raft::ticks::FollowerPosition;
use crate::raft::types::RaftLogId;
use crate::status::KnownLeader;

const APPLIED_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// For how many election timeouts a follower can stay current if it is cut off together with its leader: two until that
/// leader's pulses to the other replicas fail, plus a lease. Only in a group of more than three can the other replicas
/// form a quorum meanwhile.
const CUT_OFF_TIMEOUTS: u32 = 3;

/// One group's state for follower reads. It covers both the leader's and the follower's side.
#[derive(Default)]
pub(crate) struct FollowerReads {
    commits: Mutex<LeaderCommits>,
    /// The term in which this follower has asked its leader to send every commit at once.
    asked_in: Mutex<Option<u64>>,
    /// The followers that have asked this leader to send every commit at once, each with the term of its request.
    watchers: Mutex<BTreeMap<ReplicaId, u64>>,
}

#[derive(Default)]
struct LeaderCommits {
    /// The highest commit index received. Heartbeats overtake appends, so the last request need not carry the highest.
    highest: Option<RaftLogId>,
    awaited: Option<AwaitedCommit>,
    /// The last time at which an earlier, already applied commit index was still the highest.
    reached: Option<Instant>,
}

/// A commit index that may not be applied yet.
#[derive(Clone, Copy)]
struct AwaitedCommit {
    committed: Option<RaftLogId>,
    /// The last time at which `committed` was still the highest.
    at: Instant,
}

impl LeaderCommits {
    fn record(&mut self, committed: Option<RaftLogId>, at: Instant, applied: Option<RaftLogId>) {
        self.highest = self.highest.max(committed);
        self.reached = self.current_at(applied);
        if self
            .awaited
            .is_none_or(|it| it.committed <= applied || it.committed == self.highest)
        {
            self.awaited = Some(AwaitedCommit {
                committed: self.highest,
                at,
            });
        }
    }

    fn current_at(&self, applied: Option<RaftLogId>) -> Option<Instant> {
        let reached = self.awaited.filter(|it| it.committed <= applied);
        self.reached.max(reached.map(|it| it.at))
    }
}

impl FollowerReads {
    pub(crate) fn add_watcher(&self, follower: ReplicaId, term: u64) {
        self.watchers.lock().insert(follower, term);
    }

    pub(crate) fn is_watcher(&self, follower: ReplicaId, term: u64) -> bool {
        self.watchers.lock().get(&follower) == Some(&term)
    }
}

impl GroupShared {
    /// Notes the commit index of an accepted request that arrived at `at`.
    pub(crate) fn record_leader_commit(&self, position: FollowerPosition, at: Instant) {
        // A new leader may not know everything that is committed until it has committed an entry of its own term.
        if position
            .committed
            .is_some_and(|it| *it.leader_id == position.vote.leader_id.term)
        {
            let applied = self.last_applied();
            let commits = &self.links.follower_reads.commits;
            commits.lock().record(position.committed, at, applied);
        }
    }
}

impl LogGroup {
    /// Whether this is a follower that consumers may read from.
    pub fn is_current_follower(&self) -> bool {
        let group = &self.group;
        let shared = &self.group.shared;
        let current_at = match group.instances.dormant() {
            Some(dormant) => dormant.followed().and_then(|leader| leader.heard()),
            None => {
                let applied = shared.last_applied();
                let commits = &shared.links.follower_reads.commits;
                let applied_at = commits.lock().current_at(applied);
                applied_at.max(group.instances.ticks.pulsed_at())
            }
        };
        current_at.is_some_and(|at| at.elapsed() < group.instances.lease())
            && group.known_leader() != Some(group.replica)
            && group.stopped().is_none()
    }

    /// Asks the leader to send this follower each new commit index at once, instead of with the next batch or
    /// heartbeat.
    pub fn watch_commits(&self) {
        let KnownLeader {
            leader: Some(leader),
            term,
        } = self.leader()
        else {
            return;
        };
        let asked_in = &self.group.shared.links.follower_reads.asked_in;
        if asked_in.lock().replace(term.get()) == Some(term.get()) {
            return;
        }
        let links = self.group.shared.links.clone();
        let asked = self.ask(leader, RequestKind::WatchCommits);
        process::spawn_on(self.runtime(), async move {
            // Ask again after a failure, but not after a refusal: a leader of an older version always refuses.
            if !matches!(asked.await, Ok(_) | Err(PeerCallError::Refused { .. })) {
                *links.follower_reads.asked_in.lock() = None;
            }
        });
    }

    /// Waits until each of `followers` has applied everything that this leader has applied, or can no longer be
    /// current.
    #[boxed]
    pub async fn await_followers(&self, followers: &[ReplicaId]) {
        let end = self.group.shared.applied.read().position.next().get();
        let has_applied = |mut reply: PeerReply| reply.head.try_get_u64().is_ok_and(|it| it >= end);
        let applied = followers.iter().copied().map(|follower| async move {
            while !self
                .ask(follower, RequestKind::AppliedIndex)
                .await
                .is_ok_and(has_applied)
            {
                sleep(APPLIED_POLL_INTERVAL).await;
            }
        });
        let Members { voters, learners } = self.members();
        let timeouts = match voters.len() + learners.len() {
            ..=3 => 1,
            _ => CUT_OFF_TIMEOUTS,
        };
        let patience = self.group.instances.election_timeout * timeouts;
        let _ = timeout(patience, join_all(applied)).await;
    }

    fn ask(
        &self,
        to: ReplicaId,
        kind: RequestKind,
    ) -> impl Future<Output = Result<PeerReply, PeerCallError>> + use<> {
        let instances = &self.group.instances;
        instances.ask(to, kind, Bytes::new(), instances.election_timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::raft_id;

    #[test]
    fn a_follower_is_as_current_as_the_last_commit_index_that_it_has_applied() {
        let id = |index| Some(raft_id(1, index));
        let mut commits = LeaderCommits::default();
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        // Always one entry behind.
        for second in 1..=5 {
            commits.record(id(second), at(second), id(second - 1));
        }
        assert_eq!(commits.current_at(id(4)), Some(at(4)));
        // A heartbeat, and then the appends that it has overtaken.
        commits.record(id(90), at(6), id(5));
        commits.record(id(6), at(7), id(6));
        assert_eq!(commits.current_at(id(89)), Some(at(5)));
        assert_eq!(commits.current_at(id(90)), Some(at(7)));
    }
}
