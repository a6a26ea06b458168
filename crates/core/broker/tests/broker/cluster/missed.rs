//! A commit notices the records that were deleted before it, wherever the partition is.

use broker::{CommitOffsets, CreateTopic, NewOffset};
use broker_fixture::{Stage, batch, eventually, eventually_some, name};
use model::{BrokerId, GroupName, Offset, PartitionIndex};

#[tokio::test]
async fn a_coordinator_without_a_replica_notices_a_jump_over_deleted_records() {
    let stage = Stage::calm(3).await;
    let group = GroupName::new("slow").unwrap();
    let topic = name("t");
    let partition = PartitionIndex::new(0);
    let elected = async || stage.broker(0).coordinator_of(&group);
    let at = eventually_some("a coordinator", elected).await;
    let holder = (at.get() + 1) % 3;
    let coordinator = stage.broker(at.get());
    let leader = stage.broker(holder);
    let wanted = CreateTopic {
        name: topic.clone(),
        partitions: None,
        replication_factor: None,
        placement: Some(vec![vec![BrokerId::new(holder)]]),
        configs: [].into(),
        validate_only: false,
    };
    coordinator.create_topic(wanted).await.unwrap();
    stage.produce("t", batch(&["x"; 10])).await;
    let is_known = async || leader.coordinator_of(&group) == Some(at);
    eventually("the leader knows the coordinator", is_known).await;

    // Returns how many offsets the commit has found deleted.
    let commit = async |offset| {
        let new = NewOffset {
            offset: Some(Offset::new(offset)),
            leader_epoch: None,
            metadata: String::new(),
        };
        let request = CommitOffsets {
            group: group.clone(),
            by: None,
            offsets: vec![((topic.clone(), partition), new)],
        };
        assert_eq!(coordinator.commit_offsets(request).await.unwrap(), [Ok(())]);
        let found = coordinator.group_positions().await.groups.remove(0);
        found.partitions.unwrap()[0].deleted.map(|it| it.count)
    };
    let delete = async |before| {
        let deleted = leader.delete_records(&topic, partition, Some(Offset::new(before)));
        deleted.await.unwrap();
    };
    assert_eq!(commit(2).await, None);
    delete(2).await;
    assert_eq!(commit(3).await, None, "it had committed past them");
    delete(7).await;
    assert_eq!(commit(9).await, Some(4));
    assert_eq!(commit(10).await, None);
}
