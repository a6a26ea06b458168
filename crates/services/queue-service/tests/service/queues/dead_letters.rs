//! Dead letters that cannot be forwarded, and messages that must not die with another.

use std::sync::Arc;
use std::time::Duration;

use broker_fixture::{
    PATIENCE, Stage, Warnings, eventually, numbered, settings, start, start_with,
};
use model::GroupId;
use model::batch::RecordHeader;
use queue_service::{
    FieldTable, FieldValue, LeaseTerm, Publication, QueueDelivery, QueueService, Settlement,
    TopologyChange,
};
use segment_log::disk::SimulatedDisk;
use tokio::time::{sleep, timeout};

use super::{TestQueue, bodies, number, policy, receive};

/// A queue whose messages expire at once, into the queue that their routing key names.
async fn relay(queues: &Arc<QueueService>, name: &str, more: &[(&str, FieldValue)]) -> TestQueue {
    let arguments = [
        ("x-message-ttl", number(0)),
        ("x-dead-letter-exchange", "".into()),
    ];
    TestQueue::declare(queues, name, &[&arguments, more].concat()).await
}

async fn pass(relay: &TestQueue, target: &str, body: &str) {
    // No exchange, the routing key, no properties.
    let envelope = [&[0, target.len() as u8], target.as_bytes(), &[0, 0]].concat();
    let message = Publication {
        queues: vec![relay.queue.clone()],
        value: Some(body.to_owned().into()),
        headers: vec![RecordHeader {
            key: "amqp".into(),
            value: Some(envelope.into()),
        }],
        ..Publication::default()
    };
    relay.queues.publish(&[message]).await.wait().await.unwrap();
}

#[tokio::test]
async fn letters_pass_those_that_another_target_refuses_and_each_target_keeps_its_order() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let full = TestQueue::limited(&node.queues, "full", 1).await;
    let free = TestQueue::declare(&node.queues, "free", &[]).await;
    let relay = relay(&node.queues, "relay", &[]).await;
    let sent = numbered("m", 4);
    for body in &sent {
        pass(&relay, "full", body).await;
        pass(&relay, "free", body).await;
        assert_eq!(free.consume(1).await, std::slice::from_ref(body));
    }
    relay.reaches(0, 0, 3).await;
    assert_eq!(full.consume(4).await, sent);
    relay.reaches(0, 0, 0).await;
    free.reaches(0, 0, 0).await;
    node.stop().await;
}

#[tokio::test]
async fn a_letter_that_a_full_target_makes_its_own_dead_letter_is_not_sent_again() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let limited = [
        ("x-max-length", number(1)),
        ("x-overflow", "reject-publish-dlx".into()),
        ("x-strandline-dead-letters", "keep".into()),
    ];
    let keeping = TestQueue::declare(&node.queues, "keeping", &limited).await;
    let discarding = TestQueue::declare(&node.queues, "discarding", &limited[..2]).await;
    let relay = relay(&node.queues, "relay", &[]).await;
    let sent = numbered("m", 2);
    for target in ["keeping", "discarding"] {
        for body in &sent {
            pass(&relay, target, body).await;
        }
    }
    relay.reaches(0, 0, 1).await;
    keeping.reaches(1, 0, 1).await;
    assert_eq!(discarding.consume(2).await, sent);
    relay.reaches(0, 0, 0).await;
    assert_eq!(keeping.counts().await.dead, 1);
    node.stop().await;
}

#[tokio::test]
async fn a_letter_waits_if_its_full_target_would_only_drop_it_as_a_cycle() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let back_to_retry = [
        ("x-max-length", number(1)),
        ("x-overflow", "reject-publish-dlx".into()),
        ("x-dead-letter-exchange", "".into()),
        ("x-dead-letter-routing-key", "retry".into()),
    ];
    let work = TestQueue::declare(&node.queues, "work", &back_to_retry).await;
    let free = TestQueue::declare(&node.queues, "free", &[]).await;
    let retry = relay(&node.queues, "retry", &[]).await;
    let sent = numbered("m", 2);
    for body in &sent {
        pass(&retry, "work", body).await;
    }
    pass(&retry, "free", "after the refusal").await;
    free.consume(1).await;
    assert_eq!(work.consume(2).await, sent);
    node.stop().await;
}

#[tokio::test]
async fn letters_pass_those_for_a_target_without_a_leader_which_gets_each_once() {
    let mut stage = Stage::calm(3).await;
    stage.create(0, "t", 1, 1).await;
    let holder = stage.leader("t").await;
    let queues = stage.queues((holder + 1) % 3).clone();
    let away = TestQueue::declare(&queues, "away", &[("x-strandline-topic", "t".into())]).await;
    let free = TestQueue::declare(&queues, "free", &[]).await;
    let relay = relay(&queues, "relay", &[]).await;
    stage.all_ready().await;
    stage.stop(holder).await;
    let sent = numbered("m", 3);
    let passing = async {
        for body in &sent {
            pass(&relay, "away", body).await;
            pass(&relay, "free", body).await;
            assert_eq!(free.consume(1).await, std::slice::from_ref(body));
        }
    };
    // A write to the topic fails only after 30 s.
    timeout(Duration::from_secs(20), passing).await.unwrap();
    stage.start(holder).await;
    relay.reaches(0, 0, 0).await;
    away.reaches(3, 0, 0).await;
    assert_eq!(away.consume(3).await, sent);
}

#[tokio::test]
async fn letters_pass_those_for_many_targets_whose_log_has_no_memory_left() {
    let mut stage = Stage::calm(3).await;
    stage.create(0, "t", 1, 1).await;
    let holder = stage.leader("t").await;
    let queues = stage.queues((holder + 1) % 3).clone();
    let over = [("x-strandline-topic", "t".into())];
    let mut targets = Vec::new();
    for name in numbered("away", 25) {
        targets.push(TestQueue::declare(&queues, &name, &over).await);
    }
    let free = TestQueue::declare(&queues, "free", &[]).await;
    let relay = relay(&queues, "relay", &[]).await;
    stage.all_ready().await;
    stage.stop(holder).await;
    // Either may lead the relay's log. The third message waits for memory, and so do all later ones.
    for broker in stage.running() {
        let target = targets[0].at(stage.queues(broker)).await;
        let body = "x".repeat(15 << 20);
        target.send(&body).await;
        target.send(&body).await;
        tokio::spawn(async move { target.send(&body).await });
    }
    for target in &targets {
        pass(&relay, &target.queue.path().name, "waits").await;
    }
    pass(&relay, "free", "passes").await;
    let passed = timeout(Duration::from_secs(15), free.consume(1)).await;
    assert_eq!(passed.unwrap(), ["passes"]);
}

#[tokio::test]
async fn a_letter_gets_its_turn_among_publishers_that_wait_long_for_memory() {
    let disk = SimulatedDisk::new(1);
    let mut settings = settings();
    settings.produce_bytes_in_flight_max = 32 << 10;
    let node = start_with(disk.mount(), settings).await.unwrap();
    let busy = TestQueue::declare(&node.queues, "busy", &[]).await;
    let target = TestQueue::declare(&node.queues, "target", &[]).await;
    let relay = relay(&node.queues, "relay", &[]).await;
    // One message fits at a time, so a turn comes after 2 s.
    let body = ["x".repeat(20 << 10)];
    disk.delay_syncs(Duration::from_millis(50));
    let publishers = (0..40).map(async |_| {
        loop {
            busy.publish(&body).await;
        }
    });
    let forwarded = async {
        pass(&relay, "target", &body[0]).await;
        target.reaches(1, 0, 0).await;
    };
    tokio::select! {
        _ = futures_util::future::join_all(publishers) => {}
        () = forwarded => {}
    }
    disk.delay_syncs(Duration::ZERO);
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_letter_that_waits_for_memory_does_not_overtake_one_that_is_refused_meanwhile() {
    // The first letter holds the memory for less than a step waits, and for longer.
    tokio::join!(
        refuse_first_letter_after(300),
        refuse_first_letter_after(1300)
    );
}

async fn refuse_first_letter_after(sync_millis: u64) {
    let disk = SimulatedDisk::new(1);
    let mut settings = settings();
    settings.produce_bytes_in_flight_max = 32 << 10;
    let node = start_with(disk.mount(), settings).await.unwrap();
    let limited = [
        ("x-max-length-bytes", number(21_000)),
        ("x-overflow", "reject-publish".into()),
    ];
    let full = TestQueue::declare(&node.queues, "full", &limited).await;
    let forwards = [
        ("x-dead-letter-exchange", "".into()),
        ("x-dead-letter-routing-key", "full".into()),
    ];
    let source = TestQueue::declare(&node.queues, "source", &forwards).await;
    let sent = [2_000, 20_000, 18_000].map(|bytes| "x".repeat(bytes));
    full.publish(&sent[..1]).await;
    source.publish(&sent[1..]).await;
    let held = source.take(2, LeaseTerm::Session).await;
    disk.delay_syncs(Duration::from_millis(sync_millis));
    source.settle(&held, Settlement::Reject).await;
    // The second of these gets memory only after the letters.
    source.publish(&sent[1..]).await;
    disk.delay_syncs(Duration::ZERO);
    assert!(full.consume(3).await == sent);
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn no_letter_overtakes_a_refused_one_after_the_topology_was_unavailable() {
    let stage = Stage::calm(3).await;
    let limited = [
        ("x-max-length-bytes", number(12)),
        ("x-overflow", "reject-publish".into()),
    ];
    let full = TestQueue::declare(stage.queues(0), "full", &limited).await;
    let free = TestQueue::declare(stage.queues(0), "free", &[]).await;
    let relay = relay(stage.queues(0), "relay", &[]).await;
    stage.all_ready().await;
    let catch_up = async || {
        pass(&relay, "free", "mark").await;
        free.consume(1).await;
    };
    let sent = ["first", "too long", "short"];
    for body in sent {
        pass(&relay, "full", body).await;
        catch_up().await;
    }
    stage.network.alter(|_, _, request| {
        if request.group == GroupId::State(4) {
            request.group = GroupId::State(99);
        }
    });
    // The outage: the longest pause before a retry, and that retry's wait for the topology's leader.
    sleep(Duration::from_secs(14)).await;
    stage.network.alter(|_, _, _| {});
    catch_up().await;
    assert_eq!(full.consume(3).await, sent);
}

#[tokio::test]
async fn letters_whose_target_a_repair_has_lost_wait_with_a_warning() {
    let warnings = Warnings::of("queue_service");
    tracing::subscriber::set_global_default(warnings.clone()).unwrap();
    let node = start(SimulatedDisk::new(1).mount()).await;
    let mut lost = TestQueue::declare(&node.queues, "lost", &[]).await;
    // The log gets settings that the topology does not know.
    let definition = Arc::make_mut(&mut lost.queue);
    definition.settings = relay(&node.queues, "relay", &[])
        .await
        .queue
        .settings
        .clone();
    definition.revision += 1;
    pass(&lost, "any", "m").await;
    let is_it = |line: &String| line.contains("'lost'") && line.contains("no dead-letter target");
    eventually("it warns", async || warnings.lines.lock().iter().any(is_it)).await;
    lost.reaches(0, 0, 1).await;
    node.stop().await;
}

#[tokio::test]
async fn a_letter_that_is_too_large_for_a_stream_stays_alone() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let stream = TestQueue::declare(&node.queues, "s", &[("x-queue-type", "stream".into())]).await;
    node.set("s", "max.message.bytes", "1000000").await;
    let relay = relay(&node.queues, "relay", &[]).await;
    pass(&relay, "s", &"x".repeat(2 << 20)).await;
    pass(&relay, "s", "small").await;
    stream.reaches(1, 0, 0).await;
    relay.reaches(0, 0, 1).await;
    node.set("s", "max.message.bytes", "3000000").await;
    stream.reaches(2, 0, 0).await;
    node.stop().await;
}

#[tokio::test]
async fn a_letter_without_a_route_waits_if_that_is_asked_for_and_is_counted_otherwise() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let free = TestQueue::declare(&node.queues, "free", &[]).await;
    let at_least_once = [
        ("x-queue-type", "quorum".into()),
        ("x-dead-letter-strategy", "at-least-once".into()),
    ];
    let keeping = relay(&node.queues, "keeping", &at_least_once).await;
    let dropping = relay(&node.queues, "dropping", &[]).await;
    pass(&dropping, "dropping", "circles").await;
    for (relay, dead, dropped) in [(&keeping, 1, ""), (&dropping, 0, "1 unroutable, 1 cycle")] {
        pass(relay, "later", &relay.queue.path().name).await;
        pass(relay, "free", "passes").await;
        assert_eq!(free.consume(1).await, ["passes"]);
        relay.reaches(0, 0, dead).await;
        assert_eq!(relay.counts().await.dropped.to_string(), dropped);
    }
    let later = TestQueue::declare(&node.queues, "later", &[]).await;
    assert_eq!(later.consume(1).await, ["keeping"]);
    node.stop().await;
}

#[tokio::test]
async fn the_messages_of_a_queue_that_deletes_itself_are_counted() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let deleted = TestQueue::declare(&node.queues, "deleted", &[]).await;
    deleted.publish(&numbered("m", 1)).await;
    node.queues
        .delete_queue(&deleted.queue, false, false)
        .await
        .unwrap();
    let queue = TestQueue::declare(&node.queues, "q", &[("x-expires", number(1000))]).await;
    let subscription = queue.subscribe(1).await;
    queue.publish(&numbered("m", 5)).await;
    drop(subscription);
    eventually("they are counted", async || {
        node.queues.dropped_with_queues() > 0
    })
    .await;
    assert_eq!(node.queues.dropped_with_queues(), 5);
    node.stop().await;
}

#[tokio::test]
async fn a_worker_that_fails_whatever_comes_with_a_bad_message_loses_only_that() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let lease = LeaseTerm::Timed(PATIENCE);
    for (name, is_window, is_subscribed) in [
        ("a", false, false),
        ("b", true, false),
        ("c", false, true),
        ("d", true, true),
    ] {
        let mut arguments = vec![("x-strandline-attempts", number(3))];
        if is_window {
            arguments.extend([
                ("x-strandline-topic", "t".into()),
                ("x-strandline-start", "latest".into()),
            ]);
        }
        let queue = TestQueue::declare(&node.queues, name, &arguments).await;
        queue.publish(&numbered("m", 20)).await;
        let mut subscription = match is_subscribed {
            true => Some(queue.subscribe_with(50, lease).await),
            false => None,
        };
        let mut counts = queue.counts().await;
        while counts.accepted_total + counts.dead_total < 20 {
            let held: Vec<QueueDelivery> = match &mut subscription {
                Some(subscription) => receive(subscription, 50).await,
                None => queue.take(50, lease).await,
            };
            let how = match bodies(&held).contains(&"m7".to_owned()) {
                true => Settlement::Fail(None),
                false => Settlement::Accept,
            };
            queue.settle(&held, how).await;
            counts = queue.counts().await;
        }
        assert_eq!(counts.dropped.to_string(), "1 delivery_limit", "{name}");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_last_attempt_does_not_wait_for_the_backlog_of_another_partition() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 2, &[]).await;
    let arguments = [
        ("x-strandline-topic", "t".into()),
        ("x-strandline-attempts", number(2)),
    ];
    let queue = TestQueue::declare(&node.queues, "q", &arguments).await;
    queue.publish(&["bad".to_owned()]).await;
    let bad = queue.take(1, LeaseTerm::Session).await;
    queue.settle(&bad, Settlement::Fail(None)).await;
    queue.publish(&numbered("m", 1000)).await;
    queue.reaches(1001, 0, 0).await;
    let mut worker = queue.subscribe_with(4, LeaseTerm::Timed(PATIENCE)).await;
    let mut before = 0;
    loop {
        let held = receive(&mut worker, 4).await;
        if bodies(&held) == ["bad"] {
            break;
        }
        before += held.len();
        assert!(before < 100, "its partition stands still");
        queue.settle(&held, Settlement::Accept).await;
    }
    node.stop().await;
}

#[tokio::test]
async fn a_letter_that_a_policymaker_has_routed_reaches_no_topic_once_that_policy_is_gone() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queues = &node.queues;
    node.create("t", 1, &[]).await;
    let window = TestQueue::declare(queues, "w", &[("x-strandline-topic", "t".into())]).await;
    let allowed = policy(FieldTable::default().with("dead-letter-exchange", "".into()));
    let mut kept = allowed.clone();
    kept.keep_from_topics();
    let set = async |policy| {
        queues
            .change_topology(TopologyChange::SetPolicy(policy))
            .await
            .unwrap();
        TestQueue::declare(queues, "q", &[]).await.queue
    };
    assert_eq!(
        queues.check_dead_letter(&*set(allowed).await, &window.queue),
        Ok(())
    );
    let routed_by = set(kept).await;
    let vhost = "/".into();
    let name = "p".into();
    queues
        .change_topology(TopologyChange::DeletePolicy { vhost, name })
        .await
        .unwrap();
    assert!(queues.check_dead_letter(&routed_by, &window.queue).is_err());
    node.stop().await;
}
