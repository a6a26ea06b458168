//! The group API of [`Broker`]: queues requests for a coordinator that this broker leads.

use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use groups::{
    ClassicHeartbeat, CommitOffsets, CommittedOffset, CoordinatorRequest, DeleteGroup,
    DeleteOffsets, DescribeGroup, FetchOffsets, GroupDetails, GroupHeartbeat, GroupOverview,
    JoinClassicGroup, JoinGroup, JoinedGeneration, LeaveGroup, LeaveShareGroup, MemberAssignment,
    RequireEmptyShareGroup, ShareHeartbeat, ShareMembership, SyncClassicGroup, coordinator_work,
};
use model::{BrokerId, GroupName};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::CoordinatorShard;
use super::coordinator::confirm;
use crate::{Broker, ChangeError, CommitError, DeleteOffsetError, GroupError};

/// The allowed session timeouts. The maximum is Kafka's.
const SESSION_TIMEOUTS: std::ops::RangeInclusive<Duration> =
    Duration::from_secs(1)..=Duration::from_secs(30 * 60);

/// How long a request waits for a coordinator to be elected.
const COORDINATOR_WAIT_MAX: Duration = Duration::from_secs(5);

const COORDINATOR_RETRY: Duration = Duration::from_millis(20);

impl Broker {
    /// The broker that coordinates a group, as far as this one knows.
    pub fn coordinator_of(&self, group: &GroupName) -> Option<BrokerId> {
        self.leader_of_coordinator(self.coordinators.of(group))
    }

    /// Each coordinator's broker; `None` if unknown.
    pub fn coordinators(&self) -> Vec<Option<BrokerId>> {
        let all = self.coordinators.iter();
        all.map(|one| self.leader_of_coordinator(one)).collect()
    }

    /// The brokers that may become coordinators: all state groups have the same voters.
    pub fn coordinator_candidates(&self) -> Vec<BrokerId> {
        self.brokers_of(&self.metadata.members().voters)
    }

    fn leader_of_coordinator(&self, coordinator: &CoordinatorShard) -> Option<BrokerId> {
        let gossiped = self.gossip.leader(coordinator.group_id());
        let gossiped = gossiped.map(|view| (view.term, view.leader));
        let own = coordinator.group().and_then(|group| {
            let status = group.status();
            Some((status.term, status.leader?, group.hears_leader()))
        });
        let newest = match own {
            // An isolated replica remembers its last leader for ever, possibly itself: members must try other brokers.
            Some((term, _, false)) => gossiped.filter(|(newer, _)| *newer > term),
            Some((term, leader, true)) => {
                let known = [(term, leader)].into_iter().chain(gossiped);
                known.max_by_key(|(term, _)| *term)
            }
            None => gossiped,
        };
        self.broker_of(newest?.1)
    }

    /// Joins a group or updates a member's subscription. A joining member holds no partitions.
    #[boxed]
    pub async fn join_group(&self, request: JoinGroup) -> Result<MemberAssignment, GroupError> {
        check_session_timeout(request.settings.session_timeout_ms)?;
        request.settings.subscription.check()?;
        self.call_coordinator(request).await
    }

    /// Renews a member's session, reports the partitions that it holds and returns its assignment.
    ///
    /// # Errors
    /// After [`GroupError::UnknownMember`] the member must release all partitions and rejoin.
    #[boxed]
    pub async fn heartbeat_group(
        &self,
        request: GroupHeartbeat,
    ) -> Result<MemberAssignment, GroupError> {
        self.call_coordinator(request).await
    }

    /// Leaves a group.
    #[boxed]
    pub async fn leave_group(&self, request: LeaveGroup) -> Result<(), GroupError> {
        self.call_coordinator(request).await
    }

    /// Commits offsets: one result for each, in the same order.
    ///
    /// # Errors
    /// [`GroupError`]: nothing was committed, or the outcome is unknown.
    #[boxed]
    pub async fn commit_offsets(
        &self,
        request: CommitOffsets,
    ) -> Result<Vec<Result<(), CommitError>>, GroupError> {
        self.note_missed(&request);
        self.call_coordinator(request).await
    }

    /// Fetches a group's committed offsets.
    #[boxed]
    pub async fn committed_offsets(
        &self,
        request: FetchOffsets,
    ) -> Result<Vec<CommittedOffset>, GroupError> {
        self.call_coordinator(request).await
    }

    /// The groups that this broker coordinates, sorted by name. For a complete list, ask each broker in
    /// [`Broker::coordinators`].
    ///
    /// # Errors
    /// [`ChangeError`] if no quorum confirms that this broker is the coordinator.
    #[boxed]
    pub async fn list_groups(&self) -> Result<Vec<GroupOverview>, ChangeError> {
        let mut groups = self.list_all_groups().await?;
        groups.retain(|it| it.group.of_transform().is_none());
        Ok(groups)
    }

    /// Like [`Broker::list_groups`], but includes the groups of transforms.
    #[boxed]
    pub async fn list_all_groups(&self) -> Result<Vec<GroupOverview>, ChangeError> {
        let mut groups = Vec::new();
        for coordinator in self.coordinators.iter() {
            let Some(group) = coordinator.group().filter(|group| group.serves()) else {
                continue;
            };
            confirm(self, group).await?;
            group.read(|machine| groups.extend(machine.groups.overviews()));
        }
        groups.sort_by(|left, right| left.group.cmp(&right.group));
        Ok(groups)
    }

    /// Deletes committed offsets: one result per partition, in request order.
    ///
    /// # Errors
    /// [`GroupError`]: nothing was deleted, or the outcome is unknown.
    #[boxed]
    pub async fn delete_offsets(
        &self,
        request: DeleteOffsets,
    ) -> Result<Vec<Result<(), DeleteOffsetError>>, GroupError> {
        self.call_coordinator(request).await
    }

    /// Describes one group, with its members and offsets.
    #[boxed]
    pub async fn describe_group(&self, group: GroupName) -> Result<GroupDetails, GroupError> {
        self.call_coordinator(DescribeGroup { group }).await
    }

    /// Deletes a group that has no members, with its committed offsets. A share group's queues are not deleted, so a
    /// client's request must go through the queue service's `delete_group` instead.
    #[boxed]
    pub async fn delete_group_state(&self, group: GroupName) -> Result<(), GroupError> {
        self.call_coordinator(DeleteGroup { group }).await
    }

    /// Joins a share group or renews a member's session.
    #[boxed]
    pub async fn heartbeat_share_member(
        &self,
        request: ShareHeartbeat,
    ) -> Result<ShareMembership, GroupError> {
        self.call_coordinator(request).await
    }

    /// Leaves a share group. The member keeps its leases until its share sessions end or the leases expire.
    #[boxed]
    pub async fn leave_share_group(&self, request: LeaveGroup) -> Result<(), GroupError> {
        self.call_coordinator(LeaveShareGroup(request)).await
    }

    /// Checks that a share group has no members. `creates` creates a missing group.
    #[boxed]
    pub async fn check_share_group_is_empty(
        &self,
        group: GroupName,
        creates: bool,
    ) -> Result<(), GroupError> {
        self.call_coordinator(RequireEmptyShareGroup { group, creates })
            .await
    }

    /// Joins a classic group; returns once the join phase completes.
    #[boxed]
    pub async fn join_classic_group(
        &self,
        request: JoinClassicGroup,
    ) -> Result<JoinedGeneration, GroupError> {
        check_session_timeout(request.session_timeout_ms)?;
        self.call_coordinator(request).await
    }

    /// Returns a classic member's assignment. The leader's request supplies all assignments.
    #[boxed]
    pub async fn sync_classic_group(&self, request: SyncClassicGroup) -> Result<Bytes, GroupError> {
        self.call_coordinator(request).await
    }

    /// Renews a classic member's session.
    #[boxed]
    pub async fn heartbeat_classic_group(
        &self,
        request: ClassicHeartbeat,
    ) -> Result<(), GroupError> {
        self.call_coordinator(request).await
    }

    /// Queues a request at the group's coordinator and waits for the answer. While an election is in progress and can
    /// succeed, first waits up to `COORDINATOR_WAIT_MAX` for it.
    pub(super) async fn call_coordinator<R: CoordinatorRequest>(
        &self,
        request: R,
    ) -> Result<R::Answer, GroupError> {
        let coordinator = self.coordinators.of(request.group());
        let deadline = Instant::now() + COORDINATOR_WAIT_MAX;
        let name = request.group().clone();
        let unavailable = |reason| GroupError::Unavailable {
            group: name.clone(),
            reason,
        };
        let here = self.settings.identity.broker;
        loop {
            if self.is_stopping() {
                return Err(unavailable(ChangeError::ShuttingDown));
            }
            if let Some(reason) = coordinator.problem() {
                return Err(unavailable(ChangeError::Stopped { reason }));
            }
            let state = coordinator.group();
            let is_cut_off = state.is_some_and(|state| self.is_cut_off_from(state));
            if state.is_some_and(|state| {
                (state.serves() && !is_cut_off) || state.status().stopped.is_some()
            }) {
                break;
            }
            let leader = self.leader_of_coordinator(coordinator);
            let is_elsewhere = leader.is_some_and(|leader| leader != here);
            if is_elsewhere || is_cut_off || Instant::now() >= deadline {
                let coordinator = leader.filter(|leader| *leader != here);
                return Err(GroupError::NotCoordinator {
                    group: name,
                    coordinator,
                });
            }
            sleep(COORDINATOR_RETRY).await;
        }
        let (caller, answered) = oneshot::channel();
        let work = coordinator_work(request, caller);
        if coordinator.queue.send(work).await.is_err() {
            return Err(unavailable(ChangeError::ShuttingDown));
        }
        answered
            .await
            .unwrap_or_else(|_| Err(unavailable(ChangeError::OutcomeUnknown)))
    }
}

fn check_session_timeout(wanted_ms: u32) -> Result<(), GroupError> {
    let wanted = Duration::from_millis(wanted_ms.into());
    let millis = |bound: &Duration| bound.as_millis() as u64;
    match SESSION_TIMEOUTS.contains(&wanted) {
        true => Ok(()),
        false => Err(GroupError::SessionTimeout {
            wanted_ms: wanted_ms.into(),
            min_ms: millis(SESSION_TIMEOUTS.start()),
            max_ms: millis(SESSION_TIMEOUTS.end()),
        }),
    }
}
