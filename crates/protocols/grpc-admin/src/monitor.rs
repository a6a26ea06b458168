//! The `Monitor` service: every broker samples what it holds, and the responding broker merges the samples.
//!
//! ```text
//! brokers ── disks, logs, queues ───▶ cluster, topics ─┐
//! groups ─── the lag of consumer groups ───────────────┴─▶ findings
//! queues ─── their rates, histories and consumers
//! transactions ── those that hold readers back, for the findings
//! previews ── what a drain or a decommission would do
//! series: history in memory     cache: when to sample again     listing: search, order and pages
//! ```

mod brokers;
mod cache;
mod cluster;
mod findings;
mod groups;
mod listing;
mod previews;
mod queues;
mod round_table;
mod series;
mod topics;
mod transactions;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use boxed::boxed;
use broker::Broker;
use futures_util::future::{BoxFuture, join_all};
use grpc_api::forward::Forwarder;
use grpc_api::group::GroupService;
use grpc_api::numbers::broker_id;
use grpc_api::{GrpcApiSettings, StreamStopper, served};
use model::Clock;
use queue_service::QueueService;
use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::monitor_server::Monitor;
use rpc::{Reason, v1};
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle};
use tonic::transport::Channel;
use tonic::{Code, Status};
use transforms::TransformService;

pub use groups::GroupLag;

/// How long another broker may take to return its sample.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Takes the samples that the `Monitor` service reports.
#[derive(Clone)]
pub struct GrpcMonitor(pub(crate) Arc<MonitorService>);

impl GrpcMonitor {
    /// Samples on multiples of `monitor_interval` of the wall clock, so that the brokers' histories line up. Never
    /// returns. Without it the service reports current sizes, but no rates and no history.
    #[boxed]
    pub async fn run(self) {
        let service = &self.0;
        service.background.get_or_init(Handle::current);
        loop {
            if service.broker.joined().is_ok() {
                service.sample_broker().await;
                service.sample_groups().await;
                service.observe_health().await;
                // For their gauge.
                service.hanging_transactions().await;
            }
            // Timer and wall clock drift apart. The extra milliseconds keep a round from starting before its time.
            let interval_ms = service.interval.as_millis() as i64;
            let left = interval_ms - service.now_ms().rem_euclid(interval_ms) + 20;
            tokio::time::sleep(Duration::from_millis(left.unsigned_abs())).await;
        }
    }
}

pub(crate) struct MonitorService {
    this: Weak<Self>,
    /// The runtime of [`GrpcMonitor::run`].
    background: OnceLock<Handle>,
    broker: Arc<Broker>,
    queues: Arc<QueueService>,
    transforms: Arc<TransformService>,
    clock: Arc<dyn Clock>,
    interval: Duration,
    /// Has this broker's own rights, and shares no connection with clients' forwarded calls.
    forward: Forwarder,
    brokers: brokers::BrokerSamples,
    groups: groups::GroupSamples,
    flows: queues::QueueFlowSamples,
    findings: findings::ObservedHealth,
}

impl MonitorService {
    pub(crate) fn new(
        transforms: &Arc<TransformService>,
        clock: Arc<dyn Clock>,
        stop: &StreamStopper,
        settings: &GrpcApiSettings,
    ) -> Arc<Self> {
        let queues = &transforms.queues;
        let broker = Arc::clone(queues.broker());
        let forward = Forwarder::new(Arc::clone(&broker), settings);
        let groups =
            GroupService::standalone(queues, Arc::clone(&clock), forward.clone(), stop, settings);
        Arc::new_cyclic(|this| Self {
            this: this.clone(),
            background: OnceLock::new(),
            broker,
            queues: Arc::clone(queues),
            transforms: Arc::clone(transforms),
            clock,
            interval: settings.monitor_interval,
            forward,
            brokers: brokers::BrokerSamples::new(settings),
            groups: groups::GroupSamples::new(Arc::new(groups)),
            flows: queues::QueueFlowSamples::default(),
            findings: findings::ObservedHealth::default(),
        })
    }

    /// An owned handle, for work that outlives its call.
    fn shared(&self) -> Arc<Self> {
        let Some(this) = self.this.upgrade() else {
            unreachable!("the service exists only in the `Arc` that `new` returns");
        };
        this
    }

    fn now_ms(&self) -> i64 {
        self.clock.now().as_millis()
    }

    /// Runs work that visits every partition, or may block, where it holds up no client.
    async fn off_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let this = self.shared();
        output_of(tokio::task::spawn_blocking(move || work(&this))).await
    }

    /// Runs work that visits every group beside the regular samples, where it holds up no client.
    async fn in_background<T: Send + 'static>(self: Arc<Self>, work: BoxFuture<'static, T>) -> T {
        match self.background.get() {
            Some(runtime) => output_of(runtime.spawn(work)).await,
            None => work.await,
        }
    }

    /// Calls the other reachable brokers concurrently. Returns their responses by id, and a coverage that names those
    /// that are unreachable, failed or took too long.
    async fn ask_peers<T, F>(
        &self,
        ask: impl Fn(MonitorClient<Channel>) -> F,
    ) -> (BTreeMap<i32, T>, v1::SampleCoverage)
    where
        F: Future<Output = Result<T, Status>>,
    {
        let (mut asked, mut calls) = (Vec::new(), Vec::new());
        let mut coverage = v1::SampleCoverage::default();
        let here = self.broker.settings().identity.broker;
        let mut others = self.broker.cluster_members();
        others.retain(|member| member.id != here);
        for member in others {
            let peer = member.id;
            let target = self.forward.broker(peer).filter(|_| member.is_reachable);
            match target.and_then(|target| self.forward.monitor(&target).ok()) {
                Some(client) => {
                    asked.push(broker_id(peer));
                    calls.push(tokio::time::timeout(PEER_TIMEOUT, ask(client)));
                }
                None => coverage.missing_brokers.push(broker_id(peer)),
            }
        }
        let results = join_all(calls).await;
        let mut responses = BTreeMap::new();
        for (peer, result) in asked.into_iter().zip(results) {
            match result.unwrap_or_else(|_| Err(Status::deadline_exceeded("no response"))) {
                Ok(response) => {
                    responses.insert(peer, response);
                }
                Err(status) => {
                    tracing::debug!(broker = peer, %status, "sample not received, leaving it out");
                    note_failure(&mut coverage, peer, &status);
                }
            }
        }
        coverage.missing_brokers.sort_unstable();
        (responses, coverage)
    }
}

fn note_failure(coverage: &mut v1::SampleCoverage, peer: i32, status: &Status) {
    // The broker is well: it is taking over groups, or giving them up.
    if v1::Error::from_status(status).known_reason() == Some(Reason::NotCoordinator) {
        coverage.lacks_coordinator = true;
        return;
    }
    coverage.missing_brokers.push(peer);
    if status.code() == Code::DeadlineExceeded {
        coverage.slow_brokers.push(peer);
    }
}

async fn output_of<T>(task: JoinHandle<T>) -> T {
    match task.await.map_err(JoinError::try_into_panic) {
        Ok(output) => output,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The process is shutting down, and drops this task too.
        Err(Err(_)) => std::future::pending().await,
    }
}

served! {
    impl Monitor for MonitorService by call_joined {}
    "ListFindings" list_findings(ListFindingsRequest) -> ListFindingsResponse => findings;
    "GetClusterSummary" get_cluster_summary(GetClusterSummaryRequest) -> GetClusterSummaryResponse => cluster_summary;
    "ListTopicSummaries" list_topic_summaries(ListTopicSummariesRequest) -> ListTopicSummariesResponse => topic_summaries;
    "GetTopicSummary" get_topic_summary(GetTopicSummaryRequest) -> GetTopicSummaryResponse => topic_summary;
    "ListGroupSummaries" list_group_summaries(ListGroupSummariesRequest) -> ListGroupSummariesResponse => group_summaries;
    "GetGroupHistory" get_group_history(GetGroupHistoryRequest) -> GetGroupHistoryResponse => group_history;
    "ListQueueSummaries" list_queue_summaries(ListQueueSummariesRequest) -> ListQueueSummariesResponse => queue_summaries;
    "GetQueueActivity" get_queue_activity(GetQueueActivityRequest) -> GetQueueActivityResponse => queue_activity;
    "PreviewDrain" preview_drain(PreviewDrainRequest) -> PreviewDrainResponse => drain_preview;
    "PreviewDecommission" preview_decommission(PreviewDecommissionRequest) -> PreviewDecommissionResponse => decommission_preview;
    "PreviewPartitions" preview_partitions(PreviewPartitionsRequest) -> PreviewPartitionsResponse => partitions_preview;
    "GetBrokerSample" get_broker_sample(GetBrokerSampleRequest) -> GetBrokerSampleResponse => broker_sample;
    "GetGroupSample" get_group_sample(GetGroupSampleRequest) -> GetGroupSampleResponse => group_sample;
    "GetQueueSample" get_queue_sample(GetQueueSampleRequest) -> GetQueueSampleResponse => queue_sample;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_is_taking_over_groups_is_not_missing() {
        let mut coverage = v1::SampleCoverage::default();
        note_failure(&mut coverage, 0, &Status::unavailable("connection refused"));
        assert!(!coverage.lacks_coordinator);
        let taking_over = grpc_api::failure::no_coordinator().into();
        note_failure(&mut coverage, 2, &taking_over);
        assert_eq!(coverage.missing_brokers, [0]);
        assert!(coverage.lacks_coordinator);
    }
}
