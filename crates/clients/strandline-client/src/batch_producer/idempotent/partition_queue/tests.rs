//! Tests of sequence numbering, and of how each result affects a batch and later ones.

use std::sync::Arc;
use std::time::Duration;

use model::batch::Batch;

use super::*;
use crate::batch_producer::batch::{OutgoingBatch, TransactionEpoch};
use crate::batch_producer::delivery::BatchDelivery;
use crate::batch_producer::window::InFlightWindow;

const PRODUCER: ProducerId = ProducerId::new(7);

async fn push(lane: &mut SequencedQueue, records: usize) -> BatchDelivery {
    push_in(lane, records, None).await
}

/// With an epoch, the batch is of a transaction.
async fn push_in(lane: &mut SequencedQueue, records: usize, epoch: Option<i16>) -> BatchDelivery {
    let mut batch = OutgoingBatch::of_values(0, &vec![""; records]);
    batch.transaction = epoch.map(|epoch| {
        Arc::new(TransactionEpoch {
            id: "payer".to_owned(),
            producer: ProducerIdAndEpoch {
                id: PRODUCER,
                epoch,
            },
        })
    });
    let room = InFlightWindow::new(10, 1000).acquire(1).await;
    let (in_flight, delivery) =
        InFlight::new(batch, room, Duration::from_secs(30), Default::default());
    lane.push(in_flight);
    delivery
}

/// Sends every ready batch. Returns each one's id, and its epoch and sequence on the wire.
fn send(lane: &mut SequencedQueue) -> Vec<(u64, i16, i32)> {
    let mut sent = Vec::new();
    while let Some((id, message)) = lane.send(PRODUCER) {
        let payload = message.batch.unwrap().payload;
        let Some(
            v1::produce_batch::Payload::Encoded(bytes)
            | v1::produce_batch::Payload::Transactional(v1::TransactionalBatch {
                payload: Some(v1::transactional_batch::Payload::Encoded(bytes)),
                ..
            }),
        ) = payload
        else {
            panic!("a numbered batch is encoded");
        };
        let batch = Batch::parse(bytes).unwrap();
        batch.check_crc().unwrap();
        let stamp = batch.header().producer().unwrap();
        assert_eq!(stamp.id, PRODUCER);
        sent.push((id, stamp.epoch, stamp.base_sequence));
    }
    sent
}

fn acknowledged(base_offset: i64) -> v1::ProduceResult {
    v1::ProduceResult {
        base_offset,
        records: 1,
        durability: v1::Durability::Fsync.into(),
        ..Default::default()
    }
}

fn refused(reason: Reason) -> v1::ProduceResult {
    v1::ProduceResult {
        error: Some(v1::Error::new(reason, "no")),
        ..Default::default()
    }
}

fn broken() -> CallError {
    CallError::Disconnected {
        address: "h:1".to_owned(),
        cause: "cut".to_owned(),
    }
}

/// A queue whose first batch is acknowledged, so five may be in flight.
async fn known_lane(stops_at_failure: bool) -> SequencedQueue {
    let mut lane = SequencedQueue::new(stops_at_failure);
    let first = push(&mut lane, 1).await;
    assert_eq!(send(&mut lane), [(0, 0, 0)]);
    lane.settle(0, acknowledged(0)).unwrap();
    first.await.unwrap();
    lane
}

#[tokio::test]
async fn one_is_in_flight_until_the_first_is_acknowledged_then_five_and_numbers_count_records() {
    let mut lane = SequencedQueue::new(false);
    let mut deliveries = Vec::new();
    for _ in 0..8 {
        deliveries.push(push(&mut lane, 3).await);
    }
    assert_eq!(send(&mut lane), [(0, 0, 0)]);
    assert!(!lane.settle(0, acknowledged(0)).unwrap());
    let five: Vec<_> = (1..6).map(|id| (id, 0, id as i32 * 3)).collect();
    assert_eq!(send(&mut lane), five);
    lane.settle(1, acknowledged(3)).unwrap();
    assert_eq!(send(&mut lane), [(6, 0, 18)]);
}

#[tokio::test]
async fn a_refused_batch_and_later_ones_are_resent_in_order_with_their_numbers() {
    let mut lane = known_lane(false).await;
    let deliveries = [push(&mut lane, 1).await, push(&mut lane, 1).await];
    assert_eq!(send(&mut lane), [(1, 0, 1), (2, 0, 2)]);
    assert!(lane.settle(1, refused(Reason::NotLeader)).unwrap());
    assert_eq!(send(&mut lane), [], "the other one's answer comes first");
    lane.settle(2, refused(Reason::OutOfOrderSequence)).unwrap();
    assert_eq!(send(&mut lane), [(1, 0, 1), (2, 0, 2)]);
    lane.settle(1, acknowledged(1)).unwrap();
    lane.settle(2, acknowledged(2)).unwrap();
    for delivery in deliveries {
        delivery.await.unwrap();
    }
}

#[tokio::test]
async fn in_flight_batches_keep_their_sequences_after_a_broken_stream() {
    let mut lane = known_lane(false).await;
    let deliveries = [push(&mut lane, 1).await, push(&mut lane, 1).await];
    send(&mut lane);
    lane.handle_disconnect(|id| id == 1, &broken());
    assert_eq!(send(&mut lane), [(1, 0, 1), (2, 0, 2)]);
    let duplicate = v1::ProduceResult {
        duplicate: true,
        ..acknowledged(1)
    };
    lane.settle(1, duplicate).unwrap();
    lane.settle(2, acknowledged(2)).unwrap();
    for delivery in deliveries {
        delivery.await.unwrap();
    }
}

#[tokio::test]
async fn the_next_batch_reuses_the_sequence_of_a_permanently_refused_one() {
    let mut lane = known_lane(false).await;
    let bad = push(&mut lane, 1).await;
    let good = [push(&mut lane, 2).await, push(&mut lane, 1).await];
    send(&mut lane);
    lane.settle(1, refused(Reason::BatchTooLarge)).unwrap();
    assert!(matches!(bad.await, Err(ProduceError::Refused(_))));
    lane.settle(2, refused(Reason::OutOfOrderSequence)).unwrap();
    assert_eq!(send(&mut lane), [], "one is still in flight");
    lane.settle(3, refused(Reason::OutOfOrderSequence)).unwrap();
    assert_eq!(send(&mut lane), [(2, 0, 1), (3, 0, 3)]);
    lane.settle(2, acknowledged(1)).unwrap();
    lane.settle(3, acknowledged(3)).unwrap();
    for delivery in good {
        delivery.await.unwrap();
    }
}

#[tokio::test]
async fn a_sequence_accepted_after_a_gap_is_not_reused() {
    let mut lane = known_lane(false).await;
    let bad = push(&mut lane, 1).await;
    let behind = push(&mut lane, 1).await;
    assert_eq!(send(&mut lane), [(1, 0, 1), (2, 0, 2)]);
    lane.settle(1, refused(Reason::BatchTooLarge)).unwrap();
    assert!(bad.await.is_err());
    // The partition had forgotten the producer and accepted any sequence.
    lane.settle(2, acknowledged(7)).unwrap();
    behind.await.unwrap();
    let next = push(&mut lane, 1).await;
    assert_eq!(send(&mut lane), [(3, 1, 0)]);
    drop(next);
}

#[tokio::test]
async fn a_batch_that_may_be_written_is_never_given_other_numbers() {
    let mut lane = known_lane(false).await;
    let (first, second) = (push(&mut lane, 1).await, push(&mut lane, 1).await);
    send(&mut lane);
    lane.handle_disconnect(|_| true, &broken());
    // The first batch expires with an unknown outcome, so the second cannot keep its sequence.
    lane.batches[0].in_flight.deadline = Instant::now();
    lane.expire(Instant::now(), &broken());
    assert!(matches!(
        first.await,
        Err(ProduceError::OutcomeUnknown { .. })
    ));
    assert!(matches!(
        second.await,
        Err(ProduceError::OutcomeUnknown { .. })
    ));
    let third = push(&mut lane, 1).await;
    assert_eq!(send(&mut lane), [(3, 1, 0)]);
    lane.settle(3, acknowledged(5)).unwrap();
    third.await.unwrap();
}

#[tokio::test]
async fn sequences_are_not_reused_after_a_batch_that_may_be_written() {
    let mut lane = known_lane(false).await;
    let (first, second) = (push(&mut lane, 1).await, push(&mut lane, 1).await);
    send(&mut lane);
    lane.handle_disconnect(|_| true, &broken());
    send(&mut lane);
    lane.settle(1, refused(Reason::BatchTooLarge)).unwrap();
    assert!(!first.await.unwrap_err().certainly_not_written());
    lane.settle(2, refused(Reason::OutOfOrderSequence)).unwrap();
    assert!(!second.await.unwrap_err().certainly_not_written());
    let third = push(&mut lane, 1).await;
    assert_eq!(
        send(&mut lane),
        [(3, 1, 0)],
        "one until the first is acknowledged"
    );
    lane.settle(3, acknowledged(5)).unwrap();
    third.await.unwrap();
}

#[tokio::test]
async fn no_number_is_used_twice_once_there_is_no_epoch_left() {
    let mut lane = known_lane(false).await;
    lane.epoch = i16::MAX;
    let given_up = push(&mut lane, 1).await;
    let behind = push(&mut lane, 1).await;
    send(&mut lane);
    lane.batches[0].in_flight.deadline = Instant::now();
    lane.handle_disconnect(|id| id == 1, &broken());
    lane.expire(Instant::now(), &broken());
    assert!(!given_up.await.unwrap_err().certainly_not_written());
    assert!(matches!(behind.await, Err(ProduceError::UsedUp)));
    assert!(matches!(
        push(&mut lane, 1).await.await,
        Err(ProduceError::UsedUp)
    ));
    assert_eq!(send(&mut lane), []);
}

#[tokio::test]
async fn stops_at_failure_writes_nothing_after_a_refused_batch() {
    let mut lane = known_lane(true).await;
    let bad = push(&mut lane, 1).await;
    let behind = push(&mut lane, 1).await;
    send(&mut lane);
    lane.settle(1, refused(Reason::BatchTooLarge)).unwrap();
    lane.settle(2, refused(Reason::OutOfOrderSequence)).unwrap();
    assert!(bad.await.is_err());
    assert!(matches!(behind.await, Err(ProduceError::BehindFailed)));
    let later = push(&mut lane, 1).await;
    assert!(matches!(later.await, Err(ProduceError::BehindFailed)));
    assert!(lane.is_empty());
}

#[tokio::test]
async fn stops_at_failure_writes_nothing_after_an_unsent_batch() {
    let mut lane = SequencedQueue::new(true);
    let given_up = push(&mut lane, 1).await;
    let behind = push(&mut lane, 1).await;
    lane.batches[0].in_flight.deadline = Instant::now();
    lane.expire(Instant::now(), &broken());
    assert!(given_up.await.is_err());
    assert_eq!(send(&mut lane), []);
    assert!(matches!(behind.await, Err(ProduceError::BehindFailed)));
}

#[tokio::test]
async fn a_duplicate_whose_offset_is_forgotten_is_not_reported_as_refused() {
    let mut lane = known_lane(false).await;
    let delivery = push(&mut lane, 1).await;
    send(&mut lane);
    lane.settle(1, refused(Reason::DuplicateSequence)).unwrap();
    let error = delivery.await.unwrap_err();
    assert!(!error.certainly_not_written(), "{error:?}");
}

#[tokio::test]
async fn sequences_wrap_after_the_maximum() {
    let mut lane = known_lane(false).await;
    lane.next_sequence = i32::MAX;
    let deliveries = [push(&mut lane, 3).await, push(&mut lane, 1).await];
    assert_eq!(send(&mut lane), [(1, 0, i32::MAX), (2, 0, 2)]);
    drop(deliveries);
}

#[tokio::test]
async fn a_gap_in_a_transaction_fails_its_batches_and_never_takes_the_next_epoch() {
    let mut lane = SequencedQueue::new(false);
    let first = push_in(&mut lane, 1, Some(3)).await;
    assert_eq!(send(&mut lane), [(0, 3, 0)]);
    lane.settle(0, refused(Reason::OutOfOrderSequence)).unwrap();
    let second = push_in(&mut lane, 1, Some(3)).await;
    assert_eq!(send(&mut lane), []);
    assert!(first.await.is_err() && second.await.is_err());
}
