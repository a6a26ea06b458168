//! The finding about topics that survive the loss of no disk.

use readable::{counted, listed};
use rpc::v1;

use super::affected::quoted;
use super::observed::HealthEvidence;

/// The names in the finding.
const NAMED_MAX: usize = 10;

pub(super) fn too_few(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let topics = &evidence.observed.few_replicas;
    let Some(first) = topics.first() else {
        return Vec::new();
    };
    let total = topics.len() as i64;
    let names = topics.iter().map(|topic| quoted(topic.as_str()));
    let names = listed(names, total, NAMED_MAX);
    let subject = match total {
        1 => format!("Topic {names} has"),
        _ => format!("{} have", counted(total, "topic")),
    };
    vec![v1::HealthFinding {
        kind: v1::HealthFindingKind::FewReplicas.into(),
        headline: format!("{subject} fewer than three replicas."),
        detail: format!(
            "One stopped broker interrupts {names}, and one lost disk loses records. \
             `strand cluster replicate --wait` gives every topic three replicas."
        ),
        command: "strand cluster replicate --dry-run".to_owned(),
        topic: Some(first.to_string()),
        ..v1::HealthFinding::default()
    }]
}
