//! `strand queue peek`.

use clap::{Args, value_parser};
use cli_records::failure::CliError;
use cli_records::output::{notice, or_dash, write_line, write_table};
use cli_records::queue::message::{preview, write_message_json};
use cli_records::session::CliSession;
use readable::format_millis;
use serde_json::json;
use strandline_client::{Admin, PeekState, Timestamp};

use crate::arguments::one_of;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
It takes no lease, counts no attempt and marks nothing as redelivered. Ready messages come in delivery order, for a window \
partition by partition. UNTIL is the end of a delay or a lease.

Examples:
  strand queue peek mail
  strand queue peek mail --state delayed -n 500 --json       whole messages";

const STATES: &[(&str, PeekState)] = &[
    ("ready", PeekState::Ready),
    ("delayed", PeekState::Delayed),
    ("held", PeekState::Held),
];

const PAGE_MESSAGES_MAX: u32 = 1_000;

/// Show waiting messages without changing anything
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct PeekMessagesArgs {
    /// The queue
    queue: String,
    /// Which messages
    #[arg(long, default_value = "ready", value_parser = one_of(STATES))]
    state: PeekState,
    /// Show at most this many
    #[arg(long, short = 'n', value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..))]
    max: u32,
}

pub(super) async fn run(
    args: PeekMessagesArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let queue = admin.queue(&args.queue);
    let (mut left, mut rows, mut token) = (args.max, Vec::new(), Some(String::new()));
    while left > 0 && token.is_some() {
        let page =
            answered(queue.peek(args.state, token.as_deref(), left.min(PAGE_MESSAGES_MAX))).await?;
        left = left.saturating_sub((page.messages.len() + page.unreadable.len()) as u32);
        for id in page.unreadable {
            notice(&format!(
                "warning: message {id} is malformed, or too large for a response"
            ));
        }
        for one in page.messages {
            let until = one.until.map(Timestamp::as_millis);
            if session.json() {
                let state =
                    json!({"priority": one.priority, "attempts": one.attempts, "until": until});
                write_message_json(&one.message, state)?;
                continue;
            }
            rows.push([
                one.message.id.clone(),
                format_millis(one.message.timestamp.as_millis()),
                one.priority.to_string(),
                one.attempts.to_string(),
                or_dash(until.map(format_millis)),
                preview(&one.message),
            ]);
        }
        token = page.next;
    }
    if token.is_some() {
        notice("more messages may follow; raise --max to see them");
    }
    match (session.json(), left == args.max) {
        (true, _) => Ok(()),
        (false, true) => write_line("no such messages"),
        (false, false) => write_table(
            ["ID", "SENT", "PRIORITY", "ATTEMPTS", "UNTIL", "MESSAGE"],
            rows,
        ),
    }
}
