//! Findings about transforms.

use rpc::v1::{self, HealthFindingKind as Kind};

use super::affected::command_on;
use super::observed::HealthEvidence;

pub(super) fn stopped(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let troubled = evidence
        .transforms
        .iter()
        .filter(|it| !it.problem.is_empty());
    let findings = troubled.map(|it| {
        let (what, remedy) = match &*it.state {
            "failed" => ("has failed", "Update or resume it"),
            _ => ("is stalled", "It goes on by itself once that is mended"),
        };
        let detail = format!(
            "The cause: {}. {remedy}; its records wait in `{}` as long as that keeps them.",
            it.problem, it.source_topic
        );
        v1::HealthFinding {
            is_urgent: true,
            ..finding(it, Kind::TransformStopped, what, detail)
        }
    });
    findings.collect()
}

pub(super) fn with_errors(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let findings = evidence.transforms.iter().filter(|it| it.has_errors()).map(|it| {
        let detail = format!("They are in `{}`, with their reasons in headers. Update the program and retry them, or delete those records.", it.error_topic);
        finding(it, Kind::TransformErrors, "has records that failed", detail)
    });
    findings.collect()
}

fn finding(
    transform: &v1::TransformInfo,
    kind: Kind,
    what: &str,
    detail: String,
) -> v1::HealthFinding {
    let name = transform.spec.as_ref().map_or("", |it| &it.name);
    v1::HealthFinding {
        kind: kind.into(),
        headline: format!("Transform `{name}` {what}."),
        detail,
        command: command_on("strand transform describe", name),
        transform: Some(name.to_owned()),
        ..v1::HealthFinding::default()
    }
}
