//! Asks a group's coordinator, where that is this broker.

use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, GroupName};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use super::coordinator::confirm;
use super::delete::DeleteGroup;
use super::describe::{DescribeGroup, listing};
use super::request::Request;
use super::work::Asked;
use super::{
    Assigned, ClassicHeartbeat, CommitOffsets, CommittedOffset, Coordinator, DeleteOffsets,
    FetchOffsets, GroupDescription, GroupHeartbeat, GroupListing, JoinClassicGroup, JoinGroup,
    Joined, LeaveGroup, SyncClassicGroup,
};
use crate::{Broker, ChangeError, CommitError, DeleteOffsetError, GroupError};

/// How long a member may be silent that does not say. Longer than a coordinator's successor takes; whose connection breaks is
/// missed much sooner.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a member is to be heard of, at least.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);

/// Bounds of session timeouts; the longest is Kafka's.
const SESSION_TIMEOUTS: std::ops::RangeInclusive<Duration> =
    Duration::from_secs(1)..=Duration::from_secs(30 * 60);

/// How long a request waits for somebody to coordinate.
const COORDINATOR_WAIT_MAX: Duration = Duration::from_secs(5);

/// How soon it looks again.
const COORDINATOR_RETRY: Duration = Duration::from_millis(20);

impl Broker {
    /// The broker that coordinates a group, as far as this one knows.
    pub fn coordinator_of(&self, group: &GroupName) -> Option<BrokerId> {
        self.leader_of_coordinator(self.coordinators.of(group))
    }

    /// The brokers that coordinate any groups; `None` for those of which nobody is known now.
    pub fn coordinators(&self) -> Vec<Option<BrokerId>> {
        let all = self.coordinators.iter();
        all.map(|one| self.leader_of_coordinator(one)).collect()
    }

    fn leader_of_coordinator(&self, coordinator: &Coordinator) -> Option<BrokerId> {
        let told = self.neighbours.leader(coordinator.group_id());
        let told = told.map(|view| (view.term, view.leader));
        let own = coordinator.group().and_then(|group| {
            let status = group.status();
            Some((status.term, status.leader?, group.hears_leader()))
        });
        let newest = match own {
            // Whoever is cut off knows the last leader for ever, perhaps itself: members are to ask others.
            Some((term, _, false)) => told.filter(|(newer, _)| *newer > term),
            Some((term, leader, true)) => {
                let known = [(term, leader)].into_iter().chain(told);
                known.max_by_key(|(term, _)| *term)
            }
            None => told,
        };
        self.broker_of(newest?.1)
    }

    /// Joins a group, or changes what a member wants. A member that joins anew holds nothing.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn join_group(&self, request: JoinGroup) -> Result<Assigned, GroupError> {
        check_session_timeout(request.settings.session_timeout_ms)?;
        request.settings.subscription.check()?;
        self.ask(request).await
    }

    /// Says that a member is there and what it holds; learns what it shall hold.
    ///
    /// # Errors
    /// [`GroupError`]: a member that is unknown gives all its partitions up, and joins again.
    pub async fn heartbeat_group(&self, request: GroupHeartbeat) -> Result<Assigned, GroupError> {
        self.ask(request).await
    }

    /// Leaves a group.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn leave_group(&self, request: LeaveGroup) -> Result<(), GroupError> {
        self.ask(request).await
    }

    /// Commits offsets: one result for each, in the same order.
    ///
    /// # Errors
    /// [`GroupError`]: nothing was committed, or that is unknown.
    pub async fn commit_offsets(
        &self,
        request: CommitOffsets,
    ) -> Result<Vec<Result<(), CommitError>>, GroupError> {
        self.ask(request).await
    }

    /// How far a group has come.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn committed_offsets(
        &self,
        request: FetchOffsets,
    ) -> Result<Vec<CommittedOffset>, GroupError> {
        self.ask(request).await
    }

    /// The groups that this broker coordinates, by name. Other brokers coordinate others: see [`Broker::coordinators`].
    ///
    /// # Errors
    /// [`ChangeError`], where a quorum does not confirm that it does.
    pub async fn list_groups(&self) -> Result<Vec<GroupListing>, ChangeError> {
        let mut groups = Vec::new();
        for coordinator in self.coordinators.iter() {
            let Some(group) = coordinator.group().filter(|group| group.serves()) else {
                continue;
            };
            confirm(self, group).await?;
            group.read(|machine| {
                let kept = machine.groups().groups.iter();
                groups.extend(kept.map(|(name, kept)| listing(name, &kept.group)));
            });
        }
        groups.sort_by(|left, right| left.group.cmp(&right.group));
        Ok(groups)
    }

    /// Forgets what a group has committed for some partitions: one result for each, in the same order.
    ///
    /// # Errors
    /// [`GroupError`]: nothing was forgotten, or that is unknown.
    pub async fn delete_offsets(
        &self,
        request: DeleteOffsets,
    ) -> Result<Vec<Result<(), DeleteOffsetError>>, GroupError> {
        self.ask(request).await
    }

    /// One group, with its members and offsets.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn describe_group(&self, group: GroupName) -> Result<GroupDescription, GroupError> {
        self.ask(DescribeGroup { group }).await
    }

    /// Deletes a group that has no members, with all that it has committed.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn delete_group(&self, group: GroupName) -> Result<(), GroupError> {
        self.ask(DeleteGroup { group }).await
    }

    /// Joins a classic group; the answer waits until all have.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn join_classic_group(
        &self,
        request: JoinClassicGroup,
    ) -> Result<Joined, GroupError> {
        check_session_timeout(request.session_timeout_ms)?;
        self.ask(request).await
    }

    /// What a classic group's leader has given a member; the leader brings it.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn sync_classic_group(&self, request: SyncClassicGroup) -> Result<Bytes, GroupError> {
        self.ask(request).await
    }

    /// Says that a member of a classic group is there.
    ///
    /// # Errors
    /// [`GroupError`].
    pub async fn heartbeat_classic_group(
        &self,
        request: ClassicHeartbeat,
    ) -> Result<(), GroupError> {
        self.ask(request).await
    }

    /// Waits a while for somebody to coordinate: between two there is none for a moment.
    async fn ask<R: Request>(&self, request: R) -> Result<R::Answer, GroupError> {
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
                return Err(unavailable(ChangeError::Stopped {
                    reason: reason.to_owned(),
                }));
            }
            if coordinator
                .group()
                .is_some_and(|group| group.serves() || group.status().stopped.is_some())
            {
                break;
            }
            let leader = self.leader_of_coordinator(coordinator);
            if leader.is_some_and(|leader| leader != here) || Instant::now() >= deadline {
                let coordinator = leader.filter(|leader| *leader != here);
                return Err(GroupError::NotCoordinator {
                    group: name,
                    coordinator,
                });
            }
            sleep(COORDINATOR_RETRY).await;
        }
        let (caller, answered) = oneshot::channel();
        let work = Asked {
            request,
            answer: None,
            caller,
        };
        if coordinator.queue.send(Box::new(work)).await.is_err() {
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
