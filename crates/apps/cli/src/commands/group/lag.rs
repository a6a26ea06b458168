//! Prints the lag of consumer groups.

use cli_records::failure::CliError;
use cli_records::output::{or_dash, write_json, write_line, write_table};
use cli_records::session::CliSession;
use readable::span;
use serde_json::{Value, json};
use strandline_client::{ConsumerProgress, GroupLagSummary, SummaryList, Timestamp};

use crate::stats::{beginning, known, known_count, note_omissions};

pub(super) fn write_list(
    found: &SummaryList<GroupLagSummary>,
    session: &CliSession,
) -> Result<(), CliError> {
    note_omissions(found);
    if session.json() {
        return write_json(&found.entries.iter().map(lag_json).collect::<Vec<_>>());
    }
    if found.entries.is_empty() && found.coverage.is_complete() {
        return write_line("no groups");
    }
    let headings = [
        "GROUP", "STATE", "MEMBERS", "PROGRESS", "BEHIND", "RECORDS", "SINCE", "",
    ];
    let rows = found.entries.iter().map(|group| {
        let since = |since| beginning(since, group.is_since_bound, found.coverage.as_of);
        [
            group.listing.group.clone(),
            group.listing.state.clone(),
            group.listing.members.to_string(),
            known(group.progress, |progress| progress.as_str().to_owned()),
            known(group.lag_seconds, span),
            known_count(group.lag),
            or_dash(group.behind_since.map(since)),
            stuck_position(group).unwrap_or_default(),
        ]
    });
    write_table(headings, rows)
}

pub(super) fn stuck_position(group: &GroupLagSummary) -> Option<String> {
    let (partition, offset) = group.stuck_at.as_ref()?;
    Some(format!("at offset {offset} of {partition}"))
}

/// The names are part of the command line's contract, and include those of the plain list.
pub(super) fn lag_json(group: &GroupLagSummary) -> Value {
    let stuck = group.stuck_at.as_ref().map(|(at, offset)| {
        json!({"topic": at.topic.as_str(), "partition": at.partition.get(), "offset": offset.get()})
    });
    json!({
        "group": group.listing.group,
        "state": group.listing.state,
        "protocol": group.listing.protocol,
        "members": group.listing.members,
        "progress": group.progress.map(ConsumerProgress::as_str),
        "lag": group.lag,
        "lag_seconds": group.lag_seconds,
        "behind_since_ms": group.behind_since.map(Timestamp::as_millis),
        "is_since_bound": group.is_since_bound,
        "topics": group.topics,
        "stuck": stuck,
    })
}
