//! After any kind of damage, copying the missing entries restores the original bytes.

mod random;

use std::collections::BTreeMap;
use std::path::PathBuf;

use model::batch::Batch;
use model::{LogId, LogIndex, Offset};
use segment_log::disk::{Disk, SimulatedDisk, durable};
use segment_log::{FillError, Log, LogRepair, LogSettings, OpenLogError, TermStart};

use random::{damage, random};

use crate::harness::{
    Chance, directory, entries, fill, id, ignore, internal, open, overwrite, path, records, seeds,
    small_segments, try_directory,
};

/// A log as it was before it was damaged.
struct Original {
    disk: SimulatedDisk,
    settings: LogSettings,
    first: u64,
    purged: Option<(LogId, Offset)>,
    terms: Vec<TermStart>,
    entries: Vec<Batch>,
    files: BTreeMap<String, Vec<u8>>,
    /// Entries below this must be durable.
    noted: u64,
}

impl Original {
    /// Captures the log's content, all durable and recorded up to `noted`.
    fn of(disk: SimulatedDisk, log: &Log, noted: u64) -> Self {
        let ends = log.ends();
        let files = log_files(&*disk.mount());
        Self {
            settings: log.settings(),
            first: ends.first_index.get(),
            purged: ends.purged.map(|purged| (purged, ends.first_offset)),
            terms: log.terms(),
            entries: entries(log),
            files,
            noted,
            disk,
        }
    }

    fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    fn copies(&self, from: LogIndex, count: usize) -> Vec<Batch> {
        let skipped = (from.get() - self.first) as usize;
        let rest = self.entries.iter().skip(skipped);
        rest.take(count).cloned().collect()
    }

    /// Checks that every served entry matches the original.
    fn check_served(&self, repair: &mut LogRepair, chance: &mut Chance) {
        let from = LogIndex::new(self.first + chance.below(self.entries.len() as u64));
        let read = repair
            .read_entries(from..LogIndex::new(self.end()), 900)
            .unwrap();
        for (at, (index, batch)) in read.iter().enumerate() {
            assert_eq!(index.get(), from.get() + at as u64);
            assert_eq!(Some(batch), self.copies(*index, 1).first(), "entry {index}");
        }
    }

    /// One step of the repair; false once nothing is missing.
    fn step(&self, repair: &mut LogRepair, chance: &mut Chance) -> Result<bool, String> {
        if repair.lost_start().is_some() {
            let (purged, offset) = self.purged.expect("only a purged log has a start file");
            return done(repair.start_after(purged, offset));
        }
        if repair.lost_terms().is_some() {
            return done(repair.adopt_terms(&self.terms));
        }
        let missing = repair.missing();
        if missing.is_empty() && repair.hides_tail() {
            return done(repair.require_up_to(LogIndex::new(self.end())));
        }
        if missing.is_empty() {
            assert!(repair.is_whole());
            return Ok(false);
        }
        let range = &missing[chance.below(missing.len() as u64) as usize];
        assert!(range.first < range.end, "{range:?}");
        let copies = self.copies(range.first, 1 + chance.below(5) as usize);
        assert!(!copies.is_empty(), "{range:?}");
        match repair.fill(range.first, &copies) {
            // A gap after another of unknown size.
            Err(FillError::NotMissing { .. }) => {
                let range = &missing[0];
                done(repair.fill(range.first, &self.copies(range.first, 3)))
            }
            outcome => done(outcome),
        }
    }

    /// Scrubs and repairs the log until nothing is found, through power cuts where `crashes`, and checks that it is the
    /// same as before.
    fn repair(&self, chance: &mut Chance, crashes: bool) {
        let mut suspects = self.scrub();
        for attempt in 0.. {
            assert!(attempt < 200, "it does not end");
            if crashes && chance.below(2) == 0 {
                self.disk.write_fails_after(1 + chance.below(40));
            }
            let is_whole = self.try_repair(&suspects, chance);
            self.disk.crash();
            suspects = self.scrub();
            if is_whole && suspects.is_empty() {
                break;
            }
        }
        self.check_repaired();
    }

    fn try_repair(&self, suspects: &[PathBuf], chance: &mut Chance) -> bool {
        let Some(directory) = try_directory(self.disk.mount()) else {
            return false;
        };
        let opened = directory.open_for_repair(path(), self.settings.clone(), suspects);
        let mut repair = match opened {
            Ok(repair) => repair,
            Err(error) => {
                println!("{error}");
                return false;
            }
        };
        for steps in 0.. {
            assert!(steps < 2_000, "no progress: {:?}", repair.missing());
            self.check_alive_and_served(&mut repair, chance);
            match self.step(&mut repair, chance) {
                Ok(true) => {}
                Ok(false) => return true,
                Err(error) => {
                    println!("{error}");
                    return false;
                }
            }
        }
        false
    }

    fn check_alive_and_served(&self, repair: &mut LogRepair, chance: &mut Chance) {
        let is_alive = self.disk.mount().exists(path()).is_ok();
        if is_alive && repair.lost_start().is_none() && repair.lost_terms().is_none() {
            self.check_served(repair, chance);
        }
    }

    /// Reads everything and returns the damaged files.
    fn scrub(&self) -> Vec<PathBuf> {
        let directory = directory(self.disk.mount());
        let log = match directory.open_log(path(), self.settings.clone()) {
            Ok(log) => log,
            Err(OpenLogError::Damaged { file, .. }) => return vec![file],
            // A sector that cannot be read.
            Err(_) => return vec![path().to_owned()],
        };
        let ends = log.ends();
        assert!(
            ends.end_index.get() >= self.noted,
            "cut below the noted end"
        );
        let mut met = Vec::new();
        let mut at = ends.first_index;
        while at < ends.end_index {
            let read = log.read_entries(at..ends.end_index, 700);
            for (index, batch) in read.unwrap_or_default() {
                assert_eq!(Some(&batch), self.copies(index, 1).first(), "entry {index}");
            }
            at = at.next();
        }
        for base in log.segment_bases() {
            match log.verify(base..base.next()) {
                Ok(found) => met.extend(found.into_iter().map(|damage| damage.file)),
                // A sector that cannot be read.
                Err(_) => met.push(file_at(&self.files, base)),
            }
        }
        met
    }

    fn check_repaired(&self) {
        let directory = directory(self.disk.mount());
        let log = directory.open_log(path(), self.settings.clone()).unwrap();
        let ends = log.ends();
        assert_eq!(log.verify(LogIndex::ZERO..ends.end_index).unwrap(), []);
        let kept = ends.end_index.get() - self.first;
        assert_eq!(ends.first_index.get(), self.first);
        assert!(
            ends.end_index.get() >= self.noted,
            "{ends:?}, noted {}",
            self.noted
        );
        assert_eq!(entries(&log), self.entries[..kept as usize]);
        for (index, batch) in (self.first..).zip(&self.entries[..kept as usize]) {
            assert_eq!(log.term_at(LogIndex::new(index)), batch.header().term());
        }
        if let Some((purged, offset)) = self.purged {
            assert_eq!((ends.purged, ends.first_offset), (Some(purged), offset));
        }
        // The log accepts appends again.
        let next = internal(ends.end_offset.get(), 1_000, b"");
        log.append(ends.end_index, vec![next], ignore()).unwrap();
        log.sync().unwrap();
    }
}

fn done<T, E: ToString>(outcome: Result<T, E>) -> Result<bool, String> {
    outcome.map(|_| true).map_err(|error| error.to_string())
}

fn bytes_of(disk: &dyn Disk, name: &str) -> Vec<u8> {
    let file = path().join(name);
    durable::read_small_file(disk, &file, 1 << 24)
        .unwrap()
        .unwrap()
}

fn log_files(disk: &dyn Disk) -> BTreeMap<String, Vec<u8>> {
    let listed = disk.list(path()).unwrap().into_iter();
    let names = listed
        .map(|entry| entry.name)
        .filter(|name| name.ends_with(".log"));
    names
        .map(|name| (name.clone(), bytes_of(disk, &name)))
        .collect()
}

fn file_at(files: &BTreeMap<String, Vec<u8>>, base: LogIndex) -> PathBuf {
    let ending = format!(".{base}.log");
    let name = files.keys().find(|name| name.ends_with(&ending)).unwrap();
    path().join(name)
}

#[test]
#[ignore = "long"]
fn random_damage_is_found_never_served_and_repaired_to_the_same_bytes() {
    let mut corruptions = 0;
    for seed in seeds(80) {
        println!("STRAND_TEST_SEED={seed}");
        let mut chance = Chance(seed);
        let original = random(seed, &mut chance);
        for _ in 0..=chance.below(4) {
            println!("{}", damage(&original, &mut chance));
            corruptions += 1;
        }
        let crashes = chance.below(2) == 0;
        original.repair(&mut chance, crashes);
    }
    println!("{corruptions} corruptions: all found or harmless, none served, all repaired");
}

#[test]
#[ignore = "long"]
fn every_flipped_bit_of_a_noted_log_is_repaired_to_the_same_files() {
    let mut chance = Chance(7);
    let length = sealed().files.values().map(Vec::len).sum::<usize>();
    for byte in (0..length).step_by(61) {
        let original = sealed();
        let mut at = byte;
        let mut files = original.files.iter();
        let name = files.find(|(_, bytes)| {
            let is_here = at < bytes.len();
            at = if is_here { at } else { at - bytes.len() };
            is_here
        });
        let file = path().join(name.unwrap().0);
        original
            .disk
            .flip_bit(&file, at as u64, byte as u32 % 8)
            .unwrap();
        original.repair(&mut chance, false);
        original.check_files();
    }
}

#[test]
fn a_small_file_in_a_bad_sector_is_mended_like_one_with_a_wrong_checksum() {
    for kind in ["start", "terms", ".index"] {
        let disk = SimulatedDisk::new(1);
        let directory = directory(disk.mount());
        let log = directory.open_log(path(), small_segments()).unwrap();
        fill(&log, 30);
        log.sync().unwrap();
        log.purge(id(1, 3), Offset::new(4)).unwrap();
        directory.record_ends();
        let original = Original::of(disk.clone(), &log, 30);
        drop((log, directory));
        original.disk.crash();
        let disk = &original.disk;
        let listed = disk.mount().list(path()).unwrap().into_iter();
        let of_kind = listed.filter(|entry| entry.name.ends_with(kind));
        let found = of_kind.map(|entry| {
            disk.fail_reads(&path().join(entry.name), 0..entry.length)
                .unwrap()
        });
        assert!(found.count() > 0, "{kind}");
        original.repair(&mut Chance(3), false);
    }
}

#[test]
fn a_bad_sector_in_a_last_segment_with_an_index_is_named_for_the_repair() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 30);
    log.sync().unwrap();
    log.roll().unwrap();
    directory.record_ends();
    let original = Original::of(disk.clone(), &log, 30);
    let last = file_at(&original.files, *log.segment_bases().last().unwrap());
    drop((log, directory));
    let disk = &original.disk;
    disk.crash();
    disk.fail_reads(&last, 0..100).unwrap();
    let unread = open(disk, &small_segments()).map(drop).unwrap_err();
    assert!(
        matches!(&unread, OpenLogError::Damaged { file, .. } if *file == last),
        "{unread:?}"
    );
    disk.kill();
    original.repair(&mut Chance(3), false);
}

#[test]
fn a_missing_file_loses_no_later_file() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 15);
    log.sync().unwrap();
    directory.record_ends();
    // Durable and acknowledged, but not recorded yet.
    fill(&log, 30);
    log.sync().unwrap();
    let bases = log.segment_bases();
    let missing = *bases.iter().rfind(|base| base.get() < 15).unwrap();
    assert!(missing > LogIndex::ZERO && missing < bases[bases.len() - 2]);
    let original = Original::of(disk.clone(), &log, 30);
    drop((log, directory));
    original.disk.crash();
    let mounted = original.disk.mount();
    let file = file_at(&original.files, missing);
    mounted.remove_file(&file).unwrap();
    mounted.sync_directory(path()).unwrap();
    drop(mounted);
    original.repair(&mut Chance(3), false);
}

#[test]
fn durable_entries_after_the_recorded_end_are_kept_where_damage_lies_before_them() {
    let original = ten(2);
    // A misdirected write hides the index at which the valid rest begins.
    let file = file_at(&original.files, LogIndex::ZERO);
    let bytes: usize = original.entries[..2].iter().map(Batch::total_bytes).sum();
    overwrite(&original.disk, &file, 0, &vec![0; bytes]);
    original.repair(&mut Chance(3), false);
    original.check_files();
}

#[test]
fn durable_entries_after_the_recorded_end_that_are_unreadable_are_not_dropped() {
    let original = ten(2);
    let file = file_at(&original.files, LogIndex::ZERO);
    let sound: usize = original.entries[..4].iter().map(Batch::total_bytes).sum();
    let all: usize = original.entries.iter().map(Batch::total_bytes).sum();
    let refused = sound as u64 + 10..all as u64;
    original.disk.fail_reads(&file, refused).unwrap();
    original.repair(&mut Chance(3), false);
    original.check_files();
}

/// A misdirected write starts after the offset of entry 3, which no checksum covers, and ends in entry 5.
#[test]
fn a_foreign_batch_under_the_old_offset_beside_damage_is_given_up_once_others_have_another() {
    let original = ten(10);
    let file = file_at(&original.files, LogIndex::ZERO);
    let start_of = |entry: usize| -> u64 {
        let before = original.entries[..entry].iter();
        before.map(|batch| batch.total_bytes() as u64).sum()
    };
    let foreign = records(77, 1, 2, 40, 0);
    let mut bytes = foreign.parts().concat().split_off(8);
    bytes.resize((start_of(5) + 40 - start_of(3) - 8) as usize, 0xee);
    overwrite(&original.disk, &file, start_of(3) + 8, &bytes);
    let directory = directory(original.disk.mount());
    let repair = directory.open_for_repair(path(), original.settings.clone(), &[file]);
    let mut repair = repair.unwrap();
    let first = repair.missing()[0].first;
    assert_eq!(first, LogIndex::new(4), "entry 3 seems sound");
    let own = repair.read_entries(LogIndex::new(3)..first, 1).unwrap();
    assert_ne!(own[0].1, original.entries[3]);
    let wrong = repair.fill(first, &original.copies(first, 10));
    assert!(
        matches!(wrong, Err(FillError::WrongOffset { .. })),
        "{wrong:?}"
    );
    assert!(repair.distrust_before(first).unwrap());
    let first = repair.missing()[0].first;
    assert_eq!(first, LogIndex::new(3));
    repair.fill(first, &original.copies(first, 10)).unwrap();
    assert!(repair.is_whole(), "{:?}", repair.missing());
    drop((repair, directory));
    original.check_repaired();
    original.check_files();
}

#[test]
fn a_segment_that_a_crash_has_left_of_a_truncation_does_not_say_where_a_damaged_one_ends() {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    let mut index = 0;
    while log.segments().len() < 3 {
        directory.record_ends();
        let batch = records(index, 1, 1, 100, 0);
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
        log.sync().unwrap();
        index += 1;
    }
    let bases = log.segment_bases();
    let second = bases[1];
    let last = bases[2];
    let original = Original::of(disk.clone(), &log, last.get());
    drop((log, directory));
    let mounted = disk.mount();
    let file = file_at(&original.files, last);
    let other = path().join(format!("{:020}.{last}.log", last.get() + 4));
    mounted.rename(&file, &other).unwrap();
    mounted.sync_directory(path()).unwrap();
    drop(mounted);
    let second = file_at(&original.files, second);
    let index = second.with_extension("index");
    disk.mount().remove_file(&index).unwrap();
    let bytes = bytes_of(
        &*disk.mount(),
        second.file_name().unwrap().to_str().unwrap(),
    );
    disk.flip_bit(&second, bytes.len() as u64 - 20, 3).unwrap();
    original.repair(&mut Chance(3), false);
    assert!(!original.disk.mount().exists(&other).unwrap());
}

/// One segment of ten durable entries, `noted` of them recorded.
fn ten(noted: u64) -> Original {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let settings = LogSettings {
        segment_bytes: 1 << 20,
        ..small_segments()
    };
    let log = directory.open_log(path(), settings).unwrap();
    for index in 0..10 {
        let batch = records(index, 1, 1, 100, 0);
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
        log.sync().unwrap();
        if index + 1 == noted {
            directory.record_ends();
        }
    }
    Original::of(disk.clone(), &log, noted)
}

/// Several sealed segments and an active one, all recorded.
fn sealed() -> Original {
    let disk = SimulatedDisk::new(1);
    let directory = directory(disk.mount());
    let log = directory.open_log(path(), small_segments()).unwrap();
    fill(&log, 30);
    log.sync().unwrap();
    assert!(log.segments().len() > 3);
    directory.record_ends();
    let original = Original::of(disk.clone(), &log, 30);
    original.disk.crash();
    original
}

impl Original {
    /// The files' batches are the same bytes as before; the last one has grown by an entry since.
    fn check_files(&self) {
        let now = log_files(&*self.disk.mount());
        for (name, before) in &self.files {
            let used = before.iter().rposition(|byte| *byte != 0).unwrap() + 1;
            assert_eq!(now[name][..used], before[..used], "{name}");
        }
    }
}

#[test]
fn segments_torn_before_they_were_sealed_need_no_copies() {
    for seed in seeds(50) {
        println!("STRAND_TEST_SEED={seed}");
        let disk = SimulatedDisk::new(seed);
        let settings = LogSettings {
            durability: model::Durability::PageCache,
            ..small_segments()
        };
        let first = directory(disk.mount());
        let log = first.open_log(path(), settings.clone()).unwrap();
        fill(&log, 10);
        log.sync().unwrap();
        first.record_ends();
        fill(&log, 60);
        let written = entries(&log);
        drop((log, first));
        disk.crash();
        let again = directory(disk.mount());
        let listed = disk.mount().list(path()).unwrap();
        let files = listed.iter().filter(|file| file.name.ends_with(".log"));
        let suspects: Vec<_> = files.map(|file| path().join(&file.name)).collect();
        let repair = again
            .open_for_repair(path(), settings.clone(), &suspects)
            .unwrap();
        assert!(repair.is_whole(), "{:?}", repair.missing());
        drop(repair);
        let found = entries(&again.open_log(path(), settings).unwrap());
        assert!(found.len() >= 10 && written.starts_with(&found));
    }
}
