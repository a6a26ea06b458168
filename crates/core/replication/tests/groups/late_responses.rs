//! Responses that reach a leader late or never, as after a pause or a one-way cut.

use std::sync::atomic::Ordering;

use crate::catching_up::{count_snapshots, trim};
use crate::follower_reads::start;
use crate::harness::{stamped, until};

#[tokio::test]
async fn late_responses_commit_entries_but_confirm_no_leader() {
    let (mut cluster, leader, follower) = start().await;
    cluster.stop((leader + 2) % 3).await;
    let gate = cluster.network.hold_responses();
    for number in 1..=3 {
        cluster.propose(leader, stamped(5, 0, number, 1)).await;
        let log = cluster.group(follower).log();
        until(|| log.ends().durable_offset.get() > number as u64).await;
    }
    let group = cluster.group(leader);
    // Makes the lease newer than the appends.
    group.latest().await.unwrap();
    cluster.network.cut_one_way(leader, follower);
    until(|| !group.is_confirmed()).await;

    // Each commit makes openraft prepare an empty request, and it takes the last response for the answer to that.
    let arrive = async {
        for end in 2..=4 {
            gate.add_permits(1);
            until(|| group.ends().high_watermark.get() >= end).await;
        }
        group.is_confirmed()
    };
    let (latest, has_lease) = tokio::join!(biased; group.latest(), arrive);
    assert!(latest.is_err() && !has_lease, "{latest:?}, {has_lease}");
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_follower_whose_responses_were_lost_keeps_its_entries_beyond_a_snapshot() {
    let (mut cluster, leader, follower) = start().await;
    let third = (leader + 2) % 3;
    cluster.stop(third).await;
    let lost = cluster.network.hold_responses();
    for number in 1..60 {
        cluster.propose(leader, stamped(5, 0, number, 1)).await;
    }
    until(|| cluster.group(follower).status().log_end.get() == 60).await;
    cluster.cut_off(follower);
    cluster.network.hold_responses().add_permits(1 << 20);
    lost.close();
    cluster.start(third).await;
    until(|| cluster.group(third).ends().high_watermark.get() == 60).await;
    trim(&cluster, 30).await;

    let snapshots = count_snapshots(&cluster, follower);
    cluster.network.heal();
    cluster.caught_up(60).await;
    // The next record follows only an accepted snapshot.
    cluster.produce(stamped(5, 0, 60, 1)).await;
    cluster.caught_up(61).await;
    // openraft's debug assertions stop a replica whose cursor goes back.
    assert_eq!(cluster.group(follower).stopped(), None);
    assert_eq!(snapshots.load(Ordering::Relaxed), 1);
    cluster.stop_all().await;
}
