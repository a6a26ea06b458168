//! Totals over many runs, including coverage of fault and step pairs.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::children::{self, Wanted};
use crate::coverage::{Counts, Fault, Step};
use crate::faults::aim;
use crate::run::{NOT_WITHOUT_SYNCS, Outcome};

/// Consecutive seeds that target the same pairs.
const SEEDS_PER_ROUND: u64 = 8;
/// Most rounds. Some five are needed; where these are not enough, a step or a fault no longer happens at all.
const ROUNDS_MAX: u64 = 40;

pub(crate) struct Tally {
    began: Instant,
    finished: u64,
    /// How to see each run again that broke a promise.
    bad: Vec<String>,
    counts: Counts,
    acknowledged: u64,
    compared: u64,
    /// Trims that forgot silent producers.
    pub(crate) forgetful: u64,
    terms: u64,
    term_max: (u64, u64),
    delivered: BTreeMap<String, u64>,
    /// Corrupted messages, by kind.
    harmed: BTreeMap<String, u64>,
}

impl Tally {
    pub(crate) fn begin() -> Self {
        Self {
            began: Instant::now(),
            finished: 0,
            bad: Vec::new(),
            counts: Counts::new(),
            acknowledged: 0,
            compared: 0,
            forgetful: 0,
            terms: 0,
            term_max: (0, 0),
            delivered: BTreeMap::new(),
            harmed: BTreeMap::new(),
        }
    }

    /// Runs these seeds.
    pub(crate) fn run(&mut self, seeds: std::ops::Range<u64>, wanted: &Wanted) {
        children::run_all(seeds, wanted, |outcome| {
            self.add(outcome, wanted);
            true
        });
    }

    /// Runs targeted seeds until every pair is covered.
    pub(crate) fn run_until_all_is_met(&mut self, first: u64) {
        for round in 0..ROUNDS_MAX {
            let missing = self.missing();
            if missing.is_empty() || !self.bad.is_empty() {
                return;
            }
            println!("round {round}: {} pairs were never met", missing.len());
            let from = first + 2 * round * SEEDS_PER_ROUND;
            // Only page-cache topics have readmissions, and they exclude several faults.
            let (lax, strict): (Vec<_>, Vec<_>) = missing
                .into_iter()
                .partition(|(_, step)| *step == Step::Readmission);
            for (from, aims) in [(from, strict), (from + SEEDS_PER_ROUND, lax)] {
                if aims.is_empty() {
                    continue;
                }
                let names: Vec<_> = aims.iter().map(aim::shown).collect();
                let wanted = Wanted {
                    aims: Some(names.join(",")),
                    ..Wanted::default()
                };
                self.run(from..from + SEEDS_PER_ROUND, &wanted);
            }
        }
    }

    /// Runs corruption seeds until every kind of message with entries was corrupted.
    pub(crate) fn run_until_all_is_harmed(&mut self, first: u64) {
        let wanted = Wanted {
            faults: Some("Corruption,Damage,Kill".to_owned()),
            ..Wanted::default()
        };
        for round in 0..ROUNDS_MAX {
            if self.unharmed().is_none() || !self.bad.is_empty() {
                return;
            }
            let from = first + round * SEEDS_PER_ROUND;
            self.run(from..from + SEEDS_PER_ROUND, &wanted);
        }
    }

    /// A kind of message with entries that was never corrupted.
    pub(crate) fn unharmed(&self) -> Option<&'static str> {
        let mut kinds = ["Append", "Snapshot", "ReadEntries"].into_iter();
        kinds.find(|kind| !self.harmed.contains_key(*kind))
    }

    fn add(&mut self, outcome: Outcome, wanted: &Wanted) {
        self.finished += 1;
        self.acknowledged += outcome.acknowledged;
        self.compared += outcome.compared;
        self.forgetful += outcome.forgetful;
        self.terms += outcome.term;
        self.term_max = self.term_max.max((outcome.term, outcome.seed));
        for (fault, step, times) in outcome.counts {
            *self.counts.entry((fault, step)).or_default() += times;
        }
        for (kind, times) in outcome.delivered {
            *self.delivered.entry(kind).or_default() += times;
        }
        for (kind, times) in outcome.harmed {
            *self.harmed.entry(kind).or_default() += times;
        }
        if self.finished.is_multiple_of(50) {
            println!("{} seeds, {:?}", self.finished, self.began.elapsed());
        }
        if let Some(first) = outcome.violations.first() {
            let mut again = format!("STRAND_SIM_SEED={}", outcome.seed);
            if let Some(aims) = &wanted.aims {
                again += &format!(" STRAND_SIM_AIMS={aims}");
            }
            if let Some(faults) = &wanted.faults {
                again += &format!(" STRAND_SIM_FAULTS={faults}");
            }
            println!("{again}: {} violations: {first}", outcome.violations.len());
            self.bad.push(again);
        }
    }

    /// Possible pairs that are not covered yet.
    pub(crate) fn missing(&self) -> Vec<(Fault, Step)> {
        let all = Fault::ALL
            .into_iter()
            .flat_map(|fault| Step::ALL.map(|step| (fault, step)));
        all.filter(|pair| can_meet(pair.0, pair.1) && !self.counts.contains_key(pair))
            .collect()
    }

    /// Prints the totals, and fails if a run broke a promise.
    #[track_caller]
    pub(crate) fn conclude(&self) {
        self.print();
        let bad = &self.bad;
        assert!(bad.is_empty(), "broken promises, to be seen with {bad:#?}");
        assert!(self.compared > 0, "no replica's batches were compared");
    }

    fn print(&self) {
        println!(
            "{} seeds in {:?}, {} batches acknowledged, {} compared, {} trims forgot producers",
            self.finished,
            self.began.elapsed(),
            self.acknowledged,
            self.compared,
            self.forgetful
        );
        println!("delivered {:?}, harmed {:?}", self.delivered, self.harmed);
        println!(
            "{} terms, the most in one run {:?} (term, seed)",
            self.terms, self.term_max
        );
        for fault in Fault::ALL {
            let times = |step: Step| self.counts.get(&(fault, step)).copied().unwrap_or(0);
            let met = Step::ALL.map(|step| format!(" {step:?} {:5}", times(step)));
            println!("{:18}{}", format!("{fault:?}"), met.concat());
        }
    }
}

/// Disks are lost, and members changed, one after the other.
fn can_meet(fault: Fault, step: Step) -> bool {
    match fault {
        Fault::ReplacedDisk => !matches!(
            step,
            Step::MembershipChange
                | Step::Recovery
                | Step::Repair
                | Step::Readmission
                | Step::StateElection
        ),
        Fault::Reassignment => step != Step::MembershipChange,
        _ if NOT_WITHOUT_SYNCS.contains(&fault) => step != Step::Readmission,
        _ => true,
    }
}
