//! Consumer group lag, in records and seconds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{GroupDetails, NamedPartition};
use futures_util::{FutureExt, StreamExt, stream};
use model::{GroupName, Offset};
use rpc::v1::offset_query::Position;
use rpc::{v1, wire_offset, wire_partition};

use super::{GroupService, partitions_of};
use crate::consumer::offsets::failed_query;
use crate::deadline::Deadline;

/// Groups queried concurrently.
const GROUPS_AT_ONCE: usize = 16;

/// Reports the lag of the groups that this broker coordinates.
#[derive(Clone)]
pub struct GroupLags(pub(crate) Arc<GroupService>);

/// A group's lag in one partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq)]
pub struct GroupLag {
    pub group: GroupName,
    pub topic: String,
    pub partition: i32,
    pub records: i64,
    pub seconds: f64,
}

impl GroupLags {
    /// Returns the lag of every partition with a committed offset. Omits those whose leader does not respond within
    /// `timeout`.
    pub async fn collect(&self, timeout: Duration) -> Vec<GroupLag> {
        let deadline = Deadline::within(timeout);
        // If this broker cannot confirm that it is the coordinator, another one reports the lag.
        let groups = deadline.bound(self.0.broker.list_groups()).await;
        let groups = groups.and_then(Result::ok).unwrap_or_default();
        let lags = stream::iter(groups).map(|listing| self.lags_of(listing.group, deadline));
        lags.buffer_unordered(GROUPS_AT_ONCE).concat().await
    }

    async fn lags_of(&self, name: GroupName, deadline: Deadline) -> Vec<GroupLag> {
        let service = &self.0;
        let described = deadline.bound(service.broker.describe_group(name.clone()));
        let Some(Ok(group)) = described.await else {
            return Vec::new();
        };
        let found = service.lags(&group, deadline).await.into_iter();
        let lag = |found: v1::GroupPartition| {
            found.committed?;
            Some(GroupLag {
                group: name.clone(),
                topic: found.topic,
                partition: found.partition,
                records: found.lag?,
                seconds: found.lag_seconds.unwrap_or(0.0),
            })
        };
        found.filter_map(lag).collect()
    }
}

impl GroupService {
    /// Computes the group's lag per partition from the leaders' offsets.
    pub(super) async fn lags(
        &self,
        group: &GroupDetails,
        deadline: Deadline,
    ) -> Vec<v1::GroupPartition> {
        let places: Vec<NamedPartition> = partitions_of(group).into_iter().collect();
        let committed = |place: &NamedPartition| group.committed.get(place).map(|kept| kept.offset);
        let queries = places.iter().flat_map(|place| {
            let next = committed(place).unwrap_or(Offset::ZERO);
            [
                Position::Latest(v1::Latest {}),
                Position::RecordFrom(wire_offset(next)),
            ]
            .map(|position| query(place, position))
        });
        let answers = self.find(queries.collect(), deadline).await;
        let mut owners = BTreeMap::new();
        for (id, member) in &group.members {
            owners.extend(member.assigned.iter().map(|place| (place, id)));
        }
        let now = self.clock.now().as_millis();
        let lag = |(place, answers): (&NamedPartition, &[v1::OffsetResult])| {
            let (latest, next) = (answers.first(), answers.get(1));
            let end = latest.and_then(|found| found.offset);
            // No record at or after the committed offset means no lag.
            let first = next.and_then(|found| found.offset).or(end);
            let since = next.and_then(|found| found.timestamp_ms);
            let error = answers.iter().find_map(|found| found.error.clone());
            let is_known = error.is_none();
            v1::GroupPartition {
                topic: place.0.to_string(),
                partition: wire_partition(place.1),
                committed: committed(place).map(wire_offset),
                end,
                lag: end
                    .zip(first)
                    .filter(|_| is_known)
                    .map(|(end, first)| (end - first).max(0)),
                lag_seconds: is_known
                    .then(|| since.map_or(0.0, |since| (now - since).max(0) as f64 / 1e3)),
                member: owners
                    .get(place)
                    .map(ToString::to_string)
                    .unwrap_or_default(),
                error,
            }
        };
        places.iter().zip(answers.chunks(2)).map(lag).collect()
    }

    /// Queries the partition leaders with this broker's own rights. Returns one result per query, in order.
    pub(super) async fn find(
        &self,
        queries: Vec<v1::OffsetQuery>,
        deadline: Deadline,
    ) -> Vec<v1::OffsetResult> {
        if queries.is_empty() {
            return Vec::new();
        }
        let request = v1::ListOffsetsRequest {
            queries: queries.clone(),
            isolation: v1::IsolationLevel::ReadUncommitted.into(),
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

pub(super) fn query((topic, partition): &NamedPartition, position: Position) -> v1::OffsetQuery {
    v1::OffsetQuery {
        topic: topic.to_string(),
        partition: wire_partition(*partition),
        position: Some(position),
    }
}
