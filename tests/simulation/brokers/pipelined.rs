//! Idempotent producers modelled on Kafka's clients: five batches in flight on one connection.
//!
//! They differ on `OUT_OF_ORDER_SEQUENCE_NUMBER`. Java resends the batch unless it is the oldest. librdkafka bumps its
//! epoch and resends all unacknowledged batches, which duplicates those already written.

use std::time::Duration;

use broker::{At, CommittedBatch, ProduceBatchError, ProduceRefusal};
use checker::history::Kind;
use model::batch::{Batch, ProducerStamp};
use model::{Acks, PartitionIndex};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::clients::Client;
use super::fleet::Found;
use super::topic;
use crate::producers::{build, send_to, values};
use crate::trace::note;

/// `max.in.flight.requests.per.connection`.
const IN_FLIGHT: usize = 5;

/// Response timeout, after which the connection is dropped.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// How far apart batches come over a poor link, at most.
const APART_MAX: Duration = Duration::from_millis(150);

/// The client library to imitate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Library {
    Librdkafka,
    Java,
}

/// How a producer reaches the brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    Good,
    /// Its batches come far apart, its connections break often, and its metadata is often old.
    Poor,
}

/// Sends batches to one partition, each until it is acknowledged. The checker detects duplicates.
pub(super) async fn produce(mut client: Client, like: Library, link: Link, pause: Duration) {
    let partition = client.partition();
    let Some(id) = client.producer_id().await else {
        return;
    };
    let (mut epoch, mut next_value, mut sequence) = (0, 0, 0);
    // The values, the operation in the history, and the first sequence number.
    let mut waiting = Vec::new();
    while !client.stops() || !waiting.is_empty() {
        sleep(client.chance.duration(pause / 4, pause)).await;
        while waiting.len() < IN_FLIGHT && !client.stops() {
            let values = values(client.process, &mut client.chance, &mut next_value);
            let open = client
                .recorder
                .invoke(client.process, send_to(partition, &values, None));
            let first = sequence;
            sequence += values.len() as i32;
            waiting.push((values, open, first));
        }
        let is_poor = link == Link::Poor;
        let found = match is_poor && client.chance.below(2) == 0 {
            true => client.fleet.any(&mut client.chance),
            false => client.leader(partition),
        };
        let Some(found) = found else { continue };
        let apart = is_poor.then(|| client.chance.duration(Duration::ZERO, APART_MAX));
        let batches = waiting.iter().map(|(values, _, first)| {
            build(
                values,
                Some(ProducerStamp {
                    id,
                    epoch,
                    base_sequence: *first,
                }),
            )
        });
        let mut answers = send(&found, partition, batches.collect(), apart);
        let (mut raises_epoch, mut unacknowledged, mut is_connected) = (false, Vec::new(), true);
        for (values, open, first) in waiting {
            // The connection can break after any answer.
            is_connected &= client.chance.below(if is_poor { 8 } else { 50 }) != 0;
            let answer = match is_connected {
                true => timeout(ANSWER_WITHIN, answers.recv()).await.ok().flatten(),
                false => None,
            };
            is_connected = answer.is_some();
            match answer {
                Some(Ok(produced)) => {
                    let offset = Some(produced.base_offset.get());
                    client
                        .recorder
                        .end(&open, Kind::Ok, send_to(partition, &values, offset));
                    continue;
                }
                Some(Err(At {
                    error: ProduceBatchError::Refused(ProduceRefusal::OutOfOrderSequence { .. }),
                    ..
                })) => {
                    raises_epoch |= like == Library::Librdkafka || unacknowledged.is_empty();
                }
                _ => {}
            }
            unacknowledged.push((values, open, first));
        }
        waiting = unacknowledged;
        if raises_epoch {
            note!(
                client.fleet.world.trace,
                "producer {id} raises its epoch, as {like:?} does"
            );
            (epoch, sequence) = (epoch + 1, 0);
            for (values, _, first) in &mut waiting {
                *first = sequence;
                sequence += values.len() as i32;
            }
        }
    }
}

/// Submits batches in one session, as a connection does. Their results come in order.
fn send(
    found: &Found,
    partition: u32,
    batches: Vec<Batch>,
    apart: Option<Duration>,
) -> mpsc::UnboundedReceiver<Result<CommittedBatch, At<ProduceBatchError>>> {
    let (broker, (answer, answers)) = (found.broker.clone(), mpsc::unbounded_channel());
    found.process.spawn(async move {
        let (mut session, mut results) = broker.produce_session();
        let submit = async move {
            for batch in batches {
                if let Some(apart) = apart {
                    sleep(apart).await;
                }
                session
                    .submit(
                        &topic(),
                        PartitionIndex::new(partition),
                        batch,
                        Acks::Quorum,
                        0,
                    )
                    .await;
            }
        };
        let pass_on = async move {
            let mut taken = Vec::new();
            while results.next_ready(&mut taken).await {
                for outcome in taken.drain(..).filter_map(|result| result.outcome) {
                    // The client may have closed the connection.
                    let _ = answer.send(outcome);
                }
            }
        };
        tokio::join!(submit, pass_on);
    });
    answers
}
