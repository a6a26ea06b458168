//! Groups that are awake and not written to, so that they rest or their heartbeats repeat.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use peers::{PeerRequest, RequestKind};
use replication::ReplicationSettings;

use crate::harness::{block_core, small_segments, stamped, until};
use crate::trio::{Cluster, calm};

type SeenRequests = Arc<Mutex<Vec<PeerRequest>>>;

/// Three replicas, their leader, and what the next replica receives. Nothing was written for longer than a lease.
/// Unless it `rests`, the followers refuse their enrolments, as older versions do.
async fn quiet(rests: bool) -> (Cluster, u64, SeenRequests) {
    let cluster = Cluster::found_with(&[0, 1, 2], small_segments(), |settings| {
        calm(settings);
        settings.hibernate_after = Duration::from_secs(3600);
    })
    .await;
    let leader = cluster.leader().await;
    let seen = SeenRequests::default();
    record(&cluster, leader, &seen, rests);
    cluster.produce(stamped(5, 0, 0, 1)).await;
    cluster.caught_up(1).await;
    match rests {
        true => only_pulses(&seen).await,
        false => until(|| of_kind(&seen, RequestKind::Heartbeat).len() > 30).await,
    }
    (cluster, leader, seen)
}

fn record(cluster: &Cluster, leader: u64, seen: &SeenRequests, rests: bool) {
    let noted = seen.clone();
    cluster.network.alter(move |_, to, request| {
        if request.kind == RequestKind::Rest && !rests {
            request.head.clear();
        }
        noted
            .lock()
            .extend((to.get() == (leader + 1) % 3).then(|| request.clone()));
    });
}

/// Waits until both other replicas have sent only pulses for longer than a lease.
async fn only_pulses(seen: &SeenRequests) {
    let is_pulse = |it: &&PeerRequest| it.kind == RequestKind::Pulse;
    until(|| seen.lock().iter().rev().take_while(is_pulse).count() > 60).await;
}

fn of_kind(seen: &SeenRequests, kind: RequestKind) -> Vec<PeerRequest> {
    seen.lock()
        .iter()
        .filter(|it| it.kind == kind)
        .cloned()
        .collect()
}

#[tokio::test]
async fn a_leader_that_cannot_rest_sends_at_most_one_heartbeat_per_interval() {
    let (cluster, _, seen) = quiet(false).await;
    let began = std::time::Instant::now();
    seen.lock().clear();
    until(|| of_kind(&seen, RequestKind::Heartbeat).len() >= 20).await;
    let beats = of_kind(&seen, RequestKind::Heartbeat).len() as u32;
    // A few may have been under way. A slow machine only takes longer.
    let least = ReplicationSettings::HEARTBEAT_INTERVAL_DEFAULT * (beats - 4);
    assert!(began.elapsed() >= least, "{beats} in {:?}", began.elapsed());
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_repeated_heartbeat_is_answered_without_the_groups_core_unless_an_append_waits() {
    let (cluster, leader, seen) = quiet(false).await;
    let follower = (leader + 1) % 3;
    let heartbeat = of_kind(&seen, RequestKind::Heartbeat).pop().unwrap();
    let repeat = || cluster.network.send(leader, follower, heartbeat.clone());
    let release = block_core(cluster.group(follower)).await;
    let accepted = repeat().now_or_never().expect("it needs no task").unwrap();
    let _unanswered = cluster.propose(leader, stamped(5, 0, 1, 1)).await;
    until(|| !of_kind(&seen, RequestKind::Append).is_empty() && repeat().now_or_never().is_none())
        .await;
    drop(release);
    cluster.caught_up(2).await;
    cluster.hand_over(follower).await;
    assert_ne!(repeat().await.ok(), Some(accepted));
    cluster.stop_all().await;
}

#[tokio::test]
#[ignore = "long"]
async fn repeated_heartbeats_and_pulses_keep_a_follower_from_voting() {
    let (cluster, leader, seen) = quiet(false).await;
    let term = cluster.group(leader).status().term;
    cluster.network.cut(leader, (leader + 2) % 3);
    let count = |kind| of_kind(&seen, kind).len();
    until(|| count(RequestKind::PreVote) + count(RequestKind::Vote) >= 2).await;
    assert_eq!(count(RequestKind::Vote), 0);
    assert!((0..3).all(|one| cluster.group(one).status().term == term));
    let pre_vote = of_kind(&seen, RequestKind::PreVote).remove(0);
    cluster.network.heal();
    record(&cluster, leader, &seen, true);
    only_pulses(&seen).await;
    let asked = cluster
        .network
        .send((leader + 2) % 3, (leader + 1) % 3, pre_vote);
    assert!(asked.await.unwrap_err().to_string().contains("lease"));
    cluster.cut_off(leader);
    cluster.successor_of(leader).await;
    cluster.stop_all().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_resting_group_serves_and_takes_batches_in_order_without_a_heartbeat() {
    let (cluster, leader, seen) = quiet(true).await;
    let group = cluster.group(leader);
    let term = cluster.group(leader).status().term;
    assert!(group.runs_raft() && group.is_confirmed());
    assert_eq!(group.status().in_sync.len(), 3);
    assert!(cluster.group((leader + 1) % 3).is_current_follower());
    seen.lock().clear();
    let mut proposed = Vec::new();
    for sequence in 1..200 {
        proposed.push(cluster.propose(leader, stamped(5, 0, sequence, 1)).await);
    }
    until(|| proposed.iter().all(|it| it.outcome().is_some())).await;
    assert!(proposed.iter().all(|it| it.is_acknowledged()));
    let first = (seen.lock().iter().map(|it| it.kind)).find(|it| *it != RequestKind::Pulse);
    assert_eq!(first, Some(RequestKind::Append));
    only_pulses(&seen).await;
    assert_eq!(group.latest().await.unwrap().get(), 200);
    assert_eq!(group.status().term, term);
    cluster.stop_all().await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_end_of_a_rest_neither_confirms_a_read_nor_extends_the_lease() {
    let (cluster, old, _) = quiet(true).await;
    cluster.cut_off(old);
    let cut = std::time::Instant::now();
    assert!(cluster.group(old).latest().await.is_err());
    let since_cut = Some(cut.elapsed());
    let followers = cluster.group(old).followers();
    assert!(followers.iter().all(|it| it.silent_for >= since_cut));
    cluster.successor_of(old).await;
    assert!(!cluster.group(old).is_confirmed());
    cluster.stop_all().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_resting_leader_hands_over_and_its_heir_outlives_a_followers_restart() {
    let (mut cluster, old, seen) = quiet(true).await;
    let follower = (old + 1) % 3;
    let heir = (old + 2) % 3;
    cluster.hand_over(heir).await;
    only_pulses(&seen).await;
    let term = cluster.group(heir).status().term;
    cluster.crash(follower).await;
    cluster.start(follower).await;
    cluster.caught_up(1).await;
    assert_eq!(cluster.produce(stamped(5, 0, 1, 1)).await, 1);
    assert_eq!(cluster.group(heir).status().term, term);
    cluster.stop_all().await;
}
