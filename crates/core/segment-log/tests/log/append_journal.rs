//! Logs with small writes share a sync without losing data.

mod damage;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use model::batch::Batch;
use model::{LogIndex, Offset};
use segment_log::disk::SimulatedDisk;
use segment_log::{AppendJournalSettings, Log, LogDirectory, LogSettings, OnDurable, OpenLogError};

use crate::harness::{
    Chance, acknowledging, directory, directory_writing, entries, records, seeds, small_segments,
};

/// One log, and what it must hold.
struct Subject {
    path: PathBuf,
    log: Option<Log>,
    entries: Vec<Batch>,
    acknowledged: Arc<AtomicU64>,
}

impl Subject {
    fn open(directory: &LogDirectory, number: usize, settings: &LogSettings) -> Self {
        let path = PathBuf::from(format!("partitions/topic/{number}"));
        let log = directory.open_log(&path, settings.clone()).unwrap();
        Self {
            entries: entries(&log),
            path,
            log: Some(log),
            acknowledged: Arc::default(),
        }
    }

    fn log(&self) -> &Log {
        self.log.as_ref().unwrap()
    }

    /// Appends a batch that differs from all others by its time.
    fn append(&mut self, time: u64) {
        let index = self.entries.len() as u64;
        let batch = records(index, 1, 1, 50, time as i64);
        let done = acknowledging(&self.acknowledged, index + 1);
        self.entries.push(batch.clone());
        self.log()
            .append(LogIndex::new(index), vec![batch], done)
            .unwrap();
    }

    fn truncate(&mut self, length: u64) {
        self.log()
            .truncate_after(LogIndex::new(length).previous())
            .unwrap();
        self.entries.truncate(length as usize);
        self.acknowledged.fetch_min(length, Ordering::SeqCst);
    }

    /// Checks that a reopened log has all acknowledged entries and no truncated ones.
    fn adopt(&mut self, again: Self) {
        let acknowledged = self.acknowledged.load(Ordering::SeqCst);
        let found = again.entries.len() as u64;
        assert!(found >= acknowledged, "{found} of {acknowledged} are there");
        assert!(self.entries.starts_with(&again.entries));
        *self = again;
    }
}

fn opened(directory: &LogDirectory, count: usize, settings: &LogSettings) -> Vec<Subject> {
    let open = |number| Subject::open(directory, number, settings);
    (0..count).map(open).collect()
}

/// Appends to each log and runs the flush work.
fn append_to_all(logs: &mut [Subject], directory: &LogDirectory, time: u64) {
    logs.iter_mut().for_each(|log| log.append(time));
    directory.run_flush();
}

/// Opens the logs again, and checks what each has kept.
fn adopt_all(logs: &mut [Subject], directory: &LogDirectory, settings: &LogSettings) {
    for (number, log) in logs.iter_mut().enumerate() {
        log.adopt(Subject::open(directory, number, settings));
    }
}

/// The journal's files in the data directory.
fn journal(disk: &SimulatedDisk) -> Vec<String> {
    let names = disk.mount().list(Path::new("")).unwrap();
    let names = names.into_iter().map(|entry| entry.name);
    names.filter(|name| name.starts_with("appends.")).collect()
}

#[test]
fn one_sync_makes_the_appends_of_many_logs_durable_and_a_clean_end_needs_no_journal() {
    for ends_cleanly in [false, true] {
        let disk = SimulatedDisk::new(1);
        let directory = directory(disk.mount());
        let mut logs = opened(&directory, 10, &LogSettings::default());
        for pass in 0..2 {
            append_to_all(&mut logs, &directory, pass);
        }
        for log in &logs {
            assert_eq!(log.acknowledged.load(Ordering::SeqCst), 2);
            let file = log.path.join(format!("{:020}.0.log", 0));
            let written = disk.bytes(&file);
            let synced = disk.durable_bytes(&file);
            assert_ne!(written, synced, "the file was synced, too");
        }
        assert_eq!(journal(&disk).len(), 1);
        if ends_cleanly {
            directory.close().unwrap();
            assert!(journal(&disk).is_empty());
        }
        disk.crash();
        let directory = crate::harness::directory(disk.mount());
        assert!(journal(&disk).is_empty());
        adopt_all(&mut logs, &directory, &LogSettings::default());
    }
}

#[test]
#[ignore = "long"]
fn whatever_happens_to_its_neighbours_a_log_keeps_what_it_acknowledged_and_nothing_that_was_cut() {
    const LOGS: usize = 4;
    for seed in seeds(200) {
        println!("STRAND_TEST_SEED={seed}");
        let disk = SimulatedDisk::new(seed);
        let mut chance = Chance(seed);
        let settings = small_segments();
        let journal = AppendJournalSettings {
            file_bytes: 3000,
            ..AppendJournalSettings::default()
        };
        let files_max = [LOGS, 2][seed as usize % 2];
        let start =
            || directory_writing(disk.mount(), journal, files_max).expect("the directory opens");
        let mut directory = start();
        let mut logs = opened(&directory, LOGS, &settings);
        for step in 0..150 {
            let number = chance.below(LOGS as u64) as usize;
            let log = &mut logs[number];
            match chance.below(30) {
                0..=14 => log.append(step),
                15..=20 => directory.run_flush(),
                21 => directory.record_ends(),
                22 => log.truncate(chance.below(log.entries.len() as u64 + 1)),
                23 => log.log().sync().unwrap(),
                24 => {
                    directory.release_log(&log.path);
                    log.adopt(Subject::open(&directory, number, &settings));
                }
                25 => {
                    directory.remove_log(&log.path).unwrap();
                    *log = Subject::open(&directory, number, &settings);
                    assert!(log.entries.is_empty());
                }
                26 => {
                    // Dropped without being released: its file is not synced.
                    directory.run_flush();
                    log.log = None;
                    log.adopt(Subject::open(&directory, number, &settings));
                }
                27 => {
                    if chance.below(2) == 0 {
                        directory.close().unwrap();
                    }
                    match chance.below(3) {
                        0 => disk.kill(),
                        _ => disk.crash(),
                    }
                    directory = start();
                    adopt_all(&mut logs, &directory, &settings);
                }
                _ => {}
            }
        }
    }
}

#[test]
fn where_the_journal_fails_or_finds_no_space_logs_sync_their_own_files() {
    for is_full in [false, true] {
        let disk = SimulatedDisk::new(1);
        let directory = directory(disk.mount());
        let mut logs = opened(&directory, 3, &LogSettings::default());
        for pass in 0..4 {
            match (pass, is_full) {
                (2, false) => disk.fail_next_sync(&journal(&disk)[0]),
                (2, true) => {
                    let used = crate::harness::used_bytes(&disk);
                    disk.set_capacity(used + (600 << 10));
                }
                _ => {}
            }
            append_to_all(&mut logs, &directory, pass);
            for log in &logs {
                assert_eq!(log.acknowledged.load(Ordering::SeqCst), pass + 1);
            }
        }
        // Truncated entries must not reappear, although the journal file accepts no more frames.
        logs[0].truncate(1);
        disk.set_capacity(1 << 40);
        disk.crash();
        let directory = crate::harness::directory(disk.mount());
        adopt_all(&mut logs, &directory, &LogSettings::default());
    }
}

#[test]
fn a_frame_whose_sync_failed_brings_nothing_back_and_the_journal_begins_again() {
    let disk = SimulatedDisk::new(1);
    let first = directory(disk.mount());
    let mut logs = opened(&first, 4, &LogSettings::default());
    append_to_all(&mut logs, &first, 0);
    append_to_all(&mut logs[..2], &first, 1);
    // This frame holds the other two logs' first records, and stays in the page cache.
    let failed = journal(&disk).remove(0);
    disk.fail_next_sync(&failed);
    append_to_all(&mut logs[2..], &first, 2);
    assert_eq!(logs[2].acknowledged.load(Ordering::SeqCst), 2);
    logs[2].truncate(1);
    logs[2].append(3);
    logs[2].log().sync().unwrap();
    first.record_ends();
    assert!(!journal(&disk).contains(&failed), "all files are synced");
    append_to_all(&mut logs, &first, 4);
    assert_eq!(journal(&disk).len(), 1);
    disk.kill();
    let again = directory(disk.mount());
    adopt_all(&mut logs, &again, &LogSettings::default());
}

#[test]
fn a_segment_that_cannot_be_written_back_costs_its_own_log_alone() {
    let disk = SimulatedDisk::new(1);
    let first = directory(disk.mount());
    let mut logs = opened(&first, 3, &LogSettings::default());
    for pass in 0..3 {
        append_to_all(&mut logs, &first, pass);
    }
    disk.crash();
    (0..10).for_each(|_| disk.fail_next_sync("topic/0/00000000000000000000.0.log"));
    let again = directory(disk.mount());
    for (number, log) in logs.iter_mut().enumerate().skip(1) {
        log.adopt(Subject::open(&again, number, &LogSettings::default()));
    }
    disk.crash();
    let again = directory(disk.mount());
    let opened = again.open_log(&logs[0].path, LogSettings::default());
    assert!(
        matches!(opened, Err(OpenLogError::Damaged { .. })),
        "what is missing was acknowledged"
    );
}

#[test]
fn what_a_version_without_the_journal_has_changed_since_is_not_undone() {
    let disk = SimulatedDisk::new(1);
    let first = directory(disk.mount());
    let mut logs = opened(&first, 3, &LogSettings::default());
    for pass in 0..3 {
        append_to_all(&mut logs, &first, pass);
    }
    disk.kill();
    // The earlier version does not see the journal, and leaves it.
    let name = journal(&disk).remove(0);
    let hidden = Path::new("hidden");
    disk.mount().rename(Path::new(&name), hidden).unwrap();
    let earlier = directory(disk.mount());
    let mut logs = opened(&earlier, 3, &LogSettings::default());
    for log in &mut logs {
        log.truncate(1);
        log.append(100);
        log.log().sync().unwrap();
    }
    earlier.close().unwrap();
    disk.mount().rename(hidden, Path::new(&name)).unwrap();
    disk.kill();
    let again = directory(disk.mount());
    assert!(journal(&disk).is_empty());
    adopt_all(&mut logs, &again, &LogSettings::default());
}

#[test]
fn one_failed_sync_at_the_start_loses_nothing_that_the_journal_holds() {
    for seed in seeds(10) {
        let disk = SimulatedDisk::new(seed);
        let first = directory(disk.mount());
        let mut logs = opened(&first, 3, &LogSettings::default());
        (0..3).for_each(|pass| append_to_all(&mut logs, &first, pass));
        disk.crash();
        disk.fail_next_sync(".log");
        let _second = directory(disk.mount());
        disk.crash();
        adopt_all(&mut logs, &directory(disk.mount()), &LogSettings::default());
    }
}

#[test]
fn a_journaled_log_can_be_repaired_though_ends_cannot_be_noted() {
    let disk = SimulatedDisk::new(1);
    let first = directory(disk.mount());
    let mut logs = opened(&first, 3, &LogSettings::default());
    (0..3).for_each(|pass| append_to_all(&mut logs, &first, pass));
    disk.fail_next_sync("noted-ends");
    first.release_log(&logs[0].path);
    let repair = first.open_for_repair(&logs[0].path, LogSettings::default(), &[]);
    assert!(repair.unwrap().is_whole());
}

#[test]
fn a_file_that_is_freed_before_its_last_frame_is_acknowledged_leaves_the_segments_synced() {
    let disk = SimulatedDisk::new(1);
    let first = directory(disk.mount());
    let mut logs = opened(&first, 3, &LogSettings::default());
    append_to_all(&mut logs, &first, 0);
    let directory = first.clone();
    let cleaned = logs[2].log().clone();
    let (sender, freeing) = mpsc::channel();
    // Runs after the sync of the frame, and before the first log is acknowledged.
    let free: OnDurable = Box::new(move |_| {
        let generation = cleaned.journal_generation();
        cleaned.has_deleted_below(Offset::ZERO, generation).unwrap();
        let thread = thread::spawn(move || directory.record_ends());
        sender.send(thread).unwrap();
        // Nothing shows when that thread begins to wait for this flush.
        thread::sleep(Duration::from_millis(200));
    });
    let batches = vec![records(1, 1, 1, 50, 1)];
    logs[1]
        .log()
        .append(LogIndex::new(1), batches, free)
        .unwrap();
    append_to_all(&mut logs[..1], &first, 1);
    freeing.recv().unwrap().join().unwrap();
    assert_eq!(journal(&disk), ["appends.1.1"]);
    assert_eq!(logs[0].acknowledged.load(Ordering::SeqCst), 2);
    let file = logs[0].path.join(format!("{:020}.0.log", 0));
    assert!(disk.bytes(&file) == disk.durable_bytes(&file), "not synced");
}

/// Three logs whose journal has one full file.
fn with_a_full_file(disk: &SimulatedDisk) -> (Arc<LogDirectory>, Vec<Subject>) {
    let settings = AppendJournalSettings {
        file_bytes: 400,
        ..AppendJournalSettings::default()
    };
    let directory = directory_writing(disk.mount(), settings, 3).unwrap();
    let mut logs = opened(&directory, 3, &LogSettings::default());
    (0..2).for_each(|pass| append_to_all(&mut logs, &directory, pass));
    (directory, logs)
}

#[test]
fn freeing_a_file_whose_first_frame_failed_leaves_its_successor() {
    for seed in seeds(10) {
        let disk = SimulatedDisk::new(seed);
        let (first, mut logs) = with_a_full_file(&disk);
        let full = journal(&disk).remove(0);
        disk.fail_next_sync(&format!("{}1", full.strip_suffix('0').unwrap()));
        append_to_all(&mut logs, &first, 2);
        logs[0].truncate(1);
        assert_eq!(journal(&disk).len(), 3, "the cut has begun a third file");
        first.record_ends();
        append_to_all(&mut logs[1..], &first, 3);
        disk.crash();
        adopt_all(&mut logs, &directory(disk.mount()), &LogSettings::default());
    }
}

#[test]
fn a_file_that_could_not_be_begun_is_no_damage_after_a_crash() {
    for call in 0..3 {
        let disk = SimulatedDisk::new(call);
        let (first, mut logs) = with_a_full_file(&disk);
        disk.lacks_handles(call..call + 1);
        append_to_all(&mut logs, &first, 2);
        disk.heal();
        // Each truncation adds a frame to the full file.
        logs[0].truncate(1);
        logs[1].truncate(1);
        append_to_all(&mut logs, &first, 3);
        append_to_all(&mut logs, &first, 4);
        first.record_ends();
        disk.crash();
        adopt_all(&mut logs, &directory(disk.mount()), &LogSettings::default());
    }
}
