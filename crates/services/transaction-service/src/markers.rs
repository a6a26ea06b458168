//! Sends the markers of decided transactions until every participant has committed its own. A new coordinator sends all
//! of them again, and participants ignore the copies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker::{At, Broker, PartitionError};
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use groups::EndPendingOffsets;
use model::batch::TransactionMarker;
use model::planted::Bug;
use model::{BrokerId, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome, TransactionalId};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::calls::{CALL_TIMEOUT, WriteMarkers, call};
use crate::{Participant, TransactionAction, TransactionPhase};

const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_millis(500);

/// Ten seconds or more.
const ATTEMPTS_BEFORE_WARNING: u64 = 25;

/// Bounds a call's size, and the partitions that it wakes at once.
const MARKERS_PER_CALL_MAX: usize = 2_000;

/// Leaves time for the reply.
const WRITE_TIMEOUT: Duration = Duration::from_millis(CALL_TIMEOUT.as_millis() as u64 / 2);

/// The error is a reason for the log.
pub(crate) type MarkerResult = Result<(), String>;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct TransactionDecision {
    producer: ProducerIdAndEpoch,
    number: TransactionNumber,
    outcome: TransactionOutcome,
}

/// Ends the transactions of the coordinators that this broker leads, until it stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let broker = &*broker;
    for outcome in [TransactionOutcome::Commit, TransactionOutcome::Abort] {
        ended_counter(outcome).increment(0);
    }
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
                    let participants = record.participants.clone();
                    running.push(finish(broker, id.clone(), decision, participants));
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
        let ending = async {
            send(broker, decision, &mut left).await?;
            let complete = TransactionAction::Complete(decision.number);
            let completed = broker.decide_transaction(&id, complete, None).await;
            completed.map_err(|error| error.to_string())
        };
        let Err(reason) = ending.await else {
            ended_counter(decision.outcome).increment(1);
            break;
        };
        if attempt == ATTEMPTS_BEFORE_WARNING {
            tracing::warn!(transactional_id = %id, missing = left.len(), first = ?left.first(), %reason, "a transaction's markers are not all written, retrying");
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

fn ended_counter(outcome: TransactionOutcome) -> metrics::Counter {
    let outcome = match outcome {
        TransactionOutcome::Commit => "committed",
        TransactionOutcome::Abort => "aborted",
    };
    metrics::counter!("strandline_transactions_total", "outcome" => outcome)
}

/// Calls the participants' leaders, and removes those that have their marker or are deleted. Fails with the reason of the
/// first that is left.
async fn send(
    broker: &Broker,
    decision: TransactionDecision,
    left: &mut BTreeSet<Participant>,
) -> MarkerResult {
    let mut by_leader = BTreeMap::<Option<BrokerId>, Vec<Participant>>::new();
    left.retain(|participant| {
        let leader = match participant {
            Participant::Group(group) => broker.coordinator_of(group),
            Participant::Partition(of) => match broker.topic_of_id(of.topic) {
                Some(topic) => broker.leader_of(&topic, of.partition),
                None => return false,
            },
        };
        by_leader
            .entry(leader)
            .or_default()
            .push(participant.clone());
        true
    });
    let calls = by_leader.iter().map(|(leader, participants)| async move {
        let mut results = Vec::<(&Participant, MarkerResult)>::new();
        for part in participants.chunks(MARKERS_PER_CALL_MAX) {
            let mark = WriteMarkers {
                decision,
                participants: part.to_vec(),
            };
            match call(broker, *leader, mark).await {
                Ok(more) => results.extend(part.iter().zip(more)),
                Err(failure) => {
                    results.extend(part.first().map(|first| (first, Err(failure.reason))));
                    break;
                }
            }
        }
        results
    });
    let mut results = BTreeMap::from_iter(join_all(calls).await.into_iter().flatten());
    left.retain(|participant| results.get(participant) != Some(&Ok(())));
    match left.first() {
        Some(first) => (results.remove(first)).unwrap_or_else(|| Err("no response".to_owned())),
        None => Ok(()),
    }
}

/// Writes the markers of the participants that this broker leads.
pub(crate) async fn write_here(
    broker: &Broker,
    decision: TransactionDecision,
    to: Vec<Participant>,
) -> Vec<MarkerResult> {
    let writes = to.iter().map(|participant| async move {
        let written = timeout(WRITE_TIMEOUT, write(broker, decision, participant)).await;
        written.unwrap_or_else(|_| Err(format!("not committed within {WRITE_TIMEOUT:?}")))
    });
    join_all(writes).await
}

async fn write(broker: &Broker, decision: TransactionDecision, to: &Participant) -> MarkerResult {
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
                outcome: match Bug::CommitAbortedOffsets.is_planted() {
                    true => TransactionOutcome::Commit,
                    false => outcome,
                },
            };
            let ended = broker.end_pending_offsets(request).await;
            ended.map_err(|error| error.to_string())
        }
        _ if Bug::SkipAbortMarkers.is_planted() && outcome == TransactionOutcome::Abort => Ok(()),
        Participant::Partition(of) => {
            let topic = broker.topic_of_id(of.topic);
            let topic = topic.ok_or("its leader does not know the topic")?;
            let explain = |error: PartitionError| At::new(&topic, of.partition, error).to_string();
            let located = broker.locate(&topic, of.partition).await.map_err(explain)?;
            located.check_id(Some(of.topic)).map_err(explain)?;
            let marker = TransactionMarker {
                producer,
                outcome: match Bug::AbortInSecondPartition.is_planted() && of.partition.get() == 1 {
                    true => TransactionOutcome::Abort,
                    false => outcome,
                },
                number: Some(number),
                first_offset: None,
            };
            let written = located.partition.group.write_marker(marker).await;
            written
                .map_err(|error| format!("partition {} of topic `{topic}`: {error}", of.partition))
        }
    }
}
