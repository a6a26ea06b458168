//! Tests of matching results to batches, including late and missing results.

use std::time::Duration;

use model::Offset;
use rpc::Reason;

use super::*;
use crate::batch_producer::batch::OutgoingBatch;
use crate::batch_producer::delivery::BatchDelivery;
use crate::batch_producer::window::InFlightWindow;

async fn batch_for(partition: u32, ledger: &mut InFlightLedger) -> BatchDelivery {
    let batch = OutgoingBatch::of_values(partition, &[""]);
    let room = InFlightWindow::new(10, 1000).acquire(1).await;
    let (in_flight, delivery) =
        InFlight::new(batch, room, Duration::from_secs(30), Default::default());
    ledger.push(in_flight);
    delivery
}

fn acknowledged(batch: i64, base_offset: i64) -> v1::ProduceResult {
    v1::ProduceResult {
        batch,
        base_offset,
        records: 1,
        durability: v1::Durability::Fsync.into(),
        ..Default::default()
    }
}

fn refused(batch: i64, reason: Reason) -> v1::ProduceResult {
    v1::ProduceResult {
        batch,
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

fn base_offset(delivered: Delivered) -> Offset {
    match delivered {
        Delivered::Acknowledged(acknowledgement) => acknowledgement.base_offset,
        Delivered::Sent => panic!("no acknowledgement"),
    }
}

#[tokio::test]
async fn results_go_to_the_batches_in_the_order_of_sending() {
    let mut ledger = InFlightLedger::default();
    let first = batch_for(0, &mut ledger).await;
    let second = batch_for(0, &mut ledger).await;
    ledger.settle(acknowledged(0, 70)).unwrap();
    ledger.settle(acknowledged(1, 71)).unwrap();
    assert!(ledger.is_drained());
    assert_eq!(base_offset(first.await.unwrap()), Offset::new(70));
    assert_eq!(base_offset(second.await.unwrap()), Offset::new(71));
}

#[tokio::test]
async fn results_that_skip_repeat_or_invent_a_batch_are_rejected() {
    let mut ledger = InFlightLedger::default();
    let _first = batch_for(0, &mut ledger).await;
    assert!(ledger.settle(acknowledged(1, 0)).is_err());
    assert!(ledger.settle(acknowledged(-1, 0)).is_err());
    ledger.settle(acknowledged(0, 0)).unwrap();
    assert!(ledger.settle(acknowledged(0, 0)).is_err());
    assert!(ledger.settle(acknowledged(1, 0)).is_err());
}

#[tokio::test]
async fn a_batch_with_a_malformed_acknowledgement_has_an_unknown_outcome() {
    let mut ledger = InFlightLedger::default();
    let delivery = batch_for(0, &mut ledger).await;
    assert!(ledger.settle(acknowledged(0, -7)).is_err());
    let error = delivery.await.unwrap_err();
    assert!(
        matches!(error, ProduceError::OutcomeUnknown { .. }),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_transient_refusal_is_retried() {
    let mut ledger = InFlightLedger::default();
    let mut delivery = batch_for(0, &mut ledger).await;
    ledger.settle(refused(0, Reason::NotLeader)).unwrap();
    assert!(ledger.is_drained() && ledger.must_pause());
    assert!(futures_util::poll!(&mut delivery).is_pending());
    assert_eq!(ledger.take_refused().len(), 1);
    assert!(!ledger.must_pause());
}

#[tokio::test]
async fn a_full_disk_is_reported_at_once() {
    let mut ledger = InFlightLedger::default();
    let delivery = batch_for(0, &mut ledger).await;
    ledger.settle(refused(0, Reason::NoSpace)).unwrap();
    assert!(!ledger.must_pause());
    assert!(delivery.await.unwrap_err().certainly_not_written());
}

#[tokio::test]
async fn what_a_later_batch_has_overtaken_is_not_sent_again() {
    let mut ledger = InFlightLedger::default();
    let overtaken = batch_for(0, &mut ledger).await;
    let mut elsewhere = batch_for(1, &mut ledger).await;
    let _later = batch_for(0, &mut ledger).await;
    ledger.settle(refused(0, Reason::NotLeader)).unwrap();
    ledger.settle(refused(1, Reason::NotLeader)).unwrap();
    ledger.settle(acknowledged(2, 5)).unwrap();
    assert!(matches!(overtaken.await, Err(ProduceError::Refused(_))));
    assert!(futures_util::poll!(&mut elsewhere).is_pending());
    assert_eq!(ledger.take_refused().len(), 1);
}

#[tokio::test]
async fn after_a_break_what_had_left_is_unknown_and_the_rest_is_sent_again_in_order() {
    let mut ledger = InFlightLedger::default();
    let left = batch_for(0, &mut ledger).await;
    let _waiting = batch_for(0, &mut ledger).await;
    let _behind = batch_for(1, &mut ledger).await;
    let again = ledger.abandon(1, &broken());
    assert_eq!(again.len(), 2);
    assert!(again.iter().all(|in_flight| in_flight.last_error.is_some()));
    let error = left.await.unwrap_err();
    assert!(!error.certainly_not_written(), "{error:?}");
}

#[tokio::test]
async fn a_late_result_is_ignored_and_later_ones_still_match() {
    let mut ledger = InFlightLedger::default();
    let late = batch_for(0, &mut ledger).await;
    ledger.expire(Instant::now() + Duration::from_secs(31));
    assert!(ledger.is_drained());
    let next = batch_for(0, &mut ledger).await;
    ledger.settle(acknowledged(0, 3)).unwrap();
    ledger.settle(acknowledged(1, 4)).unwrap();
    assert!(!late.await.unwrap_err().certainly_not_written());
    assert_eq!(base_offset(next.await.unwrap()), Offset::new(4));
}
