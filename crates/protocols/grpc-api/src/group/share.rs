//! The lag of share groups, from the counts of their queues.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use broker::GroupDetails;
use model::{GroupName, PartitionIndex, TopicName};
use queue_service::{QueueCounts, QueueDefinition};
use rpc::v1::offset_query::Position;
use rpc::{v1, wire_offset, wire_partition};

use super::GroupService;
use super::lag::query;
use crate::deadline::Deadline;
use crate::numbers::count;

/// How long DescribeGroup waits for a partition's leader.
const DESCRIBE_WAIT_MAX: Duration = Duration::from_secs(3);

impl GroupService {
    /// The topics in which a share group has progress, as far as this broker knows. It keeps them without members.
    pub fn share_topics(&self, group: &GroupName) -> Vec<TopicName> {
        let queues = self.share_queues(group);
        let topics = queues.iter().filter_map(|queue| queue.topic());
        topics.map(|(topic, _)| topic.clone()).collect()
    }

    /// The partitions of each share group, sorted and without `end`. One whose leader does not answer within `wait_max`
    /// has an error instead of a lag.
    #[boxed]
    pub async fn share_lags(
        &self,
        groups: &[&GroupName],
        wait_max: Duration,
    ) -> Vec<Vec<v1::GroupPartition>> {
        let (mut owners, mut queues) = (Vec::new(), Vec::new());
        for (at, group) in groups.iter().enumerate() {
            queues.extend(self.share_queues(group));
            owners.resize(queues.len(), at);
        }
        let counts = self.queues.window_counts(&queues, wait_max).await;
        let mut lags = vec![Vec::new(); groups.len()];
        for ((at, queue), partitions) in owners.into_iter().zip(queues).zip(counts) {
            let (Some(lags), Some((topic, _))) = (lags.get_mut(at), queue.topic()) else {
                continue;
            };
            lags.extend(partitions.into_iter().map(|(partition, counts)| {
                progress(topic, partition, counts.map_err(rpc_errors::queue))
            }));
        }
        lags
    }

    /// A share group's partitions. Also gives each member all partitions of its topics.
    pub(super) async fn describe_share_group(
        &self,
        group: &mut GroupDetails,
        deadline: Deadline,
    ) -> Vec<v1::GroupPartition> {
        // Without a quorum, the topics that this broker knows will do.
        let _ = self.queues.refresh_topology().await;
        let name = &group.listing.group;
        let mut partitions = Vec::new();
        for topic in self.share_topics(name) {
            let indexes =
                (0..self.broker.partition_count(&topic).unwrap_or(0)).map(PartitionIndex::new);
            partitions.extend(indexes.map(|index| (topic.clone(), index)));
        }
        let queries = partitions
            .iter()
            .map(|one| query(one, Position::Latest(v1::Latest {})));
        let (names, wait_max) = ([name], deadline.cap(DESCRIBE_WAIT_MAX));
        let (mut lags, ends) = tokio::join!(
            self.share_lags(&names, wait_max),
            self.find(queries.collect(), deadline)
        );
        let mut lags = lags.pop().unwrap_or_default();
        for end in ends {
            let wanted = (&end.topic, end.partition);
            let found = lags.binary_search_by(|one| (&one.topic, one.partition).cmp(&wanted));
            if let Some(lag) = found.ok().and_then(|at| lags.get_mut(at)) {
                lag.end = end.offset;
                lag.error = lag.error.take().or(end.error);
            }
        }
        for member in group.members.values_mut() {
            let topics = &member.settings.subscription.topics;
            let assigned = partitions
                .iter()
                .filter(|(topic, _)| topics.contains(topic));
            member.assigned = assigned.cloned().collect();
        }
        lags
    }

    /// Sorted by topic, without the queues of deleted topics.
    fn share_queues(&self, group: &GroupName) -> Vec<Arc<QueueDefinition>> {
        let mut queues = self
            .queues
            .topology(|known| known.share_queues(group.as_str()));
        queues.retain(|queue| {
            queue
                .topic()
                .is_some_and(|(topic, id)| self.broker.id_of_topic(topic) == Some(id))
        });
        queues.sort_by(|left, right| left.path().name.cmp(&right.path().name));
        queues
    }
}

fn progress(
    topic: &TopicName,
    partition: PartitionIndex,
    counts: Result<QueueCounts, v1::Error>,
) -> v1::GroupPartition {
    let known = counts.as_ref().ok();
    let lag = known.map(|counts| count(counts.ready + counts.delayed + counts.held));
    let age = known.and_then(|counts| counts.oldest_age);
    v1::GroupPartition {
        topic: topic.to_string(),
        partition: wire_partition(partition),
        committed: known
            .and_then(|counts| counts.window_start)
            .map(wire_offset),
        end: None,
        lag,
        lag_seconds: age
            .map(|age| age.as_secs_f64())
            .or((lag == Some(0)).then_some(0.0)),
        member: String::new(),
        error: counts.err(),
    }
}
