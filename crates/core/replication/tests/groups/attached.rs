//! A partition's attached machine: commands, checkpoints, snapshots and the log start.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use model::batch::BatchHeader;
use model::{Durability, Offset, SpacePriority};
use replication::{AttachedMachine, LogGroup, ProposeError};
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;

use crate::harness::{
    Process, append, batch, block_core, produce, set_log_start, small_segments, until,
};
use crate::lost_snapshots::{damage_states, start_repair};
use crate::trio::Cluster;

/// The machine of every partition in these tests. A command is a letter and a number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Claims {
    /// The checksum of the last batch, until it is claimed.
    unclaimed: u64,
    claimed: u64,
    /// The log start may not pass it, unless it is 0.
    floor: u64,
    log_start: u64,
    /// Zeros that enlarge the encoded state.
    padding: u64,
}

impl AttachedMachine for Claims {
    fn batch(&mut self, header: &BatchHeader, _stable: std::ops::Range<Offset>) {
        self.unclaimed = header.crc().into();
    }

    fn command(&mut self, mut command: &[u8], _high_watermark: Offset) -> Result<Bytes, String> {
        match (command.try_get_u8(), command.try_get_u64()) {
            (Ok(b'c'), Ok(crc)) => {
                self.claimed += u64::from(std::mem::take(&mut self.unclaimed) == crc)
            }
            (Ok(b'f'), Ok(floor)) => self.floor = floor,
            (Ok(b'p'), Ok(padding)) => self.padding = padding,
            _ => return Err("no such command".to_owned()),
        }
        Ok(self.claimed.to_be_bytes().to_vec().into())
    }

    fn log_start(&mut self, wanted: Offset) -> Offset {
        let limit = if self.floor == 0 {
            u64::MAX
        } else {
            self.floor
        };
        self.log_start = self.log_start.max(wanted.get().min(limit));
        Offset::new(self.log_start)
    }

    fn freeze(&self) -> Box<dyn FnOnce() -> Bytes + Send> {
        let state = self.clone();
        Box::new(move || {
            let mut bytes = Vec::new();
            for number in [state.unclaimed, state.claimed, state.floor, state.log_start] {
                bytes.put_u64(number);
            }
            bytes.extend_from_slice(&vec![0; state.padding as usize]);
            bytes.into()
        })
    }

    fn restore(&mut self, mut bytes: &[u8]) -> Result<(), String> {
        let mut next = || bytes.try_get_u64().map_err(|error| error.to_string());
        self.unclaimed = next()?;
        self.claimed = next()?;
        self.floor = next()?;
        self.log_start = next()?;
        self.padding = bytes.len() as u64;
        Ok(())
    }
}

fn command(letter: u8, number: u64) -> Bytes {
    [&[letter][..], &number.to_be_bytes()].concat().into()
}

async fn apply_command(group: &LogGroup, letter: u8, number: u64) -> u64 {
    let command = command(letter, number);
    let pending = group.propose_command(None, command, SpacePriority::Consuming, false);
    pending.await.unwrap().await.unwrap().get_u64()
}

/// Proposes `count` batches with their claims, without waiting in between. Returns how many are claimed in all.
async fn claim(group: &LogGroup, text: &str, count: usize) -> u64 {
    let mut pending = Vec::new();
    for number in 0..count {
        let batch = batch(&format!("{text} {number}"), 1);
        let claim = command(b'c', batch.header().crc().into());
        pending.push(
            group
                .propose_command(Some(batch), claim, SpacePriority::Producing, false)
                .await
                .unwrap(),
        );
    }
    let mut claimed = 0;
    for one in pending {
        let now = one.await.unwrap().get_u64();
        assert!(now > claimed, "commands are applied in call order");
        claimed = now;
    }
    claimed
}

fn state(group: &LogGroup) -> Option<Claims> {
    group.read_attached(Claims::clone)
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_callers_keep_each_batch_next_to_its_command() {
    let process = Process::start(SimulatedDisk::new(1).mount());
    let group = process.serve(&small_segments()).await;
    assert_eq!(state(&group), None);
    let changes = group.attached_changes();
    let callers = ["a", "b", "c", "d"].map(|text| {
        let group = group.clone();
        tokio::spawn(async move { claim(&group, text, 50).await })
    });
    for caller in callers {
        caller.await.unwrap();
    }
    assert_eq!(state(&group).unwrap().claimed, 200, "the first batch too");
    assert!(changes.has_changed().unwrap());
    let lost = batch("never written", 1).header().crc();
    assert_eq!(apply_command(&group, b'c', lost.into()).await, 200);
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn an_unreadable_command_is_not_written_nor_is_its_batch() {
    let process = Process::start(SimulatedDisk::new(1).mount());
    let group = process.serve(&small_segments()).await;
    let end = group.log().ends().end_index;
    let refused = group.propose_command(
        Some(batch("a", 1)),
        command(b'?', 0),
        SpacePriority::Producing,
        false,
    );
    let refused = refused.await.unwrap_err().to_string();
    assert!(refused.contains("no such command"), "{refused}");
    assert_eq!((group.log().ends().end_index, state(&group)), (end, None));
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn the_machine_holds_the_log_start_through_hibernation_and_restarts() {
    let disk = SimulatedDisk::new(1);
    let start = || {
        Process::with(disk.mount(), |it| {
            it.hibernate_after = Duration::from_millis(1)
        })
    };
    let process = start();
    let group = process.serve(&small_segments()).await;
    append(&group, batch("before", 5)).await;
    assert_eq!(set_log_start(&group, 3).await, 3);
    apply_command(&group, b'f', 40).await;
    assert_eq!(state(&group).unwrap().log_start, 3);
    until(|| group.hibernates()).await;
    assert_eq!(claim(&group, "value", 60).await, 60);
    assert_eq!(set_log_start(&group, 60).await, 40);
    until(|| group.log().ends().first_offset > Offset::new(30)).await;
    let before = state(&group);
    drop(group);
    process.stop().await;

    let process = start();
    let group = process.serve(&small_segments()).await;
    assert_eq!(state(&group), before);
    assert_eq!(set_log_start(&group, 60).await, 40);
    assert!(group.read(Offset::new(40), 1).unwrap().bytes > 0);
    apply_command(&group, b'f', 0).await;
    assert_eq!(set_log_start(&group, 60).await, 60);
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn after_a_power_cut_the_machine_needs_no_purged_record() {
    let settings = LogSettings {
        durability: Durability::PageCache,
        ..small_segments()
    };
    // The counts vary where in its segment the last command lies.
    for count in 60..68 {
        let disk = SimulatedDisk::new(count);
        let process = Process::start(disk.mount());
        let group = process.serve(&settings).await;
        apply_command(&group, b'f', 1).await;
        claim(&group, "value", count as usize).await;
        let late = *group.log().segment_bases().iter().nth_back(1).unwrap();
        until(|| group.log().checkpoints().unwrap().last() >= Some(&late)).await;
        apply_command(&group, b'f', 0).await;
        assert_eq!(set_log_start(&group, count).await, count);
        until(|| group.log().ends().first_offset > Offset::new(30)).await;
        drop(group);
        disk.crash();
        process.vanish().await;

        let process = Process::start(disk.mount());
        let group = process.serve(&settings).await;
        assert_eq!(state(&group).unwrap().floor, 0, "after {count} batches");
        drop(group);
        process.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_gets_the_machine_from_the_snapshot() {
    let mut cluster = Cluster::of_three_calm(small_segments()).await;
    let leader = cluster.leader().await;
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    let group = cluster.group(leader).clone();
    apply_command(&group, b'f', 50).await;
    claim(&group, "value", 60).await;
    assert_eq!(set_log_start(&group, 60).await, 50);
    until(|| group.log().ends().first_offset > Offset::new(40)).await;
    cluster.start(away).await;
    until(|| state(cluster.group(away)) == state(&group)).await;
    until(|| cluster.group(away).status().log_start == Offset::new(50)).await;
    drop(group);
    cluster.hand_over(away).await;
    assert_eq!(claim(cluster.group(away), "more", 1).await, 61);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_large_state_is_stored_rarely_and_repaired_in_parts() {
    let settings = LogSettings {
        segment_bytes: 4 << 20,
        ..LogSettings::default()
    };
    let mut cluster = Cluster::of_three_calm(settings).await;
    let leader = cluster.leader().await;
    let damaged = (leader + 1) % 3;
    let group = cluster.group(leader).clone();
    apply_command(&group, b'p', 20 << 20).await;
    let large = "x".repeat(3 << 20);
    for _ in 0..9 {
        claim(&group, &large, 1).await;
    }
    for replica in [leader, damaged] {
        let log = cluster.group(replica).log();
        until(|| !log.checkpoints().unwrap().is_empty()).await;
        let after_21_mib = log.segment_bases()[7];
        assert_eq!(log.checkpoints().unwrap(), [after_21_mib]);
    }
    assert_eq!(set_log_start(&group, 8).await, 8);
    for replica in 0..3 {
        until(|| cluster.group(replica).log().ends().purged.is_some()).await;
    }
    cluster.stop(damaged).await;
    damage_states(&cluster.members[&damaged].disk);
    start_repair(&mut cluster, damaged).await;
    cluster.reopened(damaged).await;
    until(|| state(cluster.group(damaged)) == state(&group)).await;
    drop(group);
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_full_disk_refuses_batches_and_still_takes_commands() {
    let disk = SimulatedDisk::new(1);
    disk.set_capacity(10 << 20);
    let process = Process::start(disk.mount());
    let group = process.serve(&LogSettings::default()).await;
    claim(&group, "first", 1).await;
    for bytes in [60_000, 1_000, 1] {
        while produce(&group, batch(&"x".repeat(bytes), 1)).await.is_ok() {}
    }
    let refused = group.propose_command(
        Some(batch("x", 1)),
        command(b'c', 0),
        SpacePriority::Producing,
        false,
    );
    assert!(matches!(refused.await, Err(ProposeError::NoSpace(_))));
    for floor in 0..100 {
        apply_command(&group, b'f', floor).await;
    }
    drop(group);
    process.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_follower_without_a_free_byte_takes_commands_and_can_still_delete() {
    let cluster = Cluster::of_three_calm(LogSettings::default()).await;
    let leader = cluster.leader().await;
    let full = (leader + 1) % 3;
    let leader = cluster.group(leader);
    let follower = cluster.group(full);
    apply_command(leader, b'f', 0).await;
    cluster.members[&full].disk.leave_free(0);
    cluster.process(full).replication.measure_headroom();
    // More bytes than one log may overdraw for deletions.
    for _ in 0..20 {
        futures_util::future::join_all((0..100).map(|_| apply_command(leader, b'f', 0))).await;
    }
    until(|| follower.log().ends().end_index == leader.log().ends().end_index).await;
    let deletion = follower.log().reserve_as(SpacePriority::Freeing, 100_000);
    drop(deletion.unwrap());
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_transient_command_is_synced_only_behind_a_durable_one_or_with_followers() {
    for founders in [&[0][..], &[0, 1, 2]] {
        let cluster =
            Cluster::found_with(founders, LogSettings::default(), crate::trio::calm).await;
        let group = cluster.group(cluster.leader().await);
        until(|| group.runs_raft() == (founders.len() > 1)).await;
        let propose = |is_transient| {
            group.propose_command(
                None,
                command(b'c', 1),
                SpacePriority::Consuming,
                is_transient,
            )
        };
        let synced = || {
            let ends = founders.iter().map(|one| cluster.group(*one).log().ends());
            ends.filter(|it| it.durable_index == group.log().ends().end_index)
                .count()
        };
        propose(false).await.unwrap().await.unwrap();
        // The flush that is just ending may take the next command along.
        let mut always_synced = true;
        for _ in 0..20 {
            propose(true).await.unwrap().await.unwrap();
            always_synced &= synced() > founders.len() / 2;
        }
        assert_eq!(always_synced, founders.len() > 1);

        let release = match founders.len() {
            1 => Some(block_core(group).await),
            _ => None,
        };
        let (_, last) = (propose(false).await.unwrap(), propose(true).await.unwrap());
        drop(release);
        last.await.unwrap();
        assert!(synced() > founders.len() / 2);
        cluster.stop_all().await;
    }
}
