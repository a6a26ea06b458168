//! Replacing a lost snapshot whose entries are purged, with one at any position.

use std::path::{Path, PathBuf};

use model::batch::Batch;
use model::{LogIndex, Offset};
use segment_log::disk::SimulatedDisk;
use segment_log::{LogSettings, TermStart};

use crate::harness::{
    directory, entries, fill, first_file, id, ignore, open, overwrite, path, records,
    small_segments, try_directory,
};

const PURGED: u64 = 24;

struct PurgedLog {
    disk: SimulatedDisk,
    /// All entries, as they were before the purge.
    whole: Vec<Batch>,
    terms: Vec<TermStart>,
}

/// A log whose first entries are deleted.
fn purged() -> PurgedLog {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 40);
    log.sync().unwrap();
    let whole = entries(&log);
    let terms = log.terms();
    log.write_snapshot(b"old").unwrap();
    log.purge(id(1, PURGED), Offset::new(PURGED + 1)).unwrap();
    directory.record_ends();
    drop(log);
    drop(directory);
    disk.crash();
    PurgedLog { disk, whole, terms }
}

fn suspects() -> Vec<PathBuf> {
    vec![path().join("snapshot")]
}

/// Tries once to start the log after `start`.
fn begin(
    disk: &SimulatedDisk,
    start: Option<u64>,
    whole: &[Batch],
    terms: &[TermStart],
) -> Result<(), String> {
    let directory = try_directory(disk.mount()).ok_or("the directory does not open")?;
    let repair = directory.open_for_repair(path(), small_segments(), &suspects());
    let mut repair = repair.map_err(|error| error.to_string())?;
    assert!(repair.lost_snapshot().is_some() && !repair.is_whole());
    let stored = match start {
        None => repair.remove_snapshot(),
        Some(_) => repair.write_snapshot(b"new"),
    };
    stored.map_err(|error| error.to_string())?;
    let start = start.map(|upto| (id(1, upto), Offset::new(upto + 1)));
    let started = repair.start_before(start, terms);
    started.map_err(|error| error.to_string())?;
    while let Some(range) = repair.missing().first().cloned() {
        let first = range.first.get() as usize;
        let copies = &whole[first..(first + 3).min(range.end.get() as usize)];
        let filled = repair.fill(range.first, copies);
        filled.map_err(|error| error.to_string())?;
    }
    assert!(repair.is_whole());
    Ok(())
}

fn check(disk: &SimulatedDisk, start: Option<u64>, whole: &[Batch]) {
    let log = open(disk, &small_segments()).unwrap();
    let first = start.map_or(0, |upto| upto + 1);
    let ends = log.ends();
    assert_eq!((ends.first_index.get(), ends.end_index.get()), (first, 40));
    assert_eq!(ends.first_offset.get(), first);
    assert_eq!(entries(&log), whole[first as usize..]);
    let snapshot = log.read_snapshot().unwrap();
    assert_eq!(snapshot.is_some(), start.is_some());
}

#[test]
fn with_an_older_snapshot_the_log_starts_there_and_what_was_deleted_is_missing() {
    for start in [None, Some(4), Some(13), Some(PURGED - 1)] {
        let PurgedLog { disk, whole, terms } = purged();
        begin(&disk, start, &whole, &terms).unwrap();
        disk.crash();
        check(&disk, start, &whole);
    }
}

#[test]
fn a_power_cut_at_any_write_leaves_a_log_that_the_next_attempt_begins_there() {
    for start in [None, Some(13)] {
        let PurgedLog { disk, whole, terms } = purged();
        let mut attempts = 0;
        for operations in 1.. {
            attempts += 1;
            disk.write_fails_after(operations);
            let begun = begin(&disk, start, &whole, &terms);
            disk.crash();
            if begun.is_ok() {
                break;
            }
        }
        assert!(attempts > 10, "{attempts}");
        begin(&disk, start, &whole, &terms).unwrap();
        disk.crash();
        check(&disk, start, &whole);
    }
}

#[test]
fn another_snapshot_at_or_after_the_start_needs_no_copies() {
    for upto in [PURGED, PURGED + 5, 60] {
        let PurgedLog { disk, whole, .. } = purged();
        let directory = directory(disk.mount());
        let repair = directory.open_for_repair(path(), small_segments(), &suspects());
        let mut repair = repair.unwrap();
        repair.write_snapshot(b"new").unwrap();
        let offset = Offset::new(upto + 1);
        repair.start_after(id(1, upto), offset).unwrap();
        assert!(repair.is_whole());
        drop(repair);
        drop(directory);
        disk.crash();
        let log = open(&disk, &small_segments()).unwrap();
        assert_eq!(log.ends().first_index.get(), upto + 1);
        assert_eq!(entries(&log), whole[(upto as usize + 1).min(40)..]);
    }
}

#[test]
fn what_follows_an_entry_of_another_term_than_the_snapshot_goes_with_it() {
    let disk = purged().disk;
    let directory = directory(disk.mount());
    let repair = directory.open_for_repair(path(), small_segments(), &suspects());
    let mut repair = repair.unwrap();
    repair.write_snapshot(b"new").unwrap();
    let other = id(2, 30);
    repair.start_after(other, Offset::new(31)).unwrap();
    assert!(repair.is_whole());
    drop(repair);
    drop(directory);
    disk.crash();
    let log = open(&disk, &small_segments()).unwrap();
    let ends = log.ends();
    assert_eq!((ends.first_index.get(), ends.end_index.get()), (31, 31));
    assert_eq!(ends.purged, Some(other));
}

/// A log of 20 entries of term 1 and 30 uncommitted entries of term `deposed`, ten records each. One of the latter is
/// damaged.
fn with_a_deposed_leaders_tail(
    deposed: u64,
    damage: fn(&SimulatedDisk, &Path, u64),
) -> SimulatedDisk {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    fill(&log, 20);
    for index in 20..50 {
        let batch = records(log.ends().end_offset.get(), deposed, 10, 10, 0);
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
    }
    log.sync().unwrap();
    directory.record_ends();
    let before = entries(&log).into_iter().take(25);
    let position = before.map(|batch| batch.to_bytes().len() as u64).sum();
    drop(log);
    drop(directory);
    disk.crash();
    damage(&disk, &first_file(), position);
    disk
}

#[test]
fn nothing_that_a_deposed_leader_wrote_is_taken_for_what_follows_a_snapshot_far_ahead() {
    let damages: [fn(&SimulatedDisk, &Path, u64); 2] = [
        // The following entries can no longer be identified; one of them starts at the snapshot's offset.
        |disk, file, at| overwrite(disk, file, at, &[0; 60]),
        |disk, file, at| disk.flip_bit(file, at + 80, 3).unwrap(),
    ];
    for damage in damages {
        for (deposed, committed) in [(2, 3), (3, 2)] {
            let disk = with_a_deposed_leaders_tail(deposed, damage);
            let directory = directory(disk.mount());
            let repair = directory.open_for_repair(path(), LogSettings::default(), &[first_file()]);
            let mut repair = repair.unwrap();
            assert!(!repair.is_whole());
            repair.write_snapshot(b"new").unwrap();
            let upto = id(committed, 120);
            repair.start_after(upto, Offset::new(120)).unwrap();
            assert!(repair.is_whole());
            drop(repair);
            let log = directory.open_log(path(), LogSettings::default()).unwrap();
            assert_eq!(log.ends().last, Some(upto));
            let next = records(120, committed, 1, 10, 0);
            log.append(LogIndex::new(121), vec![next.clone()], ignore())
                .unwrap();
            log.sync().unwrap();
            drop((log, directory));
            disk.crash();
            let log = open(&disk, &LogSettings::default()).unwrap();
            assert_eq!(entries(&log), [next]);
        }
    }
}

#[test]
fn a_power_cut_while_the_log_restarts_after_a_snapshot_leaves_no_entry_of_an_earlier_term_there() {
    let other = id(2, 30);
    let mut attempts = 0;
    for operations in 1.. {
        attempts += 1;
        let disk = purged().disk;
        disk.write_fails_after(operations);
        let begun = try_directory(disk.mount()).and_then(|directory| {
            let repair = directory.open_for_repair(path(), small_segments(), &suspects());
            let mut repair = repair.ok()?;
            repair.write_snapshot(b"new").ok()?;
            repair.start_after(other, Offset::new(31)).ok()
        });
        disk.crash();
        let log = open(&disk, &small_segments()).unwrap();
        let ends = log.ends();
        let purged = ends.purged.unwrap();
        let last = ends.last.unwrap();
        assert!(purged.term <= last.term, "operation {operations}: {ends:?}");
        if begun.is_some() {
            assert_eq!(purged, other);
            break;
        }
    }
    assert!(attempts > 10, "{attempts}");
}
