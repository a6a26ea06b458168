//! The logs of queues get replicas as the cluster gets brokers, and begin again when they are lost.

use broker_fixture::{Stage, eventually, name, numbered};
use model::name::QUEUE_LOGS_TOPIC;

use crate::queues::TestQueue;

#[tokio::test]
async fn the_queues_and_streams_of_one_broker_outlast_it_in_a_cluster_of_three() {
    let mut stage = Stage::of(1).await;
    let queue = TestQueue::declare(stage.queues(0), "q", &[]).await;
    TestQueue::declare(stage.queues(0), "s", &[("x-queue-type", "stream".into())]).await;
    stage.create(0, "users", 1, 1).await;
    queue.publish(&numbered("m", 10)).await;
    stage.join(1).await;
    stage.join(2).await;
    eventually("only the user's topic has one replica", async || {
        stage.broker(0).topics_with_few_replicas() == [name("users")]
    })
    .await;
    stage.settled().await;
    stage.all_ready().await;
    stage.kill(0).await;
    let queue = queue.at(stage.queues(1)).await;
    assert_eq!(queue.consume(10).await, numbered("m", 10));
}

#[tokio::test]
#[ignore = "long"]
async fn a_lost_log_with_a_remaining_replica_begins_again_and_only_once() {
    let mut stage = Stage::of(5).await;
    let queue = TestQueue::declare(stage.queues(0), "q", &[]).await;
    stage.all_ready().await;
    let logs = name(QUEUE_LOGS_TOPIC);
    let log = Some(queue.log());
    let replicas = stage.replicas(0, QUEUE_LOGS_TOPIC, queue.log().get());
    let queue = queue.at(stage.queues(replicas[2])).await;
    queue.publish(&numbered("lost", 10)).await;
    for lost in &replicas[..2] {
        stage.kill(*lost).await;
    }
    for lost in &replicas[..2] {
        stage.join(*lost).await;
    }
    let left = stage.broker(replicas[2]);
    eventually("the log begins again", async || {
        let begun = left.begin_lost_logs_again(&logs, log, false).await;
        begun.is_ok_and(|begun| begun.len() == 1)
    })
    .await;
    // The broker's session with the former log ends first.
    eventually("a message is confirmed", async || {
        queue.send("new").await.wait().await.is_ok()
    })
    .await;
    let again = left.begin_lost_logs_again(&logs, log, false).await;
    assert!(again.unwrap_or_default().is_empty());
    eventually("its move is complete", async || {
        let mut moves = left.moves(None).into_iter();
        !moves.any(|one| one.partition == queue.log())
    })
    .await;
    assert_eq!(queue.consume(1).await, ["new"]);
}
