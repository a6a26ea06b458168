//! `strand queue dead-letters` and `redrive`.

use clap::{ArgGroup, Args, value_parser};
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, quantity, write_line, write_table};
use cli_records::queue::message::{preview, write_message_json};
use cli_records::session::CliSession;
use readable::format_millis;
use serde_json::json;
use strandline_client::{Admin, DeadMessage, WorkQueue};

use crate::confirm::require_confirmation;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
The reasons are rejected, delivery_limit (no attempt was left), expired and maxlen (the queue was full).

Examples:
  strand queue dead-letters mail
  strand queue dead-letters mail --json
  strand queue dead-letters mail --delete 0-17 0-18
  strand queue dead-letters mail --delete --all        asks first, on a terminal";

const REDRIVE_HELP: &str = "\
The messages start again at attempt 1, without a time to live. Those that would exceed the queue's length limit stay \
dead, and the command then fails with QUEUE_FULL.

Examples:
  strand queue redrive mail 0-17 0-18
  strand queue redrive mail --all";

const PAGE_MESSAGES_MAX: u64 = 1_000;

/// A table is held in memory, so it has a limit by default.
const TABLE_ROWS_DEFAULT: u64 = 1_000;

/// List or delete a queue's dead letters
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP, group(ArgGroup::new("which").args(["ids", "all"]).requires("delete")))]
pub(super) struct DeadLettersArgs {
    /// The queue
    queue: String,
    /// The messages to delete
    #[arg(value_name = "ID")]
    ids: Vec<String>,
    /// List at most this many [default: 1000, or all in JSON]
    #[arg(long, short = 'n', value_name = "N", value_parser = value_parser!(u64).range(1..), conflicts_with = "delete")]
    max: Option<u64>,
    /// Delete the dead letters with these ids, or --all
    #[arg(long, requires = "which")]
    delete: bool,
    /// Delete every dead letter
    #[arg(long)]
    all: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

/// Make dead letters ready again
#[derive(Debug, Args)]
#[command(after_help = REDRIVE_HELP)]
pub(super) struct RedriveArgs {
    /// The queue
    queue: String,
    /// The messages, as `dead-letters` lists them
    #[arg(value_name = "ID", required_unless_present = "all")]
    ids: Vec<String>,
    /// Every dead letter
    #[arg(long, conflicts_with = "ids")]
    all: bool,
}

pub(super) async fn run(
    args: DeadLettersArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let queue = admin.queue(&args.queue);
    if !args.delete {
        return list(&queue, args.max, session).await;
    }
    let which = match args.all {
        true => "all dead letters".to_owned(),
        false => quantity(args.ids.len() as u64, "dead letter"),
    };
    let question = format!("Delete {which} of the queue {}?", args.queue);
    require_confirmation(args.yes, &question, "no dead letter was deleted")?;
    let deleted = queue
        .delete_dead_letters((!args.all).then_some(args.ids.as_slice()))
        .await?;
    report(&args.queue, &args.ids, deleted, "deleted", session)
}

pub(super) async fn redrive(
    args: RedriveArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let queue = admin.queue(&args.queue);
    let redriven = queue
        .redrive((!args.all).then_some(args.ids.as_slice()))
        .await?;
    report(&args.queue, &args.ids, redriven, "redriven", session)
}

fn report(
    queue: &str,
    ids: &[String],
    found: u64,
    done: &str,
    session: &CliSession,
) -> Result<(), CliError> {
    let missing = (ids.len() as u64).saturating_sub(found);
    if missing > 0 && found == 0 {
        let message =
            format!("{queue} has no such dead letter; `strand queue dead-letters` lists the ids");
        return Err(CliError::new(
            ExitKind::NotFound,
            "UNKNOWN_DEAD_LETTER",
            message,
        ));
    }
    let line = match missing {
        0 => format!("{} {done}", quantity(found, "dead letter")),
        _ => format!(
            "{} {done}, {missing} did not exist",
            quantity(found, "dead letter")
        ),
    };
    session.write(&json!({"queue": queue, "messages": found}), &line)
}

async fn list(queue: &WorkQueue, max: Option<u64>, session: &CliSession) -> Result<(), CliError> {
    let mut left = max.unwrap_or(if session.json() {
        u64::MAX
    } else {
        TABLE_ROWS_DEFAULT
    });
    let (mut rows, mut token) = (Vec::new(), None::<String>);
    // One more than is wanted shows whether the list is complete.
    'pages: loop {
        let count = left.saturating_add(1).min(PAGE_MESSAGES_MAX) as u32;
        let page = answered(queue.dead_letters(token.as_deref(), count)).await?;
        for dead in &page.messages {
            if left == 0 {
                notice("there are more dead letters than are listed; raise --max to see them");
                break 'pages;
            }
            left -= 1;
            match session.json() {
                true => write_dead_json(dead)?,
                false => rows.push(row(dead)),
            }
        }
        token = page.next;
        if token.is_none() {
            break;
        }
    }
    match (session.json(), rows.is_empty()) {
        (true, _) => Ok(()),
        (false, true) => write_line("no dead letters"),
        (false, false) => write_table(["ID", "REASON", "ATTEMPTS", "DIED", "MESSAGE"], rows),
    }
}

fn write_dead_json(dead: &DeadMessage) -> Result<(), CliError> {
    let state = json!({"reason": dead.reason, "attempts": dead.attempts, "died_at": dead.died_at.as_millis()});
    write_message_json(&dead.message, state)
}

fn row(dead: &DeadMessage) -> [String; 5] {
    [
        dead.message.id.clone(),
        dead.reason.clone(),
        dead.attempts.to_string(),
        format_millis(dead.died_at.as_millis()),
        preview(&dead.message),
    ]
}
