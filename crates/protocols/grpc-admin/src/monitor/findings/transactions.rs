//! Findings about transactions.

use readable::{count, span};
use rpc::v1::{self, HealthFindingKind as Kind};

use super::affected::{AffectedPartitions, command_on, quoted};
use super::observed::HealthEvidence;
use super::starts::ConditionStart;

pub(super) fn open_for_long(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    evidence
        .transactions
        .iter()
        .filter_map(open_transaction)
        .collect()
}

pub(super) fn hanging(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    evidence
        .hanging
        .iter()
        .copied()
        .map(hanging_transaction)
        .collect()
}

fn open_transaction(found: &v1::DescribeTransactionResponse) -> Option<v1::HealthFinding> {
    let info = found.info.as_ref()?;
    let start = ConditionStart::at(info.since_ms);
    let mut affected = AffectedPartitions::default();
    for of in &found.partitions {
        for partition in &of.partitions {
            affected.add(&of.topic, *partition, start);
        }
    }
    let first = found.partitions.first();
    let place = first.map(|_| format!(" in {}", affected.named()));
    let is_ongoing = info.state == "ongoing";
    let remedy = match is_ongoing {
        true => format!(
            "It is aborted when its timeout of {} has passed. Look at its producer, or abort it now.",
            span(info.timeout_ms as f64 / 1e3)
        ),
        false => format!(
            "It is {}, but not all its markers are written. Check the quorum and the disk space of its partitions and groups.",
            info.state
        ),
    };
    Some(v1::HealthFinding {
        kind: Kind::TransactionOpen.into(),
        headline: format!(
            "Transaction {} holds readers back.",
            quoted(&info.transactional_id)
        ),
        detail: format!(
            "It has been open for {}, and readers of committed records wait for it{}. {remedy}",
            span(info.open_ms? as f64 / 1e3),
            place.unwrap_or_default()
        ),
        since_ms: Some(info.since_ms),
        command: command_on("strand transaction describe", &info.transactional_id),
        topic: first.map(|of| of.topic.clone()),
        partition: first.and_then(|of| of.partitions.first().copied()),
        transactional_id: Some(info.transactional_id.clone()),
        ..v1::HealthFinding::default()
    })
}

fn hanging_transaction(found: &v1::HangingTransactionSample) -> v1::HealthFinding {
    let v1::HangingTransactionSample {
        topic,
        partition,
        producer_id,
        first_offset,
    } = found;
    v1::HealthFinding {
        kind: Kind::TransactionHanging.into(),
        is_urgent: true,
        headline: format!("A transaction hangs in partition {partition} of `{topic}`."),
        detail: format!(
            "No coordinator knows it, so it never ends, and readers of committed records do not get past offset {}. Its \
             outcome is lost. To discard its records there, run \
             `strand transaction abort --topic={topic} --partition={partition} --producer-id={producer_id}`.",
            count(*first_offset)
        ),
        command: command_on("strand topic describe", topic),
        topic: Some(topic.clone()),
        partition: Some(*partition),
        ..v1::HealthFinding::default()
    }
}
