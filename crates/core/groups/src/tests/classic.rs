use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use metadata::ChangeError;
use model::MemberId;

use super::super::group::GroupState;
use super::super::{
    ClassicHeartbeat, JoinClassicGroup, JoinProtocol, JoinedGeneration, RequestProgress,
    SyncClassicGroup,
};
use super::stage::{Stage, group, member, settings};
use crate::{CoordinatorTenure, GroupError, RoundInputs, coordinator_work};

pub(super) fn joining(name: &str, protocols: &[&str]) -> JoinClassicGroup {
    let protocol = |name: &&str| JoinProtocol {
        name: (*name).to_owned(),
        metadata: Bytes::from((*name).to_owned()),
    };
    JoinClassicGroup {
        group: group(),
        member: None,
        new_member: member(name),
        must_know_id: false,
        instance: None,
        client_id: name.to_owned(),
        client_host: String::new(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 5_000,
        protocol_type: "consumer".to_owned(),
        protocols: protocols.iter().map(protocol).collect(),
        progress: RequestProgress::default(),
    }
}

fn known(joined: &JoinedGeneration, protocols: &[&str]) -> JoinClassicGroup {
    let name = joined.member.clone();
    JoinClassicGroup {
        member: Some(name.clone()),
        ..joining(name.as_str(), protocols)
    }
}

pub(super) fn syncing(
    joined: &JoinedGeneration,
    given: &[(&MemberId, &'static str)],
) -> SyncClassicGroup {
    SyncClassicGroup {
        group: group(),
        member: joined.member.clone(),
        instance: None,
        generation: joined.generation,
        assignments: given
            .iter()
            .map(|(id, what)| ((*id).clone(), Bytes::from_static(what.as_bytes())))
            .collect::<BTreeMap<_, _>>(),
        progress: RequestProgress::default(),
    }
}

pub(super) fn beating(joined: &JoinedGeneration) -> ClassicHeartbeat {
    ClassicHeartbeat {
        group: group(),
        member: joined.member.clone(),
        instance: None,
        generation: joined.generation,
    }
}

/// Two members of one generation, the leader first.
fn pair(stage: &mut Stage) -> (JoinedGeneration, JoinedGeneration) {
    let (mut a, mut b) = (
        joining("a", &["range", "sticky"]),
        joining("b", &["sticky", "range"]),
    );
    assert!(stage.ask(&mut a).is_none());
    assert!(stage.ask(&mut b).is_none());
    stage.pass(Duration::from_millis(300));
    let a = stage.ask(&mut a).expect("all have joined").unwrap();
    let b = stage.ask(&mut b).expect("all have joined").unwrap();
    (a, b)
}

#[test]
fn members_join_together_and_get_what_their_leader_gives_them() {
    let mut stage = Stage::of(&[]);
    let (a, b) = pair(&mut stage);
    assert_eq!((a.generation, &a.leader), (b.generation, &b.leader));
    assert_eq!(
        (&a.leader, a.members.len(), b.members.len()),
        (&a.member, 2, 0)
    );
    assert_eq!(
        stage.group().unwrap().state(),
        GroupState::CompletingRebalance
    );
    let mut waits = syncing(&b, &[]);
    assert!(stage.ask(&mut waits).is_none());
    let leads = syncing(&a, &[(&a.member, "one"), (&b.member, "two")]);
    assert_eq!(stage.answer(leads).unwrap(), "one");
    assert_eq!(stage.ask(&mut waits).unwrap().unwrap(), "two");
    stage.answer(beating(&a)).unwrap();
    assert_eq!(stage.group().unwrap().state(), GroupState::Stable);
}

#[test]
fn who_comes_later_makes_all_join_again_in_a_new_generation() {
    let mut stage = Stage::of(&[]);
    let (a, b) = pair(&mut stage);
    stage.answer(syncing(&a, &[])).unwrap();
    let mut c = joining("c", &["range"]);
    assert!(stage.ask(&mut c).is_none());
    assert!(matches!(
        stage.answer(beating(&a)),
        Err(GroupError::RebalanceInProgress { .. })
    ));
    let mut again = known(&a, &["range", "sticky"]);
    assert!(stage.ask(&mut again).is_none());
    // One member does not rejoin and is removed after the rebalance timeout.
    stage.pass(Duration::from_secs(5));
    let joined = stage.ask(&mut again).unwrap().unwrap();
    assert_eq!(joined.generation, a.generation + 1);
    assert_eq!(joined.protocol, "range", "the only one that all speak");
    assert!(stage.ask(&mut c).unwrap().is_ok());
    assert!(matches!(
        stage.answer(beating(&b)),
        Err(GroupError::UnknownMember { .. })
    ));
    assert!(matches!(
        stage.answer(beating(&JoinedGeneration {
            generation: a.generation,
            ..joined
        })),
        Err(GroupError::StaleGeneration { .. })
    ));
}

#[test]
fn a_new_member_may_receive_its_id_first() {
    let mut stage = Stage::of(&[]);
    let first = JoinClassicGroup {
        must_know_id: true,
        ..joining("a", &["range"])
    };
    let response = stage.answer(first.clone());
    assert!(
        matches!(&response, Err(GroupError::MemberIdRequired { member: id, .. }) if *id == member("a")),
        "{response:?}"
    );
    let mut second = JoinClassicGroup {
        member: Some(member("a")),
        ..first
    };
    // It may take its time.
    stage.pass(Duration::from_secs(9));
    assert!(stage.ask(&mut second).is_none());
    stage.pass(Duration::from_millis(300));
    assert!(stage.ask(&mut second).unwrap().is_ok());
}

#[test]
fn a_pending_member_delays_a_rebalance_for_at_most_its_session_timeout() {
    let mut stage = Stage::of(&[]);
    let (a, b) = pair(&mut stage);
    stage.answer(syncing(&a, &[])).unwrap();
    stage.answer(syncing(&b, &[])).unwrap();
    let issue = |name: &str| JoinClassicGroup {
        must_know_id: true,
        session_timeout_ms: 4_000,
        ..joining(name, &["range"])
    };
    for name in ["gone", "late"] {
        assert!(matches!(
            stage.answer(issue(name)),
            Err(GroupError::MemberIdRequired { .. })
        ));
    }
    stage.leave("gone").expect("an id may be given back");
    let (mut first, mut second) = (known(&a, &["range"]), known(&b, &["range"]));
    assert!(stage.ask(&mut first).is_none());
    assert!(stage.ask(&mut second).is_none());
    stage.pass(Duration::from_millis(4_250));
    assert!(stage.ask(&mut first).unwrap().is_ok());
    assert!(stage.ask(&mut second).unwrap().is_ok());
}

#[test]
fn who_waits_for_others_to_join_is_not_taken_for_dead() {
    let mut stage = Stage::of(&[]);
    let patient = |name: &str| JoinClassicGroup {
        rebalance_timeout_ms: 60_000,
        ..joining(name, &["range"])
    };
    let (mut a, mut b) = (patient("a"), patient("b"));
    assert!(stage.ask(&mut a).is_none());
    assert!(stage.ask(&mut b).is_none());
    stage.pass(Duration::from_millis(300));
    let a = stage.ask(&mut a).unwrap().unwrap();
    let b = stage.ask(&mut b).unwrap().unwrap();
    stage.answer(syncing(&a, &[])).unwrap();
    stage.answer(syncing(&b, &[])).unwrap();
    let mut waits = JoinClassicGroup {
        member: Some(a.member),
        ..patient("a")
    };
    assert!(stage.ask(&mut waits).is_none());
    // The other member is busy for longer than a session timeout, but sends heartbeats.
    for _ in 0..5 {
        stage.pass(Duration::from_secs(3));
        let response = stage.answer(beating(&b));
        assert!(matches!(
            response,
            Err(GroupError::RebalanceInProgress { .. })
        ));
        assert!(
            stage.ask(&mut waits).is_none(),
            "asked again as often as it says"
        );
    }
    let mut comes = JoinClassicGroup {
        member: Some(b.member),
        ..patient("b")
    };
    assert!(stage.ask(&mut comes).unwrap().is_ok());
    assert!(stage.ask(&mut waits).unwrap().is_ok());
}

#[test]
fn a_group_is_reset_after_all_members_leave() {
    let mut stage = Stage::of(&[]);
    pair(&mut stage);
    stage.leave("a").unwrap();
    stage.leave("b").unwrap();
    let id = stage.answer(JoinClassicGroup {
        must_know_id: true,
        ..joining("c", &["other"])
    });
    assert!(matches!(id, Err(GroupError::MemberIdRequired { .. })));
    let mut comes = JoinClassicGroup {
        member: Some(member("c")),
        ..joining("c", &["other"])
    };
    assert!(stage.ask(&mut comes).is_none(), "others may come, too");
    stage.pass(Duration::from_millis(300));
    assert_eq!(stage.ask(&mut comes).unwrap().unwrap().leader, member("c"));
}

#[test]
fn a_rebalance_survives_its_coordinator() {
    let mut stage = Stage::of(&[]);
    let (a, b) = pair(&mut stage);
    stage.fail_over();
    let mut waits = syncing(&b, &[]);
    assert!(stage.ask(&mut waits).is_none());
    stage.answer(syncing(&a, &[(&b.member, "two")])).unwrap();
    assert_eq!(stage.ask(&mut waits).unwrap().unwrap(), "two");
}

#[test]
fn a_leader_that_assigns_nothing_is_taken_out() {
    let mut stage = Stage::of(&[]);
    let (a, b) = pair(&mut stage);
    let mut waits = syncing(&b, &[]);
    assert!(stage.ask(&mut waits).is_none());
    stage.pass(Duration::from_secs(5));
    assert!(matches!(
        stage.ask(&mut waits),
        Some(Err(GroupError::RebalanceInProgress { .. }))
    ));
    assert!(matches!(
        stage.answer(beating(&a)),
        Err(GroupError::UnknownMember { .. })
    ));
}

#[test]
fn members_that_are_no_consumers_do_not_mix_and_an_empty_group_may_change_its_protocol() {
    let mut stage = Stage::of(&[("t", 1)]);
    let (a, b) = pair(&mut stage);
    let refused = stage.join("c", settings(&["t"]));
    assert!(
        matches!(refused, Err(GroupError::OtherProtocol { .. })),
        "{refused:?}"
    );
    let stranger = stage.answer(joining("d", &["mine"]));
    assert!(
        matches!(stranger, Err(GroupError::InconsistentProtocol { .. })),
        "{stranger:?}"
    );
    for joined in [&a, &b] {
        stage.leave(joined.member.as_str()).unwrap();
    }
    let response = stage.join("c", settings(&["t"])).unwrap();
    assert!(response.epoch > a.generation, "generations continue");
    let refused = stage.answer(joining("a", &["range"]));
    assert!(
        matches!(refused, Err(GroupError::OtherProtocol { .. })),
        "{refused:?}"
    );
}

#[test]
fn an_instance_comes_back_without_a_rebalance_and_fences_its_last_run() {
    let mut stage = Stage::of(&[]);
    let mut first = joining_as_instance("a");
    assert!(stage.ask(&mut first).is_none());
    stage.pass(Duration::from_millis(300));
    let first = stage.ask(&mut first).unwrap().unwrap();
    stage
        .answer(syncing(&first, &[(&first.member, "one")]))
        .unwrap();
    let next = stage.answer(joining_as_instance("b")).unwrap();
    assert_eq!(next.generation, first.generation);
    assert_eq!(stage.answer(syncing(&next, &[])).unwrap(), "one");
    assert!(matches!(
        stage.answer(beating(&first)),
        Err(GroupError::UnknownMember { .. })
    ));
    // With its instance id the old process is fenced, and stops.
    let says = ClassicHeartbeat {
        instance: Some("pod-0".to_owned()),
        ..beating(&first)
    };
    assert!(matches!(
        stage.answer(says),
        Err(GroupError::FencedInstance { .. })
    ));
    let fenced = JoinClassicGroup {
        member: Some(first.member),
        ..joining_as_instance("a")
    };
    assert!(matches!(
        stage.answer(fenced),
        Err(GroupError::FencedInstance { .. })
    ));
}

fn joining_as_instance(name: &str) -> JoinClassicGroup {
    JoinClassicGroup {
        instance: Some("pod-0".to_owned()),
        ..joining(name, &["range"])
    }
}

#[test]
fn an_instance_that_restarts_while_the_leader_assigns_starts_a_rebalance() {
    let mut stage = Stage::of(&[]);
    let mut a = joining("a", &["range"]);
    assert!(stage.ask(&mut a).is_none());
    assert!(stage.ask(&mut joining_as_instance("old")).is_none());
    stage.pass(Duration::from_millis(300));
    let a = stage.answer(a).unwrap();
    let mut new = joining_as_instance("new");
    assert_eq!(
        stage.ask(&mut new),
        None,
        "the leader knows only its old id"
    );
    let refused = stage.answer(syncing(&a, &[(&member("old"), "two")]));
    assert_eq!(
        refused,
        Err(GroupError::RebalanceInProgress { group: group() })
    );
    let a = stage.answer(known(&a, &["range"])).unwrap();
    assert_eq!(a.members[1].0, stage.answer(new).unwrap().member);
}

#[test]
fn a_waiting_join_is_fenced_when_another_process_takes_its_instance() {
    let mut stage = Stage::of(&[]);
    let mut old = joining_as_instance("old");
    assert!(stage.ask(&mut old).is_none());
    assert!(stage.ask(&mut joining_as_instance("new")).is_none());
    let refused = stage.answer(old);
    assert!(
        matches!(refused, Err(GroupError::FencedInstance { .. })),
        "{refused:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_waiting_join_fails_with_the_entry_that_would_have_stored_it() {
    let mut stage = Stage::of(&[]);
    let (a, b) = pair(&mut stage);
    stage.answer(syncing(&a, &[])).unwrap();
    let inputs = RoundInputs {
        machine: &stage.machine,
        cluster: &stage.cluster,
        time: stage.time,
        offsets_retention: Duration::MAX,
        offset_bytes_max: u64::MAX,
        member_bytes_max: usize::MAX,
    };
    let (caller, mut response) = tokio::sync::oneshot::channel();
    let mut tenure = CoordinatorTenure::begin(stage.now);
    tenure
        .waiting
        .push(coordinator_work(known(&b, &["range"]), caller));
    for outcome in [Err(ChangeError::NoQuorum), Ok(())] {
        tenure.decide(&inputs);
        tenure.finish_round(&outcome, Duration::ZERO);
        tenure.start_over();
    }
    let refused = response.try_recv().unwrap();
    assert!(
        matches!(refused, Err(GroupError::Unavailable { .. })),
        "{refused:?}"
    );
}
