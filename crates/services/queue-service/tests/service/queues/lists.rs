//! Publishing, consuming, timers and dead letters.

use broker_fixture::{Node, PATIENCE, START, eventually, numbered, settings, start, start_with};
use model::batch::{BatchBuilder, Codec};
use queue_service::{LeaseTerm, QueueError, Settlement};
use segment_log::disk::SimulatedDisk;
use tokio::time::timeout;

use super::{SHORT_LEASE, TestQueue, bodies, number, receive};

#[tokio::test]
async fn messages_arrive_once_and_in_order_also_when_read_one_by_one() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    let sent = numbered("m", 20_000);
    queue.publish(&sent).await;
    let mut received = Vec::new();
    for _ in 0..20 {
        received.extend(queue.consume(1).await);
    }
    received.extend(queue.consume(sent.len() - 20).await);
    assert!(received == sent);
    queue.reaches(0, 0, 0).await;
    let stats: Vec<_> = node.queues.queue_stats().collect();
    assert_eq!(stats[0].counts.accepted_total, 20_000);
    node.stop().await;
}

#[tokio::test]
async fn a_restart_keeps_confirmed_messages_and_returns_held_ones() {
    for is_power_cut in [false, true] {
        let disk = SimulatedDisk::new(1);
        let node = start(disk.mount()).await;
        let queue = TestQueue::declare(&node.queues, "q", &[]).await;
        let sent = numbered("m", 10);
        queue.publish(&sent).await;
        assert_eq!(queue.consume(2).await, sent[..2]);
        assert_eq!(bodies(&queue.take(3, LeaseTerm::Session).await), sent[2..5]);
        if is_power_cut {
            disk.crash();
        }
        node.stop().await;

        let mut again = settings();
        again.identity.start_counter = 2;
        let node = start_with(disk.mount(), again).await.unwrap();
        let queue = queue.at(&node.queues).await;
        queue.reaches(8, 0, 0).await;
        let deliveries = queue.take(8, LeaseTerm::Session).await;
        assert_eq!(bodies(&deliveries), sent[2..]);
        assert!(deliveries[..3].iter().all(|it| it.is_redelivered));
        node.stop().await;
    }
}

#[tokio::test]
async fn a_timed_lease_ends_by_itself_but_not_because_the_wall_clock_jumps() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    queue.publish(&numbered("m", 2)).await;
    let hour = std::time::Duration::from_secs(3600);
    let kept = queue.take(1, LeaseTerm::Timed(hour)).await;
    assert!(kept[0].lease_left.is_some_and(|left| left > hour / 2));
    node.clock.advance(hour * 2);
    let expiring = queue.take(1, SHORT_LEASE).await;
    let again = queue.take(2, LeaseTerm::Session).await;
    assert_eq!((bodies(&again), again[0].failures), (bodies(&expiring), 1));
    queue.settle(&kept, Settlement::Accept).await;
    node.stop().await;
}

#[tokio::test]
async fn expired_messages_are_forwarded_in_order_and_wait_for_a_full_target() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let target = TestQueue::limited(&node.queues, "target", 3).await;
    let free = TestQueue::declare(&node.queues, "free", &[]).await;
    let expiring = |target: &str| {
        [
            ("x-message-ttl", number(20)),
            ("x-dead-letter-exchange", "".into()),
            ("x-dead-letter-routing-key", target.into()),
        ]
    };
    let stuck = TestQueue::declare(&node.queues, "stuck", &expiring("target")).await;
    let sent = numbered("m", 5);
    stuck.publish(&sent).await;
    stuck.reaches(0, 0, 2).await;
    // Some of these share a log with the stuck queue.
    for name in numbered("other", 4) {
        let other = TestQueue::declare(&node.queues, &name, &expiring("free")).await;
        other.publish(&sent).await;
        assert_eq!(free.consume(5).await, sent);
    }
    assert_eq!(target.consume(5).await, sent);
    stuck.reaches(0, 0, 0).await;
    target.reaches(0, 0, 0).await;
    node.stop().await;
}

#[tokio::test]
async fn a_dropped_subscription_returns_what_it_has_not_read() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    queue.publish(&numbered("m", 10)).await;
    let mut subscription = queue.subscribe(10).await;
    let read = receive(&mut subscription, 1).await;
    drop(subscription);
    queue.reaches(9, 1, 0).await;
    let rest = queue.take(10, LeaseTerm::Session).await;
    assert!(rest.iter().all(|it| !it.is_redelivered));
    queue.settle(&read, Settlement::Accept).await;
    node.stop().await;
}

#[tokio::test]
async fn a_deleted_queue_cancels_its_consumer_and_a_stale_publish_does_not_revive_it() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let queue = TestQueue::declare(queues, "q", &[]).await;
    let mut subscription = queue.subscribe(1).await;
    let deleted = queues.delete_queue(&queue.queue, false, false).await;
    assert_eq!(deleted.unwrap(), 0);
    let ended = subscription.next(1, 1).await;
    assert!(matches!(ended, Err(QueueError::Deleted { .. })));
    let stale = queue_service::Publication {
        queues: vec![queue.queue.clone()],
        ..Default::default()
    };
    queues.publish(&[stale]).await.wait().await.unwrap();
    assert_eq!(queue.counts().await.ready, 0);
    node.stop().await;
}

/// A queue with one message, whose read waits for a turn to decompress.
async fn compressed_queue(node: &Node) -> TestQueue {
    node.create("t", 1, &[]).await;
    let mut compressed = BatchBuilder::new(Codec::Lz4);
    compressed.push(START, None, Some(&[b'm'; 1000][..]), &[]);
    node.produce("t", compressed.build().unwrap())
        .await
        .unwrap();
    TestQueue::declare(&node.queues, "q", &[("x-strandline-topic", "t".into())]).await
}

#[tokio::test]
async fn a_lease_that_ends_while_its_record_is_read_has_no_time_left() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = compressed_queue(&node).await;
    let turns = node.broker.decompression_permits();
    let taken = turns.acquire_many(turns.available_permits() as u32).await;
    let (read, ()) = tokio::join!(queue.take(1, SHORT_LEASE), async {
        eventually("the lease has ended", async || {
            let counts = queue.counts().await;
            counts.delivered_total > 0 && counts.held == 0
        })
        .await;
        drop(taken);
    });
    let left = read[0].lease_left.expect("the lease is timed");
    // On a busy machine the lease ends before the read begins, and the message is taken again.
    assert!(left.is_zero() || read[0].failures > 0, "{left:?}");
    node.stop().await;
}

#[tokio::test]
async fn a_consumer_that_stops_reading_keeps_no_turn_to_decompress() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = compressed_queue(&node).await;
    let turns = node.broker.decompression_permits();
    let all = turns.available_permits() as u32;
    let taken = turns.acquire_many(all).await.unwrap();
    let mut subscription = queue.subscribe(1).await;
    let stuck = timeout(std::time::Duration::from_secs(1), subscription.next(1, 1)).await;
    assert!(stuck.is_err(), "it needs no turn");
    drop(taken);
    drop(
        timeout(PATIENCE, turns.acquire_many(all))
            .await
            .expect("every turn is free"),
    );
    assert_eq!(receive(&mut subscription, 1).await.len(), 1);
    node.stop().await;
}

#[tokio::test]
async fn an_unused_queue_expires() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    TestQueue::declare(&node.queues, "q", &[("x-expires", number(300))]).await;
    eventually("the queue is deleted", async || {
        node.queues.topology(|known| known.queue("/", "q").is_err())
    })
    .await;
    node.stop().await;
}

#[tokio::test]
async fn a_lingering_acknowledgement_shares_the_entry_of_the_next_take_or_goes_alone() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    queue.publish(&numbered("m", 100)).await;
    let entries = || -> u64 {
        let logs = node.broker.open_partitions().into_iter();
        logs.map(|it| it.partition.group.log().ends().end_index.get())
            .sum()
    };
    let before = entries();
    let mut last = None;
    for _ in 0..100 {
        let lease = queue.take(1, LeaseTerm::Session).await[0].lease;
        last = Some(node.queues.accept_lingering(&queue.queue, lease));
    }
    assert_eq!(
        timeout(PATIENCE, last.unwrap().wait())
            .await
            .unwrap()
            .unwrap(),
        []
    );
    // On a busy machine some takes come too late.
    assert!(entries() - before < 180);
    queue.reaches(0, 0, 0).await;
    node.stop().await;
}
