//! Members of both protocols in one group.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;

use super::super::classic::embedded::{decode_assignment, encode_assignment};
use super::super::describe::listing;
use super::super::{
    CommitOffsets, Committer, GroupProtocol, JoinClassicGroup, JoinedGeneration, MemberAssignment,
    NamedPartition,
};
use super::classic::{beating, joining, syncing};
use super::stage::{Stage, group, member, named_partition, settings};
use crate::GroupError;

/// A classic consumer of the topic `t`.
struct Classic {
    joined: JoinedGeneration,
    held: BTreeSet<NamedPartition>,
}

fn request(name: &str, owned: &BTreeSet<NamedPartition>) -> JoinClassicGroup {
    let owned = encode_assignment(owned.clone());
    let subscription = [b"\0\x01\0\0\0\x01\0\x01t\xff\xff\xff\xff", &owned[2..]].concat();
    let mut request = joining(name, &["range"]);
    request.protocols[0].metadata = Bytes::from(subscription);
    request
}

fn all() -> BTreeSet<NamedPartition> {
    (0..4)
        .map(|partition| named_partition("t", partition))
        .collect()
}

impl Classic {
    /// The only member of its group, which has assigned everything to itself.
    fn alone(stage: &mut Stage) -> Self {
        let mut join = request("old", &BTreeSet::new());
        assert!(stage.ask(&mut join).is_none());
        stage.pass(Duration::from_millis(300));
        let joined = stage.answer(join).unwrap();
        let mut sync = syncing(&joined, &[]);
        sync.assignments
            .insert(member("old"), encode_assignment(all()));
        stage.answer(sync).unwrap();
        Self {
            joined,
            held: all(),
        }
    }

    fn must_join(&self, stage: &mut Stage) -> bool {
        match stage.answer(beating(&self.joined)) {
            Err(GroupError::RebalanceInProgress { .. }) => true,
            answer => answer.map(|()| false).unwrap(),
        }
    }

    /// Joins again with what it holds, and then holds what it is given.
    fn rejoin(&mut self, stage: &mut Stage) {
        let mut join = request("old", &self.held);
        join.member = Some(member("old"));
        self.joined = stage.answer(join).unwrap();
        assert_ne!(self.joined.leader, self.joined.member);
        let given = stage.answer(syncing(&self.joined, &[])).unwrap();
        self.held = decode_assignment(&given).unwrap();
    }

    fn may_commit(&self, stage: &mut Stage) -> bool {
        let by = Committer {
            member: self.joined.member.clone(),
            instance: None,
            epoch: self.joined.generation,
            must_own: false,
        };
        let commit = CommitOffsets {
            group: group(),
            by: Some(by),
            offsets: Vec::new(),
        };
        stage.answer(commit).is_ok()
    }
}

/// A classic member with an eager assignor and one of the consumer protocol, each with its half.
fn halves(stage: &mut Stage) -> (Classic, MemberAssignment) {
    let mut old = Classic::alone(stage);
    let new = stage.join("new", settings(&["t"])).unwrap();
    assert!(old.must_join(stage));
    old.held.clear();
    old.rejoin(stage);
    (old, stage.beat("new", &new).unwrap())
}

#[test]
fn a_partition_moves_only_once_a_cooperative_member_has_given_it_up() {
    let mut stage = Stage::of(&[("t", 4)]);
    let mut old = Classic::alone(&mut stage);
    let new = stage.join("new", settings(&["t"])).unwrap();
    assert!(new.partitions.is_empty());
    assert!(old.must_join(&mut stage) && old.may_commit(&mut stage));
    old.rejoin(&mut stage);
    assert_eq!(old.held.len(), 2);
    assert!(stage.beat("new", &new).unwrap().partitions.is_empty());
    stage.fail_over();
    old.rejoin(&mut stage);
    let new = stage.beat("new", &new).unwrap();
    assert_eq!(new.partitions, &all() - &old.held);
    assert!(!old.must_join(&mut stage) && old.may_commit(&mut stage));
}

#[test]
fn a_classic_member_that_does_not_join_again_is_taken_out() {
    let mut stage = Stage::of(&[("t", 4)]);
    let old = Classic::alone(&mut stage);
    let new = stage.join("new", settings(&["t"])).unwrap();
    for _ in 0..3 {
        assert!(old.must_join(&mut stage));
        stage.beat("new", &new).unwrap();
        stage.pass(Duration::from_secs(3));
    }
    assert_eq!(stage.beat("new", &new).unwrap().partitions, all());
}

#[test]
fn once_only_classic_members_are_left_they_assign_again_and_may_commit_before() {
    let mut stage = Stage::of(&[("t", 4)]);
    let (old, new) = halves(&mut stage);
    assert!(old.joined.generation < new.epoch);
    stage.leave("new").unwrap();
    assert_eq!(
        stage.group().unwrap().protocol(),
        Some(GroupProtocol::Classic)
    );
    assert!(old.must_join(&mut stage) && old.may_commit(&mut stage));
    let mut join = request("old", &BTreeSet::new());
    join.member = Some(member("old"));
    assert!(stage.ask(&mut join).is_none());
    stage.pass(Duration::from_millis(300));
    let joined = stage.answer(join).unwrap();
    assert_eq!(joined.leader, joined.member);
    assert!(!old.may_commit(&mut stage), "its generation is over");
}

#[test]
fn a_classic_member_joins_a_group_that_the_coordinator_assigns() {
    let mut stage = Stage::of(&[("t", 4)]);
    let new = stage.join("new", settings(&["t"])).unwrap();
    let joined = stage.answer(request("old", &BTreeSet::new())).unwrap();
    let mut old = Classic {
        joined,
        held: BTreeSet::new(),
    };
    assert!(!old.must_join(&mut stage), "nothing is free yet");
    let new = stage.beat("new", &new).unwrap();
    let new = stage.beat("new", &new).unwrap();
    assert!(old.must_join(&mut stage));
    old.rejoin(&mut stage);
    assert_eq!((old.held.len(), old.held), (2, &all() - &new.partitions));
}

#[test]
fn an_empty_group_stays_what_it_was() {
    for (first, last, kind) in [
        ("old", "new", GroupProtocol::Consumer),
        ("new", "old", GroupProtocol::Classic),
    ] {
        let mut stage = Stage::of(&[("t", 4)]);
        halves(&mut stage);
        stage.leave(first).unwrap();
        stage.leave(last).unwrap();
        let shown = listing(&group(), stage.group().unwrap());
        assert_eq!(
            (shown.members, shown.kind, &*shown.protocol_type),
            (0, kind, "consumer")
        );
    }
}

#[test]
fn a_classic_member_keeps_its_partitions_while_the_only_other_member_restarts() {
    let mut stage = Stage::of(&[("t", 4)]);
    let (old, _) = halves(&mut stage);
    stage.leave("new").unwrap();
    let again = stage.join("again", settings(&["t"])).unwrap();
    let again = stage.beat("again", &again).unwrap();
    assert_eq!(again.partitions, &all() - &old.held);
    assert!(old.may_commit(&mut stage) && !old.must_join(&mut stage));
}

#[test]
fn a_kafka_streams_application_does_not_share_its_group() {
    let streams = || {
        let mut join = request("old", &BTreeSet::new());
        join.protocols[0].name = "stream".to_owned();
        join
    };
    let is_refused = |error| matches!(error, GroupError::OtherProtocol { .. });
    let mut stage = Stage::of(&[("t", 4)]);
    assert!(stage.ask(&mut streams()).is_none());
    assert!(stage.join("new", settings(&["t"])).is_err_and(is_refused));
    let mut stage = Stage::of(&[("t", 4)]);
    stage.join("new", settings(&["t"])).unwrap();
    assert!(stage.answer(streams()).is_err_and(is_refused));
}
