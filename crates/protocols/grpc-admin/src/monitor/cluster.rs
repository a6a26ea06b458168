//! The cluster's brokers, totals and traffic.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::{ClusterOverview, TopicOutline};
use grpc_api::access::GrpcCaller;
use grpc_api::numbers::count;
use rpc::v1;

use super::MonitorService;
use super::brokers::traffic::add_rates;
use super::brokers::{NO_TOPIC, SamplesByBroker};
use super::series::history_span;
use crate::topic::describe;

/// The sum of the brokers' traffic over one span.
pub(super) struct ClusterTraffic {
    points: Vec<v1::TrafficPoint>,
    coverage: v1::SampleCoverage,
}

/// What the metadata and gossip say. Counting it visits every partition.
pub(super) struct CountedCluster {
    as_of_ms: i64,
    overview: ClusterOverview,
    topics: Vec<TopicOutline>,
}

impl MonitorService {
    pub(super) async fn cluster_summary(
        &self,
        caller: &GrpcCaller,
        request: v1::GetClusterSummaryRequest,
    ) -> Result<v1::GetClusterSummaryResponse, v1::Error> {
        let span = history_span(request.span)?;
        let cache = match span {
            v1::HistorySpan::Hour => &self.brokers.hour,
            v1::HistorySpan::Day => &self.brokers.day,
        };
        let traffic = cache.get(self.shared().cluster_traffic(span));
        let counted = self.brokers.counted.get(self.shared().count_cluster());
        let (merged, traffic, counted) = tokio::join!(self.all_brokers(), traffic, counted);
        let (cluster, topics) = (&counted.overview, counted.topics.iter());
        let topics = topics.filter(|topic| caller.may_describe(topic.name.as_str()));
        let topics = topics.count();
        let mut coverage = joint_coverage(&merged.coverage, &traffic.coverage);
        coverage.as_of_ms = coverage.as_of_ms.min(counted.as_of_ms);
        caller.check_still_admitted()?;
        let brokers = cluster.brokers.iter().map(|broker| {
            let info = describe::broker(broker);
            let sample = merged.samples.get(&info.id);
            v1::BrokerSummary {
                info: Some(info),
                disk: sample.and_then(|sample| sample.disk),
                rates: sample.and_then(|sample| sample.rates),
                always_needed_by: count(broker.always_needed_by),
            }
        });
        let disk_bytes = cluster.brokers.iter().filter_map(|one| one.disk_bytes);
        let rates = (merged.samples.values())
            .try_fold(v1::TrafficRates::default(), |sum, sample| {
                Some(add_rates(sum, sample.rates?))
            });
        Ok(v1::GetClusterSummaryResponse {
            brokers: brokers.collect(),
            topics: count(topics as u64),
            partitions: count(cluster.partitions),
            under_replicated: count(cluster.under_replicated),
            leaderless: count(cluster.leaderless),
            bytes: merged.samples.values().map(|sample| sample.led_bytes).sum(),
            bytes_with_replicas: count(disk_bytes.sum()),
            rates,
            traffic: traffic.points.clone(),
            coverage: Some(coverage),
        })
    }

    async fn count_cluster(self: Arc<Self>) -> CountedCluster {
        let counting = self.off_thread(|this| CountedCluster {
            as_of_ms: this.now_ms(),
            overview: this.broker.describe_cluster(),
            topics: this.broker.topic_outlines(None),
        });
        counting.await
    }

    async fn cluster_traffic(self: Arc<Self>, span: v1::HistorySpan) -> ClusterTraffic {
        let request = v1::GetBrokerSampleRequest {
            topic: NO_TOPIC.to_owned(),
            span: Some(span.into()),
            page_token: String::new(),
        };
        let own = v1::GetBrokerSampleResponse {
            traffic: self.own_traffic(span),
            ..self.own_rates()
        };
        let (samples, coverage) = self.gather_samples(&request, std::future::ready(own)).await;
        let points = summed_traffic(&samples);
        ClusterTraffic { points, coverage }
    }
}

/// The coverage of a response that is made of two kinds of samples.
pub(super) fn joint_coverage(a: &v1::SampleCoverage, b: &v1::SampleCoverage) -> v1::SampleCoverage {
    let union = |of: fn(&v1::SampleCoverage) -> &[i32]| {
        let mut brokers = [of(a), of(b)].concat();
        brokers.sort_unstable();
        brokers.dedup();
        brokers
    };
    v1::SampleCoverage {
        as_of_ms: a.as_of_ms.min(b.as_of_ms),
        missing_brokers: union(|one| &one.missing_brokers),
        slow_brokers: union(|one| &one.slow_brokers),
        lacks_coordinator: a.lacks_coordinator || b.lacks_coordinator,
    }
}

/// Sums the points that every broker has.
fn summed_traffic(samples: &SamplesByBroker) -> Vec<v1::TrafficPoint> {
    let mut sums = BTreeMap::<i64, (usize, v1::TrafficRates)>::new();
    for point in samples.values().flat_map(|sample| &sample.traffic) {
        let (brokers, sum) = sums.entry(point.time_ms).or_default();
        *brokers += 1;
        *sum = add_rates(*sum, point.rates.unwrap_or_default());
    }
    sums.retain(|_, (brokers, _)| *brokers == samples.len());
    let point = |(time_ms, (_, rates))| v1::TrafficPoint {
        time_ms,
        rates: Some(rates),
    };
    sums.into_iter().map(point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(time_ms: i64, read_bytes: f64) -> v1::TrafficPoint {
        let rates = Some(v1::TrafficRates {
            read_bytes,
            ..v1::TrafficRates::default()
        });
        v1::TrafficPoint { time_ms, rates }
    }

    #[test]
    fn traffic_has_only_the_times_that_every_broker_has() {
        let sample = |traffic| v1::GetBrokerSampleResponse {
            traffic,
            ..v1::GetBrokerSampleResponse::default()
        };
        let samples = SamplesByBroker::from([
            (0, sample(vec![point(10, 1.0), point(20, 2.0)])),
            (1, sample(vec![point(20, 4.0), point(30, 8.0)])),
        ]);
        assert_eq!(summed_traffic(&samples), [point(20, 6.0)]);
    }
}
