//! Replacing an instance while it is in use, or the disk is full or slow.

use std::time::Duration;

use model::batch::{Batch, BatchBuilder, Codec};
use model::{GroupId, Offset, PartitionIndex, TopicId};
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;
use tokio::runtime::Handle;
use tokio::time::sleep;

use crate::group::tests::{open_as, open_on};
use crate::group::{GroupOccupant, RaftGroup};
use crate::process::SimulatedProcess;
use crate::raft::proposal::{LogStartChange, Proposal};
use crate::raft::responder::Proposer;

/// Proposes, and waits for no answer.
async fn propose(group: &RaftGroup, proposal: Proposal) {
    let term = group.serving_term().unwrap();
    group.write(term, proposal, Proposer::unheard()).await;
}

/// More than is reserved ahead for an empty log.
fn large() -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(
        model::Timestamp::from_millis(1),
        None,
        Some(&[7; 1 << 20]),
        &[],
    );
    builder.build().unwrap()
}

#[tokio::test]
async fn a_successor_waits_for_space_where_the_disk_is_full() {
    let disk = SimulatedDisk::new(1);
    let home = Handle::current();
    let (_directory, group) = open_on(&home, disk.mount(), LogSettings::default()).await;
    assert!(group.serving().await.serves);
    let batch = large();
    let space = group.shared.log.reserve(batch.total_bytes() as u64);
    disk.set_capacity(0);
    let proposal = Proposal::Batch {
        batch,
        conditions: crate::AppendConditions::default(),
        space: space.unwrap(),
    };
    propose(&group, proposal).await;
    // An instance that stops drops the proposals that it has not appended.
    while group.shared.log.ends().end_offset == Offset::ZERO {
        sleep(Duration::from_millis(1)).await;
    }
    let instances = group.instances.clone();
    let mut replaced = tokio::spawn(async move { instances.replace().await });
    let early = tokio::time::timeout(Duration::from_millis(300), &mut replaced).await;
    assert!(early.is_err(), "{early:?}");
    disk.set_capacity(1 << 30);
    replaced.await.unwrap().unwrap();
    let status = group.serving().await;
    assert!(status.serves, "{status:?}");
    group.stop().await;
}

/// The old instance is slow to read the entries to apply; the new one would read the same entries.
#[tokio::test(start_paused = true)]
async fn nothing_is_applied_by_two_instances_however_long_the_first_one_takes() {
    let process = SimulatedProcess::new(1);
    let slow = process.clone();
    let replaced = process.spawn(async move {
        let take = |seconds| {
            let delay = Duration::from_secs(seconds);
            slow.set_device_delay(delay..delay);
        };
        // An entry of Raft's own is read from the disk to be applied.
        let settings = LogSettings {
            tail_cache_bytes: 0,
            ..LogSettings::default()
        };
        let disk = SimulatedDisk::new(1).mount();
        let (_directory, group) = open_on(&Handle::current(), disk, settings).await;
        for seconds in 1..12 {
            assert!(group.serving().await.serves);
            take(10);
            let start = LogStartChange {
                to: Offset::ZERO,
                producers_below: Offset::ZERO,
            };
            let before = *group.shared.committed.lock();
            propose(&group, Proposal::LogStart(start)).await;
            while *group.shared.committed.lock() == before {
                sleep(Duration::from_millis(1)).await;
            }
            sleep(Duration::from_millis(1)).await;
            take(seconds);
            let replaced = group.instances.replace().await;
            assert!(replaced.is_ok(), "{seconds} s: {replaced:?}");
            take(0);
        }
        group.stop().await;
    });
    replaced.await.unwrap();
}

/// Under load, attempt after attempt may meet a proposer that is using the instance.
#[tokio::test(start_paused = true)]
async fn a_sole_writer_takes_over_a_heartbeat_after_the_last_use_however_long_that_took() {
    let taken_over = SimulatedProcess::new(1).spawn(async {
        let id = GroupId::Log {
            topic: TopicId::from_bytes([1; 16]),
            partition: PartitionIndex::new(0),
        };
        let home = Handle::current();
        let disk = SimulatedDisk::new(1).mount();
        let (_directory, group) = open_as(id, &home, disk, LogSettings::default()).await;
        assert!(group.serving().await.serves);
        for seconds in 1..8 {
            let in_use = group.instances.awake().await.unwrap();
            sleep(Duration::from_secs(seconds)).await;
            assert!(!group.instances.sole.is_open());
            drop(in_use);
            sleep(2 * group.instances.ticks.heartbeat).await;
            assert!(group.instances.sole.is_open(), "after {seconds} s of use");
        }
        group.stop().await;
    });
    taken_over.await.unwrap();
}
