//! A full disk is not fatal: unreserved writes wait, reserved ones fit, and operations that free space work.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use model::clock::SimulatedClock;
use model::{Durability, LogIndex, Offset, SpaceDebt, SpacePriority, Timestamp};
use segment_log::disk::{SimulatedDisk, replace_file_durably, with_start_ballast};
use segment_log::{LogDirectory, LogDirectorySettings, LogSettings};

use crate::harness::{
    acknowledging, directory, entries, fill, id, ignore, open, path, records, small_segments,
    used_bytes,
};

const PLENTY: u64 = 1 << 40;

#[test]
fn entries_wait_for_space_and_are_written_once_there_is_some() {
    for durability in [Durability::Fsync, Durability::PageCache] {
        let disk = SimulatedDisk::new(1);
        let settings = LogSettings {
            durability,
            ..small_segments()
        };
        let log = open(&disk, &settings).unwrap();
        fill(&log, 3);
        log.sync().unwrap();
        disk.set_capacity(0);
        let acknowledged = Arc::new(AtomicU64::new(0));
        for index in 3..30 {
            let done = acknowledging(&acknowledged, index + 1);
            let batch = records(index, 1 + index / 10, 1, 100, 0);
            log.append(LogIndex::new(index), vec![batch], done).unwrap();
        }
        let refused = log.sync().unwrap_err();
        assert!(!refused.is_final, "{refused}");
        assert!(refused.to_string().contains("space"), "{refused}");
        assert!(log.failed().is_none());
        assert_eq!(acknowledged.load(Ordering::SeqCst), 0);
        assert!(!log.roll().unwrap());
        let whole = entries(&log);
        assert_eq!(whole.len(), 30);
        disk.set_capacity(PLENTY);
        log.sync().unwrap();
        assert_eq!(acknowledged.load(Ordering::SeqCst), 30);
        drop(log);
        disk.crash();
        assert_eq!(entries(&open(&disk, &settings).unwrap()), whole);
    }
}

#[test]
fn what_fitted_before_the_disk_was_full_is_acknowledged() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    fill(&log, 1);
    log.sync().unwrap();
    let acknowledged = Arc::new(AtomicU64::new(0));
    let fits = records(1, 1, 1, 100, 0);
    log.append(
        LogIndex::new(1),
        vec![fits],
        acknowledging(&acknowledged, 2),
    )
    .unwrap();
    log.sync().unwrap();
    disk.set_capacity(0);
    // The zero-filled rest of the first step takes this one too.
    let fits = records(2, 1, 1, 100, 0);
    log.append(
        LogIndex::new(2),
        vec![fits],
        acknowledging(&acknowledged, 3),
    )
    .unwrap();
    log.sync().unwrap();
    assert_eq!(acknowledged.load(Ordering::SeqCst), 3);
}

#[test]
fn a_waiting_log_resumes_automatically() {
    let disk = SimulatedDisk::new(1);
    let clock = Arc::new(SimulatedClock::new(Timestamp::from_millis(1_000)));
    let directory =
        LogDirectory::open(disk.mount(), clock, LogDirectorySettings::default()).unwrap();
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    disk.set_capacity(0);
    let (sender, answer) = mpsc::channel();
    let done = Box::new(move |outcome: Result<(), _>| sender.send(outcome.is_ok()).unwrap());
    log.append(LogIndex::ZERO, vec![records(0, 1, 1, 10, 0)], done)
        .unwrap();
    assert!(answer.recv_timeout(Duration::from_millis(250)).is_err());
    disk.set_capacity(PLENTY);
    assert_eq!(answer.recv_timeout(Duration::from_secs(30)), Ok(true));
    directory.close().unwrap();
}

#[test]
fn a_directory_can_be_closed_while_entries_wait_and_their_callbacks_fail() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    disk.set_capacity(0);
    let (sender, answer) = mpsc::channel();
    let done = Box::new(move |outcome: Result<(), _>| sender.send(outcome.is_ok()).unwrap());
    log.append(LogIndex::ZERO, vec![records(0, 1, 1, 10, 0)], done)
        .unwrap();
    assert!(directory.close().is_err());
    assert_eq!(answer.try_recv(), Ok(false));
    assert!(log.failed().is_some());
}

#[test]
fn a_log_is_reset_on_a_full_disk_though_entries_wait_for_space() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 60);
    log.sync().unwrap();
    directory.record_ends();
    disk.set_capacity(used_bytes(&disk));
    let batch = records(60, 1, 1, 4 << 20, 0);
    log.append(LogIndex::new(60), vec![batch], ignore())
        .unwrap();
    assert!(log.sync().is_err());
    log.purge(id(1, 70), Offset::new(71)).unwrap();
    assert_eq!(log.ends().end_index, LogIndex::new(71));
    assert!(log.failed().is_none());
}

#[test]
fn segments_are_purged_and_cut_on_a_disk_without_a_byte_left() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 60);
    log.sync().unwrap();
    directory.record_ends();
    disk.set_capacity(used_bytes(&disk));
    // Exceeds the free space, so it waits.
    log.append(
        LogIndex::new(60),
        vec![records(60, 1, 1, 4 << 20, 0)],
        ignore(),
    )
    .unwrap();
    assert!(log.sync().is_err());
    let before = log.segments().len();
    log.write_snapshot(b"state").unwrap();
    log.purge(id(1, 30), Offset::new(31)).unwrap();
    assert!(log.segments().len() < before);
    log.truncate_after(Some(LogIndex::new(50))).unwrap();
    assert_eq!(log.ends().end_index, LogIndex::new(51));
    assert!(log.failed().is_none());
    log.purge(id(1, 70), Offset::new(71)).unwrap();
    assert_eq!(log.ends().end_index, LogIndex::new(71));
    assert!(log.failed().is_none());
    drop((log, directory));
    disk.crash();
    let log = open(&disk, &small_segments()).unwrap();
    assert_eq!(log.ends().first_index, LogIndex::new(71));
}

#[test]
fn a_directory_opens_on_a_full_disk_and_so_does_its_log() {
    let disk = SimulatedDisk::new(1);
    let first = directory(disk.mount());
    let log = first.open_log(path(), small_segments()).unwrap();
    fill(&log, 30);
    log.sync().unwrap();
    first.record_ends();
    let whole = entries(&log);
    drop((log, first));
    disk.set_capacity(1);
    disk.crash();
    let log = open(&disk, &small_segments()).unwrap();
    assert_eq!(entries(&log), whole);
    assert!(log.reserve(1).is_err());
}

#[test]
fn zero_filling_takes_no_space_that_was_promised_to_others() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let logs: Vec<_> = (0..60)
        .map(|n| {
            let path = std::path::PathBuf::from(format!("partitions/topic/{n}"));
            directory.open_log(&path, LogSettings::default()).unwrap()
        })
        .collect();
    disk.set_capacity(used_bytes(&disk) + (9 << 20));
    let mut refused = 0;
    for round in 0..40 {
        let mut held = Vec::new();
        for log in &logs {
            match log.reserve(8 << 10) {
                Ok(space) => held.push((log, space)),
                Err(_) => refused += 1,
            }
        }
        for (log, space) in held {
            let end = log.ends().end_offset.get();
            log.append(
                LogIndex::new(end),
                vec![records(end, 1, 1, 7 << 10, 0)],
                ignore(),
            )
            .unwrap();
            drop(space);
        }
        for log in &logs {
            log.sync()
                .unwrap_or_else(|error| panic!("round {round}: {error}"));
        }
    }
    assert!(refused > 0, "the disk was never full");
}

#[test]
fn each_priority_has_space_that_the_lower_ones_cannot_take() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    disk.leave_free(32 << 20);
    log.set_debt(SpaceDebt {
        consuming: 8 << 20,
        forwarding: 2 << 20,
    });
    log.set_state_bytes(1 << 20);
    let mut held = Vec::new();
    let mebibytes = SpacePriority::ALL.map(|priority| {
        let before = held.len();
        held.extend(std::iter::from_fn(|| {
            log.reserve_as(priority, 64 << 10).ok()
        }));
        (held.len() - before) as f64 / 16.0
    });
    // An overdraft comes out of the next priority's space, and the first loses a step to the slack of one log.
    assert_eq!(mebibytes, [12.9375, 8.0, 3.0625, 4.4375, 1.0, 2.125]);
}

#[test]
fn a_closed_log_keeps_no_space_back() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    disk.leave_free(32 << 20);
    let before = directory.measure_headroom();
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    log.set_state_bytes(16 << 20);
    assert!(log.reserve(1).is_err());
    drop(log);
    assert_eq!(directory.measure_headroom(), before);
}

#[test]
fn the_last_reader_of_a_released_log_leaves_its_successor_the_space_kept_back() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    disk.leave_free(32 << 20);
    let released = directory.open_log(path(), LogSettings::default()).unwrap();
    directory.release_log(path());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    log.set_state_bytes(16 << 20);
    drop(released);
    directory.measure_headroom();
    assert!(log.reserve(1).is_err());
}

#[test]
fn deletions_and_starts_pass_while_another_program_takes_whatever_becomes_free() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    for _ in 0..10 {
        disk.leave_free(0);
        log.reserve_as(SpacePriority::Freeing, 1000).unwrap();
        log.write_snapshot(&[1; 1000]).unwrap();
    }
    while log.release_ballast() {}
    drop(log);
    let mounted = disk.mount();
    let write = || replace_file_durably(&*mounted, "identity".as_ref(), &[1; 100]);
    for _ in 0..3 {
        disk.leave_free(0);
        assert!(write().is_err());
        with_start_ballast(&*mounted, write).unwrap();
    }
}

#[test]
fn a_hopeless_snapshot_leaves_the_ballast_alone() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    disk.leave_free(0);
    assert!(log.write_snapshot(&vec![1; 3 << 20]).is_err());
    assert!(log.release_ballast());
}

#[test]
fn the_upper_half_of_the_ballast_pays_for_a_batch_that_another_program_has_overtaken() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    let write = |index| {
        disk.leave_free(0);
        let batch = records(index, 1, 1, 600_000, 0);
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
        log.sync()
    };
    write(0).unwrap();
    log.reserve_as(SpacePriority::Freeing, 1000).unwrap();
    assert!(write(1).is_err());
    assert!(log.release_ballast());
}

#[test]
fn overdrafts_are_bounded_and_renewed_once_producers_have_space() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    for _ in 0..2 {
        disk.leave_free(0);
        let announced = directory.measure_headroom().unwrap();
        assert_eq!(announced.0, [0, 0, 64 << 10, 0, 512 << 10]);
        let kibibytes = SpacePriority::ALL
            .map(|priority| std::iter::from_fn(|| log.reserve_as(priority, 1024).ok()).count());
        assert_eq!(kibibytes, [0, 0, 64, 0, 512, 128]);
        disk.leave_free(PLENTY);
        log.reserve(1).unwrap();
    }
}

#[test]
fn consumers_leave_half_of_the_ballast_while_another_program_takes_whatever_becomes_free() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    let passes = |priority| {
        disk.leave_free(0);
        directory.measure_headroom();
        log.reserve_as(priority, 100).is_ok() && log.release_ballast()
    };
    let steps = |priority| (0..100).take_while(|_| passes(priority)).count();
    assert_eq!(steps(SpacePriority::Consuming), 8);
    assert_eq!(steps(SpacePriority::Committing), 0);
    assert_eq!(steps(SpacePriority::Freeing), 7);
}

#[test]
fn a_log_that_is_released_while_entries_wait_keeps_no_space_from_its_successor() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let [released, other] =
        [path(), "other".as_ref()].map(|path| directory.open_log(path, small_segments()).unwrap());
    fill(&released, 1);
    released.sync().unwrap();
    disk.set_capacity(0);
    let large = records(1, 1, 1, 4 << 20, 0);
    released
        .append(LogIndex::new(1), vec![large], ignore())
        .unwrap();
    assert!(released.sync().is_err());
    disk.leave_free(5 << 20);
    directory.release_log(path());

    let successor = directory.open_log(path(), small_segments()).unwrap();
    fill(&other, 1);
    successor
        .reserve_as(SpacePriority::Moving, 2 << 20)
        .unwrap();
}
