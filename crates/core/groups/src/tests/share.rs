use std::time::Duration;

use super::super::assign::ServerAssignor;
use super::super::delete::DeleteGroup;
use super::super::describe::DescribeGroup;
use super::super::machine::encode;
use super::super::request::CoordinatorRequest;
use super::super::{
    CommitOffsets, DeleteOffsets, GroupProtocol, GroupState, LeaveGroup, LeaveShareGroup,
    MemberAssignment, RequireEmptyShareGroup, SESSION_TIMEOUT, ShareHeartbeat,
};
use super::classic::joining;
use super::stage::{Stage, group, member, settings, topic};
use crate::GroupError;

fn heartbeat(name: &str, epoch: Option<u32>, topics: Option<&[&str]>) -> ShareHeartbeat {
    ShareHeartbeat {
        group: group(),
        member: member(name),
        epoch,
        topics: topics.map(|names| names.iter().map(|name| topic(name)).collect()),
        client_id: name.to_owned(),
        client_host: String::new(),
    }
}

fn join(stage: &mut Stage, name: &str) -> Result<u32, GroupError> {
    let joined = stage.answer(heartbeat(name, None, Some(&["t"])));
    joined.map(|joined| joined.epoch)
}

fn leaving(name: &str) -> LeaveGroup {
    LeaveGroup {
        group: group(),
        member: member(name),
    }
}

fn require_empty(stage: &mut Stage, creates: bool) -> Result<(), GroupError> {
    let group = group();
    stage.answer(RequireEmptyShareGroup { group, creates })
}

fn other_kind(kind: GroupProtocol) -> Option<GroupError> {
    let group = group();
    Some(GroupError::OtherKind { group, kind })
}

#[test]
fn only_a_members_own_subscription_changes_its_epoch() {
    let mut stage = Stage::of(&[("t", 1)]);
    assert_eq!(join(&mut stage, "a"), Ok(1));
    assert_eq!(join(&mut stage, "b"), Ok(2));
    assert_eq!(join(&mut stage, "a"), Ok(1), "a repeated join");
    stage.grow("t", 2);
    let same = stage.answer(heartbeat("a", Some(1), None)).unwrap();
    assert_eq!((same.epoch, same.topics), (1, [topic("t")].into()));
    let changed = stage.answer(heartbeat("a", Some(1), Some(&["u"]))).unwrap();
    assert_eq!((changed.epoch, &changed.topics), (3, &[topic("u")].into()));
    assert_eq!(stage.answer(heartbeat("a", Some(1), None)), Ok(changed));
    let ahead = stage.answer(heartbeat("a", Some(4), None));
    assert!(matches!(ahead, Err(GroupError::StaleGeneration { .. })));
    let described = stage.answer(DescribeGroup { group: group() }).unwrap();
    let listing = described.listing;
    assert_eq!((listing.state, listing.members), (GroupState::Stable, 2));
    assert_eq!(listing.protocol, Some(GroupProtocol::Share));
    assert_eq!(listing.protocol_type, "share");
}

#[test]
fn members_survive_a_failover_and_silent_ones_expire() {
    let mut stage = Stage::of(&[("t", 1)]);
    join(&mut stage, "a").unwrap();
    join(&mut stage, "b").unwrap();
    stage.fail_over();
    stage.pass(SESSION_TIMEOUT / 2);
    stage.answer(heartbeat("a", Some(1), None)).unwrap();
    stage.pass(SESSION_TIMEOUT / 2);
    stage.answer(heartbeat("a", Some(1), None)).unwrap();
    let silent = stage.answer(heartbeat("b", Some(2), None));
    assert!(matches!(silent, Err(GroupError::UnknownMember { .. })));
}

#[test]
fn a_share_group_refuses_consumers_until_it_is_deleted() {
    let mut stage = Stage::of(&[("t", 1)]);
    join(&mut stage, "a").unwrap();
    for is_empty in [false, true] {
        if is_empty {
            stage.answer(LeaveShareGroup(leaving("a"))).unwrap();
            stage.pass(Duration::from_secs(3600));
            stage.forget_the_old(Duration::from_secs(1));
        }
        let commit = CommitOffsets {
            group: group(),
            by: None,
            offsets: Vec::new(),
        };
        let delete = DeleteOffsets {
            group: group(),
            partitions: Vec::new(),
        };
        let errors = [
            stage.join("c", settings(&["t"])).err(),
            stage.answer(joining("c", &["range"])).err(),
            stage.beat("a", &MemberAssignment::default()).err(),
            stage.answer(leaving("a")).err(),
            stage.answer(commit).err(),
            stage.answer(delete).err(),
        ];
        assert_eq!(errors[..], vec![other_kind(GroupProtocol::Share); 6]);
        assert_eq!(require_empty(&mut stage, false).is_ok(), is_empty);
    }
    stage.answer(DeleteGroup { group: group() }).unwrap();
    stage.join("c", settings(&["t"])).unwrap();
}

#[test]
fn a_consumer_group_refuses_share_requests_until_it_is_deleted() {
    let mut stage = Stage::of(&[("t", 1)]);
    stage.join("c", settings(&["t"])).unwrap();
    let refusal = other_kind(GroupProtocol::Consumer);
    assert_eq!(stage.answer(LeaveShareGroup(leaving("c"))).err(), refusal);
    stage.answer(leaving("c")).unwrap();
    assert_eq!(join(&mut stage, "a").err(), refusal);
    assert_eq!(require_empty(&mut stage, true).err(), refusal);
    let joined = stage.round(|context| {
        DeleteGroup { group: group() }.decide(context).unwrap();
        heartbeat("a", None, Some(&["t"])).decide(context)
    });
    assert!(
        matches!(joined, Ok(Some(_))),
        "in the round that deletes it"
    );
    assert!(stage.group().unwrap().is_share());
}

#[test]
fn a_reset_may_create_an_empty_share_group() {
    let mut stage = Stage::of(&[]);
    let missing = require_empty(&mut stage, false);
    assert_eq!(missing, Err(GroupError::UnknownGroup { group: group() }));
    require_empty(&mut stage, true).unwrap();
    assert_eq!(stage.group().unwrap().kind(), GroupProtocol::Share);
}

#[test]
fn the_stored_assignors_do_not_change() {
    use ServerAssignor::{Range, Simple, Uniform};
    assert_eq!(encode(&(Uniform, Range, Simple)).unwrap()[..], [1, 0, 1, 2]);
    assert_eq!(ServerAssignor::of_name("simple"), None);
}
