//! Damage to the journal after a power cut: each log is whole, reported as damaged, or in doubt.

use std::path::{Path, PathBuf};

use segment_log::disk::{SimulatedDisk, remove_file_durably};
use segment_log::{AppendJournalSettings, LogSettings, OpenLogError};

use super::{Subject, adopt_all, append_to_all, journal, opened};
use crate::harness::{directory, directory_with, entries, overwrite, seeds};

const PASSES: u64 = 40;

#[derive(Clone, Copy, Debug)]
enum Harm {
    LastFrameBit,
    LastFrameGarbled,
    MiddleGarbled,
    MiddleUnreadable,
    TailZeroed,
    CutShort,
    Removed,
}

/// Three logs after `PASSES` journaled appends each. Their ends were last recorded `unrecorded` passes earlier.
fn written(disk: &SimulatedDisk, unrecorded: u64) -> Vec<Subject> {
    let first = directory(disk.mount());
    let mut logs = opened(&first, 3, &LogSettings::default());
    for pass in 0..PASSES {
        append_to_all(&mut logs, &first, pass);
        if pass + unrecorded < PASSES {
            first.record_ends();
        }
    }
    logs
}

fn harm(disk: &SimulatedDisk, harm: Harm) {
    let file = PathBuf::from(journal(disk).remove(0));
    let bytes = disk.bytes(&file).unwrap();
    let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64 + 1;
    match harm {
        Harm::LastFrameBit => disk.flip_bit(&file, used - 20, 2).unwrap(),
        Harm::LastFrameGarbled => overwrite(disk, &file, used - 20, b"garbage"),
        Harm::MiddleGarbled => overwrite(disk, &file, used / 2, &[0xee; 2000]),
        Harm::MiddleUnreadable => disk.fail_reads(&file, used / 2..used / 2 + 1).unwrap(),
        Harm::TailZeroed => overwrite(disk, &file, used - (16 << 10), &[0; 16 << 10]),
        Harm::CutShort => disk
            .mount()
            .open(&file)
            .unwrap()
            .set_length(used / 2)
            .unwrap(),
        Harm::Removed => remove_file_durably(&*disk.mount(), &file).unwrap(),
    }
}

fn first_segment(log: &Subject) -> PathBuf {
    log.path.join(format!("{:020}.0.log", 0))
}

/// A power cut that loses all unsynced writes of the first log, and none of the others'.
fn cut_power(disk: &SimulatedDisk, logs: &[Subject]) {
    let durable = disk.durable_bytes(&first_segment(&logs[0])).unwrap();
    for log in &logs[1..] {
        let file = disk.mount().open(&first_segment(log)).unwrap();
        file.sync().unwrap();
    }
    disk.crash();
    overwrite(disk, &first_segment(&logs[0]), 0, &durable);
}

#[test]
fn a_log_that_needed_lost_frames_is_damaged_and_the_others_are_whole() {
    for (how, is_covered) in [
        (Harm::LastFrameGarbled, false),
        (Harm::MiddleGarbled, true),
        (Harm::MiddleUnreadable, true),
        (Harm::TailZeroed, false),
        (Harm::CutShort, false),
        (Harm::Removed, false),
    ] {
        let disk = SimulatedDisk::new(1);
        let logs = written(&disk, 0);
        cut_power(&disk, &logs);
        harm(&disk, how);
        let again = directory(disk.mount());
        let opened = again.open_log(&logs[0].path, LogSettings::default());
        assert!(
            matches!(opened, Err(OpenLogError::Damaged { .. })),
            "{how:?}"
        );
        for log in &logs[1..] {
            let whole = again.open_log(&log.path, LogSettings::default()).unwrap();
            assert!(entries(&whole) == log.entries, "{how:?}");
            assert_eq!(whole.doubt().is_none(), is_covered, "{how:?}");
        }
    }
}

#[test]
fn a_flipped_bit_in_the_last_frame_loses_nothing_though_its_ends_were_not_recorded() {
    let disk = SimulatedDisk::new(1);
    let mut logs = written(&disk, 2);
    cut_power(&disk, &logs);
    harm(&disk, Harm::LastFrameBit);
    adopt_all(&mut logs, &directory(disk.mount()), &LogSettings::default());
    assert!(logs.iter().all(|log| log.log().doubt().is_none()));
}

#[test]
#[ignore = "long"]
fn damage_above_the_recorded_ends_puts_every_log_in_doubt_through_any_crash_of_the_start() {
    for how in [Harm::LastFrameGarbled, Harm::Removed] {
        for crash_at in 1.. {
            let disk = SimulatedDisk::new(crash_at);
            let logs = written(&disk, 2);
            logs.iter()
                .for_each(|log| assert!(log.log().doubt().is_none()));
            for log in &logs {
                let file = disk.mount().open(&first_segment(log)).unwrap();
                file.sync().unwrap();
            }
            disk.crash();
            harm(&disk, how);
            disk.write_fails_after(crash_at);
            let has_started = crate::harness::try_directory(disk.mount()).is_some();
            disk.crash();
            let again = directory(disk.mount());
            for log in &logs {
                let log = again.open_log(&log.path, LogSettings::default()).unwrap();
                assert!(log.doubt().is_some(), "{how:?}, crash at {crash_at}");
            }
            if has_started {
                break;
            }
        }
    }
}

#[test]
fn after_a_kill_the_segments_have_everything_and_no_log_is_in_doubt() {
    for how in [Harm::MiddleGarbled, Harm::TailZeroed, Harm::Removed] {
        let disk = SimulatedDisk::new(1);
        let mut logs = written(&disk, 2);
        disk.kill();
        harm(&disk, how);
        adopt_all(&mut logs, &directory(disk.mount()), &LogSettings::default());
        assert!(logs.iter().all(|log| log.log().doubt().is_none()));
    }
}

#[test]
fn a_lost_invalidation_does_not_bring_truncated_entries_back_over_their_successors() {
    let disk = SimulatedDisk::new(1);
    let mut logs = written(&disk, 0);
    logs[0].truncate(5);
    logs[0].append(1000);
    logs[0].log().sync().unwrap();
    disk.crash();
    let file = PathBuf::from(journal(&disk).remove(0));
    let bytes = disk.bytes(&file).unwrap();
    let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64;
    overwrite(&disk, &file, used - 10, b"garbage");
    let again = directory(disk.mount());
    let log = again.open_log(&logs[0].path, LogSettings::default());
    assert!(entries(&log.unwrap()).starts_with(&logs[0].entries));
}

#[test]
#[ignore = "long"]
fn a_power_cut_alone_is_never_taken_for_damage_to_the_journal() {
    let small = AppendJournalSettings {
        file_bytes: 1200,
        ..AppendJournalSettings::default()
    };
    for seed in seeds(150) {
        println!("STRAND_TEST_SEED={seed}");
        let disk = SimulatedDisk::new(seed);
        let first = directory_with(disk.mount(), small).unwrap();
        let mut logs = opened(&first, 3, &LogSettings::default());
        append_to_all(&mut logs, &first, 0);
        disk.write_fails_after(seed % 150 + 1);
        for pass in 1..12 {
            if logs.iter().any(|log| log.log().failed().is_some()) {
                break;
            }
            append_to_all(&mut logs, &first, pass);
            first.record_ends();
        }
        let _ = first.close();
        disk.crash();
        adopt_all(&mut logs, &directory(disk.mount()), &LogSettings::default());
        assert!(logs.iter().all(|log| log.log().doubt().is_none()));
        assert!(!disk.mount().exists(Path::new("appends.1.0")).unwrap());
    }
}
