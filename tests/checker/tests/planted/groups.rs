//! Consumer groups: a good history, and what breaks rule 15.

use checker::Anomaly;
use checker::history::{Action, Kind, Member};

use crate::good::{Story, anomalies, records, values};

fn member(name: &str, generation: u32) -> Member {
    Member {
        name: name.to_owned(),
        generation,
    }
}

fn assign(member: Member) -> Action {
    Action::Assign {
        group: "g".to_owned(),
        partition: 0,
        member,
    }
}

fn commit(member: impl Into<Option<Member>>, offset: impl Into<Option<u64>>) -> Action {
    Action::Commit {
        group: "g".to_owned(),
        partition: 0,
        member: member.into(),
        offset: offset.into(),
    }
}

fn committed(offset: impl Into<Option<u64>>) -> Action {
    Action::Committed {
        group: "g".to_owned(),
        partition: 0,
        offset: offset.into(),
    }
}

/// Four batches of three. Member `a` (process 2) reads two and commits; `b` (process 3) resumes there in the next
/// generation.
fn good() -> Story {
    let mut story = Story::default();
    for number in 0..4 {
        story.send(1, &values(number), Kind::Ok, Some(number * 3));
    }
    story.done(2, committed(None));
    story.done(2, assign(member("a", 1)));
    story.poll(2, records(0, 6), 12, false);
    story.done(2, commit(member("a", 1), 6));
    story.done(3, assign(member("b", 2)));
    story.done(3, committed(6));
    story.poll(3, records(6, 12), 12, false);
    story.done(3, commit(member("b", 2), 9));
    story.poll(9, records(0, 12), 12, true);
    story
}

#[track_caller]
fn assert_only(story: &Story, expected: impl Fn(&Anomaly) -> bool) {
    let found = anomalies(&story.events);
    let is_it = matches!(&found[..], [one] if one.rule() == 15 && expected(one));
    assert!(is_it, "{found:#?}");
}

#[test]
fn a_group_that_reassigns_partitions_has_no_anomaly() {
    let mut story = good();
    story.done(3, committed(9));
    // Going back is legal, and so is what an operator sets or deletes, without any member.
    story.done(3, commit(member("b", 2), 7));
    story.done(3, committed(7));
    for set in [Some(12), None] {
        story.done(4, commit(None, set));
        story.done(4, committed(set));
    }
    // An unanswered commit may or may not have been applied.
    let eight = commit(member("b", 2), 8);
    let unknown = story.invoke(3, eight.clone());
    story.push(3, unknown, Kind::Info, eight);
    for offset in [None, Some(8), None] {
        story.done(4, committed(offset));
    }
    // A static member that comes back, and the same one in a generation that changed nothing here.
    story.done(5, assign(member("b", 2)));
    story.done(5, commit(member("b", 3), 12));
    assert_eq!(anomalies(&story.events), []);
}

#[test]
fn rule_15_finds_two_owners_of_a_partition_in_one_generation() {
    let mut story = good();
    story.done(4, assign(member("c", 2)));
    assert_only(
        &story,
        |anomaly| matches!(anomaly, Anomaly::OwnedTwice { generation: 2, members, .. } if *members == ["b", "c"]),
    );
}

#[test]
fn rule_15_finds_commits_by_a_non_owner() {
    let late = commit(member("a", 1), 5);
    let mut story = good();
    let refused = story.invoke(2, late.clone());
    story.push(2, refused, Kind::Fail, late.clone());
    assert_eq!(anomalies(&story.events), []);
    story.done(2, late);
    assert_only(&story, |anomaly| {
        matches!(
            anomaly,
            Anomaly::OutdatedCommit {
                generation: 1,
                newest: 2,
                ..
            }
        )
    });
    let mut story = good();
    story.done(4, commit(member("c", 2), 9));
    assert_only(
        &story,
        |anomaly| matches!(anomaly, Anomaly::CommitOfAnother { owner: Some(owner), .. } if owner == "b"),
    );
}

#[test]
fn rule_15_finds_a_lost_commit() {
    for found in [None, Some(6), Some(4)] {
        let mut story = good();
        story.done(5, committed(found));
        assert_only(
            &story,
            |anomaly| matches!(anomaly, Anomaly::CommitForgotten { committed: Some(9), found: told, .. } if *told == found),
        );
    }
}

#[test]
fn rule_15_finds_a_commit_that_lands_after_its_generation() {
    let mut story = Story::default();
    story.send(1, &values(0), Kind::Ok, Some(0));
    story.done(2, assign(member("a", 1)));
    story.poll(2, records(0, 3), 3, false);
    let late = commit(member("a", 1), 1);
    let unknown = story.invoke(2, late.clone());
    story.push(2, unknown, Kind::Info, late);
    story.done(3, committed(1));
    story.done(3, assign(member("b", 2)));
    story.done(3, commit(member("b", 2), 3));
    story.poll(9, records(0, 3), 3, true);
    assert_eq!(anomalies(&story.events), []);
    story.done(3, committed(1));
    assert_only(&story, |anomaly| {
        matches!(anomaly, Anomaly::CommitForgotten { found: Some(1), .. })
    });
}

#[test]
fn rule_15_finds_a_commit_of_what_no_member_has_read() {
    let mut story = good();
    story.done(4, assign(member("c", 3)));
    story.done(4, commit(member("c", 3), 12));
    assert_eq!(anomalies(&story.events), [], "another member had read them");
    story.send(1, &values(4), Kind::Ok, Some(12));
    story.done(4, commit(member("c", 3), 13));
    story.poll(9, records(12, 15), 15, true);
    assert_only(&story, |anomaly| {
        matches!(
            anomaly,
            Anomaly::PassedOver {
                offset: 12,
                committed: 13,
                ..
            }
        )
    });
}

#[test]
fn rule_15_finds_a_group_that_begins_too_late() {
    let begins_late = |is_wanted| {
        let mut story = Story::default();
        story.send(1, &values(0), Kind::Ok, Some(0));
        if is_wanted {
            story.done(4, commit(None, 2));
        }
        story.done(2, assign(member("a", 1)));
        story.poll(2, records(2, 3), 3, false);
        story.done(2, commit(member("a", 1), 3));
        story.poll(9, records(0, 3), 3, true);
        story
    };
    assert_eq!(anomalies(&begins_late(true).events), []);
    assert_only(&begins_late(false), |anomaly| {
        matches!(anomaly, Anomaly::PassedOver { offset: 0, .. })
    });
}
