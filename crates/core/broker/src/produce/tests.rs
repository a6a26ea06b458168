use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Wake, Waker};

use model::{Acks, Durability, Offset, PartitionIndex, TopicName};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};

use super::slots::ResultSlots;
use super::{CommittedBatch, ProduceResult};
use crate::meters::BrokerMeters;
use crate::{At, PartitionError, ProduceBatchError};

fn order(batches_max: u32) -> Arc<ResultSlots<u64>> {
    Arc::new(ResultSlots::new(batches_max, Arc::new(BrokerMeters::new())))
}

/// Batches whose tag is a multiple of five are refused.
fn outcome(tag: u64) -> Result<CommittedBatch, At<ProduceBatchError>> {
    if tag.is_multiple_of(5) {
        let topic = TopicName::new("t").unwrap();
        let partition = PartitionIndex::new(0);
        return Err(At::new(
            &topic,
            partition,
            PartitionError::ShuttingDown.into(),
        ));
    }
    Ok(CommittedBatch {
        base_offset: Offset::new(tag),
        records: 1,
        durability: Durability::Fsync,
        duplicate: false,
        append_time: None,
    })
}

async fn all_results(order: &ResultSlots<u64>) -> Vec<ProduceResult> {
    let mut results = Vec::new();
    while order.take(&mut results, usize::MAX).await {}
    results
}

#[tokio::test]
async fn results_leave_in_the_order_of_submission_however_they_come() {
    let mut random = StdRng::seed_from_u64(test_features::seed());
    for _ in 0..50 {
        let order = order(10_000);
        let count = random.random_range(1..300);
        let mut slots = Vec::new();
        for tag in 0..count {
            let acks = if tag % 7 == 3 {
                Acks::None
            } else {
                Acks::Quorum
            };
            slots.push((tag, order.begin(tag, acks, None).await));
        }
        order.end();
        slots.shuffle(&mut random);
        let finishing = {
            let order = order.clone();
            let chunks: Vec<Vec<_>> = slots.chunks(37).map(<[_]>::to_vec).collect();
            let threads = chunks.into_iter().map(move |chunk| {
                let order = order.clone();
                std::thread::spawn(move || {
                    for (tag, slot) in chunk {
                        order.finish(slot, outcome(tag));
                        // The first result counts.
                        order.finish(slot, outcome(0));
                    }
                })
            });
            threads.collect::<Vec<_>>()
        };
        let results = all_results(&order).await;
        for thread in finishing {
            thread.join().unwrap();
        }
        let wanted: Vec<_> = (0..count)
            .filter(|tag| tag % 7 != 3 || outcome(*tag).is_err())
            .map(|tag| ProduceResult {
                tag,
                outcome: Some(outcome(tag)),
            })
            .collect();
        assert_eq!(results, wanted);
    }
}

#[tokio::test]
async fn many_results_are_taken_in_one_go() {
    let order = order(100);
    let mut slots = Vec::new();
    for tag in 0..10 {
        slots.push(order.begin(tag, Acks::Quorum, None).await);
    }
    for slot in slots.iter().skip(1).rev() {
        order.finish(*slot, outcome(1));
    }
    let mut results = Vec::new();
    let waits =
        futures_util::poll!(std::pin::pin!(order.take(&mut results, usize::MAX))).is_pending();
    assert!(waits, "the first is not ready");
    order.finish(slots[0], outcome(1));
    assert!(order.take(&mut results, usize::MAX).await);
    assert_eq!(results.len(), 10);
}

#[tokio::test]
async fn a_session_takes_no_more_than_its_room_until_results_are_taken() {
    let order = order(2);
    let first = order.begin(1, Acks::Quorum, None).await;
    order.begin(2, Acks::Quorum, None).await;
    let waits =
        futures_util::poll!(std::pin::pin!(order.begin(3, Acks::Quorum, None))).is_pending();
    assert!(waits);
    order.finish(first, outcome(1));
    let mut results = Vec::new();
    assert!(order.take(&mut results, usize::MAX).await);
    order.begin(3, Acks::Quorum, None).await;
}

#[tokio::test]
async fn batches_without_acknowledgement_need_no_reader_of_results() {
    let order = order(1);
    for tag in 0..10 {
        let slot = order.begin(tag, Acks::None, None).await;
        order.finish(slot, outcome(tag));
    }
    order.end();
    assert_eq!(all_results(&order).await, []);
}

#[tokio::test]
async fn refusals_without_acknowledgement_are_kept_until_their_slots_are_needed() {
    let order = order(3);
    for tag in 0..10 {
        let begun = futures_util::FutureExt::now_or_never(order.begin(tag, Acks::None, None));
        order.finish(begun.expect("it does not wait"), outcome(0));
    }
    order.end();
    let kept = all_results(&order).await.into_iter().map(|it| it.tag);
    assert_eq!(Vec::from_iter(kept), [8, 9]);
}

#[tokio::test]
async fn abandoned_results_free_their_slots() {
    let order = order(1);
    let slot = order.begin(1, Acks::Quorum, None).await;
    order.abandon();
    order.finish(slot, outcome(1));
    order.begin(2, Acks::Quorum, None).await;
}

#[tokio::test]
async fn giving_up_returns_the_results_known_after_a_stuck_batch() {
    let order = order(4);
    let mut slots = Vec::new();
    for tag in 1..=4 {
        slots.push(order.begin(tag, Acks::Quorum, None).await);
    }
    for done in [0, 2, 3] {
        order.finish(slots[done], outcome(done as u64));
    }
    let mut results = Vec::new();
    order.give_up(&mut results, 3);
    let done = results.iter().filter(|result| result.outcome.is_some());
    let tags: Vec<_> = done.map(|result| result.tag).collect();
    assert_eq!(tags, [1, 3]);
    // Later results are not delayed.
    assert!(order.take(&mut results, usize::MAX).await);
    assert_eq!(results.last().unwrap().tag, 4);
}

#[derive(Default)]
struct WakeUps(AtomicUsize);

impl Wake for WakeUps {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[tokio::test]
async fn the_results_of_fifty_partitions_on_two_cores_wake_their_request_twice_at_most() {
    for first_core in [0, 1] {
        let order = order(100);
        let mut slots = Vec::new();
        // The last one belongs to the next request.
        for tag in 0..51 {
            slots.push(order.begin(tag, Acks::Quorum, None).await);
        }
        let wake_ups = Arc::new(WakeUps::default());
        let waker = Waker::from(wake_ups.clone());
        let mut context = Context::from_waker(&waker);
        let mut all = std::pin::pin!(order.await_first(50));
        for at in (first_core..50)
            .step_by(2)
            .chain((1 - first_core..50).step_by(2))
        {
            assert!(all.as_mut().poll(&mut context).is_pending());
            order.finish(slots[at], outcome(1));
        }
        assert_eq!(wake_ups.0.load(Ordering::Relaxed), 1 + first_core);
        assert!(all.poll(&mut context).is_ready());
    }
}
