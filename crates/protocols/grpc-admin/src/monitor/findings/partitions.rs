//! Findings about partitions: one per cause, however many partitions it affects.

use std::collections::{BTreeMap, BTreeSet};

use broker::FaultyPartition;
use grpc_api::numbers::broker_id;
use model::BrokerId;
use readable::visible;
use rpc::v1::HealthFindingKind as Kind;
use rpc::{v1, wire_partition};

use super::affected::{AffectedPartitions, named_brokers};
use super::observed::{HealthCondition, HealthEvidence};
use super::starts::ConditionStart;

/// Replicas by topic, partition and broker.
type ReplicaKeys<'a> = BTreeSet<(&'a str, i32, i32)>;

/// Why a partition has no leader, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum LeaderlessCause {
    InternalDisksReplaced,
    DisksReplaced,
    Unreachable,
    InDoubt,
    Stopped,
    Unknown,
}

pub(super) fn leaderless(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let stopped = stopped_replica_keys(evidence);
    let mut by_cause: BTreeMap<LeaderlessCause, AffectedPartitions<'_>> = BTreeMap::new();
    for fault in &evidence.observed.partitions {
        let condition = HealthCondition::Leaderless(fault.topic.clone(), fault.partition);
        if let Some(start) = evidence.lasting(&condition) {
            let (cause, brokers) = cause_of(fault, &evidence.observed.unreachable, &stopped);
            let affected = by_cause.entry(cause).or_default();
            affected.add(fault.topic.as_str(), wire_partition(fault.partition), start);
            affected.brokers.extend(brokers.into_iter().map(broker_id));
        }
    }
    let finding = |(cause, affected): (LeaderlessCause, AffectedPartitions<'_>)| {
        let has = affected.word("has", "have");
        let headline = format!("{} {has} no leader.", affected.named());
        let detail = leaderless_detail(cause, &affected, evidence.here);
        v1::HealthFinding {
            is_urgent: true,
            ..affected.finding(Kind::Leaderless, &headline, detail)
        }
    };
    by_cause.into_iter().map(finding).collect()
}

/// The cause, and the brokers that it lies with.
fn cause_of(
    fault: &FaultyPartition,
    unreachable: &[BrokerId],
    stopped: &ReplicaKeys<'_>,
) -> (LeaderlessCause, Vec<BrokerId>) {
    let replicas = || fault.replicas.iter().copied();
    let away: Vec<_> = replicas().filter(|id| unreachable.contains(id)).collect();
    let halted = replicas().filter(|id| stopped.contains(&replica_key(fault, *id)));
    let halted: Vec<_> = halted.collect();
    let has_quorum = fault.replicas.len() - away.len() > fault.replicas.len() / 2;
    if fault.is_lost && fault.is_internal {
        (LeaderlessCause::InternalDisksReplaced, Vec::new())
    } else if fault.is_lost {
        (LeaderlessCause::DisksReplaced, Vec::new())
    } else if !fault.must_return.is_empty() {
        (LeaderlessCause::Unreachable, fault.must_return.clone())
    } else if !has_quorum && !away.is_empty() {
        (LeaderlessCause::Unreachable, away)
    } else if !fault.in_doubt.is_empty() {
        (LeaderlessCause::InDoubt, fault.in_doubt.clone())
    } else if !halted.is_empty() {
        (LeaderlessCause::Stopped, halted)
    } else {
        (LeaderlessCause::Unknown, Vec::new())
    }
}

fn leaderless_detail(
    cause: LeaderlessCause,
    affected: &AffectedPartitions<'_>,
    here: BrokerId,
) -> String {
    let brokers = named_brokers(&affected.brokers);
    let effect = "Writes and reads fail until a leader is elected.";
    match cause {
        LeaderlessCause::InternalDisksReplaced => {
            "Too many replicas were on disks that were replaced, so the messages, schemas or transforms in these \
             internal logs are lost, and what uses them waits. Run `strand topic accept-loss` with the topic's name: \
             the lost partitions begin again, empty."
                .to_owned()
        }
        LeaderlessCause::DisksReplaced => {
            "Too many replicas were on disks that were replaced, so no leader can ever \
             be elected, and the records cannot be read. Delete the topic, and create it again."
                .to_owned()
        }
        LeaderlessCause::Unreachable => format!(
            "Broker {here} has no contact with {brokers}, and the remaining replicas are not a quorum. {effect} Start \
             {brokers}, or repair the network."
        ),
        LeaderlessCause::InDoubt => format!(
            "Replicas on {brokers} are in doubt after a power cut, and do not vote. {effect} Start every broker. If \
             no quorum is left even then, run `strand topic accept-loss`; the last acknowledged records may be lost."
        ),
        LeaderlessCause::Stopped => format!(
            "Replicas on {brokers} are stopped. {effect} Fix the cause that is reported for them, then restart \
             {brokers}."
        ),
        LeaderlessCause::Unknown => format!(
            "Broker {here} reaches a quorum of the replicas' brokers, but knows of no leader. {effect} Check the \
             logs of those brokers, and the network between them."
        ),
    }
}

/// One finding per broker. Replicas in doubt are stopped too, but have their own finding.
pub(super) fn stopped(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let faults = evidence.observed.partitions.iter();
    let in_doubt: ReplicaKeys<'_> = faults
        .flat_map(|fault| fault.in_doubt.iter().map(move |id| replica_key(fault, *id)))
        .collect();
    let mut by_broker: BTreeMap<i32, (AffectedPartitions<'_>, &str)> = BTreeMap::new();
    for &(broker, replica) in &evidence.stopped {
        let start = ConditionStart::at(replica.since_ms);
        if start.has_lasted(evidence.transient_max, evidence.observed.now_ms)
            && !in_doubt.contains(&(replica.topic.as_str(), replica.partition, broker))
        {
            let first = || (AffectedPartitions::default(), replica.reason.as_str());
            let (affected, _) = by_broker.entry(broker).or_insert_with(first);
            affected.add(&replica.topic, replica.partition, start);
            affected.brokers.insert(broker);
        }
    }
    let finding = |(broker, (affected, reason)): (i32, (AffectedPartitions<'_>, &str))| {
        let replicas = affected.word("replica", "replicas");
        let headline = format!(
            "Broker {broker} has stopped its {replicas} of {}.",
            affected.named()
        );
        let detail = format!(
            "A stopped replica stores no new records. Keep the other replicas running, and check the disk. {}: {}.",
            affected.word("The broker reports", "About the first, the broker reports"),
            visible(reason.trim_end_matches('.')),
        );
        v1::HealthFinding {
            is_urgent: true,
            ..affected.finding(Kind::ReplicaStopped, &headline, detail)
        }
    };
    by_broker.into_iter().map(finding).collect()
}

/// One finding for the partitions that wait for an operator, and one for those that a leader restores.
pub(super) fn in_doubt(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let mut by_leader: BTreeMap<bool, AffectedPartitions<'_>> = BTreeMap::new();
    for fault in &evidence.observed.partitions {
        let condition = HealthCondition::InDoubt(fault.topic.clone(), fault.partition);
        if let Some(start) = evidence.lasting(&condition) {
            let affected = by_leader.entry(fault.has_leader).or_default();
            affected.add(fault.topic.as_str(), wire_partition(fault.partition), start);
            let brokers = fault.in_doubt.iter().copied();
            affected.brokers.extend(brokers.map(broker_id));
        }
    }
    let finding = |(has_leader, affected): (bool, AffectedPartitions<'_>)| {
        let has = affected.word("has", "have");
        let headline = format!("{} {has} replicas in doubt.", affected.named());
        let remedy = match has_leader {
            true => {
                "They neither vote nor acknowledge until the leader has restored their records. Keep all brokers running."
            }
            false => {
                "No leader is there to restore them. Start every broker. If no quorum is left even then, \
                      `strand topic accept-loss` restarts from the longest remaining log."
            }
        };
        let detail = format!(
            "With `durability=page-cache`, the replicas on {} may have lost acknowledged records in a power cut. {remedy}",
            named_brokers(&affected.brokers)
        );
        v1::HealthFinding {
            is_urgent: !has_leader,
            ..affected.finding(Kind::InDoubt, &headline, detail)
        }
    };
    by_leader.into_iter().map(finding).collect()
}

/// One finding per broker, for the replicas that no other finding explains.
pub(super) fn out_of_sync(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let stopped = stopped_replica_keys(evidence);
    let unreachable = &evidence.observed.unreachable;
    let mut by_broker: BTreeMap<BrokerId, AffectedPartitions<'_>> = BTreeMap::new();
    for fault in &evidence.observed.partitions {
        for &broker in &fault.out_of_sync {
            let is_explained = fault.in_doubt.contains(&broker)
                || stopped.contains(&replica_key(fault, broker))
                || (evidence.sees_cluster && unreachable.contains(&broker));
            let condition =
                HealthCondition::OutOfSync(fault.topic.clone(), fault.partition, broker);
            if let Some(start) = evidence.lasting(&condition).filter(|_| !is_explained) {
                let affected = by_broker.entry(broker).or_default();
                affected.add(fault.topic.as_str(), wire_partition(fault.partition), start);
                affected.brokers.insert(broker_id(broker));
            }
        }
    }
    let finding = |(broker, affected): (BrokerId, AffectedPartitions<'_>)| {
        let headline = format!("Broker {broker} is out of sync in {}.", affected.named());
        let (cause, remedy) = match unreachable.contains(&broker) {
            true => ("is unreachable", "Start it, or repair the network."),
            false => (
                "is reachable, but has not caught up with the leaders",
                "Check its disk, its network and any replication throttle.",
            ),
        };
        let detail = format!(
            "Broker {broker} {cause}. New records have fewer copies, and one more failure may stop writes. {remedy}"
        );
        affected.finding(Kind::OutOfSync, &headline, detail)
    };
    by_broker.into_iter().map(finding).collect()
}

/// One finding per problem.
pub(super) fn blocked_moves(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let mut by_problem: BTreeMap<&str, AffectedPartitions<'_>> = BTreeMap::new();
    for one in &evidence.observed.blocked_moves {
        let condition = HealthCondition::MoveBlocked(one.topic.clone(), one.partition);
        if let Some(start) = evidence.lasting(&condition) {
            let affected = by_problem.entry(one.problem.as_str()).or_default();
            affected.add(&one.topic, one.partition, start);
        }
    }
    let finding = |(problem, affected): (&str, AffectedPartitions<'_>)| {
        let (moves, are) = (affected.word("move", "moves"), affected.word("is", "are"));
        let headline = format!("The {moves} of {} {are} blocked.", affected.named());
        let detail = format!(
            "The reason: {}. A move continues by itself once its cause is fixed. To choose other brokers, use \
             `strand topic reassign`.",
            visible(problem)
        );
        v1::HealthFinding {
            command: "strand cluster moves".to_owned(),
            ..affected.finding(Kind::MoveBlocked, &headline, detail)
        }
    };
    by_problem.into_iter().map(finding).collect()
}

fn replica_key(fault: &FaultyPartition, broker: BrokerId) -> (&str, i32, i32) {
    let partition = wire_partition(fault.partition);
    (fault.topic.as_str(), partition, broker_id(broker))
}

fn stopped_replica_keys<'a>(evidence: &HealthEvidence<'a>) -> ReplicaKeys<'a> {
    let stopped = evidence.stopped.iter();
    stopped
        .map(|&(broker, replica)| (replica.topic.as_str(), replica.partition, broker))
        .collect()
}
