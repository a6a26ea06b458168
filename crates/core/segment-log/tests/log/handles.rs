//! Whichever call runs out of file handles, the log resumes without loss once one is available.

use std::ops::Range;
use std::sync::Arc;

use model::batch::Batch;
use model::{Durability, LogIndex, Offset};
use segment_log::disk::SimulatedDisk;
use segment_log::{
    AppendJournalSettings, LogDirectory, LogSettings, PurgeError, SyncFailed, TruncateError,
};

use crate::harness::{
    crowd_out, directory, directory_writing, entries, fill, id, ignore, open, path, records,
    small_segments,
};

fn directory_of_one_file(disk: &SimulatedDisk) -> Arc<LogDirectory> {
    directory_writing(disk.mount(), AppendJournalSettings::default(), 1).unwrap()
}

/// Retries while the failure is transient.
fn until_done(calls: &Range<u64>, act: impl Fn() -> Result<(), SyncFailed>) {
    while let Err(failed) = act() {
        assert!(!failed.is_final, "{calls:?}: {failed}");
    }
}

fn purge(calls: &Range<u64>, log: &segment_log::Log, upto: u64) {
    until_done(calls, || {
        let purged = log.purge(id(1, upto), Offset::new(upto + 1));
        purged.map_err(|PurgeError::Failed(failed)| failed)
    });
}

fn truncate(calls: &Range<u64>, log: &segment_log::Log, last: u64) {
    while let Err(error) = log.truncate_after(Some(LogIndex::new(last))) {
        let passes = match &error {
            TruncateError::Failed(failed) => !failed.is_final,
            TruncateError::Read(unread) => unread.is_transient(),
            TruncateError::BelowPurge { .. } => false,
        };
        assert!(passes, "{calls:?}: {error}");
    }
}

/// Runs every log operation while `calls` fail with `EMFILE`. Returns whether the faults fired.
fn live_without(calls: Range<u64>, is_closed: bool) -> bool {
    let disk = SimulatedDisk::new(1);
    let directory = directory_of_one_file(&disk);
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 50);
    log.sync().unwrap();
    directory.record_ends();
    if is_closed {
        crowd_out(&directory);
    }
    disk.lacks_handles(calls.clone());
    for end in [60, 70] {
        truncate(&calls, &log, end - 25);
        fill(&log, end);
        until_done(&calls, || log.sync());
        purge(&calls, &log, end - 45);
        until_done(&calls, || log.roll().map(drop));
        truncate(&calls, &log, end - 5);
        fill(&log, end + 10);
        until_done(&calls, || log.sync());
        directory.record_ends();
    }
    let is_met = !disk.will_lack_handles();
    disk.heal();
    let ends = log.ends();
    let kept = entries(&log);
    assert_eq!((ends.first_index.get(), ends.end_index.get()), (26, 80));
    drop((log, directory));
    disk.crash();
    let log = open(&disk, &small_segments()).unwrap();
    assert_eq!(entries(&log), kept, "{calls:?}");
    assert_eq!(log.ends(), ends, "{calls:?}");
    is_met
}

#[test]
#[ignore = "long"]
fn a_log_resumes_and_loses_nothing_whichever_calls_find_no_file_handle() {
    for (count, is_closed) in [(1, false), (2, false), (5, false), (1, true), (5, true)] {
        let met = (0..).take_while(|from| live_without(*from..from + count, is_closed));
        assert!(met.count() > 20);
    }
}

#[test]
fn a_segment_is_sealed_though_the_first_batch_after_it_was_cut_off_before_it_was_written() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 5);
    log.sync().unwrap();
    disk.lacks_handles(0..1_000);
    let behind = records(5, 2, 1, 1_400, 0);
    log.append(LogIndex::new(5), vec![behind], ignore())
        .unwrap();
    assert!(log.sync().is_err(), "there was a handle");
    let _begun = log.truncate_after(Some(LogIndex::new(4)));
    disk.heal();
    truncate(&(0..1_000), &log, 4);
    let again = records(5, 3, 1, 1_400, 0);
    log.append(LogIndex::new(5), vec![again], ignore()).unwrap();
    log.sync().unwrap();
    let written: usize = entries(&log)[..5].iter().map(Batch::total_bytes).sum();
    let files = disk.mount().list(path()).unwrap();
    let of_first = |end: &str| files.iter().find(|file| file.name.ends_with(end));
    assert_eq!(of_first(".0.log").unwrap().length, written as u64);
    assert!(of_first(".0.index").is_some(), "{files:?}");
}

#[test]
fn a_file_is_synced_before_it_is_closed_and_opened_again_by_a_read() {
    let disk = SimulatedDisk::new(1);
    let directory = directory_of_one_file(&disk);
    let settings = LogSettings {
        durability: Durability::PageCache,
        ..LogSettings::default()
    };
    let log = directory.open_log(path(), settings).unwrap();
    fill(&log, 1);
    log.sync().unwrap();
    fill(&log, 5);
    assert_eq!(log.ends().durable_index.get(), 1);
    crowd_out(&directory);
    assert_eq!(log.ends().durable_index.get(), 5);
    log.drop_tail_cache();
    let read = || log.read_from(Offset::ZERO, Offset::new(5), 1 << 20);
    disk.lacks_handles(0..1);
    assert!(read().is_err(), "the file was open");
    assert_eq!(read().unwrap().next_offset, Offset::new(5));
    assert!(log.damaged_files().is_empty());
}

#[test]
fn a_closed_segment_that_is_purged_before_its_successor_is_written_is_not_opened_again() {
    let disk = SimulatedDisk::new(1);
    let directory = directory_of_one_file(&disk);
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 5);
    crowd_out(&directory);
    let next = records(5, 1, 1, 1_400, 0);
    log.append(LogIndex::new(5), vec![next.clone()], ignore())
        .unwrap();
    purge(&(0..0), &log, 4);
    directory.record_ends();
    log.sync().unwrap();
    disk.crash();
    assert_eq!(entries(&open(&disk, &small_segments()).unwrap()), [next]);
}

#[test]
fn a_reader_that_has_opened_a_closed_file_sees_what_is_written_later() {
    // A real handle keeps its own length.
    let root = tempfile::tempdir().unwrap();
    let disk = Arc::new(segment_log::disk::RealDisk::new(root.path()));
    let directory = directory_writing(disk, AppendJournalSettings::default(), 1).unwrap();
    let settings = LogSettings {
        durability: Durability::PageCache,
        ..LogSettings::default()
    };
    let log = directory.open_log(path(), settings).unwrap();
    let read = |end| log.read_from(Offset::ZERO, Offset::new(end), 1 << 20);
    fill(&log, 5);
    crowd_out(&directory);
    assert!(!log.is_hot(Offset::new(4)), "a core would open the file");
    assert_eq!(read(5).unwrap().next_offset, Offset::new(5));
    fill(&log, 10);
    log.sync().unwrap();
    assert_eq!(read(10).unwrap().next_offset, Offset::new(10));
}
