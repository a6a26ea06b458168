//! Brokers whose copy of the topology is behind.

use std::time::Duration;

use broker_fixture::{PATIENCE, Stage, eventually, name, numbered, partition};
use bytes::Bytes;
use model::name::QUEUE_LOGS_TOPIC;
use model::{GroupId, GroupName};
use queue_service::{
    AmqpMessage, LeaseClaim, LeaseTerm, MessageId, MessageLease, QueueError, Settlement,
    TopologyChange,
};
use tokio::time::timeout;

use crate::queues::TestQueue;

fn message_for(queue: &'static str) -> AmqpMessage {
    AmqpMessage {
        routing_key: Bytes::from_static(queue.as_bytes()),
        properties: Bytes::from_static(&[0, 0]),
        ..AmqpMessage::default()
    }
}

#[tokio::test]
async fn a_declaration_is_in_force_at_every_broker_when_it_returns() {
    let stage = Stage::of(3).await;
    let first = TestQueue::declare(stage.queues(0), "first", &[]).await;
    for via in 0..3 {
        first.at(stage.queues(via)).await;
    }
    for (via, name) in (0..3).cycle().zip(numbered("q", 12)) {
        TestQueue::declare(stage.queues(via), &name, &[]).await;
        for at in 0..3 {
            let queues = stage.queues(at);
            assert!(queues.topology(|known| known.queue("/", &name).is_ok()));
        }
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_broker_that_is_cut_off_neither_routes_nor_calls_anything_unknown() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    let over = [("x-strandline-topic", "t".into())];
    let old = TestQueue::declare(stage.queues(0), "old", &over).await;
    let lost = stage.queues(2);
    old.at(lost).await;
    stage.cut_off(2);
    TestQueue::declare(stage.queues(0), "new", &[]).await;
    for queue in ["new", "old"] {
        let routed = lost.route("/", &message_for(queue)).await;
        assert!(matches!(routed, Err(QueueError::Unavailable { .. })));
    }
    // The partition may have been added meanwhile.
    let leases = [MessageLease {
        partition: partition(1),
        message: MessageId(0),
        claim: LeaseClaim::Serial(1),
    }];
    let accepting = lost.settle(&old.queue, &leases, Settlement::Accept);
    let accepted = accepting.wait().await;
    assert!(matches!(accepted, Err(QueueError::Unavailable { .. })));

    stage.network.heal();
    let message = message_for("new");
    eventually("it routes again", async || {
        let routed = lost.route("/", &message).await;
        routed.is_ok_and(|routed| routed.len() == 1)
    })
    .await;
}

#[tokio::test]
async fn a_dead_letter_waits_until_its_leader_has_the_current_topology() {
    let stage = Stage::of(3).await;
    let arguments = [
        ("x-dead-letter-exchange", "".into()),
        ("x-dead-letter-routing-key", "target".into()),
    ];
    let queue = TestQueue::declare(stage.queues(0), "q", &arguments).await;
    stage.all_ready().await;
    queue.publish(&numbered("m", 1)).await;
    let leader = stage.leader_of(QUEUE_LOGS_TOPIC, queue.log().get()).await;
    let queue = queue.at(stage.queues((leader + 1) % 3)).await;
    let held = queue.take(1, LeaseTerm::Session).await;
    // A hibernating group would not notice the lost requests.
    TestQueue::declare(&queue.queues, "waking", &[]).await;
    let stale = stage.replica(leader);
    stage.network.alter(move |from, to, request| {
        if request.group == GroupId::State(4) && [from.get(), to.get()].contains(&stale) {
            request.group = GroupId::State(99);
        }
    });
    let target = TestQueue::declare(&queue.queues, "target", &[]).await;
    queue.settle(&held, Settlement::Reject).await;
    let dropped = timeout(Duration::from_secs(1), queue.reaches(0, 0, 0)).await;
    stage.network.alter(|_, _, _| {});
    // If the leader has changed, the letter is forwarded already.
    let forwarded = timeout(PATIENCE, target.consume(1)).await;
    assert_eq!(forwarded.ok(), Some(numbered("m", 1)), "{dropped:?}");
}

#[tokio::test]
async fn a_share_group_starts_by_configs_that_its_broker_has_not_seen_yet() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    stage.produce_values("t", numbered("m", 2)).await;
    TestQueue::declare(stage.queues(0), "first", &[]).await;
    stage.all_ready().await;
    let stale = stage.replica(2);
    stage.network.alter(move |from, to, request| {
        if request.group == GroupId::State(4) && [from.get(), to.get()].contains(&stale) {
            request.group = GroupId::State(99);
        }
    });
    let change = TopologyChange::SetShareGroupConfigs {
        group: "g".into(),
        set: [("share.auto.offset.reset".to_owned(), "earliest".to_owned())].into(),
        remove: [].into(),
    };
    eventually("the others have a leader", async || {
        stage
            .queues(0)
            .change_topology(change.clone())
            .await
            .is_ok()
    })
    .await;
    let group = GroupName::new("g").unwrap();
    let topic = name("t");
    let mut declaring = std::pin::pin!(stage.queues(2).declare_share_queue(&group, &topic));
    // It must not choose the start now.
    assert!(futures_util::FutureExt::now_or_never(&mut declaring).is_none());
    stage.network.alter(|_, _, _| {});
    let queue = declaring.await.unwrap();
    let queues = stage.queues(2).clone();
    assert_eq!(TestQueue { queues, queue }.counts().await.ready, 2);
}
