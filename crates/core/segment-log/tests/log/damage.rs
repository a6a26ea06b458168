//! Corrupted bytes are damage below the recorded end and a torn tail above it.

use model::{LogIndex, Offset};
use segment_log::disk::SimulatedDisk;
use segment_log::{LogSettings, OpenLogError, ReadFromError, ReadLogError, TruncateError};

use crate::harness::{
    directory, entries, fill, first_file, ignore, open, path, records, small_segments,
};

struct ThreeEntries {
    disk: SimulatedDisk,
    /// The end position of the first two entries.
    two: u64,
    /// The end position of all three.
    three: u64,
}

/// A log with two durable entries, recorded or not, and one unsynced entry.
fn written(is_noted: bool) -> ThreeEntries {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    fill(&log, 2);
    log.sync().unwrap();
    if is_noted {
        directory.record_ends();
    }
    let two = log.segments()[0].bytes;
    fill(&log, 3);
    log.sync().unwrap();
    let three = log.segments()[0].bytes;
    ThreeEntries {
        disk: disk.clone(),
        two,
        three,
    }
}

#[test]
#[ignore = "long"]
fn the_last_batch_cut_at_every_byte_is_cut_off_and_the_log_continues() {
    let ThreeEntries { two, three, .. } = written(true);
    for cut in two..three {
        let disk = written(true).disk;
        disk.kill();
        let file = disk.mount().open(&first_file()).unwrap();
        file.set_length(cut).unwrap();
        file.sync().unwrap();
        let log = open(&disk, &LogSettings::default()).unwrap();
        assert_eq!(log.ends().end_index, LogIndex::new(2), "cut at {cut}");
        fill(&log, 4);
        log.sync().unwrap();
        drop(log);
        disk.crash();
        let log = open(&disk, &LogSettings::default()).unwrap();
        assert_eq!(entries(&log).len(), 4, "cut at {cut}");
    }
}

#[test]
#[ignore = "long"]
fn a_flipped_bit_above_the_noted_end_cuts_the_tail() {
    let ThreeEntries { two, three, .. } = written(true);
    for byte in two..three {
        let disk = written(true).disk;
        disk.kill();
        disk.flip_bit(&first_file(), byte, (byte % 8) as u32)
            .unwrap();
        let log = open(&disk, &LogSettings::default()).unwrap();
        assert_eq!(log.ends().end_index, LogIndex::new(2), "byte {byte}");
    }
}

#[test]
#[ignore = "long"]
fn a_flipped_bit_below_the_noted_end_is_damage_with_file_and_byte() {
    let two = written(true).two;
    for byte in 0..two {
        let disk = written(true).disk;
        disk.kill();
        disk.flip_bit(&first_file(), byte, (byte % 8) as u32)
            .unwrap();
        let before = disk.durable_bytes(&first_file());
        match open(&disk, &LogSettings::default()) {
            Err(OpenLogError::Damaged {
                file,
                byte: at,
                recorded_end,
                ..
            }) => {
                assert_eq!(file, first_file());
                assert_eq!(at, byte / (two / 2) * (two / 2), "byte {byte}");
                assert_eq!(recorded_end, LogIndex::new(2));
            }
            other => panic!("byte {byte}: {:?}", other.map(|log| log.ends())),
        }
        assert_eq!(
            disk.durable_bytes(&first_file()),
            before,
            "nothing was changed"
        );
    }
}

#[test]
fn zeros_below_the_noted_end_are_damage_and_never_truncated() {
    let ThreeEntries { disk, two, .. } = written(true);
    disk.kill();
    disk.mount()
        .open(&first_file())
        .unwrap()
        .set_length(two / 2)
        .unwrap();
    match open(&disk, &LogSettings::default()).map(|log| log.ends()) {
        Err(OpenLogError::Damaged {
            byte,
            first_missing,
            ..
        }) => {
            assert_eq!(byte, two / 2);
            assert_eq!(first_missing, LogIndex::new(1));
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_missing_file_below_the_noted_end_is_damage() {
    let disk = written(true).disk;
    disk.kill();
    disk.mount().remove_file(&first_file()).unwrap();
    assert!(matches!(
        open(&disk, &LogSettings::default()),
        Err(OpenLogError::Damaged { .. })
    ));
}

#[test]
fn without_a_note_even_the_first_batch_is_a_torn_tail() {
    let disk = written(false).disk;
    disk.kill();
    disk.flip_bit(&first_file(), 70, 0).unwrap();
    let log = open(&disk, &LogSettings::default()).unwrap();
    assert_eq!(log.ends().end_index, LogIndex::ZERO);
}

/// Four sealed segments and an active one, all durable.
fn sealed() -> SimulatedDisk {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 30);
    log.sync().unwrap();
    assert!(log.segments().len() > 3);
    directory.record_ends();
    disk.kill();
    disk
}

#[test]
fn a_flipped_bit_in_a_sealed_segment_is_met_by_every_kind_of_read_and_by_the_scrub() {
    for byte in [100, 130, 160] {
        let disk = sealed();
        disk.flip_bit(&first_file(), byte, 3).unwrap();
        let log = open(&disk, &small_segments()).unwrap();
        let end = log.ends().end_offset;
        let fetched = log.read_from(Offset::ZERO, end, 10_000);
        assert!(matches!(
            fetched,
            Err(ReadFromError::Stored(ReadLogError::Damaged { .. }))
        ));
        let read = log.read_entries(LogIndex::ZERO..LogIndex::new(9), 10_000);
        assert!(matches!(read, Err(ReadLogError::Damaged { .. })));
        let found = log.verify(LogIndex::ZERO..log.ends().end_index).unwrap();
        assert_eq!(found.len(), 1);
        assert_eq!((&found[0].file, found[0].byte), (&first_file(), 0));
        assert!(log.segments()[0].damaged && !log.segments()[1].damaged);
    }
}

#[test]
#[ignore = "long"]
fn an_index_that_is_missing_or_flipped_anywhere_is_rebuilt() {
    let index = first_file().with_extension("index");
    // It is stored again, without the times of the appends.
    let entries_of = |disk: &SimulatedDisk| Some(disk.bytes(&index)?.split_off(79));
    let stored = entries_of(&sealed());
    assert!(stored.as_ref().is_some_and(|it| !it.is_empty()));
    let whole = entries(&open(&sealed(), &small_segments()).unwrap());
    for byte in 0..120 {
        let disk = sealed();
        disk.flip_bit(&index, byte, 5).unwrap();
        let log = open(&disk, &small_segments()).unwrap();
        assert_eq!(entries(&log), whole, "byte {byte}");
        assert_eq!(entries_of(&disk), stored, "byte {byte}");
    }
    for (free, expected) in [(1 << 30, stored), (1 << 20, None)] {
        let disk = sealed();
        disk.mount().remove_file(&index).unwrap();
        disk.leave_free(free);
        assert_eq!(entries(&open(&disk, &small_segments()).unwrap()), whole);
        assert_eq!(entries_of(&disk), expected, "{free} bytes are free");
    }
}

#[test]
fn the_index_of_a_segment_that_lacks_its_last_batches_is_kept() {
    let disk = sealed();
    let index = first_file().with_extension("index");
    let stored = disk.bytes(&index);
    let file = disk.mount().open(&first_file()).unwrap();
    file.set_length(0).unwrap();
    let opened = open(&disk, &small_segments());
    assert!(matches!(opened, Err(OpenLogError::Damaged { .. })));
    assert_eq!(disk.bytes(&index), stored);
}

#[test]
fn a_batch_whose_term_is_not_the_tables_is_damage() {
    let disk = written(true).disk;
    disk.kill();
    // The last byte of the first batch's leader epoch, which its CRC does not cover.
    disk.flip_bit(&first_file(), 15, 2).unwrap();
    match open(&disk, &LogSettings::default()).map(|log| log.ends()) {
        Err(OpenLogError::Damaged { reason, .. }) => assert!(reason.contains("term"), "{reason}"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn entries_that_do_not_adjoin_are_refused_and_nothing_is_kept() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    fill(&log, 2);
    let wrong = [
        (2, records(5, 1, 1, 1, 0)),
        (3, records(2, 1, 1, 1, 0)),
        (2, records(2, 0, 1, 1, 0)),
    ];
    for (index, batch) in wrong {
        assert!(
            log.append(LogIndex::new(index), vec![batch], ignore())
                .is_err()
        );
        assert_eq!(log.ends().end_index, LogIndex::new(2));
    }
}

#[test]
fn damage_found_by_a_truncation_is_marked_for_repair() {
    for is_refused in [false, true] {
        let disk = SimulatedDisk::new(1);
        let log = open(&disk, &LogSettings::default()).unwrap();
        fill(&log, 10);
        log.sync().unwrap();
        match is_refused {
            false => disk.flip_bit(&first_file(), log.segments()[0].bytes / 10 + 8, 3),
            true => disk.fail_reads(&first_file(), 0..100),
        }
        .unwrap();
        let cut = log.truncate_after(Some(LogIndex::new(7)));
        assert!(matches!(cut, Err(TruncateError::Read(_))), "{cut:?}");
        assert_eq!(log.damaged_files(), [first_file()]);
    }
}
