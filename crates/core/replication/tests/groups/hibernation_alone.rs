//! A group without other members hibernates while nothing is proposed to it; clients do not notice.

use std::time::Duration;

use futures_util::FutureExt;
use model::{Durability, Offset, PartitionIndex, ReplicaId, Timestamp};
use replication::{LogGroup, ProduceOutcome, ProposeError, ReplicationSettings};
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;

use crate::chance::{Chance, seeds};
use crate::harness::{
    Answers, PATIENCE, Process, TOPIC, append, batch, produce, read_all, small_segments, stamped,
    until,
};
use crate::members::{reconfigure, voters};
use crate::trio::Cluster;

/// Long enough for a hibernation to fall between two proposals of one test, and between two steps of one proposal.
const SOON: Duration = Duration::from_millis(1);

fn hibernates_soon(settings: &mut ReplicationSettings) {
    settings.hibernate_after = SOON;
}

fn start(disk: &SimulatedDisk) -> Process {
    Process::with(disk.mount(), hibernates_soon)
}

#[tokio::test]
async fn a_hibernating_group_serves_and_resumes_its_term_without_an_entry_of_its_own() {
    let disk = SimulatedDisk::new(1);
    let process = start(&disk);
    let group = process.serve(&small_segments()).await;
    let mut next = 0;
    for round in 0..20_u64 {
        until(|| group.hibernates()).await;
        let before = group.status();
        assert!(before.serves, "{before:?}");
        assert_eq!(before.leader, Some(ReplicaId::new(0)));
        assert_eq!(group.latest().await, Ok(Offset::new(next)));
        assert_eq!(read_all(&group, Offset::ZERO).len() as u64, round);
        assert!(group.hibernates(), "a read has woken it");
        let end = group.log().ends().end_index;
        let mut stops_serving = Box::pin(group.stops_serving());
        assert!(stops_serving.as_mut().now_or_never().is_none());
        assert_eq!(append(&group, batch("value", 2)).await, Offset::new(next));
        next += 2;
        assert_eq!(group.log().ends().end_index.since(end), 1);
        let after = group.status();
        assert_eq!(
            (after.term, after.elections),
            (before.term, before.elections)
        );
        assert!(stops_serving.now_or_never().is_none(), "round {round}");
    }
    let before = read_all(&group, Offset::ZERO);
    drop(group);
    process.stop().await;
    let process = start(&disk);
    let group = process.serve(&small_segments()).await;
    assert_eq!(read_all(&group, Offset::ZERO), before);
    assert_eq!(append(&group, batch("more", 1)).await, Offset::new(next));
    drop(group);
    process.stop().await;
}

/// Produces bursts with pauses near the hibernation delay. Returns how many bursts found the group hibernating.
async fn produce_in_bursts(group: LogGroup, producer: u64, seed: u64) -> usize {
    let mut chance = Chance(seed * 1_000 + producer);
    let mut sequence = 0;
    let mut hibernates = 0;
    for round in 0..150 {
        tokio::time::sleep(Duration::from_micros(chance.below(6_000))).await;
        // On a busy machine the pauses may all be too short.
        let waits = round >= 146 && hibernates < 4;
        until(|| !waits || group.hibernates()).await;
        hibernates += usize::from(waits || group.hibernates());
        let (answers, sink) = Answers::with_sink();
        let burst = 1 + chance.below(5);
        for tag in 0..burst {
            let batch = stamped(producer, 0, sequence, 1);
            sequence += 1;
            let proposed = group.propose(batch, &sink, tag).await;
            proposed.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        }
        if round % 5 == 0 {
            // Starts a Raft instance, unless another producer is doing so.
            let _ = group.reconfigure(&voters(&[0])).await;
        }
        let mut last = None;
        for tag in 0..burst {
            match answers.wait_for(tag).await {
                ProduceOutcome::Appended { base_offset, .. } if Some(base_offset) > last => {
                    last = Some(base_offset);
                }
                other => panic!("seed {seed}: {other:?} behind {last:?}"),
            }
        }
    }
    hibernates
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn proposals_during_hibernation_or_wakeup_are_written_once_and_in_order() {
    for seed in seeds(4) {
        println!("STRAND_TEST_SEED={seed}");
        let disk = SimulatedDisk::new(seed);
        let process = start(&disk);
        let group = process.serve(&small_segments()).await;
        let producers = (1..=3).map(|id| tokio::spawn(produce_in_bursts(group.clone(), id, seed)));
        let mut hibernates = 0;
        for producer in producers.collect::<Vec<_>>() {
            hibernates += producer.await.unwrap();
        }
        assert!(
            hibernates >= 10,
            "seed {seed}: it rested {hibernates} times only"
        );
        // Answered as appended and not as duplicates, each batch is there once; with the sequences none is missing.
        let found = read_all(&group, Offset::ZERO);
        let end = group.status().high_watermark;
        assert_eq!(found.len() as u64, end.get(), "seed {seed}");
        drop(group);
        process.stop().await;
        let process = start(&disk);
        let group = process.serve(&small_segments()).await;
        assert_eq!(read_all(&group, Offset::ZERO), found, "seed {seed}");
        drop(group);
        process.stop().await;
    }
}

/// Reopens a group that was just closed; a sync thread may still hold its log.
async fn reopened(process: &Process) -> LogGroup {
    let opened = async {
        loop {
            match process.open(&LogSettings::default()).await {
                Ok(group) => return group,
                Err(error) if error.is_transient() => tokio::time::sleep(SOON).await,
                Err(error) => panic!("{error}"),
            }
        }
    };
    let opened = tokio::time::timeout(PATIENCE, opened).await;
    opened.expect("it opens in time")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_group_that_is_closed_or_deleted_while_it_wakes_answers_and_ends() {
    for round in 0..60 {
        let disk = SimulatedDisk::new(round);
        let process = start(&disk);
        let group = process.serve(&LogSettings::default()).await;
        append(&group, batch("value", 1)).await;
        until(|| group.hibernates()).await;
        let proposer = group.clone();
        let proposed = tokio::spawn(async move {
            // Asking for the same members starts a Raft instance.
            let same = voters(&[0]);
            tokio::join!(
                produce(&proposer, batch("late", 1)),
                proposer.reconfigure(&same)
            )
            .0
        });
        if round % 3 > 0 {
            tokio::time::sleep(Duration::from_micros(round * 10)).await;
        }
        let partition = PartitionIndex::new(0);
        let ended = async {
            if round % 2 == 0 {
                process.replication.close_log_group(TOPIC, partition).await;
            } else {
                let removed = process.replication.remove_log_group(TOPIC, partition);
                removed.await.unwrap();
            }
        };
        let ended = tokio::time::timeout(PATIENCE, ended).await;
        ended.expect("it ends in time");
        let outcome = tokio::time::timeout(PATIENCE, proposed).await;
        let outcome = outcome.expect("is answered in time").unwrap();
        let written = matches!(outcome, Ok(ProduceOutcome::Appended { .. }));
        let refused = matches!(
            outcome,
            Ok(ProduceOutcome::Unknown | ProduceOutcome::NotLeader { .. })
                | Err(ProposeError::Stopped { .. } | ProposeError::NoSpace(_))
        );
        assert!(written || refused, "round {round}: {outcome:?}");
        let late = produce(&group, batch("too late", 1)).await;
        assert!(
            !matches!(late, Ok(ProduceOutcome::Appended { .. })),
            "round {round}: {late:?}"
        );
        drop(group);
        if round % 2 == 0 {
            let group = reopened(&process).await;
            let expected = 1 + usize::from(written);
            assert!(read_all(&group, Offset::ZERO).len() >= expected);
        }
        process.vanish().await;
    }
}

#[tokio::test]
async fn a_group_begins_at_hibernation_in_its_old_term_however_the_process_has_ended() {
    let disk = SimulatedDisk::new(1);
    let settings = small_segments();
    let process = Process::start(disk.mount());
    let group = process.serve(&settings).await;
    assert!(!group.hibernates(), "a new group needs a first leader");
    let mut term = group.status().term;
    let mut next = 0;
    drop(group);
    process.stop().await;
    for is_killed in [false, true, false, true] {
        let process = Process::start(disk.mount());
        // It serves at once, without an election.
        let group = process.open(&settings).await.unwrap();
        let status = group.status();
        assert!(group.hibernates() && status.serves, "{status:?}");
        assert_eq!((status.term, status.high_watermark.get()), (term, next));
        assert_eq!(read_all(&group, Offset::ZERO).len() as u64, next);
        for sequence in next..next + 20 {
            let stamped = stamped(1, 0, sequence as i32, 1);
            assert_eq!(append(&group, stamped).await, Offset::new(sequence));
        }
        next += 20;
        term = group.status().term;
        drop(group);
        if is_killed {
            disk.kill();
            process.vanish().await;
        } else {
            process.stop().await;
        }
    }
}

/// Consumers may have seen the lost records, and detect the loss by comparing terms.
#[tokio::test]
async fn records_lost_in_a_power_cut_are_replaced_in_a_new_term() {
    let disk = SimulatedDisk::new(1);
    let settings = LogSettings {
        durability: Durability::PageCache,
        ..LogSettings::default()
    };
    let process = Process::start(disk.mount());
    let group = process.serve(&settings).await;
    let mut produced = 0;
    while group.log().ends().durable_index == group.log().ends().end_index || produced < 10 {
        append(&group, batch("acknowledged and not synced", 1)).await;
        produced += 1;
    }
    let before = group.status();
    drop(group);
    disk.crash();
    process.vanish().await;
    for _ in 0..2 {
        let process = Process::start(disk.mount());
        let group = process.serve(&settings).await;
        let after = group.status();
        assert!(after.term > before.term, "{before:?}, then {after:?}");
        drop(group);
        process.stop().await;
    }
}

#[tokio::test]
async fn a_log_that_fails_during_hibernation_is_reported_and_stays_readable() {
    let disk = SimulatedDisk::new(1);
    let process = start(&disk);
    let group = process.serve(&LogSettings::default()).await;
    append(&group, batch("value", 1)).await;
    until(|| group.hibernates()).await;
    disk.fail_next_sync(".log");
    let log = group.log().clone();
    // Without an instance nothing is appended, but the log may still be synced.
    let _ = tokio::task::spawn_blocking(move || log.roll()).await;
    let lost = produce(&group, batch("lost", 1)).await;
    assert!(
        !matches!(lost, Ok(ProduceOutcome::Appended { .. })),
        "{lost:?}"
    );
    until(|| group.status().stopped.is_some()).await;
    let status = group.status();
    assert!(status.serves, "a sole voter is read from: {status:?}");
    assert_eq!(read_all(&group, Offset::ZERO).len(), 1);
    drop(group);
    process.vanish().await;
}

#[tokio::test]
async fn a_hibernating_group_trims_its_log_and_hibernates_again() {
    let disk = SimulatedDisk::new(1);
    let process = start(&disk);
    let group = process.serve(&small_segments()).await;
    for n in 0..40 {
        append(&group, batch(&format!("value {n}"), 1)).await;
    }
    let segments = group.log().segments().len();
    until(|| group.hibernates()).await;
    let to = Offset::new(31);
    let never = Timestamp::from_millis(0);
    assert_eq!(group.set_log_start(to, never).await, Ok(to));
    until(|| group.log().segments().len() < segments).await;
    assert!(group.log().ends().first_offset > Offset::ZERO);
    until(|| group.hibernates()).await;
    assert_eq!(read_all(&group, to).len(), 9);
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn a_hibernating_group_is_given_other_members_and_hibernates_again_once_it_has_none() {
    let mut cluster = Cluster::found_with(&[0], small_segments(), hibernates_soon).await;
    for n in 0..10 {
        cluster.produce(stamped(5, 0, n, 1)).await;
    }
    until(|| cluster.group(0).hibernates()).await;
    for replica in 1..3 {
        cluster.start(replica).await;
    }
    reconfigure(&cluster, &voters(&[0, 1, 2])).await;
    cluster.produce(stamped(5, 0, 10, 1)).await;
    cluster.caught_up(11).await;
    until(|| (0..3).all(|replica| cluster.group(replica).hibernates())).await;
    reconfigure(&cluster, &voters(&[1])).await;
    until(|| cluster.group(1).hibernates()).await;
    assert_eq!(cluster.produce(stamped(5, 0, 11, 1)).await, 11);
    assert_eq!(read_all(cluster.group(1), Offset::ZERO).len(), 12);
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_group_whose_last_sync_has_failed_resumes_in_another_term() {
    for fails in [false, true] {
        let disk = SimulatedDisk::new(1);
        let process = start(&disk);
        let settings = LogSettings {
            durability: Durability::PageCache,
            ..small_segments()
        };
        let group = process.serve(&settings).await;
        append(&group, batch("value", 1)).await;
        let log = group.log().clone();
        tokio::task::spawn_blocking(move || log.sync())
            .await
            .unwrap()
            .unwrap();
        append(&group, batch("read by clients, not synced", 1)).await;
        until(|| group.hibernates()).await;
        let term = group.status().term;
        if fails {
            disk.fail_next_sync(".log");
        }
        drop(group);
        let stopped = process.try_stop().await;
        assert!(fails || stopped.is_ok(), "{stopped:?}");
        disk.kill();
        let process = start(&disk);
        let group = process.serve(&settings).await;
        until(|| group.status().serves).await;
        assert_eq!(group.status().term > term, fails);
        drop(group);
        process.stop().await;
    }
}
