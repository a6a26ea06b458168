//! A crash leaves another replica's snapshot next to conflicting log entries.

use std::ops::Range;

use model::{Durability, GroupId, LogIndex, ReplicaId, Term};
use openraft::storage::RaftLogStorage;
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;
use tokio::runtime::Handle;

use super::super::machine::Machine;
use super::super::types::Vote;
use super::harness::{Store, simulated};
use crate::group::tests::context_on;
use crate::group::{GroupOccupant, OpenGroupSpec, RaftGroup};
use crate::members::GroupStart;

/// A log of entries of these terms, after one that names the members.
async fn written(disk: &SimulatedDisk, terms: &[(u64, Range<u64>)]) -> Store {
    let mut store = simulated(disk, Durability::Fsync);
    store.append_members(1, 0).await;
    for (term, entries) in terms {
        store.append(*term, entries.clone()).await;
    }
    store
}

#[tokio::test]
async fn a_group_opens_without_the_entries_that_contradict_its_snapshot() {
    let mut committed = written(&SimulatedDisk::new(1), &[(1, 1..10), (3, 10..20)]).await;
    committed.apply_all().await;
    let snapshot = committed.shared.applied.read().encode();
    let logs = [
        (vec![(1, 1..10), (3, 10..30)], true),
        (vec![(1, 1..10), (2, 10..30)], false),
        (vec![(1, 1..10), (2, 10..20)], false),
        // From a leader without followers; its successor committed the earlier leader's entries.
        (vec![(1, 1..10), (4, 10..30)], false),
        (vec![(1, 1..10), (4, 10..15)], false),
        (vec![(2, 1..30)], false),
    ];
    for (terms, is_kept) in logs {
        let disk = SimulatedDisk::new(2);
        let mut store = written(&disk, &terms).await;
        store.log.save_vote(&Vote::new(5, 0)).await.unwrap();
        store.shared.log.write_snapshot(&snapshot).unwrap();
        drop(store);
        disk.kill();

        let context = context_on(disk.mount());
        let _directory = context.directory.clone();
        let opening = OpenGroupSpec {
            id: GroupId::METADATA,
            path: "partitions/t/0".into(),
            key: b"p".to_vec(),
            settings: LogSettings::default(),
            start: GroupStart::alone(ReplicaId::new(0)),
        };
        let group = RaftGroup::open(context, Handle::current(), opening, Machine::partition());
        let group = group
            .await
            .unwrap_or_else(|error| panic!("{terms:?}: {error}"));
        let status = group.serving().await;
        assert!(status.serves, "{terms:?}: {status:?}");
        let term_at = |index| group.shared.log.term_at(LogIndex::new(index));
        assert_eq!(term_at(19), Term::new(3), "{terms:?}");
        assert_eq!(term_at(20) == Term::new(3), is_kept, "{terms:?}");
        group.stop().await;
    }
}
