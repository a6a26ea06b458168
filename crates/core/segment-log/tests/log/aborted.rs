//! Aborted ranges and the filter, through seals, truncations, restarts and lost indexes.

use model::batch::{Batch, ProducerStamp, TransactionMarker};
use model::{
    LogIndex, Offset, ProducerId, ProducerIdAndEpoch, Term, Timestamp, TransactionOutcome,
};
use segment_log::disk::SimulatedDisk;
use segment_log::{Log, ReadFromError};

use crate::harness::{Chance, id, ignore, open, path, records, seeds, small_segments};

/// A producer's record, or its marker. Each has one offset.
#[derive(Clone, Copy)]
struct Entry {
    producer: u64,
    /// The marker's outcome; `None` for a record.
    outcome: Option<TransactionOutcome>,
}

fn append(log: &Log, model: &mut Vec<Entry>, entry: Entry) {
    let Entry { producer, outcome } = entry;
    let offset = model.len() as u64;
    let id = ProducerId::new(producer);
    let own = (0..model.len())
        .rev()
        .filter(|at| model[*at].producer == producer);
    let first = own.take_while(|at| model[*at].outcome.is_none()).last();
    let mut batch = records(offset, 1, 1, 100, 0);
    batch.set_transactional_producer(ProducerStamp {
        id,
        epoch: 0,
        base_sequence: 0,
    });
    if let Some(outcome) = outcome {
        let marker = TransactionMarker {
            producer: ProducerIdAndEpoch { id, epoch: 0 },
            outcome,
            number: None,
            first_offset: first.map(|at| Offset::new(at as u64)),
        };
        batch = marker.encode(Timestamp::default());
        batch.stamp(Offset::new(offset), Term::new(1).unwrap());
    }
    log.append(LogIndex::new(offset), vec![batch], ignore())
        .unwrap();
    model.push(entry);
}

fn remove_indexes(disk: &SimulatedDisk) {
    for (file, _) in disk.files(path(), ".index").unwrap() {
        disk.mount().remove_file(&file).unwrap();
    }
}

fn check_read(log: &Log, model: &[Entry], from: Offset, bytes: usize) {
    let mut read = log.read_from(from, log.ends().end_offset, bytes).unwrap();
    let offsets = from..read.next_offset;
    let cached = log.cached_aborted_ranges(offsets.clone());
    read.aborted = log.aborted_ranges(offsets.clone()).unwrap();
    assert!(cached.is_none_or(|cached| cached == read.aborted));
    read.retain_records();
    let mut span = read.batches.concat().into();
    let found = std::iter::from_fn(|| Batch::split_off(&mut span).ok());
    let is_kept = |offset: &u64| {
        let rest = &model[*offset as usize..];
        let outcome = rest
            .iter()
            .filter(|it| it.producer == rest[0].producer)
            .find_map(|it| it.outcome);
        rest[0].outcome.is_none() && outcome != Some(TransactionOutcome::Abort)
    };
    assert_eq!(
        Vec::from_iter(found.map(|batch| batch.header().base_offset().get())),
        Vec::from_iter((offsets.start.get()..offsets.end.get()).filter(is_kept))
    );
}

#[test]
#[ignore = "long"]
fn a_filtered_read_has_exactly_the_records_that_are_not_aborted() {
    for seed in seeds(20) {
        println!("seed {seed}");
        let disk = SimulatedDisk::new(seed);
        let mut chance = Chance(seed);
        let mut log = open(&disk, &small_segments()).unwrap();
        let mut model = Vec::new();
        for _ in 0..15 {
            for _ in 0..20 {
                let outcomes = [TransactionOutcome::Abort, TransactionOutcome::Commit];
                let entry = Entry {
                    producer: chance.below(3),
                    outcome: outcomes.get(chance.below(8) as usize).copied(),
                };
                append(&log, &mut model, entry);
            }
            log.sync().unwrap();
            match chance.below(4) {
                0 => remove_indexes(&disk),
                1 => {
                    drop(log);
                    disk.crash();
                    log = open(&disk, &small_segments()).unwrap();
                }
                _ => {
                    model.truncate(model.len() - chance.below(18) as usize);
                    log.truncate_after(Some(LogIndex::new(model.len() as u64 - 1)))
                        .unwrap();
                }
            }
            for _ in 0..10 {
                let from = Offset::new(chance.below(model.len() as u64));
                check_read(&log, &model, from, chance.below(3000) as usize);
            }
        }
    }
}

#[test]
fn a_marker_that_damage_or_a_purge_hides_is_an_error() {
    let disk = SimulatedDisk::new(1);
    let log = open(&disk, &small_segments()).unwrap();
    let mut model = Vec::new();
    for at in 0..40 {
        let entry = Entry {
            producer: 1,
            outcome: (at == 12).then_some(TransactionOutcome::Abort),
        };
        append(&log, &mut model, entry);
    }
    log.sync().unwrap();
    drop(log);
    disk.kill();
    let log = open(&disk, &small_segments()).unwrap();
    remove_indexes(&disk);
    disk.flip_bit(&disk.files(path(), ".log").unwrap()[1].0, 100, 0)
        .unwrap();
    let first = || Offset::ZERO..Offset::new(1);
    assert!(matches!(
        log.aborted_ranges(first()),
        Err(ReadFromError::Stored(_))
    ));
    assert_eq!(log.cached_aborted_ranges(first()), None);
    log.purge(id(1, 29), Offset::new(30)).unwrap();
    assert!(matches!(
        log.aborted_ranges(first()),
        Err(ReadFromError::BelowLogStart { .. })
    ));
}
