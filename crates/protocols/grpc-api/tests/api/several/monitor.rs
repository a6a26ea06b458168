//! Any broker merges the samples of all, and says what it lacks.

use rpc::v1;
use rpc::v1::monitor_client::MonitorClient;

use super::Several;
use crate::monitor::{listed, until};
use crate::stage::plain;

#[tokio::test]
async fn a_topics_sums_count_each_partition_once_and_are_unknown_without_a_leaders_sample() {
    let several = Several::open().await;
    several.create("t", 3).await;
    let batches = (0..3).map(|partition| plain("t", partition, &["a", "b"]));
    let request = v1::ProduceRequest {
        batches: batches.collect(),
        acks: 0,
    };
    several.producer(0).produce(request).await.unwrap();
    let leader = several.leader("t", 0).await;
    let channel = &several.0[(leader + 1) % 3].channel;
    let list = async || listed(channel, Default::default()).await;
    let summary = async || {
        let topic = "t".to_owned();
        let mut monitor = MonitorClient::new(channel.clone());
        let response = monitor.get_topic_summary(v1::GetTopicSummaryRequest { topic });
        response.await.unwrap().into_inner()
    };

    until(&list, |found| found.topics[0].records == Some(6)).await;
    let is_whole = |found: &v1::GetTopicSummaryResponse| {
        found.replicas.len() == 9 && found.topic.as_ref().unwrap().records == Some(6)
    };
    let whole = until(&summary, is_whole).await;
    assert_eq!(whole.replicas.iter().filter(|one| one.is_leader).count(), 3);

    several.0[leader].relay.break_off().await;
    let partial = until(&list, |found| found.topics[0].records.is_none()).await;
    let missing = partial.coverage.unwrap().missing_brokers;
    assert!(missing.contains(&i32::try_from(leader).unwrap()));
    let partial = until(&summary, |found| found.replicas.len() == 6).await;
    assert_eq!(partial.topic.unwrap().bytes, None);
}
