//! The disk space of the queue logs.

use broker_fixture::{eventually, name, numbered, start};
use model::name::QUEUE_LOGS_TOPIC;
use queue_service::{LeaseTerm, QueueError, QueueStorage, Settlement};
use segment_log::disk::SimulatedDisk;

use super::{TestQueue, bodies};

#[tokio::test]
async fn old_messages_are_copied_so_that_dead_segments_can_go() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    node.set(QUEUE_LOGS_TOPIC, "segment.bytes", "65536").await;
    let old = numbered("old", 3);
    queue.publish(&old).await;
    let held = queue.take(3, LeaseTerm::Session).await;
    let passing = numbered(&"x".repeat(1000), 40);
    for _ in 0..10 {
        queue.publish(&passing).await;
        assert_eq!(queue.consume(40).await, passing);
    }
    let QueueStorage::List { log } = queue.queue.storage else {
        panic!("not a list");
    };
    eventually("the log start has passed the originals", async || {
        let logs = node.broker.topic(&name(QUEUE_LOGS_TOPIC)).unwrap();
        logs.partitions[log.get() as usize].log_start.get() > 200
    })
    .await;
    queue.settle(&held, Settlement::Requeue).await;
    let again = queue.take(3, LeaseTerm::Session).await;
    assert_eq!(bodies(&again), old);
    assert_eq!(again[0].lease.message, held[0].lease.message);
    node.stop().await;
}

#[tokio::test]
async fn a_full_disk_refuses_messages_but_lets_consumers_finish() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    queue.publish(&numbered("m", 1)).await;
    disk.set_capacity(16 << 20);
    let body = "x".repeat(900_000);
    let mut stored = 1;
    let refused = loop {
        match queue.send(&body).await.wait().await {
            Ok(()) => stored += 1,
            Err(error) => break error,
        }
        assert!(stored < 40, "the disk never fills up");
    };
    assert!(matches!(refused, QueueError::NoSpace { .. }), "{refused}");
    assert_eq!(queue.consume(stored).await.len(), stored);
    queue.reaches((0, 0, 0)).await;
    eventually("the dead segment makes room", async || {
        queue.send(&body).await.wait().await.is_ok()
    })
    .await;
    node.stop().await;
}
