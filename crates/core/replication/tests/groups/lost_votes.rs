//! The votes are lost: the replica may have voted, so it must not act as if it had not.

use std::path::Path;

use replication::OpenGroupError;
use segment_log::disk::SimulatedDisk;
use segment_log::{KeyedJournal, LogSettings};

use crate::harness::{Process, batch, until};
use crate::trio::Cluster;

#[tokio::test]
async fn a_replica_with_entries_of_a_leader_and_without_its_vote_does_not_open() {
    let mut cluster = Cluster::of_three().await;
    cluster.produce(batch("a", 1)).await;
    cluster.caught_up(1).await;
    cluster.stop(2).await;
    // The journal from before the first vote.
    let votes = Path::new("votes");
    let disk = cluster.members[&2].disk.mount();
    disk.remove_file(votes).unwrap();
    drop(KeyedJournal::open_or_create(disk, votes).unwrap());
    let error = cluster.start_damaged(2).await;
    assert!(
        matches!(&error, OpenGroupError::VoteLost { term, .. } if term.get() > 0),
        "{error}"
    );
    assert!(!error.is_damage() && !error.is_transient(), "{error}");
    cluster.produce(batch("b", 1)).await;
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_sole_voter_whose_vote_is_older_than_its_log_serves_in_a_new_term() {
    let disk = SimulatedDisk::new(1);
    let settings = LogSettings::default();
    let process = Process::start(disk.mount());
    let term = process.serve(&settings).await.status().term;
    process.stop().await;
    outdate_votes(&disk);
    let process = Process::start(disk.mount());
    assert!(process.serve(&settings).await.status().term > term);
    process.stop().await;
}

#[tokio::test]
async fn a_member_whose_vote_is_older_than_its_log_returns_to_the_term_of_its_log() {
    let mut cluster = Cluster::of_three().await;
    cluster.produce(batch("a", 1)).await;
    let term = cluster.group(cluster.leader().await).status().term;
    cluster.produce(batch("b", 1)).await;
    cluster.caught_up(2).await;
    for replica in 0..3 {
        cluster.stop(replica).await;
    }
    outdate_votes(&cluster.members[&2].disk);
    cluster.start(2).await;
    until(|| cluster.group(2).status().term >= term).await;
    cluster.start(0).await;
    cluster.produce(batch("c", 1)).await;
    cluster.caught_up(3).await;
    cluster.stop_all().await;
}

/// As if the journal were cut short before the last vote.
fn outdate_votes(disk: &SimulatedDisk) {
    let (journal, votes) = KeyedJournal::open(disk.mount(), Path::new("votes")).unwrap();
    for (key, mut vote) in votes {
        // A value starts with its term.
        vote[..8].fill(0);
        journal.append(&key, &vote).unwrap();
    }
    journal.sync().unwrap();
}
