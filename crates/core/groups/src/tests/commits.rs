use std::time::Duration;

use model::Offset;

use super::super::delete::DeleteGroup;
use super::super::{
    CommitOffsets, Committer, FetchOffsets, MemberAssignment, NamedPartition, NewOffset,
};
use super::stage::{Stage, group, member, named_partition, settings};
use crate::{CommitError, GroupError};

fn offset(offset: u64) -> NewOffset {
    NewOffset {
        offset: Some(Offset::new(offset)),
        leader_epoch: Some(3),
        metadata: "here".to_owned(),
    }
}

fn by(name: &str, assignment: &MemberAssignment) -> Option<Committer> {
    Some(Committer {
        member: member(name),
        instance: None,
        epoch: assignment.epoch,
        must_own: true,
    })
}

fn commit(
    stage: &mut Stage,
    by: Option<Committer>,
    of: NamedPartition,
    at: u64,
) -> Result<Result<(), CommitError>, GroupError> {
    let request = CommitOffsets {
        group: group(),
        by,
        offsets: vec![(of, offset(at))],
    };
    let results = stage.answer(request)?;
    Ok(results.into_iter().next().unwrap())
}

fn committed(stage: &mut Stage, of: NamedPartition) -> Option<u64> {
    let request = FetchOffsets {
        group: group(),
        partitions: Some(vec![of.clone()]),
    };
    let [(found, kept)] = stage.answer(request).unwrap().try_into().unwrap();
    assert_eq!(found, of);
    kept.map(|kept| kept.offset.get())
}

#[test]
fn a_member_commits_for_what_it_owns_until_it_has_given_it_up() {
    let mut stage = Stage::of(&[("t", 2)]);
    let first = stage.join("a", settings(&["t"])).unwrap();
    let second = stage.join("b", settings(&["t"])).unwrap();
    commit(&mut stage, by("a", &first), named_partition("t", 1), 5)
        .unwrap()
        .unwrap();
    let assignment = stage.beat("a", &first).unwrap();
    // It finishes what it has begun.
    commit(&mut stage, by("a", &first), named_partition("t", 1), 6)
        .unwrap()
        .unwrap();
    stage.beat("a", &assignment).unwrap();
    let late = commit(&mut stage, by("a", &assignment), named_partition("t", 1), 7).unwrap();
    assert!(
        matches!(late, Err(CommitError::NotOwned { .. })),
        "{late:?}"
    );
    let second = stage.beat("b", &second).unwrap();
    let others = commit(&mut stage, by("b", &second), named_partition("t", 0), 9).unwrap();
    assert!(
        matches!(others, Err(CommitError::NotOwned { .. })),
        "{others:?}"
    );
    // A lower offset is valid: the consumer reads some records again.
    commit(&mut stage, by("b", &second), named_partition("t", 1), 2)
        .unwrap()
        .unwrap();
    assert_eq!(committed(&mut stage, named_partition("t", 1)), Some(2));
    assert_eq!(committed(&mut stage, named_partition("t", 0)), None);
}

#[test]
fn a_commit_from_before_the_partition_was_away_comes_too_late() {
    let mut stage = Stage::of(&[("t", 1)]);
    let old = stage.join("a", settings(&["t"])).unwrap();
    stage.pass(Duration::from_secs(20));
    let other = stage.join("b", settings(&["t"])).unwrap();
    commit(&mut stage, by("b", &other), named_partition("t", 0), 10)
        .unwrap()
        .unwrap();
    stage.pass(Duration::from_secs(20));
    let new = stage.join("a", settings(&["t"])).unwrap();
    let late = commit(&mut stage, by("a", &old), named_partition("t", 0), 3).unwrap();
    assert!(
        matches!(late, Err(CommitError::StaleGeneration { .. })),
        "{late:?}"
    );
    commit(&mut stage, by("a", &new), named_partition("t", 0), 11)
        .unwrap()
        .unwrap();
    assert_eq!(committed(&mut stage, named_partition("t", 0)), Some(11));
}

#[test]
fn without_a_member_only_an_empty_group_commits() {
    let mut stage = Stage::of(&[("t", 1)]);
    commit(&mut stage, None, named_partition("t", 0), 4)
        .unwrap()
        .unwrap();
    let assignment = stage.join("a", settings(&["t"])).unwrap();
    let refused = commit(&mut stage, None, named_partition("t", 0), 5);
    assert!(
        matches!(refused, Err(GroupError::HasMembers { .. })),
        "{refused:?}"
    );
    let stranger = commit(&mut stage, by("b", &assignment), named_partition("t", 0), 5);
    assert!(
        matches!(stranger, Err(GroupError::UnknownMember { .. })),
        "{stranger:?}"
    );
    let future = MemberAssignment {
        epoch: assignment.epoch + 1,
        ..assignment
    };
    let future = commit(&mut stage, by("a", &future), named_partition("t", 0), 5);
    assert!(
        matches!(future, Err(GroupError::StaleGeneration { .. })),
        "{future:?}"
    );
    assert_eq!(committed(&mut stage, named_partition("t", 0)), Some(4));
}

#[test]
fn kafkas_clients_are_fenced_by_their_generation() {
    let mut stage = Stage::of(&[("t", 2)]);
    let first = stage.join("a", settings(&["t"])).unwrap();
    let kafkas = |assignment: &MemberAssignment| {
        by("a", assignment).map(|by| Committer {
            must_own: false,
            ..by
        })
    };
    commit(&mut stage, kafkas(&first), named_partition("t", 1), 5)
        .unwrap()
        .unwrap();
    let stale = MemberAssignment {
        epoch: first.epoch - 1,
        ..first
    };
    let stale = commit(&mut stage, kafkas(&stale), named_partition("t", 1), 6);
    assert!(
        matches!(stale, Err(GroupError::StaleGeneration { .. })),
        "{stale:?}"
    );
}

#[test]
fn kafkas_clients_commit_with_an_older_epoch_only_what_they_have_had_since() {
    let mut stage = Stage::of(&[("t", 1), ("u", 1)]);
    let old = stage.join("a", settings(&["t"])).unwrap();
    let new = stage.join("a", settings(&["t", "u"])).unwrap();
    assert!(new.epoch > old.epoch);
    let late = by("a", &old).map(|by| Committer {
        must_own: false,
        ..by
    });
    let kept = commit(&mut stage, late.clone(), named_partition("t", 0), 5);
    assert!(matches!(kept, Ok(Ok(()))), "{kept:?}");
    let gained = commit(&mut stage, late, named_partition("u", 0), 5);
    assert!(
        matches!(gained, Err(GroupError::StaleGeneration { .. })),
        "{gained:?}"
    );
}

#[test]
fn what_cannot_be_committed_is_refused_by_itself() {
    let mut stage = Stage::of(&[("t", 1)]);
    let long = NewOffset {
        metadata: "x".repeat(4_097),
        ..offset(1)
    };
    let offsets = vec![
        (named_partition("t", 0), long),
        (named_partition("t", 1), offset(1)),
        (named_partition("u", 0), offset(1)),
        (named_partition("t", 0), offset(1)),
    ];
    let results = stage
        .answer(CommitOffsets {
            group: group(),
            by: None,
            offsets,
        })
        .unwrap();
    assert!(matches!(
        results[0],
        Err(CommitError::MetadataTooLarge { bytes: 4_097, .. })
    ));
    assert!(matches!(
        results[1],
        Err(CommitError::UnknownPartition { .. })
    ));
    assert!(matches!(
        results[2],
        Err(CommitError::UnknownPartition { .. })
    ));
    assert_eq!(results[3], Ok(()));
}

#[test]
fn a_recreated_topic_has_no_committed_offsets() {
    let mut stage = Stage::of(&[("t", 1)]);
    commit(&mut stage, None, named_partition("t", 0), 4)
        .unwrap()
        .unwrap();
    stage.delete("t");
    stage.create("u", 1);
    stage.create("t", 1);
    assert_eq!(committed(&mut stage, named_partition("t", 0)), None);
    stage.forget_the_old(Duration::from_secs(3600));
    let all = stage
        .answer(FetchOffsets {
            group: group(),
            partitions: None,
        })
        .unwrap();
    assert_eq!(all, []);
}

#[test]
fn a_dead_groups_offsets_are_kept_for_as_long_as_is_set_and_a_living_ones_for_ever() {
    let hour = Duration::from_secs(3600);
    let mut stage = Stage::of(&[("t", 1)]);
    let lasting = super::super::MemberSettings {
        session_timeout_ms: u32::MAX,
        ..settings(&["t"])
    };
    let assignment = stage.join("a", lasting).unwrap();
    commit(&mut stage, by("a", &assignment), named_partition("t", 0), 4)
        .unwrap()
        .unwrap();
    stage.pass(2 * hour);
    stage.forget_the_old(hour);
    assert_eq!(committed(&mut stage, named_partition("t", 0)), Some(4));
    stage.leave("a").unwrap();
    stage.pass(hour / 2);
    stage.forget_the_old(hour);
    assert_eq!(
        committed(&mut stage, named_partition("t", 0)),
        Some(4),
        "it has been empty for half an hour"
    );
    stage.pass(hour / 2);
    stage.forget_the_old(hour);
    assert!(stage.group().is_none());
}

#[test]
fn only_a_group_without_members_is_deleted() {
    let mut stage = Stage::of(&[("t", 1)]);
    let delete = || DeleteGroup { group: group() };
    assert!(matches!(
        stage.answer(delete()),
        Err(GroupError::UnknownGroup { .. })
    ));
    stage.join("a", settings(&["t"])).unwrap();
    assert!(matches!(
        stage.answer(delete()),
        Err(GroupError::HasMembers { .. })
    ));
    stage.pass(Duration::from_secs(10));
    stage.answer(delete()).unwrap();
    assert!(stage.group().is_none());
}
