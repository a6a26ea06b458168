//! `strand security report`: the brokers' findings, merged.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::SystemTime;

use cli_records::failure::CliError;
use cli_records::output::{table_text, write_json, write_line};
use cli_records::session::CliSession;
use serde_json::{Value, json};
use strandline_client::{AccessReport, Finding, FindingKind, Timestamp};

use super::words::listed;
use crate::waiting::answered;

pub(super) const AFTER_HELP: &str = "\
Examples:
  strand security report
  strand security report --json

Each broker keeps its last 1,000 findings in memory, since its start. It collects them if it has a cluster key or the \
cluster has users or rules. Clients that have not run since then are missing.";

/// Hosts shown per finding; JSON has all.
const HOSTS_SHOWN_MAX: usize = 3;

/// Findings that differ only in broker and host.
#[derive(Debug)]
struct MergedFinding<'a> {
    sample: &'a Finding,
    hosts: BTreeSet<IpAddr>,
    brokers: BTreeSet<u32>,
    count: u64,
    first: Timestamp,
    last: Timestamp,
}

pub(super) async fn run(session: &CliSession) -> Result<(), CliError> {
    let report = fetch(session).await?;
    if !session.json() {
        return write_line(&text(&report));
    }
    let findings: Vec<_> = merged(&report).iter().map(MergedFinding::json).collect();
    let silent: Vec<_> = report.silent_brokers.iter().map(|id| id.get()).collect();
    write_json(&json!({
        "closed": report.is_closed,
        "obstacles": report.obstacles,
        "warnings": report.warnings,
        "findings": findings,
        "silent_brokers": silent,
        "dropped": report.dropped,
    }))
}

pub(super) async fn fetch(session: &CliSession) -> Result<AccessReport, CliError> {
    Ok(answered(session.admin().get_report()).await?)
}

pub(super) fn text(report: &AccessReport) -> String {
    text_at(report, Timestamp::from_system_time(SystemTime::now()))
}

fn text_at(report: &AccessReport, now: Timestamp) -> String {
    let (state, refused, nothing) = match report.is_closed {
        true => (
            "The cluster is closed: it refuses what no rule allows.",
            "Refused",
            "No request was refused.",
        ),
        false => (
            "The cluster is open: every client may do everything.",
            "Closing would refuse",
            "Closing would refuse none of the requests seen so far.",
        ),
    };
    let mut parts = vec![state.to_owned()];
    if !report.is_closed && !report.obstacles.is_empty() {
        parts.push(section(
            "It cannot be closed yet",
            &report.obstacles.join("\n"),
        ));
    }
    if !report.warnings.is_empty() {
        let lines: Vec<_> = report.warnings.iter().map(|one| printable(one)).collect();
        parts.push(section("Rules and passwords to review", &lines.join("\n")));
    }
    let findings = merged(report);
    let of = |kind: FindingKind| findings.iter().filter(move |one| one.sample.kind == kind);
    let refusals: Vec<_> = of(FindingKind::NotAllowed)
        .map(|one| one.refusal(now))
        .collect();
    parts.push(match refusals.is_empty() {
        true => nothing.to_owned(),
        false => section(refused, &refusals.join("\n\n")),
    });
    for (kind, title, detail) in [
        (FindingKind::FailedLogin, "Failed logins", "CAUSE"),
        (
            FindingKind::Anonymous,
            "Clients without credentials",
            "LISTENER",
        ),
        (FindingKind::Plaintext, "Clients without TLS", "LISTENER"),
    ] {
        let rows: Vec<_> = of(kind).map(|one| one.row(now)).collect();
        if !rows.is_empty() {
            let headings = ["WHO", detail, "FROM", "TIMES", "FIRST", "LAST"];
            parts.push(section(title, &table_text(headings, rows)));
        }
    }
    if !report.silent_brokers.is_empty() {
        let brokers = listed(report.silent_brokers.iter().map(|id| id.get()));
        parts.push(format!("Incomplete: no answer from broker {brokers}."));
    }
    if report.dropped > 0 {
        let dropped = report.dropped;
        parts.push(format!(
            "Incomplete: {dropped} older findings were dropped."
        ));
    }
    parts.join("\n\n")
}

fn section(title: &str, body: &str) -> String {
    let indent = |line: &str| format!("  {line}").trim_end().to_owned();
    let lines: Vec<_> = body.lines().map(indent).collect();
    format!("{title}:\n{}", lines.join("\n"))
}

/// Sorted by kind, principal and detail.
fn merged(report: &AccessReport) -> Vec<MergedFinding<'_>> {
    let mut all = BTreeMap::new();
    for (broker, finding) in &report.findings {
        let key = (
            finding.kind,
            &finding.principal,
            &finding.detail,
            &finding.remedy,
        );
        let one = all.entry(key).or_insert_with(|| MergedFinding {
            sample: finding,
            hosts: BTreeSet::new(),
            brokers: BTreeSet::new(),
            count: 0,
            first: finding.first,
            last: finding.last,
        });
        one.hosts.extend(finding.host);
        one.brokers.insert(broker.get());
        one.count = one.count.saturating_add(finding.count);
        one.first = one.first.min(finding.first);
        one.last = one.last.max(finding.last);
    }
    all.into_values().collect()
}

impl MergedFinding<'_> {
    fn refusal(&self, now: Timestamp) -> String {
        let (first, last) = (ago(self.first, now), ago(self.last, now));
        let times = match self.count {
            1 => format!("once, {last}"),
            count => format!("{count} times, first {first}, last {last}"),
        };
        let (who, what) = (&self.sample.principal, printable(&self.sample.detail));
        let mut text = format!("{who}: {what}\n  {times}, from {}", self.shown_hosts());
        if !self.sample.remedy.is_empty() {
            text = format!("{text}\n  to allow it: {}", printable(&self.sample.remedy));
        }
        text
    }

    fn row(&self, now: Timestamp) -> [String; 6] {
        [
            self.sample.principal.to_string(),
            printable(&self.sample.detail),
            self.shown_hosts(),
            self.count.to_string(),
            ago(self.first, now),
            ago(self.last, now),
        ]
    }

    fn shown_hosts(&self) -> String {
        let shown = listed(self.hosts.iter().take(HOSTS_SHOWN_MAX));
        match self.hosts.len().saturating_sub(HOSTS_SHOWN_MAX) {
            0 => shown,
            more => format!("{shown} and {more} more"),
        }
    }

    fn json(&self) -> Value {
        json!({
            "kind": self.sample.kind.as_str(),
            "principal": self.sample.principal.to_string(),
            "detail": self.sample.detail,
            "remedy": self.sample.remedy,
            "hosts": self.hosts,
            "brokers": self.brokers,
            "count": self.count,
            "first_ms": self.first.as_millis(),
            "last_ms": self.last.as_millis(),
        })
    }
}

/// Findings quote clients, which must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

fn ago(then: Timestamp, now: Timestamp) -> String {
    match now.as_millis().saturating_sub(then.as_millis()) / 1000 {
        ..=0 => "just now".to_owned(),
        seconds @ 1..120 => format!("{seconds} s ago"),
        seconds @ 120..7200 => format!("{} min ago", seconds / 60),
        seconds @ 7200..172_800 => format!("{} h ago", seconds / 3600),
        seconds => format!("{} days ago", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use strandline_client::BrokerId;

    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(100_000_000);

    fn finding(
        broker: u32,
        kind: FindingKind,
        detail: &str,
        seconds_ago: i64,
    ) -> (BrokerId, Finding) {
        let time = Timestamp::from_millis(NOW.as_millis() - 1000 * seconds_ago);
        let finding = Finding {
            kind,
            principal: "User:app".parse().unwrap(),
            host: format!("10.0.0.{broker}").parse().ok(),
            detail: detail.to_owned(),
            remedy: "strand security allow app write topic orders".to_owned(),
            count: 2,
            first: time,
            last: time,
        };
        (BrokerId::new(broker), finding)
    }

    #[test]
    fn obstacles_come_first_and_findings_are_merged_over_brokers() {
        let mut report = AccessReport::default();
        report.obstacles.push("broker 3 is down".to_owned());
        report.findings.extend([
            finding(1, FindingKind::Plaintext, "kafka", 0),
            finding(1, FindingKind::NotAllowed, "write topic `orders`", 5),
            finding(2, FindingKind::NotAllowed, "write topic `orders`", 10_800),
        ]);
        let expected = "\
The cluster is open: every client may do everything.

It cannot be closed yet:
  broker 3 is down

Closing would refuse:
  User:app: write topic `orders`
    4 times, first 3 h ago, last 5 s ago, from 10.0.0.1, 10.0.0.2
    to allow it: strand security allow app write topic orders

Clients without TLS:
  WHO       LISTENER  FROM      TIMES  FIRST     LAST
  User:app  kafka     10.0.0.1  2      just now  just now";
        assert_eq!(text_at(&report, NOW), expected);
    }

    #[test]
    fn an_empty_report_says_so() {
        let text = text_at(&AccessReport::default(), NOW);
        assert!(
            text.ends_with("none of the requests seen so far."),
            "{text}"
        );
    }
}
