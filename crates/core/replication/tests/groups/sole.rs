//! A partition's only replica writes without a Raft instance, and starts one when it needs one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{Durability, LogIndex, Offset, PartitionIndex};
use peers::RequestKind;
use replication::{LogGroup, LogSettings, ProduceOutcome};
use segment_log::disk::SimulatedDisk;

use crate::harness::{
    Answers, Process, TOPIC, alone, append, batch, block_core, produce, read_all, set_log_start,
    small_segments, stamped, until, until_some,
};
use crate::members::{reconfigure, voters};
use crate::trio::{Cluster, calm};

#[tokio::test]
async fn writing_reading_and_trimming_start_no_raft_instance() {
    let process = Process::start(SimulatedDisk::new(1).mount());
    let group = process.serve(&small_segments()).await;
    until(|| !group.runs_raft()).await;
    for n in 0..40 {
        assert_eq!(append(&group, batch("value", 1)).await.get(), n);
        assert_eq!(group.latest().await, Ok(Offset::new(n + 1)));
        assert!(!group.runs_raft() && !group.hibernates());
    }
    assert_eq!(set_log_start(&group, 31).await, 31);
    until(|| {
        assert!(!group.runs_raft());
        group.log().ends().first_offset > Offset::ZERO
    })
    .await;
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn its_entries_and_outcomes_are_those_of_a_leader_with_followers() {
    let mut results = Vec::new();
    for founders in [&[0][..], &[0, 1, 2]] {
        let cluster = Cluster::found_with(founders, LogSettings::default(), calm).await;
        let group = cluster.group(cluster.leader().await);
        until(|| group.runs_raft() == (founders.len() > 1)).await;
        let first = group.log().ends().end_index;
        let mut outcomes = Vec::new();
        // With a duplicate and a gap.
        for sequence in [0, 2, 2, 9, 4] {
            let outcome = produce(group, stamped(1, 0, sequence, 2)).await.unwrap();
            outcomes.push(std::mem::discriminant(&outcome));
        }
        set_log_start(group, 1).await;
        let mut stored = Vec::new();
        for index in (first.get()..first.get() + 6).map(LogIndex::new) {
            let (_, mut entry) = group
                .log()
                .read_entries(index..index.next(), 1)
                .unwrap()
                .remove(0);
            assert_eq!(entry.header().term(), Some(group.status().term));
            // Three replicas may need more than one election.
            entry.stamp(entry.header().base_offset(), model::Term::ZERO);
            stored.push(entry.to_bytes());
        }
        results.push((outcomes, stored));
        cluster.stop_all().await;
    }
    assert_eq!(results[0], results[1]);
}

/// Keeps eight batches in flight, so that the group is never idle. Returns how many it has written.
async fn write_until(group: LogGroup, is_over: Arc<AtomicBool>) -> u64 {
    let (answers, sink) = Answers::with_sink();
    let mut sent = 0;
    let mut written = 0;
    loop {
        while sent < written + 8 && !is_over.load(Ordering::Relaxed) {
            group
                .propose(stamped(1, 0, sent as i32, 1), &sink, sent)
                .await
                .unwrap();
            sent += 1;
        }
        if written == sent {
            return written;
        }
        match answers.wait_for(written).await {
            ProduceOutcome::Appended { base_offset, .. } if base_offset.get() == written => {
                written += 1
            }
            other => panic!("batch {written}: {other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_learner_comes_and_goes_under_load_and_no_batch_is_refused_or_reordered() {
    for durability in [Durability::Fsync, Durability::PageCache] {
        let settings = LogSettings {
            durability,
            ..LogSettings::default()
        };
        let mut cluster = Cluster::found_with(&[0], settings, calm).await;
        cluster.members[&0]
            .disk
            .delay_syncs(Duration::from_millis(1));
        let group = cluster.group(cluster.leader().await).clone();
        let term = group.status().term;
        cluster.start(1).await;
        let is_over = Arc::new(AtomicBool::new(false));
        let writer = tokio::spawn(write_until(group.clone(), is_over.clone()));
        let mut with_learner = voters(&[0]);
        with_learner.learners = voters(&[1]).voters;
        for _ in 0..4 {
            for (members, runs_raft) in [(&voters(&[0]), false), (&with_learner, true)] {
                reconfigure(&cluster, members).await;
                until(|| group.runs_raft() == runs_raft).await;
                let before = group.status().high_watermark.get();
                until(|| group.status().high_watermark.get() > before + 20).await;
            }
        }
        is_over.store(true, Ordering::Relaxed);
        let written = writer.await.unwrap();
        cluster.caught_up(written).await;
        assert_eq!(group.status().term, term);
        assert!(read_all(cluster.group(1), Offset::ZERO) == read_all(&group, Offset::ZERO));
        drop(group);
        cluster.stop_all().await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn an_entry_that_waits_for_space_fails_a_change_of_members_and_holds_up_no_stop() {
    let disk = SimulatedDisk::new(1);
    let process = Process::start(disk.mount());
    let group = process.serve(&LogSettings::default()).await;
    until(|| !group.runs_raft()).await;
    let (answers, sink) = Answers::with_sink();
    let propose_without_space = async |tag| {
        // The disk fills between the reservation and the write.
        let resume = block_core(&group).await;
        group
            .propose(batch(&"x".repeat(1 << 20), 1), &sink, tag)
            .await
            .unwrap();
        disk.set_capacity(0);
        drop(resume);
    };
    propose_without_space(0).await;
    let same = voters(&[0]);
    let error = group.reconfigure(&same).await.unwrap_err();
    assert!(
        error.to_string().contains("has not taken its entries"),
        "{error}"
    );
    disk.set_capacity(1 << 40);
    assert!(matches!(
        answers.wait_for(0).await,
        ProduceOutcome::Appended { .. }
    ));
    process.replication.measure_headroom();
    assert_eq!(append(&group, batch("next", 1)).await.get(), 1);
    propose_without_space(1).await;
    let (changed, ()) = tokio::join!(group.reconfigure(&same), async {
        // Runs on the core after the change has begun.
        group
            .runtime()
            .spawn(tokio::task::yield_now())
            .await
            .unwrap();
        process.replication.shutdown().await;
    });
    assert!(!changed.unwrap_err().to_string().contains("has not taken"));
    assert_eq!(answers.get(1), Some(ProduceOutcome::Unknown));
    drop(group);
    process.vanish().await;
}

#[tokio::test]
async fn the_vote_request_of_a_removed_replica_is_refused_without_raft() {
    let cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    let removed = (leader + 1) % 3;
    let caught = Arc::new(parking_lot::Mutex::new(None));
    let keep = caught.clone();
    cluster.network.alter(move |from, _, request| {
        if request.kind == RequestKind::PreVote && from.get() == removed {
            *keep.lock() = Some(request.clone());
        }
    });
    cluster.network.cut_one_way(leader, removed);
    let vote = until_some(|| caught.lock().clone()).await;
    cluster.network.heal();
    reconfigure(&cluster, &voters(&[leader])).await;
    until(|| !cluster.group(leader).runs_raft()).await;
    let refused = cluster
        .network
        .send(removed, leader, vote)
        .await
        .unwrap_err();
    assert!(refused.to_string().contains("only member"), "{refused}");
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_lone_batch_from_another_core_does_not_need_the_home_core() {
    let process = Process::start(SimulatedDisk::new(1).mount());
    let group = process.serve(&LogSettings::default()).await;
    let partition = PartitionIndex::new(1);
    let settings = LogSettings::default();
    let other = (process.replication).open_log_group(TOPIC, partition, settings, alone(), 1);
    let other = other.await.unwrap();
    until(|| !group.runs_raft() && !other.runs_raft()).await;
    let release = block_core(&group).await;
    let appended = (other.runtime()).spawn(async move { append(&group, batch("lone", 1)).await });
    until(|| appended.is_finished()).await;
    assert_eq!(appended.await.unwrap(), Offset::ZERO);
    drop((release, other));
    process.stop().await;
}
