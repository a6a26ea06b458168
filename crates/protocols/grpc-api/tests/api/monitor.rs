//! The `Monitor` service's statistics of topics and of the cluster, on one broker.

use std::sync::Arc;

use grpc_api::GrpcApiSettings;
use model::Timestamp;
use model::clock::SimulatedClock;
use rpc::v1;
use rpc::v1::group_client::GroupClient;
use rpc::v1::monitor_client::MonitorClient;
use tempfile::TempDir;
use tonic::transport::Channel;

use crate::stage::{Stage, plain, reason, serve};

/// Asks until the response is as expected: statistics are cached for a moment.
pub(crate) async fn until<T>(ask: impl AsyncFn() -> T, is_expected: impl Fn(&T) -> bool) -> T {
    let find = async || Some(ask().await).filter(&is_expected);
    broker_fixture::eventually_some("the response is as expected", find).await
}

pub(crate) async fn listed(
    channel: &Channel,
    request: v1::ListTopicSummariesRequest,
) -> v1::ListTopicSummariesResponse {
    let mut monitor = MonitorClient::new(channel.clone());
    let response = monitor.list_topic_summaries(request).await;
    response.unwrap().into_inner()
}

fn names(response: &v1::ListTopicSummariesResponse) -> Vec<&str> {
    let topics = response.topics.iter();
    topics.map(|topic| topic.name.as_str()).collect()
}

#[tokio::test]
async fn topics_are_searched_filtered_sorted_and_paged() {
    let stage = Stage::open().await;
    for name in ["Orders.eu", "orders.us", "orders.none", "other"] {
        stage.create(name, 2, &[]).await;
    }
    let batches = vec![
        plain("Orders.eu", 0, &["a"]),
        plain("orders.us", 0, &["a", "b"]),
        plain("orders.us", 1, &["c"]),
    ];
    stage.produce(batches).await;
    let commit = v1::CommitOffsetsRequest {
        group: "billing".to_owned(),
        offsets: vec![v1::CommitOffset {
            topic: "orders.us".to_owned(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut groups = GroupClient::new(stage.channel.clone());
    groups.commit_offsets(commit).await.unwrap();

    let request = v1::ListTopicSummariesRequest {
        contains: "ORDERS".to_owned(),
        order: v1::TopicOrder::Records.into(),
        page_size: 2,
        ..Default::default()
    };
    let counts = v1::TopicCounts {
        all: 3,
        unread: 2,
        empty: 1,
        ..Default::default()
    };
    let ask = async || listed(&stage.channel, request.clone()).await;
    let first = until(ask, |found| found.counts == Some(counts)).await;
    assert_eq!(names(&first), ["orders.us", "Orders.eu"]);
    let largest = &first.topics[0];
    assert_eq!((largest.records, largest.groups), (Some(3), Some(1)));
    assert!(largest.bytes > Some(0) && largest.last_record_ms.is_some());
    assert_eq!(largest.rates, None, "no round has run");

    let mut next = request.clone();
    next.page_token = first.position.unwrap().next_page_token;
    let second = listed(&stage.channel, next).await;
    assert_eq!(names(&second), ["orders.none"]);
    assert_eq!(second.topics[0].last_record_ms, None);

    let mut unread = request.clone();
    unread.filter = v1::TopicFilter::Unread.into();
    let unread = listed(&stage.channel, unread).await;
    assert_eq!(names(&unread), ["Orders.eu", "orders.none"]);
}

#[tokio::test]
async fn unknown_topics_and_orders_are_refused() {
    let stage = Stage::open().await;
    let mut monitor = MonitorClient::new(stage.channel.clone());
    let topic = "missing".to_owned();
    let missing = monitor.get_topic_summary(v1::GetTopicSummaryRequest { topic });
    assert_eq!(reason(missing.await), "UNKNOWN_TOPIC");
    let request = v1::ListTopicSummariesRequest {
        order: 99,
        ..Default::default()
    };
    let refused = monitor.list_topic_summaries(request).await.unwrap_err();
    assert!(refused.message().contains("`order` is 99"), "{refused}");
}

#[tokio::test]
async fn rounds_of_sampling_give_rates_a_history_and_the_disk() {
    let (stage, directory) = (Stage::open().await, TempDir::new().unwrap());
    stage.create("t", 1, &[]).await;
    // A clock that stands just before a multiple of 10 s makes the rounds follow each other at once.
    let clock = SimulatedClock::new(Timestamp::from_millis(1_800_000_019_999));
    let mut settings = GrpcApiSettings::new("0.0.0-test");
    settings.data_directory = Some(directory.path().to_owned());
    let api = grpc_admin::routes(stage.transforms.clone(), Arc::new(clock), settings);
    let api = api.await.unwrap();
    let channel = serve(api.console_routes).await;
    tokio::spawn(api.monitor.run());
    let summary = async || {
        let mut monitor = MonitorClient::new(channel.clone());
        let response = monitor.get_cluster_summary(v1::GetClusterSummaryRequest::default());
        response.await.unwrap().into_inner()
    };

    let has_rates_and_disk =
        |found: &v1::GetClusterSummaryResponse| found.rates.and(found.brokers[0].disk).is_some();
    let idle = until(&summary, has_rates_and_disk).await;
    assert_eq!(idle.rates, Some(v1::TrafficRates::default()));
    let disk = idle.brokers[0].disk.unwrap();
    assert!(disk.total_bytes > disk.free_bytes && disk.full_at_ms.is_none());

    stage.produce(vec![plain("t", 0, &["a", "b"])]).await;
    let is_written = |point: &v1::TrafficPoint| point.rates.unwrap().written_records > 0.0;
    let busy = until(&summary, |found| found.traffic.iter().any(is_written)).await;
    assert_eq!(busy.traffic[0].time_ms, 1_800_000_010_000);
    let topics = async || listed(&channel, Default::default()).await;
    until(topics, |found| found.topics[0].last_hour.len() == 1).await;
}
