//! Broker and partition statistics, computed only when metrics are collected.

mod replicas;

use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::sync::atomic::{AtomicU64, Ordering};

use metadata::BrokerAdminState;
use model::{BrokerId, Offset, PartitionIndex, TopicName};
use parking_lot::Mutex;

use crate::Broker;
use crate::cluster::expected_in_sync;
use crate::leader_epochs::hears_leader;
use crate::partitions::{LocalPartition, OpenTopic};
pub use replicas::{CleaningStats, ReplicaFailure, ReplicaStats, TopicReplicas};

/// One partition's traffic counters. Relaxed, since they order no other memory access.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    produced_bytes: AtomicU64,
    produced_records: AtomicU64,
    fetched_bytes: AtomicU64,
    fetched_records: AtomicU64,
    /// The counters at the last [`Traffic::take`].
    taken: Mutex<TrafficCounts>,
}

impl Traffic {
    pub(crate) fn produced(&self, records: u64, bytes: u64) {
        self.produced_records.fetch_add(records, Ordering::Relaxed);
        self.produced_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn fetched(&self, records: u64, bytes: u64) {
        self.fetched_records.fetch_add(records, Ordering::Relaxed);
        self.fetched_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// The traffic since the previous call.
    fn take(&self) -> TrafficCounts {
        let since = |counter: &AtomicU64, taken: &mut u64| {
            let total = counter.load(Ordering::Relaxed);
            total.saturating_sub(std::mem::replace(taken, total))
        };
        let mut taken = self.taken.lock();
        TrafficCounts {
            produced_bytes: since(&self.produced_bytes, &mut taken.produced_bytes),
            produced_records: since(&self.produced_records, &mut taken.produced_records),
            fetched_bytes: since(&self.fetched_bytes, &mut taken.fetched_bytes),
            fetched_records: since(&self.fetched_records, &mut taken.fetched_records),
        }
    }
}

/// The traffic of an interval, counted as in [`PartitionTotals`].
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficCounts {
    pub produced_bytes: u64,
    pub produced_records: u64,
    pub fetched_bytes: u64,
    pub fetched_records: u64,
}

impl AddAssign for TrafficCounts {
    fn add_assign(&mut self, other: Self) {
        self.produced_bytes += other.produced_bytes;
        self.produced_records += other.produced_records;
        self.fetched_bytes += other.fetched_bytes;
        self.fetched_records += other.fetched_records;
    }
}

/// Values that can be summed over partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionTotals {
    /// The bytes of acknowledged batches since this replica was opened.
    pub produced_bytes: u64,
    /// The records in the acknowledged batches.
    pub produced_records: u64,
    /// The bytes of fetched batches.
    pub fetched_bytes: u64,
    /// The records in the fetched batches, estimated from offsets.
    pub fetched_records: u64,
    /// The bytes of the logs.
    pub log_bytes: u64,
    /// The number of offsets between each log's start and its high watermark.
    pub log_records: u64,
    /// Partitions with a replica here that is open.
    pub replicas: u64,
    /// Partitions that this broker leads.
    pub leaders: u64,
    /// Partitions that hibernate because nothing was proposed to them for a while.
    pub hibernating: u64,
    /// Partitions that this broker leads and that have too few replicas in sync.
    pub under_replicated: u64,
    /// Partitions whose local replica knows no leader that is reachable and heard from.
    pub leaderless: u64,
    /// Partitions whose local replica has stopped permanently, after a failed sync or damage.
    pub stopped: u64,
}

/// The statistics of a partition's local replica.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionStats {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub sums: PartitionTotals,
    pub log_start: Offset,
    /// The end of the readable records (exclusive).
    pub high_watermark: Offset,
    /// The offset below which no transaction is open.
    pub last_stable: Offset,
    /// The progress of compaction; `None` unless the partition is or was compacted.
    pub cleaning: Option<CleaningStats>,
    /// The end of the local log (exclusive).
    pub log_end: Offset,
    /// How many voters are in sync; `None` where this replica does not lead.
    pub in_sync: Option<u64>,
    /// How far each follower is behind, in entries, by its broker's number; empty where this replica does not lead.
    pub follower_lags: BTreeMap<BrokerId, u64>,
    /// How many elections this replica has seen decided since it was opened.
    pub elections: u64,
}

/// A broker's statistics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerStats {
    /// How many brokers belong to the cluster, whether they run or not; 0 until this one has joined.
    pub brokers: u64,
    /// How many topics the broker knows.
    pub topics: u64,
    /// Partitions in the cluster without a leader that is reachable and heard from. Unlike in
    /// [`Broker::describe_cluster`], a partition that is led here without a quorum counts only as under-replicated.
    pub leaderless: u64,
    /// Partitions with a replica here that could not be opened.
    pub failed: u64,
    /// The failed partitions whose local replica may have lost acknowledged records in a power cut.
    pub in_doubt: u64,
    /// Partitions with a replica here that is open, by topic and number.
    pub partitions: Vec<PartitionStats>,
}

impl BrokerStats {
    /// The totals over all local partitions.
    pub fn sums(&self) -> PartitionTotals {
        let mut sums = PartitionTotals::default();
        for partition in &self.partitions {
            sums += partition.sums;
        }
        sums
    }

    /// The totals of each topic.
    pub fn by_topic(&self) -> BTreeMap<&TopicName, PartitionTotals> {
        let mut topics = BTreeMap::<_, PartitionTotals>::new();
        for partition in &self.partitions {
            *topics.entry(&partition.topic).or_default() += partition.sums;
        }
        topics
    }

    /// Each broker's largest lag, in entries, over the partitions led here.
    pub fn follower_lags(&self) -> BTreeMap<BrokerId, u64> {
        let mut worst = BTreeMap::new();
        for partition in &self.partitions {
            for (broker, lag) in &partition.follower_lags {
                let known = worst.entry(*broker).or_insert(0);
                *known = (*lag).max(*known);
            }
        }
        worst
    }
}

impl AddAssign for PartitionTotals {
    fn add_assign(&mut self, other: Self) {
        self.produced_bytes += other.produced_bytes;
        self.produced_records += other.produced_records;
        self.fetched_bytes += other.fetched_bytes;
        self.fetched_records += other.fetched_records;
        self.log_bytes += other.log_bytes;
        self.log_records += other.log_records;
        self.replicas += other.replicas;
        self.leaders += other.leaders;
        self.hibernating += other.hibernating;
        self.under_replicated += other.under_replicated;
        self.leaderless += other.leaderless;
        self.stopped += other.stopped;
    }
}

impl Broker {
    /// Collects the statistics of every local partition, which takes a few microseconds each. Does not block on the
    /// disk.
    pub fn stats(&self) -> BrokerStats {
        let topics = self.partitions.topics();
        let slots = topics.values().flat_map(|topic| &topic.slots);
        let failed = slots.filter(|slot| slot.has_failed()).count();
        let open = self.partitions.open();
        BrokerStats {
            brokers: self.expected_brokers(),
            topics: topics.len() as u64,
            leaderless: self.leaderless(),
            failed: failed as u64,
            in_doubt: self.partitions.in_doubt(),
            partitions: open
                .iter()
                .map(|it| self.stats_of(&it.topic, &it.partition))
                .collect(),
        }
    }

    fn leaderless(&self) -> u64 {
        let topics = self.all_topics();
        let here = Some(self.settings.identity.broker);
        let leaderless = topics.iter().map(|topic| {
            let partitions = (0..topic.partition_count()).map(PartitionIndex::new);
            let is_led = |partition: &PartitionIndex| {
                self.live_leader_view(topic, *partition).is_some()
                    || self.leader_of(topic.name(), *partition) == here
            };
            partitions.filter(|partition| !is_led(partition)).count() as u64
        });
        leaderless.sum()
    }

    fn expected_brokers(&self) -> u64 {
        if self.joined().is_err() {
            return 0;
        }
        let stays =
            |known: &&metadata::BrokerRecord| known.state != BrokerAdminState::Decommissioned;
        self.state(|state| state.brokers().filter(stays).count() as u64)
    }

    fn stats_of(&self, topic: &OpenTopic, local: &LocalPartition) -> PartitionStats {
        let status = local.group.status();
        let leads = status.leader == Some(self.replica());
        let is_live =
            |leader| self.is_replica_reachable(leader) && hears_leader(local, status.term);
        let traffic = &local.traffic;
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let wanted = topic.topic.partition(local.partition);
        let is_short = wanted.is_some_and(|wanted| status.in_sync.len() < expected_in_sync(wanted));
        let sums = PartitionTotals {
            produced_bytes: count(&traffic.produced_bytes),
            produced_records: count(&traffic.produced_records),
            fetched_bytes: count(&traffic.fetched_bytes),
            fetched_records: count(&traffic.fetched_records),
            log_bytes: local.bytes(),
            log_records: status.high_watermark.since(status.log_start),
            replicas: 1,
            leaders: u64::from(leads),
            hibernating: u64::from(local.group.hibernates()),
            under_replicated: u64::from(leads && is_short),
            leaderless: u64::from(!leads && !status.leader.is_some_and(is_live)),
            stopped: u64::from(status.stopped.is_some()),
        };
        local.count_elections(status.elections, &self.meters.leader_changes);
        let broker_of = |replica| self.partitions.brokers.broker(replica);
        let followers = local.group.followers();
        let lags = followers
            .iter()
            .filter_map(|follower| Some((broker_of(follower.replica)?, follower.lag)));
        PartitionStats {
            topic: local.topic.clone(),
            partition: local.partition,
            sums,
            log_start: status.log_start,
            high_watermark: status.high_watermark,
            last_stable: local.group.ends().last_stable.min(status.high_watermark),
            log_end: status.log_end,
            cleaning: local.cleaning_stats(),
            in_sync: leads.then_some(status.in_sync.len() as u64),
            follower_lags: lags.collect(),
            elections: status.elections,
        }
    }
}
