//! The offline repair of a log without replicas: intact records keep their offsets, and a crash changes all or nothing.

use std::ops::Range;
use std::path::{Path, PathBuf};

use model::batch::Batch;
use model::{LogId, LogIndex, Offset, Term};
use segment_log::disk::SimulatedDisk;
use segment_log::salvage::{DirectoryRewrite, SalvageDirectory, SalvageError, UNFINISHED_FILE};

use crate::harness::{
    directory, entries, ignore, internal, open, overwrite, path, records, small_segments,
};

/// Entries of three terms in several segments, every fourth one internal, cleanly closed.
fn written(seed: u64) -> (SimulatedDisk, Vec<Batch>) {
    let disk = SimulatedDisk::new(seed);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    for index in 0..26 {
        let offset = log.ends().end_offset.get();
        let term = 1 + index / 9;
        let batch = match index % 4 {
            0 => internal(offset, term, b"command"),
            _ => records(offset, term, 2, 60, index as i64),
        };
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
        log.sync().unwrap();
    }
    let stored = entries(&log);
    directory.close().unwrap();
    disk.kill();
    (disk, stored)
}

fn segments(disk: &SimulatedDisk) -> Vec<(PathBuf, Vec<u8>)> {
    disk.files(path(), ".log").unwrap()
}

/// Repairs the log, or completes its repair. Returns the lost offsets that this run has found.
fn repair(
    disk: &SimulatedDisk,
    snapshot: Option<(LogId, Offset)>,
) -> Result<Vec<Range<Offset>>, SalvageError> {
    DirectoryRewrite::finish_interrupted(&*disk.mount())?;
    let directory = SalvageDirectory::open(disk.mount())?;
    let log = directory.survey(path(), snapshot, internal(0, 0, b"members"))?;
    let lost = log.losses().map(|lost| lost.offsets.clone()).collect();
    if !log.faults().is_empty() || !directory.faults().is_empty() {
        directory.rewrite(vec![log]).commit(b"report".to_vec())?;
    }
    Ok(lost)
}

/// Checks that the log opens, ends at its old offset, and has each old batch that is not in `lost`. Returns how many
/// batches it lacks.
fn check(disk: &SimulatedDisk, stored: &[Batch], lost: &[Range<Offset>]) -> usize {
    let log = open(disk, &small_segments()).unwrap();
    let with_records = |batch: &&Batch| batch.header().record_count() > 0;
    let is_kept = |batch: &&Batch| {
        !lost
            .iter()
            .any(|it| it.contains(&batch.header().base_offset()))
    };
    let found = entries(&log);
    let expected = stored.iter().filter(with_records).filter(is_kept);
    assert!(
        found.iter().filter(with_records).eq(expected.clone()),
        "{lost:?}"
    );
    assert_eq!(
        log.ends().end_offset,
        stored.last().unwrap().header().end_offset()
    );
    assert!(
        log.verify(LogIndex::ZERO..log.ends().end_index)
            .unwrap()
            .is_empty()
    );
    stored.iter().filter(with_records).count() - expected.count()
}

#[test]
fn an_intact_log_is_not_changed() {
    let (disk, _) = written(1);
    let before = disk.operations();
    assert_eq!(repair(&disk, None).unwrap(), []);
    assert_eq!(disk.operations(), before);
}

#[test]
#[ignore = "long"]
fn a_flipped_bit_costs_at_most_its_batch_and_the_old_file_is_kept() {
    let mut corrected = 0;
    for (file, bytes) in segments(&written(1).0) {
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        for byte in (0..used as u64).step_by(11) {
            let (disk, stored) = written(1);
            disk.flip_bit(&file, byte, (byte % 8) as u32).unwrap();
            let damaged = disk.bytes(&file);
            let lost = repair(&disk, None).unwrap();
            assert_eq!(disk.bytes(&Path::new("damaged/1").join(&file)), damaged);
            assert_eq!(check(&disk, &stored, &lost), lost.len(), "{file:?} {byte}");
            assert!(lost.len() <= 1, "{file:?} {byte}: {lost:?}");
            corrected += usize::from(lost.is_empty());
        }
    }
    assert!(corrected > 20, "{corrected}");
}

#[test]
fn any_file_cut_overwritten_or_removed_costs_only_its_own_entries() {
    for (file, bytes) in written(1).0.files(path(), "").unwrap() {
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64;
        for harm in 0..5 {
            let (disk, stored) = written(1);
            let cut = |length| {
                disk.mount()
                    .open(&file)
                    .unwrap()
                    .set_length(length)
                    .unwrap()
            };
            match harm {
                0 => disk.mount().remove_file(&file).unwrap(),
                1 => cut(0),
                2 => cut(used / 2),
                3 => overwrite(&disk, &file, used / 3, &vec![0; used as usize / 4]),
                _ => overwrite(&disk, &file, 0, &vec![0xee; used as usize / 4]),
            }
            let lost = repair(&disk, None).unwrap();
            let is_segment = file.extension().is_some_and(|it| it == "log");
            let most = [7, 7, 4, 3, 3][harm] * usize::from(is_segment);
            assert!(
                check(&disk, &stored, &lost) <= most,
                "{file:?} {harm}: {lost:?}"
            );
            disk.kill();
            assert_eq!(repair(&disk, None).unwrap(), [], "{file:?} {harm}");
        }
    }
}

#[test]
fn a_removed_directory_keeps_its_offsets() {
    let (disk, stored) = written(1);
    disk.mount().remove_directory(path()).unwrap();
    let lost = repair(&disk, None).unwrap();
    assert_eq!(check(&disk, &stored, &lost), 19);
}

#[test]
fn a_lost_start_file_follows_from_the_snapshot() {
    let (disk, stored) = written(1);
    let first = directory(disk.mount());
    let log = first.open_log(path(), small_segments()).unwrap();
    let second = log.segments().remove(1);
    let index = second.base_index.previous().unwrap();
    let term: Term = log.term_at(index).unwrap();
    let start = (LogId { term, index }, second.base_offset);
    log.purge(start.0, start.1).unwrap();
    first.close().unwrap();
    disk.mount().remove_file(&path().join("start")).unwrap();
    assert_eq!(repair(&disk, Some(start)).unwrap(), []);
    check(&disk, &stored[second.base_index.get() as usize..], &[]);
}

#[test]
fn entries_that_only_the_append_journal_holds_are_kept() {
    for seed in 0..10 {
        let (disk, mut stored) = written(seed);
        let second = directory(disk.mount());
        let logs =
            [path(), Path::new("other")].map(|it| second.open_log(it, small_segments()).unwrap());
        for time in 0..3 {
            for log in &logs {
                let batch = records(log.ends().end_offset.get(), 3, 1, 10, time);
                stored.extend((log.path() == path()).then(|| batch.clone()));
                log.append(log.ends().end_index, vec![batch], ignore())
                    .unwrap();
            }
            second.run_flush();
        }
        disk.crash();
        disk.mount().remove_file(&path().join("terms")).unwrap();
        assert_eq!(repair(&disk, None).unwrap(), []);
        disk.crash();
        check(&disk, &stored, &[]);
    }
}

#[test]
#[ignore = "long"]
fn a_repair_that_is_interrupted_anywhere_changes_nothing_or_is_completed_by_the_next() {
    let damaged = |seed| {
        let (disk, stored) = written(seed);
        let files = segments(&disk);
        overwrite(&disk, &files[0].0, 400, &[0xee; 100]);
        disk.mount().remove_file(&files[2].0).unwrap();
        disk.mount().sync_directory(path()).unwrap();
        (disk, stored)
    };
    let lost = repair(&damaged(0).0, None).unwrap();
    assert_eq!(lost.len(), 2);
    for step in 2.. {
        let (disk, stored) = damaged(step);
        let before = segments(&disk);
        disk.write_fails_after(step / 2);
        let is_done = repair(&disk, None).is_ok();
        match step % 2 {
            0 => disk.crash(),
            _ => disk.kill(),
        }
        let exists = |name: &str| disk.mount().exists(Path::new(name)).unwrap();
        let is_committed = exists(UNFINISHED_FILE) || exists("damaged/1/report.json");
        assert!(is_committed || segments(&disk) == before, "step {step}");
        repair(&disk, None).unwrap();
        // As a start does: the kill may have preceded the last sync.
        disk.mount().sync_directory(Path::new("")).unwrap();
        disk.crash();
        assert!(
            !exists(UNFINISHED_FILE) && !exists("damaged/2"),
            "step {step}"
        );
        let aside = disk.bytes(&Path::new("damaged/1").join(&before[0].0));
        assert_eq!(aside.as_ref(), Some(&before[0].1), "step {step}");
        check(&disk, &stored, &lost);
        if is_done {
            assert!(step > 40, "{step}");
            break;
        }
    }
}

#[test]
fn on_a_full_disk_nothing_changes() {
    let (disk, _) = written(1);
    overwrite(&disk, &segments(&disk)[1].0, 400, &[0xee; 100]);
    let before = disk.files(path(), "").unwrap();
    disk.set_capacity(crate::harness::used_bytes(&disk) + 500);
    assert!(matches!(repair(&disk, None), Err(SalvageError::Io { .. })));
    assert!(disk.files(path(), "").unwrap() == before);
}
