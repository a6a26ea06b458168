//! Damaged files, with and without other replicas.

use std::path::{Path, PathBuf};

use broker::ReassignmentRequest;
use broker_fixture::{
    Stage, compact, eventually, eventually_some, keyed, keyed_records, name, partition, replica_of,
    start,
};
use model::{BrokerId, GroupId, ReplicaId};
use peers::RequestKind;
use salvage::{DiskOwner, RepairLossKind, RepairPlan, RepairReport, RepairVerdict};
use segment_log::disk::SimulatedDisk;

use crate::cluster::{delete_for_good, settled};
use crate::{DAY, comes_to_hold, create};

#[derive(Clone, Copy, Debug)]
enum FileHarm {
    Flip(u64),
    CutTo(u64),
    Remove,
}

fn harm(disk: &SimulatedDisk, log: &Path, suffix: &str, harm: FileHarm) {
    let (file, _) = disk.files(log, suffix).unwrap().pop().unwrap();
    match harm {
        FileHarm::Flip(byte) => (0..2).try_for_each(|bit| disk.flip_bit(&file, byte, bit)),
        FileHarm::CutTo(length) => disk.mount().open(&file).unwrap().set_length(length),
        FileHarm::Remove => disk.mount().remove_file(&file),
    }
    .unwrap();
}

#[tokio::test]
async fn damage_that_a_read_or_the_scrub_finds_is_repaired_while_the_group_runs() {
    let stage = settled(3, "fsync").await;
    let leader = stage.leader("t").await;
    let follower = (leader + 1) % 3;
    let group = replica_of(stage.broker(follower), "t").await;
    let before = group.log().settled().unwrap().entries();
    for damaged in [leader, follower] {
        harm(
            stage.disk(damaged),
            group.log().path(),
            ".settled",
            FileHarm::Flip(7),
        );
    }
    assert_eq!(stage.values("t").await, ["secret", "1"]);
    stage.broker(follower).scrub_now().await;
    eventually("the file is replaced", async || {
        group.log().settled().unwrap().entries() != before
    })
    .await;
    assert_eq!(keyed_records(&group).unwrap(), ["0 a=secret", "1 b=1"]);
    assert_eq!(group.stopped(), None);
}

#[tokio::test]
async fn a_broker_is_not_ready_until_its_damaged_file_is_replaced() {
    let stage = settled(3, "fsync").await;
    let follower = (stage.leader("t").await + 1) % 3;
    let broker = stage.broker(follower);
    let group = replica_of(broker, "t").await;
    let (log, files) = (group.log().path(), group.log().settled().unwrap());
    let held = eventually_some("no repair can begin", async || files.writer()).await;
    harm(stage.disk(follower), log, ".settled", FileHarm::Flip(7));
    broker.scrub_now().await;
    let reason = broker.readiness().not_ready[0].reason.to_string();
    assert!(reason.contains(".settled is damaged"), "{reason}");
    drop(held);
    stage.all_ready().await;
    assert_eq!(keyed_records(&group).unwrap(), ["0 a=secret", "1 b=1"]);
}

async fn begin_move(stage: &Stage, via: u32, brokers: &[u32]) {
    let request = ReassignmentRequest {
        topic: name("t"),
        partition: partition(0),
        brokers: brokers.iter().copied().map(BrokerId::new).collect(),
    };
    let mut moved = stage.broker(via).reassign(vec![request], false).await;
    moved.remove(0).unwrap();
}

/// Waits until the leader reports damage instead of ending the move.
async fn begin_waiting_move(stage: &Stage, leader: u32, brokers: &[u32]) {
    begin_move(stage, leader, brokers).await;
    let broker = stage.broker(leader);
    eventually("the move waits", async || {
        let waiting = broker.moves(None).remove(0);
        (waiting.problem).is_some_and(|it| it.contains(".settled is damaged"))
    })
    .await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_move_keeps_the_leaving_replicas_however_long_the_repair_of_the_last_one_takes() {
    let stage = settled(3, "fsync").await;
    let staying = (stage.leader("t").await + 1) % 3;
    let broker = stage.broker(staying);
    let group = replica_of(broker, "t").await;
    let (log, files) = (group.log().path(), group.log().settled().unwrap());
    let held = eventually_some("no repair can begin", async || files.writer()).await;
    harm(stage.disk(staying), log, ".settled", FileHarm::Flip(7));
    begin_waiting_move(&stage, staying, &[staying]).await;
    stage.node(staying).clock.advance(DAY);
    // By then the move has had many passes.
    let leaving = replica_of(stage.broker((staying + 1) % 3), "t").await;
    eventually("a leaving replica is left alone", async || {
        !leaving.hears_leader()
    })
    .await;
    assert_eq!(broker.moves(None).len(), 1);
    drop(held);
    eventually("the move ends", async || broker.moves(None).is_empty()).await;
    assert_eq!(keyed_records(&group).unwrap(), ["0 a=secret", "1 b=1"]);
}

#[tokio::test]
#[ignore = "long"]
async fn the_broker_of_a_leaving_replica_stays_ready_while_the_move_waits() {
    let mut stage = settled(3, "fsync").await;
    stage.join(3).await;
    stage.all_ready().await;
    begin_move(&stage, 0, &[0, 1, 2, 3]).await;
    stage.settled().await;
    let leader = stage.leader("t").await;
    let group = replica_of(stage.broker(leader), "t").await;
    let (log, files) = (group.log().path(), group.log().settled().unwrap());
    let _held = eventually_some("no repair can begin", async || files.writer()).await;
    harm(stage.disk(leader), log, ".settled", FileHarm::Flip(7));
    stage.broker(leader).scrub_now().await;
    begin_waiting_move(&stage, leader, &[0, 1, 2].map(|it| (leader + it) % 4)).await;
    let broker = stage.broker((leader + 3) % 4);
    let leaving = replica_of(broker, "t").await;
    eventually("it is left alone", async || !leaving.hears_leader()).await;
    assert_eq!(broker.readiness().not_ready, []);
}

fn owner_of(stage: &Stage, broker: u32) -> DiskOwner {
    let identity = &stage.broker(broker).settings().identity;
    DiskOwner {
        cluster: broker_fixture::CLUSTER,
        broker: identity.broker,
        disk: identity.disk,
        replica: ReplicaId::new(stage.replica(broker)),
        starts: identity.start_counter,
        epoch: identity.epoch,
        began_alone: false,
    }
}

#[tokio::test]
async fn records_that_are_damaged_on_all_replicas_are_given_up_offline_after_a_move_to_one() {
    let mut stage = settled(3, "fsync").await;
    let staying = stage.leader("t").await;
    let log = replica_of(stage.broker(staying), "t")
        .await
        .log()
        .path()
        .to_owned();
    for broker in 0..3 {
        harm(stage.disk(broker), &log, ".settled", FileHarm::Flip(70));
    }
    begin_waiting_move(&stage, staying, &[staying]).await;
    let says = async |stage: &Stage, text: &str| {
        let problem = || stage.broker(staying).moves(None).remove(0).problem;
        eventually(text, async || problem().is_some_and(|it| it.contains(text))).await;
    };
    says(&stage, "strand log repair").await;
    let mut lost = Vec::new();
    for broker in [(staying + 1) % 3, staying] {
        let owner = owner_of(&stage, broker);
        stage.stop(broker).await;
        if broker != staying {
            says(&stage, &format!("start broker {broker}")).await;
        }
        let plan = RepairPlan::read(stage.disk(broker).mount(), Some(owner), false);
        lost.push(plan.unwrap().commit().unwrap().lost.len());
        stage.start(broker).await;
    }
    assert_eq!(lost, [0, 1]);
    let broker = stage.broker(staying);
    eventually("the move ends", async || broker.moves(None).is_empty()).await;
    stage.produce("t", keyed(&["c=2"])).await;
    assert_eq!(stage.values("t").await, ["2"]);
}

/// The entries that fill a gap name the repaired replica as the only member.
#[tokio::test]
async fn the_offline_repair_leaves_the_target_of_a_move_alone_while_others_vote() {
    let mut stage = settled(3, "fsync").await;
    for key in ["c=1", "d=1", "e=1", "f=1"] {
        stage.produce("t", keyed(&[key])).await;
    }
    let staying = stage.leader("t").await;
    let group = replica_of(stage.broker(staying), "t").await;
    let log = group.log().path().to_owned();
    drop(group);
    block_entries(&stage, || true);
    begin_move(&stage, staying, &[staying]).await;
    let owner = owner_of(&stage, staying);
    stage.stop(staying).await;
    harm(stage.disk(staying), &log, ".log", FileHarm::CutTo(70));
    let plan = RepairPlan::read(stage.disk(staying).mount(), Some(owner), false);
    assert_eq!(plan.unwrap().report().verdict(), RepairVerdict::Whole);
}

/// A stage whose topic has one replica, on broker 0, and the path of that log.
async fn sole_among_peers() -> (Stage, PathBuf) {
    let stage = settled(3, "fsync").await;
    begin_move(&stage, 0, &[0]).await;
    stage.settled().await;
    // So that its snapshot names it alone.
    stage.produce("t", keyed(&["b=1"])).await;
    compact(stage.broker(0), "t", 1).await;
    let group = replica_of(stage.broker(0), "t").await;
    let log = group.log().path().to_owned();
    (stage, log)
}

/// Keeps the entries of partitions from all followers.
fn block_entries(stage: &Stage, when: impl Fn() -> bool + Send + Sync + 'static) {
    stage.network.alter(move |_, _, request| {
        let has_entries = request.kind == RequestKind::Append && !request.entries.is_empty();
        if has_entries && matches!(request.group, GroupId::Log { .. }) && when() {
            request.head = Default::default();
        }
    });
}

/// Restarts broker 0 with the record `lost` damaged.
async fn damage_the_record(stage: &mut Stage, log: &Path) {
    stage.stop(0).await;
    let mut files = stage.disk(0).files(log, ".log").unwrap().into_iter();
    let found =
        files.find_map(|(file, bytes)| Some((file, memchr::memmem::find(&bytes, b"lost")?)));
    let (file, at) = found.unwrap();
    stage.disk(0).flip_bit(&file, at as u64, 0).unwrap();
    stage.start(0).await;
}

/// Moves the partition back to broker 0, stops that, and repairs its directory.
async fn call_off_and_repair(stage: &mut Stage) -> RepairReport {
    begin_move(stage, 0, &[0]).await;
    let owner = owner_of(stage, 0);
    stage.stop(0).await;
    let plan = RepairPlan::read(stage.disk(0).mount(), Some(owner), false);
    plan.unwrap().commit().unwrap()
}

#[tokio::test]
#[ignore = "long"]
async fn a_sole_replica_is_repaired_after_the_move_that_its_damage_held_up_is_called_off() {
    for learner in ["none", "in an entry", "in a checkpoint"] {
        let (mut stage, log) = sole_among_peers().await;
        block_entries(&stage, || true);
        if learner != "none" {
            let group = replica_of(stage.broker(0), "t").await;
            begin_move(&stage, 0, &[1]).await;
            eventually("it has a learner", async || {
                !group.members().learners.is_empty()
            })
            .await;
        }
        if learner == "in a checkpoint" {
            let group = replica_of(stage.broker(0), "t").await;
            assert!(group.log().roll().unwrap());
            stage.produce("t", keyed(&["b=1"])).await;
            let base = group.log().segments().pop().unwrap().base_index;
            eventually("it is stored", async || {
                group.log().checkpoints().unwrap().contains(&base)
            })
            .await;
        }
        stage.produce("t", keyed(&["c=lost"])).await;
        damage_the_record(&mut stage, &log).await;
        begin_move(&stage, 0, &[1]).await;
        let lost = call_off_and_repair(&mut stage).await.lost;
        let warns = lost.iter().any(|it| it.kind == RepairLossKind::Unknown);
        assert!(warns, "{learner}: {lost:?}");
        stage.start(0).await;
        stage.settled().await;
        stage.produce("t", keyed(&["c=2"])).await;
        let mut values = stage.values("t").await;
        values.dedup();
        assert_eq!(values, ["secret", "1", "2"], "{learner}");
    }
}

#[tokio::test]
async fn the_offline_repair_leaves_the_source_of_a_move_alone_once_another_votes() {
    let (mut stage, log) = sole_among_peers().await;
    stage.produce("t", keyed(&["c=lost"])).await;
    let group = replica_of(stage.broker(0), "t").await;
    let is_joint = move || group.members().voters.len() > 1;
    block_entries(&stage, is_joint.clone());
    begin_move(&stage, 0, &[1]).await;
    eventually("both vote", async || is_joint()).await;
    drop(is_joint);
    stage.stop(1).await;
    block_entries(&stage, || true);
    damage_the_record(&mut stage, &log).await;
    let report = call_off_and_repair(&mut stage).await;
    assert_eq!(report.verdict(), RepairVerdict::Whole);
}

#[tokio::test]
async fn the_offline_repair_leaves_a_returning_replica_alone_that_knows_only_its_time_as_sole() {
    let (mut stage, log) = sole_among_peers().await;
    begin_move(&stage, 0, &[1]).await;
    stage.settled().await;
    let is_there = |stage: &Stage| stage.disk(0).mount().exists(&log).unwrap();
    eventually("it is deleted", async || !is_there(&stage)).await;
    let (disk, snapshot) = (stage.disk(0).clone(), log.join("snapshot"));
    block_entries(&stage, move || disk.bytes(&snapshot).is_some());
    begin_move(&stage, 0, &[0]).await;
    eventually("it has the snapshot", async || {
        let group = replica_of(stage.broker(0), "t").await;
        group.members().voters == [ReplicaId::new(stage.replica(0))].into()
    })
    .await;
    let owner = owner_of(&stage, 0);
    stage.stop(0).await;
    harm(stage.disk(0), &log, ".settled", FileHarm::Flip(70));
    let plan = RepairPlan::read(stage.disk(0).mount(), Some(owner), false);
    assert_eq!(plan.unwrap().report().verdict(), RepairVerdict::Whole);
}

#[tokio::test]
async fn a_replica_gets_back_what_it_lost_while_it_was_stopped() {
    let mut stage = settled(3, "fsync").await;
    let leader = stage.leader("t").await;
    let (away, group) = (
        (leader + 1) % 3,
        replica_of(stage.broker(leader), "t").await,
    );
    for (suffix, kind) in [
        (".log", FileHarm::Flip(65)),
        ("settled", FileHarm::Remove),
        ("snapshot", FileHarm::Flip(30)),
    ] {
        stage.stop(away).await;
        harm(stage.disk(away), group.log().path(), suffix, kind);
        if suffix == ".log" {
            delete_for_good(&stage, leader).await;
        }
        stage.start(away).await;
        comes_to_hold(stage.node(away), &["1 b=1", "2 c=1"]).await;
    }
}

#[tokio::test]
async fn the_offline_repair_keeps_all_that_it_can_and_names_the_rest() {
    use FileHarm::{CutTo, Flip, Remove};
    // Three batches of 70 bytes, and the footer.
    for (suffix, kind, lost) in [
        (".settled", Flip(135), 1..2),
        (".settled", Flip(77), 0..3),
        (".settled", Flip(230), 0..0),
        (".settled", CutTo(150), 2..3),
        (".settled", Remove, 0..3),
        ("settled", Flip(20), 0..0),
        ("settled", Remove, 0..0),
        ("snapshot", Remove, 0..0),
        ("terms", Remove, 0..0),
    ] {
        println!("{suffix}: {kind:?}");
        let disk = SimulatedDisk::new(1);
        let node = start(disk.mount()).await;
        let log = create(&node, &[]).await.log().path().to_owned();
        node.produce_all("t", ["a=0", "b=1", "c=2"].map(|it| keyed(&[it])).into())
            .await;
        compact(&node.broker, "t", 1).await;
        node.stop().await;
        harm(&disk, &log, suffix, kind);

        let node = start(disk.mount()).await;
        // The cleaner must not make it worse.
        if suffix.ends_with("settled") {
            compaction::compact(&node.broker, &name("t")).await.unwrap();
        }
        let refused = node.try_values("t").await.unwrap_err().to_string();
        assert!(refused.contains("strand log repair"), "{refused}");
        node.stop().await;

        let repair = || {
            RepairPlan::read(disk.mount(), None, false)
                .unwrap()
                .commit()
                .unwrap()
        };
        let named = repair()
            .lost
            .into_iter()
            .flat_map(|it| it.first_offset.unwrap()..it.end_offset.unwrap());
        assert_eq!(Vec::from_iter(named), Vec::from_iter(lost.clone()));
        assert_eq!(repair().verdict(), RepairVerdict::Whole);
        let node = start(disk.mount()).await;
        replica_of(&node.broker, "t").await.serving().await;
        node.produce("t", keyed(&["d=3"])).await.unwrap();
        compact(&node.broker, "t", 1).await;
        let kept = (0..4)
            .filter(|it| !lost.contains(it))
            .map(|it| it.to_string());
        assert_eq!(node.values("t").await, Vec::from_iter(kept));
        node.stop().await;
    }
}

#[tokio::test]
async fn replicas_that_are_damaged_in_different_blocks_repair_each_other() {
    let mut stage = settled(3, "fsync").await;
    for key in 0..3 {
        stage
            .produce("t", keyed(&[format!("{key}={}", "v".repeat(300_000))]))
            .await;
    }
    compact(stage.broker(0), "t", 3).await;
    let (leader, expected) = (stage.leader("t").await, stage.values("t").await);
    let group = replica_of(stage.broker(leader), "t").await;
    stage.stop((leader + 2) % 3).await;
    for (damaged, byte) in [(leader, 1_000), ((leader + 1) % 3, 800_000)] {
        harm(
            stage.disk(damaged),
            group.log().path(),
            ".settled",
            FileHarm::Flip(byte),
        );
    }
    assert!(stage.values("t").await == expected);
}
