//! DeleteRecords and ApplyRetention, routed to each partition's leader.

use futures_util::future::join_all;
use grpc_api::access::GrpcCaller;
use grpc_api::deadline::Deadline;
use grpc_api::forward::{ForwardTarget, Forwarder, TargetParts, groups};
use model::TopicName;
use model::access::Operation;
use rpc::v1;

use super::{TopicService, describe, requests};
use crate::topic::requests::Deletion;

impl TopicService {
    /// Deletes where the caller may; the other partitions get their errors.
    pub(super) async fn delete_allowed(
        &self,
        caller: &GrpcCaller,
        mut request: v1::DeleteRecordsRequest,
        deadline: Deadline,
    ) -> Result<v1::DeleteRecordsResponse, v1::Error> {
        let partitions = &mut request.partitions;
        let refused =
            caller.take_refused(Operation::Delete, partitions, |part| part.topic.as_str());
        let refused = refused.await?;
        let mut results = Vec::new();
        if !refused.is_everything() {
            let wanted = requests::delete_records(&request)?;
            let changes: Vec<_> = wanted
                .iter()
                .map(|one| caller.begin_change(deleted(one)))
                .collect();
            let forward = self.forward.for_caller(caller);
            results = Box::pin(self.delete_at_leaders(request, wanted, forward, deadline)).await;
            for (change, result) in changes.into_iter().zip(&results) {
                change.finish(result.error.as_ref());
            }
        }
        Ok(v1::DeleteRecordsResponse {
            results: refused.merge(results, failed_deletion),
        })
    }

    async fn delete_at_leaders(
        &self,
        request: v1::DeleteRecordsRequest,
        wanted: Vec<Deletion>,
        forward: Option<Forwarder>,
        deadline: Deadline,
    ) -> Vec<v1::LogStartResult> {
        let asked = request.partitions.into_iter().zip(wanted).collect();
        let groups = groups(asked, |(_, one): &(_, Deletion)| {
            forward.as_ref()?.remote_leader(&one.topic, one.partition)
        });
        let answers = groups.into_iter().map(|group| async {
            let forward = forward.as_ref();
            match (group.target.clone(), forward) {
                (Some(target), Some(forward)) => {
                    delete_there(group, &target, forward, deadline).await
                }
                _ => self.delete_here(group).await,
            }
        });
        let mut results: Vec<_> = join_all(answers).await.into_iter().flatten().collect();
        results.sort_by_key(|(index, _)| *index);
        let results = results.into_iter().map(|(_, result)| self.hinted(result));
        results.collect()
    }

    async fn delete_here(
        &self,
        group: TargetParts<(v1::DeleteRecordsPartition, Deletion)>,
    ) -> Vec<(usize, v1::LogStartResult)> {
        let deletions = group.parts.iter().map(|(index, (_, one))| async {
            let deleted = self
                .broker
                .delete_records(&one.topic, one.partition, one.before)
                .await;
            let result = describe::log_start(one.topic.as_str(), one.partition, deleted);
            (*index, result)
        });
        join_all(deletions).await
    }

    pub(super) async fn retain_allowed(
        &self,
        caller: &GrpcCaller,
        request: v1::ApplyRetentionRequest,
        deadline: Deadline,
    ) -> Result<v1::ApplyRetentionResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Delete, &request.name).await?;
        let change = caller.begin_change(format!("applied the retention of topic `{name}`"));
        let forward = self.forward.for_caller(caller);
        let applied = Box::pin(self.retain_at_leaders(name, request, forward, deadline)).await;
        match &applied {
            Ok(applied) => change.finish_each(applied.results.iter().map(|one| one.error.as_ref())),
            Err(error) => change.finish(Some(error)),
        }
        applied
    }

    async fn retain_at_leaders(
        &self,
        name: TopicName,
        request: v1::ApplyRetentionRequest,
        forward: Option<Forwarder>,
        deadline: Deadline,
    ) -> Result<v1::ApplyRetentionResponse, v1::Error> {
        let applied = self.broker.apply_retention(&name).await;
        let applied = applied.map_err(|error| rpc_errors::change(&error))?;
        let groups = groups(applied, |(partition, _)| {
            forward.as_ref()?.remote_leader(&name, *partition)
        });
        let answers = groups.into_iter().map(|group| async {
            let TargetParts { target, parts } = group;
            let there = match (&target, &forward) {
                (Some(target), Some(forward)) => {
                    retain_there(request.clone(), target, forward, deadline).await
                }
                _ => Ok(Vec::new()),
            };
            let result = |(index, (partition, deleted))| {
                let mut result = describe::log_start(name.as_str(), partition, deleted);
                match &there {
                    Ok(there) => {
                        let mut there = there.iter();
                        let remote = there.find(|remote| remote.partition == result.partition);
                        result = remote.cloned().unwrap_or(result);
                    }
                    Err(error) => result.error = Some(error.clone()),
                }
                result.leader = target.as_ref().and_then(ForwardTarget::to_leader);
                (index, result)
            };
            parts.into_iter().map(result).collect::<Vec<_>>()
        });
        let mut results: Vec<_> = join_all(answers).await.into_iter().flatten().collect();
        results.sort_by_key(|(index, _)| *index);
        let results = results.into_iter().map(|(_, result)| self.hinted(result));
        Ok(v1::ApplyRetentionResponse {
            results: results.collect(),
        })
    }

    fn hinted(&self, result: v1::LogStartResult) -> v1::LogStartResult {
        v1::LogStartResult {
            error: result.error.map(|error| self.hints.complete(error)),
            ..result
        }
    }
}

/// The text for the audit log.
fn deleted(one: &Deletion) -> String {
    let which = match one.before {
        Some(offset) => format!("the records before offset {offset}"),
        None => "all records".to_owned(),
    };
    format!(
        "deleted {which} of topic `{}`, partition {}",
        one.topic, one.partition
    )
}

fn failed_deletion(asked: v1::DeleteRecordsPartition, error: v1::Error) -> v1::LogStartResult {
    v1::LogStartResult {
        topic: asked.topic,
        partition: asked.partition,
        error: Some(error),
        ..v1::LogStartResult::default()
    }
}

async fn delete_there(
    group: TargetParts<(v1::DeleteRecordsPartition, Deletion)>,
    target: &ForwardTarget,
    forward: &Forwarder,
    deadline: Deadline,
) -> Vec<(usize, v1::LogStartResult)> {
    let partitions = group.parts.iter().map(|(_, (asked, _))| asked.clone());
    let request = v1::DeleteRecordsRequest {
        partitions: partitions.collect(),
    };
    let answer = async {
        let mut api = forward.topic(target)?;
        let request = forward.request(request, deadline.left());
        let answer = api.delete_records(request).await;
        answer
            .map(|answer| answer.into_inner().results)
            .map_err(|status| target.failure(&status))
    };
    let results = target.results(answer.await);
    let results = group.parts.into_iter().zip(results);
    let results = results.map(|((index, (asked, _)), result)| {
        let mut result = result.unwrap_or_else(|error| failed_deletion(asked, error));
        result.leader = target.to_leader();
        (index, result)
    });
    results.collect()
}

async fn retain_there(
    request: v1::ApplyRetentionRequest,
    target: &ForwardTarget,
    forward: &Forwarder,
    deadline: Deadline,
) -> Result<Vec<v1::LogStartResult>, v1::Error> {
    let mut api = forward.topic(target)?;
    let answer = api
        .apply_retention(forward.request(request, deadline.left()))
        .await;
    let answer = answer.map_err(|status| target.failure(&status))?;
    Ok(answer.into_inner().results)
}
