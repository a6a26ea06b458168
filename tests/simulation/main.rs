//! A whole cluster in one process, over simulated disks, clocks and a simulated network; all that happens follows
//! from a seed.
//!
//! ```text
//! sim() { cargo test --profile long -p strandline-tests --test simulation -- --include-ignored --nocapture "$@"; }
//!
//! sim                                   a few seeds of each kind
//! STRAND_SIM_COVER=1 sim                enough to meet every fault and action
//! STRAND_SIM_SEED=17 sim every_fault    one seed, with its whole trace
//! sim planted                           the bugs that it must find, and by which seed
//! .ci/long seeds 1000 whole_brokers     many seeds, in an optimised build
//! ```

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod brokers;
mod children;
mod cluster;
mod coverage;
mod damage;
mod directed;
mod entropy;
mod faults;
mod ledger;
mod ledger_truth;
mod network;
mod node;
mod operator;
mod planted;
mod producers;
mod readers;
mod recorder;
mod run;
mod tally;
mod trace;
mod truth;

use std::collections::BTreeMap;

use children::Wanted;
use directed::Schedule;
use run::Subject;
use tally::Tally;

/// How many seeds of one kind run.
struct Seeds {
    /// Sets another number.
    variable: &'static str,
    /// Added to the number of each seed.
    base: u64,
    quick: u64,
    /// With `STRAND_SIM_COVER`. From this many on, every fault and action must occur.
    covering: u64,
}

const SEEDS: Seeds = Seeds {
    variable: "STRAND_SIM_SEEDS",
    base: 0,
    quick: 2,
    covering: 200,
};
const BROKER_SEEDS: Seeds = Seeds {
    variable: "STRAND_SIM_BROKER_SEEDS",
    base: 0,
    quick: 1,
    covering: 30,
};
const HANDOVER_SEEDS: Seeds = Seeds {
    base: brokers::HANDOVER_SEEDS,
    ..BROKER_SEEDS
};
/// Two for each size of the clocks' jumps cover them.
const QUEUE_SEEDS: Seeds = Seeds {
    variable: "STRAND_SIM_QUEUE_SEEDS",
    base: 0,
    quick: 1,
    covering: 6,
};
const TRANSACTION_SEEDS: Seeds = Seeds {
    variable: "STRAND_SIM_TRANSACTION_SEEDS",
    base: 0,
    quick: 4,
    covering: 20,
};

impl Seeds {
    fn count(&self) -> u64 {
        number(self.variable).unwrap_or(match std::env::var_os("STRAND_SIM_COVER") {
            Some(_) => self.covering,
            None => self.quick,
        })
    }
}

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name} is a number")),
    )
}

/// What a child process does.
#[test]
#[ignore = "run by the others, in a process of its own"]
fn one_seed_in_this_process() {
    let Some(seed) = number("STRAND_SIM_CHILD") else {
        return;
    };
    entropy::simulate();
    limit_memory();
    model::planted::plant_by_name(&std::env::var("STRAND_SIM_BUG").unwrap_or_default());
    // A thread of its own, so that its hash maps are seeded from now on.
    let run = std::thread::spawn(move || run::run(seed, std::env::var("STRAND_SIM_SEED").is_ok()));
    let outcome = run.join().expect("the run is not to panic");
    println!(
        "\n{}{}",
        children::MARK,
        serde_json::to_string(&outcome).unwrap()
    );
}

/// Keeps a runaway simulation from exhausting the machine's memory.
fn limit_memory() {
    let limit = rustix::process::Rlimit {
        current: Some(4 << 30),
        maximum: Some(4 << 30),
    };
    // Where it cannot be set, there is none.
    let _ = rustix::process::setrlimit(rustix::process::Resource::As, limit);
}

#[test]
#[ignore = "long"]
fn the_same_seed_gives_the_same_run() {
    for subject in [Subject::Group, Subject::Brokers] {
        assert_repeats(subject, 3);
        assert_repeats(subject, 1_000_007);
    }
}

#[test]
#[ignore = "long"]
fn the_same_seed_gives_the_same_run_with_queues() {
    assert_repeats(Subject::Queues, 2);
}

#[test]
#[ignore = "long"]
fn the_same_seed_gives_the_same_run_with_transactions() {
    assert_repeats(Subject::Transactions, 2);
}

#[track_caller]
fn assert_repeats(subject: Subject, seed: u64) {
    let mut runs = Vec::new();
    children::run_all([seed, seed], &Wanted::of(subject), |outcome| {
        runs.push(outcome);
        true
    });
    assert!(runs[0].events > 1_000, "{:?}", runs[0]);
    assert_eq!(runs[0], runs[1], "{subject:?}");
}

#[test]
#[ignore = "long"]
fn no_directed_schedule_breaks_a_promise() {
    for schedule in Schedule::ALL {
        let wanted = Wanted {
            schedule: Some(schedule),
            ..Default::default()
        };
        children::run_all(1..=5, &wanted, |outcome| {
            assert!(outcome.violations.is_empty(), "{schedule:?}: {outcome:?}");
            true
        });
    }
}

#[test]
fn no_seed_of_a_sole_replica_breaks_a_promise() {
    let first = run::SOLE_SEEDS + number("STRAND_SIM_FIRST").unwrap_or(1);
    let mut tally = Tally::begin();
    tally.run(first..first + SEEDS.count(), &Wanted::default());
    tally.conclude();
}

#[test]
fn no_seed_of_whole_brokers_breaks_a_promise() {
    run_brokers(Subject::Brokers, &BROKER_SEEDS, brokers::EXPECTED_ACTIONS);
}

#[test]
#[ignore = "long"]
fn no_seed_of_handovers_breaks_a_promise() {
    run_brokers(Subject::Brokers, &HANDOVER_SEEDS, &[]);
}

#[test]
#[ignore = "long"]
fn no_seed_of_queues_breaks_a_promise() {
    let actions = brokers::queues::EXPECTED_ACTIONS;
    run_brokers(Subject::Queues, &QUEUE_SEEDS, actions);
}

#[test]
#[ignore = "long"]
fn no_seed_of_transactions_breaks_a_promise() {
    let actions = brokers::transactions::EXPECTED_ACTIONS;
    run_brokers(Subject::Transactions, &TRANSACTION_SEEDS, actions);
}

/// Runs seeds of whole brokers. If they are enough, each of the actions must happen.
#[track_caller]
fn run_brokers(subject: Subject, seeds: &Seeds, actions: &[&str]) {
    let (wanted, count) = (Wanted::of(subject), seeds.count());
    if let Some(seed) = number("STRAND_SIM_SEED") {
        return children::show(seed, &wanted);
    }
    let first = seeds.base + number("STRAND_SIM_FIRST").unwrap_or(1);
    let (mut acknowledged, mut bad) = (0, Vec::new());
    let mut done: BTreeMap<String, u64> = BTreeMap::new();
    children::run_all(first..first + count, &wanted, |outcome| {
        acknowledged += outcome.acknowledged;
        for (what, count) in outcome.done {
            *done.entry(what).or_default() += count;
        }
        if !outcome.violations.is_empty() {
            println!("seed {}: {:#?}", outcome.seed, outcome.violations);
            bad.push(outcome.seed);
        }
        true
    });
    println!("{count} seeds of whole brokers, {acknowledged} batches acknowledged, {done:?}");
    assert!(bad.is_empty(), "broken promises, to be seen with {bad:?}");
    assert!(acknowledged > 20 * count);
    if count >= seeds.covering {
        for &action in actions {
            assert!(done.contains_key(action), "{action} never happened");
        }
    }
}

#[test]
fn no_seed_breaks_a_promise_and_every_fault_meets_every_step() {
    if let Some(seed) = number("STRAND_SIM_SEED") {
        return children::show(seed, &Wanted::default());
    }
    let count = SEEDS.count();
    let first = number("STRAND_SIM_FIRST").unwrap_or(1);
    let mut tally = Tally::begin();
    tally.run(first..first + count, &Wanted::default());
    // Targeted runs cover the pairs that the random ones have left.
    let is_whole = count >= SEEDS.covering;
    if is_whole {
        tally.run_until_all_is_met(first + count);
        tally.run_until_all_is_harmed(first + count);
    }
    tally.conclude();
    if is_whole {
        let missing = tally.missing();
        assert!(missing.is_empty(), "never met: {missing:?}");
        assert!(tally.forgetful > 0, "no silent producer was forgotten");
        assert_eq!(tally.unharmed(), None, "never harmed");
    }
}
