//! Replicas catch up after downtime: from the tail cache, sealed segments or the snapshot.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use model::Offset;
use peers::RequestKind;
use replication::ReplicationSettings;
use segment_log::LogSettings;

use crate::harness::{batch, produce, read_all, set_log_start, small_segments, stamped, until};
use crate::members::{reconfigure, voters};
use crate::trio::{Cluster, calm};

/// Counts the snapshot parts that are sent to `replica` from now on.
pub(crate) fn count_snapshots(cluster: &Cluster, replica: u64) -> Arc<AtomicUsize> {
    let snapshots = Arc::new(AtomicUsize::new(0));
    let sent = snapshots.clone();
    cluster.network.alter(move |_, to, request| {
        let is_snapshot = request.kind == RequestKind::Snapshot && to.get() == replica;
        sent.fetch_add(usize::from(is_snapshot), Ordering::Relaxed);
    });
    snapshots
}

#[tokio::test]
async fn a_returning_replica_catches_up_from_sealed_segments() {
    let mut cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    let away = (leader + 1) % 3;
    cluster.produce(batch("before", 1)).await;
    cluster.stop(away).await;
    for n in 0..100 {
        cluster.produce(batch(&format!("value {n}"), 1)).await;
    }
    assert!(cluster.group(leader).log().segments().len() > 5);
    cluster.start(away).await;
    cluster.caught_up(101).await;
    let sound = read_all(cluster.group(leader), Offset::ZERO);
    assert_eq!(read_all(cluster.group(away), Offset::ZERO), sound);
    cluster.same_logs().await;
    cluster.stop_all().await;
}

pub(crate) async fn trim(cluster: &Cluster, to: u64) {
    let leader = cluster.leader().await;
    let group = cluster.group(leader);
    assert_eq!(set_log_start(group, to).await, to);
    until(|| group.log().segments()[0].end_offset.get() > to).await;
}

#[tokio::test]
async fn a_replica_that_was_down_too_long_catches_up_from_the_snapshot() {
    let mut cluster = Cluster::of_three().await;
    cluster.produce(stamped(3, 0, 0, 1)).await;
    let leader = cluster.leader().await;
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    for n in 0..100 {
        cluster.produce(batch(&format!("value {n}"), 1)).await;
    }
    // The log is not retained for the stopped replica.
    trim(&cluster, 80).await;
    cluster.start(away).await;
    cluster.caught_up(101).await;
    until(|| cluster.group(away).status().log_start == Offset::new(80)).await;
    let sound = read_all(cluster.group(leader), Offset::new(80));
    assert_eq!(sound.len(), 21);
    assert_eq!(read_all(cluster.group(away), Offset::new(80)), sound);
    // The replica restored the producer state from the snapshot.
    cluster.hand_over(away).await;
    let again = produce(cluster.group(away), stamped(3, 0, 0, 1)).await;
    let duplicate = replication::ProduceOutcome::Duplicate {
        base_offset: Offset::ZERO,
    };
    assert_eq!(again, Ok(duplicate));
    // The restored state survives a restart.
    cluster.stop(away).await;
    cluster.start(away).await;
    cluster.produce(batch("after", 1)).await;
    cluster.caught_up(102).await;
    cluster.same_logs().await;
    cluster.stop_all().await;
}

/// Writes 401 records while the next replica after the leader is slow. Returns both, and the snapshot parts sent to it.
async fn outrun_a_follower(cluster: &Cluster) -> (u64, u64, Arc<AtomicUsize>) {
    let leader = cluster.leader().await;
    let slow = (leader + 1) % 3;
    cluster.produce(batch("before", 1)).await;
    cluster.caught_up(1).await;
    let snapshots = count_snapshots(cluster, slow);
    cluster.network.slow_down(slow);
    // Far more than can be in flight to one follower.
    let value = "x".repeat(64 << 10);
    for _ in 0..400 {
        cluster.produce(batch(&value, 1)).await;
    }
    (leader, slow, snapshots)
}

#[tokio::test]
#[ignore = "long"]
async fn a_follower_too_slow_for_log_trimming_is_sent_the_snapshot() {
    let impatient = |settings: &mut ReplicationSettings| {
        calm(settings);
        settings.slow_follower_timeout = Duration::from_millis(1);
    };
    let cluster = Cluster::found_with(&[0, 1, 2], small_segments(), impatient).await;
    let (leader, slow, snapshots) = outrun_a_follower(&cluster).await;
    trim(&cluster, 390).await;
    cluster.network.heal();
    cluster.caught_up(401).await;
    assert!(snapshots.load(Ordering::Relaxed) > 0);
    until(|| cluster.group(slow).status().log_start == Offset::new(390)).await;
    let sound = read_all(cluster.group(leader), Offset::new(390));
    assert_eq!(read_all(cluster.group(slow), Offset::new(390)), sound);
    cluster.same_logs().await;
    cluster.stop_all().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_former_leader_trims_the_log_that_it_kept_for_a_slow_follower() {
    let stays_awake = |settings: &mut ReplicationSettings| {
        calm(settings);
        settings.hibernate_after = Duration::from_secs(3_600);
    };
    let cluster = Cluster::found_with(&[0, 1, 2], small_segments(), stays_awake).await;
    let (leader, _, _) = outrun_a_follower(&cluster).await;
    let log = cluster.group(leader).log();
    let before = log.read_snapshot().unwrap();
    set_log_start(cluster.group(leader), 390).await;
    until(|| log.read_snapshot().unwrap() != before).await;
    cluster.hand_over((leader + 2) % 3).await;
    until(|| log.ends().first_offset == Offset::new(390)).await;
    cluster.network.heal();
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_new_replica_of_a_trimmed_partition_gets_the_snapshot() {
    let mut cluster = Cluster::found(&[0], small_segments()).await;
    for n in 0..60 {
        cluster.produce(batch(&format!("value {n}"), 1)).await;
    }
    trim(&cluster, 50).await;
    cluster.start(1).await;
    reconfigure(&cluster, &voters(&[0, 1])).await;
    cluster.caught_up(60).await;
    let sound = read_all(cluster.group(0), Offset::new(50));
    assert_eq!(read_all(cluster.group(1), Offset::new(50)), sound);
    cluster.same_logs().await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn every_replica_may_restart_in_turn_under_load() {
    let mut cluster = Cluster::found(&[0, 1, 2], LogSettings::default()).await;
    let mut next = 0;
    for replica in [0, 1, 2, 0, 1, 2] {
        for _ in 0..5 {
            cluster.produce(stamped(1, 0, next, 1)).await;
            next += 1;
        }
        cluster.stop(replica).await;
        for _ in 0..5 {
            cluster.produce(stamped(1, 0, next, 1)).await;
            next += 1;
        }
        cluster.start(replica).await;
        cluster.caught_up(next as u64).await;
    }
    let sound = read_all(cluster.group(0), Offset::ZERO);
    assert_eq!(sound.len(), next as usize);
    for replica in [1, 2] {
        assert_eq!(read_all(cluster.group(replica), Offset::ZERO), sound);
    }
    cluster.same_logs().await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn all_may_crash_at_once_and_no_log_id_is_used_twice() {
    for seed in 0..3 {
        let mut cluster = Cluster::of_three().await;
        for n in 0..10 {
            cluster.produce(stamped(1, 0, n, 1)).await;
        }
        let leader = cluster.leader().await;
        let batches = (10..15).map(|n| stamped(1, 0, n, 1));
        let proposed = cluster.propose_all(leader, batches).await;
        for replica in 0..3 {
            cluster.crash((replica + seed) % 3).await;
        }
        for replica in 0..3 {
            cluster.start(replica).await;
        }
        let acknowledged = proposed.iter().filter(|one| one.is_acknowledged()).count() as u64;
        for n in 10..20 {
            assert_eq!(cluster.produce(stamped(1, 0, n, 1)).await, n as u64);
        }
        cluster.caught_up(20).await;
        let sound = read_all(cluster.group(0), Offset::ZERO);
        assert_eq!(sound.len(), 20, "{acknowledged} were acknowledged");
        for replica in [1, 2] {
            assert_eq!(read_all(cluster.group(replica), Offset::ZERO), sound);
            assert_eq!(
                cluster.group(replica).log().terms(),
                cluster.group(0).log().terms()
            );
        }
        cluster.same_logs().await;
        cluster.stop_all().await;
    }
}
