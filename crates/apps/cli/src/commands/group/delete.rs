//! `strand group delete`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::session::CliSession;
use serde_json::json;

use crate::confirm::require_confirmation;

const AFTER_HELP: &str = "\
Examples:
  strand group delete billing           asks first, on a terminal
  strand group delete billing --yes";

/// Delete a group without members, and its committed offsets
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DeleteGroupArgs {
    /// The group
    group: String,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(crate) async fn run(args: DeleteGroupArgs, session: &CliSession) -> Result<(), CliError> {
    let group = args.group.as_str();
    let question = format!("Delete the group {group} and its committed offsets?");
    require_confirmation(args.yes, &question, &format!("{group} was not deleted"))?;
    session.admin().delete_group(group).await?;
    session.write(&json!({"group": group}), &format!("{group} deleted"))
}
