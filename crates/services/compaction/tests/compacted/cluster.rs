//! Replicas that are away, move, or lag behind with their cleaning.

use broker::{FetchError, PartitionError, ReassignmentRequest};
use broker_fixture::{
    Stage, await_cleaning, compact, eventually, eventually_some, keyed, keyed_records, name,
    partition, replica_of,
};
use model::{BrokerId, Offset};
use std::time::Duration;

use crate::{comes_to_hold, files_with};

/// Three replicas of `t` that have settled `a=secret` and `b=1`. Tombstones go with the third cleaning.
pub(crate) async fn settled(brokers: u32, durability: &str) -> Stage {
    settle(Stage::calm(brokers).await, durability).await
}

async fn settle(stage: Stage, durability: &str) -> Stage {
    let configs = [
        ("cleanup.policy", "compact"),
        ("delete.retention.ms", "0"),
        ("durability", durability),
    ];
    stage.node(0).create("t", 1, &configs).await;
    stage.all_ready().await;
    stage.produce("t", keyed(&["a=secret", "b=1"])).await;
    compact(stage.broker(0), "t", 3).await;
    stage
}

/// While one replica is away, deletes `a` and drops its tombstone.
pub(crate) async fn delete_for_good(stage: &Stage, leader: u32) {
    stage.produce("t", keyed(&["c=1", "a"])).await;
    for _ in 0..3 {
        compact(stage.broker(leader), "t", 2).await;
    }
    comes_to_hold(stage.node(leader), &["1 b=1", "2 c=1"]).await;
}

#[tokio::test]
async fn a_replica_that_missed_a_tombstone_does_not_revive_its_key() {
    // With `page-cache` it comes back in doubt.
    for durability in ["fsync", "page-cache"] {
        let mut stage = settled(3, durability).await;
        let leader = stage.leader("t").await;
        let away = (leader + 1) % 3;
        stage.cut_power(away).await;
        delete_for_good(&stage, leader).await;
        stage.start(away).await;
        comes_to_hold(stage.node(away), &["1 b=1", "2 c=1"]).await;
        stage.kill(away).await;
        stage.start(away).await;
        stage.hand_over("t", leader, Some(away)).await;
        assert_eq!(stage.values("t").await, ["1", "1"]);
    }
}

#[tokio::test]
async fn a_replica_is_out_of_sync_until_it_has_copied_the_records_that_it_missed() {
    let stage = settled(3, "fsync").await;
    let (leader, slow, held) = delete_beside_a_stalled_cleaner(&stage).await;
    let group = replica_of(stage.broker(leader), "t").await;
    stage.cut_off(slow);
    stage.produce("t", keyed(&["missed=1"])).await;
    compact(stage.broker(leader), "t", 2).await;
    stage.network.heal();
    let healed = std::time::Instant::now();
    let follower = eventually_some("it answers again", async || {
        let mut followers = group.followers().into_iter();
        let follower = followers.find(|it| it.replica.get() == stage.replica(slow))?;
        (follower.silent_for? < healed.elapsed()).then_some(follower)
    })
    .await;
    assert!(!follower.is_in_sync, "{follower:?}");
    drop(held);
    eventually("it is in sync", async || group.status().in_sync.len() == 3).await;
    let copied = keyed_records(&replica_of(stage.broker(slow), "t").await);
    assert!(copied.unwrap().contains(&"3 missed=1".to_owned()));
}

#[tokio::test]
async fn an_erasure_is_complete_once_the_last_replica_is_back() {
    let mut stage = settled(4, "fsync").await;
    let (leader, replicas) = (stage.leader("t").await, stage.replicas(0, "t", 0));
    let away = *replicas.iter().find(|it| **it != leader).unwrap();
    let via = stage
        .broker((0..4).find(|it| !replicas.contains(it)).unwrap())
        .clone();
    stage.produce("t", keyed(&["a=secret again"])).await;
    stage.kill(away).await;
    let orders = compaction::erase(&via, &name("t"), b"a").await.unwrap();
    await_cleaning(&via, "t", &orders, 2).await;
    let described = compaction::describe(&via, &name("t")).await.unwrap();
    let unknown = described.iter().find(|it| it.progress.is_err());
    assert_eq!(unknown.unwrap().broker, Some(BrokerId::new(away)));
    stage.start(away).await;
    await_cleaning(&via, "t", &orders, 3).await;
    assert_eq!(
        (0..4)
            .flat_map(|it| files_with(stage.disk(it), "secret"))
            .next(),
        None
    );
}

#[tokio::test]
async fn settled_records_move_with_their_partition() {
    let stage = settled(4, "fsync").await;
    stage.node(0).set("t", "segment.bytes", "1500000").await;
    for key in 0..8 {
        stage
            .produce("t", keyed(&[format!("{key}={}", "v".repeat(500_000))]))
            .await;
    }
    compact(stage.broker(0), "t", 3).await;
    let expected = stage.values("t").await;
    let to = (0..4)
        .find(|it| !stage.replicas(0, "t", 0).contains(it))
        .unwrap();
    let wish = ReassignmentRequest {
        topic: name("t"),
        partition: partition(0),
        brokers: vec![BrokerId::new(to)],
    };
    stage
        .broker(0)
        .reassign(vec![wish], false)
        .await
        .remove(0)
        .unwrap();
    stage.settled().await;
    assert_eq!(stage.leader("t").await, to);
    assert!(stage.values("t").await == expected && expected.len() == 10);
}

/// Writes a tombstone. Returns the leader, a follower, and what keeps that from cleaning.
async fn delete_beside_a_stalled_cleaner(stage: &Stage) -> (u32, u32, replication::SettledWriter) {
    let leader = stage.leader("t").await;
    let slow = (leader + 1) % 3;
    let group = replica_of(stage.broker(slow), "t").await;
    let held = eventually_some("the cleaner is idle", async || {
        group.log().settled()?.writer()
    })
    .await;
    let end = replica_of(stage.broker(leader), "t")
        .await
        .ends()
        .high_watermark;
    stage.produce("t", keyed(&["a"])).await;
    eventually("the tombstone has arrived", async || {
        group.ends().high_watermark > end
    })
    .await;
    (leader, slow, held)
}

#[tokio::test]
async fn a_leader_that_has_not_cleaned_serves_no_value_whose_tombstone_is_about_to_go() {
    let stage = settled(3, "fsync").await;
    let (leader, slow, held) = delete_beside_a_stalled_cleaner(&stage).await;
    for _ in 0..2 {
        compact(stage.broker(leader), "t", 2).await;
    }
    stage.hand_over("t", leader, Some(slow)).await;
    eventually("the new leader refuses", async || {
        let refused = stage
            .node(slow)
            .fetch("t", 0)
            .await
            .partitions
            .remove(0)
            .unwrap_err();
        matches!(
            refused.error,
            FetchError::Partition(PartitionError::NotCleaned { .. })
        )
    })
    .await;
    drop(held);
    comes_to_hold(stage.node(slow), &["1 b=1", "2 a"]).await;
}

#[tokio::test]
async fn a_leader_that_cannot_clean_gives_way_to_one_that_serves() {
    let stage = Stage::with_settings(3, |it| {
        (it.retention_interval, it.leader_balance_after) = (Duration::from_millis(200), crate::DAY);
    });
    let stage = settle(stage.await, "fsync").await;
    let (leader, slow, _held) = delete_beside_a_stalled_cleaner(&stage).await;
    compact(stage.broker(leader), "t", 2).await;
    comes_to_hold(stage.node(leader), &["1 b=1"]).await;
    stage.hand_over("t", leader, Some(slow)).await;
    assert_eq!(stage.values("t").await, ["1"]);
}

#[tokio::test]
#[ignore = "long"]
async fn a_follower_whose_segments_fill_its_disk_deletes_them_while_it_copies() {
    let mut stage = Stage::calm(3).await;
    stage
        .node(0)
        .create(
            "t",
            1,
            &[("cleanup.policy", "compact"), ("segment.bytes", "1100000")],
        )
        .await;
    for key in 0..40 {
        stage
            .produce("t", keyed(&[format!("{key}={}", "v".repeat(500_000))]))
            .await;
    }
    let leader = stage.leader("t").await;
    let full = (leader + 1) % 3;
    let group = replica_of(stage.broker(full), "t").await;
    eventually("it has all", async || {
        group.log().checkpoints().unwrap().len() >= 19
    })
    .await;
    // Its open files would keep their space.
    drop(group);
    stage.stop(full).await;
    stage.leave_free(full, 10 << 20);
    stage
        .node(leader)
        .set("t", "segment.bytes", "100000000")
        .await;
    stage.produce("t", keyed(&["missed=1"])).await;
    compact(stage.broker(leader), "t", 2).await;
    stage.start(full).await;
    compact(stage.broker(leader), "t", 3).await;
    assert_eq!(
        keyed_records(&replica_of(stage.broker(full), "t").await)
            .unwrap()
            .len(),
        41
    );
}

#[tokio::test]
async fn a_follower_that_has_not_cleaned_leaves_old_offsets_to_its_leader() {
    let stage = settle(Stage::on_racks(3, &["a"]).await, "fsync").await;
    let (leader, slow, _held) = delete_beside_a_stalled_cleaner(&stage).await;
    let slow = stage.broker(slow);
    let group = replica_of(slow, "t").await;
    eventually("it serves only from the barrier on", async || {
        compact(stage.broker(leader), "t", 2).await;
        let serves = |offset| slow.follows_near("a", &name("t"), partition(0), offset);
        !serves(Offset::ZERO) && serves(group.ends().high_watermark)
    })
    .await;
}
