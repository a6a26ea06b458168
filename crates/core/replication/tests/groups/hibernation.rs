//! Groups of several replicas that hibernate.

use std::sync::Arc;
use std::time::Duration;

use model::{Offset, PartitionIndex, ReplicaId};
use parking_lot::Mutex;
use peers::RequestKind;
use replication::{ProduceOutcome, ReplicationSettings};

use crate::harness::{TOPIC, read_all, small_segments, stamped, until};
use crate::trio::{Cluster, calm};

pub(crate) fn hibernates_soon(settings: &mut ReplicationSettings) {
    calm(settings);
    settings.hibernate_after = Duration::from_millis(20);
    settings.regular_use_factor = 1;
}

/// Three replicas that hibernate with this many batches of one record, and their leader.
async fn hibernating(batches: i32) -> (Cluster, u64) {
    hibernating_with(batches, hibernates_soon).await
}

async fn hibernating_with(batches: i32, adjust: fn(&mut ReplicationSettings)) -> (Cluster, u64) {
    let cluster = Cluster::found_with(&[0, 1, 2], small_segments(), adjust).await;
    for n in 0..batches {
        cluster.produce(stamped(5, 0, n, 1)).await;
    }
    all_hibernate(&cluster).await;
    let leader = cluster.leader().await;
    (cluster, leader)
}

pub(crate) async fn all_hibernate(cluster: &Cluster) {
    let running = cluster.running();
    until(|| running.iter().all(|one| cluster.group(*one).hibernates())).await;
}

/// The kind of each request from now on, and how many entries it carries.
fn record_requests(cluster: &Cluster) -> Arc<Mutex<Vec<(RequestKind, usize)>>> {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let noted = seen.clone();
    let network = &cluster.network;
    network.alter(move |_, _, request| noted.lock().push((request.kind, request.entries.len())));
    seen
}

#[tokio::test]
async fn pulses_alone_keep_the_lease_and_the_replicas_in_sync() {
    let (cluster, leader) = hibernating(3).await;
    let seen = record_requests(&cluster);
    // Six in 100 ms: longer than the election timeout, and than a follower may be silent.
    until(|| seen.lock().len() > 240).await;
    assert!(
        seen.lock()
            .iter()
            .all(|(kind, _)| *kind == RequestKind::Pulse)
    );
    let group = cluster.group(leader);
    assert!(group.is_confirmed());
    assert_eq!(group.status().in_sync.len(), 3);
    assert!((0..3).all(|one| cluster.group(one).hears_leader()));
    // Only a pulse that takes longer than a heartbeat interval may wake it.
    for tries in 1.. {
        let began = std::time::Instant::now();
        assert_eq!(group.latest().await, Ok(Offset::new(3)));
        if group.hibernates() {
            break;
        }
        let was_late = began.elapsed() >= Duration::from_millis(100);
        assert!(was_late && tries < 5, "a read has woken it");
        all_hibernate(&cluster).await;
        // The leader receives its enrolments only after the followers hibernate.
        let before = seen.lock().len();
        until(|| seen.lock().len() > before + 60).await;
    }
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_write_wakes_the_group_in_its_term_and_no_old_entry_is_sent_again() {
    let (cluster, leader) = hibernating_with(100, |settings| {
        hibernates_soon(settings);
        // A waking leader sends old entries after a sixth of this, which a busy machine must not use up.
        settings.election_timeout = Duration::from_secs(9);
    })
    .await;
    let term = cluster.group(leader).status().term;
    let seen = record_requests(&cluster);
    for n in 100..110 {
        let outcome = cluster.try_produce(leader, stamped(5, 0, n, 1)).await;
        assert!(
            matches!(outcome, Some(ProduceOutcome::Appended { .. })),
            "{outcome:?}"
        );
        all_hibernate(&cluster).await;
    }
    let entries: usize = seen.lock().iter().map(|(_, entries)| entries).sum();
    assert_eq!(entries, 2 * 10);
    assert_eq!(cluster.group(leader).status().term, term);
    cluster.same_logs().await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_group_that_is_woken_soon_stays_awake_for_longer() {
    let (cluster, leader) = hibernating_with(0, |settings| {
        hibernates_soon(settings);
        settings.regular_use_factor = 100_000;
    })
    .await;
    cluster.produce(stamped(5, 0, 0, 1)).await;
    let seen = record_requests(&cluster);
    // Six in 100 ms: fifty times `hibernate_after`.
    until(|| seen.lock().len() > 60).await;
    assert!(!cluster.group(leader).hibernates());
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_killed_leader_is_succeeded_and_catches_up_with_a_group_that_hibernates_without_it() {
    let (mut cluster, old) = hibernating(3).await;
    cluster.kill(old).await;
    assert_eq!(cluster.produce(stamped(5, 0, 3, 1)).await, 3);
    all_hibernate(&cluster).await;
    cluster.start(old).await;
    cluster.caught_up(4).await;
    all_hibernate(&cluster).await;
    assert_eq!(read_all(cluster.group(old), Offset::ZERO).len(), 4);
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_that_restarts_is_in_sync_again_without_waking_the_leader() {
    let (mut cluster, leader) = hibernating(3).await;
    let follower = (leader + 1) % 3;
    let seen = record_requests(&cluster);
    cluster.crash(follower).await;
    until(|| cluster.group(leader).status().in_sync.len() == 2).await;
    cluster.start(follower).await;
    until(|| cluster.group(leader).status().in_sync.len() == 3).await;
    cluster.caught_up(3).await;
    all_hibernate(&cluster).await;
    assert!(
        seen.lock()
            .iter()
            .all(|(kind, _)| *kind != RequestKind::Heartbeat)
    );
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_leader_that_is_cut_off_confirms_nothing_and_follows_afterwards() {
    let (cluster, old) = hibernating(3).await;
    cluster.cut_off(old);
    let new = cluster.successor_of(old).await;
    assert!(!cluster.group(old).is_confirmed());
    cluster.produce(stamped(5, 0, 3, 1)).await;
    assert!(cluster.group(old).latest().await.is_err());
    assert!(
        !cluster.group(old).is_confirmed(),
        "waking has renewed the lease"
    );
    cluster.network.heal();
    until(|| cluster.group(old).leader().leader == Some(ReplicaId::new(new))).await;
    cluster.caught_up(4).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_that_alone_misses_the_leader_elects_no_other() {
    let (cluster, leader) = hibernating(3).await;
    let term = cluster.group(leader).status().term;
    let seen = record_requests(&cluster);
    cluster.network.cut(leader, (leader + 1) % 3);
    let pre_votes = || {
        seen.lock()
            .iter()
            .filter(|(kind, _)| *kind == RequestKind::PreVote)
            .count()
    };
    until(|| pre_votes() >= 2).await;
    cluster.network.heal();
    all_hibernate(&cluster).await;
    assert!((0..3).all(|one| cluster.group(one).status().term == term));
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_leader_whose_group_is_closed_is_replaced_despite_its_brokers_pulses() {
    let (cluster, old) = hibernating(3).await;
    let replication = &cluster.process(old).replication;
    replication
        .close_log_group(TOPIC, PartitionIndex::new(0))
        .await;
    cluster.successor_of(old).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_hibernating_leader_hands_over() {
    let (cluster, old) = hibernating(3).await;
    let new = (old + 1) % 3;
    let handed = cluster.group(old).transfer_leadership(ReplicaId::new(new));
    handed.await.expect("the first attempt succeeds");
    assert_eq!(cluster.successor_of(old).await, new);
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_leader_that_reaches_one_follower_of_four_lets_it_elect_another() {
    let soon =
        |settings: &mut ReplicationSettings| settings.hibernate_after = Duration::from_millis(20);
    let mut cluster = Cluster::found_with(&[0, 1, 2, 3, 4], small_segments(), soon).await;
    all_hibernate(&cluster).await;
    let old = cluster.leader().await;
    cluster.kill((old + 1) % 5).await;
    for other in [old + 2, old + 3] {
        cluster.network.cut(old, other % 5);
    }
    cluster.successor_of(old).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn waking_does_not_refresh_a_silent_followers_last_contact() {
    let (mut cluster, leader) = hibernating(3).await;
    let dead = (leader + 1) % 3;
    cluster.kill(dead).await;
    let is_silent = || {
        let mut followers = cluster.group(leader).followers().into_iter();
        let dead = followers.find(|one| one.replica.get() == dead).unwrap();
        dead.silent_for
            .is_none_or(|silence| silence > Duration::from_secs(1))
    };
    until(is_silent).await;
    cluster.produce(stamped(5, 0, 3, 1)).await;
    assert!(is_silent());
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_hibernating_leader_whose_disk_fails_hands_over() {
    let (mut cluster, old) = hibernating(3).await;
    let seen = record_requests(&cluster);
    cluster.members[&old].disk.fail_next_sync(".log");
    let log = cluster.group(old).log().clone();
    let rolled = tokio::task::spawn_blocking(move || log.roll()).await;
    assert!(rolled.unwrap().is_err());
    cluster.successor_of(old).await;
    assert!(seen.lock().contains(&(RequestKind::TransferLeader, 0)));
    cluster.crash(old).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_hibernating_follower_is_current_while_it_gets_pulses() {
    let (cluster, leader) = hibernating(3).await;
    let follower = (leader + 1) % 3;
    let seen = record_requests(&cluster);
    // Longer than the lease.
    until(|| seen.lock().len() > 150).await;
    assert!(cluster.group(follower).is_current_follower());
    assert!(!cluster.group(leader).is_current_follower());
    cluster.cut_off(follower);
    until(|| !cluster.group(follower).is_current_follower()).await;
    cluster.stop_all().await;
}
