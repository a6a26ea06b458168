//! ListFindings: turns what a broker observes into sentences for an operator.
//!
//! This file gathers the evidence. All below it is pure.

mod affected;
mod brokers;
mod cleaner;
mod groups;
mod observed;
mod partitions;
mod queues;
mod replicas;
mod starts;
mod transactions;
mod transforms;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{join_all, join4};
use grpc_api::access::GrpcCaller;
use model::BrokerId;
use model::access::{Operation, Resource};
use parking_lot::Mutex;
use rpc::{v1, wire_partition};

use super::brokers::add_queue_sample;
use super::cache::SampleCache;
use super::cluster::joint_coverage;
use super::groups::{may_describe_group, name_of};
use super::{MonitorService, PEER_TIMEOUT};
pub(super) use cleaner::uncleaned;
use observed::{HealthCondition, HealthEvidence, HealthObservation};
use queue_service::QueueRights;
use starts::ConditionStarts;

/// The most findings of one kind in a response.
const OF_ONE_KIND_MAX: usize = 10;

/// The last observation, and since when its conditions have held.
#[derive(Default)]
pub(super) struct ObservedHealth {
    starts: Mutex<ConditionStarts<HealthCondition>>,
    last: SampleCache<(HealthObservation, ConditionStarts<HealthCondition>)>,
}

impl MonitorService {
    /// Notes the conditions that have begun or ended.
    pub(super) async fn observe_health(&self) {
        self.findings.last.fill(self.shared().observation()).await;
    }

    pub(super) async fn findings(
        &self,
        caller: &GrpcCaller,
        _request: v1::ListFindingsRequest,
    ) -> Result<v1::ListFindingsResponse, v1::Error> {
        caller.check_admitted()?;
        let observation = self.findings.last.get(self.shared().observation());
        let transforms = self.transforms.conditions(&caller.identity);
        let (brokers, groups, observation, (transforms, sees_all_transforms)) = join4(
            self.all_brokers(),
            self.all_groups(),
            observation,
            transforms,
        )
        .await;
        let (observed, starts) = Arc::unwrap_or_clone(observation);
        let mut coverage = joint_coverage(&brokers.coverage, &groups.coverage);
        coverage.as_of_ms = coverage.as_of_ms.min(observed.now_ms);
        let mut evidence = HealthEvidence {
            here: self.broker.settings().identity.broker,
            observed,
            starts,
            transient_max: self.interval,
            stopped: Vec::new(),
            uncleaned: Vec::new(),
            disks: Vec::new(),
            queues: Vec::new(),
            transactions: self.old_transactions(caller),
            transforms,
            hanging: brokers
                .samples
                .values()
                .flat_map(|it| &it.hanging)
                .collect(),
            groups: groups
                .groups
                .iter()
                .filter(|one| is_troubled(one) || !one.missed.is_empty())
                .cloned()
                .collect(),
            sees_cluster: caller.identity.may(Operation::Describe, Resource::CLUSTER),
        };
        let mut queues = BTreeMap::new();
        for (&broker, sample) in brokers.samples.iter() {
            for part in sample.queues.iter().flat_map(|found| &found.waiting) {
                add_queue_sample(&mut queues, part);
            }
            evidence
                .stopped
                .extend(sample.stopped.iter().map(|replica| (broker, replica)));
            evidence
                .uncleaned
                .extend(sample.uncleaned.iter().map(|replica| (broker, replica)));
            evidence
                .disks
                .extend(sample.disk.as_ref().map(|disk| (broker, disk)));
        }
        evidence.queues.extend(queues.into_values());
        evidence.hide(
            |topic| caller.may_describe(topic),
            |group| may_describe_group(caller, group),
        );
        let (findings, omitted) = assess(&evidence);
        // By rights alone: whether something hidden is in trouble must not show.
        let sees_every_name = || {
            (self.broker.all_topic_names().iter()).all(|one| caller.may_describe(one.as_str()))
                && (groups.groups.iter()).all(|one| may_describe_group(caller, name_of(one)))
                && self.may_describe_all_queues(caller)
                && self.may_describe_all_transactions(caller)
                && sees_all_transforms
        };
        let is_whole_cluster =
            evidence.sees_cluster && (!self.broker.is_closed() || sees_every_name());
        caller.check_still_admitted()?;
        Ok(v1::ListFindingsResponse {
            findings,
            omitted,
            coverage: Some(coverage),
            is_whole_cluster,
        })
    }

    fn may_describe_all_queues(&self, caller: &GrpcCaller) -> bool {
        self.queue_definitions(None)
            .iter()
            .all(|queue| caller.identity.may_queue(Operation::Describe, queue.path()))
    }

    /// Observes the cluster, and returns that with the updated starts.
    async fn observation(self: Arc<Self>) -> (HealthObservation, ConditionStarts<HealthCondition>) {
        let blocked_moves = self.blocked_moves().await;
        let observing = self.off_thread(move |this| {
            // Locked first, so that observations reach the starts in order.
            let mut starts = this.findings.starts.lock();
            let observed = HealthObservation {
                now_ms: this.now_ms(),
                partitions: this.broker.faulty_partitions(),
                unreachable: this.broker.brokers_out_of_contact(),
                few_replicas: this.broker.topics_with_few_replicas(),
                blocked_moves,
            };
            observed.note_in(&mut starts);
            (observed, starts.clone())
        });
        observing.await
    }

    /// The moves that have a problem. Only a partition's leader knows most problems.
    async fn blocked_moves(&self) -> Vec<v1::Move> {
        let (mut blocked, mut by_leader) = (Vec::new(), BTreeMap::<BrokerId, Vec<_>>::new());
        let moves = self.off_thread(|this| this.broker.moves(None)).await;
        for one in moves {
            let key = (one.topic.to_string(), wire_partition(one.partition));
            if let Some(problem) = one.problem {
                blocked.push(v1::Move {
                    topic: key.0,
                    partition: key.1,
                    problem,
                    ..v1::Move::default()
                });
            } else if let Some(leader) = self.broker.leader_of(&one.topic, one.partition) {
                by_leader.entry(leader).or_default().push(key);
            }
        }
        let unreachable = self.broker.brokers_out_of_contact();
        let mut calls = Vec::new();
        for (leader, partitions) in by_leader {
            if !unreachable.contains(&leader) {
                calls.push(self.blocked_moves_at(leader, partitions));
            }
        }
        for more in join_all(calls).await {
            blocked.extend(more.unwrap_or_default());
        }
        blocked
    }

    /// Those of the sorted `partitions`; `None` if the leader is this broker or does not respond.
    async fn blocked_moves_at(
        &self,
        leader: BrokerId,
        partitions: Vec<(String, i32)>,
    ) -> Option<Vec<v1::Move>> {
        let mut api = self.forward.cluster(&self.forward.broker(leader)?).ok()?;
        let request = self.forward.request(v1::ListMovesRequest::default(), None);
        let answer = tokio::time::timeout(PEER_TIMEOUT, api.list_moves(request).boxed()).await;
        let mut moves = answer.ok()?.ok()?.into_inner().moves;
        moves.retain(|one| {
            !one.problem.is_empty()
                && partitions
                    .binary_search(&(one.topic.clone(), one.partition))
                    .is_ok()
        });
        Some(moves)
    }
}

/// The findings, worst first, and the number of those left out.
fn assess(evidence: &HealthEvidence<'_>) -> (Vec<v1::HealthFinding>, i64) {
    let of_cluster = |found: Vec<v1::HealthFinding>| match evidence.sees_cluster {
        true => found,
        false => Vec::new(),
    };
    let by_kind = [
        partitions::leaderless(evidence),
        partitions::stopped(evidence),
        partitions::in_doubt(evidence),
        of_cluster(brokers::unreachable(evidence)),
        transactions::hanging(evidence),
        transactions::open_for_long(evidence),
        cleaner::behind(evidence),
        transforms::stopped(evidence),
        transforms::with_errors(evidence),
        groups::missed_records(evidence),
        groups::stuck(evidence),
        groups::falling_back(evidence),
        groups::abandoned(evidence),
        queues::without_consumer(evidence),
        queues::dead_letters(evidence),
        of_cluster(brokers::filling_disks(evidence)),
        partitions::out_of_sync(evidence),
        of_cluster(partitions::blocked_moves(evidence)),
        replicas::too_few(evidence),
    ];
    let (mut findings, mut omitted) = (Vec::new(), 0);
    for mut found in by_kind {
        found.sort_by_key(|finding| !finding.is_urgent);
        omitted += found.len().saturating_sub(OF_ONE_KIND_MAX) as i64;
        findings.extend(found.into_iter().take(OF_ONE_KIND_MAX));
    }
    findings.sort_by_key(|finding| !finding.is_urgent);
    (findings, omitted)
}

fn is_troubled(group: &v1::GroupSummary) -> bool {
    matches!(
        group.progress(),
        v1::GroupProgress::Stuck | v1::GroupProgress::FallingBack | v1::GroupProgress::Abandoned
    )
}

#[cfg(test)]
mod tests;
