//! `strand group history`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line, write_table};
use cli_records::session::CliSession;
use readable::{count, counted, moment, span, visible};
use serde_json::json;
use strandline_client::{ConsumerProgress, GroupLagHistory, GroupLagPoint, GroupLagSpan};

use super::lag::{lag_json, stuck_position};
use crate::stats::beginning;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand group history billing
  strand group history billing --day --json       every point

A row has the largest lag of 5 minutes, or of an hour with --day. The history is in the coordinator's memory: it \
starts again after a restart or a change of coordinator.";

const MINUTE_MS: i64 = 60_000;

/// The width of the bar for the largest lag.
const BAR_WIDTH: f64 = 30.0;

/// Show a group's lag over the last hour or day
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct GroupHistoryArgs {
    /// The group
    name: String,
    /// Show the last day instead of the last hour
    #[arg(long)]
    day: bool,
}

pub(crate) async fn run(args: GroupHistoryArgs, session: &CliSession) -> Result<(), CliError> {
    let (reach, step_ms) = match args.day {
        true => (GroupLagSpan::Day, 60 * MINUTE_MS),
        false => (GroupLagSpan::Hour, 5 * MINUTE_MS),
    };
    let history = answered(session.admin().group_history(&args.name, reach)).await?;
    if session.json() {
        let points = history.points.iter().map(|point| {
            json!({"time_ms": point.time.as_millis(), "lag": point.lag, "lag_seconds": point.lag_seconds})
        });
        let mut whole = lag_json(&history.summary);
        whole["as_of_ms"] = history.as_of.as_millis().into();
        whole["points"] = points.collect();
        return write_json(&whole);
    }
    write_line(&sentence(&history))?;
    write_line("")?;
    if history.points.is_empty() {
        return write_line("no history yet");
    }
    // At least a minute, so that a group that keeps up has short bars.
    let scale = largest_seconds(&history.points).max(60.0);
    let step = |point: &GroupLagPoint| (point.time.as_millis() - 1).div_euclid(step_ms);
    let steps = history.points.chunk_by(|one, next| step(one) == step(next));
    let rows = steps.map(|points| {
        let seconds = largest_seconds(points);
        let records = points.iter().map(|point| point.lag).max().unwrap_or(0);
        [
            moment(step(&points[0]) * step_ms, history.as_of.as_millis()),
            span(seconds),
            count(records.cast_signed()),
            "#".repeat((seconds / scale * BAR_WIDTH).round() as usize),
        ]
    });
    write_table(["FROM", "BEHIND", "RECORDS", ""], rows)
}

fn largest_seconds(points: &[GroupLagPoint]) -> f64 {
    let seconds = points.iter().map(|point| point.lag_seconds);
    seconds.fold(0.0, f64::max)
}

fn sentence(history: &GroupLagHistory) -> String {
    let group = &history.summary;
    let progress = match group.progress {
        None => "has an unknown lag".to_owned(),
        Some(ConsumerProgress::KeepsUp) => "keeps up".to_owned(),
        Some(ConsumerProgress::NoMembers) => "has no members".to_owned(),
        Some(progress) => format!("is {}", progress.as_str().replace('-', " ")),
    };
    let mut text = format!("group {} {progress}", visible(&group.listing.group));
    text.extend(stuck_position(group).map(|position| format!(" {position}")));
    if let Some(lag) = group.lag {
        text += &format!(": {}", counted(lag.cast_signed(), "unread record"));
        let seconds = group.lag_seconds.filter(|_| lag > 0);
        text.extend(seconds.map(|seconds| format!(", the oldest {} old", span(seconds))));
    }
    if let Some(since) = group.behind_since {
        let since = beginning(since, group.is_since_bound, history.as_of);
        text += &format!("; behind since {since}");
    }
    text
}
