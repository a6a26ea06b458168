//! Enabling queues, and what clients may do with the topic of their logs.

use broker::{ChangeError, DeleteRecordsError, FetchError, MetadataRefusal, ProduceBatchError};
use broker_fixture::{batch, eventually, name, start};
use model::PartitionIndex;
use model::name::QUEUE_LOGS_TOPIC;
use segment_log::disk::SimulatedDisk;

#[tokio::test]
async fn the_queue_logs_are_protected_and_unlisted_also_after_a_restart() {
    let disk = SimulatedDisk::new(1);
    let logs = name(QUEUE_LOGS_TOPIC);
    let node = start(disk.mount()).await;
    node.produce(QUEUE_LOGS_TOPIC, batch(&["v"]))
        .await
        .unwrap_err();
    assert!(node.broker.topic(&logs).is_err(), "never auto-created");
    assert!(!node.queues.queues_enabled());
    let (first, second) = tokio::join!(node.queues.enable_queues(), node.queues.enable_queues());
    assert_eq!((first, second), (Ok(()), Ok(())));
    node.stop().await;

    let node = start(disk.mount()).await;
    let broker = &node.broker;
    assert!(node.queues.queues_enabled());
    eventually("the topology is open", async || {
        broker.readiness().is_ready()
    })
    .await;
    let refused = node.produce(QUEUE_LOGS_TOPIC, batch(&["v"])).await;
    assert_eq!(refused.unwrap_err().error, ProduceBatchError::InternalTopic);
    let refused = broker
        .delete_records(&logs, PartitionIndex::new(0), None)
        .await;
    assert_eq!(
        refused.unwrap_err().error,
        DeleteRecordsError::InternalTopic
    );
    let refused = node.fetch(QUEUE_LOGS_TOPIC, 0).await.partitions.remove(0);
    assert_eq!(refused.unwrap_err().error, FetchError::InternalTopic);
    for config in ["retention.ms", "retention.bytes"] {
        let set = [(config.to_owned(), "1000000".to_owned())].into();
        let refused = broker.update_topic(&logs, set, [].into(), false).await;
        let refused = refused.map(drop).unwrap_err().to_string();
        assert!(refused.contains("retention does not apply"), "{refused}");
    }
    let internal = MetadataRefusal::InternalTopic { name: logs.clone() };
    assert_eq!(
        broker.delete_topic(&logs).await,
        Err(ChangeError::Refused(internal))
    );
    assert!(broker.topics(None, "", 10).topics.is_empty());
    assert!(broker.topics(None, QUEUE_LOGS_TOPIC, 10).topics[0].is_internal);
    node.set(QUEUE_LOGS_TOPIC, "durability", "page-cache").await;
    node.stop().await;
}

#[tokio::test]
async fn a_users_topic_of_that_name_stays_ordinary() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create(QUEUE_LOGS_TOPIC, 1, &[]).await;
    let refused = node.queues.enable_queues().await.unwrap_err().to_string();
    assert!(refused.contains("an ordinary topic has"), "{refused}");
    node.produce(QUEUE_LOGS_TOPIC, batch(&["v"])).await.unwrap();
    assert_eq!(node.values(QUEUE_LOGS_TOPIC).await, ["v"]);
    assert_eq!(node.broker.topics(None, "", 10).topics.len(), 1);
    node.broker
        .delete_topic(&name(QUEUE_LOGS_TOPIC))
        .await
        .unwrap();
    node.queues.enable_queues().await.unwrap();
    node.stop().await;
}
