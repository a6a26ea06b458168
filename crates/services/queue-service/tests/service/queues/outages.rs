//! The time in which no client can use a queue does not count towards its `x-expires`.

use std::sync::Arc;
use std::time::Duration;

use broker_fixture::{
    Around, PATIENCE, START, Stage, StartedBroker, eventually, numbered, settings, start,
};
use model::clock::SimulatedClock;
use model::name::QUEUE_LOGS_TOPIC;
use queue_service::{FieldTable, LeaseTerm, QueueDeclaration, QueuePath};
use segment_log::disk::SimulatedDisk;
use tokio::time::{Instant, sleep};

use super::{TestQueue, number, receive};

const MINUTE: i64 = 60_000;

async fn start_an_hour_later(disk: &SimulatedDisk) -> StartedBroker {
    let mut again = settings();
    again.identity.start_counter = 2;
    let clock = Arc::new(SimulatedClock::new(START.plus(Duration::from_secs(3600))));
    let around = Around::alone(&again);
    let started = StartedBroker::start(disk.mount(), clock, again, around);
    started.await.unwrap()
}

#[tokio::test]
async fn a_restart_after_an_hour_keeps_the_queues_and_they_expire_later() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let plain = TestQueue::declare(&node.queues, "plain", &[("x-expires", number(MINUTE))]).await;
    let soon = TestQueue::declare(&node.queues, "soon", &[("x-expires", number(3000))]).await;
    let arguments = [
        ("x-expires", number(5 * MINUTE)),
        ("x-message-ttl", number(30 * MINUTE)),
    ];
    let timed = TestQueue::declare(&node.queues, "timed", &arguments).await;
    let auto_delete = QueueDeclaration {
        path: QueuePath::new("/", "auto"),
        is_auto_delete: true,
        arguments: plain
            .queue
            .declared
            .arguments
            .with("x-expires", number(5 * MINUTE)),
        ..plain.queue.declared.clone()
    };
    let auto = TestQueue::of(&node.queues, auto_delete).await;
    for queue in [&plain, &auto, &timed, &soon] {
        queue.publish(&numbered("m", 2)).await;
    }
    node.stop().await;

    let node = start_an_hour_later(&disk).await;
    eventually("the shortest has expired", async || {
        node.queues.dropped_with_queues() > 0
    })
    .await;
    assert_eq!(node.queues.dropped_with_queues(), 2);
    for queue in [plain, auto] {
        let queue = queue.at(&node.queues).await;
        assert_eq!(queue.take(5, LeaseTerm::Session).await.len(), 2);
        assert_eq!(queue.counts().await.consumers, 0);
    }
    let timed = timed.at(&node.queues).await;
    timed.reaches(0, 0, 0).await;
    assert_eq!(timed.counts().await.dropped.to_string(), "2 expired");
    node.broker.shutdown(Instant::now() + PATIENCE).await;
}

#[tokio::test]
async fn an_outage_costs_a_held_message_one_attempt_although_the_time_advances_in_steps() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let work = TestQueue::declare(
        &node.queues,
        "work",
        &[("x-strandline-attempts", number(3))],
    )
    .await;
    // An idle auto-delete queue in the same log causes the steps.
    for index in 0.. {
        let auto_delete = QueueDeclaration {
            path: QueuePath::new("/", format!("auto{index}")),
            is_auto_delete: true,
            arguments: FieldTable::default().with("x-expires", number(5 * MINUTE)),
            ..work.queue.declared.clone()
        };
        let auto = TestQueue::of(&node.queues, auto_delete).await;
        auto.publish(&numbered("m", 1)).await;
        if auto.queue.storage == work.queue.storage {
            break;
        }
    }
    let minute = LeaseTerm::Timed(Duration::from_secs(60));
    let mut worker = work.subscribe_with(1, minute).await;
    work.publish(&numbered("m", 1)).await;
    receive(&mut worker, 1).await;
    disk.crash();
    drop(worker);
    node.stop().await;

    let node = start_an_hour_later(&disk).await;
    let work = work.at(&node.queues).await;
    assert_eq!(work.take(1, LeaseTerm::Session).await[0].failures, 1);
    node.broker.shutdown(Instant::now() + PATIENCE).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_queue_outlasts_the_loss_of_its_quorum() {
    let stage = Stage::of(3).await;
    TestQueue::declare(stage.queues(0), "first", &[]).await;
    stage.all_ready().await;
    let expires = Duration::from_secs(5);
    let arguments = [("x-expires", number(expires.as_millis() as i64))];
    let queue = TestQueue::declare(stage.queues(0), "q", &arguments).await;
    queue.publish(&numbered("m", 2)).await;
    let leader = stage.leader_of(QUEUE_LOGS_TOPIC, queue.log().get()).await;
    let queue = queue.at(stage.queues(leader)).await;
    stage.cut_off((leader + 1) % 3);
    stage.cut_off((leader + 2) % 3);
    // The outage.
    sleep(expires + Duration::from_secs(2)).await;
    stage.network.heal();
    assert_eq!(queue.consume(2).await, numbered("m", 2));
}

#[tokio::test]
#[ignore = "long"]
async fn a_log_resumes_although_its_commands_together_take_longer_than_one_may() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let arguments = [
        ("x-expires", number(5 * MINUTE)),
        ("x-message-ttl", number(500)),
    ];
    let queue = TestQueue::declare(&node.queues, "q", &arguments).await;
    queue.publish(&numbered("m", 1)).await;
    let paused = node.pause_core().await;
    // The outage, which the message's late timer shows.
    sleep(Duration::from_secs(2)).await;
    disk.delay_syncs(Duration::from_millis(1300));
    drop(paused);
    queue.publish(&numbered("later", 1)).await;
    disk.delay_syncs(Duration::ZERO);
    node.stop().await;
}
