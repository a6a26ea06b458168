//! Zero-copy reads return the same bytes as ordinary reads.

use std::io;

use model::{LogIndex, Offset};
use segment_log::disk::SimulatedDisk;
use segment_log::{Log, LogSettings, ReadFromError, ReadLogError};

use crate::harness::{Chance, ignore, internal, open, records, seeds};

fn settings() -> LogSettings {
    LogSettings {
        segment_bytes: 200 << 10,
        tail_cache_bytes: 300,
        ..LogSettings::default()
    }
}

/// Forty large batches with some of Raft's own entries between them, in several segments.
fn fill(log: &Log, chance: &mut Chance) {
    for index in 0..40 {
        let offset = log.ends().end_offset.get();
        let batch = match chance.below(8) {
            0 => internal(offset, 1, b"x"),
            _ => records(offset, 1, 1 + chance.below(3), 20 << 10, 0),
        };
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
    }
    log.sync().unwrap();
}

#[test]
fn batches_are_sent_unread_as_they_would_be_read() {
    for seed in seeds(20) {
        println!("seed {seed}");
        let disk = SimulatedDisk::new(seed);
        let mut chance = Chance(seed);
        let log = open(&disk, &settings()).unwrap();
        fill(&log, &mut chance);
        let end = log.ends().end_offset.get();
        let mut sent = 0;
        for _ in 0..200 {
            let from = Offset::new(chance.below(end));
            let up_to = Offset::new(from.get() + chance.below(end - from.get() + 1));
            // Few segments are open at a time: those that this reads.
            let max_bytes = chance.below(100 << 10) as usize;
            let read = log.read_from(from, up_to, max_bytes).unwrap();
            let Some(unread) = log.read_to_send(from, up_to, max_bytes) else {
                continue;
            };
            sent += 1;
            assert_eq!(unread.batches, read.batches, "{from} {up_to} {max_bytes}");
            assert_eq!(
                (unread.bytes, unread.next_offset),
                (read.bytes, read.next_offset)
            );
            assert_eq!(unread.files.len(), unread.batches.len());
        }
        assert!(sent > 20, "{sent} of 200");
    }
}

#[test]
fn nothing_is_sent_unread_before_it_was_checked_once() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &settings()).unwrap();
    fill(&log, &mut Chance(1));
    drop(log);
    disk.kill();
    let log = open(&disk, &settings()).unwrap();
    let end = log.ends().end_offset;
    let unread = || log.read_to_send(Offset::ZERO, end, 50 << 10);
    assert_eq!(unread(), None);
    let read = log.read_from(Offset::ZERO, end, 50 << 10).unwrap();
    assert_eq!(unread().map(|sent| sent.batches), Some(read.batches));
}

#[test]
fn after_the_kernel_has_met_a_bad_sector_the_segment_is_read_and_the_damage_reported() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &settings()).unwrap();
    fill(&log, &mut Chance(1));
    drop(log);
    disk.kill();
    let log = open(&disk, &settings()).unwrap();
    let end = log.ends().end_offset;
    log.read_from(Offset::ZERO, end, 50 << 10).unwrap();
    let unread = || log.read_to_send(Offset::ZERO, end, 50 << 10);
    let sent = unread().unwrap();
    assert!(log.damaged_files().is_empty());
    let error = io::Error::other("bad sector");
    sent.files[0].as_ref().unwrap().mark_unreadable(&error);
    assert_eq!(unread(), None);
    let damaged = log.damaged_files();
    assert_eq!(damaged.len(), 1);
    disk.fail_reads(&damaged[0], 0..100 << 10).unwrap();
    let read = log.read_from(Offset::ZERO, end, 50 << 10);
    assert!(
        matches!(read, Err(ReadFromError::Stored(ReadLogError::Io { .. }))),
        "{read:?}"
    );
}

#[test]
fn small_batches_are_read_many_at_a_time() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &settings()).unwrap();
    crate::harness::fill(&log, 10);
    log.sync().unwrap();
    let end = log.ends().end_offset;
    assert_eq!(log.read_to_send(Offset::ZERO, end, 1 << 20), None);
}
