//! A leadership transfer that fails while the leader's disk is full.

use model::{Offset, ReplicaId};
use peers::RequestKind;
use replication::TransferError;

use crate::harness::{PATIENCE, batch, until};
use crate::trio::Cluster;

#[tokio::test]
async fn a_failed_transfer_is_reported_on_a_full_disk_and_the_group_resumes_with_space() {
    let cluster = Cluster::of_three().await;
    cluster.produce(batch("before", 1)).await;
    cluster.caught_up(1).await;
    let leader = cluster.leader().await;
    let disk = &cluster.members[&leader].disk;
    let group = cluster.group(leader);
    // No replica can take over.
    cluster.network.alter(|_, _, request| {
        use RequestKind::{PreVote, TransferLeader, Vote};
        if matches!(request.kind, PreVote | TransferLeader | Vote) {
            request.head = bytes::Bytes::new();
        }
    });
    disk.set_capacity(0);
    // It takes a segment of its own, and was promised space: the filesystem is not asked each time.
    let _proposed = cluster.propose(leader, batch(&"x".repeat(5_000), 1)).await;
    until(|| group.log().ends().end_offset == Offset::new(2)).await;
    let to = ReplicaId::new((leader + 1) % 3);
    let moved = tokio::time::timeout(PATIENCE, group.transfer_leadership(to)).await;
    assert!(
        matches!(moved, Ok(Err(TransferError::Failed { .. }))),
        "{moved:?}"
    );
    let again = group.transfer_leadership(to).await;
    assert!(matches!(again, Err(TransferError::Busy)), "{again:?}");
    let ends = group.log().ends();
    assert!(ends.durable_index < ends.end_index, "there was space");
    disk.set_capacity(1 << 30);
    cluster.network.alter(|_, _, _| ());
    let after = cluster.produce(batch("after", 1)).await;
    cluster.caught_up(after + 1).await;
    cluster.same_logs().await;
    for replica in 0..3 {
        assert_eq!(cluster.group(replica).status().stopped, None);
    }
    cluster.stop_all().await;
}
