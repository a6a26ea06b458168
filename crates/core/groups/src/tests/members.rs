use std::collections::BTreeSet;
use std::time::Duration;

use super::super::group::GroupState;
use super::super::{MemberAssignment, MemberSettings, TopicSubscription};
use super::stage::{Stage, group, heartbeat, member, named_partition, settings, topic};
use crate::GroupError;

fn partitions(assignment: &MemberAssignment) -> Vec<u32> {
    assignment
        .partitions
        .iter()
        .map(|(_, partition)| partition.get())
        .collect()
}

fn is_unknown<T: std::fmt::Debug>(answer: Result<T, GroupError>) -> bool {
    matches!(answer, Err(GroupError::UnknownMember { .. }))
}

#[test]
fn a_partition_moves_only_after_its_release_and_other_members_do_not_pause() {
    let mut stage = Stage::of(&[("t", 4)]);
    let first = stage.join("a", settings(&["t"])).unwrap();
    assert_eq!(partitions(&first), [0, 1, 2, 3]);
    let second = stage.join("b", settings(&["t"])).unwrap();
    assert_eq!(
        partitions(&second),
        [0_u32; 0],
        "the first one processes them still"
    );
    let assignment = stage.beat("a", &first).unwrap();
    assert_eq!(partitions(&assignment), [0, 1]);
    assert_eq!(assignment.epoch, first.epoch, "it was given nothing");
    assert_eq!(partitions(&stage.beat("b", &second).unwrap()), [0_u32; 0]);
    // It still holds them while it finishes.
    let busy = MemberAssignment {
        partitions: first.partitions.clone(),
        epoch: assignment.epoch,
    };
    stage.beat("a", &busy).unwrap();
    assert_eq!(partitions(&stage.beat("b", &second).unwrap()), [0_u32; 0]);
    assert_eq!(stage.group().unwrap().state(), GroupState::Reconciling);
    stage.beat("a", &assignment).unwrap();
    let given = stage.beat("b", &second).unwrap();
    assert_eq!(partitions(&given), [2, 3]);
    assert!(given.epoch > assignment.epoch);
    assert_eq!(stage.group().unwrap().state(), GroupState::Stable);
}

#[test]
fn a_heartbeat_that_comes_late_gives_up_nothing_that_was_given_since() {
    let mut stage = Stage::of(&[("t", 2)]);
    let joined = stage.join("a", settings(&["t"])).unwrap();
    stage.join("b", settings(&["t"])).unwrap();
    // `a` holds both. A heartbeat sent before that assignment arrives now.
    let late = MemberAssignment {
        epoch: 0,
        partitions: BTreeSet::new(),
    };
    stage.beat("a", &late).unwrap();
    let other = stage.beat("b", &late).unwrap();
    assert_eq!(
        partitions(&other),
        [0_u32; 0],
        "a processes it, whatever it said long ago"
    );
    let assignment = stage.beat("a", &joined).unwrap();
    stage.beat("a", &assignment).unwrap();
    assert_eq!(partitions(&stage.beat("b", &late).unwrap()).len(), 1);
}

#[test]
fn a_heartbeat_waits_for_news_and_not_for_ever() {
    let mut stage = Stage::of(&[("t", 2)]);
    let assignment = stage.join("a", settings(&["t"])).unwrap();
    let by = stage.now + Duration::from_secs(3);
    let mut held = heartbeat("a", &assignment, by);
    assert!(stage.ask(&mut held).is_none());
    stage.join("b", settings(&["t"])).unwrap();
    let news = stage.ask(&mut held).expect("there is news").unwrap();
    assert_eq!(partitions(&news), [0]);
    let mut quiet = heartbeat("a", &news, by);
    assert!(stage.ask(&mut quiet).is_none());
    stage.pass(Duration::from_secs(3));
    assert_eq!(
        stage
            .ask(&mut quiet)
            .expect("its deadline has passed")
            .unwrap(),
        news
    );
}

#[test]
fn no_heartbeat_waits_so_long_that_its_member_runs_out_of_time() {
    let mut stage = Stage::of(&[("t", 2)]);
    let assignment = stage.join("a", settings(&["t"])).unwrap();
    let by = stage.now + Duration::from_secs(60);
    let mut patient = heartbeat("a", &assignment, by);
    assert!(stage.ask(&mut patient).is_none());
    stage.pass(Duration::from_secs(4));
    assert_eq!(
        stage.ask(&mut patient).expect("is answered").unwrap(),
        assignment
    );
}

#[test]
fn who_is_silent_loses_everything_and_has_to_join_again() {
    let mut stage = Stage::of(&[("t", 2)]);
    let first = stage.join("a", settings(&["t"])).unwrap();
    let second = stage.join("b", settings(&["t"])).unwrap();
    stage.pass(Duration::from_secs(9));
    stage.beat("b", &second).unwrap();
    stage.pass(Duration::from_secs(1));
    assert!(is_unknown(stage.beat("a", &first)));
    assert_eq!(partitions(&stage.beat("b", &second).unwrap()), [0, 1]);
    assert_eq!(
        partitions(&stage.join("a", settings(&["t"])).unwrap()),
        [0_u32; 0]
    );
}

#[test]
fn whose_connection_breaks_is_missed_sooner_unless_it_is_heard_of_again() {
    let mut stage = Stage::of(&[("t", 2)]);
    let assignment = stage.join("a", settings(&["t"])).unwrap();
    let by = stage.now + Duration::from_secs(5);
    let mut lost = heartbeat("a", &assignment, by);
    assert!(stage.ask(&mut lost).is_none());
    assert!(stage.ask(&mut heartbeat("a", &assignment, by)).is_none());
    stage.break_off(&lost);
    stage.pass(Duration::from_secs(4));
    assert!(
        stage.beat("a", &assignment).is_ok(),
        "another connection has taken over"
    );
    let mut last = heartbeat("a", &assignment, stage.now + Duration::from_secs(5));
    assert!(stage.ask(&mut last).is_none());
    stage.break_off(&last);
    stage.pass(Duration::from_secs(4));
    assert!(is_unknown(stage.beat("a", &assignment)));
}

#[test]
fn who_does_not_give_its_partitions_up_in_time_is_taken_out() {
    let mut stage = Stage::of(&[("t", 2)]);
    let hasty = MemberSettings {
        rebalance_timeout_ms: 5_000,
        ..settings(&["t"])
    };
    let stubborn = stage.join("a", hasty).unwrap();
    let other = stage.join("b", settings(&["t"])).unwrap();
    for _ in 0..4 {
        stage.beat("a", &stubborn).unwrap();
        stage.beat("b", &other).unwrap();
        stage.pass(Duration::from_secs(1));
    }
    stage.pass(Duration::from_secs(1));
    stage.pass(Duration::from_secs(1));
    assert!(is_unknown(stage.beat("a", &stubborn)));
    assert_eq!(partitions(&stage.beat("b", &other).unwrap()), [0, 1]);
}

#[test]
fn an_instance_takes_over_what_its_last_run_had_and_fences_it() {
    let mut stage = Stage::of(&[("t", 4)]);
    let instance = |name: &str| MemberSettings {
        instance: Some(name.to_owned()),
        ..settings(&["t"])
    };
    let first = stage.join("a-1", instance("a")).unwrap();
    let second = stage.join("b-1", instance("b")).unwrap();
    let first = stage.beat("a-1", &first).unwrap();
    stage.beat("a-1", &first).unwrap();
    let second = stage.beat("b-1", &second).unwrap();
    let next = stage.join("a-2", instance("a")).unwrap();
    assert_eq!(next.partitions, first.partitions);
    assert!(
        next.epoch > second.epoch,
        "commits of the last run are recognized by their generation"
    );
    assert!(is_unknown(stage.beat("a-1", &first)));
    assert_eq!(stage.beat("b-1", &second).unwrap(), second, "nothing moves");
}

#[test]
fn new_partitions_and_topics_are_noticed_and_those_deleted_are_let_go() {
    let mut stage = Stage::of(&[("logs-a", 1), ("other", 1)]);
    let by_pattern = MemberSettings {
        subscription: TopicSubscription {
            topics: [topic("later")].into(),
            pattern: Some("logs-.*".to_owned()),
        },
        ..settings(&[])
    };
    let mut assignment = stage.join("a", by_pattern).unwrap();
    assert_eq!(assignment.partitions, [named_partition("logs-a", 0)].into());
    stage.create("logs-b", 1);
    stage.create("my-logs-c", 1);
    stage.create("later", 1);
    stage.grow("logs-a", 1);
    assignment = stage.beat("a", &assignment).unwrap();
    let all = [
        named_partition("logs-a", 0),
        named_partition("logs-a", 1),
        named_partition("logs-b", 0),
        named_partition("later", 0),
    ];
    assert_eq!(assignment.partitions, all.into());
    stage.delete("logs-a");
    assignment = stage.beat("a", &assignment).unwrap();
    assert_eq!(
        assignment.partitions,
        [named_partition("logs-b", 0), named_partition("later", 0)].into()
    );
}

#[test]
fn another_coordinator_keeps_the_members_and_gives_them_their_time() {
    let mut stage = Stage::of(&[("t", 2)]);
    let assignment = stage.join("a", settings(&["t"])).unwrap();
    stage.pass(Duration::from_secs(9));
    stage.fail_over();
    stage.pass(Duration::from_secs(9));
    assert_eq!(stage.beat("a", &assignment).unwrap(), assignment);
}

#[test]
fn who_leaves_is_replaced_at_once_and_is_unknown_then() {
    let mut stage = Stage::of(&[("t", 2)]);
    stage.join("a", settings(&["t"])).unwrap();
    let other = stage.join("b", settings(&["t"])).unwrap();
    stage.leave("a").unwrap();
    assert_eq!(partitions(&stage.beat("b", &other).unwrap()), [0, 1]);
    assert!(is_unknown(stage.leave("a")));
}

#[test]
fn a_pattern_that_does_not_compile_says_why() {
    let pattern = TopicSubscription {
        pattern: Some("logs-(".to_owned()),
        ..TopicSubscription::default()
    };
    let error = pattern.check().unwrap_err();
    assert_eq!(error.pattern, "logs-(");
    assert_eq!(error.reason, "unclosed group");
}

#[test]
fn a_group_has_no_more_members_than_it_may() {
    let mut stage = Stage::of(&[("t", 1)]);
    stage.join("a", settings(&["t"])).unwrap();
    let limit = super::super::group::MEMBERS_MAX;
    stage.round(|context| {
        let members = &mut context.round.group_mut(&group()).consumer.members;
        let known = members.values().next().unwrap().clone();
        let idle = super::super::consumer::ConsumerMember {
            settings: known.settings.clone(),
            ..Default::default()
        };
        for number in 1..limit {
            members.insert(
                member(&format!("m-{number}")),
                std::sync::Arc::new(idle.clone()),
            );
        }
    });
    let refused = stage.join("z", settings(&["t"]));
    assert!(
        matches!(refused, Err(GroupError::TooManyMembers { .. })),
        "{refused:?}"
    );
}

#[test]
fn who_is_killed_is_missed_soon_but_an_instance_is_waited_for_as_long_as_its_session_lasts() {
    let mut stage = Stage::of(&[("t", 2)]);
    let instance = MemberSettings {
        instance: Some("pod-0".to_owned()),
        ..settings(&["t"])
    };
    let waits = |stage: &mut Stage, name: &str, assignment: &MemberAssignment| {
        let mut beat = heartbeat(name, assignment, stage.now + Duration::from_secs(3));
        assert!(stage.ask(&mut beat).is_none());
        beat
    };
    let assignment = stage.join("a", instance).unwrap();
    let beat = waits(&mut stage, "a", &assignment);
    stage.break_off(&beat);
    stage.pass(Duration::from_secs(9));
    assert!(stage.has_member("a"));
    stage.pass(Duration::from_secs(2));
    assert!(stage.group().unwrap().is_empty(), "its session is over");

    let assignment = stage.join("b", settings(&["t"])).unwrap();
    let beat = waits(&mut stage, "b", &assignment);
    stage.break_off(&beat);
    stage.pass(Duration::from_secs(3));
    assert!(stage.group().unwrap().is_empty());
}

#[test]
fn a_member_that_takes_an_instances_place_gives_up_what_it_had_itself() {
    let mut stage = Stage::of(&[("t", 4)]);
    let instance = MemberSettings {
        instance: Some("pod-0".to_owned()),
        ..settings(&["t"])
    };
    let first = stage.join("a", settings(&["t"])).unwrap();
    let second = stage.join("b", instance.clone()).unwrap();
    let assignment = stage.beat("a", &first).unwrap();
    stage.beat("a", &assignment).unwrap();
    assert_eq!(partitions(&stage.beat("b", &second).unwrap()).len(), 2);
    let assignment = stage.join("a", instance).unwrap();
    assert_eq!(
        partitions(&assignment),
        [0, 1, 2, 3],
        "no other member is left to own them"
    );
}

#[test]
#[ignore = "long"]
fn members_do_not_want_more_topics_by_name_than_a_group_may_hold() {
    let mut stage = Stage::of(&[("t", 1)]);
    let names: Vec<_> = (0..9_000).map(|number| format!("{number:0>200}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    stage.join("a", settings(&names)).unwrap();
    stage.join("b", settings(&names)).unwrap();
    let refused = stage.join("c", settings(&names));
    assert!(
        matches!(refused, Err(GroupError::TooLarge { .. })),
        "{refused:?}"
    );
    stage
        .join("b", settings(&names))
        .expect("it is counted once");
}

#[test]
fn each_partition_may_take_its_time_to_be_given_up_whatever_was_before() {
    let mut stage = Stage::of(&[("t", 6)]);
    let joined = stage.join("a", settings(&["t"])).unwrap();
    // Sends heartbeats with the held partitions for some seconds.
    let hold = |stage: &mut Stage, count: u32, seconds: u64| {
        let held = MemberAssignment {
            epoch: joined.epoch,
            partitions: (0..count)
                .map(|partition| named_partition("t", partition))
                .collect(),
        };
        for _ in 0..seconds / 5 {
            for (name, held) in [
                ("a", &held),
                ("b", &MemberAssignment::default()),
                ("c", &MemberAssignment::default()),
            ] {
                let _ = stage.beat(name, held);
            }
            stage.pass(Duration::from_secs(5));
        }
    };
    stage.join("b", settings(&["t"])).unwrap();
    hold(&mut stage, 6, 35);
    stage.join("c", settings(&["t"])).unwrap();
    hold(&mut stage, 6, 10);
    // Three partitions are released. The one revoked later is held for half a minute.
    hold(&mut stage, 3, 30);
    assert!(stage.has_member("a"));
    hold(&mut stage, 3, 40);
    assert!(!stage.has_member("a"));
}

#[test]
fn the_next_coordinator_completes_work_that_a_full_round_deferred() {
    let mut stage = Stage::of(&[("t", 2)]);
    let first = stage.join("a", settings(&["t"])).unwrap();
    stage.join("b", settings(&["t"])).unwrap();
    let assignment = stage.beat("a", &first).unwrap();
    stage.beat("a", &assignment).unwrap();
    stage.is_full = true;
    stage.leave("b").unwrap();
    assert_eq!(stage.group().unwrap().state(), GroupState::Reconciling);
    stage.is_full = false;
    stage.fail_over();
    assert_eq!(partitions(&stage.beat("a", &assignment).unwrap()), [0, 1]);
}
