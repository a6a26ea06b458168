//! `strand group delete`.

use clap::Args;
use serde::Serialize;

use crate::confirm::require_confirmation;
use crate::failure::CliError;
use crate::output::{write_json, write_line};
use crate::session::CliSession;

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

#[derive(Serialize)]
struct DeletedGroupJson<'a> {
    group: &'a str,
}

pub(crate) async fn run(args: DeleteGroupArgs, session: &CliSession) -> Result<(), CliError> {
    let group = args.group.as_str();
    let question = format!("Delete the group {group} and its committed offsets?");
    require_confirmation(args.yes, &question, &format!("{group} was not deleted"))?;
    session.admin().delete_group(group).await?;
    match session.json() {
        true => write_json(&DeletedGroupJson { group }),
        false => write_line(&format!("{group} deleted")),
    }
}
