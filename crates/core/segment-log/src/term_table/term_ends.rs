//! Checks term ends against a model: a log's full history, of which replicas retain different parts.

use model::{LogIndex, Offset, Term};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::{TermEnd, TermStart, TermTable};

const SEED: u64 = 7;
const HISTORIES: usize = 500;

struct ModelEntry {
    term: Term,
    records: u64,
}

/// The entries of a log. Each term starts with its leader's own entry, which has no records.
struct History {
    entries: Vec<ModelEntry>,
}

impl History {
    fn random(chance: &mut StdRng) -> Self {
        let mut entries = Vec::new();
        let mut term = 0;
        for _ in 0..chance.random_range(1..8) {
            // Some terms elect no leader.
            term += chance.random_range(1..3);
            let term = Term::new(term).unwrap();
            entries.push(ModelEntry { term, records: 0 });
            let batches = chance.random_range(0..4);
            entries.extend((0..batches).map(|_| ModelEntry {
                term,
                records: chance.random_range(1..5),
            }));
        }
        Self { entries }
    }

    /// The end offset of the first `entries` entries.
    fn offset(&self, entries: usize) -> Offset {
        let records = self.entries.iter().take(entries).map(|entry| entry.records);
        Offset::new(records.sum())
    }

    /// The term table of a replica that installed a snapshot and holds the entries from `first` on.
    fn table_from(&self, first: usize) -> TermTable {
        let mut table = TermTable::default();
        for (at, ModelEntry { term, .. }) in self.entries.iter().enumerate().skip(first) {
            if table.last().is_none_or(|last| last.term < *term) {
                table.push(TermStart {
                    term: *term,
                    index: LogIndex::new(at as u64),
                    offset: self.offset(at),
                });
            }
        }
        table
    }

    /// The model's end of a term, or of the last term before it.
    fn end_of(&self, wanted: Term) -> TermEnd {
        let after = self.entries.partition_point(|entry| entry.term <= wanted);
        TermEnd {
            term: after
                .checked_sub(1)
                .map_or(wanted, |last| self.entries[last].term),
            end: self.offset(after),
        }
    }

    /// Every position a consumer can hold: an offset with the epoch of the record before it or at it.
    fn positions(&self) -> Vec<(Offset, Term)> {
        let mut positions = Vec::new();
        for (at, ModelEntry { term, records }) in self.entries.iter().enumerate() {
            let base = self.offset(at).get();
            for read in 1..=*records {
                positions.push((Offset::new(base + read), *term));
                positions.push((Offset::new(base + read - 1), *term));
            }
        }
        positions
    }
}

#[test]
fn a_complete_table_matches_the_model_for_every_term() {
    let mut chance = StdRng::seed_from_u64(SEED);
    for _ in 0..HISTORIES {
        let history = History::random(&mut chance);
        let table = history.table_from(0);
        let log_end = history.offset(history.entries.len());
        let newest = history.entries.last().unwrap().term;
        for term in 1..=newest.get() {
            let term = Term::new(term).unwrap();
            assert_eq!(table.end_of(term, log_end), Some(history.end_of(term)));
        }
        let newer = Term::new(newest.get() + 1).unwrap();
        assert_eq!(table.end_of(newer, log_end), None);
    }
}

#[test]
fn a_term_never_ends_before_a_consumed_offset_whatever_was_purged() {
    let mut chance = StdRng::seed_from_u64(SEED + 1);
    for _ in 0..HISTORIES {
        let history = History::random(&mut chance);
        let entries = history.entries.len();
        let log_end = history.offset(entries);
        // The newest leader's own entry is always present: it serves no requests before that.
        let newest = history.entries.last().unwrap().term;
        let own = history.entries.partition_point(|entry| entry.term < newest);
        let by_snapshot = history.table_from(chance.random_range(0..=own));
        let mut trimmed = history.table_from(0);
        trimmed.trim(LogIndex::new(chance.random_range(0..=own as u64)));
        for table in [by_snapshot, trimmed] {
            for (offset, epoch) in history.positions() {
                let reported = table.end_of(epoch, log_end).unwrap();
                assert!(
                    reported.end >= offset && reported.term >= epoch,
                    "{epoch} read up to {offset}: {reported:?} of {table:?}"
                );
            }
            // The same holds for a looked-up offset and epoch, including the log end.
            for offset in (0..=log_end.get()).map(Offset::new) {
                let Some(epoch) = table.term_of(offset) else {
                    continue;
                };
                let reported = history.table_from(0).end_of(epoch, log_end).unwrap();
                assert!(reported.end >= offset && reported.term >= epoch, "{offset}");
            }
        }
    }
}
