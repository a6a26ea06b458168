//! The disk space of the queue logs, and the memory of their messages.

mod ways_out;

use broker::BrokerSettings;
use broker_fixture::{Stage, eventually, name, numbered, settings, start, start_with};
use model::name::QUEUE_LOGS_TOPIC;
use queue_service::{LeaseTerm, Publication, QueueError, Settlement};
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
    eventually("the log start has passed the originals", async || {
        let logs = node.broker.topic(&name(QUEUE_LOGS_TOPIC)).unwrap();
        logs.partitions[queue.log().get() as usize].log_start.get() > 200
    })
    .await;
    queue.settle(&held, Settlement::Requeue).await;
    assert_eq!(queue.peek(queue_service::LivingState::Ready).await, old);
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
    queue.reaches(0, 0, 0).await;
    eventually("the dead segment makes room", async || {
        queue.send(&body).await.wait().await.is_ok()
    })
    .await;
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_third_of_a_log_that_is_unused_behind_a_backlog_is_freed_once_the_disk_is_full() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let backlog = TestQueue::declare(&node.queues, "backlog", &[]).await;
    let mut number = 0;
    let passing = loop {
        number += 1;
        let other = TestQueue::declare(&node.queues, &format!("q{number}"), &[]).await;
        if other.queue.storage == backlog.queue.storage {
            break other;
        }
    };
    disk.leave_free(36 << 20);
    let body = "x".repeat(200_000);
    let waiting = numbered(&body, 90);
    backlog.publish(&waiting).await;
    let mut stored = 0;
    while passing.send(&body).await.wait().await.is_ok() {
        stored += 1;
    }
    assert!((20..70).contains(&stored), "{stored}");
    passing.consume(stored).await;
    let larger = "x".repeat(3_000_000);
    let fits = async || passing.send(&larger).await.wait().await.is_ok();
    eventually("the backlog is moved", fits).await;
    assert!(backlog.consume(90).await == waiting);
    node.stop().await;
}

#[tokio::test]
async fn a_standalone_broker_starts_and_deletes_without_a_free_byte() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    node.create("t", 1, &[]).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    queue.publish(&numbered("m", 3)).await;
    node.stop().await;
    disk.leave_free(0);
    let mut settings = settings();
    settings.identity.start_counter += 1;
    let node = start_with(disk.mount(), settings).await.unwrap();
    let queue = queue.at(&node.queues).await;
    assert_eq!(node.queues.purge_queue(&queue.queue).await, Ok(3));
    node.broker.delete_topic(&name("t")).await.unwrap();
    node.stop().await;
}

#[tokio::test]
async fn publishers_stop_everywhere_while_one_brokers_waiting_messages_exceed_its_memory() {
    let one_is_small = |settings: &mut BrokerSettings| {
        if settings.identity.broker.get() == 2 {
            settings.queue_memory_max = 64 << 10;
        }
    };
    let stage = Stage::with_settings(3, one_is_small).await;
    let queues = stage.queues(0);
    let queue =
        TestQueue::declare(queues, "q", &[("x-max-length-bytes", (1_i64 << 30).into())]).await;
    let message = [Publication {
        queues: vec![queue.queue.clone()],
        ..Publication::default()
    }];
    assert_eq!(queues.check_queue_memory(&message), Ok(()));
    // With a limit in bytes, neighbours of different sizes share no run.
    let sent: Vec<_> = (0..3000).map(|number| "x".repeat(1 + number % 2)).collect();
    queue.publish(&sent).await;
    eventually("publishers stop", async || {
        queues.queues_blocked().is_some()
    })
    .await;
    let reason = queues.queues_blocked().unwrap();
    assert!(
        reason.contains("broker 2 have reached queue_memory_max"),
        "{reason}"
    );
    let refused = queues.check_queue_memory(&message);
    assert_eq!(refused, Err(QueueError::NoSpace { reason }));
    assert!(queue.consume(sent.len()).await == sent);
    eventually("publishers continue", async || {
        queues.queues_blocked().is_none()
    })
    .await;
    assert_eq!(queues.check_queue_memory(&message), Ok(()));
}
