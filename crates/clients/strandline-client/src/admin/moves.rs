//! Moves leaderships and replicas between brokers.

use model::{BrokerId, PartitionIndex};
use rpc::v1;

use super::Admin;
use crate::call_error::CallError;
use crate::consumer::read_partitions;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;
use crate::unary::{Clusters, MonitorApi, RetryPolicy};
use crate::wire::{self, Problem};

/// A partition's move from some brokers to others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The replicas before the move.
    pub from: Vec<BrokerId>,
    /// The target replicas; the first is the preferred leader.
    pub to: Vec<BrokerId>,
    /// The move's state.
    pub state: MoveState,
    /// Lag of the slowest new replica, in batches; `None` if unknown.
    pub lag: Option<u64>,
    /// Approximate bytes that a new replica must copy; `None` if unknown.
    pub bytes: Option<u64>,
    /// What blocks the move; empty if nothing does.
    pub problem: String,
    /// The partition's epoch once the move is committed. The move is done when the partition has this epoch or a higher
    /// one, and no replica is being added or removed.
    pub epoch: u64,
}

/// The state of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveState {
    /// Only planned, not committed.
    Planned,
    /// Committed, but not started.
    Waiting,
    /// New replicas are catching up.
    CatchingUp,
    /// Old replicas are being removed.
    Leaving,
    /// Finished.
    Done,
}

/// The target replicas of a partition. The broker validates the numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The ids of all target brokers; the first is the preferred leader.
    pub replicas: Vec<i32>,
}

/// The result of one reassignment.
#[derive(Clone, Debug)]
pub struct Reassigned {
    /// The move, or the error.
    pub outcome: Result<Move, Refusal>,
    /// A warning for the user; empty if there is none.
    pub warning: String,
}

/// The moves, started or planned, that spread replicas and leaderships evenly.
#[derive(Clone, Debug, Default)]
pub struct Rebalance {
    /// The replica moves.
    pub moves: Vec<Move>,
    /// The leadership transfers.
    pub leader_moves: Vec<LeaderMove>,
    /// If there are no moves: why the cluster is uneven all the same. Empty if it is even.
    pub unevenness: String,
}

/// A leadership transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderMove {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The current leader, if any.
    pub from: Option<BrokerId>,
    /// The target leader.
    pub to: BrokerId,
    /// The partition's epoch once the transfer is committed.
    pub epoch: u64,
}

/// What a drain would do now.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PlannedDrain {
    /// The first 1,000 leaderships that would move, each to its likely successor.
    pub leader_moves: Vec<LeaderMove>,
    /// Number of all leaderships that would move.
    pub moving: u64,
    /// Number of leaderships that would stay, because no other replica can take them now.
    pub staying: u64,
    /// The first 100 partitions that would lose their quorum if the broker stopped.
    pub needed_by: Vec<TopicPartition>,
    /// Number of all such partitions, also in topics that the caller may not describe.
    pub needed_by_total: u64,
    /// Whether the cluster's metadata would lose its quorum.
    pub is_needed_by_metadata: bool,
}

/// What a decommission would do now.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PlannedDecommission {
    /// The first 1,000 moves.
    pub moves: Vec<Move>,
    /// Number of all moves.
    pub moving: u64,
}

impl Admin {
    /// Transfers a partition's leadership to another replica (`None`: the most preferred eligible one), waits until
    /// that replica leads, and returns the new leader.
    pub async fn transfer_leadership(
        &self,
        topic: &str,
        partition: i32,
        to: Option<i32>,
    ) -> Result<BrokerId, CallError> {
        let request = v1::TransferLeadershipRequest {
            topic: topic.to_owned(),
            partition,
            to,
        };
        // Without a target, a retry would transfer the leadership a second time.
        let repeat = to.map_or(RetryPolicy::IfNotDone, |_| RetryPolicy::Always);
        let answer = self
            .client
            .call(repeat, request, Clusters::transfer_leadership)
            .await?;
        self.checked(wire::broker(answer.leader))
    }

    /// Reassigns the replicas of partitions. The moves continue in the background; see [`Admin::list_moves`].
    ///
    /// Results, including per-partition errors, are in request order.
    pub async fn reassign_partitions(
        &self,
        reassignments: Vec<Reassignment>,
        validate_only: bool,
    ) -> Result<Vec<Reassigned>, CallError> {
        let reassignments = reassignments.into_iter().map(|wanted| v1::Reassignment {
            topic: wanted.topic,
            partition: wanted.partition,
            replicas: wanted.replicas,
        });
        let request = v1::ReassignPartitionsRequest {
            reassignments: reassignments.collect(),
            validate_only,
            replicate: None,
        };
        let answer = self
            .idempotent(request, Clusters::reassign_partitions)
            .await?;
        let read = |result: v1::ReassignmentResult| {
            let outcome = match (result.error, result.r#move) {
                (Some(error), _) => Err(Refusal::from(error)),
                (None, Some(decided)) => Ok(Move::read(decided)?),
                (None, None) => return Err("a result has neither a move nor an error".to_owned()),
            };
            let warning = result.warning;
            Ok(Reassigned { outcome, warning })
        };
        self.checked(answer.results.into_iter().map(read).collect())
    }

    /// Gives these topics three replicas, or all topics if there are no names. Returns the moves, which continue in the
    /// background. `dry_run` only returns the plan.
    pub async fn replicate(
        &self,
        topics: Vec<String>,
        dry_run: bool,
    ) -> Result<Vec<Move>, CallError> {
        let request = v1::ReassignPartitionsRequest {
            reassignments: Vec::new(),
            validate_only: dry_run,
            replicate: Some(v1::ReplicateTopics { topics }),
        };
        let answer = self
            .idempotent(request, Clusters::reassign_partitions)
            .await?;
        let results = answer.results.into_iter();
        self.moves(results.filter_map(|result| result.r#move).collect())
    }

    /// Spreads replicas and leaderships evenly. `dry_run` only returns the plan.
    pub async fn rebalance(&self, dry_run: bool) -> Result<Rebalance, CallError> {
        let request = v1::RebalanceRequest { dry_run };
        let answer = self.at_most_once(request, Clusters::rebalance).await?;
        let leader_moves = answer.leader_moves.into_iter().map(LeaderMove::read);
        Ok(Rebalance {
            moves: self.moves(answer.moves)?,
            leader_moves: self.checked(leader_moves.collect())?,
            unevenness: answer.unevenness,
        })
    }

    /// Transfers all leaderships off a broker until it restarts. Returns how many partitions it still leads.
    pub async fn drain(&self, broker: i32) -> Result<u64, CallError> {
        let request = v1::DrainRequest { broker };
        let answer = self.idempotent(request, Clusters::drain).await?;
        self.checked(wire::count("leaders", answer.leaders))
    }

    /// Returns what [`Admin::drain`] would do, and changes nothing.
    pub async fn preview_drain(&self, broker: i32) -> Result<PlannedDrain, CallError> {
        let request = v1::PreviewDrainRequest { broker };
        let answer = self.idempotent(request, MonitorApi::preview_drain).await?;
        let leader_moves = answer.leader_moves.into_iter().map(LeaderMove::read);
        let needed_by = self.checked(read_partitions(answer.needed_by))?;
        Ok(PlannedDrain {
            leader_moves: self.checked(leader_moves.collect())?,
            moving: self.checked(wire::count("moving", answer.moving))?,
            staying: self.checked(wire::count("staying", answer.staying))?,
            needed_by: needed_by.into_iter().collect(),
            needed_by_total: self
                .checked(wire::count("needed_by_total", answer.needed_by_total))?,
            is_needed_by_metadata: answer.is_needed_by_metadata,
        })
    }

    /// Ends a drain.
    pub async fn undrain(&self, broker: i32) -> Result<(), CallError> {
        let request = v1::UndrainRequest { broker };
        self.idempotent(request, Clusters::undrain).await?;
        Ok(())
    }

    /// Permanently moves all replicas off a broker. Returns the moves.
    pub async fn decommission(&self, broker: i32) -> Result<Vec<Move>, CallError> {
        let request = v1::DecommissionRequest { broker };
        let answer = self.idempotent(request, Clusters::decommission).await?;
        self.moves(answer.moves)
    }

    /// Returns what [`Admin::decommission`] would do, or fails as it would, and changes nothing.
    pub async fn preview_decommission(
        &self,
        broker: i32,
    ) -> Result<PlannedDecommission, CallError> {
        let request = v1::PreviewDecommissionRequest { broker };
        let answer = self
            .idempotent(request, MonitorApi::preview_decommission)
            .await?;
        Ok(PlannedDecommission {
            moves: self.moves(answer.moves)?,
            moving: self.checked(wire::count("total", answer.total))?,
        })
    }

    /// Lists the moves in progress, optionally only those from or to one broker.
    pub async fn list_moves(&self, broker: Option<BrokerId>) -> Result<Vec<Move>, CallError> {
        let broker = broker.map(wire::broker_field);
        let request = v1::ListMovesRequest { broker };
        let answer = self.idempotent(request, Clusters::list_moves).await?;
        self.moves(answer.moves)
    }

    fn moves(&self, moves: Vec<v1::Move>) -> Result<Vec<Move>, CallError> {
        self.checked(moves.into_iter().map(Move::read).collect())
    }
}

impl MoveState {
    /// The state as a machine-readable word.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Planned => "planned",
            Self::Waiting => "waiting",
            Self::CatchingUp => "catching-up",
            Self::Leaving => "leaving",
            Self::Done => "done",
        }
    }

    /// Maps unknown states to `Waiting`, so they never count as done.
    fn read(number: i32) -> Self {
        match v1::MoveState::try_from(number).unwrap_or_default() {
            v1::MoveState::Planned => Self::Planned,
            v1::MoveState::Unspecified | v1::MoveState::Waiting => Self::Waiting,
            v1::MoveState::CatchingUp => Self::CatchingUp,
            v1::MoveState::Leaving => Self::Leaving,
            v1::MoveState::Done => Self::Done,
        }
    }
}

impl Move {
    fn read(info: v1::Move) -> Result<Self, Problem> {
        Ok(Self {
            topic: info.topic,
            partition: wire::partition(info.partition)?,
            from: wire::brokers(info.from)?,
            to: wire::brokers(info.to)?,
            state: MoveState::read(info.state),
            lag: wire::known_count("lag", info.lag)?,
            bytes: wire::known_count("bytes", info.bytes)?,
            problem: info.problem,
            epoch: wire::count("epoch", info.epoch)?,
        })
    }
}

impl LeaderMove {
    fn read(info: v1::LeaderMove) -> Result<Self, Problem> {
        Ok(Self {
            topic: info.topic,
            partition: wire::partition(info.partition)?,
            from: info.from.map(wire::broker).transpose()?,
            to: wire::broker(info.to)?,
            epoch: wire::count("epoch", info.epoch)?,
        })
    }
}
