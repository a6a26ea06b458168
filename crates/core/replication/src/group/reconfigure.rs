//! Changes a group's members, one committed step at a time: a new leader can resume from any of them.
//!
//! ```text
//! add the missing ones as learners ─▶ wait until they have caught up ─▶ make the wanted ones voters (joint, then not)
//!   ─▶ transfer leadership, if the leader is leaving ─▶ remove unwanted learners
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::ReplicaId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, EmptyNode};

use super::RaftGroup;
use crate::error::{ProposeError, ReadIndexError, ReconfigureError, TransferError};
use crate::members::{Follower, Members, Reconfigured};
use crate::modes::Instance;
use crate::process;
use crate::raft::types::Types;

type MembershipChange = ChangeMembers<u64, EmptyNode>;

enum Step {
    Done,
    /// The last change was interrupted in its joint configuration.
    Finish,
    Change(MembershipChange),
    HandOver(ReplicaId),
    CatchUp {
        replica: ReplicaId,
        lag: u64,
    },
}

impl RaftGroup {
    /// Does one step towards the wanted members.
    pub(crate) async fn reconfigure(
        self: &Arc<Self>,
        wanted: &Members,
    ) -> Result<Reconfigured, ReconfigureError> {
        let this = self.clone();
        let wanted = wanted.clone();
        // Spawned so that the change completes even if the caller is cancelled.
        let stepped = process::spawn_on(&self.home, async move {
            let _alone = this
                .changing
                .try_lock()
                .map_err(|_| ReconfigureError::Busy)?;
            this.step_towards(&wanted).await
        });
        stepped.await.unwrap_or(Err(ReconfigureError::Unknown))
    }

    async fn step_towards(&self, wanted: &Members) -> Result<Reconfigured, ReconfigureError> {
        let term = self.serving_term().map_err(|error| match error {
            ProposeError::NotLeader { leader } => ReconfigureError::NotLeader { leader },
            other => ReconfigureError::Stopped {
                reason: other.to_string().into(),
            },
        })?;
        let raft = self.instances.awake().await;
        let raft = &*raft.map_err(|error| ReconfigureError::Stopped {
            reason: error.to_string().into(),
        })?;
        match self.next_step(raft, wanted, term)? {
            // A leader that was replaced without noticing has a stale membership.
            Step::Done => match self.confirm().await {
                Ok(()) => Ok(Reconfigured::Done),
                Err(ReadIndexError::NotLeader { leader }) => {
                    Err(ReconfigureError::NotLeader { leader })
                }
                Err(ReadIndexError::NoQuorum { .. }) => Err(ReconfigureError::Busy),
                Err(ReadIndexError::Stopped { reason }) => {
                    Err(ReconfigureError::Stopped { reason })
                }
            },
            Step::CatchUp { replica, lag } => Ok(Reconfigured::CatchingUp { replica, lag }),
            // An empty change leaves the joint configuration.
            Step::Finish => {
                let no_change = ChangeMembers::AddVoterIds(BTreeSet::new());
                self.change(raft, no_change).await
            }
            Step::Change(change) => self.change(raft, change).await,
            Step::HandOver(to) => match self.hand_over(to).await {
                Ok(()) => Ok(Reconfigured::Stepped),
                Err(TransferError::NotLeader { leader }) => {
                    Err(ReconfigureError::NotLeader { leader })
                }
                Err(error) => Err(ReconfigureError::Refused {
                    reason: error.to_string(),
                }),
            },
        }
    }

    fn next_step(
        &self,
        raft: &Instance,
        wanted: &Members,
        term: u64,
    ) -> Result<Step, ReconfigureError> {
        if wanted.voters.is_empty() {
            return Err(ReconfigureError::NoVoters);
        }
        let metrics = raft.server_metrics();
        let (effective, committed) = {
            let metrics = metrics.borrow_watched();
            let committed = metrics.committed_membership_config.clone();
            (metrics.membership_config.clone(), committed)
        };
        if effective.log_id() != committed.log_id() {
            return Err(ReconfigureError::Busy);
        }
        if effective.membership().get_joint_config().len() > 1 {
            return Ok(Step::Finish);
        }
        let now = self.members();
        // The throttle for replica moves is lifted while the quorum depends on a lagging voter.
        let moves = !wanted.voters.is_subset(&now.voters)
            && self
                .quorum_blocker(&now.voters, &self.followers())
                .is_none();
        let moves_in_term = if moves { term } else { u64::MAX };
        (self.shared.moves_in_term).store(moves_in_term, std::sync::atomic::Ordering::Relaxed);
        if let Some(step) = self.add_missing(wanted, &now, term) {
            return Ok(step);
        }
        let followers = self.followers();
        let rising = wanted.voters.difference(&now.voters);
        if let Some((replica, lag)) = self.furthest_behind(rising, &followers, term) {
            tracing::debug!(%replica, lag, "catching up");
            return Ok(Step::CatchUp { replica, lag });
        }
        // The leader stays a voter until it has transferred leadership.
        let mut voters = wanted.voters.clone();
        if now.voters.contains(&self.replica) {
            voters.insert(self.replica);
        }
        if voters != now.voters {
            let stands = |voters| self.quorum_blocker(voters, &followers);
            if let Some(one) = stands(&voters).or_else(|| stands(&wanted.voters)) {
                return Ok(Step::CatchUp {
                    replica: one.replica,
                    lag: one.lag,
                });
            }
            let voters = voters.iter().map(|id| id.get()).collect();
            return Ok(Step::Change(ChangeMembers::ReplaceAllVoters(voters)));
        }
        if !wanted.voters.contains(&self.replica) {
            return hand_over_step(wanted, &followers);
        }
        let unwanted: BTreeSet<u64> = now
            .learners
            .difference(&wanted.learners)
            .map(|id| id.get())
            .collect();
        if !unwanted.is_empty() {
            return Ok(Step::Change(ChangeMembers::RemoveNodes(unwanted)));
        }
        Ok(Step::Done)
    }

    /// The step that adds, as learners, the wanted replicas that are not members yet; `None` if there are none.
    fn add_missing(&self, wanted: &Members, now: &Members, term: u64) -> Option<Step> {
        let is_there = |id: &&ReplicaId| now.voters.contains(id) || now.learners.contains(id);
        let all = wanted.voters.union(&wanted.learners);
        let missing = all.filter(|id| !is_there(id));
        let missing: BTreeMap<_, _> = missing.map(|id| (id.get(), EmptyNode {})).collect();
        if missing.is_empty() {
            return None;
        }
        // Forget that these replicas had caught up: any such report dates from before their removal, and is stale.
        for id in missing.keys().copied().map(ReplicaId::new) {
            self.shared.links.established.record(id, term, false);
        }
        Some(Step::Change(ChangeMembers::AddNodes(missing)))
    }

    /// The future voter with the largest lag among those that are out of sync or still newcomers.
    fn furthest_behind<'a>(
        &self,
        rising: impl Iterator<Item = &'a ReplicaId>,
        followers: &[Follower],
        term: u64,
    ) -> Option<(ReplicaId, u64)> {
        let is_established = |replica| self.shared.links.established.is_established(replica, term);
        let lag_of = |replica: ReplicaId| {
            let known = followers.iter().find(|one| one.replica == replica);
            match known {
                Some(one) if one.is_in_sync && is_established(replica) => None,
                Some(one) => Some(one.lag),
                // The replica was just added and has not responded yet, so it counts as lacking the whole log.
                None => Some(self.shared.log.ends().end_index.get()),
            }
        };
        rising
            .copied()
            .filter(|replica| *replica != self.replica)
            .filter_map(|replica| Some((replica, lag_of(replica)?)))
            .max_by_key(|(_, lag)| *lag)
    }

    /// A follower that must catch up before `voters` have an in-sync quorum; `None` if they have one. Switching to such
    /// voters too early could deadlock: a replica's repair or readmission needs a confirmed leader, and confirming the
    /// leader would need that replica.
    fn quorum_blocker<'a>(
        &self,
        voters: &BTreeSet<ReplicaId>,
        followers: &'a [Follower],
    ) -> Option<&'a Follower> {
        let others = || followers.iter().filter(|one| voters.contains(&one.replica));
        let own = usize::from(voters.contains(&self.replica));
        let able = own + others().filter(|one| one.is_in_sync).count();
        if able * 2 > voters.len() {
            return None;
        }
        others()
            .filter(|one| !one.is_in_sync)
            .max_by_key(|one| one.lag)
    }

    async fn change(
        &self,
        raft: &Instance,
        change: MembershipChange,
    ) -> Result<Reconfigured, ReconfigureError> {
        tracing::info!(log = %self.shared.log.path().display(), %change, "changing the members");
        // Removed voters become learners; a later step removes them.
        match raft.change_membership(change, true).await {
            Ok(_) => Ok(Reconfigured::Stepped),
            Err(error) => Err(change_error(error)),
        }
    }
}

/// Picks the in-sync wanted voter with the least lag as the next leader, or waits for one to catch up.
fn hand_over_step(wanted: &Members, followers: &[Follower]) -> Result<Step, ReconfigureError> {
    let mut able = followers
        .iter()
        .filter(|one| wanted.voters.contains(&one.replica));
    let best = able
        .clone()
        .filter(|one| one.is_in_sync)
        .min_by_key(|one| one.lag);
    match (best, able.next()) {
        (Some(one), _) => Ok(Step::HandOver(one.replica)),
        (None, Some(one)) => Ok(Step::CatchUp {
            replica: one.replica,
            lag: one.lag,
        }),
        (None, None) => Err(ReconfigureError::Busy),
    }
}

fn change_error(error: RaftError<Types, ClientWriteError<Types>>) -> ReconfigureError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
            ReconfigureError::NotLeader {
                leader: forward.leader_id.map(ReplicaId::new),
            }
        }
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => ReconfigureError::Unknown,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_),
        )) => ReconfigureError::Busy,
        RaftError::APIError(error) => ReconfigureError::Refused {
            reason: error.to_string(),
        },
        RaftError::Fatal(_) => ReconfigureError::Unknown,
    }
}
