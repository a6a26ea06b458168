//! Consumer group lag, in records and seconds.

use std::collections::{BTreeMap, BTreeSet};

use boxed::boxed;
use broker::{GroupDetails, NamedPartition};
use futures_util::FutureExt;
use model::{Offset, PartitionIndex};
use rpc::v1::offset_query::Position;
use rpc::{v1, wire_offset, wire_partition};

use super::GroupService;
use crate::consumer::offsets::failed_query;
use crate::deadline::Deadline;

/// The first record at or after a committed offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnreadRecord {
    /// Its offset.
    pub offset: i64,
    /// Its timestamp, if that was found.
    pub timestamp_ms: Option<i64>,
}

impl UnreadRecord {
    /// The result of a `RecordFrom` query; `None` if there is no such record.
    pub fn of(found: &v1::OffsetResult) -> Option<Self> {
        Some(Self {
            offset: found.offset?,
            // Kafka marks a record without a timestamp with -1.
            timestamp_ms: found.timestamp_ms.filter(|ms| *ms >= 0),
        })
    }
}

/// The number of unread records, and the age of the first.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LagAmount {
    /// The records not read yet.
    pub records: i64,
    /// The age of the first of them.
    pub seconds: f64,
}

impl LagAmount {
    /// The lag in a partition that ends at `end`. Without an unread record there is none.
    pub fn of(first: Option<UnreadRecord>, end: i64, now_ms: i64) -> Self {
        first.map_or_else(Self::default, |first| {
            let since = first.timestamp_ms.unwrap_or(now_ms);
            Self {
                records: (end - first.offset).max(0),
                seconds: now_ms.saturating_sub(since).max(0) as f64 / 1e3,
            }
        })
    }
}

impl GroupService {
    /// Computes the group's lag per partition from the leaders' offsets.
    pub(super) async fn lags(
        &self,
        group: &GroupDetails,
        deadline: Deadline,
    ) -> Vec<v1::GroupPartition> {
        let partitions = self.partitions_of(group);
        let committed =
            |partition: &NamedPartition| group.committed.get(partition).map(|kept| kept.offset);
        let (mut ends, mut firsts) = (Vec::new(), Vec::new());
        for partition in &partitions {
            let next = committed(partition).unwrap_or(Offset::ZERO);
            ends.push(query(partition, Position::Latest(v1::Latest {})));
            firsts.push(query(partition, Position::RecordFrom(wire_offset(next))));
        }
        let (ends, firsts) = tokio::join!(
            self.find(ends, deadline),
            self.find_unread(firsts, deadline)
        );
        let mut owners = BTreeMap::new();
        for (id, member) in &group.members {
            owners.extend(member.assigned.iter().map(|partition| (partition, id)));
        }
        let now = self.clock.now().as_millis();
        let lag = |(partition, (latest, next)): (
            &NamedPartition,
            (v1::OffsetResult, v1::OffsetResult),
        )| {
            let (end, first) = (latest.offset, UnreadRecord::of(&next));
            let error = latest.error.or(next.error);
            let known_end = end.filter(|_| error.is_none());
            let lag = known_end.map(|end| LagAmount::of(first, end, now));
            v1::GroupPartition {
                topic: partition.0.to_string(),
                partition: wire_partition(partition.1),
                committed: committed(partition).map(wire_offset),
                end,
                lag: lag.map(|lag| lag.records),
                lag_seconds: lag.map(|lag| lag.seconds),
                member: owners
                    .get(partition)
                    .map(ToString::to_string)
                    .unwrap_or_default(),
                error,
            }
        };
        partitions
            .iter()
            .zip(ends.into_iter().zip(firsts))
            .map(lag)
            .collect()
    }

    /// All partitions of the topics in which the group has an assignment or a committed offset, sorted. Records are unread
    /// also in a partition that has neither.
    fn partitions_of(&self, group: &GroupDetails) -> Vec<NamedPartition> {
        let assigned = group.members.values().flat_map(|member| &member.assigned);
        let named = assigned.chain(group.committed.keys());
        let topics: BTreeSet<_> = named.map(|(topic, _)| topic).collect();
        let mut partitions = Vec::new();
        for name in topics {
            let count = (self.broker).state(|it| Some(it.topic_named(name)?.partition_count()));
            let indexes = (0..count.unwrap_or(0)).map(PartitionIndex::new);
            partitions.extend(indexes.map(|index| (name.clone(), index)));
        }
        partitions
    }

    /// Like [`GroupService::find`], for `RecordFrom` queries at groups' offsets. A group does not say what it reads, so only
    /// committed records count, unless it is past the last stable offset.
    #[boxed]
    pub async fn find_unread(
        &self,
        queries: Vec<v1::OffsetQuery>,
        deadline: Deadline,
    ) -> Vec<v1::OffsetResult> {
        let mut both = queries.clone();
        for query in &mut both {
            query.position = Some(Position::Latest(v1::Latest {}));
        }
        both.extend_from_slice(&queries);
        let mut ends = self
            .find_as(v1::IsolationLevel::ReadCommitted, both, deadline)
            .await;
        let mut found = ends.split_off(queries.len());
        let (mut again, mut results) = (Vec::new(), Vec::new());
        for ((query, end), result) in queries.into_iter().zip(ends).zip(&mut found) {
            match (query.position, end.offset) {
                (_, None) => *result = end,
                (Some(Position::RecordFrom(next)), Some(stable)) if next > stable => {
                    again.push(query);
                    results.push(result);
                }
                _ => {}
            }
        }
        let uncommitted = self.find(again, deadline).await;
        for (result, first) in results.into_iter().zip(uncommitted) {
            *result = first;
        }
        found
    }

    /// Queries the partition leaders with this broker's own rights. Returns one result per query, in order.
    #[boxed]
    pub async fn find(
        &self,
        queries: Vec<v1::OffsetQuery>,
        deadline: Deadline,
    ) -> Vec<v1::OffsetResult> {
        self.find_as(v1::IsolationLevel::ReadUncommitted, queries, deadline)
            .await
    }

    async fn find_as(
        &self,
        isolation: v1::IsolationLevel,
        queries: Vec<v1::OffsetQuery>,
        deadline: Deadline,
    ) -> Vec<v1::OffsetResult> {
        if queries.is_empty() {
            return Vec::new();
        }
        let request = v1::ListOffsetsRequest {
            queries: queries.clone(),
            isolation: isolation.into(),
        };
        // Boxed: the future type is otherwise too deep for the compiler.
        let found = self
            .consumer
            .find(request, Some(self.forward.clone()), deadline);
        let found = found.boxed().await;
        found.map(|found| found.results).unwrap_or_else(|error| {
            let failed = |query| failed_query(query, error.clone());
            queries.into_iter().map(failed).collect()
        })
    }
}

/// The query for a position in a partition.
pub fn query((topic, partition): &NamedPartition, position: Position) -> v1::OffsetQuery {
    v1::OffsetQuery {
        topic: topic.to_string(),
        partition: wire_partition(*partition),
        position: Some(position),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_without_a_timestamp_has_no_age() {
        let found = v1::OffsetResult {
            offset: Some(3),
            timestamp_ms: Some(-1),
            ..v1::OffsetResult::default()
        };
        let lag = LagAmount::of(UnreadRecord::of(&found), 5, 1_000_000);
        assert_eq!((lag.records, lag.seconds), (2, 0.0));
    }
}
