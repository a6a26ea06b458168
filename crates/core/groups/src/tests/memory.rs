//! The budget of committed offsets, and what releases it. `Stage` checks the count against a restored snapshot's.

use std::time::Duration;

use model::{GroupName, Offset};

use super::super::delete::DeleteGroup;
use super::super::{CommitOffsets, NewOffset};
use super::stage::{Stage, group, named_partition, settings};
use crate::CommitError;

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Commits partitions of `t` with that many bytes of metadata each; `None` deletes the offset.
fn commit(
    stage: &mut Stage,
    group: &str,
    offsets: &[(u32, Option<usize>)],
) -> Vec<Result<(), CommitError>> {
    let offset = |(partition, bytes): &(u32, Option<usize>)| {
        let new = NewOffset {
            offset: bytes.map(|_| Offset::new(1)),
            leader_epoch: None,
            metadata: "m".repeat(bytes.unwrap_or(0)),
        };
        (named_partition("t", *partition), new)
    };
    let request = CommitOffsets {
        group: GroupName::new(group).unwrap(),
        by: None,
        offsets: offsets.iter().map(offset).collect(),
    };
    stage.answer(request).unwrap()
}

fn passed(results: &[Result<(), CommitError>]) -> Vec<bool> {
    results.iter().map(Result::is_ok).collect()
}

#[test]
fn a_full_coordinator_refuses_growth_and_takes_all_else() {
    let mut stage = Stage::of(&[("t", 8)]);
    stage.offset_bytes_max = 16_000;
    let large: Vec<_> = (0..5).map(|partition| (partition, Some(4_000))).collect();
    let first = commit(&mut stage, "a", &large);
    assert_eq!(passed(&first), [true, true, true, false, false]);

    // The rest is kept for groups that have offsets.
    assert_eq!(passed(&commit(&mut stage, "b", &[(0, Some(0))])), [false]);
    assert_eq!(
        passed(&commit(&mut stage, "a", &[(3, Some(2_000))])),
        [true]
    );
    let refused = commit(&mut stage, "a", &[(3, Some(4_000))]).remove(0);
    let refused = refused.unwrap_err().to_string();
    assert!(
        refused.contains("16000 bytes") && refused.contains("offsets_memory_max"),
        "{refused}"
    );
    assert!((14_000..=16_000).contains(&stage.offset_bytes()));

    // Even far above a limit that was lowered.
    stage.offset_bytes_max = 1_000;
    let mixed = [(0, Some(4_000)), (1, Some(10)), (2, None), (4, Some(0))];
    assert_eq!(
        passed(&commit(&mut stage, "a", &mixed)),
        [true, true, true, false]
    );

    stage.offset_bytes_max = 2_000;
    let group = GroupName::new("a").unwrap();
    stage.answer(DeleteGroup { group }).unwrap();
    assert_eq!(stage.offset_bytes(), 0);
    assert_eq!(passed(&commit(&mut stage, "b", &[(0, Some(0))])), [true]);
}

#[test]
fn offsets_of_a_deleted_topic_are_released_however_many_topics_went_after_it() {
    let mut stage = Stage::of(&[("t", 1)]);
    assert_eq!(
        commit(&mut stage, group().as_str(), &[(0, Some(0))]),
        [Ok(())]
    );
    stage.delete("t");
    for _ in 0..=metadata::limits::DELETED_TOPICS_REMEMBERED {
        stage.create("brief", 1);
        stage.delete("brief");
    }
    stage.forget_the_old(WEEK);
    assert_eq!(stage.offset_bytes(), 0);
    assert!(stage.group().is_none());
}

#[test]
fn a_group_without_members_and_offsets_goes_within_minutes() {
    let mut stage = Stage::of(&[("t", 1)]);
    stage.join("a", settings(&["t"])).unwrap();
    stage.leave("a").unwrap();
    stage.pass(Duration::from_secs(60));
    stage.forget_the_old(WEEK);
    assert!(stage.group().is_some());
    stage.pass(Duration::from_secs(60));
    stage.forget_the_old(WEEK);
    assert!(stage.group().is_none());
}
