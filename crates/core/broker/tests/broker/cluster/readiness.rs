//! A broker reports ready neither too early nor too rarely.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use broker::{NotReadyReason, ReassignmentRequest};
use broker_fixture::{Stage, eventually, name, numbered, partition};
use model::{BrokerId, GroupId, ReplicaId, Term};
use peers::RequestKind;
use replication::ReplicationSettings;

/// Why partitions of a broker are not ready.
fn missing(stage: &Stage, broker: u32) -> Vec<NotReadyReason> {
    let readiness = stage.broker(broker).readiness();
    let reasons = readiness.not_ready.into_iter();
    reasons.map(|missing| missing.reason).collect()
}

/// The newest term whose in-sync set a broker knows.
fn told(stage: &Stage, broker: u32) -> Option<Term> {
    let described = stage.broker(broker).topic(&name("t")).unwrap();
    let shown = &described.partitions[0];
    (!shown.in_sync.is_empty()).then_some(shown.term)
}

/// Moves the leadership to another in-sync replica; returns the previous term.
async fn change_leader(stage: &Stage) -> Option<Term> {
    let mut before = None;
    eventually("leadership is handed over", async || {
        let leader = stage.leader("t").await;
        before = told(stage, leader);
        let topic = name("t");
        let broker = stage.broker(leader);
        let moved = broker.transfer_leadership(&topic, partition(0), None);
        moved.await.is_ok()
    })
    .await;
    before
}

#[tokio::test]
async fn a_lagging_replica_keeps_its_broker_unready_before_a_new_leader_reports() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    let leader = stage.leader("t").await;
    let slow = (leader + 1) % 3;
    let here = stage.replica(slow);
    stage.network.alter(move |_, to, request| {
        let is_append = request.kind == RequestKind::Append && !request.entries.is_empty();
        let is_of_topic = matches!(request.group, GroupId::Log { .. });
        if is_append && is_of_topic && to.get() == here {
            request.head = bytes::Bytes::new();
        }
    });
    let limit = ReplicationSettings::new(ReplicaId::new(0)).in_sync_lag_max;
    let values = numbered("v", limit as usize + 100);
    stage.node(leader).produce_values("t", values).await;
    eventually("it learns that it is behind", async || {
        missing(&stage, slow) == [NotReadyReason::CatchingUp]
    })
    .await;
    for _ in 0..2 {
        let before = change_leader(&stage).await;
        eventually("the next leader has reported its in-sync set", async || {
            assert_ne!(missing(&stage, slow), []);
            told(&stage, slow) > before
        })
        .await;
    }
    stage.network.alter(|_, _, _| ());
    stage.all_ready().await;
}

#[tokio::test]
async fn no_replica_counts_as_behind_because_leaders_change_or_it_has_just_arrived() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    stage.join(3).await;
    stage.all_ready().await;
    let none_is_behind = |stage: &Stage| {
        for broker in stage.running() {
            let missing = missing(stage, broker);
            assert!(!missing.contains(&NotReadyReason::CatchingUp), "{broker}");
        }
    };
    for _ in 0..2 {
        let before = change_leader(&stage).await;
        eventually("the next leader has reported its in-sync set", async || {
            none_is_behind(&stage);
            (0..3).all(|broker| told(&stage, broker) > before)
        })
        .await;
    }
    let wish = ReassignmentRequest {
        topic: name("t"),
        partition: partition(0),
        brokers: [3, 1, 2].map(BrokerId::new).to_vec(),
    };
    let moved = stage.broker(0).reassign(vec![wish], false).await;
    assert!(moved[0].is_ok(), "{moved:?}");
    eventually("it has moved, and leads", async || {
        none_is_behind(&stage);
        stage.broker(3).moves(None).is_empty() && stage.leader("t").await == 3
    })
    .await;
}

#[tokio::test]
async fn who_is_left_without_a_quorum_is_not_ready() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    for gone in [0, 1] {
        stage.kill(gone).await;
    }
    // Its followers, or the broker itself, still name the old leader.
    eventually("no partition is ready", async || {
        let missing = missing(&stage, 2);
        let is_alone = |why: &_| matches!(why, NotReadyReason::NoLeader | NotReadyReason::NoQuorum);
        missing.len() == 3 && missing.iter().all(is_alone)
    })
    .await;
    stage.start_all(&[0, 1]).await;
    stage.all_ready().await;
}

#[tokio::test]
async fn partitions_that_can_spare_no_replica_do_not_take_the_other_brokers_from_clients() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    stage.create(0, "pairs", 3, 2).await;
    stage.kill(2).await;
    // Each of the two shares a partition with the stopped broker: it leads that one, or follows a dead leader.
    for left in [0, 1] {
        let is_halved = |of| {
            let replicas = stage.replicas(left, "pairs", of);
            replicas.contains(&left) && replicas.contains(&2)
        };
        assert!((0..3).any(is_halved), "broker {left}");
    }
    eventually("each leader knows that it is alone", async || {
        [0, 1].iter().all(|left| {
            let described = stage.broker(*left).topic(&name("pairs")).unwrap();
            let mut led = described.partitions.iter().filter(|partition| {
                partition.leader == Some(BrokerId::new(*left))
                    && partition.replicas.contains(&BrokerId::new(2))
            });
            led.all(|partition| partition.in_sync.len() == 1)
        })
    })
    .await;
    stage.all_ready().await;
}

#[tokio::test]
async fn the_survivor_of_two_brokers_is_ready_whichever_led_the_metadata() {
    let mut stage = Stage::of(2).await;
    stage.create(0, "t", 2, 1).await;
    for gone in [0, 1] {
        stage.kill(gone).await;
        stage.all_ready().await;
        stage.start(gone).await;
        stage.all_ready().await;
    }
}

#[tokio::test]
async fn partitions_that_cannot_be_transferred_make_no_other_broker_unready() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 1).await;
    let holder = stage.leader("t").await;
    let other = (holder + 1) % 3;
    stage.kill(holder).await;
    let leaving = stage
        .broker(other)
        .decommission(BrokerId::new(holder))
        .await;
    leaving.unwrap();
    let mut heir = holder;
    eventually("it is to go elsewhere, and waits there", async || {
        heir = stage.replicas(other, "t", 0)[0];
        heir != holder && stage.broker(heir).readiness().partitions == 1
    })
    .await;
    stage.all_ready().await;
    stage.stop(heir).await;
    stage.start(heir).await;
    stage.all_ready().await;
}

#[tokio::test]
async fn disks_may_be_replaced_one_after_the_other_as_soon_as_all_are_ready() {
    let mut stage = Stage::of(3).await;
    for broker in [2, 0, 1] {
        stage.kill(broker).await;
        stage.join(broker).await;
        stage.all_ready().await;
    }
    // The metadata has its quorum still.
    stage.create(0, "t", 1, 3).await;
}

#[tokio::test]
async fn a_voter_of_half_the_metadata_is_unready_until_a_new_leader_finishes_the_change() {
    let mut stage = Stage::calm(2).await;
    let leader = stage.controller().await;
    let gossip = stage.gossip.clone();
    let hide_only = |broker: Option<u32>| {
        *gossip.hidden.lock() = broker.map(BrokerId::new).into_iter().collect();
    };
    // An unreachable broker becomes only a learner.
    hide_only(Some(2));
    stage.join(2).await;
    let is_to_vote = |stage: &Stage| {
        let problem = stage.broker(2).readiness().metadata;
        problem.is_some_and(|it| it.contains("is to vote on the cluster's metadata"))
    };
    eventually("it has joined", async || is_to_vote(&stage)).await;
    let old = stage.replica(1 - leader);
    let spoiled = Arc::new(AtomicU32::new(0));
    let counter = spoiled.clone();
    stage.network.alter(move |_, to, request| {
        let is_append = request.kind == RequestKind::Append && !request.entries.is_empty();
        if is_append && request.group == GroupId::METADATA && to.get() == old {
            request.head = bytes::Bytes::new();
            counter.fetch_add(1, Ordering::Relaxed);
        }
    });
    hide_only(None);
    eventually("the leader repeats the joint configuration", async || {
        spoiled.load(Ordering::Relaxed) >= 3
    })
    .await;
    assert!(is_to_vote(&stage));

    stage.kill(leader).await;
    stage.network.alter(|_, _, _| ());
    stage.start(leader).await;
    stage.all_ready().await;
}
