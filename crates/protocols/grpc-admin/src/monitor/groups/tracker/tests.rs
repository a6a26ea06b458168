use broker::{CommitPosition, GroupOverview, GroupPositions, GroupProtocol, GroupState};
use grpc_api::group::{LagAmount, UnreadRecord};
use model::{MemberId, Offset, PartitionIndex, Timestamp, TopicId, TopicName};
use rpc::v1::GroupProgress::{
    Abandoned, Behind, CatchingUp, FallingBack, Idle, KeepsUp, NoMembers, Stuck, Unspecified,
};

use super::*;
use crate::monitor::groups::lookup::{SharedPartitionLag, next_read};

const START_MS: i64 = 1_800_000_000_000;
const END: i64 = 1_000_000;

/// A partition's committed offset, and the age of the record there in seconds; no age: the leader does not respond.
type PartitionState = (i64, Option<i64>);

const CAUGHT_UP: PartitionState = (END, Some(0));

/// A tracker, and the sample that it gets next.
#[derive(Default)]
struct TrackerStage {
    tracker: LagTracker,
    groups: Vec<GroupPositions>,
    offsets: LeaderOffsets,
    second: i64,
}

impl TrackerStage {
    /// Adds a group to the next sample. Names must ascend.
    fn add(
        &mut self,
        name: &str,
        members: usize,
        partitions: &[PartitionState],
    ) -> &mut GroupPositions {
        let mut positions = Vec::new();
        for (index, &(committed, age)) in (0..).zip(partitions) {
            let position = CommitPosition {
                topic_id: TopicId::from_bytes([1; 16]),
                topic: TopicName::new("orders").unwrap(),
                partition: PartitionIndex::new(index),
                committed: Some(Offset::new(committed.unsigned_abs())),
                owner: (members > 0).then(|| MemberId::new("m").unwrap()),
                deleted: None,
            };
            if let Some(age) = age {
                let first = UnreadRecord {
                    offset: committed,
                    timestamp_ms: Some(at(self.second - age)),
                };
                let key = next_read(&position);
                self.offsets.ends.insert(key.0, END);
                self.offsets.firsts.insert(key, Some(first));
            }
            positions.push(position);
        }
        self.groups.push(GroupPositions {
            listing: GroupOverview {
                group: GroupName::new(name).unwrap(),
                state: GroupState::Stable,
                protocol: None,
                kind: GroupProtocol::Consumer,
                protocol_type: String::new(),
                members,
            },
            epoch: 0,
            last_commit: None,
            topics: Vec::new(),
            partitions: Some(positions),
        });
        self.groups.last_mut().unwrap()
    }

    fn observe(&mut self, occasion: SampleOccasion, is_complete: bool) -> Vec<v1::GroupSummary> {
        let sample = CoordinatedGroups {
            groups: std::mem::take(&mut self.groups),
            is_complete,
        };
        let offsets = std::mem::take(&mut self.offsets);
        self.tracker
            .observe(&sample, &offsets, occasion, at(self.second))
    }

    /// Takes the sample, and lets 10 s pass. Returns the first summary.
    fn tick(&mut self) -> v1::GroupSummary {
        let summaries = self.observe(SampleOccasion::Tick, true);
        self.second += 10;
        summaries.into_iter().next().unwrap_or_default()
    }

    fn sample(&mut self, members: usize, partitions: &[PartitionState]) -> v1::GroupSummary {
        self.add("g", members, partitions);
        self.tick()
    }

    /// The last hour's points as seconds since the start, and records.
    fn points(&self, name: &str) -> Vec<(i64, i64)> {
        let name = GroupName::new(name).unwrap();
        let points = self
            .tracker
            .points(&name, v1::HistorySpan::Hour, at(self.second));
        let relative = |point: &v1::LagPoint| ((point.time_ms - START_MS) / 1_000, point.records);
        points.iter().map(relative).collect()
    }
}

fn at(second: i64) -> i64 {
    START_MS + second * 1_000
}

#[test]
fn a_group_is_behind_from_the_first_sample_with_a_record_older_than_a_minute() {
    let mut stage = TrackerStage::default();
    assert_eq!(stage.sample(1, &[(1, Some(60))]).progress(), KeepsUp);
    stage.sample(1, &[(2, Some(61))]);
    let behind = stage.sample(1, &[(END - 3, Some(70)), (END - 4, Some(5))]);
    assert_eq!(behind.progress(), Behind);
    assert_eq!(
        (behind.lag_records, behind.lag_seconds),
        (Some(7), Some(70.0))
    );
    assert_eq!(
        (behind.behind_since_ms, behind.is_since_bound),
        (Some(at(10)), false)
    );
    assert_eq!(stage.sample(1, &[CAUGHT_UP]).behind_since_ms, None);
    assert!(
        TrackerStage::default()
            .sample(1, &[(1, Some(61))])
            .is_since_bound
    );
}

#[test]
fn a_group_is_stuck_after_a_minute_on_one_record_however_old_that_is() {
    let mut stage = TrackerStage::default();
    let partitions = [(5, Some(9_000)), (7, Some(9_999)), (9, Some(3))];
    for _ in 0..6 {
        assert_eq!(stage.sample(1, &partitions).progress(), Behind);
    }
    let expected = v1::StuckPartition {
        topic: "orders".to_owned(),
        partition: 1,
        offset: 7,
        lag_records: END - 7,
        since_ms: at(0),
        member: "m".to_owned(),
        others: 1,
    };
    let stuck = stage.sample(1, &partitions);
    assert_eq!((stuck.progress(), stuck.stuck), (Stuck, Some(expected)));
    assert_eq!(
        stage
            .sample(1, &[(6, Some(9_000)), (8, Some(9_000))])
            .progress(),
        Behind
    );
}

#[test]
fn time_without_members_counts_neither_as_stuck_nor_as_falling_back() {
    let mut stage = TrackerStage::default();
    for round in 0..40 {
        assert_eq!(
            stage.sample(0, &[(5, Some(100 + 10 * round))]).progress(),
            Abandoned
        );
    }
    assert_eq!(stage.sample(1, &[(5, Some(500))]).progress(), Behind);
}

#[test]
fn a_consumer_that_crashes_between_samples_is_stuck_until_it_stays_away() {
    let mut stage = TrackerStage::default();
    let mut seen = Vec::new();
    for round in 0..16_u32 {
        stage
            .add("g", usize::from(round == 0), &[(5, Some(100))])
            .epoch = round.min(6) / 2;
        seen.push(stage.tick().progress());
    }
    assert_eq!(
        seen,
        [
            &[Behind][..],
            &[Abandoned; 5][..],
            &[Stuck; 7][..],
            &[Abandoned; 3][..]
        ]
        .concat()
    );
}

#[test]
fn a_commit_counts_as_a_member_for_a_minute_and_alone_makes_no_group_stuck() {
    let mut stage = TrackerStage::default();
    for round in 0..10 {
        stage.add("g", 0, &[(5, Some(100))]).last_commit = Some(Timestamp::from_millis(at(0)));
        assert_eq!(
            stage.tick().progress(),
            if round < 6 { Behind } else { Abandoned }
        );
    }
}

#[test]
fn the_trend_needs_five_minutes_and_a_clear_slope() {
    for (change, expected) in [
        (60, FallingBack),
        (20, Behind),
        (-20, Behind),
        (-60, CatchingUp),
    ] {
        let mut stage = TrackerStage::default();
        for round in 0..100 {
            let seen = stage.sample(1, &[(round, Some(1_000 + change * round / 30))]);
            assert_eq!(
                seen.progress(),
                if round < 30 { Behind } else { expected },
                "{change} {round}"
            );
        }
    }
}

#[test]
fn a_silent_leader_hides_the_total_but_does_not_restart_the_wait() {
    let mut stage = TrackerStage::default();
    stage.sample(1, &[(5, Some(100)), CAUGHT_UP]);
    for _ in 0..5 {
        let unknown = stage.sample(1, &[(5, None), CAUGHT_UP]);
        assert_eq!(
            (unknown.progress(), unknown.lag_records),
            (Unspecified, None)
        );
    }
    let stuck = stage.sample(1, &[(5, Some(160)), (END, None)]);
    assert_eq!((stuck.progress(), stuck.lag_seconds), (Stuck, None));
    assert_eq!(stuck.behind_since_ms, Some(at(0)));
    assert_eq!(stage.points("g"), [(0, END - 5)]);
}

#[test]
fn a_group_without_members_never_keeps_up() {
    let mut stage = TrackerStage::default();
    for round in 0..8 {
        stage.add("g", 0, &[CAUGHT_UP]).last_commit = Some(Timestamp::from_millis(at(0)));
        assert_eq!(
            stage.tick().progress(),
            if round < 6 { NoMembers } else { Idle }
        );
    }
}

#[test]
fn a_share_group_has_the_lag_of_the_topics_in_use_unless_a_leader_is_silent() {
    let mut stage = TrackerStage::default();
    let mut sample = |members, partitions: &[(Option<i64>, bool)]| {
        stage.add("g", members, &[]).partitions = None;
        let lag =
            |(partition, &(records, is_in_use)): (i32, &(Option<i64>, bool))| SharedPartitionLag {
                topic: TopicName::new("orders").unwrap(),
                partition,
                lag: records.map(|records| LagAmount {
                    records,
                    seconds: records as f64,
                }),
                is_in_use,
            };
        let lags = (0..).zip(partitions).map(lag).collect();
        stage
            .offsets
            .shared
            .insert(GroupName::new("g").unwrap(), lags);
        let summary = stage.tick();
        (summary.progress(), summary.lag_records)
    };
    let partitions = [(Some(3), true), (Some(4), true), (Some(500), false)];
    assert_eq!(sample(1, &partitions), (KeepsUp, Some(7)));
    assert_eq!(
        sample(1, &[(Some(3), true), (None, true)]),
        (Unspecified, None)
    );
    assert_eq!(sample(0, &[(Some(500), true)]), (Abandoned, Some(500)));
}

#[test]
fn a_group_whose_members_are_no_consumers_has_no_lag() {
    let mut stage = TrackerStage::default();
    stage.add("g", 2, &[]).partitions = None;
    let summary = stage.tick();
    assert_eq!(
        (summary.progress(), summary.lag_records),
        (Unspecified, None)
    );
    assert_eq!(stage.points("g"), []);
}

#[test]
fn a_jumping_clock_makes_no_group_stuck() {
    for jump in [-86_400, 86_400] {
        let mut stage = TrackerStage::default();
        stage.sample(1, &[(5, Some(100))]);
        stage.second += jump;
        let after = stage.sample(1, &[(5, Some(100))]);
        assert_eq!(after.progress(), Behind);
        assert!(after.behind_since_ms.unwrap() <= at(stage.second));
    }
}

#[test]
fn only_regular_samples_make_history_and_zeros_take_no_memory() {
    let mut stage = TrackerStage::default();
    stage.sample(1, &[CAUGHT_UP]);
    assert_eq!(stage.sample(1, &[CAUGHT_UP]).last_hour, [0.0_f32; 0]);
    stage.add("g", 1, &[(END - 9, Some(1))]);
    stage.observe(SampleOccasion::Request, true);
    assert!(!stage.tracker.0.values().any(TrackedGroup::holds_points));
    assert_eq!(stage.sample(1, &[(END - 2, Some(4))]).last_hour, [0.0, 4.0]);
    assert_eq!(stage.points("g"), [(0, 0), (10, 0), (20, 2)]);
}

#[test]
fn a_group_is_forgotten_once_a_complete_sample_lacks_it() {
    let mut stage = TrackerStage::default();
    stage.sample(1, &[CAUGHT_UP]);
    stage.observe(SampleOccasion::Tick, false);
    assert_eq!(stage.points("g"), [(0, 0)]);
    stage.tick();
    assert!(stage.tracker.0.is_empty());
}

#[test]
fn a_group_that_is_behind_takes_the_memory_of_one_that_is_not() {
    let mut stage = TrackerStage::default();
    for age in [5, 100] {
        for number in 0..HISTORIES_MAX + 50 {
            stage.add(&format!("a{number:05}"), 1, &[(1, Some(5))]);
        }
        stage.add("z", 1, &[(2, Some(age))]);
        stage.tick();
        let held = stage.tracker.0.values().filter(|one| one.holds_points());
        assert_eq!(held.count(), HISTORIES_MAX);
    }
    assert_eq!(stage.points("z"), [(10, END - 2)]);
    assert_eq!(stage.points("a00000"), []);
    assert_eq!(stage.points("a00001").len(), 2);
}

#[test]
fn a_topic_that_the_members_no_longer_read_does_not_count() {
    let mut stage = TrackerStage::default();
    for _ in 0..10 {
        let group = stage.add("g", 1, &[(5, Some(9_000)), CAUGHT_UP]);
        let positions = group.partitions.as_mut().unwrap();
        positions[0].owner = None;
        positions[1].topic_id = TopicId::from_bytes([2; 16]);
        let (id, _) = next_read(&positions[1]);
        stage.offsets.ends.insert(id, END);
        let seen = stage.tick();
        assert_eq!((seen.progress(), seen.lag_records), (KeepsUp, Some(0)));
    }
}

#[test]
fn a_partition_without_a_commit_counts_from_the_end_first_seen_once_that_has_moved() {
    let mut stage = TrackerStage::default();
    for round in 0..20 {
        let group = stage.add("g", 1, &[(0, Some(9_000))]);
        let position = &mut group.partitions.as_mut().unwrap()[0];
        position.committed = None;
        let (id, _) = next_read(position);
        stage
            .offsets
            .ends
            .insert(id, END + if round < 10 { 0 } else { 3 });
        let newer = (round >= 10).then_some(UnreadRecord {
            offset: END,
            timestamp_ms: None,
        });
        stage.offsets.firsts.insert((id, END), newer);
        let expected = match round {
            0..10 => (Unspecified, None),
            10..17 => (KeepsUp, Some(3)),
            _ => (Stuck, Some(3)),
        };
        let seen = stage.tick();
        assert_eq!((seen.progress(), seen.lag_records), expected, "{round}");
    }
}
