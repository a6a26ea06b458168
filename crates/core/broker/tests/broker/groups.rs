//! Consumer groups on a broker of its own. What they promise is tested beside their code, without a disk.

use std::path::Path;

use broker::{CommitOffsets, FetchOffsets, NewOffset};
use broker_fixture::{name, start};
use bytes::Bytes;
use futures_util::future::join_all;
use model::batch::Batch;
use model::{GroupName, Offset, PartitionIndex};
use segment_log::disk::SimulatedDisk;

const COMMITS: u32 = 200;

/// How many entries the coordinators have written.
fn entries(disk: &SimulatedDisk) -> usize {
    let mounted = disk.mount();
    let list = |path: &Path| mounted.list(path).unwrap_or_default();
    let mut count = 0;
    for coordinator in ["groups-0", "groups-1", "groups-2"] {
        let directory = Path::new("state").join(coordinator);
        for file in list(&directory) {
            if file.name.ends_with(".log") {
                let mut bytes = Bytes::from(disk.bytes(&directory.join(file.name)).unwrap());
                while Batch::split_off(&mut bytes).is_ok() {
                    count += 1;
                }
            }
        }
    }
    count
}

#[tokio::test]
async fn commits_that_come_together_are_written_together() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    node.create("t", COMMITS, &[]).await;
    let group = GroupName::new("readers").unwrap();
    let commit = |partition: u32| CommitOffsets {
        group: group.clone(),
        by: None,
        offsets: vec![(
            (name("t"), PartitionIndex::new(partition)),
            NewOffset {
                offset: Some(Offset::new(u64::from(partition) + 1)),
                leader_epoch: None,
                metadata: String::new(),
            },
        )],
    };
    node.broker.commit_offsets(commit(0)).await.unwrap();
    let before = entries(&disk);
    assert!(before > 0);
    let commits = (1..COMMITS).map(|partition| node.broker.commit_offsets(commit(partition)));
    for committed in join_all(commits).await {
        assert_eq!(committed.unwrap(), [Ok(())]);
    }
    let written = entries(&disk) - before;
    assert!((1..COMMITS as usize / 4).contains(&written), "{written}");
    let fetch = FetchOffsets {
        group,
        partitions: None,
    };
    let found = node.broker.committed_offsets(fetch).await.unwrap();
    assert_eq!(found.len(), COMMITS as usize);
    node.stop().await;
}

#[tokio::test]
async fn a_coordinator_takes_offsets_up_to_its_share_of_the_setting() {
    let node = crate::node_with(|it| it.offsets_memory_max = 3 * 8_000).await;
    node.create("t", 2, &[]).await;
    let offset = |partition| {
        let new = NewOffset {
            offset: Some(Offset::new(1)),
            leader_epoch: None,
            metadata: "m".repeat(4_000),
        };
        ((name("t"), PartitionIndex::new(partition)), new)
    };
    let commit = CommitOffsets {
        group: GroupName::new("readers").unwrap(),
        by: None,
        offsets: vec![offset(0), offset(1)],
    };
    let results = node.broker.commit_offsets(commit).await.unwrap();
    assert!(
        matches!(
            results[..],
            [Ok(()), Err(broker::CommitError::OverBudget { .. })]
        ),
        "{results:?}"
    );
    node.stop().await;
}
