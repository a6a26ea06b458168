//! `strand topic delete`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line};
use cli_records::session::CliSession;
use serde::Serialize;

use crate::commands::deletion::{DeletedKind, name_dependents};
use crate::confirm::require_confirmation;

const AFTER_HELP: &str = "\
Examples:
  strand topic delete orders           asks first, on a terminal
  strand topic delete orders --yes";

/// Delete a topic with all its records
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DeleteTopicArgs {
    /// The topic
    name: String,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(crate) async fn run(args: DeleteTopicArgs, session: &CliSession) -> Result<(), CliError> {
    name_dependents(&session.admin(), DeletedKind::Topic, &args.name, args.yes).await;
    let question = format!("Delete the topic {} with all its records?", args.name);
    require_confirmation(
        args.yes,
        &question,
        &format!("{} was not deleted", args.name),
    )?;
    let id = session.admin().delete_topic(&args.name).await?;
    if session.json() {
        return write_json(&DeletedTopicJson {
            name: &args.name,
            id: &id,
        });
    }
    write_line(&format!("{} deleted", args.name))
}

#[derive(Serialize)]
struct DeletedTopicJson<'a> {
    name: &'a str,
    id: &'a str,
}
