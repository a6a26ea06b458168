//! One replica's disk fails or is full: the group continues, and no acknowledged record depends on that disk.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use model::{Durability, Offset};
use peers::{PeerRequest, RequestKind};
use segment_log::LogSettings;

use crate::harness::{batch, read_all, set_log_start, small_segments, stamped, until};
use crate::trio::Cluster;

#[tokio::test]
async fn a_leader_whose_sync_fails_hands_over_and_stops() {
    let mut cluster = Cluster::of_three().await;
    for n in 0..5 {
        cluster.produce(stamped(1, 0, n, 1)).await;
    }
    cluster.caught_up(5).await;
    let leader = cluster.leader().await;
    let term = cluster.group(leader).status().term;
    let asked = watch_for_a_handover(&cluster);
    cluster.members[&leader].disk.fail_next_sync(".log");
    let lost = cluster.propose(leader, stamped(1, 0, 5, 1)).await;
    until(|| cluster.group(leader).status().stopped.is_some()).await;
    until(|| cluster.serving().is_some_and(|next| next != leader)).await;
    assert!(asked.load(Ordering::Relaxed), "the followers did not wait");
    let next = cluster.leader().await;
    assert!(cluster.group(next).status().term > term);
    for n in 5..10 {
        assert_eq!(cluster.produce(stamped(1, 0, n, 1)).await, n as u64);
    }
    let status = cluster.group(leader).status();
    assert!(!status.serves, "{status:?}");
    let reason = status.stopped.unwrap();
    assert!(
        reason.contains(".log") && reason.contains("restart the broker"),
        "{reason}"
    );
    drop(lost);
    cluster.crash(leader).await;
    cluster.stop_all().await;
}

/// Returns a flag that is set when a leadership transfer is requested.
fn watch_for_a_handover(cluster: &Cluster) -> Arc<AtomicBool> {
    let asked = Arc::new(AtomicBool::new(false));
    let saw = asked.clone();
    cluster.network.alter(move |_, _, request| {
        let is_handover = request.kind == RequestKind::TransferLeader;
        saw.fetch_or(is_handover, Ordering::Relaxed);
    });
    asked
}

#[tokio::test]
async fn a_leader_whose_sync_fails_under_load_hands_over_all_the_same() {
    let mut cluster = Cluster::of_three().await;
    cluster.produce(batch("before", 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    let term = cluster.group(leader).status().term;
    let asked = watch_for_a_handover(&cluster);
    let load = |count: u32| (0..count).map(|n| batch(&format!("{n}"), 1));
    let before = cluster.propose_all(leader, load(200)).await;
    // The followers are a quorum, and could commit everything before the leader begins its sync.
    let responses = cluster.network.hold_responses();
    cluster.members[&leader].disk.fail_next_sync(".log");
    // Appends are in flight while the disk fails, and more follow.
    let behind = cluster.propose_all(leader, load(500)).await;
    until(|| cluster.group(leader).status().stopped.is_some()).await;
    responses.add_permits(1 << 20);
    until(|| cluster.serving().is_some_and(|next| next != leader)).await;
    assert!(asked.load(Ordering::Relaxed), "the followers did not wait");
    let next = cluster.leader().await;
    assert!(cluster.group(next).status().term > term);
    assert!(
        !behind.iter().all(|proposed| proposed.is_acknowledged()),
        "nothing had failed"
    );
    let acknowledged = before.iter().chain(&behind);
    let acknowledged = acknowledged.filter(|proposed| proposed.is_acknowledged());
    let acknowledged = acknowledged.count();
    let stored = read_all(cluster.group(next), Offset::ZERO);
    assert!(
        stored.len() > acknowledged,
        "{acknowledged} of {}",
        stored.len()
    );
    cluster.crash(leader).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_leader_that_syncs_in_the_background_hands_over_once_a_sync_fails() {
    let settings = LogSettings {
        durability: Durability::PageCache,
        ..LogSettings::default()
    };
    // An election would trigger the failing sync too early.
    let mut cluster = Cluster::of_three_calm(settings).await;
    cluster.produce(stamped(1, 0, 0, 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    let asked = watch_for_a_handover(&cluster);
    let sync = || {
        let log = cluster.group(leader).log().clone();
        tokio::task::spawn_blocking(move || log.sync())
    };
    // An append is synced while an earlier one waits for its flush, as a term's first does.
    sync().await.unwrap().unwrap();
    cluster.members[&leader].disk.fail_next_sync(".log");
    cluster.produce(stamped(1, 0, 1, 1)).await;
    // No client waits for this sync, and no append follows it.
    assert!(sync().await.unwrap().is_err());
    until(|| cluster.serving().is_some_and(|next| next != leader)).await;
    assert!(asked.load(Ordering::Relaxed), "the followers did not wait");
    let stopped = cluster.group(leader).status().stopped.unwrap();
    assert!(stopped.contains(".log"), "{stopped}");
    assert_eq!(cluster.produce(stamped(1, 0, 2, 1)).await, 2);
    cluster.crash(leader).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_whose_sync_fails_stops_and_the_others_continue() {
    let mut cluster = Cluster::of_three_calm(small_segments()).await;
    cluster.produce(batch("before", 1)).await;
    let leader = cluster.leader().await;
    let failing = (leader + 1) % 3;
    cluster.caught_up(1).await;
    cluster.members[&failing].disk.fail_next_sync(".log");
    for n in 0..5 {
        assert_eq!(cluster.produce(batch("after", 1)).await, 1 + n);
    }
    until(|| cluster.group(failing).status().stopped.is_some()).await;
    let reason = cluster.group(failing).status().stopped.unwrap();
    assert!(reason.contains(".log"), "{reason}");
    assert_eq!(cluster.leader().await, leader);
    until(|| cluster.group(leader).status().in_sync.len() == 2).await;
    cluster.crash(failing).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_with_a_full_disk_is_out_of_sync_and_resumes_once_there_is_space() {
    let cluster = Cluster::found_with(&[0, 1, 2], LogSettings::default(), |settings| {
        crate::trio::calm(settings);
        settings.slow_follower_timeout = std::time::Duration::from_millis(200);
    });
    let cluster = cluster.await;
    cluster.produce(batch("before", 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    let full = (leader + 1) % 3;
    let disk = &cluster.members[&full].disk;
    disk.set_capacity(0);
    let large = "x".repeat(100_000);
    for _ in 0..20 {
        cluster.produce(batch(&large, 1)).await;
    }
    let status = cluster.group(full).status();
    assert_eq!(status.stopped, None);
    assert!(status.log_end < Offset::new(21), "{status:?}");
    let in_sync = || cluster.group(leader).status().in_sync;
    until(|| in_sync().iter().all(|it| it.get() != full)).await;
    disk.set_capacity(1 << 30);
    cluster.caught_up(21).await;
    until(|| in_sync().len() == 3).await;
    assert_eq!(cluster.leader().await, leader);
    assert_eq!(read_all(cluster.group(full), Offset::ZERO).len(), 21);
    cluster.same_logs().await;
    assert_eq!(cluster.group(full).status().stopped, None);
    cluster.stop_all().await;
}

#[tokio::test]
async fn records_that_both_followers_refuse_do_not_keep_any_replica_from_deleting() {
    let cluster = Cluster::of_three_calm(LogSettings::default()).await;
    cluster.produce(batch(&"x".repeat(300_000), 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    for follower in [(leader + 1) % 3, (leader + 2) % 3] {
        cluster.members[&follower].disk.leave_free(4 << 20);
    }
    // So large that the followers look at their disks.
    let proposed = cluster
        .propose(leader, batch(&"x".repeat(1_200_000), 1))
        .await;
    until(|| proposed.is_acknowledged()).await;
    assert_eq!(set_log_start(cluster.group(leader), 2).await, 2);
    for replica in 0..3 {
        let segments = || cluster.group(replica).log().segments();
        until(|| segments().iter().map(|it| it.bytes).sum::<u64>() < 1000).await;
    }
    cluster.stop_all().await;
}

/// Counts the matching requests to a replica from now on.
fn count_requests(
    cluster: &Cluster,
    replica: u64,
    matches: fn(&PeerRequest) -> bool,
) -> Arc<AtomicU32> {
    let count = Arc::new(AtomicU32::new(0));
    let counted = count.clone();
    cluster.network.alter(move |_, to, request| {
        let is_counted = to.get() == replica && matches(request);
        counted.fetch_add(is_counted.into(), Ordering::Relaxed);
    });
    count
}

#[tokio::test]
async fn a_follower_keeps_its_reserve_from_a_committed_backlog_when_its_leader_loses_the_quorum() {
    let mut cluster = Cluster::of_five(LogSettings::default()).await;
    cluster.produce(batch("before", 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    let short = (leader + 1) % 5;
    cluster.stop(short).await;
    cluster.produce(batch(&"x".repeat(1_200_000), 1)).await;
    cluster.cut_off(short);
    cluster.start(short).await;
    cluster.members[&short].disk.leave_free(4 << 20);
    for step in 2..5 {
        cluster.kill((leader + step) % 5).await;
    }
    until(|| !cluster.group(leader).hears_leader()).await;
    let offers = count_requests(&cluster, short, |request| !request.entries.is_empty());
    cluster.network.heal();
    // The leader's retries back off, so these outlast a stall.
    until(|| {
        assert_eq!(cluster.group(short).status().log_end, Offset::new(1));
        offers.load(Ordering::Relaxed) >= 10
    })
    .await;
    cluster.members[&short].disk.leave_free(1 << 40);
    let follower = cluster.group(short);
    until(|| follower.ends().high_watermark == Offset::new(2)).await;
    // The backlog came with the commit index, but from a leader that may have been replaced.
    let beats = count_requests(&cluster, short, |request| {
        request.kind == RequestKind::Heartbeat
    });
    until(|| {
        assert!(!follower.is_current_follower());
        beats.load(Ordering::Relaxed) >= 3
    })
    .await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_needs_no_space_for_entries_that_it_has() {
    let cluster = Cluster::of_three_calm(LogSettings::default()).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    let sent = Arc::new(std::sync::OnceLock::new());
    let seen = sent.clone();
    cluster.network.alter(move |_, to, request| {
        if to.get() == follower && request.entries.iter().any(|part| part.len() > 1 << 20) {
            seen.get_or_init(|| request.clone());
        }
    });
    cluster.produce(batch(&"x".repeat(1_200_000), 1)).await;
    cluster.caught_up(1).await;
    cluster.members[&follower].disk.leave_free(0);
    let again = cluster
        .network
        .send(leader, follower, sent.get().unwrap().clone());
    again.await.unwrap();
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_wiped_voter_does_not_count_towards_a_quorum() {
    let mut cluster = Cluster::of_three().await;
    for n in 0..5 {
        cluster.produce(stamped(1, 0, n, 1)).await;
    }
    cluster.caught_up(5).await;
    let leader = cluster.leader().await;
    let [wiped, other] = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.crash(wiped).await;
    cluster.start_wiped(wiped).await;
    // The leader sees that the follower lost acknowledged entries, and continues with the other follower.
    for n in 5..10 {
        assert_eq!(cluster.produce(stamped(1, 0, n, 1)).await, n as u64);
    }
    assert_eq!(cluster.group(leader).status().stopped, None);
    assert_eq!(cluster.group(wiped).status().log_end, Offset::ZERO);
    // Without the other one there is no quorum, for an acknowledgement or for a vote.
    cluster.crash(other).await;
    let answer = cluster.try_produce(leader, stamped(1, 0, 10, 1)).await;
    let acknowledged = matches!(answer, Some(replication::ProduceOutcome::Appended { .. }));
    assert!(!acknowledged, "{answer:?}");
    cluster.stop(leader).await;
    cluster.start(leader).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(cluster.serving(), None);
    cluster.start(other).await;
    assert_eq!(cluster.produce(stamped(1, 0, 10, 1)).await, 10);
    cluster.stop_all().await;
}
