//! Windows and streams: queues over a topic's records.

use std::time::Duration;

use broker_fixture::{
    PATIENCE, START, TransactionalProducer, batch, batch_at, compact, eventually, keyed, name,
    numbered, start,
};
use model::TransactionOutcome::{Abort, Commit};
use model::batch::{Batch, BatchBuilder, Codec};
use model::{GroupName, Timestamp};
use queue_service::{DeathReason, QueueError, StreamStart, TopologyChange};
use segment_log::disk::SimulatedDisk;
use tokio::time::timeout;

use super::{TestQueue, text};

fn compressed(values: &[String]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::Zstd);
    for value in values {
        builder.push(START, None, Some(value.as_bytes()), &[]);
    }
    builder.build().unwrap()
}

/// Reads this many bodies, one by one.
async fn read(stream: &TestQueue, start: StreamStart, count: usize) -> Vec<String> {
    let cursor = stream.queues.read_stream(&stream.queue, start).await;
    let mut cursor = cursor.unwrap();
    let mut bodies = Vec::new();
    for _ in 0..count {
        let records = timeout(PATIENCE, cursor.next(1, 1 << 20)).await.unwrap();
        bodies.push(text(&records.unwrap()[0].1));
    }
    bodies
}

#[tokio::test]
async fn a_window_delivers_produced_and_published_records_and_leaves_them_in_the_topic() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[("max.message.bytes", "10000")]).await;
    let sent = numbered("m", 3000);
    node.produce("t", compressed(&sent[..1000])).await.unwrap();
    let over = [("x-strandline-topic", "t".into())];
    let queue = TestQueue::declare(&node.queues, "q", &over).await;
    queue.publish(&sent[1000..]).await;
    let refused = queue.send(&"x".repeat(10_000)).await.wait().await;
    assert!(matches!(refused, Err(QueueError::TooLarge { .. })));
    queue.publish(&numbered("after", 1)).await;
    assert!(queue.consume(3000).await == sent);
    assert_eq!(queue.consume(1).await, ["after0"]);
    assert!(node.values("t").await[..3000] == sent);
    node.stop().await;
}

#[tokio::test]
async fn windows_and_streams_deliver_only_committed_records() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let stream = TestQueue::declare(&node.queues, "s", &[("x-queue-type", "stream".into())]).await;
    let topic = stream.queue.topic().unwrap().0.as_str();
    let arguments = [
        ("x-strandline-topic", topic.into()),
        ("x-strandline-dead-letters", "keep".into()),
    ];
    let window = TestQueue::declare(&node.queues, "q", &arguments).await;
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer.send(&brokers, topic, &["aborted"; 20]).await;
    node.produce(topic, batch(&["plain"])).await.unwrap();
    assert_eq!(window.counts().await.ready, 0);
    producer.end(&brokers, Abort).await;
    producer.send(&brokers, topic, &["committed"]).await;
    producer.end(&brokers, Commit).await;
    assert_eq!(window.consume(2).await, ["plain", "committed"]);
    assert_eq!(window.counts().await.dead, 0);
    assert_eq!(
        read(&stream, StreamStart::First, 2).await,
        ["plain", "committed"]
    );
    assert_eq!(read(&stream, StreamStart::Last, 1).await, ["committed"]);
    node.stop().await;
}

#[tokio::test]
async fn windows_and_streams_pass_the_records_that_compaction_has_removed() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let stream = TestQueue::declare(&node.queues, "s", &[("x-queue-type", "stream".into())]).await;
    let topic = stream.queue.topic().unwrap().0.as_str();
    node.set(topic, "cleanup.policy", "compact").await;
    let arguments = [
        ("x-strandline-topic", topic.into()),
        ("x-strandline-dead-letters", "keep".into()),
    ];
    let window = TestQueue::declare(&node.queues, "q", &arguments).await;
    let gap = vec!["c=old"; 50_000];
    for records in [
        &["c=old", "a=1", "c=old", "c=old", "b=2", "c=old"][..],
        &gap,
        &["c=3"],
    ] {
        node.produce(topic, keyed(records)).await.unwrap();
    }
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer
        .send_batch(&brokers, topic, keyed(&["c=aborted"; 9]))
        .await;
    producer.end(&brokers, Abort).await;
    compact(&node.broker, topic, 1).await;
    assert_eq!(read(&stream, StreamStart::Last, 1).await, ["3"]);
    assert_eq!(window.consume(3).await, ["1", "2", "3"]);
    window.reaches(0, 0, 0).await;
    assert_eq!(read(&stream, StreamStart::First, 3).await, ["1", "2", "3"]);
    node.stop().await;
}

#[tokio::test]
async fn markers_and_aborted_records_alone_are_no_backlog() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let window = TestQueue::declare(&node.queues, "q", &[("x-strandline-topic", "t".into())]).await;
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    for _ in 0..10 {
        producer.send(&brokers, "t", &["aborted"; 3]).await;
        // The last transaction's marker precedes this batch.
        for counts in [
            window.counts().await,
            node.queues.queue_stats().next().unwrap().counts,
        ] {
            assert_eq!((counts.ready, counts.oldest_age), (0, None));
        }
        producer.end(&brokers, Abort).await;
    }
    node.produce("t", batch(&["plain"])).await.unwrap();
    window.reaches(41, 0, 0).await;
    assert_eq!(window.consume(1).await, ["plain"]);
    node.stop().await;
}

#[tokio::test]
async fn the_age_of_a_consumed_record_does_not_stand_in_for_a_later_one() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let window = TestQueue::declare(&node.queues, "q", &[("x-strandline-topic", "t".into())]).await;
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    // More batches than a search passes in memory.
    let mut write_after_gap = async |time| {
        for _ in 0..8 {
            producer.send(&brokers, "t", &["aborted"]).await;
        }
        producer.end(&brokers, Abort).await;
        eventually("the marker is written", async || {
            let found = node
                .broker
                .find_partition(&name("t"), broker_fixture::partition(0));
            let ends = found.unwrap().partition.group.ends();
            ends.last_stable == ends.high_watermark
        })
        .await;
        node.produce("t", batch_at(&["far"], time)).await.unwrap();
    };
    for is_seen_empty in [true, false] {
        write_after_gap(Timestamp::from_millis(START.as_millis() - 3_600_000)).await;
        eventually("the old record is found", async || {
            window.counts().await.oldest_age >= Some(HOUR)
        })
        .await;
        window.consume(1).await;
        if is_seen_empty {
            window.reaches(0, 0, 0).await;
        } else {
            node.produce("t", batch(&["near"])).await.unwrap();
            window.reaches(1, 0, 0).await;
            window.consume(1).await;
        }
        write_after_gap(START).await;
        eventually("the new record is found", async || {
            let age = node.queues.queue_stats().next().unwrap().counts.oldest_age;
            assert!(age < Some(HOUR), "{age:?}");
            age.is_some()
        })
        .await;
        window.consume(1).await;
    }
    node.stop().await;
}

#[tokio::test]
async fn aborted_records_are_a_backlog_only_for_a_share_group_that_reads_them() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let group = GroupName::new("g").unwrap();
    node.queues
        .require_empty_share_group(&group, true)
        .await
        .unwrap();
    let window = TestQueue {
        queue: node
            .queues
            .declare_share_queue(&group, &name("t"))
            .await
            .unwrap(),
        queues: node.queues.clone(),
    };
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer.send(&brokers, "t", &["aborted"]).await;
    producer.end(&brokers, Abort).await;
    window.reaches(2, 0, 0).await;
    let change = TopologyChange::SetShareGroupConfigs {
        group: "g".into(),
        set: [("share.isolation.level".into(), "read_committed".into())].into(),
        remove: [].into(),
    };
    node.queues.change_topology(change).await.unwrap();
    assert_eq!(window.counts().await.ready, 0);
    node.stop().await;
}

#[tokio::test]
async fn aborted_records_whose_leases_end_unread_are_no_dead_letters() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let arguments = [
        ("x-strandline-topic", "t".into()),
        ("x-strandline-dead-letters", "keep".into()),
        ("x-strandline-attempts", super::number(1)),
    ];
    let window = TestQueue::declare(&node.queues, "q", &arguments).await;
    node.produce("t", batch(&["plain"])).await.unwrap();
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer.send(&brokers, "t", &["aborted"]).await;
    producer.end(&brokers, Abort).await;
    window.reaches(3, 0, 0).await;
    let mut stalled = window.subscribe_with(3, super::SHORT_LEASE).await;
    stalled.next(1, 1).await.unwrap();
    window.reaches(0, 0, 3).await;
    let dead = node
        .queues
        .dead_letters(&window.queue, None, 10, 1 << 20)
        .await;
    assert_eq!(
        Vec::from_iter(dead.unwrap().iter().map(|it| text(&it.record))),
        ["plain"]
    );
    window.reaches(0, 0, 1).await;
    drop(stalled);
    node.stop().await;
}

#[tokio::test]
async fn a_malformed_record_becomes_a_dead_letter_and_blocks_nothing() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let sound = batch(&["lost"]);
    let noise = vec![0xff; sound.records().len()];
    let mut malformed = Batch::join(sound.header().as_bytes(), noise.into()).unwrap();
    // Recomputes the CRC.
    malformed.set_max_timestamp(START);
    for batch in [malformed, batch(&["next"])] {
        node.produce("t", batch).await.unwrap();
    }
    let arguments = [
        ("x-strandline-topic", "t".into()),
        ("x-strandline-dead-letters", "keep".into()),
    ];
    let queue = TestQueue::declare(&node.queues, "q", &arguments).await;
    assert_eq!(queue.consume(1).await, ["next"]);
    let dead = node.queues.dead_letters(&queue.queue, None, 10, 1 << 20);
    let dead = dead.await.unwrap();
    assert_eq!((dead.len(), dead[0].reason), (1, DeathReason::Rejected));
    node.stop().await;
}

#[tokio::test]
async fn counting_a_window_writes_nothing_to_a_partition_that_it_has_not_reached() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let over = [("x-strandline-topic", "t".into())];
    let queue = TestQueue::declare(&node.queues, "q", &over).await;
    queue.publish(&numbered("m", 2)).await;
    let topic = name("t");
    let added = node.broker.create_partitions(&topic, 2, None).await;
    added.unwrap();
    let status = node.queues.queue_status(&queue.queue).await.unwrap();
    assert_eq!((status.total.ready, status.partitions.len()), (2, 2));
    assert!(
        node.queues
            .queue_stats()
            .all(|one| one.partition.get() == 0)
    );
    node.stop().await;
}

#[tokio::test]
async fn a_deleted_topic_ends_the_consumers_of_its_window() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 2, &[]).await;
    let over = [("x-strandline-topic", "t".into())];
    let queue = TestQueue::declare(&node.queues, "q", &over).await;
    let mut subscription = queue.subscribe(1).await;
    node.broker.delete_topic(&name("t")).await.unwrap();
    let ended = timeout(PATIENCE, subscription.next(1, 1)).await.unwrap();
    assert!(matches!(ended, Err(QueueError::Deleted { .. })));
    node.stop().await;
}

#[tokio::test]
async fn a_stream_is_read_from_any_offset() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let kind = [("x-queue-type", "stream".into())];
    let stream = TestQueue::declare(&node.queues, "s", &kind).await;
    let sent = numbered("m", 100);
    stream.publish(&sent[..99]).await;
    stream.publish(&sent[99..]).await;
    let starts = [
        StreamStart::First,
        StreamStart::Offset(40),
        StreamStart::Last,
    ];
    for (start, first) in starts.into_iter().zip([0, 40, 99]) {
        let mut cursor = node.queues.read_stream(&stream.queue, start).await.unwrap();
        let mut read = Vec::new();
        while first + read.len() < 100 {
            let records = timeout(PATIENCE, cursor.next(30, 1 << 20)).await.unwrap();
            read.extend(records.unwrap().iter().map(|(_, record)| text(record)));
        }
        assert_eq!(read, sent[first..]);
    }
    node.stop().await;
}

#[tokio::test]
async fn idle_cursors_keep_a_bounded_read_ahead_and_stop_no_other() {
    const RECORD_BYTES: usize = 10_000;
    let node = start(SimulatedDisk::new(1).mount()).await;
    let kind = [("x-queue-type", "stream".into())];
    let stream = TestQueue::declare(&node.queues, "s", &kind).await;
    let sent = numbered(&"x".repeat(RECORD_BYTES), 100);
    stream.publish(&sent).await;
    let mut cursors = Vec::new();
    let mut buffered = 0;
    for _ in 0..300 {
        let cursor = node.queues.read_stream(&stream.queue, StreamStart::First);
        let mut cursor = cursor.await.unwrap();
        cursor.next(1, 1 << 20).await.unwrap();
        buffered += cursor.buffered() * RECORD_BYTES;
        cursors.push(cursor);
    }
    assert!((1..=64 << 20).contains(&buffered), "{buffered}");
    let last = cursors.last_mut().unwrap();
    for expected in &sent[1..] {
        let read = timeout(PATIENCE, last.next(1, 1 << 20)).await.unwrap();
        assert!(text(&read.unwrap()[0].1) == *expected);
    }
    drop(cursors);
    node.stop().await;
}

#[tokio::test]
async fn a_window_with_a_prefetch_of_one_crosses_aborted_records_in_a_few_rounds() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let window = TestQueue::declare(&node.queues, "q", &[("x-strandline-topic", "t".into())]).await;
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    for value in ["before", "between"] {
        for _ in 0..10 {
            producer.send(&brokers, "t", &["aborted"; 50]).await;
        }
        node.produce("t", batch(&[value])).await.unwrap();
    }
    producer.end(&brokers, Abort).await;
    node.produce("t", batch(&["after"])).await.unwrap();
    let mut subscription = window.subscribe(1).await;
    for expected in ["before", "between", "after"] {
        let deliveries = super::receive(&mut subscription, 1).await;
        assert_eq!(super::bodies(&deliveries), [expected]);
        window
            .settle(&deliveries, queue_service::Settlement::Accept)
            .await;
    }
    let leased = window.counts().await.delivered_total;
    assert!(leased < 20, "{leased} offsets were leased");
    drop(subscription);
    node.stop().await;
}
