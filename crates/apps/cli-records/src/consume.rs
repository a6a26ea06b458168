//! `strand consume`: reads records.

mod decode;
pub(crate) mod format;
mod group;
mod pipe;
pub(crate) mod plan;
mod run;
pub(crate) mod sink;

use std::time::Duration;

use clap::{Args, ValueEnum};
use model::{Offset, Timestamp};
use readable::parse_millis;

use crate::failure::CliError;
use crate::output::{OutputFormat, notice};
use crate::parsers::{Separator, duration, separator};
use crate::runtime::CommandFuture;
use crate::session::CliSession;

use plan::{ConsumePlan, ConsumeSelection, ConsumeStart};
use run::RecordPrinter;

const AFTER_HELP: &str = "\
Without a start option, only new records are read. A key or value that is framed with a schema of the registry is \
printed as JSON, all other bytes unchanged. The records of a transaction are printed once it is committed.
With --group, members share the partitions and resume at the group's committed offsets; --from-beginning applies only \
if there are none. Printed records are committed; in a pipe, only after its reader has read them.

Examples:
  strand consume greetings --from-beginning --until-end
  strand consume orders --partition 3 --offset 1000 --max 10 --json
  strand consume orders --group billing --from-beginning
  strand consume app --from-timestamp 2026-01-31T08:00:00Z --format key-value

The command retries through leader changes and broker restarts, for up to --timeout.
In JSON, bytes that are not UTF-8 appear as base64 in key_base64 and value_base64.";

/// Read records
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct ConsumeArgs {
    /// The topic
    topic: String,
    /// Read as a member of this consumer group
    #[arg(long, short, value_name = "NAME", conflicts_with_all = ["partition", "offset", "from_timestamp"])]
    group: Option<String>,
    /// Only this partition [default: all]
    #[arg(long, short, value_name = "N")]
    partition: Option<u32>,
    /// The first offset to read in each partition
    #[arg(long, short, value_name = "N", group = "start")]
    offset: Option<u64>,
    /// Start at the first available record
    #[arg(long, group = "start")]
    from_beginning: bool,
    /// Start at the first record at or after this time: 2026-01-31T08:00:00Z, a date in local time, -1h, seconds or
    /// milliseconds since 1970
    #[arg(long, value_name = "T", group = "start", value_parser = parse_millis, allow_hyphen_values = true)]
    from_timestamp: Option<i64>,
    /// Stop after this many records
    #[arg(long, short = 'n', value_name = "N")]
    max: Option<u64>,
    /// Stop at the current end offsets. In a group, each member stops at the end of its own partitions, and a member
    /// without partitions waits for the others
    #[arg(long)]
    until_end: bool,
    /// How long to retry while a partition has no leader or brokers are unreachable
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    timeout: Duration,
    /// Read from replicas in this rack, where one is in sync [default: from the leaders]
    #[arg(long, value_name = "NAME")]
    rack: Option<String>,
    /// Wait for open transactions, and skip aborted ones [default]
    #[arg(long, conflicts_with = "read_uncommitted")]
    read_committed: bool,
    /// Also print the records of aborted and open transactions, after [aborted] or [pending]; in JSON with "transaction"
    #[arg(long)]
    read_uncommitted: bool,

    /// Print framed keys and values unchanged too
    #[arg(long)]
    raw: bool,
    /// Record format [default: value, or json with --json]
    #[arg(long, value_enum, ignore_case = true)]
    format: Option<RecordFormat>,
    /// The separator between key and value (supports \t, \0 and \xHH)
    #[arg(long, value_name = "S", default_value = r"\t", value_parser = separator)]
    key_separator: Separator,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum RecordFormat {
    /// The value and a line feed
    Value,
    /// The key, a separator, the value and a line feed
    KeyValue,
    /// One JSON object per line
    Json,
}

impl ConsumeArgs {
    /// Whether the command ends by itself.
    const fn ends(&self) -> bool {
        self.until_end || self.max.is_some()
    }
}

/// Runs `strand consume`.
pub fn run(args: ConsumeArgs, session: &CliSession) -> CommandFuture<'_> {
    Box::pin(consume(args, session))
}

async fn consume(args: ConsumeArgs, session: &CliSession) -> Result<(), CliError> {
    let mut client = session
        .client
        .in_rack(args.rack.as_deref().unwrap_or_default());
    if args.read_uncommitted {
        client = client.read_uncommitted();
    }
    let session = &CliSession {
        client,
        profile: session.profile.clone(),
        format: session.format,
    };
    let format = args.format.unwrap_or(match session.format {
        OutputFormat::Table => RecordFormat::Value,
        OutputFormat::Json => RecordFormat::Json,
    });
    if format != RecordFormat::KeyValue && args.key_separator.0 != b"\t" {
        notice("warning: --key-separator has no effect without --format key-value");
    }
    if let Some(name) = args.group.clone() {
        return group::run(args, &name, format, session).await;
    }
    let start = match (args.offset, args.from_timestamp) {
        (Some(offset), _) => ConsumeStart::At(Offset::new(offset)),
        (None, Some(millis)) => ConsumeStart::AtTime(Timestamp::from_millis(millis)),
        (None, None) if args.from_beginning => ConsumeStart::Beginning,
        (None, None) => ConsumeStart::End,
    };
    let wanted = ConsumeSelection {
        topic: &args.topic,
        partition: args.partition,
        start,
        until_end: args.until_end,
        retry_for: args.timeout,
    };
    let plan = ConsumePlan::make(session, wanted).await?;
    RecordPrinter::new(args, format, plan, session)
        .run(session)
        .await
}
