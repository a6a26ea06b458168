//! Settled files: their bytes, reads, damage, and copies between logs.

use std::sync::Arc;

use model::batch::Batch;
use model::{LogIndex, Offset, Term, Timestamp};
use segment_log::disk::SimulatedDisk;
use segment_log::fuzzing::framed;
use segment_log::{
    Log, LogSettings, ReadFromError, SettleError, SettledCopy, SettledEnd, SettledFiles,
};

use crate::harness::{directory, ignore, open, path, records};

fn end(offset: u64) -> SettledEnd {
    SettledEnd {
        offset: Offset::new(offset),
        term: Term::new(1).unwrap(),
    }
}

fn reopen(disk: &SimulatedDisk, required: u64) -> (Log, Arc<SettledFiles>) {
    let log = open(disk, &LogSettings::default()).unwrap();
    let files = log.settled_or_empty().clone();
    files.require(end(required));
    (log, files)
}

/// Each file is its end, and the offsets of its records, which have `bytes` each and their offset as their time.
fn settled(
    disk: &SimulatedDisk,
    bytes: usize,
    layout: &[(u64, &[u64])],
) -> (Log, Arc<SettledFiles>) {
    let (log, files) = reopen(disk, 0);
    let mut writer = files.writer().unwrap();
    for (file_end, offsets) in layout {
        for offset in *offsets {
            writer.push(&records(*offset, 1, 1, bytes, *offset as i64), None);
        }
        writer
            .commit(end(*file_end), Timestamp::from_millis(77))
            .unwrap();
    }
    (log, files)
}

fn offsets(
    files: &SettledFiles,
    mut from: Offset,
    max_bytes: usize,
) -> Result<Vec<u64>, ReadFromError> {
    let mut found = Vec::new();
    while from < files.offsets().end {
        let read = files.read_from(from, Offset::new(u64::MAX), max_bytes)?;
        let batches = Vec::from_iter(read.batches.into_iter().flat_map(Batch::split_all));
        assert!(batches.len() == 1 || (1..=max_bytes).contains(&read.bytes));
        for header in batches.iter().map(Batch::header) {
            match header.is_marker() {
                true => assert_eq!(header.end_offset(), files.offsets().end),
                false => found.push(header.base_offset().get()),
            }
        }
        from = read.next_offset;
    }
    Ok(found)
}

fn all(files: &SettledFiles) -> Result<Vec<u64>, ReadFromError> {
    offsets(files, Offset::ZERO, 1 << 20)
}

fn copy_from(source: &SettledFiles, mut copy: SettledCopy) -> Result<(), SettleError> {
    while let Some(wanted) = copy.wanted() {
        copy = copy.store(source.read_part(wanted)?.unwrap())?;
    }
    Ok(())
}

#[test]
fn a_file_and_its_manifest_have_these_bytes() {
    let disk = SimulatedDisk::new(1);
    settled(&disk, 1, &[(4, &[3])]);
    let numbers = |all: &[u64]| Vec::from_iter(all.iter().flat_map(|it| it.to_be_bytes()));
    let batch = records(3, 1, 1, 1, 3).to_bytes();
    let footer = framed(
        *b"SLf1",
        &numbers(&[0, 1, 4, 69, 3, crc32fast::hash(&batch).into()]),
    );
    let file = disk.durable_bytes(&path().join("00000000000000000000.settled"));
    assert_eq!(file, Some([&batch[..], &footer, &[0, 0, 0, 60]].concat()));
    let manifest = numbers(&[
        0,
        0,
        4,
        1,
        133,
        crc32fast::hash(&footer).into(),
        3,
        77,
        u64::MAX,
    ]);
    assert_eq!(
        disk.durable_bytes(&path().join("settled")),
        Some(framed(*b"SLm1", &manifest))
    );
}

#[test]
fn a_read_from_any_offset_gives_the_later_records_and_reaches_the_end() {
    let layout: [(u64, &[u64]); 3] = [(12, &[1, 2, 4, 5, 6, 7, 9]), (15, &[]), (22, &[15, 18])];
    let (_log, files) = settled(&SimulatedDisk::new(1), 100_000, &layout);
    for from in 0..22 {
        let later = layout
            .iter()
            .flat_map(|it| it.1)
            .copied()
            .filter(|it| *it >= from);
        let later = Vec::from_iter(later);
        for max_bytes in [1, 250_000, 1 << 20] {
            assert_eq!(
                offsets(&files, Offset::new(from), max_bytes).unwrap(),
                later
            );
        }
        let seek = files
            .seek_timestamp(Timestamp::from_millis(from as i64), Offset::ZERO)
            .unwrap();
        assert!(
            seek.is_none() == later.is_empty() && seek.map(Offset::get) <= later.first().copied()
        );
    }
}

#[test]
#[ignore = "long"]
fn every_damaged_byte_is_found_and_a_copy_repairs_it() {
    let (_source_log, source) = settled(&SimulatedDisk::new(1), 1, &[(3, &[1]), (20, &[4, 7, 15])]);
    let layout: [(u64, &[u64]); 2] = [(6, &[1, 4]), (9, &[7])];
    let whole = SimulatedDisk::new(1);
    settled(&whole, 1, &layout);
    for (file, bytes) in whole.files(path(), "settled").unwrap() {
        for byte in 0..=bytes.len() as u64 {
            let disk = SimulatedDisk::new(1);
            settled(&disk, 1, &layout);
            // Past the last byte, the file is removed.
            disk.flip_bit(&file, byte, 0)
                .or_else(|_| disk.mount().remove_file(&file))
                .unwrap();
            let (_log, files) = reopen(&disk, 9);
            assert!(all(&files).is_err(), "{file:?} at {byte}");
            assert_eq!(files.damaged_file().as_ref(), Some(&file));
            copy_from(&source, files.replace_damaged().unwrap()).unwrap();
            assert_eq!(
                (all(&files).unwrap(), files.damaged_file()),
                (vec![1, 4, 7], None)
            );
            assert_eq!(disk.files(path(), ".settled").unwrap().len(), 2);
        }
    }
}

#[test]
fn a_copy_replaces_all_old_files_before_it_adds_one_wherever_the_power_is_cut() {
    let (_source_log, source) = settled(
        &SimulatedDisk::new(1),
        1,
        &[(12, &[2, 10]), (30, &[14, 25])],
    );
    for cut in 0.. {
        let disk = SimulatedDisk::new(cut);
        let (log, files) = settled(&disk, 1, &[(4, &[1, 2]), (8, &[5])]);
        disk.write_fails_after(cut);
        let is_complete = copy_from(&source, files.extend_to(end(20)).unwrap()).is_ok();
        disk.crash();
        drop(log);
        let (_log, files) = reopen(&disk, 8);
        let found = (files.offsets().end.get(), &all(&files).unwrap()[..]);
        assert!(
            matches!(
                found,
                (8, [1, 2, 5] | [2, 5] | [2]) | (12, [2, 10]) | (20, [2, 10, 14])
            ),
            "{found:?}"
        );
        match files.extend_to(end(20)) {
            Some(copy) if !is_complete => copy_from(&source, copy).unwrap(),
            _ => {}
        }
        assert_eq!(all(&files).unwrap(), [2, 10, 14]);
        if is_complete {
            break;
        }
    }
}

#[test]
fn a_replica_that_has_settled_less_is_no_source() {
    let (_source_log, source) = settled(&SimulatedDisk::new(1), 1, &[(12, &[1, 2])]);
    let (_log, files) = settled(&SimulatedDisk::new(1), 1, &[(4, &[2])]);
    let wanted = files.extend_to(end(20)).unwrap().wanted().unwrap();
    assert_eq!(source.read_part(wanted).unwrap(), None);
}

#[test]
fn the_writer_of_a_released_log_changes_nothing() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    directory.release_log(path());
    let mut writer = log.settled_or_empty().writer().unwrap();
    assert!(writer.commit(end(1), Timestamp::default()).is_err());
    assert_eq!(disk.files(path(), "settled").unwrap(), []);
}

#[test]
fn a_copied_batch_that_begins_below_the_log_start_shows_in_the_manifest() {
    let (_source_log, source) = reopen(&SimulatedDisk::new(1), 0);
    let mut writer = source.writer().unwrap();
    writer.push(&records(2, 1, 5, 1, 0), None);
    writer.commit(end(7), Timestamp::default()).unwrap();
    let (_log, files) = reopen(&SimulatedDisk::new(1), 0);
    files.writer().unwrap().trim(Offset::new(4)).unwrap();
    copy_from(&source, files.extend_to(end(7)).unwrap()).unwrap();
    assert_eq!(files.entries()[0].first_offset, Offset::new(2));
}

#[test]
fn space_is_kept_for_the_cleaner_only_while_it_has_such_a_segment() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &LogSettings::default()).unwrap();
    log.append(LogIndex::ZERO, vec![records(0, 1, 1, 4 << 20, 0)], ignore())
        .unwrap();
    log.roll().unwrap();
    disk.leave_free(16 << 20);
    for is_compacted in [true, false, true] {
        log.update_settings(LogSettings {
            is_compacted,
            ..LogSettings::default()
        });
        assert_eq!(log.reserve(2 << 20).is_err(), is_compacted);
    }
    log.purge(log.ends().last.unwrap(), Offset::new(1)).unwrap();
    assert!(log.reserve(2 << 20).is_ok());
}

#[test]
fn an_unfinished_file_has_little_that_is_not_synced() {
    let disk = SimulatedDisk::new(1);
    let (_log, files) = reopen(&disk, 0);
    let mut writer = files.writer().unwrap();
    for (offset, bytes) in (0..).zip([100_000, 200_000, 1_500_000, 10, 250_000]) {
        writer.push(&records(offset, 1, 1, bytes, 0), None);
        writer.flush().unwrap();
        disk.mount().sync_directory(path()).unwrap();
        let (file, written) = disk.files(path(), ".settled").unwrap().remove(0);
        let unsynced = written.len() - disk.durable_bytes(&file).unwrap().len();
        assert!(unsynced < 256 << 10, "{unsynced} of {}", written.len());
    }
}

#[test]
fn a_copy_is_synced_in_larger_steps_than_a_cleaning() {
    let (_log, source) = settled(&SimulatedDisk::new(1), 700_000, &[(3, &[0, 1, 2])]);
    let disk = SimulatedDisk::new(2);
    let (_log, files) = reopen(&disk, 0);
    let mut copy = files.extend_to(end(3)).unwrap();
    for synced in [0, 1 << 20] {
        let part = source.read_part(copy.wanted().unwrap()).unwrap();
        copy = copy.store(part.unwrap()).unwrap();
        disk.mount().sync_directory(path()).unwrap();
        let (file, _) = disk.files(path(), ".settled").unwrap().remove(0);
        assert_eq!(disk.durable_bytes(&file).unwrap().len(), synced);
    }
}
