//! Reassign, rebalance, drain and decommission. Decisions are stored in the metadata and carried out by the partition
//! leaders, so they survive crashes.

use std::collections::{BTreeMap, BTreeSet};

use boxed::boxed;
use metadata::command::{DrainBroker, PartitionReassignment, ReassignPartitions};
use metadata::{
    BrokerRecord, ClusterState, Command, CommandReply, MetadataRefusal, ReplicaPlacement,
};
use model::{BrokerId, PartitionIndex, ReplicaId, TopicName};

use super::{LeadershipMove, ReplicaMove};
use crate::{Broker, ChangeError};

/// How many partitions one command moves.
pub(super) const MOVES_AT_A_TIME: usize = 1_000;

/// The requested replicas of a partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReassignmentRequest {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    /// The complete replica list; the first is the preferred leader.
    pub brokers: Vec<BrokerId>,
}

/// The moves of a rebalance or its dry run.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RebalanceSummary {
    pub moves: Vec<ReplicaMove>,
    pub leader_moves: Vec<LeadershipMove>,
    /// Why the cluster is uneven although nothing can move. `None` if there are moves, or the cluster is even.
    pub unevenness: Option<String>,
}

/// The requests of one [`Broker::reassign`] call that name the same topic.
#[derive(Default)]
struct TopicReassignments<'a> {
    /// The position of each of `requests` in the call.
    indexes: Vec<usize>,
    requests: Vec<&'a ReassignmentRequest>,
}

impl Broker {
    /// Reassigns partitions: one result each, in request order. Each topic is proposed separately.
    #[boxed]
    pub async fn reassign(
        &self,
        requests: Vec<ReassignmentRequest>,
        validate_only: bool,
    ) -> Vec<Result<ReplicaMove, ChangeError>> {
        let mut by_topic: BTreeMap<&TopicName, TopicReassignments<'_>> = BTreeMap::new();
        for (at, request) in requests.iter().enumerate() {
            let of_topic = by_topic.entry(&request.topic).or_default();
            of_topic.indexes.push(at);
            of_topic.requests.push(request);
        }
        let mut answers = BTreeMap::new();
        for TopicReassignments { indexes, requests } in by_topic.into_values() {
            let decided = self.reassign_topic(&requests, validate_only).await;
            answers.extend(indexes.into_iter().zip(decided));
        }
        answers.into_values().collect()
    }

    async fn reassign_topic(
        &self,
        requests: &[&ReassignmentRequest],
        validate_only: bool,
    ) -> Vec<Result<ReplicaMove, ChangeError>> {
        let planned: Vec<Result<(PartitionReassignment, ReplicaMove), MetadataRefusal>> = requests
            .iter()
            .map(|request| {
                let wanted = self.state(|state| {
                    state.plan_reassignment(&request.topic, request.partition, &request.brokers)
                })?;
                let shown = self.show_reassignment(&wanted)?;
                Ok((wanted, shown))
            })
            .collect();
        let moves: Vec<_> = planned
            .iter()
            .flatten()
            .map(|(wanted, _)| wanted.clone())
            .collect();
        let proposed = if moves.is_empty() {
            Ok(())
        } else {
            match self.check_capacity(&self.added_by(&moves), &[]) {
                Ok(()) => self.propose_moves(moves, validate_only).await,
                refused => refused,
            }
        };
        let answer = |planned: Result<(PartitionReassignment, ReplicaMove), MetadataRefusal>| {
            let (_, shown) = planned?;
            proposed.clone().map(|()| shown)
        };
        planned.into_iter().map(answer).collect()
    }

    /// Spreads replicas and preferred leaderships evenly over the brokers.
    ///
    /// # Errors
    /// [`ChangeError`]; some of the moves may be under way.
    #[boxed]
    pub async fn rebalance(&self, dry_run: bool) -> Result<RebalanceSummary, ChangeError> {
        let avoid = self.unreachable();
        let limits = self.replica_limits();
        let plan = self.state(|state| state.plan_rebalance(&avoid, limits))?;
        let mut shown = RebalanceSummary::default();
        for wanted in &plan {
            let a_move = self.show_reassignment(wanted)?;
            let leader = self.leader_of(&a_move.topic, a_move.partition);
            if let Some(to) = a_move.to.first()
                && leader != Some(*to)
            {
                shown.leader_moves.push(LeadershipMove {
                    topic: a_move.topic.clone(),
                    partition: a_move.partition,
                    from: leader,
                    to: *to,
                    epoch: a_move.epoch,
                });
            }
            if a_move.to.iter().any(|to| !a_move.from.contains(to)) {
                shown.moves.push(a_move);
            }
        }
        if shown.moves.is_empty() && shown.leader_moves.is_empty() {
            shown.unevenness = self.unevenness();
        }
        if !dry_run {
            for some in plan.chunks(MOVES_AT_A_TIME) {
                self.propose_moves(some.to_vec(), false).await?;
            }
        }
        Ok(shown)
    }

    /// Makes a broker give up its leaderships until it restarts. Returns how many partitions it still leads.
    #[boxed]
    pub async fn drain(&self, broker: BrokerId) -> Result<u64, ChangeError> {
        let command = self.state(|state| drain_command(state, broker))?;
        self.change(command).await?;
        let described = self.describe_cluster();
        let drained = described.brokers.iter().find(|known| known.id == broker);
        Ok(drained.map_or(0, |drained| drained.leaders))
    }

    /// Ends a drain.
    #[boxed]
    pub async fn undrain(&self, broker: BrokerId) -> Result<(), ChangeError> {
        self.change(Command::UndrainBroker(broker)).await?;
        Ok(())
    }

    /// Starts decommissioning a broker and returns its replica moves, which the metadata leader proposes in batches.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] if too few brokers would remain, [`ChangeError::TooManyReplicas`] if they are too full.
    #[boxed]
    pub async fn decommission(&self, broker: BrokerId) -> Result<Vec<ReplicaMove>, ChangeError> {
        self.check_replicas_fit_without(broker)?;
        self.change(Command::DecommissionBroker(broker)).await?;
        let mut after = self.state(Clone::clone);
        // The local metadata may not include the command yet, so apply it to the copy.
        let _ = after.apply(&Command::DecommissionBroker(broker));
        self.decommission_moves(&after, broker)
    }

    /// Refuses a decommission that could not finish because the other brokers would exceed `replicas_max`: a
    /// decommission cannot be undone. A decommission that has already begun may be requested again.
    pub(super) fn check_replicas_fit_without(&self, broker: BrokerId) -> Result<(), ChangeError> {
        let state = self.state(ClusterState::clone);
        let avoid = self.unreachable();
        if state
            .broker(broker)
            .is_none_or(|known| known.state.is_leaving())
        {
            return Ok(());
        }
        let plan = |limits| state.plan_decommission(broker, &avoid, &limits, usize::MAX);
        let unlimited = plan(BTreeMap::new());
        if plan(self.replica_limits()).len() == unlimited.len() {
            return Ok(());
        }
        self.check_capacity(&self.added_by(&unlimited), &[])
    }

    /// The moves that empty `broker`, both in progress and still to be proposed. `after` is a state in which the broker
    /// is already being decommissioned.
    pub(super) fn decommission_moves(
        &self,
        after: &ClusterState,
        broker: BrokerId,
    ) -> Result<Vec<ReplicaMove>, ChangeError> {
        let avoid = self.unreachable();
        let limits = self.replica_limits();
        let plan = after.plan_decommission(broker, &avoid, &limits, usize::MAX);
        let mut moves = self.moves(Some(broker));
        for wanted in &plan {
            moves.push(self.show_reassignment(wanted)?);
        }
        moves.sort_by(|left, right| {
            (&left.topic, left.partition).cmp(&(&right.topic, right.partition))
        });
        Ok(moves)
    }

    /// The replicas that the moves add.
    pub(super) fn added_by(&self, moves: &[PartitionReassignment]) -> Vec<ReplicaPlacement> {
        let added = |wanted: &PartitionReassignment| {
            let mut replicas = wanted.replicas.clone();
            self.state(|state| {
                let now = state.topic(wanted.topic)?.partition(wanted.partition)?;
                replicas.retain(|replica| !now.replicas.contains(replica));
                Some(ReplicaPlacement { replicas })
            })
        };
        moves.iter().filter_map(added).collect()
    }

    /// Proposes moves, or only validates them.
    pub(crate) async fn propose_moves(
        &self,
        moves: Vec<PartitionReassignment>,
        validate_only: bool,
    ) -> Result<(), ChangeError> {
        let command = Command::ReassignPartitions(ReassignPartitions { moves });
        if validate_only {
            let mut trial = self.state(Clone::clone);
            trial.apply(&command)?;
            return Ok(());
        }
        match self.change(command).await? {
            CommandReply::PartitionsReassigned { .. } => Ok(()),
            _ => Err(ChangeError::OutcomeUnknown),
        }
    }

    pub(super) fn show_reassignment(
        &self,
        wanted: &PartitionReassignment,
    ) -> Result<ReplicaMove, MetadataRefusal> {
        let unknown = MetadataRefusal::UnknownTopicId { id: wanted.topic };
        let topic = self.state(|state| state.topic(wanted.topic).cloned());
        let topic = topic.ok_or(unknown.clone())?;
        let partition = topic.partition(wanted.partition).ok_or(unknown)?;
        let from = &partition.replicas;
        let to = &wanted.replicas;
        Ok(ReplicaMove {
            // A reassignment that changes nothing keeps the epoch.
            epoch: wanted.epoch.saturating_add(u64::from(from != to)),
            ..self.planned_move(&topic, wanted.partition, from, to)
        })
    }

    /// The `replicas_max` of each broker that has reported one.
    pub(crate) fn replica_limits(&self) -> BTreeMap<ReplicaId, u64> {
        let limit = |known: &BrokerRecord| match known.replica == self.replica() {
            true => Some((known.replica, self.settings.replicas_max)),
            false => Some((known.replica, self.gossip.load(known.id)?.replicas_max?)),
        };
        self.state(|state| state.brokers().filter_map(limit).collect())
    }

    /// The registered brokers that are unreachable.
    pub(crate) fn unreachable(&self) -> BTreeSet<BrokerId> {
        let here = self.settings.identity.broker;
        let known: Vec<BrokerId> = self.state(|state| state.brokers().map(|b| b.id).collect());
        let is_unreachable = |id: &BrokerId| *id != here && !self.gossip.is_reachable(*id);
        known.into_iter().filter(is_unreachable).collect()
    }
}

/// Builds the command that drains a broker until its next start.
pub(super) fn drain_command(
    state: &ClusterState,
    broker: BrokerId,
) -> Result<Command, MetadataRefusal> {
    let known = state.broker(broker);
    let known = known.ok_or(MetadataRefusal::UnknownBroker { broker })?;
    Ok(Command::DrainBroker(DrainBroker {
        broker,
        start_counter: known.start_counter,
    }))
}
