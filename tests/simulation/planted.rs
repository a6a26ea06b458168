//! Planted bugs, each of which the simulation must find within a bounded number of seeds.
//!
//! Each bug has a stored seed that found it, which is tried first. If a code change makes that seed miss, the test
//! searches others and prints the one to store.
//!
//! `TrustCommitted` is not detected here: the commit index is journaled right after a sync, and a simulated process
//! does both in one step. Even the schedule that loses most in between misses it. The log store test
//! `what_is_said_to_be_committed_at_a_start_is_never_ahead_of_the_log` in `replication` covers it.

use std::io::Write as _;

use model::planted::Bug;

use crate::brokers::HANDOVER_SEEDS;
use crate::children::{self, Wanted};
use crate::coverage::Fault;
use crate::directed::Schedule;
use crate::run::{BY_CHECKER, SOLE_SEEDS, Subject};

/// Most seeds that a bug may stay hidden from.
const SEEDS_MAX: u64 = 300;

/// What must detect a bug.
#[derive(Clone, Copy)]
enum By {
    /// The checker: it knows what clients saw, and nothing else.
    Checker,
    /// The checker's rule for queues with this number.
    QueueRule(u8),
    /// Its rule for transactions and compaction with this number.
    TransactionRule(u8),
    /// Any check, including those of broker internals.
    Anybody,
}

/// The faults, or the schedule, that show such a bug are named, so that few seeds find it.
fn is_found(bug: Bug, stored: u64, by: By, faults: &[Fault], schedule: Option<Schedule>) {
    let names: Vec<_> = faults.iter().map(|fault| format!("{fault:?}")).collect();
    let wanted = Wanted {
        faults: (!names.is_empty()).then(|| names.join(",")),
        schedule,
        ..Wanted::default()
    };
    is_found_in(bug, stored, by, wanted);
}

fn is_found_in(bug: Bug, stored: u64, by: By, wanted: Wanted) {
    let wanted = Wanted {
        bug: Some(format!("{bug:?}")),
        ..wanted
    };
    if let Some((_, what)) = find([stored], by, &wanted) {
        return println!("{bug:?}: found by the stored seed {stored}: {what}");
    }
    let Some((seed, what)) = find(1..=SEEDS_MAX, by, &wanted) else {
        panic!("{SEEDS_MAX} seeds do not find {bug:?}");
    };
    // Bypass output capture: the test passes, but stays slow until the seed is stored.
    let line = format!("{bug:?}: found by seed {seed}, not by {stored}: store {seed}. {what}\n");
    let _ = std::io::stderr().lock().write_all(line.as_bytes());
}

/// Runs seeds until one shows the bug: which, and how.
fn find(seeds: impl IntoIterator<Item = u64>, by: By, wanted: &Wanted) -> Option<(u64, String)> {
    let prefix = match by {
        By::Checker => BY_CHECKER.to_owned(),
        By::QueueRule(rule) => format!("{BY_CHECKER}Q{rule}:"),
        By::TransactionRule(rule) => format!("{BY_CHECKER}T{rule}:"),
        By::Anybody => String::new(),
    };
    let mut found = None;
    children::run_all(seeds, wanted, |outcome| {
        let counts = |what: &&String| what.starts_with(&prefix);
        let first = outcome.violations.iter().find(counts);
        found = first.map(|what| (outcome.seed, what.clone()));
        found.is_none()
    });
    found
}

macro_rules! found_by_the_checker {
    (
        by chance { $($name:ident: $bug:ident in $seed:literal by $($fault:ident)+,)* }
        on schedule { $($named:ident: $planted:ident in $stored:literal by $schedule:ident,)* }
    ) => {
        const FOUND_BY_THE_CHECKER: &[Bug] = &[$(Bug::$bug,)* $(Bug::$planted,)*];

        $(#[test]
        #[ignore = "long"]
        fn $name() {
            is_found(Bug::$bug, $seed, By::Checker, &[$(Fault::$fault),+], None);
        })*

        $(#[test]
        fn $named() {
            is_found(Bug::$planted, $stored, By::Checker, &[], Some(Schedule::$schedule));
        })*
    };
}

// The checker alone must find at least this many bugs.
const _: () = assert!(FOUND_BY_THE_CHECKER.len() >= 10);

found_by_the_checker! {
    by chance {
        an_acknowledgement_before_the_sync_is_found: AcknowledgeBeforeSync in 17 by PowerCut PowerCutOfAll,
        forgotten_producers_are_found: ForgetProducersOfTheTail in 3 by Kill Isolation SlowDisk,
        appended_duplicates_are_found: AppendDuplicates in 1 by Kill Isolation,
        a_restored_leader_is_found: RestoreLeader in 2
            by PowerCutOfAll Kill PowerCut SlowDisk CrashWhileWriting,
        a_purge_before_the_snapshot_is_found: PurgeBeforeSnapshot in 1 by Kill PowerCut,
        a_follower_that_does_not_check_is_found: SkipFollowerChecks in 29 by Corruption Kill,
        reads_of_what_is_not_committed_are_found: ReadUncommitted in 1 by SlowDisk Isolation,
        a_stale_end_is_found: StaleLatest in 16 by Isolation Pause OneWayPartition,
    }
    on schedule {
        a_vote_saved_without_the_appends_before_it_is_found: SaveVoteWithoutAppends in 2 by VoteBeforeSync,
        an_ignored_failure_of_a_sync_is_found: IgnoreFailedSync in 1 by FailedSyncs,
        a_log_cut_at_damage_is_found: TruncateOnDamage in 1 by DamageWithoutCopies,
    }
}

#[test]
#[ignore = "long"]
fn a_vote_that_is_not_synced_is_found() {
    use Fault::{CrashWhileWriting, Isolation, Partition, PowerCut, PowerCutOfAll};
    let faults = [
        PowerCut,
        PowerCutOfAll,
        Partition,
        Isolation,
        CrashWhileWriting,
    ];
    is_found(Bug::SkipVoteSync, 1, By::Anybody, &faults, None);
}

#[test]
#[ignore = "long"]
fn a_leader_that_serves_too_early_is_found() {
    use Fault::{Isolation, Kill, Partition, SlowDisk};
    let faults = [Isolation, SlowDisk, Kill, Partition];
    is_found(Bug::ServeBeforeOwnTerm, 2, By::Anybody, &faults, None);
}

#[test]
#[ignore = "long"]
fn a_stale_journaled_end_is_found() {
    let schedule = Some(Schedule::CrashAfterTruncation);
    is_found(Bug::KeepNotedEnd, 1, By::Anybody, &[], schedule);
}

macro_rules! found_in_queues {
    ($($name:ident: $bug:ident in $seed:literal by $rule:literal,)*) => {
        const _: () = assert!([$(Bug::$bug),*].len() == Bug::OF_QUEUES.len());

        $(#[test]
        #[ignore = "long"]
        fn $name() {
            let wanted = Wanted::of(Subject::Queues);
            is_found_in(Bug::$bug, $seed, By::QueueRule($rule), wanted);
        })*
    };
}

found_in_queues! {
    a_queue_that_loses_released_messages_is_found: LoseReleased in 3 by 1,
    a_queue_with_second_holders_is_found: HandToSecondHolder in 3 by 2,
    a_queue_that_returns_accepted_messages_is_found: ReturnAccepted in 3 by 3,
    a_queue_that_obeys_stale_leases_is_found: SettleStaleLease in 3 by 4,
    a_queue_that_applies_a_round_twice_is_found: ApplyRoundTwice in 1 by 5,
    a_queue_without_its_delivery_limit_is_found: IgnoreDeliveryLimit in 3 by 7,
}

macro_rules! found_in_transactions {
    ($($name:ident: $bug:ident in $seed:literal by $rule:literal,)*) => {
        $(#[test]
        #[ignore = "long"]
        fn $name() {
            let wanted = Wanted::of(Subject::Transactions);
            is_found_in(Bug::$bug, $seed, By::TransactionRule($rule), wanted);
        })*
    };
}

found_in_transactions! {
    a_transaction_torn_by_a_repeated_marker_is_found: AppendRepeatedMarkers in 2 by 1,
    a_transaction_torn_by_a_delayed_end_is_found: TrustOldConnections in 22 by 1,
    a_transaction_whose_batch_passes_for_a_retry_is_found: RetryAcrossMarker in 4 by 1,
    a_read_into_an_open_transaction_is_found: StableOffByOne in 1 by 2,
    a_stable_offset_that_goes_back_to_an_older_transaction_is_found: StableAtNewest in 1 by 3,
    a_committed_transaction_reported_as_failed_is_found: RefuseWhenInDoubt in 2 by 4,
    offsets_of_an_aborted_transaction_are_found: CommitAbortedOffsets in 1 by 5,
    a_last_value_lost_to_an_aborted_record_is_found: SupersedeByAborted in 1 by 6,
    a_tombstone_that_goes_too_early_is_found: DropTombstonesEarly in 1 by 7,
    a_key_revived_by_a_replica_that_was_away_is_found: CopyOnlyNewOffsets in 4 by 7,
    a_hanging_transaction_is_found: OpenAfterMarker in 6 by 8,
}

#[test]
#[ignore = "long"]
fn bugs_show_in_a_sole_replica_too() {
    for bug in [
        Bug::AcknowledgeBeforeSync,
        Bug::AppendDuplicates,
        Bug::PurgeBeforeSnapshot,
    ] {
        let wanted = Wanted {
            bug: Some(format!("{bug:?}")),
            faults: Some("PowerCut".to_owned()),
            ..Wanted::default()
        };
        let found = find(SOLE_SEEDS..SOLE_SEEDS + SEEDS_MAX, By::Checker, &wanted);
        println!("{bug:?}: {:?}", found.expect("a seed finds it"));
    }
}

#[test]
#[ignore = "long"]
fn bugs_show_in_whole_brokers_too() {
    for (bug, seed) in [
        (Bug::AppendDuplicates, 1),
        (Bug::RestoreLeader, 7),
        (Bug::StaleLatest, 10),
    ] {
        is_found_in(bug, seed, By::Checker, Wanted::of(Subject::Brokers));
    }
}

#[test]
#[ignore = "long"]
fn records_are_written_twice_unless_what_follows_a_refused_batch_is_refused_alike() {
    let wanted = |bug: Option<Bug>| Wanted {
        bug: bug.map(|bug| format!("{bug:?}")),
        ..Wanted::of(Subject::Brokers)
    };
    let seeds = HANDOVER_SEEDS..HANDOVER_SEEDS + 30;
    let found = find(seeds, By::Checker, &wanted(Some(Bug::ProposeBehindRefused)));
    let (seed, what) = found.expect("a seed finds it");
    println!("found by seed {seed}: {what}");
    assert_eq!(children::run_one(seed, &wanted(None)).violations, [""; 0]);
}
