//! `strand topic list`.

use clap::Args;

use super::show;
use crate::failure::CliError;
use crate::session::CliSession;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand topic list
  strand topic list --prefix orders. --json";

/// List the topics
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ListTopicsArgs {
    /// Only topics whose names start with this prefix
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: String,
}

pub(crate) async fn run(args: ListTopicsArgs, session: &CliSession) -> Result<(), CliError> {
    let topics = answered(session.admin().list_topics(&args.prefix)).await?;
    show::topics(&topics, session)
}
