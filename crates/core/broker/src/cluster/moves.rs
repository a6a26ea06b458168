//! Describes replica moves in progress.

use std::collections::BTreeSet;

use metadata::{Partition, Topic};
use model::{BrokerId, PartitionIndex, ReplicaId, TopicName};

use crate::Broker;
use crate::partitions::LocalPartition;

/// A partition's move from some brokers to others.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaMove {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    /// The previous replicas' brokers that are still registered.
    pub from: Vec<BrokerId>,
    /// The target brokers; the first is the preferred leader.
    pub to: Vec<BrokerId>,
    pub state: ReplicaMoveState,
    /// The lag of the slowest new replica, in entries; known to the leader only.
    pub lag: Option<u64>,
    /// The approximate bytes that a new replica must copy; known to brokers with a replica only.
    pub bytes: Option<u64>,
    /// What blocks the move, for display.
    pub problem: Option<String>,
    /// The partition epoch after the move is committed. A broker that reports a lower epoch has not applied the move.
    pub epoch: u64,
}

/// The progress of a move.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaMoveState {
    /// Computed but not committed.
    Planned,
    /// Committed but not started, as far as this broker knows.
    Waiting,
    /// New replicas are catching up.
    CatchingUp,
    /// Old replicas are being removed.
    Leaving,
    Done,
}

/// A leadership transfer.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeadershipMove {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    /// The current leader, if any.
    pub from: Option<BrokerId>,
    pub to: BrokerId,
    /// The partition epoch after the change is committed.
    pub epoch: u64,
}

impl Broker {
    /// The moves in progress, sorted by topic and partition. With `broker`, only the moves from or to that broker.
    pub fn moves(&self, broker: Option<BrokerId>) -> Vec<ReplicaMove> {
        let mut moves = Vec::new();
        for topic in &self.moving_topics() {
            for (index, partition) in (0..).zip(topic.partitions()) {
                if partition.is_moving() {
                    moves.push(self.describe_move(topic, PartitionIndex::new(index), partition));
                }
            }
        }
        moves.retain(|it| broker.is_none_or(|id| it.from.contains(&id) || it.to.contains(&id)));
        moves
    }

    fn describe_move(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        partition: &Partition,
    ) -> ReplicaMove {
        let mut shown = self.planned_move(topic, index, &partition.moved_from, &partition.replicas);
        shown.state = ReplicaMoveState::Waiting;
        shown.epoch = partition.epoch;
        let found = self.partitions.find(topic.name(), index).ok();
        match found.map(|found| found.partition) {
            // Report the missing quorum instead of progress: without a quorum the leader cannot admit a replica, even
            // one that has caught up.
            _ if shown.problem.is_some() => {}
            Some(local) if local.group.serves() => {
                self.show_progress(&mut shown, &local, partition);
            }
            _ if self.leader_of(topic.name(), index).is_none() => {
                let problem = match self.lost(topic, index, partition) {
                    Some(_) => "too many of the partition's disks were replaced, and it is lost",
                    None => "no leader is known of the partition",
                };
                shown.problem = Some(problem.to_owned());
            }
            _ => {}
        }
        shown
    }

    pub(super) fn planned_move(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        from: &[ReplicaId],
        to: &[ReplicaId],
    ) -> ReplicaMove {
        let placed = topic.partition(index);
        let has_records = placed.is_some_and(|it| it.settled_replicas().contains(&self.replica()));
        let local = self.partitions.find(topic.name(), index).ok();
        let local = local.filter(|_| has_records);
        let copies_nothing = to.iter().all(|replica| from.contains(replica));
        ReplicaMove {
            topic: topic.name().clone(),
            partition: index,
            from: self.brokers_of(from),
            to: self.brokers_of(to),
            state: ReplicaMoveState::Planned,
            lag: None,
            bytes: match copies_nothing {
                true => Some(0),
                false => local.map(|found| found.partition.bytes()),
            },
            problem: placed.and_then(|placed| self.missing_quorum(placed)),
            epoch: 0,
        }
    }

    /// Names the brokers that must return before a partition can move.
    fn missing_quorum(&self, partition: &Partition) -> Option<String> {
        let away = self.brokers_of(&self.awaited_replicas(partition));
        let away: Vec<String> = away.iter().map(ToString::to_string).collect();
        match away.as_slice() {
            [] => None,
            [broker] => Some(format!(
                "broker {broker} must return: without its replica the partition has no quorum, and cannot move"
            )),
            brokers => Some(format!(
                "enough of the brokers {} must return: without their replicas the partition has no quorum, and cannot move",
                brokers.join(", ")
            )),
        }
    }

    /// Adds the progress that only the leader knows.
    fn show_progress(
        &self,
        shown: &mut ReplicaMove,
        local: &LocalPartition,
        partition: &Partition,
    ) {
        let members = local.group.members();
        let comes = |replica: &ReplicaId| !members.voters.contains(replica);
        let coming: BTreeSet<ReplicaId> =
            partition.replicas.iter().copied().filter(comes).collect();
        let followers = local.group.followers();
        let lags = followers
            .iter()
            .filter(|follower| coming.contains(&follower.replica))
            .map(|follower| follower.lag);
        shown.lag = lags.max();
        shown.bytes = Some(if coming.is_empty() { 0 } else { local.bytes() });
        shown.state = if !coming.is_empty() {
            ReplicaMoveState::CatchingUp
        } else {
            ReplicaMoveState::Leaving
        };
        shown.problem = local
            .moving_problem()
            .or_else(|| self.unreachable_targets(&coming));
    }

    /// Names the unreachable brokers among the new replicas.
    fn unreachable_targets(&self, coming: &BTreeSet<ReplicaId>) -> Option<String> {
        let unreachable = coming
            .iter()
            .filter(|replica| !self.is_replica_reachable(**replica));
        let problems: Vec<String> = (self.brokers_of(unreachable).iter())
            .map(|broker| format!("broker {broker} is not there to take its replica"))
            .collect();
        (!problems.is_empty()).then(|| problems.join("; "))
    }
}
