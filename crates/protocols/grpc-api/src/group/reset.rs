//! ResetOffsets: resolves offsets at the partition leaders and commits them at the coordinator.

use std::collections::{BTreeMap, BTreeSet};

use broker::{GroupError, GroupProtocol, NamedPartition};
use futures_util::FutureExt;
use model::access::{Operation, Resource};
use model::{GroupName, PartitionIndex, TopicName};
use rpc::v1::offset_query::Position;
use rpc::v1::reset_offsets_request::To;
use rpc::{InvalidField, Reason, v1};

use super::lag::query;
use super::routing::GroupRpcCall;
use super::{GroupService, requests, responses, rights};
use crate::access::GrpcCaller;

impl GroupService {
    pub(super) async fn reset(
        &self,
        call: GroupRpcCall<v1::ResetOffsetsRequest>,
    ) -> Result<v1::ResetOffsetsResponse, v1::Error> {
        let caller = &call.caller;
        let group = rights::allowed_group(caller, Operation::Read, &call.message.group).await?;
        let to = call.message.to.ok_or_else(|| {
            InvalidField::missing(
                "to",
                "one of `earliest`, `latest`, `offset`, `timestamp_ms` and `shift`",
            )
        })?;
        let committed = self.committed(&group, &call).await?;
        let mut partitions =
            self.partitions_to_reset(caller, &call.message.partitions, &committed)?;
        // Shifting a partition without a commit would skip its first records.
        if matches!(to, To::Shift(_)) && call.message.partitions.is_empty() {
            partitions.retain(|it| committed.contains_key(it));
        }
        caller.check_still_admitted()?;
        // Otherwise the commit finds it.
        let obstacle = match call.message.dry_run || partitions.is_empty() {
            true => self.obstacle(&group, &call).boxed().await?,
            false => None,
        };
        let mut partitions = Vec::from_iter(partitions);
        let refused = caller.take_refused(Operation::Read, &mut partitions, |partition| {
            partition.0.as_str()
        });
        let refused = refused.await?;
        let queries = partitions.iter().flat_map(|partition| {
            let earliest = Position::Earliest(v1::Earliest {});
            let latest = Position::Latest(v1::Latest {});
            let asked = match to {
                To::TimestampMs(millis) => Position::TimestampMs(millis),
                _ => latest,
            };
            [earliest, latest, asked].map(|position| query(partition, position))
        });
        let found = self.find(queries.collect(), call.deadline).await;
        let mut results: Vec<_> = partitions
            .iter()
            .zip(found.chunks(3))
            .map(|(partition, found)| {
                result(partition, committed.get(partition).copied(), to, found)
            })
            .collect();
        if !call.message.dry_run {
            self.commit_reset(&group, &call, &mut results).await?;
        }
        for result in results.iter_mut().filter(|result| result.error.is_none()) {
            result.error.clone_from(&obstacle);
        }
        let results = refused.merge(results, |(topic, partition), error| v1::ResetResult {
            topic: topic.to_string(),
            partition: rpc::wire_partition(partition),
            error: Some(error),
            ..v1::ResetResult::default()
        });
        Ok(v1::ResetOffsetsResponse { results })
    }

    /// The error that a commit would get while the group has members. Fails for a share group, which has no offsets.
    async fn obstacle(
        &self,
        group: &GroupName,
        call: &GroupRpcCall<v1::ResetOffsetsRequest>,
    ) -> Result<Option<v1::Error>, v1::Error> {
        let call = call.with(v1::DescribeGroupRequest {
            group: group.to_string(),
        });
        let here = async {
            let found = self.broker.describe_group(group.clone()).await?;
            Ok(responses::description(found, Vec::new(), None))
        };
        let found = self.at_coordinator(group, call, here, |mut api, request| async move {
            api.describe_group(request).await
        });
        let info = match found.await {
            Err(error) if error.known_reason() == Some(Reason::UnknownGroup) => return Ok(None),
            found => found?.info.unwrap_or_default(),
        };
        let (group, kind) = (group.clone(), GroupProtocol::Share);
        if info.protocol == kind.as_str() {
            return Err(self.failure(&GroupError::OtherKind { group, kind }));
        }
        Ok((info.members > 0).then(|| self.failure(&GroupError::HasMembers { group })))
    }

    async fn committed(
        &self,
        group: &GroupName,
        call: &GroupRpcCall<v1::ResetOffsetsRequest>,
    ) -> Result<BTreeMap<NamedPartition, i64>, v1::Error> {
        let request = v1::FetchOffsetsRequest {
            group: group.to_string(),
            require_stable: false,
            partitions: Vec::new(),
        };
        let found = self.fetch_unchecked(call.with(request)).await?;
        let offsets = found.offsets.into_iter().filter_map(|one| {
            let partition = PartitionIndex::new(u32::try_from(one.partition).ok()?);
            Some(((TopicName::new(&one.topic).ok()?, partition), one.offset?))
        });
        Ok(offsets.collect())
    }

    /// The partitions to reset. A topic without partitions means all of them; no topics means all of every topic
    /// that has a committed offset and that the caller may know of.
    fn partitions_to_reset(
        &self,
        caller: &GrpcCaller,
        asked: &[v1::TopicPartitions],
        committed: &BTreeMap<NamedPartition, i64>,
    ) -> Result<BTreeSet<NamedPartition>, v1::Error> {
        if asked.is_empty() {
            let is_known = |(topic, _): &&NamedPartition| {
                let may_read = || {
                    caller
                        .identity
                        .may(Operation::Read, Resource::topic(topic.as_str()))
                };
                caller.may_describe(topic.as_str()) || may_read()
            };
            let mut partitions: BTreeSet<_> = committed.keys().filter(is_known).cloned().collect();
            let names: BTreeSet<_> = partitions.iter().map(|(name, _)| name.clone()).collect();
            for name in names {
                // The partitions of a deleted topic get their errors from the lookup.
                if let Ok(topic) = self.broker.topic(&name) {
                    let all = topic.partitions.iter();
                    partitions.extend(all.map(|one| (name.clone(), one.partition)));
                }
            }
            return Ok(partitions);
        }
        let mut partitions: BTreeSet<NamedPartition> =
            requests::topic_partitions("partitions", asked)?
                .into_iter()
                .collect();
        let mut seen = BTreeSet::new();
        let wholes = asked.iter().filter(|topic| topic.partitions.is_empty());
        for whole in wholes.filter(|&whole| seen.insert(&whole.topic)) {
            let name = TopicName::new(&whole.topic)?;
            caller.check_now(Operation::Read, Resource::topic(name.as_str()))?;
            let topic = self
                .broker
                .topic(&name)
                .map_err(|error| rpc_errors::change(&error))?;
            partitions.extend(
                topic
                    .partitions
                    .iter()
                    .map(|one| (name.clone(), one.partition)),
            );
        }
        Ok(partitions)
    }

    async fn commit_reset(
        &self,
        group: &GroupName,
        call: &GroupRpcCall<v1::ResetOffsetsRequest>,
        results: &mut [v1::ResetResult],
    ) -> Result<(), v1::Error> {
        let sound = results.iter_mut().filter(|result| result.error.is_none());
        let sound: Vec<_> = sound.collect();
        if sound.is_empty() {
            return Ok(());
        }
        let offsets = sound.iter().map(|result| v1::CommitOffset {
            topic: result.topic.clone(),
            partition: result.partition,
            offset: result.offset,
            ..v1::CommitOffset::default()
        });
        let request = v1::CommitOffsetsRequest {
            group: group.to_string(),
            offsets: offsets.collect(),
            ..v1::CommitOffsetsRequest::default()
        };
        let (group, count) = (Resource::group(group.as_str()), sound.len());
        let change = format!("reset the offsets of {group} in {count} partitions");
        let change = call.caller.begin_change(change);
        let committed = match self.commit_unchecked(call.with(request)).await {
            Ok(committed) => committed,
            Err(error) => return change.finish_with(Err(error)),
        };
        change.finish_each(committed.results.iter().map(|one| one.error.as_ref()));
        for (result, committed) in sound.into_iter().zip(committed.results) {
            result.error = committed.error;
        }
        Ok(())
    }
}

/// Computes a partition's new offset. `found` holds the earliest, the latest and the requested offset.
fn result(
    partition: &NamedPartition,
    before: Option<i64>,
    to: To,
    found: &[v1::OffsetResult],
) -> v1::ResetResult {
    let offset = |at: usize| found.get(at).and_then(|found| found.offset);
    let (earliest, latest) = (offset(0).unwrap_or(0), offset(1).unwrap_or(0));
    let wanted = match to {
        To::Earliest(_) => earliest,
        To::Latest(_) => latest,
        To::Offset(offset) => offset,
        To::TimestampMs(_) => offset(2).unwrap_or(latest),
        To::Shift(shift) => before.unwrap_or(earliest).saturating_add(shift),
    };
    v1::ResetResult {
        topic: partition.0.to_string(),
        partition: rpc::wire_partition(partition.1),
        before,
        offset: wanted.min(latest).max(earliest),
        error: found.iter().find_map(|found| found.error.clone()),
    }
}
