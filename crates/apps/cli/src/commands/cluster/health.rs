//! `strand cluster health`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::notice;
use cli_records::session::CliSession;
use model::{BrokerId, PartitionIndex, Timestamp};
use readable::{counted, visible};
use serde_json::{Value, json};
use strandline_client::{ClusterFinding, ClusterFindings};

use crate::stats::{beginning, warn_of_gaps};
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand cluster health
  strand cluster health --json | jq -e .is_well       also fails on a warning or a missing broker

Exits with 1 if a finding is urgent: records are refused, at risk or not processed now.";

/// Show what needs attention, since when, and what to do
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ClusterHealthArgs {}

pub(crate) async fn run(_args: ClusterHealthArgs, session: &CliSession) -> Result<(), CliError> {
    let found = answered(session.admin().list_findings()).await?;
    warn_of_gaps(&found.coverage);
    if !found.is_whole_cluster {
        notice(
            "warning: you may not describe the cluster or some of its topics, groups or queues, so findings may be missing",
        );
    }
    session.write(&health_json(&found), &health_text(&found))?;
    match found.findings.iter().any(|finding| finding.is_urgent) {
        true => {
            let message = "the cluster has urgent findings";
            Err(CliError::failed("UNHEALTHY", message))
        }
        false => Ok(()),
    }
}

fn health_text(found: &ClusterFindings) -> String {
    if found.is_well() {
        return "All is well.".to_owned();
    }
    if found.findings.is_empty() {
        return "No findings, but part of the cluster could not be examined.".to_owned();
    }
    let text = |finding| finding_text(finding, found.coverage.as_of);
    let mut paragraphs: Vec<_> = found.findings.iter().map(text).collect();
    if found.omitted > 0 {
        let omitted = counted(found.omitted.cast_signed(), "more finding");
        paragraphs.push(format!("Not shown: {omitted}."));
    }
    paragraphs.join("\n\n")
}

fn finding_text(finding: &ClusterFinding, now: Timestamp) -> String {
    let weight = if finding.is_urgent {
        "urgent"
    } else {
        "warning"
    };
    let mut lines = vec![format!("{weight}: {}", visible(&finding.headline))];
    if let Some(since) = finding.since {
        let since = beginning(since, finding.is_since_bound, now);
        lines.push(format!("Since {since}."));
    }
    lines.push(visible(&finding.detail).into_owned());
    if !finding.command.is_empty() {
        lines.push(format!("More: {}", visible(&finding.command)));
    }
    lines.join("\n  ")
}

/// The names are part of the command line's contract.
fn health_json(found: &ClusterFindings) -> Value {
    let findings = found.findings.iter().map(|finding| {
        json!({
            "kind": finding.kind,
            "is_urgent": finding.is_urgent,
            "headline": finding.headline,
            "detail": finding.detail,
            "since_ms": finding.since.map(Timestamp::as_millis),
            "is_since_bound": finding.is_since_bound,
            "command": finding.command,
            "topic": finding.topic,
            "partition": finding.partition.map(PartitionIndex::get),
            "group": finding.group,
            "queue": finding.queue,
            "vhost": finding.vhost,
            "transactional_id": finding.transactional_id,
            "transform": finding.transform,
            "broker": finding.broker.map(BrokerId::get),
        })
    });
    let missing = found.coverage.missing_brokers.iter();
    json!({
        "is_well": found.is_well(),
        "findings": findings.collect::<Value>(),
        "omitted": found.omitted,
        "as_of_ms": found.coverage.as_of.as_millis(),
        "missing_brokers": missing.map(|broker| broker.get()).collect::<Value>(),
        "lacks_coordinator": found.coverage.lacks_coordinator,
        "is_whole_cluster": found.is_whole_cluster,
    })
}
