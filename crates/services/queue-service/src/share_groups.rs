//! Share groups (KIP-932): consumers that share the records of topics, whatever the number of partitions.
//!
//! The members are in the groups' coordinator. The progress is one window queue per group and topic, so leases and
//! delivery counts are replicated in the partition's own log. The group's configs are in the topology.
//!
//! Every member is assigned every partition of its topics. Leases already keep members apart, so this needs no
//! rebalance, and no member idles while another partition has a backlog.

mod acquire;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use broker::{GroupError, ShareHeartbeat};
use futures_util::future::join_all;
use model::{GroupName, MemberId, TopicId, TopicName};
use queues::OwnerTag;
use tokio::time::timeout;
use topology::{
    FieldTable, FieldValue, QueueDeclaration, QueueDefinition, QueuePath, TopologyChange,
    WindowStart, share_group_start,
};

use crate::{QueueError, QueueService};

pub use acquire::{AcquireError, AcquireOutput, AcquireParams, AcquiredBatches, SharePartition};

/// How long a heartbeat waits for new queues, and how many it declares. The next heartbeat continues.
const DECLARE_WAIT_MAX: Duration = Duration::from_secs(5);
const DECLARES_MAX: usize = 64;

/// A topic of which a member may read every partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AssignedTopic {
    /// The topic's id.
    pub id: TopicId,
    /// How many partitions the topic has.
    pub partition_count: u32,
}

/// A member's epoch, and the topics of which it may read every partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareAssignment {
    /// The member epoch for the next heartbeat.
    pub epoch: u32,
    /// The topics.
    pub topics: Vec<AssignedTopic>,
}

/// The owner tag of a member's leases: FNV-1a of the member id. The tag is stored, so it must be the same in every
/// release.
pub fn share_owner(member: &MemberId) -> OwnerTag {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    OwnerTag(member.as_str().bytes().fold(0xcbf2_9ce4_8422_2325, step))
}

impl QueueService {
    /// Joins a share group or renews a member's session. A topic is assigned once its queue exists, so the group's
    /// start in it is fixed before the member fetches.
    #[boxed]
    pub async fn heartbeat_share_group(
        self: &Arc<Self>,
        request: ShareHeartbeat,
    ) -> Result<ShareAssignment, GroupError> {
        let group = request.group.clone();
        if request.epoch.is_none() {
            self.enable_share_groups(&group).await?;
        }
        let membership = self.broker.heartbeat_share_member(request).await?;
        self.declare_missing(&group, &membership.topics).await?;
        let assigned = membership.topics.iter().filter_map(|topic| {
            let (_, id) = self.share_queue(&group, topic)?.topic()?;
            Some(AssignedTopic {
                id,
                partition_count: self.broker.partition_count(topic)?,
            })
        });
        Ok(ShareAssignment {
            epoch: membership.epoch,
            topics: assigned.collect(),
        })
    }

    /// Deletes a group that has no members, with all that it has committed, or a share group with its queues.
    #[boxed]
    pub async fn delete_group(self: &Arc<Self>, group: GroupName) -> Result<(), GroupError> {
        // Wait before deleting the group. Otherwise a member that joins during the wait would lose its queue.
        let queues = self.topology(|topology| topology.share_queues(group.as_str()));
        self.await_forwarding(&Vec::from_iter(queues.iter().map(|queue| queue.number)))
            .await;
        let deleted = self.broker.delete_group_state(group.clone()).await;
        // A failed request may have deleted a share group and left its queues.
        let is_deleted = matches!(deleted, Ok(()) | Err(GroupError::UnknownGroup { .. }));
        if is_deleted && self.queues_enabled() && self.delete_share_queues(&group).await? {
            return Ok(());
        }
        deleted
    }

    /// Checks that a share group has no members, before its progress is changed. `creates` creates a missing group.
    #[boxed]
    pub async fn require_empty_share_group(
        self: &Arc<Self>,
        group: &GroupName,
        creates: bool,
    ) -> Result<(), GroupError> {
        if creates {
            self.enable_share_groups(group).await?;
        }
        self.broker
            .check_share_group_is_empty(group.clone(), creates)
            .await
    }

    /// The queue of a group for the topic that has this name now, as far as this broker knows.
    pub fn share_queue(
        &self,
        group: &GroupName,
        topic: &TopicName,
    ) -> Option<Arc<QueueDefinition>> {
        let id = self.broker.id_of_topic(topic)?;
        let path = QueuePath::of_share_group(group.as_str(), topic.as_str());
        let queue = self.topology(|known| known.queue(&path.vhost, &path.name).ok().cloned())?;
        let is_of_group = queue.declared.share_group.as_deref() == Some(group.as_str());
        let (_, topic_id) = queue.topic()?;
        (is_of_group && topic_id == id).then_some(queue)
    }

    /// Finds or declares the queue of a group for a topic, replacing that of an earlier topic of this name.
    #[boxed]
    pub async fn declare_share_queue(
        self: &Arc<Self>,
        group: &GroupName,
        topic: &TopicName,
    ) -> Result<Arc<QueueDefinition>, QueueError> {
        // The window's start must follow the group's newest configs.
        self.confirm_topology().await?;
        if let Some(queue) = self.share_queue(group, topic) {
            return Ok(queue);
        }
        let configs = self.topology(|topology| topology.share_group_configs(group.as_str()));
        let declaration = declaration(group, topic, share_group_start(&configs));
        Ok(self.declare_queue(declaration).await?.queue)
    }

    /// Deletes the queues of a group that no longer exists; returns whether it had any.
    async fn delete_share_queues(self: &Arc<Self>, group: &GroupName) -> Result<bool, GroupError> {
        // Ignore a failure, because deleting a consumer group must not depend on the topology. Repeating the request
        // deletes any queue that is missed.
        let _ = self.refresh_topology().await;
        let queues = self.topology(|topology| topology.share_queues(group.as_str()));
        if queues.is_empty() {
            return Ok(false);
        }
        let numbers = queues.iter().map(|queue| queue.number).collect();
        match self
            .change_topology(TopologyChange::DeleteQueues(numbers))
            .await
        {
            Ok(_) => Ok(true),
            Err(error) => Err(queue_failed(group, &error)),
        }
    }

    async fn enable_share_groups(self: &Arc<Self>, group: &GroupName) -> Result<(), GroupError> {
        let enabled = self.enable_queues().await;
        enabled.map_err(|reason| GroupError::Unavailable {
            group: group.clone(),
            reason,
        })
    }

    /// Declares the missing queues of the topics that exist. Fails only if a retry cannot help.
    async fn declare_missing(
        self: &Arc<Self>,
        group: &GroupName,
        topics: &BTreeSet<TopicName>,
    ) -> Result<(), GroupError> {
        let mut declares = Vec::new();
        for topic in topics {
            if declares.len() < DECLARES_MAX
                && self.share_queue(group, topic).is_none()
                && let Some(id) = self.broker.id_of_topic(topic)
            {
                declares.push(async move {
                    let error = self.declare_share_queue(group, topic).await.err()?;
                    // A topic that was deleted meanwhile is just not assigned.
                    (self.broker.id_of_topic(topic) == Some(id)).then_some(error)
                });
            }
        }
        let declared = timeout(DECLARE_WAIT_MAX, join_all(declares)).await;
        let mut errors = declared.into_iter().flatten().flatten();
        match errors.find(|error| !may_retry(error)) {
            Some(error) => Err(queue_failed(group, &error)),
            None => Ok(()),
        }
    }
}

fn declaration(group: &GroupName, topic: &TopicName, start: WindowStart) -> QueueDeclaration {
    const START: &str = "x-strandline-start";
    let (key, start) = match start {
        WindowStart::Earliest => (START, FieldValue::from("earliest")),
        WindowStart::Latest => (START, FieldValue::from("latest")),
        WindowStart::Since(time) => (START, FieldValue::from(time.as_millis())),
        WindowStart::Ago(age) => {
            let millis = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
            ("x-strandline-start-ago", FieldValue::from(millis))
        }
    };
    let arguments = FieldTable::default().with("x-strandline-topic", topic.as_str().into());
    QueueDeclaration {
        path: QueuePath::of_share_group(group.as_str(), topic.as_str()),
        is_durable: true,
        is_auto_delete: false,
        owner: None,
        arguments: arguments.with(key, start),
        share_group: Some(group.as_str().into()),
    }
}

/// Whether a share group's client should retry after this error: always, unless the topology has refused the change.
/// The rule is wider than [`QueueError::is_transient`], and includes a queue that was deleted meanwhile, for example.
const fn may_retry(error: &QueueError) -> bool {
    !matches!(error, QueueError::Topology(_))
}

fn queue_failed(group: &GroupName, error: &QueueError) -> GroupError {
    GroupError::QueueFailed {
        group: group.clone(),
        reason: error.to_string(),
        is_transient: may_retry(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_members_owner_tag_is_the_same_in_every_release() {
        let member = MemberId::new("foobar").unwrap();
        assert_eq!(share_owner(&member).0, 0x8594_4171_f739_67e8);
    }
}
