//! Elections among so many groups that their timeouts are stretched.

use std::sync::Arc;
use std::time::{Duration, Instant};

use model::{GroupId, PartitionIndex, ReplicaId};
use parking_lot::Mutex;
use peers::RequestKind;
use replication::{GroupStart, LogGroup};

use crate::harness::{TOPIC, small_segments, until};
use crate::hibernation::hibernates_soon;
use crate::trio::{Cluster, calm};

const PARTITION: PartitionIndex = PartitionIndex::new(1);

/// The replicas of a group whose election timeout is stretched from 3 to 24 s. The first leads.
async fn stretched(hibernates: bool) -> (Cluster, Vec<LogGroup>) {
    let change = if hibernates { hibernates_soon } else { calm };
    let cluster = Cluster::found_with(&[0, 1, 2], small_segments(), change).await;
    let start = GroupStart::Found([0, 1, 2].map(ReplicaId::new).to_vec());
    let mut groups = Vec::new();
    for replica in 0..3 {
        let replication = &cluster.process(replica).replication;
        let opened =
            replication.open_log_group(TOPIC, PARTITION, small_segments(), start.clone(), 10_000);
        groups.push(opened.await.unwrap());
    }
    let is_ready = |one: &LogGroup| one.hears_leader() && one.hibernates() == hibernates;
    until(|| groups[0].serves() && groups.iter().all(is_ready)).await;
    (cluster, groups)
}

#[tokio::test]
#[ignore = "long"]
async fn a_disconnected_leader_is_succeeded_before_the_stretched_timeout() {
    for hibernates in [false, true] {
        let (cluster, groups) = stretched(hibernates).await;
        cluster.cut_off(0);
        until(|| groups[1..].iter().any(|one| one.serves())).await;
        assert!(groups[0].hears_leader(), "its stretched timeout has passed");
        drop(groups);
        cluster.stop_all().await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_split_vote_is_repeated_before_the_stretched_timeout() {
    let (cluster, groups) = stretched(true).await;
    let pre_votes = Arc::new(Mutex::new(0));
    let votes = Arc::new(Mutex::new(Vec::new()));
    let count = pre_votes.clone();
    let candidates = votes.clone();
    cluster.network.alter(move |from, _, request| {
        if !matches!(request.group, GroupId::Log { partition, .. } if partition == PARTITION) {
            return;
        }
        *count.lock() += u32::from(request.kind == RequestKind::PreVote);
        if request.kind == RequestKind::Vote {
            let mut candidates = candidates.lock();
            // Neither may hear of the other before it has voted for itself.
            if !candidates.contains(&from) {
                request.head.clear();
            }
            candidates.push(from);
        }
    });
    let gate = cluster.network.hold_responses_to(RequestKind::PreVote);
    cluster.cut_off(0);
    // When the first asks again, both have been granted a pre-vote.
    until(|| *pre_votes.lock() >= 3).await;
    let split = Instant::now();
    gate.add_permits(1 << 20);
    until(|| groups[1..].iter().any(|one| one.serves())).await;
    // openraft's own timer takes 8 to 16 s.
    assert!(split.elapsed() < Duration::from_secs(8));
    let votes = votes.lock().clone();
    assert!(matches!(votes[..], [a, b, _] if a != b), "{votes:?}");
    drop(groups);
    cluster.stop_all().await;
}
