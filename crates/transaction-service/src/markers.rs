//! Sends the markers of decided transactions until every participant has committed its own. A new coordinator sends all
//! of them again, and participants ignore the copies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use groups::EndPendingOffsets;
use model::batch::TransactionMarker;
use model::{BrokerId, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome, TransactionalId};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::calls::{CALL_TIMEOUT, TransactionCall, call};
use crate::{Participant, TransactionAction, TransactionPhase};

const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_millis(500);

/// Ten seconds or more.
const ATTEMPTS_BEFORE_WARNING: u64 = 25;

/// Bounds a call's size, and the partitions that it wakes at once.
const MARKERS_PER_CALL_MAX: usize = 2_000;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct TransactionDecision {
    producer: ProducerIdAndEpoch,
    number: TransactionNumber,
    outcome: TransactionOutcome,
}

/// Ends the transactions of the coordinators that this broker leads, until it stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let broker = &*broker;
    let (mut running, mut begun) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        broker.visit_led_coordinators(&mut |coordinator| {
            for (id, record) in coordinator.ending_transactions() {
                if let TransactionPhase::Ending(outcome, producer) = record.phase
                    && begun.insert(id.clone())
                {
                    let decision = TransactionDecision {
                        producer,
                        number: record.number,
                        outcome,
                    };
                    running.push(finish(
                        broker,
                        id.clone(),
                        decision,
                        record.participants.clone(),
                    ));
                }
            }
        });
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => return,
            Some(id) = running.next() => drop(begun.remove(&id)),
            () = broker.markers_due().notified() => {}
        }
        while let Some(Some(id)) = running.next().now_or_never() {
            begun.remove(&id);
        }
    }
}

/// Returns the id once the transaction has ended, or this broker no longer coordinates it.
async fn finish(
    broker: &Broker,
    id: TransactionalId,
    decision: TransactionDecision,
    participants: Arc<BTreeSet<Participant>>,
) -> TransactionalId {
    let (mut left, mut backoff) = (Arc::unwrap_or_clone(participants), BACKOFF_MIN);
    for attempt in 1.. {
        send(broker, decision, &mut left).await;
        let complete = TransactionAction::Complete(decision.number);
        if left.is_empty() && broker.decide_transaction(&id, complete, None).await.is_ok() {
            break;
        }
        if attempt == ATTEMPTS_BEFORE_WARNING {
            tracing::warn!(transactional_id = %id, missing = left.len(), first = ?left.first(), "a transaction's markers are not all written, retrying");
        }
        sleep(backoff).await;
        backoff = BACKOFF_MAX.min(2 * backoff);
        let mut is_due = false;
        broker.visit_led_coordinators(&mut |coordinator| {
            let record = coordinator.transactions().get(&id);
            is_due |= record.is_some_and(|it| it.is_open() && it.number == decision.number);
        });
        if !is_due {
            break;
        }
    }
    id
}

/// Calls the participants' leaders, and removes those that have their marker or are deleted.
async fn send(broker: &Broker, decision: TransactionDecision, left: &mut BTreeSet<Participant>) {
    let mut by_leader = BTreeMap::<Option<BrokerId>, Vec<Participant>>::new();
    left.retain(|participant| {
        let leader = match participant {
            Participant::Group(group) => broker.coordinator_of(group),
            Participant::Partition(of) => {
                match broker.state(|it| Some(it.topic(of.topic)?.name().clone())) {
                    Some(topic) => broker.leader_of(&topic, of.partition),
                    None => return false,
                }
            }
        };
        by_leader
            .entry(leader)
            .or_default()
            .push(participant.clone());
        true
    });
    let calls = by_leader
        .into_iter()
        .map(|(leader, participants)| async move {
            let mut marked = Vec::new();
            for part in participants.chunks(MARKERS_PER_CALL_MAX) {
                match call(
                    broker,
                    leader,
                    TransactionCall::Mark(decision, part.to_vec()),
                )
                .await
                {
                    Ok(mut more) => marked.append(&mut more),
                    Err(_) => break,
                }
            }
            marked
        });
    for marked in join_all(calls).await.iter().flatten() {
        left.remove::<Participant>(marked);
    }
}

/// Writes the markers of the participants that this broker leads, and returns those.
pub(crate) async fn write_here(
    broker: &Broker,
    decision: TransactionDecision,
    to: Vec<Participant>,
) -> Vec<Participant> {
    let writes = to.into_iter().map(|participant| async move {
        let written = timeout(CALL_TIMEOUT / 2, write(broker, decision, &participant)).await;
        written.ok().flatten().map(|()| participant)
    });
    join_all(writes).await.into_iter().flatten().collect()
}

async fn write(broker: &Broker, decision: TransactionDecision, to: &Participant) -> Option<()> {
    let TransactionDecision {
        producer,
        number,
        outcome,
    } = decision;
    match to {
        Participant::Group(group) => {
            let request = EndPendingOffsets {
                group: group.clone(),
                producer: producer.id,
                number,
                outcome,
            };
            broker.end_pending_offsets(request).await.ok()
        }
        Participant::Partition(of) => {
            let located = broker
                .locate(&broker.topic_of_id(of.topic)?, of.partition)
                .await
                .ok()?;
            located.check_id(Some(of.topic)).ok()?;
            let marker = TransactionMarker {
                producer,
                outcome,
                number: Some(number),
                first_offset: None,
            };
            located.partition.group.write_marker(marker).await.ok()
        }
    }
}
