//! The partitions of a group's topics in which it has neither a commit nor a member. DescribeGroup leaves them out, yet
//! their records are unread.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use rpc::v1::{self, IsolationLevel, offset_query::Position};

use super::{is_share_group, topics_of};
use crate::pages::topics::topic_info;
use crate::visit::Visit;

/// Each topic costs a call.
const TOPICS_MAX: usize = 100;

/// Adds them with their lag, which stays unknown if it cannot be looked up.
pub(super) async fn add_partitions(visit: &Visit, group: &mut v1::DescribeGroupResponse) {
    if group.info.as_ref().is_some_and(is_share_group) {
        return;
    }
    let mut missing = missing_partitions(visit, group).await;
    if missing.is_empty() {
        return;
    }
    let (ends, firsts) = tokio::join!(
        look_up(
            visit,
            &missing,
            Position::Latest(v1::Latest {}),
            IsolationLevel::ReadUncommitted
        ),
        look_up(
            visit,
            &missing,
            Position::RecordFrom(0),
            IsolationLevel::ReadCommitted
        ),
    );
    let now = visit.now;
    for ((partition, end), first) in missing.iter_mut().zip(ends).zip(firsts) {
        partition.end = end.offset;
        partition.error = end.error.or(first.error);
        if let (Some(end), None) = (end.offset, &partition.error) {
            let since = first
                .timestamp_ms
                .filter(|millis| *millis >= 0)
                .unwrap_or(now);
            partition.lag = Some((end - first.offset.unwrap_or(end)).max(0));
            partition.lag_seconds = Some(now.saturating_sub(since).max(0) as f64 / 1e3);
        }
    }
    group.partitions.extend(missing);
    group
        .partitions
        .sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
}

async fn missing_partitions(
    visit: &Visit,
    group: &v1::DescribeGroupResponse,
) -> Vec<v1::GroupPartition> {
    let mut calls = Vec::new();
    for topic in topics_of(group).into_iter().take(TOPICS_MAX) {
        calls.push(topic_info(visit, topic));
    }
    let topics = join_all(calls).await;
    let known = group.partitions.iter();
    let known: BTreeSet<_> = known
        .map(|one| (one.topic.as_str(), one.partition))
        .collect();
    let mut missing = Vec::new();
    for topic in topics.iter().flatten() {
        for partition in topic.partitions.iter().map(|one| one.partition) {
            if !known.contains(&(topic.name.as_str(), partition)) {
                missing.push(v1::GroupPartition {
                    topic: topic.name.clone(),
                    partition,
                    ..v1::GroupPartition::default()
                });
            }
        }
    }
    missing
}

/// Empty if the call fails.
async fn look_up(
    visit: &Visit,
    partitions: &[v1::GroupPartition],
    position: Position,
    isolation: IsolationLevel,
) -> Vec<v1::OffsetResult> {
    let query = |one: &v1::GroupPartition| v1::OffsetQuery {
        topic: one.topic.clone(),
        partition: one.partition,
        position: Some(position),
    };
    let request = v1::ListOffsetsRequest {
        queries: partitions.iter().map(query).collect(),
        isolation: isolation.into(),
    };
    let found = visit.api.consumer().list_offsets(request).await;
    found
        .map(|found| found.into_inner().results)
        .unwrap_or_default()
}
