//! Group lag and findings in the `Monitor` service.

mod transactions;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

use grpc_admin::GrpcApi;
use grpc_api::GrpcApiSettings;
use model::clock::SimulatedClock;
use model::{Clock, SystemClock};
use rpc::v1;
use rpc::v1::group_client::GroupClient;
use rpc::v1::monitor_client::MonitorClient;
use tonic::transport::Channel;

use crate::stage::{Stage, plain, reason, serve};

const PATIENCE: Duration = Duration::from_secs(30);

/// A broker with five records in `orders`, and a second API onto it whose clock the test moves.
struct LagStage {
    stage: Stage,
    clock: Arc<SimulatedClock>,
    api: GrpcApi,
    channel: Channel,
}

impl LagStage {
    async fn open() -> Self {
        let stage = Stage::open().await;
        stage.create("orders", 1, &[]).await;
        stage
            .produce(vec![plain("orders", 0, &["a", "b", "c", "d", "e"])])
            .await;
        let clock = Arc::new(SimulatedClock::new(SystemClock.now()));
        let settings = GrpcApiSettings::new("0.0.0-test");
        let api = grpc_admin::routes(stage.transforms.clone(), clock.clone(), settings);
        let api = api.await.unwrap();
        let channel = serve(api.routes.clone()).await;
        Self {
            stage,
            clock,
            api,
            channel,
        }
    }

    fn monitor(&self) -> MonitorClient<Channel> {
        MonitorClient::new(self.channel.clone())
    }

    fn groups(&self) -> GroupClient<Channel> {
        GroupClient::new(self.channel.clone())
    }

    async fn commit(&self, group: &str, offset: i64) {
        let request = v1::CommitOffsetsRequest {
            group: group.to_owned(),
            offsets: vec![v1::CommitOffset {
                topic: "orders".to_owned(),
                offset,
                ..v1::CommitOffset::default()
            }],
            ..v1::CommitOffsetsRequest::default()
        };
        let response = self.groups().commit_offsets(request).await.unwrap();
        assert_eq!(response.into_inner().results[0].error, None);
    }

    /// The listed groups with their lag.
    async fn lags(&self, request: &v1::ListGroupSummariesRequest) -> Vec<(String, i64)> {
        let response = self
            .monitor()
            .list_group_summaries(request.clone())
            .await
            .unwrap();
        let lag =
            |group: v1::GroupSummary| (group.info.unwrap().group, group.lag_records.unwrap_or(-1));
        response.into_inner().groups.into_iter().map(lag).collect()
    }

    async fn history(&self, group: &str) -> Result<v1::GetGroupHistoryResponse, tonic::Status> {
        let request = v1::GetGroupHistoryRequest {
            group: group.to_owned(),
            span: 0,
        };
        let response = self.monitor().get_group_history(request).await;
        response.map(tonic::Response::into_inner)
    }

    async fn progress(&self, group: &str) -> v1::GroupProgress {
        self.history(group)
            .await
            .unwrap()
            .summary
            .unwrap()
            .progress()
    }
}

/// Samples are reused for a moment, so a change may take some calls to show.
async fn eventually<T: PartialEq + Debug>(expected: T, look: impl AsyncFn() -> T) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let seen = look().await;
        if seen == expected || Instant::now() > deadline {
            return assert_eq!(seen, expected);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn named(lags: &[(&str, i64)]) -> Vec<(String, i64)> {
    lags.iter()
        .map(|&(name, lag)| (name.to_owned(), lag))
        .collect()
}

#[tokio::test]
async fn groups_are_searched_and_sorted_by_lag_and_vanish_when_deleted() {
    let stage = LagStage::open().await;
    for (group, offset) in [("Audit", 4), ("billing", 1), ("mail", 5)] {
        stage.commit(group, offset).await;
    }
    let mut request = v1::ListGroupSummariesRequest {
        order: v1::GroupOrder::LagRecords.into(),
        topic: "orders".to_owned(),
        ..v1::ListGroupSummariesRequest::default()
    };
    assert_eq!(
        stage.lags(&request).await,
        named(&[("billing", 4), ("Audit", 1), ("mail", 0)])
    );
    request.contains = "a".to_owned();
    assert_eq!(
        stage.lags(&request).await,
        named(&[("Audit", 1), ("mail", 0)])
    );
    let group = "mail".to_owned();
    stage
        .groups()
        .delete_group(v1::DeleteGroupRequest { group })
        .await
        .unwrap();
    eventually(named(&[("Audit", 1)]), async || stage.lags(&request).await).await;
    request.topic = "other".to_owned();
    assert_eq!(stage.lags(&request).await, named(&[]));
    request.filter = 99;
    assert!(stage.monitor().list_group_summaries(request).await.is_err());
}

#[tokio::test]
async fn a_new_group_is_found_at_once_and_gets_history_from_regular_samples() {
    let stage = LagStage::open().await;
    stage.lags(&v1::ListGroupSummariesRequest::default()).await;
    assert_eq!(reason(stage.history("new").await), "UNKNOWN_GROUP");
    stage.commit("new", 2).await;
    let found = stage.history("new").await.unwrap();
    assert_eq!(
        (found.summary.unwrap().lag_records, found.points.len()),
        (Some(3), 0)
    );
    tokio::spawn(stage.api.monitor.clone().run());
    let records = async || {
        let points = stage.history("new").await.unwrap().points;
        points.iter().map(|point| point.records).collect::<Vec<_>>()
    };
    eventually(vec![3], records).await;
}

#[tokio::test]
async fn the_lag_for_metrics_follows_deleted_and_new_records() {
    let stage = LagStage::open().await;
    stage.commit("g", 1).await;
    let records = async || {
        let lags = stage.api.monitor.group_lags(PATIENCE).await;
        lags.iter().map(|lag| lag.records).collect::<Vec<_>>()
    };
    assert_eq!(records().await, [4]);
    for (before, left) in [(3, 2), (5, 0)] {
        let partitions = vec![v1::DeleteRecordsPartition {
            topic: "orders".to_owned(),
            partition: 0,
            before_offset: Some(before),
        }];
        let request = v1::DeleteRecordsRequest { partitions };
        stage.stage.topics().delete_records(request).await.unwrap();
        eventually(vec![left], &records).await;
    }
    stage.stage.produce(vec![plain("orders", 0, &["f"])]).await;
    eventually(vec![1], &records).await;
}

#[tokio::test]
async fn a_member_that_does_not_commit_becomes_a_finding() {
    let stage = LagStage::open().await;
    stage.commit("g", 2).await;
    let join = v1::JoinGroupRequest {
        group: "g".to_owned(),
        member: "worker".to_owned(),
        topics: vec!["orders".to_owned()],
        ..v1::JoinGroupRequest::default()
    };
    stage.groups().join_group(join).await.unwrap();
    assert_eq!(stage.progress("g").await, v1::GroupProgress::KeepsUp);
    for _ in 0..2 {
        stage.clock.advance(Duration::from_secs(40));
        let as_of = async || stage.history("g").await.unwrap().as_of_ms;
        eventually(stage.clock.now().as_millis(), as_of).await;
    }
    assert_eq!(stage.progress("g").await, v1::GroupProgress::Stuck);
    let response = stage
        .monitor()
        .list_findings(v1::ListFindingsRequest {})
        .await;
    let response = response.unwrap().into_inner();
    assert!(response.is_whole_cluster);
    let finding = &response.findings[0];
    assert_eq!(
        (finding.kind(), finding.group()),
        (v1::HealthFindingKind::GroupStuck, "g")
    );
    assert!(
        finding
            .detail
            .contains("offset 2 in partition 0 of `orders`"),
        "{}",
        finding.detail
    );
}
