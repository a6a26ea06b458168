//! AMQP clients while brokers die.

use std::ops::Range;

use strandline_tests::harness::{
    AmqpClient, AmqpDelivery, Cluster, QUEUE_LOGS, QueueCalls, TIMEOUT, eventually, numbered,
    partition_of,
};

use super::QUEUE;

/// Declares the queue, and returns the leader of its log. One message has passed through it.
fn declare(cluster: &Cluster) -> u32 {
    let mut client = AmqpClient::connect(&cluster.amqp(0));
    client.declare(QUEUE, false);
    client.publish(QUEUE, &numbered(0..1));
    let jobs = QueueCalls::connect(&cluster.grpc(0), QUEUE);
    let taken = jobs.take(1, TIMEOUT);
    jobs.acknowledge(&taken);
    cluster.await_leader(QUEUE_LOGS, partition_of(&taken[0].message))
}

/// First deliveries of the messages with these numbers, on a channel that received message 0 with tag 1.
fn fresh(numbers: Range<u64>) -> Vec<AmqpDelivery> {
    let delivery = |number: u64| AmqpDelivery {
        tag: number + 1,
        is_redelivered: false,
        body: number.to_string(),
    };
    numbers.map(delivery).collect()
}

#[test]
#[ignore = "long"]
fn confirms_and_delivery_tags_outlive_the_leader_and_confirms_outlive_all_brokers() {
    let mut cluster = Cluster::start(3);
    let leader = declare(&cluster);
    let survivor = (leader + 1) % 3;
    AmqpClient::connect(&cluster.amqp(leader)).publish(QUEUE, &numbered(0..100));
    let mut client = AmqpClient::connect(&cluster.amqp(survivor));
    client.consume(QUEUE, 50);
    assert_eq!(client.receive(50), fresh(0..50));

    cluster.kill(leader);
    // These are sent while the log has no leader.
    (1..=25).for_each(|tag| client.acknowledge(tag));
    client.publish(QUEUE, &numbered(100..120));
    assert_eq!(client.receive(25), fresh(50..75));
    (26..=75).for_each(|tag| client.acknowledge(tag));
    assert_eq!(client.receive(45), fresh(75..120));
    (76..=120).for_each(|tag| client.acknowledge(tag));
    let counts = QueueCalls::connect(&cluster.grpc(survivor), QUEUE).await_empty();
    assert_eq!(
        (counts.acknowledged_total, counts.redelivered_total),
        (121, 0)
    );

    client.declare("unread", false);
    client.publish("unread", &numbered(0..100));
    cluster.ids().into_iter().for_each(|id| cluster.kill(id));
    cluster.start_all();
    let counts = |queue| QueueCalls::connect(&cluster.grpc(leader), queue).counts();
    assert_eq!((counts(QUEUE).ready, counts(QUEUE).held), (0, 0));
    assert_eq!(counts("unread").ready, 100);
    let mut client = AmqpClient::connect(&cluster.amqp(leader));
    client.consume("unread", 0);
    assert_eq!(client.receive(100), fresh(0..100));
}

#[test]
#[ignore = "long"]
fn the_unacknowledged_messages_and_exclusive_queues_of_a_dead_broker_are_freed() {
    let mut cluster = Cluster::start(3);
    let dying = declare(&cluster);
    let survivor = (dying + 1) % 3;
    let mut lost = AmqpClient::connect(&cluster.amqp(dying));
    lost.declare("of-the-dead", true);
    lost.publish(QUEUE, &numbered(0..10));
    lost.consume(QUEUE, 10);
    assert_eq!(lost.receive(10), fresh(0..10));
    let mut heir = AmqpClient::connect(&cluster.amqp(survivor));
    heir.declare("of-the-living", true);
    heir.consume(QUEUE, 10);

    cluster.kill(dying);
    let mut expected = fresh(0..10);
    expected
        .iter_mut()
        .for_each(|one| one.is_redelivered = true);
    assert_eq!(heir.receive(10), expected);
    let calls = QueueCalls::connect(&cluster.grpc(survivor), QUEUE);
    let admin = calls.client.admin();
    let left = eventually("an exclusive queue is deleted", || {
        let queues = calls.runtime.block_on(admin.list_queues("of-the-")).ok()?;
        let names: Vec<_> = queues.into_iter().map(|queue| queue.name).collect();
        (names.len() < 2).then_some(names)
    });
    assert_eq!(left, ["of-the-living"]);
    heir.declare("of-the-dead", true);
}
