//! Work on very many messages takes several commands.

use std::time::Duration;

use broker_fixture::{eventually, start};
use queue_service::{FieldTable, LeaseTerm, Publication, Settlement, TopologyChange};
use segment_log::disk::SimulatedDisk;

use super::{TestQueue, number, policy};

/// Each message is a run of its own, because neighbours differ in their time to live.
async fn scatter(queue: &TestQueue, count: u64) {
    let message = |index| Publication {
        queues: vec![queue.queue.clone()],
        ttl: Some(Duration::from_secs(3600 + index % 2)),
        ..Publication::default()
    };
    let messages: Vec<_> = (0..count).map(message).collect();
    queue.queues.publish(&messages).await.wait().await.unwrap();
}

async fn limit(queue: &TestQueue, length: i64) {
    let definition = FieldTable::default().with("max-length", number(length));
    let set = TopologyChange::SetPolicy(policy(definition));
    queue.queues.change_topology(set).await.unwrap();
}

#[tokio::test]
#[ignore = "long"]
async fn all_of_a_large_change_is_done() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let keeping = [("x-strandline-dead-letters", "keep".into())];
    let queue = TestQueue::declare(&node.queues, "q", &keeping).await;
    scatter(&queue, 112_000).await;
    limit(&queue, 100_100).await;
    queue.reaches(100_100, 0, 11_900).await;
    limit(&queue, 10).await;
    queue.reaches(10, 0, 111_990).await;
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn many_messages_are_settled_and_redriven_by_several_commands() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let arguments = [
        ("x-strandline-topic", "t".into()),
        ("x-strandline-dead-letters", "keep".into()),
    ];
    let queue = TestQueue::declare(&node.queues, "q", &arguments).await;
    node.produce_values("t", (0..45_000).map(|_| String::new()))
        .await;
    let mut held = Vec::new();
    while held.len() < 45_000 {
        held.extend(queue.take(45_000, LeaseTerm::Session).await);
    }
    let partition = node
        .broker
        .open_partitions()
        .into_iter()
        .find(|it| it.partition.topic.as_str() == "t");
    let changes = partition.unwrap().partition.group.attached_changes();
    let commands = || *changes.borrow();
    let before = commands();
    let every_other: Vec<_> = held.iter().step_by(2).cloned().collect();
    queue.settle(&every_other, Settlement::Reject).await;
    queue.reaches(0, 22_500, 22_500).await;
    let after_reject = commands();
    assert!(after_reject > before);
    assert_eq!(
        node.queues
            .redrive(&queue.queue, None)
            .await
            .unwrap()
            .messages,
        22_500
    );
    queue.reaches(22_500, 22_500, 0).await;
    eventually("five pieces", async || commands() >= after_reject + 5).await;
    let leases: Vec<_> = held.iter().map(|delivery| delivery.lease).collect();
    let accepted = node
        .queues
        .settle(&queue.queue, &leases, Settlement::Accept);
    let faults = accepted.wait().await.unwrap();
    let ended: u32 = faults.iter().map(|it| it.messages.count).sum();
    assert_eq!(ended, 22_500, "every piece reports its faults");
    node.stop().await;
}
