//! Leadership transfers and replica moves. The access layer has checked the rights.

use std::collections::{BTreeSet, HashMap};

use broker::{ReassignmentRequest, TopicWarning};
use grpc_api::access::GrpcCaller;
use grpc_api::deadline::Deadline;
use grpc_api::failure;
use grpc_api::forward::{ForwardTarget, Forwarder, groups};
use grpc_api::numbers::{broker_id, count};
use model::{BrokerId, TopicName};
use rpc::{InvalidField, v1};
use tonic::Response;

use super::ClusterService;
use super::move_sizes::complete_sizes;

impl ClusterService {
    pub(super) async fn transfer(
        &self,
        caller: &GrpcCaller,
        request: v1::TransferLeadershipRequest,
        deadline: Deadline,
    ) -> Result<v1::TransferLeadershipResponse, v1::Error> {
        let topic = TopicName::new(&request.topic)?;
        let partition = rpc::partition("partition", request.partition)?;
        let to = request.to.map(|to| broker("to", to)).transpose()?;
        let whom = to.map(|to| format!(" to broker {to}")).unwrap_or_default();
        let change =
            format!("transferred the leadership of topic `{topic}`, partition {partition}{whom}");
        let change = caller.begin_change(change);
        if let Some(forward) = self.forward.for_caller(caller)
            && let Some(target) = forward.remote_leader(&topic, partition)
        {
            return change.finish_with(transfer_there(&target, &forward, request, deadline).await);
        }
        let transferred = self.broker.transfer_leadership(&topic, partition, to).await;
        let transferred =
            transferred.map_err(|error| self.hints.complete(failure::transfer(&error)));
        let leader = change.finish_with(transferred)?;
        Ok(v1::TransferLeadershipResponse {
            leader: broker_id(leader),
        })
    }

    pub(super) async fn reassign(
        &self,
        caller: &GrpcCaller,
        request: v1::ReassignPartitionsRequest,
    ) -> Result<v1::ReassignPartitionsResponse, v1::Error> {
        if let Some(wanted) = &request.replicate {
            if !request.reassignments.is_empty() {
                let (count, expected) = (request.reassignments.len(), "none with `replicate`");
                return Err(InvalidField::new("reassignments", count, expected).into());
            }
            return self.replicate(caller, wanted, request.validate_only).await;
        }
        if request.reassignments.is_empty() {
            return Err(InvalidField::missing("reassignments", "at least one partition").into());
        }
        let indexed = request.reassignments.iter().enumerate();
        let wishes: Result<Vec<_>, v1::Error> = indexed.map(parse_reassignment).collect();
        let wishes = wishes?;
        let begin = |wish: &ReassignmentRequest| {
            caller
                .begin_change(reassigned(wish))
                .unless(request.validate_only)
        };
        let changes: Vec<_> = wishes.iter().map(begin).collect();
        let mut decided = self.broker.reassign(wishes, request.validate_only).await;
        let moves = decided.iter_mut().flatten().collect();
        complete_sizes(&self.broker, &self.forward, moves).await;
        let result = |decided| match decided {
            Ok(decided) => v1::ReassignmentResult {
                warning: warning_of(&decided),
                r#move: Some(wire_move(decided)),
                error: None,
            },
            Err(error) => v1::ReassignmentResult {
                error: Some(rpc_errors::change(&error)),
                ..v1::ReassignmentResult::default()
            },
        };
        let results: Vec<_> = decided.into_iter().map(result).collect();
        for (change, result) in changes.into_iter().zip(&results) {
            change.finish(result.error.as_ref());
        }
        Ok(v1::ReassignPartitionsResponse { results })
    }

    async fn replicate(
        &self,
        caller: &GrpcCaller,
        wanted: &v1::ReplicateTopics,
        validate_only: bool,
    ) -> Result<v1::ReassignPartitionsResponse, v1::Error> {
        let names = wanted.topics.iter().map(|name| TopicName::new(name));
        let names = names.collect::<Result<BTreeSet<_>, _>>()?;
        let change = caller.begin_change(match names.is_empty() {
            true => "gave all topics three replicas".to_owned(),
            false => format!("gave the topics {:?} three replicas", wanted.topics),
        });
        let change = change.unless(validate_only);
        let decided = self.broker.replicate(&names, validate_only).await;
        let mut moves = change.finish_with(decided.map_err(|error| rpc_errors::change(&error)))?;
        complete_sizes(&self.broker, &self.forward, moves.iter_mut().collect()).await;
        let result = |decided| v1::ReassignmentResult {
            r#move: Some(wire_move(decided)),
            ..v1::ReassignmentResult::default()
        };
        Ok(v1::ReassignPartitionsResponse {
            results: moves.into_iter().map(result).collect(),
        })
    }

    pub(super) async fn even_out(
        &self,
        caller: &GrpcCaller,
        request: v1::RebalanceRequest,
    ) -> Result<v1::RebalanceResponse, v1::Error> {
        let change = caller.begin_change("rebalanced the cluster".to_owned());
        let change = change.unless(request.dry_run);
        let decided = self.broker.rebalance(request.dry_run).await;
        let mut decided =
            change.finish_with(decided.map_err(|error| rpc_errors::change(&error)))?;
        let moves = decided.moves.iter_mut().collect();
        complete_sizes(&self.broker, &self.forward, moves).await;
        Ok(v1::RebalanceResponse {
            unevenness: decided.unevenness.unwrap_or_default(),
            moves: decided.moves.into_iter().map(wire_move).collect(),
            leader_moves: decided.leader_moves.into_iter().map(leader_move).collect(),
        })
    }

    pub(super) async fn drain_broker(
        &self,
        caller: &GrpcCaller,
        request: v1::DrainRequest,
    ) -> Result<v1::DrainResponse, v1::Error> {
        let id = broker("broker", request.broker)?;
        let change = caller.begin_change(format!("drained broker {id}"));
        let drained = self.broker.drain(id).await;
        let leaders = change.finish_with(drained.map_err(|error| rpc_errors::change(&error)))?;
        Ok(v1::DrainResponse {
            leaders: count(leaders),
        })
    }

    pub(super) async fn undrain_broker(
        &self,
        caller: &GrpcCaller,
        request: v1::UndrainRequest,
    ) -> Result<v1::UndrainResponse, v1::Error> {
        let id = broker("broker", request.broker)?;
        let change = caller.begin_change(format!("undrained broker {id}"));
        let undrained = self.broker.undrain(id).await;
        change.finish_with(undrained.map_err(|error| rpc_errors::change(&error)))?;
        Ok(v1::UndrainResponse {})
    }

    pub(super) async fn decommission_broker(
        &self,
        caller: &GrpcCaller,
        request: v1::DecommissionRequest,
    ) -> Result<v1::DecommissionResponse, v1::Error> {
        let leaves = broker("broker", request.broker)?;
        let change = caller.begin_change(format!("began to decommission broker {leaves}"));
        let decided = self.broker.decommission(leaves).await;
        let mut moves = change.finish_with(decided.map_err(|error| rpc_errors::change(&error)))?;
        complete_sizes(&self.broker, &self.forward, moves.iter_mut().collect()).await;
        Ok(v1::DecommissionResponse {
            moves: moves.into_iter().map(wire_move).collect(),
        })
    }

    pub(super) async fn moves(
        &self,
        caller: &GrpcCaller,
        request: v1::ListMovesRequest,
        deadline: Deadline,
    ) -> Result<v1::ListMovesResponse, v1::Error> {
        let of = request.broker.map(|id| broker("broker", id)).transpose()?;
        let (moves, forward) = (self.broker.moves(of), self.forward.for_caller(caller));
        let groups = groups(moves, |shown| {
            forward
                .as_ref()?
                .remote_leader(&shown.topic, shown.partition)
        });
        let mut moves = Vec::new();
        for group in groups {
            let mut reported = HashMap::new();
            if let (Some(target), Some(forward)) = (&group.target, &forward) {
                let fetched = fetch_move_progress(target, forward, request, deadline).await;
                reported = fetched.unwrap_or_default();
            }
            moves.extend(group.parts.into_iter().map(|(index, shown)| {
                let shown = wire_move(shown);
                let known = reported.remove(&(shown.topic.clone(), shown.partition));
                (index, known.unwrap_or(shown))
            }));
        }
        moves.sort_by_key(|(index, _)| *index);
        Ok(v1::ListMovesResponse {
            moves: moves.into_iter().map(|(_, shown)| shown).collect(),
        })
    }
}

async fn transfer_there(
    target: &ForwardTarget,
    forward: &Forwarder,
    request: v1::TransferLeadershipRequest,
    deadline: Deadline,
) -> Result<v1::TransferLeadershipResponse, v1::Error> {
    let mut api = forward.cluster(target)?;
    let request = forward.request(request, deadline.left());
    let answer = api.transfer_leadership(request).await;
    answer
        .map(Response::into_inner)
        .map_err(|status| target.failure(&status))
}

/// The text for the audit log.
fn reassigned(wish: &ReassignmentRequest) -> String {
    let brokers: Vec<_> = wish.brokers.iter().map(|id| id.get()).collect();
    format!(
        "reassigned topic `{}`, partition {} to the brokers {brokers:?}",
        wish.topic, wish.partition
    )
}

/// Fetches the progress of moves from their leader; `None` if the call fails.
async fn fetch_move_progress(
    target: &ForwardTarget,
    forward: &Forwarder,
    request: v1::ListMovesRequest,
    deadline: Deadline,
) -> Option<HashMap<(String, i32), v1::Move>> {
    let mut api = forward.cluster(target).ok()?;
    let request = forward.request(request, deadline.left());
    let moves = api.list_moves(request).await.ok()?.into_inner().moves;
    let with_key = |one: v1::Move| ((one.topic.clone(), one.partition), one);
    Some(moves.into_iter().map(with_key).collect())
}

fn parse_reassignment(
    (index, wanted): (usize, &v1::Reassignment),
) -> Result<ReassignmentRequest, v1::Error> {
    let within = |error: InvalidField| error.within(format_args!("reassignments[{index}]"));
    let brokers = wanted.replicas.iter().map(|id| broker("replicas", *id));
    let brokers: Result<Vec<_>, _> = brokers.collect();
    Ok(ReassignmentRequest {
        topic: TopicName::new(&wanted.topic)?,
        partition: rpc::partition("partition", wanted.partition).map_err(within)?,
        brokers: brokers.map_err(within)?,
    })
}

pub(crate) fn broker(field: &str, id: i32) -> Result<BrokerId, InvalidField> {
    u32::try_from(id)
        .map(BrokerId::new)
        .map_err(|_| InvalidField::new(field, id, "a broker's id, 0 or more"))
}

/// Warns if the move changes the replica count to one that is no safer than a single replica.
fn warning_of(decided: &broker::ReplicaMove) -> String {
    let warning = TopicWarning::of_replicas(decided.to.len());
    let is_news = decided.from.len() != decided.to.len();
    warning
        .filter(|_| is_news)
        .map(|warning| warning.to_string())
        .unwrap_or_default()
}

pub(crate) fn wire_move(shown: broker::ReplicaMove) -> v1::Move {
    let ids = |ids: Vec<BrokerId>| ids.into_iter().map(broker_id).collect();
    v1::Move {
        topic: shown.topic.to_string(),
        partition: rpc::wire_partition(shown.partition),
        from: ids(shown.from),
        to: ids(shown.to),
        state: move_state(shown.state).into(),
        lag: shown.lag.map(count),
        bytes: shown.bytes.map(count),
        problem: shown.problem.unwrap_or_default(),
        epoch: count(shown.epoch),
    }
}

fn move_state(state: broker::ReplicaMoveState) -> v1::MoveState {
    match state {
        broker::ReplicaMoveState::Planned => v1::MoveState::Planned,
        broker::ReplicaMoveState::Waiting => v1::MoveState::Waiting,
        broker::ReplicaMoveState::CatchingUp => v1::MoveState::CatchingUp,
        broker::ReplicaMoveState::Leaving => v1::MoveState::Leaving,
        broker::ReplicaMoveState::Done => v1::MoveState::Done,
    }
}

pub(crate) fn leader_move(shown: broker::LeadershipMove) -> v1::LeaderMove {
    v1::LeaderMove {
        topic: shown.topic.to_string(),
        partition: rpc::wire_partition(shown.partition),
        from: shown.from.map(broker_id),
        to: broker_id(shown.to),
        epoch: count(shown.epoch),
    }
}
