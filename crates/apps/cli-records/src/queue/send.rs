//! `strand queue send`.

use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use serde_json::json;
use strandline_client::{Admin, OutgoingMessage, RecordHeader};

use super::source::{BodiesArgs, StoredCount};
use crate::failure::{CliError, ExitKind};
use crate::output::quantity;
use crate::parsers::{KeyValueArg, assignment, duration};
use crate::runtime::CommandFuture;
use crate::session::CliSession;

const AFTER_HELP: &str = "\
Each argument is a message. Without any, each line of the input is one, without its \\n or \\r\\n.

Examples:
  strand queue send mail hello
  strand queue send mail --file addresses.txt --header source=shop
  strand queue send jobs urgent --priority 9 --ttl 1h
  strand queue send reminders 'call back' --delay 15min

Fails unless a quorum has stored every message, and then names the first one that was not confirmed.";

/// Add messages to a queue
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct SendMessagesArgs {
    /// The queue
    queue: String,
    #[command(flatten)]
    bodies: BodiesArgs,
    /// The key of every message; in a window's topic it selects the partition
    #[arg(long, short)]
    key: Option<String>,
    /// A header for every message; may be repeated
    #[arg(long = "header", short = 'H', value_name = "K=V", value_parser = assignment)]
    headers: Vec<KeyValueArg>,
    /// Higher priorities are delivered first, up to the queue's --max-priority
    #[arg(long, value_name = "N", default_value_t = 0)]
    priority: u8,
    /// The wait before a message is ready
    #[arg(long, value_name = "TIME", value_parser = duration)]
    delay: Option<Duration>,
    /// How long a message may be ready before it dies [default: the queue's limit]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    ttl: Option<Duration>,
}

/// Runs `strand queue send`.
pub fn run<'a>(
    args: SendMessagesArgs,
    admin: &'a Admin,
    session: &'a CliSession,
) -> CommandFuture<'a> {
    Box::pin(send(args, admin, session))
}

async fn send(args: SendMessagesArgs, admin: &Admin, session: &CliSession) -> Result<(), CliError> {
    if args.priority > 0 {
        require_priorities(admin, &args.queue).await?;
    }
    let header = |header: KeyValueArg| RecordHeader {
        key: header.key.into(),
        value: Some(header.value.into()),
    };
    let template = OutgoingMessage {
        key: args.key.map(Bytes::from),
        value: None,
        headers: args.headers.into_iter().map(header).collect(),
        priority: args.priority,
        delay: args.delay.unwrap_or_default(),
        ttl: args.ttl,
    };
    let message = |body: Bytes| OutgoingMessage {
        value: Some(body),
        ..template.clone()
    };
    let queue = admin.queue(&args.queue);
    let (mut batches, mut count) = (args.bodies.open()?, StoredCount::default());
    loop {
        let bodies = match batches.next().await {
            Ok(Some(bodies)) => bodies,
            Ok(None) => break,
            Err(error) => return count.failed(error),
        };
        match queue.send(bodies.into_iter().map(&message).collect()).await {
            Ok(outcomes) => outcomes
                .into_iter()
                .for_each(|outcome| count.note(outcome.map_err(CliError::from))),
            Err(error) => return count.failed(error.into()),
        }
        count.check()?;
    }
    let line = format!(
        "{} sent to {}",
        quantity(count.stored, "message"),
        args.queue
    );
    session.write(&json!({"queue": args.queue, "sent": count.stored}), &line)
}

/// As in AMQP, the broker lets a queue without priorities ignore them.
async fn require_priorities(admin: &Admin, queue: &str) -> Result<(), CliError> {
    if admin.describe_queue(queue).await?.options.priority_max != Some(0) {
        return Ok(());
    }
    let message = format!(
        "{queue} has no priorities; omit --priority, or create a queue with --max-priority"
    );
    Err(CliError::new(
        ExitKind::Refused,
        "UNSUPPORTED_BY_QUEUE",
        message,
    ))
}
