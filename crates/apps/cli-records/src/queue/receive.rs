//! `strand queue receive`.

use std::io::{self, IsTerminal};
use std::pin::pin;
use std::time::Duration;

use clap::{Args, value_parser};
use readable::millis_of;
use serde_json::json;
use strandline_client::{Admin, LeasedMessage, TakeOptions, WorkQueue};

use super::message::{QueueMessageJson, body, preview};
use crate::consume::sink::Sink;
use crate::failure::CliError;
use crate::output::{notice, table_text};
use crate::parsers::duration;
use crate::retry::retry_quietly;
use crate::runtime::CommandFuture;
use crate::session::CliSession;
use crate::signals::interrupted;

const AFTER_HELP: &str = "\
A message returns to the queue unless it is acknowledged before its lease ends.

A terminal shows a table. In a pipe, and with --follow, each line has the lease, a tab and the body, in which line breaks \
are written as \\n and \\r. With --ack, each body is printed unchanged, and acknowledged once the pipe's reader has read it. \
In JSON, bytes that are not UTF-8 appear as base64 in key_base64 and value_base64.

Examples:
  strand queue receive mail --wait 10s --lease 5min
  strand queue receive mail --count 100 | strand queue ack mail
  strand queue receive mail --follow --ack --json";

const MESSAGES_PER_TAKE_MAX: u64 = 1_000;

/// The length of one poll of `--follow`.
const FOLLOW_WAIT: Duration = Duration::from_secs(10);

/// Lease messages and print them
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct ReceiveMessagesArgs {
    /// The queue
    queue: String,
    /// At most this many messages [default: 1, or no limit with --follow]
    #[arg(long, short = 'n', visible_alias = "max", value_name = "N", value_parser = value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// How long to wait for the first message [default: 0]
    #[arg(long, value_name = "TIME", value_parser = duration, conflicts_with = "follow")]
    wait: Option<Duration>,
    /// How long to hold the messages: 100ms to 12h [default: the queue's lease]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    lease: Option<Duration>,
    /// Acknowledge the messages after printing them
    #[arg(long)]
    ack: bool,
    /// Keep waiting for more messages
    #[arg(long)]
    follow: bool,
    /// How long to retry if the queue becomes unavailable meanwhile
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    timeout: Duration,
}

#[derive(Clone, Copy, Debug)]
enum LeasedFormat {
    Table,
    Lines,
    Bodies,
    Json,
}

/// Runs `strand queue receive`.
pub fn run<'a>(
    args: ReceiveMessagesArgs,
    admin: &'a Admin,
    session: &'a CliSession,
) -> CommandFuture<'a> {
    Box::pin(receive(args, admin, session))
}

async fn receive(
    args: ReceiveMessagesArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let format = if session.json() {
        LeasedFormat::Json
    } else if args.ack {
        LeasedFormat::Bodies
    } else if io::stdout().is_terminal() && !args.follow {
        LeasedFormat::Table
    } else {
        LeasedFormat::Lines
    };
    if args.follow {
        session.discover_brokers().await;
    }
    let sink = Sink::open(!args.follow || args.count.is_some());
    let outcome = copy(&args, &admin.queue(&args.queue), format, &sink).await;
    // After a signal, a reader that has stalled must not delay the exit.
    if matches!(outcome, Ok(None)) {
        return Ok(());
    }
    let closed = sink.close().await;
    if outcome? == Some(0) && !session.json() {
        notice(&format!("no message is ready in {}", args.queue));
    }
    closed
}

/// Returns the number of messages taken, or `None` after a signal.
async fn copy(
    args: &ReceiveMessagesArgs,
    queue: &WorkQueue,
    format: LeasedFormat,
    sink: &Sink,
) -> Result<Option<u64>, CliError> {
    let wanted = args.count.unwrap_or(if args.follow { u64::MAX } else { 1 });
    let mut stop = pin!(interrupted());
    // The first request is not retried, so that a wrong address fails at once.
    let (mut taken, mut wait, mut retry_for) = (0, args.wait.unwrap_or_default(), Duration::ZERO);
    while taken < wanted {
        let options = TakeOptions {
            count: (wanted - taken).min(MESSAGES_PER_TAKE_MAX) as u32,
            lease: args.lease,
            wait,
            ..TakeOptions::default()
        };
        let messages = tokio::select! {
            biased;
            () = &mut stop => return Ok(None),
            messages = retry_quietly(retry_for, || queue.take(options)) => messages?,
        };
        wait = if args.follow {
            FOLLOW_WAIT
        } else {
            Duration::ZERO
        };
        retry_for = args.timeout;
        match (messages.is_empty(), args.follow) {
            (true, true) => continue,
            (true, false) => break,
            (false, _) => taken += messages.len() as u64,
        }
        let (piece, last) = render(&messages, format);
        let writing = async {
            match args.ack {
                true => sink.write_through(piece, last).await,
                false => sink.write(piece).await,
            }
        };
        let written = tokio::select! {
            biased;
            written = writing => Some(written),
            () = &mut stop => None,
        };
        let leases: Vec<_> = messages.into_iter().map(|leased| leased.lease).collect();
        if written != Some(true) {
            queue.release_uncounted(&leases).await?;
            return Ok(written.map(|_| taken));
        }
        if args.ack {
            acknowledge(queue, &leases).await?;
        }
    }
    Ok(Some(taken))
}

async fn acknowledge(queue: &WorkQueue, leases: &[String]) -> Result<(), CliError> {
    let outcome = match queue.acknowledge(leases).await {
        Ok(outcomes) => outcomes
            .into_iter()
            .try_for_each(|one| one.map_err(CliError::from)),
        Err(error) => Err(error.into()),
    };
    outcome.map_err(|error| error.followed_by("printed messages may be delivered again"))
}

/// Returns the output, and where its last message starts.
fn render(messages: &[LeasedMessage], format: LeasedFormat) -> (Vec<u8>, usize) {
    let put: &dyn Fn(&mut Vec<u8>, &LeasedMessage) = match format {
        LeasedFormat::Table => {
            let headings = ["LEASE", "ENDS IN", "ID", "ATTEMPT", "MESSAGE"];
            let table = table_text(headings, messages.iter().map(row));
            return (format!("{table}\n").into_bytes(), 0);
        }
        LeasedFormat::Lines => &put_line,
        LeasedFormat::Bodies => &|out: &mut Vec<u8>, leased: &LeasedMessage| {
            out.extend_from_slice(body(&leased.message))
        },
        LeasedFormat::Json => &put_json,
    };
    let (mut out, mut last) = (Vec::new(), 0);
    for leased in messages {
        last = out.len();
        put(&mut out, leased);
        out.push(b'\n');
    }
    (out, last)
}

fn row(leased: &LeasedMessage) -> [String; 5] {
    [
        leased.lease.clone(),
        format!("{:.1}s", leased.lease_left.as_secs_f64()),
        leased.message.id.clone(),
        leased.attempt.to_string(),
        preview(&leased.message),
    ]
}

/// One line for each message, so that a body cannot pose as a lease.
fn put_line(out: &mut Vec<u8>, leased: &LeasedMessage) {
    out.extend_from_slice(leased.lease.as_bytes());
    out.push(b'\t');
    for byte in body(&leased.message) {
        match byte {
            b'\n' => out.extend_from_slice(br"\n"),
            b'\r' => out.extend_from_slice(br"\r"),
            _ => out.push(*byte),
        }
    }
}

fn put_json(out: &mut Vec<u8>, leased: &LeasedMessage) {
    let state = json!({
        "lease": leased.lease,
        "lease_left_ms": millis_of(leased.lease_left),
        "attempt": leased.attempt,
        "redelivered": leased.is_redelivered,
    });
    // Writing text and numbers to memory cannot fail.
    let json = serde_json::to_string(&QueueMessageJson::of(&leased.message, state));
    out.extend_from_slice(readable::visible_json(&json.unwrap_or_default()).as_bytes());
}
