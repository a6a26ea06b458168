//! Damage in purged entries that are still in the file never loses later entries, wherever the recorded end is.

use model::batch::Batch;
use model::{LogIndex, Offset};
use segment_log::disk::SimulatedDisk;
use segment_log::{Log, LogSettings, OpenLogError};

use crate::harness::{
    directory, entries, fill, first_file, id, ignore, internal, open, path, records,
};

const PURGED: u64 = 8;

/// A closed log of one segment, whose first entries are purged.
struct Purged {
    disk: SimulatedDisk,
    kept: Vec<Batch>,
    /// Where each purged entry begins, and where the first one that is kept does.
    positions: Vec<u64>,
}

impl Purged {
    /// The entries that `append` adds are durable, and recorded up to `noted`.
    fn new(noted: u64, end: u64, append: impl Fn(&Log, u64)) -> Self {
        let disk = SimulatedDisk::new(1);
        let directory = directory(disk.mount());
        let log = directory.open_log(path(), LogSettings::default()).unwrap();
        let mut positions = vec![0];
        let mut offset_after = Offset::ZERO;
        for index in 0..end {
            append(&log, index);
            log.sync().unwrap();
            if index + 1 == noted {
                directory.record_ends();
            }
            if index < PURGED {
                positions.push(log.segments()[0].bytes);
                offset_after = log.ends().end_offset;
            }
        }
        log.purge(id(1, PURGED - 1), offset_after).unwrap();
        let kept = entries(&log);
        assert_eq!(kept.len() as u64, end - PURGED);
        drop((log, directory));
        disk.kill();
        Self {
            disk,
            kept,
            positions,
        }
    }

    fn open(&self) -> Result<Log, OpenLogError> {
        open(&self.disk, &LogSettings::default())
    }

    /// Opens the log and appends to it.
    fn check(&self, what: &str) {
        let log = self.open().unwrap_or_else(|e| panic!("{what}: {e}"));
        assert_eq!(entries(&log), self.kept, "{what}");
        let ends = log.ends();
        assert_eq!(ends.first_index.get(), PURGED, "{what}");
        let next = internal(ends.end_offset.get(), 1, b"");
        log.append(ends.end_index, vec![next], ignore()).unwrap();
        log.sync().unwrap();
    }
}

fn one_record(log: &Log, index: u64) {
    fill(log, index + 1);
}

#[test]
#[ignore = "long"]
fn a_flipped_bit_in_a_purged_entry_costs_none_of_those_after_it() {
    let positions = Purged::new(12, 16, one_record).positions;
    let mut refused = 0;
    for byte in 0..positions[PURGED as usize] {
        // The recorded end is above or below the log start.
        let noted = if byte % 2 == 0 { 12 } else { PURGED - 1 };
        let log = Purged::new(noted, 16, one_record);
        log.disk
            .flip_bit(&first_file(), byte, (byte % 8) as u32)
            .unwrap();
        let before = log.disk.durable_bytes(&first_file());
        let noted_at = positions.get(noted as usize);
        let is_above_noted = noted_at.is_some_and(|noted| byte >= *noted);
        match log.open() {
            Ok(_) if is_above_noted => {}
            Ok(_) => log.check(&format!("byte {byte}")),
            Err(OpenLogError::Damaged { .. }) => {
                // The entry after the last purged one can no longer be identified as the log's first.
                assert!(byte >= positions[PURGED as usize - 1], "byte {byte}");
                assert_eq!(log.disk.durable_bytes(&first_file()), before, "byte {byte}");
                refused += 1;
            }
            Err(error) => panic!("byte {byte}: {error}"),
        }
    }
    assert!(refused < 30, "{refused}");
}

/// Puts internal entries on both sides of the log start.
fn internal_around_the_start(log: &Log, index: u64) {
    let offset = log.ends().end_offset.get();
    let batch = match (PURGED - 1..=PURGED).contains(&index) {
        true => internal(offset, 1, b""),
        false => records(offset, 1, 1, 100, 0),
    };
    log.append(LogIndex::new(index), vec![batch], ignore())
        .unwrap();
}

#[test]
fn unidentifiable_entries_after_damage_are_neither_dropped_nor_guessed() {
    let log = Purged::new(PURGED, 16, internal_around_the_start);
    // Destroy its header, including the length.
    let at = log.positions[3];
    log.disk.misdirect(&first_file(), at, &[0xa5; 61]).unwrap();
    let before = log.disk.durable_bytes(&first_file());
    let refused = log.open().map(|log| log.ends());
    assert!(
        matches!(refused, Err(OpenLogError::Damaged { .. })),
        "{refused:?}"
    );
    assert_eq!(log.disk.durable_bytes(&first_file()), before);

    let directory = directory(log.disk.mount());
    let settings = LogSettings::default();
    let repair = directory.open_for_repair(path(), settings, &[first_file()]);
    let mut repair = repair.unwrap();
    assert!(repair.hides_tail() && !repair.is_whole());
    repair.require_up_to(LogIndex::new(16)).unwrap();
    while let Some(range) = repair.missing().first().cloned() {
        let from = (range.first.get() - PURGED) as usize;
        repair.fill(range.first, &log.kept[from..]).unwrap();
    }
    assert!(repair.is_whole());
    drop((repair, directory));
    log.disk.crash();
    log.check("repaired");
}
