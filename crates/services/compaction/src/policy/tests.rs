use std::time::Duration;

use model::LogIndex;

use super::CleaningCause::{DirtyRatio, DiskSpace, MaxLag};
use super::*;

const ALL: Offset = CleaningOrder::EVERYTHING;

/// Settled below 10. Two sealed segments and the active one follow, of 100 bytes each, with an offset per millisecond.
fn facts(settled_bytes: u64) -> CleaningFacts {
    let segment = |base: u64| SegmentInfo {
        base_offset: Offset::new(base),
        base_index: LogIndex::new(base),
        end_offset: Offset::new(base + 10),
        end_index: LogIndex::new(base + 10),
        bytes: 100,
        max_timestamp: Some(Timestamp::default()),
        first_append: Some(Timestamp::from_millis(base as i64)),
        last_append: Some(Timestamp::from_millis(base as i64 + 9)),
        sealed: base < 30,
        damaged: false,
    };
    CleaningFacts {
        dirty_from: Offset::new(10),
        high_watermark: Offset::new(40),
        dirty: [10, 20, 30].map(segment).into(),
        settled_bytes,
        now: Timestamp::from_millis(40),
        ..CleaningFacts::default()
    }
}

fn lags(min: u64, max: u64) -> TopicConfig {
    TopicConfig {
        compaction_lag_min: Duration::from_millis(min),
        compaction_lag_max: Duration::from_millis(max),
        ..TopicConfig::default()
    }
}

#[test]
fn a_cleaning_is_due_by_ratio_lag_or_space_and_spares_young_records() {
    for (settled_bytes, (min, max), headroom, due) in [
        (200, (0, 31), 301, Some((DirtyRatio, Offset::new(30)))),
        (201, (0, 31), 301, None),
        (100, (12, 31), 301, Some((DirtyRatio, Offset::new(20)))),
        (101, (12, 31), 301, None),
        (999, (0, 30), 301, Some((MaxLag, ALL))),
        (999, (11, 30), 301, Some((MaxLag, Offset::new(30)))),
        (999, (0, 31), 300, Some((DiskSpace, ALL))),
        (0, (22, 30), 0, None),
    ] {
        assert_eq!(
            facts(settled_bytes).due(&lags(min, max), headroom),
            due,
            "{settled_bytes} {min} {max}"
        );
    }
}

#[test]
fn nothing_uncommitted_is_ordered_and_nothing_before_the_last_order_is_done() {
    let (mut facts, config) = (facts(0), TopicConfig::default());
    facts.high_watermark = Offset::new(29);
    assert_eq!(facts.due(&config, 999), Some((DirtyRatio, Offset::new(20))));
    facts.ordered.target = Offset::new(11);
    assert_eq!(facts.due(&config, 0), None);
}

#[test]
fn an_overdue_active_segment_is_rolled_so_that_it_can_age() {
    let rolls = [(5, 10), (5, 11), (0, 10)].map(|(min, max)| facts(0).needs_roll(&lags(min, max)));
    assert_eq!(rolls, [true, false, false]);
}

#[test]
fn the_horizon_follows_the_barrier_after_the_tombstones_time() {
    let (mut facts, config) = (facts(0), TopicConfig::default());
    assert_eq!(facts.tombstone_step(&config), None);
    facts.first_tombstone = Some(Offset::new(3));
    facts.ordered = facts.tombstone_step(&config).unwrap();
    assert_eq!(
        (facts.ordered.barrier.get(), facts.ordered.horizon.get()),
        (10, 0)
    );
    facts.dirty_from = Offset::new(20);
    facts.now = Timestamp::from_millis(39).plus(config.tombstone_retention);
    assert_eq!(facts.tombstone_step(&config), None);
    facts.now = facts.now.plus(Duration::from_millis(1));
    facts.ordered.horizon = facts.tombstone_step(&config).unwrap().horizon;
    assert_eq!(
        (facts.ordered.horizon.get(), facts.tombstone_step(&config)),
        (10, None)
    );
}
