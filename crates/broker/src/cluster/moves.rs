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
    /// The approximate bytes that a new replica must copy; known to the leader only.
    pub bytes: Option<u64>,
    /// What blocks the move, for display.
    pub problem: Option<String>,
    /// The partition epoch after the move is committed. A broker that reports a lower one has not applied it.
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
    /// The moves that are under way, by topic and partition; only those from or to `broker`, where it is given.
    pub fn moves(&self, broker: Option<BrokerId>) -> Vec<ReplicaMove> {
        let mut moves = Vec::new();
        for topic in &self.all_topics() {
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
            Some(local) if local.group.serves() => {
                self.show_progress(&mut shown, &local, partition);
            }
            _ if self.leader_of(topic.name(), index).is_none() => {
                shown.problem = Some("no leader is known of the partition".to_owned());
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
        ReplicaMove {
            topic: topic.name().clone(),
            partition: index,
            from: self.brokers_of(from),
            to: self.brokers_of(to),
            state: ReplicaMoveState::Planned,
            lag: None,
            bytes: None,
            problem: None,
            epoch: 0,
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
        shown.bytes = (!coming.is_empty()).then(|| local.bytes());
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
        let gone = coming
            .iter()
            .filter(|replica| !self.is_replica_reachable(**replica));
        let gone: Vec<String> = (self.brokers_of(gone).iter())
            .map(|broker| format!("broker {broker} is not there to take its replica"))
            .collect();
        (!gone.is_empty()).then(|| gone.join("; "))
    }
}
