//! Followers that consumers read from.

use std::sync::Arc;

use model::{Offset, ReplicaId};
use parking_lot::Mutex;
use peers::RequestKind;

use crate::harness::{set_log_start, small_segments, stamped, until};
use crate::trio::Cluster;

/// Three replicas with one record, their leader, and a current follower.
pub(crate) async fn start() -> (Cluster, u64, u64) {
    let cluster = Cluster::of_three_calm(small_segments()).await;
    cluster.produce(stamped(5, 0, 0, 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    until(|| cluster.group(follower).is_current_follower()).await;
    (cluster, leader, follower)
}

#[tokio::test]
async fn only_a_follower_with_readers_is_sent_each_commit() {
    let (cluster, _, follower) = start().await;
    let told = Arc::new(Mutex::new([0; 3]));
    let counted = told.clone();
    cluster.network.alter(move |_, to, request| {
        let is_commit = request.kind == RequestKind::Append && request.entries.is_empty();
        counted.lock()[to.get() as usize] += u32::from(is_commit);
    });
    cluster.group(follower).watch_commits();
    for number in 1..=10 {
        let offset = cluster.produce(stamped(5, 0, number, 1)).await;
        cluster.caught_up(offset + 1).await;
    }
    let told = *told.lock();
    assert!(
        told[follower as usize] >= 9 && told[(follower as usize + 1) % 3] <= 1,
        "{told:?}"
    );
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_that_gets_heartbeats_but_not_a_deletion_is_no_longer_current_after_it() {
    let (cluster, leader, follower) = start().await;
    cluster.network.alter(move |_, to, request| {
        if to.get() == follower && request.kind == RequestKind::Append {
            request.head.clear();
        }
    });
    let led = cluster.group(leader);
    let lagging = cluster.group(follower);
    set_log_start(led, 1).await;
    led.await_followers(&[ReplicaId::new(follower)]).await;
    assert!(lagging.hears_leader() && !lagging.is_current_follower());
    cluster.network.alter(|_, _, _| {});
    until(|| lagging.is_current_follower() && lagging.ends().log_start == Offset::new(1)).await;
    cluster.stop_all().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_follower_that_is_cut_off_with_its_leader_is_not_current_after_the_next_leaders_deletion()
{
    let cluster = Cluster::of_five(small_segments()).await;
    cluster.produce(stamped(5, 0, 0, 1)).await;
    cluster.caught_up(1).await;
    let old = cluster.leader().await;
    let follower = (old + 1) % 5;
    let heard = Arc::new(Mutex::new(Vec::new()));
    let noted = heard.clone();
    cluster.network.alter(move |from, to, request| {
        if (from.get(), to.get()) == (old, follower) {
            noted.lock().push(request.kind);
        }
    });
    // The group rests, so at first pulses keep the follower current.
    until(|| heard.lock().ends_with(&[RequestKind::Pulse; 3])).await;
    for other in [2, 3, 4].map(|step| (old + step) % 5) {
        cluster.network.cut_silently(old, other);
        cluster.network.cut_silently(follower, other);
    }
    let led = cluster.successor_of(old).await;
    let stale = cluster.group(follower);
    let led = cluster.group(led);
    set_log_start(led, 1).await;
    led.await_followers(&[ReplicaId::new(follower)]).await;
    heard.lock().clear();
    until(|| {
        assert!(!stale.is_current_follower());
        let heard = heard.lock();
        let beats = heard.iter().filter(|it| **it == RequestKind::Heartbeat);
        beats.count() >= 3
    })
    .await;
    cluster.network.heal();
    until(|| stale.is_current_follower() && stale.ends().log_start == Offset::new(1)).await;
    cluster.stop_all().await;
}
