//! The lag of consumer groups: each coordinator samples its own, and the responding broker merges the samples.
//!
//! ```text
//! committed offsets ──▶ lookup: the leaders' offsets ──▶ tracker: progress and history ──▶ sample ──▶ /metrics
//!                                                                 the other brokers' samples ─┴─▶ queries
//! ```

mod lookup;
mod missed;
mod progress;
mod queries;
mod tracker;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use boxed::boxed;
use broker::GroupPositions;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use grpc_api::access::GrpcCaller;
use grpc_api::group::GroupService;
use grpc_api::numbers::broker_id;
use grpc_api::{failure, page};
use model::{GroupName, TopicName};
use prost::Message;
use rpc::v1::monitor_client::MonitorClient;
use rpc::{v1, wire_partition};
use tokio::sync::Mutex;
use tokio::task::yield_now;
use tokio::time::Instant;
use tonic::Status;
use tonic::transport::Channel;

use super::cache::SampleCache;
use super::series::DAY_INTERVAL_MS;
use super::{GrpcMonitor, MonitorService};
use lookup::{LeaderOffsets, is_share, local_log_starts};
use progress::has_members;
use tracker::{LagTracker, SampleOccasion};

pub(super) use queries::{may_describe_group, without_hidden_topics};

/// A page of a sample ends with the group that reaches this size.
const PAGE_BYTES: usize = 512 << 10;

/// A scrape that gets no new sample in time takes one up to this old. It exceeds the usual scrape intervals.
const FALLBACK_AGE_MAX: Duration = Duration::from_secs(90);

/// A group's lag in one partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq)]
pub struct GroupLag {
    pub group: GroupName,
    pub topic: TopicName,
    pub partition: i32,
    pub records: i64,
    pub seconds: f64,
    /// Whether the group's lag is unknown in another partition of the topic, so that no sum is right.
    pub is_topic_incomplete: bool,
    /// The records of the whole topic that were deleted before the group had read them, as in its finding.
    pub missed_in_topic: i64,
}

pub(super) struct GroupSamples {
    service: Arc<GroupService>,
    /// Those of the last sample. Locked throughout a sample, so that samples reach the tracker in order.
    offsets: Mutex<LeaderOffsets>,
    tracker: Mutex<LagTracker>,
    /// The number of the five-minute interval in which a regular sample last included the idle groups.
    idle_interval: AtomicI64,
    own: SampleCache<CoordinatorSample>,
    merged: SampleCache<MergedGroups>,
}

impl GroupSamples {
    pub(super) fn new(service: Arc<GroupService>) -> Self {
        Self {
            service,
            offsets: Mutex::default(),
            tracker: Mutex::default(),
            idle_interval: AtomicI64::new(i64::MIN),
            own: SampleCache::default(),
            merged: SampleCache::default(),
        }
    }
}

/// The groups that this broker coordinates.
struct CoordinatorSample {
    as_of_ms: i64,
    /// False if a coordinator here could not be read.
    is_complete: bool,
    /// Whether there are idle groups whose lag was not looked up.
    lacks_idle: bool,
    /// Sorted by name.
    groups: Vec<v1::GroupSummary>,
    /// The partitions with a known lag, and a committed offset or a share group's progress.
    lags: Vec<GroupLag>,
}

/// The groups of all coordinators.
pub(super) struct MergedGroups {
    pub(super) coverage: v1::SampleCoverage,
    /// Sorted by name.
    pub(super) groups: Vec<v1::GroupSummary>,
}

impl GrpcMonitor {
    /// Returns the lag in every partition with a committed offset or a share group's progress, of the groups that this
    /// broker coordinates. Omits partitions whose leader does not respond. Without a new sample within `timeout`, uses a
    /// recent one, if any.
    #[boxed]
    pub async fn group_lags(&self, timeout: Duration) -> Vec<GroupLag> {
        let own = &self.0.groups.own;
        let sampling = own.get_fresh(self.0.requested_sample());
        let sample = tokio::time::timeout(timeout, sampling).await.ok();
        let sample = sample.or_else(|| own.last_within(FALLBACK_AGE_MAX));
        sample.map(|sample| sample.lags.clone()).unwrap_or_default()
    }
}

impl MonitorService {
    /// Takes the regular sample. It looks up idle groups only every five minutes: a lookup makes each leader confirm
    /// its quorum, which can wake a hibernating partition.
    pub(super) async fn sample_groups(&self) {
        let interval = self.now_ms().div_euclid(DAY_INTERVAL_MS);
        let skips_idle = self.groups.idle_interval.swap(interval, Ordering::Relaxed) == interval;
        let started = Instant::now();
        let sample = self
            .take_group_sample(SampleOccasion::Tick, skips_idle)
            .await;
        if !sample.lacks_idle {
            self.groups.own.keep(started, sample);
        }
    }

    pub(super) async fn all_groups(&self) -> Arc<MergedGroups> {
        let this = self.shared();
        let merging = async move { this.merge_groups().await };
        let merging = self.shared().in_background(merging.boxed());
        self.groups.merged.get(merging).await
    }

    pub(super) async fn group_sample(
        &self,
        caller: &GrpcCaller,
        request: v1::GetGroupSampleRequest,
    ) -> Result<v1::GetGroupSampleResponse, v1::Error> {
        let after = page::position(&request.page_token, |name| Some(name.to_owned()))?;
        let sample = self.own_groups().await;
        if !sample.is_complete {
            return Err(failure::no_coordinator());
        }
        let page = sample.page_after(
            &after.unwrap_or_default(),
            |topic| caller.may_describe(topic),
            |group| may_describe_group(caller, group),
        );
        caller.check_still_admitted()?;
        Ok(page)
    }

    fn own_groups(&self) -> BoxFuture<'static, Arc<CoordinatorSample>> {
        self.groups.own.get(self.requested_sample())
    }

    /// A sample of all groups, between the regular ones.
    fn requested_sample(&self) -> BoxFuture<'static, CoordinatorSample> {
        let this = self.shared();
        let sampling = async move { this.take_group_sample(SampleOccasion::Request, false).await };
        self.shared().in_background(sampling.boxed()).boxed()
    }

    /// Boxed: the future type is otherwise too deep for the compiler.
    fn take_group_sample(
        &self,
        occasion: SampleOccasion,
        skips_idle: bool,
    ) -> BoxFuture<'_, CoordinatorSample> {
        let sampling = async move {
            let mut offsets = self.groups.offsets.lock().await;
            let as_of_ms = self.now_ms();
            let mut found = self.broker.group_positions().await;
            // At once: applications delete records right after they have committed past them.
            let log_starts = local_log_starts(&self.broker, &found.groups);
            let service = &self.groups.service;
            let (skipped, wanted): (Vec<&GroupPositions>, Vec<&GroupPositions>) =
                (found.groups.iter())
                    .partition(|group| skips_idle && !has_members(group, as_of_ms));
            let first_ends = self.groups.tracker.lock().await.first_ends();
            let mut current =
                LeaderOffsets::look_up(service, &self.broker, &wanted, first_ends, &offsets).await;
            current.keep_records(&offsets, &skipped);
            current.log_starts.extend(log_starts);
            *offsets = current;
            let lacks_idle = !skipped.is_empty();
            for group in found.groups.iter_mut().filter(|group| is_share(group)) {
                // Its subscriptions leave with its members, but its progress stays.
                group
                    .topics
                    .extend(service.share_topics(&group.listing.group));
                group.topics.sort();
                group.topics.dedup();
            }
            let mut tracker = self.groups.tracker.lock().await;
            let groups = tracker.observe(&found, &offsets, occasion, as_of_ms);
            drop(tracker);
            if !groups.is_empty() {
                yield_now().await;
            }
            CoordinatorSample {
                as_of_ms,
                is_complete: found.is_complete,
                lacks_idle,
                lags: partition_lags(&found.groups, &groups, &offsets, as_of_ms),
                groups,
            }
        };
        sampling.boxed()
    }

    async fn merge_groups(&self) -> MergedGroups {
        let peers = self.ask_peers(|client| self.fetch_group_sample(client));
        let (own, (peers, mut gaps)) = join(self.own_groups(), peers).await;
        let coordinators = self.broker.coordinators();
        // Only coordinators have groups.
        for brokers in [&mut gaps.missing_brokers, &mut gaps.slow_brokers] {
            brokers.retain(|id| {
                coordinators
                    .iter()
                    .flatten()
                    .any(|one| broker_id(*one) == *id)
            });
        }
        let mut samples: Vec<_> = peers.into_values().collect();
        samples.push(v1::GetGroupSampleResponse {
            as_of_ms: own.as_of_ms,
            groups: own.groups.clone(),
            next_page_token: String::new(),
        });
        gaps.lacks_coordinator |= !own.is_complete || coordinators.contains(&None);
        let coverage = v1::SampleCoverage {
            as_of_ms: samples
                .iter()
                .map(|one| one.as_of_ms)
                .min()
                .unwrap_or_default(),
            ..gaps
        };
        MergedGroups {
            coverage,
            groups: merge(samples),
        }
    }

    /// All pages of another broker's sample.
    async fn fetch_group_sample(
        &self,
        mut client: MonitorClient<Channel>,
    ) -> Result<v1::GetGroupSampleResponse, Status> {
        let mut all = v1::GetGroupSampleResponse {
            as_of_ms: i64::MAX,
            ..v1::GetGroupSampleResponse::default()
        };
        let mut page_token = String::new();
        loop {
            let request = self
                .forward
                .request(v1::GetGroupSampleRequest { page_token }, None);
            let page = client.get_group_sample(request).boxed().await?.into_inner();
            all.as_of_ms = all.as_of_ms.min(page.as_of_ms);
            all.groups.extend(page.groups);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Ok(all);
            }
        }
    }
}

impl CoordinatorSample {
    fn find(&self, group: &GroupName) -> Option<&v1::GroupSummary> {
        let at = self
            .groups
            .binary_search_by(|one| name_of(one).cmp(group.as_str()));
        self.groups.get(at.ok()?)
    }

    fn page_after(
        &self,
        after: &str,
        is_topic_visible: impl Fn(&str) -> bool,
        is_group_visible: impl Fn(&str) -> bool,
    ) -> v1::GetGroupSampleResponse {
        let skipped = self.groups.partition_point(|one| name_of(one) <= after);
        let following = self.groups.iter().skip(skipped);
        let (mut groups, mut bytes) = (Vec::<v1::GroupSummary>::new(), 0);
        let mut next_page_token = String::new();
        for group in following.filter(|one| is_group_visible(name_of(one))) {
            if let Some(last) = groups.last().filter(|_| bytes >= PAGE_BYTES) {
                next_page_token = page::token(&name_of(last));
                break;
            }
            let shown = without_hidden_topics(group, &is_topic_visible);
            bytes += shown.encoded_len();
            groups.push(shown);
        }
        v1::GetGroupSampleResponse {
            as_of_ms: self.as_of_ms,
            next_page_token,
            groups,
        }
    }
}

pub(super) fn name_of(group: &v1::GroupSummary) -> &str {
    group.info.as_ref().map_or("", |info| info.group.as_str())
}

/// Sorts the groups by name. During a failover two coordinators may report the same group: the newer sample counts.
fn merge(mut samples: Vec<v1::GetGroupSampleResponse>) -> Vec<v1::GroupSummary> {
    samples.sort_by_key(|sample| std::cmp::Reverse(sample.as_of_ms));
    let mut groups: Vec<_> = samples
        .into_iter()
        .flat_map(|sample| sample.groups)
        .collect();
    groups.sort_by(|left, right| name_of(left).cmp(name_of(right)));
    groups.dedup_by(|later, earlier| name_of(later) == name_of(earlier));
    groups
}

fn partition_lags(
    groups: &[GroupPositions],
    summaries: &[v1::GroupSummary],
    offsets: &LeaderOffsets,
    now_ms: i64,
) -> Vec<GroupLag> {
    let mut lags = Vec::new();
    for (group, summary) in groups.iter().zip(summaries) {
        let positions = group.partitions.iter().flatten();
        let committed = positions.filter(|one| one.committed.is_some()).map(|one| {
            let lag = offsets.lag_at(one, now_ms).map(|(lag, _)| lag);
            (&one.topic, wire_partition(one.partition), lag)
        });
        let shared = offsets
            .shared
            .get(&group.listing.group)
            .into_iter()
            .flatten();
        let shared = shared.map(|one| (&one.topic, one.partition, one.lag));
        let all: Vec<_> = committed.chain(shared).collect();
        for of_topic in all.chunk_by(|left, right| left.0 == right.0) {
            let is_topic_incomplete = of_topic.iter().any(|(.., lag)| lag.is_none());
            for &(topic, partition, lag) in of_topic {
                let missed = summary.missed.iter().find(|it| it.topic == topic.as_str());
                lags.extend(lag.map(|lag| GroupLag {
                    group: group.listing.group.clone(),
                    topic: topic.clone(),
                    partition,
                    records: lag.records,
                    seconds: lag.seconds,
                    is_topic_incomplete,
                    missed_in_topic: missed.map_or(0, |it| it.records),
                }));
            }
        }
    }
    lags
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(name: &str, lag: i64) -> v1::GroupSummary {
        let info = v1::GroupInfo {
            group: name.to_owned(),
            ..v1::GroupInfo::default()
        };
        v1::GroupSummary {
            info: Some(info),
            lag_records: Some(lag),
            ..v1::GroupSummary::default()
        }
    }

    #[test]
    fn a_group_that_two_coordinators_report_is_taken_from_the_newer_sample() {
        let sample = |as_of_ms, groups| v1::GetGroupSampleResponse {
            as_of_ms,
            groups,
            next_page_token: String::new(),
        };
        let old = sample(1, vec![summary("a", 1), summary("b", 1)]);
        let new = sample(2, vec![summary("b", 2), summary("c", 2)]);
        let expected = [summary("a", 1), summary("b", 2), summary("c", 2)];
        assert_eq!(merge(vec![old, new]), expected);
    }

    #[test]
    fn the_pages_of_a_large_sample_hold_every_group_once() {
        let sample = CoordinatorSample {
            as_of_ms: 1,
            is_complete: true,
            lacks_idle: false,
            groups: (0..3_000)
                .map(|n| summary(&format!("{n:0500}"), n))
                .collect(),
            lags: Vec::new(),
        };
        let (mut pages, mut after) = (Vec::new(), Some(String::new()));
        while let Some(name) = after {
            let found = sample.page_after(&name, |_| true, |_| true);
            after = page::position(&found.next_page_token, |name| Some(name.to_owned())).unwrap();
            pages.push(found.groups);
        }
        assert_eq!(pages.len(), 3);
        assert!(pages.concat() == sample.groups);
    }
}
