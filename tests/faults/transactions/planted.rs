//! Each rule finds a planted bug in real brokers. These bugs need no race; the simulation has those that do.

use std::collections::BTreeSet;
use std::time::Duration;

use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, TIMEOUT, Turn, example_binary};
use strandline_tests::transactions::TransactionLoad;
use tokio::runtime::Runtime;
use tokio::time::{Instant, timeout};

use super::{BROKERS, FLAGS, KafkaTransport, create_topics, settings};

macro_rules! found {
    ($($name:ident: $bug:ident by $($rule:literal)+,)*) => {
        $(#[test]
        fn $name() {
            let rules = BTreeSet::from([$($rule),+]);
            let broken = broken_rules(stringify!($bug), &rules, 3 * TIMEOUT);
            assert!(rules.is_subset(&broken), "only {broken:?} are broken");
        })*
    };
}

found! {
    torn_and_lost_transactions_are_found: AbortInSecondPartition by 1 4,
    a_read_into_an_open_transaction_is_found: StableOffByOne by 2,
    a_stable_offset_that_goes_back_is_found: StableAtNewest by 3,
    offsets_of_an_aborted_transaction_are_found: CommitAbortedOffsets by 5,
    a_last_value_lost_to_an_aborted_record_is_found: SupersedeByAborted by 6,
    a_tombstone_that_goes_too_early_is_found: DropTombstonesEarly by 7,
    a_hanging_transaction_is_found: SkipAbortMarkers by 8,
}

#[test]
fn no_rule_is_broken_without_a_bug() {
    assert_eq!(broken_rules("none", &(1..=8).collect(), TIMEOUT), [].into());
}

/// Runs the load until these rules are broken, or for `limit`.
fn broken_rules(bug: &'static str, rules: &BTreeSet<u8>, limit: Duration) -> BTreeSet<u8> {
    let (binary, _turn) = (example_binary("static_strand"), Turn::on_a_processor());
    let mut cluster = Cluster::plan(BROKERS, &FLAGS);
    cluster.set_variable("PLANTED_BUG", bug);
    for id in 0..BROKERS {
        cluster.run_as(id, Some(&binary));
        cluster.launch(id);
    }
    cluster.await_all_ready();
    create_topics(&cluster);
    Runtime::new().expect("a runtime starts").block_on(async {
        let load = TransactionLoad::start(
            KafkaTransport::to(&cluster),
            settings(),
            Chance::seeded().next_u64(),
        );
        let (began, mut broken) = (Instant::now(), BTreeSet::new());
        while !rules.is_subset(&broken) && began.elapsed() < limit {
            broken.extend(load.broken_rules().await);
        }
        if broken.is_empty() {
            let made = timeout(TIMEOUT, load.progress(1)).await;
            made.expect("transactions are committed");
        }
        broken
    })
}
