//! Queues whose log is led by another broker, through failovers and lost sessions.

use std::time::Duration;

use broker::BrokerSettings;
use broker_fixture::{PATIENCE, Stage, numbered};
use model::name::QUEUE_LOGS_TOPIC;
use queue_service::{LeaseTerm, QueueError, Settlement};
use tokio::time::{Instant, timeout};

use crate::queues::{TestQueue, bodies, receive};

/// A queue, and the roles of the three brokers in its log.
struct PlacedQueue {
    queue: TestQueue,
    leader: u32,
    followers: [u32; 2],
}

async fn queue_on(stage: &Stage) -> PlacedQueue {
    let queue = TestQueue::declare(stage.queues(0), "q", &[]).await;
    stage.all_ready().await;
    for via in 0..3 {
        queue.at(stage.queues(via)).await.counts().await;
    }
    let leader = stage.leader_of(QUEUE_LOGS_TOPIC, queue.log().get()).await;
    PlacedQueue {
        queue,
        leader,
        followers: [(leader + 1) % 3, (leader + 2) % 3],
    }
}

#[tokio::test]
async fn a_killed_leader_neither_loses_nor_repeats_a_message_and_leases_stay_valid() {
    let mut stage = Stage::of(3).await;
    let PlacedQueue {
        queue,
        leader,
        followers: [first, second],
    } = queue_on(&stage).await;
    let publisher = queue.at(stage.queues(first)).await;
    let consumer = queue.at(stage.queues(second)).await;
    publisher.publish(&numbered("held", 1)).await;
    let held = consumer.take(1, LeaseTerm::Session).await;
    let sent = numbered("m", 3000);
    let (halfway, is_halfway) = tokio::sync::oneshot::channel();
    let publishing = async {
        publisher.publish(&sent[..1000]).await;
        let mut publishes = Vec::new();
        let mut halfway = Some(halfway);
        for (index, body) in sent[1000..].iter().enumerate() {
            publishes.push(publisher.send(body).await);
            if let Some(halfway) = halfway.take_if(|_| index == 500) {
                halfway.send(()).unwrap();
            }
            tokio::task::yield_now().await;
        }
        for publish in publishes {
            publish.wait().await.expect("confirmed");
        }
    };
    let killing = async {
        is_halfway.await.unwrap();
        stage.kill(leader).await;
    };
    let ((), (), received) = tokio::join!(publishing, killing, consumer.consume(sent.len()));
    assert!(received == sent);
    consumer.settle(&held, Settlement::Accept).await;
    let counts = consumer.counts().await;
    assert_eq!((counts.ready, counts.held), (0, 0));
    assert_eq!(counts.delivered_total, 3001);
}

#[tokio::test]
async fn a_consumer_moves_on_from_a_leader_that_is_cut_off() {
    let stage = Stage::of(3).await;
    let PlacedQueue {
        queue,
        leader,
        followers: [first, second],
    } = queue_on(&stage).await;
    let publisher = queue.at(stage.queues(first)).await;
    let mut subscription = queue.at(stage.queues(second)).await.subscribe(10).await;
    stage.cut_off(leader);
    publisher.publish(&numbered("m", 1)).await;
    let deliveries = receive(&mut subscription, 10).await;
    assert_eq!(bodies(&deliveries), ["m0"]);
    assert!(!deliveries[0].is_redelivered);
}

#[tokio::test]
#[ignore = "long"]
async fn a_broker_that_is_cut_off_loses_its_session_and_a_silent_consumer_elsewhere_does_not() {
    let timeout_of_6_s =
        |it: &mut BrokerSettings| it.queue_session_timeout = Duration::from_secs(6);
    let stage = Stage::with_settings(3, timeout_of_6_s).await;
    let PlacedQueue {
        queue,
        followers: [first, second],
        ..
    } = queue_on(&stage).await;
    let lost = queue.at(stage.queues(first)).await;
    let other = queue.at(stage.queues(second)).await;
    other.publish(&numbered("m", 2)).await;
    let kept = other.take(1, LeaseTerm::Session).await;
    let mut subscription = lost.subscribe(1).await;
    let held = receive(&mut subscription, 1).await;
    let losses = stage.queues(first).session_losses();
    let since = Instant::now();
    stage.cut_off(first);
    let again = other.take(2, LeaseTerm::Session).await;
    assert_eq!((bodies(&again), again[0].failures), (bodies(&held), 1));
    other.settle(&kept, Settlement::Accept).await;

    // The first holder already knows, although it is still cut off.
    assert!(losses.has_ended(&lost.queue, held[0].lease.partition, since));
    let ended = timeout(PATIENCE, subscription.next(1, 1)).await.unwrap();
    assert!(matches!(ended, Err(QueueError::SessionLost)));
    stage.network.heal();
    lost.publish(&numbered("new", 1)).await;
    assert_eq!(lost.consume(1).await, ["new0"]);
}

#[tokio::test]
async fn an_orderly_shutdown_returns_held_messages_at_once() {
    let mut stage = Stage::of(3).await;
    let PlacedQueue {
        queue,
        followers: [first, second],
        ..
    } = queue_on(&stage).await;
    let leaving = queue.at(stage.queues(first)).await;
    let staying = queue.at(stage.queues(second)).await;
    leaving.publish(&numbered("m", 1)).await;
    leaving.take(1, LeaseTerm::Session).await;
    stage.stop(first).await;
    // A silent session would last 10 s.
    let again = timeout(Duration::from_secs(6), staying.take(1, LeaseTerm::Session));
    assert_eq!(bodies(&again.await.expect("the session has ended")), ["m0"]);
}

#[tokio::test]
#[ignore = "long"]
async fn a_consumer_of_a_window_that_cannot_read_its_messages_ends_when_its_broker_is_cut_off() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 1).await;
    let lost = (stage.leader("t").await + 1) % 3;
    let over = [("x-strandline-topic", "t".into())];
    let queue = TestQueue::declare(stage.queues(lost), "q", &over).await;
    queue.publish(&numbered(&"x".repeat(600_000), 4)).await;
    let mut subscription = queue.subscribe(10).await;
    receive(&mut subscription, 1).await;
    stage.cut_off(lost);
    let ended = timeout(PATIENCE, subscription.next(1, 1)).await;
    assert_eq!(ended.unwrap().err(), Some(QueueError::SessionLost));
}
