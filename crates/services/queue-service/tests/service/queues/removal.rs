//! What the deletion of a queue must not take with it, and what must not keep it from happening.

use broker_fixture::{eventually, numbered, start};
use queue_service::{
    ConnectionOwner, FieldTable, LeaseTerm, Publication, QueueDeclaration, QueueError, QueuePath,
    Settlement, TopologyChange, TopologyErrorKind,
};
use segment_log::disk::SimulatedDisk;

use super::transactions::{hold_one, result_for};
use super::{TestQueue, bodies, number, policy, receive};

#[tokio::test]
async fn a_publish_to_a_deleted_queue_is_confirmed_only_until_its_name_has_a_new_queue() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    for kind in ["classic", "stream"] {
        let old = TestQueue::declare(queues, kind, &[("x-queue-type", kind.into())]).await;
        queues.delete_queue(&old.queue, false, false).await.unwrap();
        let stale = [Publication {
            queues: vec![old.queue.clone()],
            ..Publication::default()
        }];
        queues.publish(&stale).await.wait().await.unwrap();
        TestQueue::declare(queues, kind, &[]).await;
        let refused = queues.publish(&stale).await.wait().await;
        assert!(matches!(refused, Err(QueueError::Deleted { .. })), "{kind}");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_stream_adopts_only_a_topic_that_a_stream_has_created() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let kind = [("x-queue-type", "stream".into())];
    let first = TestQueue::declare(queues, "s", &kind).await.queue;
    // Leaves the topic behind, like an interrupted declaration.
    let forget = TopologyChange::DeleteQueues(vec![first.number]);
    queues.change_topology(forget).await.unwrap();
    let second = TestQueue::declare(queues, "s", &kind).await.queue;
    assert_eq!(second.storage, first.storage);

    node.create("t", 1, &[]).await;
    let over_topic = QueueDeclaration {
        path: QueuePath::new("/", "t"),
        ..first.declared.clone()
    };
    let Err(QueueError::Topology(refusal)) = queues.declare_queue(over_topic).await else {
        panic!("the topic is adopted");
    };
    assert_eq!(refusal.kind, TopologyErrorKind::OtherKind);
    node.stop().await;
}

#[tokio::test]
async fn a_stream_with_an_internal_name_of_kafka_gets_a_derived_topic() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let kind = [("x-queue-type", "stream".into())];
    let stream = TestQueue::declare(&node.queues, "__consumer_offsets", &kind).await;
    let topic = stream.queue.own_topic().unwrap();
    assert!(topic.as_str().starts_with("consumer_offsets-"), "{topic}");
    node.stop().await;
}

#[tokio::test]
async fn an_unused_queue_with_dead_letters_is_deleted_once_their_target_is_removed() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let full = TestQueue::limited(queues, "full", 1).await;
    full.publish(&numbered("filler", 1)).await;
    let to_full = FieldTable::default()
        .with("dead-letter-exchange", "".into())
        .with("dead-letter-routing-key", "full".into());
    let set = TopologyChange::SetPolicy(policy(to_full));
    queues.change_topology(set).await.unwrap();
    let queue = TestQueue::declare(queues, "q", &[("x-expires", number(1000))]).await;
    let mut subscription = queue.subscribe(1).await;
    queue.publish(&numbered("m", 1)).await;
    let held = receive(&mut subscription, 1).await;
    queue.settle(&held, Settlement::Reject).await;
    subscription.cancel().await.unwrap();
    eventually("the queue has expired", async || {
        let probe = queues.settle_runs(&queue.queue, queue.log(), Vec::new(), Settlement::Accept);
        matches!(probe.wait().await, Err(QueueError::Deleted { .. }))
    })
    .await;
    let is_listed = || queues.topology(|known| known.queue("/", "q").is_ok());
    assert!(is_listed());
    let vhost = "/".into();
    let name = "p".into();
    let remove = TopologyChange::DeletePolicy { vhost, name };
    queues.change_topology(remove).await.unwrap();
    eventually("the queue is deleted", async || !is_listed()).await;
    node.stop().await;
}

/// An auto-delete queue whose dead letters go to `target`.
async fn dying_into(target: &TestQueue, owner: Option<ConnectionOwner>) -> TestQueue {
    let arguments = FieldTable::default()
        .with("x-dead-letter-exchange", "".into())
        .with("x-dead-letter-routing-key", "target".into());
    let declaration = QueueDeclaration {
        path: QueuePath::new("/", "q"),
        is_auto_delete: true,
        owner,
        arguments,
        ..target.queue.declared.clone()
    };
    TestQueue::of(&target.queues, declaration).await
}

#[tokio::test]
async fn an_auto_delete_queue_outlasts_its_consumer_until_a_full_target_has_its_dead_letter() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let target = TestQueue::limited(&node.queues, "target", 1).await;
    target.publish(&numbered("filler", 1)).await;
    let queue = dying_into(&target, None).await;
    let mut subscription = queue.subscribe(1).await;
    queue.publish(&numbered("m", 1)).await;
    let held = receive(&mut subscription, 1).await;
    queue.settle(&held, Settlement::Reject).await;
    subscription.cancel().await.unwrap();
    let is_listed = || node.queues.topology(|known| known.queue("/", "q").is_ok());
    assert!(is_listed());
    let late = queue.send("late").await.wait().await;
    assert!(matches!(late, Err(QueueError::Deleted { .. })), "{late:?}");
    // One of them shares its log, where a transaction is a single round.
    for name in ["a", "b", "c", "d"] {
        let input = TestQueue::declare(&node.queues, name, &[]).await;
        let output = [result_for(&queue, 1)];
        let settles = vec![hold_one(&input).await];
        let committed = node.queues.commit_queue_transaction(&output, settles);
        assert!(matches!(committed.await, Err(QueueError::Deleted { .. })));
        assert_eq!(input.counts().await.held, 1);
    }
    let into_queue = [
        ("x-dead-letter-exchange", "".into()),
        ("x-dead-letter-routing-key", "q".into()),
        ("x-message-ttl", 0_i64.into()),
    ];
    let source = TestQueue::declare(&node.queues, "source", &into_queue).await;
    source.publish(&numbered("dead", 1)).await;
    let is_counted = async || node.queues.dropped_with_queues() == 1;
    eventually("a dead letter for it is dropped", is_counted).await;
    assert_eq!(target.consume(2).await, ["filler0", "m0"]);
    eventually("the queue is deleted", async || !is_listed()).await;
    node.stop().await;
}

#[tokio::test]
async fn dead_letters_are_forwarded_before_a_connection_or_a_user_deletes_their_queue() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    let target = TestQueue::declare(queues, "target", &[]).await;
    // Each is forwarded by a step of its own.
    let sent = numbered(&"x".repeat(150_000), 5);
    for is_exclusive in [true, false] {
        let connection = queues.open_queue_connection(Default::default());
        let queue = dying_into(&target, is_exclusive.then(|| connection.owner())).await;
        queue.publish(&sent).await;
        let held = queue.take(5, LeaseTerm::Session).await;
        queue.settle(&held, Settlement::Reject).await;
        match is_exclusive {
            true => connection.close().await,
            false => assert_eq!(queues.delete_queue(&queue.queue, false, false).await, Ok(0)),
        }
        assert_eq!(target.counts().await.ready, 5, "{is_exclusive}");
        assert!(bodies(&target.take(5, LeaseTerm::Session).await) == sent);
    }
    node.stop().await;
}
