//! The limits of one coordinator, at their real sizes. `Stage` serializes the whole state in every round, which is too
//! slow here.

use std::sync::Arc;

use bytes::Bytes;
use model::{GroupName, Offset};

use super::super::classic::ClassicMember;
use super::super::delete::DeleteGroup;
use super::super::group::GroupRecord;
use super::super::request::{CoordinatorRequest, DecisionContext};
use super::super::round::CoordinatorRound;
use super::super::sessions::MemberSessions;
use super::super::state::{CoordinatorEntry, CoordinatorState, StoredGroup};
use super::super::{CommitOffsets, JoinClassicGroup, JoinGroup, NewOffset};
use super::classic::joining;
use super::stage::{Stage, member, named_partition, settings};
use crate::GroupError;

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
}

/// Decides a request in a round of its own and applies the changes. A request that waits for its answer is admitted.
fn admit(
    stage: &Stage,
    state: &mut CoordinatorState,
    mut request: impl CoordinatorRequest,
) -> Result<(), GroupError> {
    let mut round = CoordinatorRound::new(
        state,
        &stage.cluster,
        (stage.now, stage.time),
        &|_| false,
        u64::MAX,
    );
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
            of: "bytes of subscriptions and assignments",
        })
    };
    let heavy = Arc::new(ClassicMember {
        assignment: Bytes::from(vec![0_u8; 1 << 20]),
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

    // The fillers lose their members.
    fill(&mut state, 257, &GroupRecord::default());
    admit(&stage, &mut state, large("running", "c")).unwrap();
    admit(&stage, &mut state, large("new", "a")).unwrap();
}
