//! `strand topic delete-records`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::session::CliSession;

use super::show;

const AFTER_HELP: &str = "\
Examples:
  strand topic delete-records orders --partition 0 --before 1000
  strand topic delete-records orders --all        everything, in every partition";

/// Delete records from the front of partitions
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DeleteRecordsArgs {
    /// The topic
    name: String,
    /// Only this partition [default: all]
    #[arg(long, value_name = "N")]
    partition: Option<i32>,
    /// Delete the records below this offset
    #[arg(
        long,
        value_name = "OFFSET",
        required_unless_present = "all",
        visible_alias = "before-offset"
    )]
    before: Option<i64>,
    /// Delete all records, up to the high watermark
    #[arg(long, conflicts_with = "before")]
    all: bool,
}

pub(crate) async fn run(args: DeleteRecordsArgs, session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    let partitions = super::partitions(&args.name, args.partition, session).await?;
    let requests = partitions
        .into_iter()
        .map(|partition| (partition, args.before));
    let starts = admin.delete_records(&args.name, requests).await?;
    show::log_starts(starts, session)
}
