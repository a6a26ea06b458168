//! Takes this broker's own sample. A round records only what needs a history; sizes are read when a caller asks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{ReplicaFailure, ReplicaStats, TopicReplicas};
use grpc_api::numbers::{broker_id, count};
use model::{PartitionIndex, Timestamp, TopicName};
use queue_service::QueueStats;
use rpc::{v1, wire_offset, wire_partition};
use tokio::time::Instant;

use super::disk::{DiskHistory, disk_space};
use super::records::RecordCounts;
use super::traffic::TrafficHistory;
use crate::monitor::MonitorService;
use crate::monitor::findings::uncleaned;

/// A file system that takes longer to report its size counts as unknown.
const DISK_TIMEOUT: Duration = Duration::from_millis(500);
const STOPPED_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct BrokerHistory {
    traffic: TrafficHistory,
    disk: DiskHistory,
    stopped_since_ms: BTreeMap<(TopicName, PartitionIndex), i64>,
}

impl BrokerHistory {
    /// Adds to each failure when it was first seen, and forgets those that have ended.
    fn stopped(&mut self, failures: Vec<ReplicaFailure>, now_ms: i64) -> Vec<v1::StoppedReplica> {
        let earlier = std::mem::take(&mut self.stopped_since_ms);
        let stopped = failures.into_iter().take(STOPPED_MAX).map(|failure| {
            let key = (failure.topic.clone(), failure.partition);
            let since_ms = earlier.get(&key).copied().unwrap_or(now_ms);
            self.stopped_since_ms.insert(key, since_ms);
            v1::StoppedReplica {
                topic: failure.topic.to_string(),
                partition: wire_partition(failure.partition),
                reason: failure.reason,
                since_ms,
            }
        });
        stopped.collect()
    }
}

impl MonitorService {
    /// Adds a point to the histories of traffic, queues and disk, and notes what waits.
    pub(in crate::monitor) async fn sample_broker(&self) {
        let now_ms = self.now_ms();
        let disk = self.read_disk().await;
        self.off_thread(move |this| {
            let (taken, traffic) = (Instant::now(), this.broker.take_traffic());
            let failures = this.broker.replica_failures();
            let mut history = this.brokers.history.lock();
            history.traffic.record(now_ms, taken, traffic);
            history.stopped(failures, now_ms);
            if let Some(disk) = disk {
                history.disk.record(now_ms, disk);
            }
            drop(history);
            let mut waits = this.brokers.waits.lock();
            let mut waiting = waits.sample(now_ms);
            let queues = this.named_queues().inspect(|stats| waiting.observe(stats));
            this.record_flows(queues, now_ms, taken);
        })
        .await;
    }

    /// A recent sample with all topics, but without `traffic` and `replicas`.
    pub(super) async fn own_sample(&self) -> Arc<v1::GetBrokerSampleResponse> {
        let this = self.shared();
        let sampling = async move {
            let (disk, hanging) = tokio::join!(this.read_disk(), this.hanging_transactions());
            let sample = this.off_thread(move |this| this.whole_sample(disk)).await;
            v1::GetBrokerSampleResponse { hanging, ..sample }
        };
        self.brokers.own.get(sampling).await
    }

    fn whole_sample(&self, disk: Option<v1::DiskSpace>) -> v1::GetBrokerSampleResponse {
        let now_ms = self.now_ms();
        let local = self.broker.local_replicas(None);
        let failures = self.broker.replica_failures();
        let queues = self.waiting_queues(now_ms);
        let mut counts = self.brokers.records.lock();
        counts.advance(&self.broker, &local);
        let mut history = self.brokers.history.lock();
        let mut sample = v1::GetBrokerSampleResponse {
            as_of_ms: now_ms,
            disk: disk.map(|disk| history.disk.complete(now_ms, disk)),
            rates: history.traffic.rates(Instant::now()),
            stopped: history.stopped(failures, now_ms),
            uncleaned: uncleaned(&local, now_ms),
            queues: Some(queues),
            ..v1::GetBrokerSampleResponse::default()
        };
        for topic in &local {
            let sums = topic_sample(topic, &counts, &history.traffic, now_ms);
            sample.led_bytes += sums.led_bytes;
            if !topic.is_internal {
                sample.topics.push(sums);
            }
        }
        sample
    }

    fn waiting_queues(&self, now_ms: i64) -> v1::QueueSamples {
        let mut waits = self.brokers.waits.lock();
        let mut waiting = waits.sample(now_ms);
        self.named_queues()
            .for_each(|stats| waiting.observe(&stats));
        waiting.finish()
    }

    /// The queues in the logs led here, without hidden ones, which no command can name.
    pub(in crate::monitor) fn named_queues(&self) -> impl Iterator<Item = QueueStats> + use<> {
        let stats = self.queues.all_queue_stats();
        stats.filter(|stats| stats.queue.delays_for.is_none())
    }

    /// A current sample with only the broker's rates.
    pub(in crate::monitor) fn own_rates(&self) -> v1::GetBrokerSampleResponse {
        v1::GetBrokerSampleResponse {
            as_of_ms: self.now_ms(),
            rates: self.brokers.history.lock().traffic.rates(Instant::now()),
            ..v1::GetBrokerSampleResponse::default()
        }
    }

    /// A current sample with the broker's rates and one topic.
    pub(in crate::monitor) async fn own_topic(
        &self,
        topic: TopicName,
    ) -> v1::GetBrokerSampleResponse {
        self.off_thread(move |this| {
            let mut sample = this.own_rates();
            let local = this.broker.local_replicas(Some(&topic));
            let mut counts = this.brokers.records.lock();
            counts.advance(&this.broker, &local);
            let here = broker_id(this.broker.settings().identity.broker);
            let history = this.brokers.history.lock();
            for topic in &local {
                let replicas = topic.replicas.iter();
                sample
                    .replicas
                    .extend(replicas.map(|replica| replica_sample(here, replica)));
                let sums = topic_sample(topic, &counts, &history.traffic, sample.as_of_ms);
                sample.topics.push(sums);
            }
            sample
        })
        .await
    }

    pub(in crate::monitor) fn own_traffic(&self, span: v1::HistorySpan) -> Vec<v1::TrafficPoint> {
        let history = self.brokers.history.lock();
        history.traffic.points(span, self.now_ms())
    }

    /// The cache keeps a file system that hangs from taking more than one thread.
    async fn read_disk(&self) -> Option<v1::DiskSpace> {
        let (this, directory) = (self.shared(), self.brokers.data_directory.clone()?);
        let reading = async move { this.off_thread(move |_| disk_space(&directory)).await };
        let read = tokio::time::timeout(DISK_TIMEOUT, self.brokers.disk.get(reading)).await;
        *read.ok()?
    }
}

fn topic_sample(
    topic: &TopicReplicas,
    counts: &RecordCounts,
    traffic: &TrafficHistory,
    now_ms: i64,
) -> v1::TopicSample {
    let mut sample = v1::TopicSample {
        name: topic.name.to_string(),
        rates: traffic.topic_rates(topic.id),
        last_hour: traffic.topic_last_hour(topic.id, now_ms),
        ..v1::TopicSample::default()
    };
    for replica in &topic.replicas {
        let counted = counts.of(topic.id, replica);
        let records = count(counted.records);
        sample.records += records;
        sample.bytes += count(replica.bytes);
        if replica.serves {
            sample.led += 1;
            sample.led_records += records;
            sample.is_records_bound |= counted.is_bound;
            sample.led_bytes += count(replica.bytes);
            sample.last_record_ms = sample.last_record_ms.max(last_record_ms(replica));
        }
    }
    sample
}

fn replica_sample(broker: i32, replica: &ReplicaStats) -> v1::ReplicaSample {
    v1::ReplicaSample {
        partition: wire_partition(replica.partition),
        broker,
        is_leader: replica.serves,
        log_start: wire_offset(replica.log_start),
        high_watermark: wire_offset(replica.high_watermark),
        last_stable: Some(wire_offset(replica.last_stable)),
        bytes: count(replica.bytes),
        dirty_from: replica
            .cleaning
            .as_ref()
            .map(|it| wire_offset(it.dirty_from)),
        dirty_bytes: replica.cleaning.as_ref().map(|it| count(it.dirty_bytes)),
        last_record_ms: last_record_ms(replica),
        stopped: replica.stopped.clone().unwrap_or_default(),
    }
}

/// Kafka's clients write -1 for a record without a timestamp.
fn last_record_ms(replica: &ReplicaStats) -> Option<i64> {
    let millis = replica.last_record.map(Timestamp::as_millis);
    millis.filter(|millis| *millis >= 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stopped_replica_keeps_its_start_until_it_runs_again() {
        let failure = ReplicaFailure {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex::new(0),
            reason: "damaged".to_owned(),
        };
        let mut history = BrokerHistory::default();
        assert_eq!(history.stopped(vec![failure.clone()], 1)[0].since_ms, 1);
        assert_eq!(history.stopped(vec![failure.clone()], 2)[0].since_ms, 1);
        assert_eq!(history.stopped(Vec::new(), 3), []);
        assert_eq!(history.stopped(vec![failure], 4)[0].since_ms, 4);
    }
}
