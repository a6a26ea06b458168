//! A power cut puts a `page-cache` log in doubt until the doubt is cleared.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use model::{Durability, LogIndex, Offset};
use segment_log::disk::{Disk, RealDisk, SimulatedDisk};
use segment_log::{Log, LogDirectory, LogSettings};

use crate::harness::{acknowledging, directory, entries, fill, id, ignore, open, path, records};

fn page_cache() -> LogSettings {
    LogSettings {
        durability: Durability::PageCache,
        ..LogSettings::default()
    }
}

/// Starts a run and appends `more` entries, syncing only the first. The directory stays open.
fn run(disk: &SimulatedDisk, settings: &LogSettings, more: u64) -> (Arc<LogDirectory>, Log) {
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), settings.clone()).unwrap();
    let end = log.ends().end_index.get();
    fill(&log, end + more.min(1));
    directory.run_flush();
    fill(&log, end + more);
    (directory, log)
}

fn doubt(disk: &SimulatedDisk, settings: &LogSettings) -> Option<u64> {
    let (_directory, log) = run(disk, settings, 0);
    log.doubt()
}

#[test]
fn a_power_cut_puts_a_page_cache_log_in_doubt_and_a_killed_process_does_not() {
    let disk = SimulatedDisk::new(1);
    drop(run(&disk, &page_cache(), 5));
    disk.kill();
    assert_eq!(doubt(&disk, &page_cache()), None);
    disk.kill();
    drop(run(&disk, &page_cache(), 5));
    disk.crash();
    let found = doubt(&disk, &page_cache());
    assert_eq!(found, Some(4));
}

#[test]
fn an_fsync_log_is_never_in_doubt() {
    let disk = SimulatedDisk::new(1);
    drop(run(&disk, &LogSettings::default(), 5));
    disk.crash();
    assert_eq!(doubt(&disk, &LogSettings::default()), None);
}

#[test]
fn a_clean_end_leaves_no_doubt_whatever_happens_to_the_machine_then() {
    let disk = SimulatedDisk::new(1);
    let (directory, log) = run(&disk, &page_cache(), 5);
    directory.close().unwrap();
    drop((directory, log));
    disk.crash();
    let (_directory, log) = run(&disk, &page_cache(), 0);
    assert_eq!(log.doubt(), None);
    assert_eq!(log.ends().end_index, LogIndex::new(5));
}

#[test]
fn a_doubt_outlives_every_restart_until_it_is_settled() {
    let disk = SimulatedDisk::new(1);
    drop(run(&disk, &page_cache(), 5));
    disk.crash();
    assert_eq!(doubt(&disk, &page_cache()), Some(2));
    disk.kill();
    assert_eq!(doubt(&disk, &page_cache()), Some(2));
    let again = directory(disk.mount());
    again.close().unwrap();
    assert_eq!(doubt(&disk, &page_cache()), Some(2));
    // A second power cut is a new doubt, which clearing the first does not cover.
    disk.crash();
    assert_eq!(doubt(&disk, &page_cache()), Some(6));
    let (again, log) = run(&disk, &page_cache(), 0);
    assert_eq!(log.doubt(), Some(6));
    log.end_doubt().unwrap();
    assert_eq!(log.doubt(), None);
    drop((again, log));
    disk.kill();
    assert_eq!(doubt(&disk, &page_cache()), None);
}

#[test]
fn what_the_topic_says_now_does_not_matter_but_what_was_acknowledged() {
    // Switched to `fsync` after unsynced acknowledgements: in doubt.
    let disk = SimulatedDisk::new(1);
    let (directory, log) = run(&disk, &page_cache(), 5);
    log.update_settings(LogSettings::default());
    drop((directory, log));
    disk.crash();
    assert_eq!(doubt(&disk, &LogSettings::default()), Some(2));
    // Opened in `fsync` mode since then: not in doubt.
    let disk = SimulatedDisk::new(2);
    drop(run(&disk, &page_cache(), 5));
    disk.kill();
    let (directory, log) = run(&disk, &LogSettings::default(), 5);
    directory.record_ends();
    drop((directory, log));
    disk.crash();
    assert_eq!(doubt(&disk, &LogSettings::default()), None);
}

#[test]
fn a_log_switched_to_page_cache_records_that_before_it_acknowledges_what_is_not_synced() {
    let disk = SimulatedDisk::new(1);
    let (directory, log) = run(&disk, &LogSettings::default(), 5);
    log.sync().unwrap();
    log.update_settings(page_cache());
    let acknowledged = Arc::new(AtomicU64::new(0));
    let append = |index: u64| {
        let batch = records(index, 1, 1, 10, 0);
        let done = acknowledging(&acknowledged, index + 1);
        log.append(LogIndex::new(index), vec![batch], done).unwrap();
        acknowledged.load(Ordering::SeqCst)
    };
    // No acknowledgement until the record, and with it the append, is durable.
    assert_eq!(append(5), 0);
    directory.run_flush();
    assert_eq!(acknowledged.load(Ordering::SeqCst), 6);
    assert_eq!(append(6), 7);
    drop((directory, log));
    disk.crash();
    assert_eq!(doubt(&disk, &page_cache()), Some(2));
}

#[test]
fn what_must_be_synced_is_acknowledged_once_it_is() {
    let disk = SimulatedDisk::new(1);
    let (directory, log) = run(&disk, &page_cache(), 1);
    let acknowledged = Arc::new(AtomicU64::new(0));
    let done = acknowledging(&acknowledged, 2);
    let batch = records(1, 1, 1, 10, 0);
    log.append_synced(LogIndex::new(1), vec![batch], done)
        .unwrap();
    assert_eq!(acknowledged.load(Ordering::SeqCst), 0);
    // Later appends wait too, because acknowledgements are ordered.
    let done = acknowledging(&acknowledged, 3);
    let batch = records(2, 1, 1, 10, 0);
    log.append(LogIndex::new(2), vec![batch], done).unwrap();
    assert_eq!(acknowledged.load(Ordering::SeqCst), 0);
    directory.run_flush();
    assert_eq!(acknowledged.load(Ordering::SeqCst), 3);
    drop((directory, log));
    disk.crash();
    let (_directory, log) = run(&disk, &page_cache(), 0);
    assert!(log.ends().end_index >= LogIndex::new(2));
}

#[test]
fn a_run_that_has_left_something_unsynced_does_not_end_cleanly() {
    // The process was killed, and the next run shuts down without opening the log.
    let disk = SimulatedDisk::new(1);
    drop(run(&disk, &page_cache(), 5));
    disk.kill();
    directory(disk.mount()).close().unwrap();
    disk.crash();
    assert_eq!(doubt(&disk, &page_cache()), Some(3));
    // The log was released unsynced, and the run continued.
    for releases in [true, false] {
        let disk = SimulatedDisk::new(2);
        let (directory, log) = run(&disk, &page_cache(), 5);
        let kept = releases.then(|| {
            directory.release_log(path());
            log.clone()
        });
        drop(log);
        directory.close().unwrap();
        drop((directory, kept));
        disk.crash();
        assert_eq!(doubt(&disk, &page_cache()), Some(2));
    }
}

#[test]
fn a_log_closed_unsynced_and_opened_again_lets_the_run_end_cleanly() {
    let disk = SimulatedDisk::new(1);
    let (directory, first) = run(&disk, &page_cache(), 5);
    directory.release_log(path());
    let again = directory.open_log(path(), page_cache()).unwrap();
    // A reader drops the first handle late.
    drop(first);
    directory.close().unwrap();
    drop((directory, again));
    disk.crash();
    let (_directory, log) = run(&disk, &page_cache(), 0);
    assert_eq!(log.doubt(), None);
    assert_eq!(log.ends().end_index, LogIndex::new(5));
}

#[test]
fn after_a_failed_sync_no_later_one_lets_the_run_end_cleanly() {
    let disk = SimulatedDisk::new(1);
    let (directory, first) = run(&disk, &page_cache(), 5);
    // The failed log will be reported as damaged, so a second log shows how the run ended.
    let other = Path::new("partitions/topic/1");
    let sound = directory.open_log(other, page_cache()).unwrap();
    fill(&sound, 1);
    disk.fail_next_sync(".log");
    assert!(first.sync().is_err());
    directory.release_log(path());
    let again = directory.open_log(path(), page_cache()).unwrap();
    again.sync().unwrap();
    directory.close().unwrap();
    drop((directory, first, sound, again));
    disk.crash();
    let next = crate::harness::directory(disk.mount());
    let sound = next.open_log(other, page_cache()).unwrap();
    assert_eq!(sound.doubt(), Some(2));
}

#[test]
fn a_log_deleted_or_made_after_the_power_cut_is_not_in_doubt() {
    let disk = SimulatedDisk::new(1);
    let other = Path::new("partitions/topic/1");
    drop(run(&disk, &page_cache(), 5));
    disk.crash();
    let first = directory(disk.mount());
    let made = first.open_log(other, page_cache()).unwrap();
    assert_eq!(made.doubt(), None);
    first.remove_log(path()).unwrap();
    let again = first.open_log(path(), page_cache()).unwrap();
    assert_eq!(again.doubt(), None);
    drop((first, made, again));
    disk.kill();
    assert_eq!(doubt(&disk, &page_cache()), None);
}

#[test]
fn what_was_purged_before_its_sync_is_not_noted_as_synced() {
    for releases in [false, true] {
        let disk = SimulatedDisk::new(1);
        let (directory, log) = run(&disk, &page_cache(), 5);
        // The segment stays, for it is appended to; none of its last entries was synced.
        log.purge(id(1, 4), Offset::new(5)).unwrap();
        if releases {
            directory.release_log(path());
        } else {
            log.sync().unwrap();
            directory.record_ends();
        }
        drop((directory, log));
        disk.crash();
        let log = open(&disk, &page_cache()).expect("no entry that is missing was noted");
        assert_eq!(log.ends().end_index, LogIndex::new(5));
    }
}

#[test]
#[ignore = "long"]
fn wherever_the_power_goes_what_was_acknowledged_is_there_or_in_doubt() {
    for seed in crate::harness::seeds(300) {
        println!("STRAND_TEST_SEED={seed}");
        let disk = SimulatedDisk::new(seed);
        let acknowledged = Arc::new(AtomicU64::new(0));
        disk.write_fails_after(5 + seed % 90);
        let lived = || -> Option<()> {
            for life in 0..3 {
                let directory = crate::harness::try_directory(disk.mount())?;
                let log = directory.open_log(path(), page_cache()).ok()?;
                for _ in 0..5 {
                    let index = log.ends().end_index.get();
                    let batch = records(index, 1, 1, 100, 0);
                    let done = acknowledging(&acknowledged, index + 1);
                    log.append(LogIndex::new(index), vec![batch], done).ok()?;
                }
                if life == 1 {
                    directory.close().ok()?;
                }
            }
            Some(())
        };
        let _ = lived();
        disk.crash();
        let directory = directory(disk.mount());
        let log = directory.open_log(path(), page_cache()).unwrap();
        let there = log.ends().end_index.get();
        let promised = acknowledged.load(Ordering::SeqCst);
        assert!(
            there >= promised || log.doubt().is_some(),
            "{promised} were acknowledged, {there} are there"
        );
    }
}

#[test]
fn on_real_files_a_process_restart_loses_nothing() {
    let temporary = tempfile::tempdir().unwrap();
    let open = || {
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::new(temporary.path()));
        directory(disk)
    };
    let first = open();
    let log = first.open_log(path(), page_cache()).unwrap();
    log.append(LogIndex::ZERO, vec![records(0, 1, 1, 10, 0)], ignore())
        .unwrap();
    drop((first, log));
    let second = open();
    let log = second.open_log(path(), page_cache()).unwrap();
    // Without a cache id, a restart is indistinguishable from a power cut.
    assert_eq!(log.doubt().is_some(), !cfg!(target_os = "linux"));
}

#[test]
fn a_log_reset_while_purged_files_wait_for_their_deletion_opens_after_a_crash() {
    for is_cut in [false, true] {
        let disk = SimulatedDisk::new(1);
        let settings = LogSettings {
            segment_bytes: 1500,
            ..LogSettings::default()
        };
        let directory = directory(disk.mount());
        let log = directory.open_log(path(), settings.clone()).unwrap();
        fill(&log, 50);
        log.sync().unwrap();
        log.purge(id(1, 30), Offset::new(31)).unwrap();
        log.purge(id(1, 99), Offset::new(100)).unwrap();
        log.sync().unwrap();
        directory.record_ends();
        drop((directory, log));
        if is_cut {
            disk.crash();
        } else {
            disk.kill();
        }
        let log = open(&disk, &settings).expect("nothing of the old segments counts");
        assert_eq!(log.ends().end_index, LogIndex::new(100));
    }
}

#[test]
#[ignore = "long"]
fn a_full_segment_that_the_power_took_before_it_was_sealed_is_a_torn_tail_and_its_successors_go() {
    for seed in crate::harness::seeds(100) {
        println!("STRAND_TEST_SEED={seed}");
        let settings = LogSettings {
            segment_bytes: 1500,
            ..page_cache()
        };
        let disk = SimulatedDisk::new(seed);
        let (directory, log) = run(&disk, &settings, 5);
        log.sync().unwrap();
        directory.record_ends();
        // At least three unsynced segments.
        fill(&log, 50);
        let written = entries(&log);
        let bases = log.segment_bases().len();
        assert!(bases > 3, "{bases}");
        drop((directory, log));
        let is_cut = seed % 2 == 0;
        if is_cut {
            disk.crash();
        } else {
            disk.kill();
        }
        let log = open(&disk, &settings).expect("what was not synced may be gone");
        let found = entries(&log);
        assert!(found.len() >= 5 && written.starts_with(&found));
        assert!(is_cut || found == written, "a killed process loses nothing");
        // What recovery kept is durable from now on.
        drop(log);
        disk.crash();
        let log = open(&disk, &settings).unwrap();
        assert_eq!(entries(&log), found);
    }
}
