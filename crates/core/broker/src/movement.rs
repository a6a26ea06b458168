//! Changes Raft memberships to match the metadata. Each leader changes its own groups, one committed step at a time. No
//! progress is stored: a new leader resumes by comparing the membership with the metadata.

mod decommission;
pub(crate) mod growth;
mod repair_wait;

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use metadata::command::{CompleteMoves, CompletedMove};
use metadata::{Command, Topic};
use model::{PartitionIndex, ReplicaId};
use replication::{GroupHandle, Members, ReconfigureError, Reconfigured};

pub(crate) use repair_wait::RepairWait;

use crate::partitions::LocalPartition;
use crate::services::{AnyStateGroup, StateGroupFounding};
use crate::{Broker, gossip};

/// The pause between passes while a move is in progress.
const STEP_INTERVAL: Duration = Duration::from_millis(200);

/// The pause between passes while nothing moves.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

/// How long a pass waits for one group's step, which delays the other groups. The step continues in the background.
const STEP_WAIT_MAX: Duration = Duration::from_secs(2);

/// The most steps of one group in one pass.
const STEPS_MAX: usize = 8;

/// How many partitions' members are changed at a time.
const MOVES_AT_A_TIME: usize = 64;

/// The most completed moves per metadata command.
const COMPLETED_AT_A_TIME: usize = 1_000;

/// A partition that this broker leads and whose move is not complete.
struct MovingPartition {
    topic: Arc<Topic>,
    index: PartitionIndex,
    epoch: u64,
    replicas: Vec<ReplicaId>,
    local: Arc<LocalPartition>,
}

/// Runs until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut applied = broker.metadata.applied();
    loop {
        applied.mark_unchanged();
        let is_busy = pass(&broker).await;
        let pause = if is_busy {
            STEP_INTERVAL
        } else {
            IDLE_INTERVAL
        };
        tokio::select! {
            changed = applied.changed(), if !is_busy => if changed.is_err() { return },
            () = tokio::time::sleep(pause) => {}
            () = broker.wait_for_shutdown() => return,
        }
    }
}

/// Runs one pass; returns whether any move is in progress.
async fn pass(broker: &Broker) -> bool {
    if !broker.is_registered() {
        return false;
    }
    let state = reconfigure_state_groups(broker).await;
    let departures = decommission::plan(broker).await;
    let moves = step_all(broker).await;
    state || departures || moves
}

/// Reconfigures the state groups led here to their reachable target members.
async fn reconfigure_state_groups(broker: &Broker) -> bool {
    let mut is_busy = broker
        .service_groups()
        .any(|slot| may_soon_lead(broker, slot));
    for open in broker.state_groups() {
        is_busy |= reconfigure(broker, open.group, open.name).await;
    }
    is_busy
}

/// Whether a state group that is founded on first use is being opened or is electing a leader. Passes must then be
/// frequent: on a broker that is not a founder, that first use waits until the leader has added the broker.
fn may_soon_lead(broker: &Broker, slot: &dyn AnyStateGroup) -> bool {
    let StateGroupFounding::OnFirstUse(is_used) = slot.founding() else {
        return false;
    };
    let Some(group) = slot.handle() else {
        return broker.state(is_used) && slot.problem().is_none();
    };
    let status = group.status();
    let here = broker.replica();
    let is_undecided = !status.serves && status.leader.is_none_or(|leader| leader == here);
    is_undecided && status.stopped.is_none()
}

async fn reconfigure(broker: &Broker, group: &GroupHandle, name: &'static str) -> bool {
    if !group.serves() {
        return false;
    }
    let now = group.members();
    let away = broker.unreachable();
    let wanted = broker.state(|state| {
        // An unreachable voter stays a voter. An unreachable broker does not become one: the change would wait for it
        // while the voter that it replaces kept voting.
        let away = away.iter().filter_map(|away| state.broker(*away));
        let barred = away.map(|away| away.replica);
        state.metadata_members(&barred.filter(|one| !now.voters.contains(one)).collect())
    });
    let wanted = Members {
        voters: wanted.voters,
        learners: wanted.learners,
    };
    // A change that only adds voters looks complete while the group is still in joint consensus.
    if wanted.voters.is_empty() || (now == wanted && group.half_voters().is_empty()) {
        return false;
    }
    let step = tokio::time::timeout(STEP_WAIT_MAX, group.reconfigure(&wanted));
    match step.await {
        Ok(Ok(Reconfigured::Done)) => {
            tracing::info!(group = name, ?wanted, "the cluster's state has its members");
            false
        }
        Ok(Ok(_)) | Err(_) => true,
        Ok(Err(error)) => {
            tracing::debug!(group = name, %error, "the members are not changed");
            true
        }
    }
}

/// Advances all moving partitions led here and records completed moves. Returns whether any local replica is moving,
/// since it may lead soon.
async fn step_all(broker: &Broker) -> bool {
    let LocalMoves { led, has_others } = local_moves(broker);
    if led.is_empty() {
        return has_others;
    }
    let completed: Vec<CompletedMove> = stream::iter(led)
        .map(|moving| step(broker, moving))
        .buffer_unordered(MOVES_AT_A_TIME)
        .filter_map(|completed| async move { completed })
        .collect()
        .await;
    if !completed.is_empty() {
        // Gossip first: once the move completes, a new replica counts as out of sync until its leader reports
        // otherwise.
        gossip::publish_leaderships(broker);
    }
    for some in completed.chunks(COMPLETED_AT_A_TIME) {
        let command = Command::CompleteMoves(CompleteMoves {
            moves: some.to_vec(),
        });
        match broker.change(command).await {
            Ok(_) => tracing::info!(partitions = some.len(), "replicas have moved"),
            Err(error) => {
                tracing::debug!(%error, "completed moves not recorded, the next pass retries")
            }
        }
    }
    true
}

/// The moving partitions that have a replica on this broker.
struct LocalMoves {
    /// The partitions that this broker leads.
    led: Vec<MovingPartition>,
    /// Whether this broker has replicas of other moving partitions.
    has_others: bool,
}

fn local_moves(broker: &Broker) -> LocalMoves {
    let mut led = Vec::new();
    let mut has_others = false;
    for topic in broker.moving_topics() {
        for (index, partition) in (0..).zip(topic.partitions()) {
            if !partition.is_moving() {
                continue;
            }
            let index = PartitionIndex::new(index);
            let Ok(found) = broker.partitions.find(topic.name(), index) else {
                continue;
            };
            let is_same = found.topic.topic.id() == topic.id();
            if is_same && found.partition.group.status().serves {
                led.push(MovingPartition {
                    topic: topic.clone(),
                    index,
                    epoch: partition.epoch,
                    replicas: partition.replicas.clone(),
                    local: found.partition,
                });
            } else {
                has_others = true;
            }
        }
    }
    LocalMoves { led, has_others }
}

/// Advances one partition; returns the move once it is complete.
async fn step(broker: &Broker, moving: MovingPartition) -> Option<CompletedMove> {
    let wanted = Members::of_voters(moving.replicas.iter().copied());
    let group = &moving.local.group;
    for _ in 0..STEPS_MAX {
        let step = tokio::time::timeout(STEP_WAIT_MAX, group.reconfigure(&wanted)).await;
        let problem = match step {
            Ok(Ok(Reconfigured::Done)) => {
                let problem = repair_wait::problem(broker, &moving).await;
                let is_complete = problem.is_none();
                moving.local.set_moving_problem(problem);
                return is_complete.then(|| CompletedMove {
                    topic: moving.topic.id(),
                    partition: moving.index,
                    epoch: moving.epoch,
                });
            }
            Ok(Ok(Reconfigured::Stepped)) => continue,
            // Transient: not reported as a problem.
            Ok(Ok(Reconfigured::CatchingUp { .. }))
            | Ok(Err(ReconfigureError::Busy | ReconfigureError::NotLeader { .. })) => None,
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => Some(
                "a change of the members is not committed yet; too few of them answer".to_owned(),
            ),
        };
        moving.local.set_moving_problem(problem);
        return None;
    }
    None
}
