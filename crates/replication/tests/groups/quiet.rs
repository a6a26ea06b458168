//! Groups that are awake and not written to, so that their heartbeats repeat.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use peers::{PeerRequest, RequestKind};

use crate::harness::{small_segments, stamped, until};
use crate::trio::{Cluster, calm};

type SeenRequests = Arc<Mutex<Vec<PeerRequest>>>;

/// Three replicas, their leader, and what the next replica receives. Its heartbeats have repeated for longer than a lease.
async fn quiet() -> (Cluster, u64, SeenRequests) {
    let cluster = Cluster::found_with(&[0, 1, 2], small_segments(), |settings| {
        calm(settings);
        settings.hibernate_after = Duration::from_secs(3600);
    })
    .await;
    cluster.produce(stamped(5, 0, 0, 1)).await;
    cluster.caught_up(1).await;
    let (leader, seen) = (cluster.leader().await, SeenRequests::default());
    let noted = seen.clone();
    cluster.network.alter(move |_, to, request| {
        noted
            .lock()
            .extend((to.get() == (leader + 1) % 3).then(|| request.clone()));
    });
    until(|| of_kind(&seen, RequestKind::Heartbeat).len() > 30).await;
    (cluster, leader, seen)
}

fn of_kind(seen: &SeenRequests, kind: RequestKind) -> Vec<PeerRequest> {
    seen.lock()
        .iter()
        .filter(|it| it.kind == kind)
        .cloned()
        .collect()
}

#[tokio::test]
async fn a_repeated_heartbeat_is_answered_without_the_groups_core_unless_an_append_waits() {
    let (cluster, leader, seen) = quiet().await;
    let follower = (leader + 1) % 3;
    let heartbeat = of_kind(&seen, RequestKind::Heartbeat).pop().unwrap();
    let repeat = || cluster.network.send(leader, follower, heartbeat.clone());
    let (release, released) = std::sync::mpsc::channel::<()>();
    let (block, blocked) = tokio::sync::oneshot::channel();
    cluster
        .group(follower)
        .runtime()
        .spawn(async move { (block.send(()), released.recv()) });
    blocked.await.unwrap();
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
async fn repeated_heartbeats_keep_a_follower_from_voting() {
    let (cluster, leader, seen) = quiet().await;
    let term = cluster.group(leader).status().term;
    cluster.network.cut(leader, (leader + 2) % 3);
    let count = |kind| of_kind(&seen, kind).len();
    until(|| count(RequestKind::PreVote) + count(RequestKind::Vote) >= 2).await;
    assert_eq!(count(RequestKind::Vote), 0);
    assert!((0..3).all(|one| cluster.group(one).status().term == term));
    cluster.cut_off(leader);
    cluster.successor_of(leader).await;
    cluster.stop_all().await;
}
