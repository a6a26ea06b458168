//! Each broker's sample of its disk and partitions, and the samples of all brokers together.

pub(super) mod disk;
mod own;
mod queues;
mod records;
pub(super) mod traffic;

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::Arc;

use grpc_api::access::GrpcCaller;
use grpc_api::numbers::broker_id;
use grpc_api::{GrpcApiSettings, page};
use model::{TopicId, TopicName};
use parking_lot::Mutex;
use prost::Message;
use rpc::v1;
use rpc::v1::monitor_client::MonitorClient;
use tonic::Status;
use tonic::transport::Channel;

use super::MonitorService;
use super::cache::SampleCache;
use super::cluster::{ClusterTraffic, CountedCluster};
use super::series::history_span;
use super::topics::sums::TopicSums;

pub(super) use queues::{add_queue_sample, queue_resource};

/// The most bytes of topics, queues and stopped replicas in one response, unless the message limit is lower.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// No topic can have this name. It selects a sample without topics.
pub(super) const NO_TOPIC: &str = ".";

/// Samples by broker id.
pub(super) type SamplesByBroker = BTreeMap<i32, v1::GetBrokerSampleResponse>;

pub(super) struct BrokerSamples {
    data_directory: Option<PathBuf>,
    pub(super) page_bytes: usize,
    history: Mutex<own::BrokerHistory>,
    /// Held during reads from the disk, so only blocking threads take it.
    records: Mutex<records::RecordCounts>,
    /// Held while all queues are counted, so only blocking threads take it.
    waits: Mutex<queues::QueueHistory>,
    disk: SampleCache<Option<v1::DiskSpace>>,
    own: SampleCache<v1::GetBrokerSampleResponse>,
    merged: SampleCache<MergedBrokers>,
    pub(super) counted: SampleCache<CountedCluster>,
    pub(super) hour: SampleCache<ClusterTraffic>,
    pub(super) day: SampleCache<ClusterTraffic>,
}

impl BrokerSamples {
    pub(super) fn new(settings: &GrpcApiSettings) -> Self {
        Self {
            data_directory: settings.data_directory.clone(),
            page_bytes: settings.message_bytes_max.min(PAGE_BYTES_MAX),
            history: Mutex::default(),
            records: Mutex::default(),
            waits: Mutex::default(),
            disk: SampleCache::default(),
            own: SampleCache::default(),
            merged: SampleCache::default(),
            counted: SampleCache::default(),
            hour: SampleCache::default(),
            day: SampleCache::default(),
        }
    }
}

/// The samples of all brokers that responded, not filtered by any caller's rights.
pub(super) struct MergedBrokers {
    pub(super) coverage: v1::SampleCoverage,
    pub(super) samples: SamplesByBroker,
    pub(super) topics: HashMap<TopicId, TopicSums>,
}

impl MonitorService {
    pub(super) async fn broker_sample(
        &self,
        caller: &GrpcCaller,
        request: v1::GetBrokerSampleRequest,
    ) -> Result<v1::GetBrokerSampleResponse, v1::Error> {
        let span = request.span.map(history_span).transpose()?;
        let after = page::position(&request.page_token, |name| TopicName::new(name).ok())?;
        let mut response = if request.topic.is_empty() {
            let sample = self.own_sample().await;
            // Rules name a queue as a topic.
            let is_visible = |topic: &str| caller.may_describe(topic);
            sample_page(&sample, after.as_ref(), self.brokers.page_bytes, is_visible)
        } else {
            let topic = TopicName::new(&request.topic).ok();
            match topic.filter(|topic| caller.may_describe(topic.as_str())) {
                Some(topic) => self.own_topic(topic).await,
                None => self.own_rates(),
            }
        };
        if let Some(span) = span.filter(|_| after.is_none()) {
            response.traffic = self.own_traffic(span);
        }
        caller.check_still_admitted()?;
        Ok(response)
    }

    /// Recent samples of all brokers.
    pub(super) async fn all_brokers(&self) -> Arc<MergedBrokers> {
        let this = self.shared();
        self.brokers.merged.get(this.merge_brokers()).await
    }

    async fn merge_brokers(self: Arc<Self>) -> MergedBrokers {
        let request = v1::GetBrokerSampleRequest::default();
        let own = async { Arc::unwrap_or_clone(self.own_sample().await) };
        let (samples, coverage) = self.gather_samples(&request, own).await;
        self.off_thread(move |this| {
            let health = this.broker.all_topic_health();
            let topics = health.map(|health| (health.id, TopicSums::new(&health, &samples)));
            let topics = topics.collect();
            MergedBrokers {
                coverage,
                samples,
                topics,
            }
        })
        .await
    }

    /// Sends `request` to the other brokers, and adds this broker's sample to theirs.
    pub(super) async fn gather_samples(
        &self,
        request: &v1::GetBrokerSampleRequest,
        own: impl Future<Output = v1::GetBrokerSampleResponse>,
    ) -> (SamplesByBroker, v1::SampleCoverage) {
        let peers = self.ask_peers(|client| self.peer_sample(client, request.clone()));
        let ((mut samples, gaps), own) = tokio::join!(peers, own);
        samples.insert(broker_id(self.broker.settings().identity.broker), own);
        let as_of_ms = samples.values().map(|sample| sample.as_of_ms).min();
        let coverage = v1::SampleCoverage {
            as_of_ms: as_of_ms.unwrap_or_default(),
            ..gaps
        };
        (samples, coverage)
    }

    /// Reads all pages of another broker's sample.
    async fn peer_sample(
        &self,
        mut client: MonitorClient<Channel>,
        mut request: v1::GetBrokerSampleRequest,
    ) -> Result<v1::GetBrokerSampleResponse, Status> {
        let first = self.forward.request(request.clone(), None);
        let mut sample = client.get_broker_sample(first).await?.into_inner();
        while !sample.next_page_token.is_empty() {
            request.page_token = sample.next_page_token;
            let next = self.forward.request(request.clone(), None);
            let next = client.get_broker_sample(next).await?.into_inner();
            sample.topics.extend(next.topics);
            sample.next_page_token = next.next_page_token;
        }
        Ok(sample)
    }
}

/// The visible part of `sample` that follows `after` and fits `bytes_max`. It has at least one topic, if any follows.
fn sample_page(
    sample: &v1::GetBrokerSampleResponse,
    after: Option<&TopicName>,
    bytes_max: usize,
    is_visible: impl Fn(&str) -> bool,
) -> v1::GetBrokerSampleResponse {
    /// An element's tag and length.
    const FRAMING_BYTES: usize = 4;
    let mut shown = v1::GetBrokerSampleResponse::default();
    let mut bytes = 0;
    if after.is_none() {
        (shown.as_of_ms, shown.led_bytes) = (sample.as_of_ms, sample.led_bytes);
        (shown.disk, shown.rates) = (sample.disk, sample.rates);
        for hanging in sample.hanging.iter().filter(|one| is_visible(&one.topic)) {
            bytes += hanging.encoded_len() + FRAMING_BYTES;
            shown.hanging.push(hanging.clone());
        }
        for replica in sample.uncleaned.iter().filter(|one| is_visible(&one.topic)) {
            bytes += replica.encoded_len() + FRAMING_BYTES;
            shown.uncleaned.push(replica.clone());
        }
        for stopped in sample.stopped.iter().filter(|one| is_visible(&one.topic)) {
            bytes += stopped.encoded_len() + FRAMING_BYTES;
            if bytes > bytes_max {
                break;
            }
            shown.stopped.push(stopped.clone());
        }
        shown.queues = sample.queues.as_ref().map(|queues| {
            let waiting = queues.waiting.iter();
            let visible = waiting.filter(|one| is_visible(&queue_resource(one)));
            let fitting = visible.take_while(|one| {
                bytes += one.encoded_len() + FRAMING_BYTES;
                bytes <= bytes_max
            });
            v1::QueueSamples {
                waiting: fitting.cloned().collect(),
            }
        });
    }
    let after = after.map_or("", |after| after.as_str());
    let topics = &sample.topics;
    let following = &topics[topics.partition_point(|topic| topic.name.as_str() <= after)..];
    for topic in following.iter().filter(|topic| is_visible(&topic.name)) {
        bytes += topic.encoded_len() + FRAMING_BYTES;
        if let Some(last) = shown.topics.last().filter(|_| bytes > bytes_max) {
            shown.next_page_token = page::token(&last.name);
            break;
        }
        shown.topics.push(topic.clone());
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_fit_the_limit_and_hold_every_visible_topic_once() {
        let topic = |number| v1::TopicSample {
            name: format!("topic-{number:03}"),
            ..v1::TopicSample::default()
        };
        let sample = v1::GetBrokerSampleResponse {
            topics: (0..100).map(topic).collect(),
            ..v1::GetBrokerSampleResponse::default()
        };
        let (mut found, mut after) = (Vec::new(), None);
        loop {
            let mut shown = sample_page(&sample, after.as_ref(), 200, |name| name != "topic-099");
            let token = std::mem::take(&mut shown.next_page_token);
            assert!(shown.encoded_len() <= 200);
            found.extend(shown.topics);
            after = page::position(&token, |name| TopicName::new(name).ok()).unwrap();
            if after.is_none() {
                break;
            }
        }
        assert_eq!(found, sample.topics[..99]);
    }
}
