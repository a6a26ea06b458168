//! `strand group reset-offsets`.

use clap::{ArgGroup, Args};
use cli_records::failure::CliError;
use cli_records::output::{notice, or_dash, write_json, write_line, write_table};
use cli_records::session::CliSession;
use model::{Offset, Timestamp};
use readable::{format_millis, parse_millis};
use serde::Serialize;
use strandline_client::{ResetOffset, ResetTo};

const AFTER_HELP: &str = "\
The group must have no members: stop its consumers first. They resume at the new offsets when restarted.

Examples:
  strand group reset-offsets billing --to-earliest --dry-run
  strand group reset-offsets billing --topic orders --to-time 2026-01-31T08:00:00Z
  strand group reset-offsets billing --topic orders:0,3 --shift -100      read the last 100 again";

/// Reset a group's committed offsets
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
#[command(group(ArgGroup::new("to").required(true)))]
pub(crate) struct ResetOffsetsArgs {
    /// The group
    group: String,
    /// Only this topic, or some of its partitions; may be repeated [default: every topic with a committed offset]
    #[arg(long = "topic", value_name = "NAME[:N,..]", value_parser = partitions)]
    topics: Vec<PartitionsArg>,
    /// To the first available record
    #[arg(long, group = "to")]
    to_earliest: bool,
    /// To the end of each partition
    #[arg(long, group = "to")]
    to_latest: bool,
    /// To this offset, or the nearest available one
    #[arg(long, group = "to", value_name = "N")]
    to_offset: Option<u64>,
    /// To the first record at or after this time: 2026-01-31T08:00:00Z, a date in local time, -1h, seconds or
    /// milliseconds since 1970
    #[arg(long, group = "to", value_name = "T", value_parser = parse_millis, allow_hyphen_values = true)]
    to_time: Option<i64>,
    /// Move forward by N offsets, or backward if N is negative; markers and aborted or compacted records count too
    #[arg(long, group = "to", value_name = "N", allow_negative_numbers = true)]
    shift: Option<i64>,
    /// Only show what would be changed
    #[arg(long)]
    dry_run: bool,
}

/// A topic and its partitions; an empty list selects all.
type PartitionsArg = (String, std::vec::Vec<i32>);

/// Parses `NAME` or `NAME:N,N`.
fn partitions(text: &str) -> Result<PartitionsArg, String> {
    let Some((topic, numbers)) = text.split_once(':') else {
        return Ok((text.to_owned(), Vec::new()));
    };
    let number = |part: &str| part.trim().parse().ok().filter(|number| *number >= 0);
    let numbers: Option<Vec<i32>> = numbers.split(',').map(number).collect();
    let numbers = numbers
        .ok_or_else(|| format!("`{text}` is not a topic with partitions, as in orders:0,3"))?;
    Ok((topic.to_owned(), numbers))
}

#[derive(Serialize)]
struct Reset<'a> {
    topic: &'a str,
    partition: u32,
    before: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to_time: Option<String>,
    offset: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
}

impl ResetOffsetsArgs {
    fn to(&self) -> ResetTo {
        match (self.to_offset, self.to_time, self.shift) {
            (Some(offset), ..) => ResetTo::Offset(Offset::new(offset)),
            (_, Some(millis), _) => ResetTo::Time(Timestamp::from_millis(millis)),
            (.., Some(shift)) => ResetTo::Shift(shift),
            _ if self.to_latest => ResetTo::Latest,
            _ => ResetTo::Earliest,
        }
    }
}

pub(crate) async fn run(args: ResetOffsetsArgs, session: &CliSession) -> Result<(), CliError> {
    let to = args.to();
    if let Some(millis) = args.to_time.filter(|_| !session.json()) {
        notice(&format!("--to-time is {}", format_millis(millis)));
    }
    let topics = args.topics.clone();
    let results = session
        .admin()
        .reset_offsets(&args.group, topics, to, args.dry_run)
        .await?;
    show(&results, &args, session)?;
    let refused = results.into_iter().find_map(|one| one.outcome.err());
    refused.map_or(Ok(()), |refusal| Err(refusal.into()))
}

fn show(
    results: &[ResetOffset],
    args: &ResetOffsetsArgs,
    session: &CliSession,
) -> Result<(), CliError> {
    if session.json() {
        let results = results.iter().map(|one| Reset {
            topic: one.partition.topic.as_str(),
            partition: one.partition.partition.get(),
            before: one.before.map(Offset::get),
            to_time: args.to_time.map(format_millis),
            offset: one.outcome.as_ref().ok().map(|offset| offset.get()),
            error: one
                .outcome
                .as_ref()
                .err()
                .map(|error| error.message.as_str()),
        });
        return write_json(&results.collect::<Vec<_>>());
    }
    if results.is_empty() {
        return write_line(&format!(
            "{} has committed nothing; name topics with --topic",
            args.group
        ));
    }
    let rows = results.iter().map(|one| {
        [
            one.partition.topic.to_string(),
            one.partition.partition.to_string(),
            or_dash(one.before),
            or_dash(one.outcome.as_ref().ok()),
        ]
    });
    write_table(
        [
            "TOPIC",
            "PARTITION",
            "BEFORE",
            if args.dry_run { "WOULD BE" } else { "NOW" },
        ],
        rows,
    )
}
