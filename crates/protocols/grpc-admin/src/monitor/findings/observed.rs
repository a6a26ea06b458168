//! What a broker observes of the cluster's health, and since when each condition has held.

use std::time::Duration;

use broker::FaultyPartition;
use model::{BrokerId, PartitionIndex, TopicName};
use rpc::v1;

use super::starts::{ConditionStart, ConditionStarts};
use crate::monitor::brokers::queue_resource;
use crate::monitor::groups::{name_of, without_hidden_topics};

/// The state of the cluster at one time.
#[derive(Clone, Debug, Default)]
pub(super) struct HealthObservation {
    pub(super) now_ms: i64,
    /// Sorted by topic and partition.
    pub(super) partitions: Vec<FaultyPartition>,
    /// Sorted.
    pub(super) unreachable: Vec<BrokerId>,
    /// The topics with one or two replicas, if the cluster could give them three. Sorted.
    pub(super) few_replicas: Vec<TopicName>,
    /// The moves that have a problem.
    pub(super) blocked_moves: Vec<v1::Move>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum HealthCondition {
    Leaderless(TopicName, PartitionIndex),
    InDoubt(TopicName, PartitionIndex),
    OutOfSync(TopicName, PartitionIndex, BrokerId),
    Unreachable(BrokerId),
    MoveBlocked(String, i32),
}

impl HealthCondition {
    /// How long it must hold to be a finding.
    fn duration_min(&self, transient_max: Duration) -> Duration {
        match self {
            Self::Leaderless(..) | Self::InDoubt(..) | Self::Unreachable(_) => transient_max,
            Self::MoveBlocked(..) => Duration::from_secs(60),
            Self::OutOfSync(..) => Duration::from_secs(5 * 60),
        }
    }
}

impl HealthObservation {
    /// Updates `starts` with the conditions of this observation.
    pub(super) fn note_in(&self, starts: &mut ConditionStarts<HealthCondition>) {
        let mut holding = Vec::new();
        for fault in &self.partitions {
            let (topic, index) = (|| fault.topic.clone(), fault.partition);
            if !fault.has_leader {
                holding.push(HealthCondition::Leaderless(topic(), index));
            }
            if !fault.in_doubt.is_empty() {
                holding.push(HealthCondition::InDoubt(topic(), index));
            }
            let lagging = fault.out_of_sync.iter();
            holding.extend(lagging.map(|id| HealthCondition::OutOfSync(topic(), index, *id)));
        }
        let brokers = self.unreachable.iter().copied();
        holding.extend(brokers.map(HealthCondition::Unreachable));
        let moves = self.blocked_moves.iter();
        holding.extend(
            moves.map(|one| HealthCondition::MoveBlocked(one.topic.clone(), one.partition)),
        );
        starts.observe(holding, self.now_ms);
    }
}

/// All that findings are made from.
pub(super) struct HealthEvidence<'a> {
    /// The observing broker.
    pub(super) here: BrokerId,
    pub(super) observed: HealthObservation,
    pub(super) starts: ConditionStarts<HealthCondition>,
    /// Shorter conditions mend themselves: an election, a restart, a repair.
    pub(super) transient_max: Duration,
    /// The stopped replicas, with their brokers.
    pub(super) stopped: Vec<(i32, &'a v1::StoppedReplica)>,
    pub(super) disks: Vec<(i32, &'a v1::DiskSpace)>,
    /// The queues whose messages or dead letters wait, each summed over the brokers.
    pub(super) queues: Vec<v1::QueueSample>,
    /// The groups that are stuck, falling back or abandoned.
    pub(super) groups: Vec<v1::GroupSummary>,
    /// The transactions that have been open for too long, as far as the caller may see them.
    pub(super) transactions: Vec<v1::DescribeTransactionResponse>,
    /// The transforms that the caller may see.
    pub(super) transforms: Vec<v1::TransformInfo>,
    pub(super) hanging: Vec<&'a v1::HangingTransactionSample>,
    /// The replicas whose cleaner is behind, with their brokers.
    pub(super) uncleaned: Vec<(i32, &'a v1::StoppedReplica)>,
    /// Whether the caller may learn about brokers, disks and moves.
    pub(super) sees_cluster: bool,
}

impl HealthEvidence<'_> {
    /// Removes the topics, queues and groups that are not visible. Rules name a queue as a topic.
    pub(super) fn hide(
        &mut self,
        is_topic_visible: impl Fn(&str) -> bool,
        is_group_visible: impl Fn(&str) -> bool,
    ) {
        self.observed
            .partitions
            .retain(|one| is_topic_visible(one.topic.as_str()));
        self.observed
            .few_replicas
            .retain(|topic| is_topic_visible(topic.as_str()));
        self.observed
            .blocked_moves
            .retain(|one| is_topic_visible(&one.topic));
        self.uncleaned
            .retain(|(_, one)| is_topic_visible(&one.topic));
        self.hanging.retain(|one| is_topic_visible(&one.topic));
        self.stopped.retain(|(_, one)| is_topic_visible(&one.topic));
        self.queues
            .retain(|one| is_topic_visible(&queue_resource(one)));
        self.groups.retain(|one| is_group_visible(name_of(one)));
        for group in &mut self.groups {
            *group = without_hidden_topics(group, &is_topic_visible);
        }
    }

    /// The start of a condition that has held long enough to be a finding.
    pub(super) fn lasting(&self, condition: &HealthCondition) -> Option<ConditionStart> {
        let start = self.starts.of(condition)?;
        let duration_min = condition.duration_min(self.transient_max);
        let has_lasted = start.has_lasted(duration_min, self.observed.now_ms);
        has_lasted.then_some(start)
    }
}
