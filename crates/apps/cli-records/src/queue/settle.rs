//! `strand queue ack`, `release`, `reject` and `extend`.

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use strandline_client::{Admin, CallError, QueueOutcomes, WorkQueue};

use super::source::LineBatches;
use crate::failure::CliError;
use crate::output::{notice, quantity, write_json, write_line};
use crate::parsers::duration;
use crate::produce::text::TextArgs;
use crate::runtime::CommandFuture;
use crate::session::CliSession;

/// The text after the options of `strand queue ack`.
pub const ACK_HELP: &str = "\
Examples:
  strand queue ack mail LEASE
  strand queue receive mail --count 100 | strand queue ack mail

The exit code is 4 if a lease has ended, and 3 if its message is gone, as after an acknowledgement. The other leases are \
settled all the same.";

/// The text after the options of `strand queue reject`.
pub const REJECT_HELP: &str = "\
Examples:
  strand queue reject mail LEASE
  strand queue dead-letters mail        lists them";

const RELEASE_HELP: &str = "\
After its last attempt, a message becomes a dead letter.

Examples:
  strand queue release mail LEASE --delay 10min
  strand queue receive mail --count 5 | tee seen.txt | strand queue release mail --uncounted";

const EXTEND_HELP: &str = "\
Examples:
  strand queue extend mail LEASE --lease 5min        it ends in five minutes and keeps its id";

/// A queue and leases of its messages.
#[derive(Debug, Args)]
pub struct LeasesArgs {
    /// The queue
    queue: String,
    /// The leases [default: one per line of stdin, alone or as `receive` prints them]
    #[arg(value_name = "LEASE")]
    leases: Vec<String>,
}

/// Return messages to the queue for another attempt
#[derive(Debug, Args)]
#[command(after_help = RELEASE_HELP)]
pub struct ReleaseLeasesArgs {
    #[command(flatten)]
    leases: LeasesArgs,
    /// The wait before they are ready again [default: the queue's backoff]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    delay: Option<Duration>,
    /// Return them at once, without using up an attempt
    #[arg(long, conflicts_with = "delay")]
    uncounted: bool,
}

/// Set a new end for leases
#[derive(Debug, Args)]
#[command(after_help = EXTEND_HELP)]
pub struct ExtendLeasesArgs {
    #[command(flatten)]
    leases: LeasesArgs,
    /// They end this long from now: 100ms to 12h [default: the queue's lease]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    lease: Option<Duration>,
}

/// What to do with each lease.
#[derive(Clone, Copy, Debug)]
pub enum LeaseRequest {
    /// Removes the message.
    Acknowledge,
    /// Returns the message after this delay, or after the queue's backoff.
    Release(Option<Duration>),
    /// Returns the message at once, without using up an attempt.
    ReleaseUncounted,
    /// Makes the message a dead letter.
    Reject,
    /// Ends the lease this long from now, or after the queue's lease.
    Extend(Option<Duration>),
}

impl LeaseRequest {
    async fn send(self, queue: &WorkQueue, leases: &[String]) -> Result<QueueOutcomes, CallError> {
        match self {
            Self::Acknowledge => queue.acknowledge(leases).await,
            Self::Release(delay) => queue.release(leases, delay).await,
            Self::ReleaseUncounted => queue.release_uncounted(leases).await,
            Self::Reject => queue.reject(leases).await,
            Self::Extend(lease) => queue.extend(leases, lease).await,
        }
    }

    fn done(self, number: u64) -> String {
        let (noun, verb) = match self {
            Self::Acknowledge => ("message", "acknowledged"),
            Self::Release(_) | Self::ReleaseUncounted => ("message", "released"),
            Self::Reject => ("message", "rejected"),
            Self::Extend(_) => ("lease", "extended"),
        };
        format!("{} {verb}", quantity(number, noun))
    }
}

/// Runs `strand queue release`.
pub fn release<'a>(
    args: ReleaseLeasesArgs,
    admin: &'a Admin,
    session: &'a CliSession,
) -> CommandFuture<'a> {
    let request = match args.uncounted {
        true => LeaseRequest::ReleaseUncounted,
        false => LeaseRequest::Release(args.delay),
    };
    run(args.leases, request, admin, session)
}

/// Runs `strand queue extend`.
pub fn extend<'a>(
    args: ExtendLeasesArgs,
    admin: &'a Admin,
    session: &'a CliSession,
) -> CommandFuture<'a> {
    let request = LeaseRequest::Extend(args.lease);
    run(args.leases, request, admin, session)
}

/// Sends `request` for each lease.
pub fn run<'a>(
    args: LeasesArgs,
    request: LeaseRequest,
    admin: &'a Admin,
    session: &'a CliSession,
) -> CommandFuture<'a> {
    Box::pin(settle(args, request, admin, session))
}

/// Tries every lease. The first refusal fails the command, and later ones are warnings.
async fn settle(
    args: LeasesArgs,
    request: LeaseRequest,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let queue = admin.queue(&args.queue);
    let mut batches = LineBatches::open(args.leases, None, TextArgs::default())?;
    let (mut done, mut first_refusal) = (0, None);
    while let Some(lines) = batches.next().await? {
        let leases: Vec<_> = lines.iter().filter_map(|line| lease_in(line)).collect();
        if leases.is_empty() {
            continue;
        }
        for (lease, outcome) in leases.iter().zip(request.send(&queue, &leases).await?) {
            if session.json() {
                write_json(&match &outcome {
                    Ok(()) => json!({"lease": lease}),
                    Err(refusal) => {
                        json!({"lease": lease, "error": refusal.message, "reason": refusal.reason})
                    }
                })?;
            }
            match outcome {
                Ok(()) => done += 1,
                Err(refusal) if first_refusal.is_none() => first_refusal = Some(refusal),
                Err(refusal) if !session.json() => notice(&format!("warning: {refusal}")),
                Err(_) => {}
            }
        }
    }
    if !session.json() {
        write_line(&request.done(done))?;
    }
    first_refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
}

/// The field `lease` of a line of JSON, or else the first word. The broker judges it.
fn lease_in(line: &[u8]) -> Option<String> {
    let line = String::from_utf8_lossy(line);
    let json = serde_json::from_str::<Value>(&line).unwrap_or_default();
    let lease = json["lease"].as_str().or(json.as_str());
    lease.or(line.split_whitespace().next()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_found_in_every_form_that_receive_and_jq_print() {
        for line in [
            "1-2",
            " 1-2 ",
            "1-2\tbody 3-4",
            "\"1-2\"",
            r#"{"id":"0-0","lease":"1-2"}"#,
        ] {
            assert_eq!(lease_in(line.as_bytes()).as_deref(), Some("1-2"), "{line}");
        }
        assert_eq!(lease_in(b" "), None);
    }
}
