//! `strand queue delete` and `purge`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::quantity;
use cli_records::session::CliSession;
use serde_json::json;
use strandline_client::Admin;

use crate::commands::deletion::{DeletedKind, name_dependents};
use crate::confirm::require_confirmation;

const DELETE_HELP: &str = "\
A window's topic stays.

Examples:
  strand queue delete mail           asks first, on a terminal
  strand queue delete mail --if-empty --if-unused --yes";

const PURGE_HELP: &str = "\
Held messages and dead letters stay.

Examples:
  strand queue purge mail           asks first, on a terminal
  strand queue purge mail --yes";

/// Delete a queue with its messages and bindings
#[derive(Debug, Args)]
#[command(after_help = DELETE_HELP)]
pub(super) struct DeleteQueueArgs {
    /// The queue
    name: String,
    /// Only if it has no consumer
    #[arg(long)]
    if_unused: bool,
    /// Only if it has no message: ready, delayed, held or dead
    #[arg(long)]
    if_empty: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

/// Drop a queue's ready and delayed messages
#[derive(Debug, Args)]
#[command(after_help = PURGE_HELP)]
pub(super) struct PurgeQueueArgs {
    /// The queue
    name: String,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn delete(
    args: DeleteQueueArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let name = &args.name;
    name_dependents(admin, DeletedKind::Queue, name, args.yes).await;
    let question = format!("Delete the queue {name} with all its messages?");
    require_confirmation(args.yes, &question, &format!("{name} was not deleted"))?;
    let messages = admin
        .delete_queue(name, args.if_unused, args.if_empty)
        .await?;
    let line = format!("{name} deleted with {}", quantity(messages, "message"));
    session.write(&json!({"name": name, "messages": messages}), &line)
}

pub(super) async fn purge(
    args: PurgeQueueArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let name = &args.name;
    let question = format!("Drop the ready and delayed messages of the queue {name}?");
    require_confirmation(args.yes, &question, &format!("{name} was not purged"))?;
    let messages = admin.purge_queue(name).await?;
    let line = format!("{} dropped from {name}", quantity(messages, "message"));
    session.write(&json!({"name": name, "messages": messages}), &line)
}
