//! Each broker's sample of the queues in the logs that it leads. A sum counts only if it covers every partition once.

mod activity;
mod flows;
mod list;
mod sums;

use std::sync::Arc;

use grpc_api::access::GrpcCaller;
use grpc_api::page;
use grpc_api::queue::listing::queues_after;
use model::access::Operation;
use parking_lot::Mutex;
use prost::Message;
use queue_service::{QueueDefinition, QueueNumber, QueueRights, QueueStats};
use rpc::v1;
use rpc::v1::monitor_client::MonitorClient;
use tokio::time::Instant;
use tonic::Status;
use tonic::transport::Channel;

use super::MonitorService;
use super::cache::SampleCache;
use super::series::history_span;
use sums::QueueSums;

#[derive(Default)]
pub(super) struct QueueFlowSamples {
    history: Mutex<flows::FlowHistory>,
    own: SampleCache<SampledQueues>,
    merged: SampleCache<SampledQueues>,
}

/// Not filtered by any caller's rights.
struct SampledQueues {
    sums: QueueSums,
    coverage: v1::SampleCoverage,
}

impl MonitorService {
    /// Adds a round, with `stats` by queue number and partition.
    pub(super) fn record_flows(
        &self,
        stats: impl Iterator<Item = QueueStats>,
        now_ms: i64,
        taken: Instant,
    ) {
        let readings = self.readings(stats);
        let mut history = self.flows.history.lock();
        history.retain(|number| !self.queues.topology(|it| it.was_deleted(number)));
        history.record(readings, now_ms, taken);
    }

    pub(super) async fn queue_sample(
        &self,
        caller: &GrpcCaller,
        request: v1::GetQueueSampleRequest,
    ) -> Result<v1::GetQueueSampleResponse, v1::Error> {
        let span = history_span(request.span)?;
        let first = page::position(&request.page_token, |number| number.parse().ok())?;
        let visible = |number| {
            let queue = self
                .queues
                .topology(|it| it.queue_by_number(QueueNumber(number)).cloned());
            queue.filter(|queue| caller.identity.may_queue(Operation::Describe, queue.path()))
        };
        let mut response = v1::GetQueueSampleResponse::default();
        if let Some(queue) = request.queue.and_then(visible) {
            response = self.own_activity(&queue, span).await;
        } else if request.queue.is_none() {
            let (sample, mut bytes) = (self.own_queues().await, 0);
            response.as_of_ms = sample.coverage.as_of_ms;
            for queue in sample.sums.iter_from(first.unwrap_or(0)) {
                if visible(queue.queue).is_none() {
                    continue;
                }
                // An idle queue takes far more in memory than on the wire.
                bytes += queue.encoded_len() + size_of_val(&queue);
                if bytes > self.brokers.page_bytes && !response.queues.is_empty() {
                    response.next_page_token = page::token(&queue.queue);
                    break;
                }
                response.queues.push(queue);
            }
        }
        caller.check_still_admitted()?;
        Ok(response)
    }

    /// Those of one vhost, or of all.
    pub(super) fn queue_definitions(&self, vhost: Option<Arc<str>>) -> Vec<Arc<QueueDefinition>> {
        let all = || self.queues.topology(|it| it.vhosts().cloned().collect());
        let vhosts = vhost.map_or_else(all, |vhost| vec![vhost]);
        vhosts
            .iter()
            .flat_map(|vhost| queues_after(&self.queues, vhost, None))
            .collect()
    }

    fn partitions_of(&self, queue: &QueueDefinition) -> Option<i32> {
        match queue.topic() {
            Some((_, id)) => self
                .broker
                .state(|it| it.topic(id)?.partition_count().try_into().ok()),
            None => Some(1),
        }
    }

    fn readings(
        &self,
        stats: impl Iterator<Item = QueueStats>,
    ) -> impl Iterator<Item = flows::FlowReading> {
        stats.filter_map(|it| Some(flows::FlowReading::of(&it, self.partitions_of(&it.queue)?)))
    }

    async fn own_queues(&self) -> Arc<SampledQueues> {
        let sample = |this: &Self| {
            let (as_of_ms, readings) = (this.now_ms(), this.readings(this.named_queues()));
            SampledQueues {
                sums: this
                    .flows
                    .history
                    .lock()
                    .samples(readings, as_of_ms, Instant::now()),
                coverage: v1::SampleCoverage {
                    as_of_ms,
                    ..Default::default()
                },
            }
        };
        let this = self.shared();
        self.flows
            .own
            .get_fresh(async move { this.off_thread(sample).await })
            .await
    }

    async fn merge_queues(self: Arc<Self>) -> SampledQueues {
        let peers = self.ask_peers(|client| self.peer_queues(client));
        let ((samples, mut coverage), own) = tokio::join!(peers, self.own_queues());
        coverage.as_of_ms = samples
            .values()
            .map(|it| it.as_of_ms)
            .fold(own.coverage.as_of_ms, i64::min);
        self.off_thread(move |_| {
            let mut sums = own.sums.clone();
            for part in samples.into_values().flat_map(|it| it.queues) {
                sums.add(part);
            }
            SampledQueues { sums, coverage }
        })
        .await
    }

    async fn peer_queues(
        &self,
        mut client: MonitorClient<Channel>,
    ) -> Result<v1::GetQueueSampleResponse, Status> {
        let (mut request, mut queues) = (v1::GetQueueSampleRequest::default(), Vec::new());
        loop {
            let mut page = client
                .get_queue_sample(self.forward.request(request.clone(), None))
                .await?
                .into_inner();
            queues.append(&mut page.queues);
            if page.next_page_token.is_empty() {
                return Ok(v1::GetQueueSampleResponse { queues, ..page });
            }
            request.page_token = page.next_page_token;
        }
    }
}
