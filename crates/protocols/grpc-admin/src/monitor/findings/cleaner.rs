//! The finding about a cleaner that is behind.

use std::time::Duration;

use broker::TopicReplicas;
use readable::{millis_of, visible};
use rpc::v1::{self, HealthFindingKind as Kind};
use rpc::wire_partition;

use super::affected::AffectedPartitions;
use super::observed::HealthEvidence;
use super::starts::ConditionStart;

const BEHIND_AFTER: Duration = Duration::from_secs(10 * 60);
const SAMPLED_MAX: usize = 100;

/// For a broker's sample.
pub(in crate::monitor) fn uncleaned(
    topics: &[TopicReplicas],
    now_ms: i64,
) -> Vec<v1::StoppedReplica> {
    let replicas = topics
        .iter()
        .flat_map(|topic| topic.replicas.iter().map(move |it| (topic, it)));
    let behind = replicas
        .filter(|(_, it)| it.stopped.is_none())
        .filter_map(|(topic, replica)| {
            let cleaning = replica
                .cleaning
                .as_ref()
                .filter(|it| it.behind_for >= BEHIND_AFTER)?;
            Some(v1::StoppedReplica {
                topic: topic.name.to_string(),
                partition: wire_partition(replica.partition),
                reason: cleaning
                    .problem
                    .as_deref()
                    .unwrap_or("the cleaner is busy")
                    .to_owned(),
                since_ms: now_ms - millis_of(cleaning.behind_for),
            })
        });
    behind.take(SAMPLED_MAX).collect()
}

pub(super) fn behind(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let by_broker = evidence.uncleaned.chunk_by(|one, next| one.0 == next.0);
    by_broker.filter_map(of_broker).collect()
}

fn of_broker(replicas: &[(i32, &v1::StoppedReplica)]) -> Option<v1::HealthFinding> {
    let (&(broker, first), mut affected) = (replicas.first()?, AffectedPartitions::default());
    affected.brokers.insert(broker);
    for (_, replica) in replicas {
        let start = ConditionStart::at(replica.since_ms);
        affected.add(&replica.topic, replica.partition, start);
    }
    let headline = format!(
        "The cleaner of broker {broker} is behind in {}.",
        affected.named()
    );
    let detail = format!(
        "Old values and erased keys stay on its disk meanwhile. {}: {}.",
        affected.word("The broker reports", "About the first, the broker reports"),
        visible(&first.reason),
    );
    Some(affected.finding(Kind::CleanerBehind, &headline, detail))
}
