//! Transactions that fail.

use broker_fixture::{numbered, start};
use bytes::Bytes;
use futures_util::FutureExt;
use queue_service::{LeaseSettlement, LeaseTerm, Publication, QueueError, Settlement};
use segment_log::disk::SimulatedDisk;

use super::TestQueue;

/// Publishes and takes one message.
pub(super) async fn hold_one(queue: &TestQueue) -> LeaseSettlement {
    queue.publish(&numbered("m", 1)).await;
    let lease = queue.take(1, LeaseTerm::Session).await[0].lease;
    LeaseSettlement {
        queue: queue.queue.clone(),
        leases: vec![lease],
        how: Settlement::Accept,
    }
}

pub(super) fn result_for(queue: &TestQueue, bytes: usize) -> Publication {
    Publication {
        queues: vec![queue.queue.clone()],
        value: Some(Bytes::from(vec![b'x'; bytes])),
        ..Publication::default()
    }
}

#[tokio::test]
async fn no_log_accepts_a_message_before_all_results_are_stored() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let first = TestQueue::declare(&node.queues, "first", &[]).await;
    let second = TestQueue::declare(&node.queues, "second", &[]).await;
    let settles = vec![hold_one(&first).await, hold_one(&second).await];
    let results = vec![result_for(&second, 10 << 20); 4];
    let committed = node.queues.commit_queue_transaction(&results, settles);
    assert!(matches!(committed.await, Err(QueueError::TooLarge { .. })));
    assert_eq!(first.counts().await.held, 1);
    node.stop().await;
}

#[tokio::test]
async fn a_full_queue_keeps_a_transaction_from_accepting() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::limited(&node.queues, "q", 1).await;
    let settles = vec![hold_one(&queue).await];
    queue.publish(&numbered("filler", 1)).await;
    let results = [result_for(&queue, 1)];
    let committed = node.queues.commit_queue_transaction(&results, settles);
    assert!(matches!(committed.await, Err(QueueError::QueueFull { .. })));
    assert_eq!(queue.counts().await.held, 1);
    node.stop().await;
}

#[tokio::test]
async fn a_transaction_with_an_ended_lease_fails_and_stores_nothing() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let queue = TestQueue::declare(queues, "q", &[]).await;
    let ended = hold_one(&queue).await;
    let returned = queues.settle(&queue.queue, &ended.leases, Settlement::Requeue);
    returned.wait().await.unwrap();
    for results in [vec![result_for(&queue, 1)], Vec::new()] {
        let committed = queues.commit_queue_transaction(&results, vec![ended.clone()]);
        assert!(matches!(committed.await, Err(QueueError::Refused { .. })));
        assert_eq!(queue.counts().await.ready, 1);
    }
    node.stop().await;
}

#[tokio::test]
async fn a_target_that_was_declared_again_keeps_a_transaction_from_accepting() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let input = TestQueue::declare(queues, "in", &[]).await;
    let output = loop {
        let output = TestQueue::declare(queues, "out", &[]).await;
        let deleted = queues.delete_queue(&output.queue, false, false);
        deleted.await.unwrap();
        // Only within one log do the message and the acknowledgement share a round.
        if output.queue.storage == input.queue.storage {
            break output;
        }
    };
    TestQueue::declare(queues, "out", &[]).await;
    let settles = vec![hold_one(&input).await];
    let results = [result_for(&output, 1)];
    let committed = queues.commit_queue_transaction(&results, settles);
    assert!(matches!(committed.await, Err(QueueError::Deleted { .. })));
    assert_eq!(input.counts().await.held, 1);
    node.stop().await;
}

#[tokio::test]
async fn a_target_that_is_declared_again_during_the_commit_gets_the_message() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let input = TestQueue::declare(queues, "in", &[]).await;
    let output = loop {
        let output = TestQueue::declare(queues, "out", &[]).await.queue;
        if output.storage == input.queue.storage {
            break output;
        }
        queues.delete_queue(&output, false, false).await.unwrap();
    };
    let settles = vec![hold_one(&input).await];
    let results = [Publication {
        queues: vec![output.clone()],
        ..result_for(&input, 1)
    }];
    let mut committed = queues.commit_queue_transaction(&results, settles);
    // It has chosen one round for both, and checks its leases. A running log could answer that within the first poll.
    let paused = node.pause_core().await;
    assert!((&mut committed).now_or_never().is_none());
    drop(paused);
    queues.delete_queue(&output, false, false).await.unwrap();
    let successor = TestQueue::declare(queues, "out", &[]).await;
    committed.await.unwrap();
    assert_eq!(input.counts().await.accepted_total, 1);
    assert_eq!(successor.consume(1).await, ["x"]);
    node.stop().await;
}
