//! The limits of one coordinator, at their real sizes. `Stage` serializes the whole state in every round, which is too
//! slow here.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{GroupName, Offset};

use super::super::classic::{ClassicMember, ClassicPhase};
use super::super::delete::{DeleteGroup, expire_offsets};
use super::super::group::{GROUP_BYTES_MAX, GroupRecord, MEMBER_BYTES};
use super::super::machine::encode;
use super::super::request::{CoordinatorRequest, DecisionContext};
use super::super::round::{CoordinatorRound, ROUND_BYTES_MAX};
use super::super::sessions::MemberSessions;
use super::super::state::{CoordinatorEntry, CoordinatorState, StoredGroup};
use super::super::{CommitOffsets, JoinClassicGroup, JoinGroup, NewOffset, SyncClassicGroup};
use super::classic::joining;
use super::stage::{Stage, member, named_partition, settings};
use crate::{CoordinatorTenure, GroupError, GroupsMachine, RoundInputs, coordinator_work};

fn name(text: &str) -> GroupName {
    GroupName::new(text).unwrap()
}

/// Sets the groups `filler-0`, `filler-1` … which all share the memory of `group`.
fn fill(state: &mut CoordinatorState, count: usize, group: &GroupRecord) {
    let kept = StoredGroup {
        group: Arc::new(group.clone()),
        ..StoredGroup::default()
    };
    let fillers = (0..count).map(|number| (name(&format!("filler-{number}")), kept.clone()));
    state.groups.extend(fillers);
    state.member_bytes = state.groups.values().map(|it| it.group.memory()).sum();
}

/// Decides a request in a round of its own and applies the changes. A request that waits for its answer is admitted.
fn admit(
    stage: &Stage,
    state: &mut CoordinatorState,
    mut request: impl CoordinatorRequest,
) -> Result<(), GroupError> {
    let mut round = CoordinatorRound::new(state, &stage.cluster, (stage.now, stage.time), u64::MAX);
    round.member_bytes_max = 512 << 20;
    let answer = request.decide(&mut DecisionContext {
        round: &mut round,
        sessions: &mut MemberSessions::default(),
    });
    let decided = round.decided();
    assert!(state.apply(CoordinatorEntry {
        version: decided.version,
        metadata: 0,
        changes: decided.changes,
    }));
    answer.map(drop)
}

fn join(group: &str, id: &str) -> JoinGroup {
    JoinGroup::new(name(group), member(id), settings(&["t"]), None)
}

fn join_classic(group: &str, id: &str, metadata_bytes: usize) -> JoinClassicGroup {
    let mut request = joining(id, &["range"]);
    request.group = name(group);
    request.protocols[0].metadata = Bytes::from(vec![0_u8; metadata_bytes]);
    request
}

fn commit(group: &str) -> CommitOffsets {
    let offset = NewOffset {
        offset: Some(Offset::new(1)),
        leader_epoch: None,
        metadata: String::new(),
    };
    CommitOffsets {
        group: name(group),
        by: None,
        offsets: vec![(named_partition("t", 0), offset)],
    }
}

#[test]
fn a_coordinator_at_its_group_limit_refuses_new_groups_until_one_is_deleted() {
    let (stage, mut state) = (Stage::of(&[("t", 1)]), CoordinatorState::default());
    fill(&mut state, 99_999, &GroupRecord::default());
    admit(&stage, &mut state, join("last", "a")).unwrap();

    let full = Err(GroupError::CoordinatorFull {
        group: name("new"),
        limit: 100_000,
        of: "groups",
    });
    assert_eq!(admit(&stage, &mut state, join("new", "a")), full);
    assert_eq!(admit(&stage, &mut state, join_classic("new", "a", 0)), full);
    assert_eq!(admit(&stage, &mut state, commit("new")), full);
    assert_eq!(state.groups.len(), 100_000);

    admit(&stage, &mut state, join("last", "b")).unwrap();
    admit(&stage, &mut state, commit("filler-0")).unwrap();
    assert_eq!(state.groups[&name("filler-0")].offsets.len(), 1);

    let group = name("filler-1");
    admit(&stage, &mut state, DeleteGroup { group }).unwrap();
    admit(&stage, &mut state, join("new", "a")).unwrap();
    assert!(state.groups.contains_key(&name("new")));
}

#[test]
fn a_coordinator_over_its_byte_limit_refuses_large_members_of_new_groups_before_running_ones() {
    let (stage, mut state) = (Stage::of(&[]), CoordinatorState::default());
    let large = |group: &str, id: &str| join_classic(group, id, 4 << 10);
    let full = |group: &str, limit: usize| -> Result<(), GroupError> {
        Err(GroupError::CoordinatorFull {
            group: name(group),
            limit,
            of: "bytes of members, its share of members_memory_max",
        })
    };
    let heavy = Arc::new(ClassicMember {
        assignment: Bytes::from(vec![0_u8; (1 << 20) - "heavy".len() - MEMBER_BYTES]),
        ..ClassicMember::default()
    });
    let mut mebibyte = GroupRecord::default();
    mebibyte.classic.members.insert(member("heavy"), heavy);
    fill(&mut state, 128, &mebibyte);
    admit(&stage, &mut state, large("running", "a")).unwrap();

    let refused = admit(&stage, &mut state, large("new", "a"));
    assert_eq!(refused, full("new", 128 << 20));
    admit(&stage, &mut state, large("running", "b")).unwrap();
    admit(&stage, &mut state, join_classic("small", "a", 100)).unwrap();

    fill(&mut state, 257, &mebibyte);
    let refused = admit(&stage, &mut state, large("running", "c"));
    assert_eq!(refused, full("running", 256 << 20));
    admit(&stage, &mut state, join_classic("small", "b", 100)).unwrap();

    fill(&mut state, 512, &mebibyte);
    let refused = admit(&stage, &mut state, join_classic("small", "c", 100));
    assert_eq!(refused, full("small", 512 << 20));
    admit(&stage, &mut state, commit("other")).unwrap();

    // The fillers lose their members.
    fill(&mut state, 512, &GroupRecord::default());
    admit(&stage, &mut state, large("running", "c")).unwrap();
    admit(&stage, &mut state, large("new", "a")).unwrap();
}

#[test]
fn all_that_a_member_sends_counts_towards_the_size_of_its_group() {
    let (stage, mut state) = (Stage::of(&[]), CoordinatorState::default());
    let long = || "x".repeat(GROUP_BYTES_MAX);
    let (mut classic, mut consumer) = (vec![joining("a", &["range"]); 4], vec![join("g", "a"); 2]);
    classic[0].client_id = long();
    classic[1].instance = Some(long());
    classic[2].protocol_type = long();
    classic[3].protocols.resize(100_000, Default::default());
    consumer[0].settings.client_id = long();
    consumer[1].settings.instance = Some(long());
    let mut answers = Vec::from_iter(classic.into_iter().map(|it| admit(&stage, &mut state, it)));
    answers.extend(consumer.into_iter().map(|it| admit(&stage, &mut state, it)));
    let is_refused = |answer| matches!(answer, Err(GroupError::TooLarge { .. }));
    assert_eq!(
        Vec::from_iter(answers.into_iter().map(is_refused)),
        [true; 6]
    );
}

/// Version 0.1.0 counts less of each member.
#[test]
fn a_group_that_is_stored_above_its_size_keeps_its_members_and_does_not_grow() {
    let stage = Stage::of(&[]);
    let client_id = "x".repeat(GROUP_BYTES_MAX / 2);
    let classic = |id: &str| JoinClassicGroup {
        client_id: client_id.clone(),
        ..join_classic("filler-0", id, 10)
    };
    let consumer = |id: &str| {
        let mut request = join("filler-0", id);
        request.settings.client_id.clone_from(&client_id);
        request
    };
    let is_too_large = |answer| matches!(answer, Err(GroupError::TooLarge { .. }));
    let with_twin = |state: &mut CoordinatorState| {
        let mut group = GroupRecord::clone(&state.groups[&name("filler-0")].group);
        let classic = group.classic.members.get(&member("a")).cloned();
        (group.classic.members).extend(classic.map(|it| (member("b"), it)));
        let consumer = group.consumer.members.get(&member("a")).cloned();
        (group.consumer.members).extend(consumer.map(|it| (member("b"), it)));
        fill(state, 1, &group);
    };

    let mut state = CoordinatorState::default();
    admit(&stage, &mut state, classic("a")).unwrap();
    with_twin(&mut state);
    let mut again = classic("a");
    again.member = Some(member("a"));
    admit(&stage, &mut state, again.clone()).unwrap();
    again.client_id.push('x');
    assert!(is_too_large(admit(&stage, &mut state, again)));
    assert!(is_too_large(admit(&stage, &mut state, classic("c"))));

    let mut state = CoordinatorState::default();
    admit(&stage, &mut state, consumer("a")).unwrap();
    with_twin(&mut state);
    admit(&stage, &mut state, consumer("a")).unwrap();
    assert!(is_too_large(admit(&stage, &mut state, consumer("c"))));
}

#[test]
fn a_follower_that_asks_for_its_assignment_takes_nothing_of_a_round() {
    let (stage, mut state) = (Stage::of(&[]), CoordinatorState::default());
    let large = ClassicMember {
        assignment: Bytes::from(vec![0_u8; ROUND_BYTES_MAX]),
        ..ClassicMember::default()
    };
    let mut group = GroupRecord::default();
    group.classic.phase = ClassicPhase::Stable;
    group.classic.members.insert(member("a"), Arc::new(large));
    fill(&mut state, 1, &group);
    let mut request = SyncClassicGroup {
        group: name("filler-0"),
        member: member("a"),
        instance: None,
        generation: group.generation_of(&member("a")),
        assignments: Default::default(),
        progress: Default::default(),
    };
    let clocks = (stage.now, stage.time);
    let mut round = CoordinatorRound::new(&state, &stage.cluster, clocks, u64::MAX);
    let assignment = request.decide(&mut DecisionContext {
        round: &mut round,
        sessions: &mut MemberSessions::default(),
    });
    assert_eq!(assignment.unwrap().unwrap().len(), ROUND_BYTES_MAX);
    assert!(!round.is_full());
}

#[test]
fn timers_that_are_due_together_take_several_rounds() {
    let (stage, hour) = (Stage::of(&[]), Duration::from_secs(3600));
    let with_member = |session_timeout_ms: u32| {
        let one = ClassicMember {
            session_timeout_ms,
            client_id: "c".repeat(1_000),
            assignment: Bytes::from_static(b"old"),
            has_joined: true,
            ..ClassicMember::default()
        };
        let mut group = GroupRecord::default();
        group.classic.members.insert(member("a"), Arc::new(one));
        group
    };
    // Unused groups, silent members, and rebalances whose first wait ends.
    let is_small = [
        GroupRecord::default(),
        with_member(0),
        with_member(u32::MAX),
    ]
    .map(|group| {
        let (mut state, mut sessions) = (CoordinatorState::default(), MemberSessions::default());
        let kept = StoredGroup {
            group: Arc::new(group),
            ..StoredGroup::default()
        };
        let names = (0..10_000).map(|number| name(&format!("{number:0>500}")));
        state.groups.extend(names.map(|name| (name, kept.clone())));
        sessions.adopt(&state, stage.now);
        let clocks = (stage.now, stage.time);
        let mut round = CoordinatorRound::new(&state, &stage.cluster, clocks, u64::MAX);
        for name in state.groups.keys() {
            sessions.advance_rebalance(name, &mut round);
        }
        round.now += hour;
        expire_offsets(&mut round, hour);
        sessions.expire(&mut round);
        let bytes = encode(&round.decided().changes).unwrap().len();
        (1_000..2 * ROUND_BYTES_MAX).contains(&bytes)
    });
    assert_eq!(is_small, [true; 3]);
}

#[test]
fn many_rebalances_are_visited_at_each_tick_and_not_in_each_round() {
    let (stage, mut state) = (Stage::of(&[]), CoordinatorState::default());
    let joined = ClassicMember {
        session_timeout_ms: u32::MAX,
        has_joined: true,
        ..ClassicMember::default()
    };
    let mut group = GroupRecord::default();
    group.classic.members.insert(member("a"), Arc::new(joined));
    fill(&mut state, 1_000, &group);
    let mut sessions = MemberSessions::default();
    sessions.adopt(&state, stage.now);
    let round_at = |millis| {
        let clocks = (stage.now + Duration::from_millis(millis), stage.time);
        CoordinatorRound::new(&state, &stage.cluster, clocks, u64::MAX)
    };
    for name in state.groups.keys() {
        sessions.advance_rebalance(name, &mut round_at(0));
    }
    // The first wait ends at 300 ms, between the ticks at 200 and 450 ms.
    let completed = [200, 400, 450].map(|millis| {
        let mut round = round_at(millis);
        sessions.expire(&mut round);
        round.decided().changed.len()
    });
    assert_eq!(completed, [0, 0, 1_000]);
}

#[test]
fn short_topic_names_count_with_their_memory_and_not_with_their_length() {
    let (stage, mut state) = (Stage::of(&[]), CoordinatorState::default());
    let names: Vec<_> = (0..1_000).map(|number| number.to_string()).collect();
    let mut request = join("g", "a");
    request.settings = settings(&Vec::from_iter(names.iter().map(String::as_str)));
    admit(&stage, &mut state, request).unwrap();
    assert!(state.member_bytes > 1_000 * 48, "{}", state.member_bytes);
}

#[test]
fn a_round_decides_requests_however_long_the_timers_of_its_members_take() {
    let (stage, mut state) = (Stage::of(&[("t", 1)]), CoordinatorState::default());
    let mut group = GroupRecord::default();
    let one = Arc::new(ClassicMember {
        session_timeout_ms: 1_800_000,
        ..ClassicMember::default()
    });
    group.classic.members.insert(member("a"), one);
    fill(&mut state, 30_000, &group);
    let (caller, _response) = tokio::sync::oneshot::channel();
    let mut tenure = CoordinatorTenure::begin(stage.now);
    tenure.waiting.push(coordinator_work(commit("new"), caller));
    tenure.decide(&RoundInputs {
        machine: &GroupsMachine::with(state),
        cluster: &stage.cluster,
        time: stage.time,
        offsets_retention: Duration::MAX,
        offset_bytes_max: u64::MAX,
        member_bytes_max: usize::MAX,
    });
    assert!(tenure.has_responses());
}
