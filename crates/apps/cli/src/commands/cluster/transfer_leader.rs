//! `strand cluster transfer-leader`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line};
use cli_records::session::CliSession;
use serde::Serialize;
use strandline_client::CallError;

use crate::arguments::broker;
use crate::waiting::{WaitArgs, WaitProgress, answered, until_done};

const AFTER_HELP: &str = "\
Examples:
  strand cluster transfer-leader orders 0          to the preferred replica
  strand cluster transfer-leader orders 0 --to 2
  strand cluster transfer-leader orders 0 --to 2 --wait --timeout 60s
                                                   as soon as broker 2 is in sync";

/// Unlike a move, a transfer is not continued by the cluster.
const TIMEOUT_HELP: &str =
    "How long to retry; the transfer is abandoned after that [default: no limit]";

/// Transfer a partition's leadership to another of its replicas
///
/// Exit code 0 means that the new leader is in place. Leadership returns to the preferred replica after half a minute;
/// to change the preferred replica, list it first in `strand topic reassign`. If the transfer is not possible now, the
/// command fails; with --wait it retries.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
#[command(mut_arg("timeout", |timeout| timeout.help(TIMEOUT_HELP)))]
pub(crate) struct TransferLeaderArgs {
    /// The topic
    topic: String,
    /// The partition
    partition: i32,
    /// The new leader [default: the most preferred eligible replica]
    #[arg(long, value_name = "ID", value_parser = broker)]
    to: Option<i32>,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: TransferLeaderArgs, session: &CliSession) -> Result<(), CliError> {
    let (topic, partition) = (&args.topic, args.partition);
    session.discover_brokers().await;
    let transfer = || {
        let admin = session.admin();
        async move { admin.transfer_leadership(topic, partition, args.to).await }
    };
    let mut leader = None;
    if args.waiting.wait {
        let ask = async || {
            leader = Some(transfer().await.map_err(|error| failure(error, args.to))?);
            Ok(WaitProgress {
                done: 1,
                total: 1,
                note: String::new(),
                is_over: true,
            })
        };
        until_done(&args.waiting, session, "leaderships moved", ask).await?;
    } else {
        leader = Some(answered(transfer()).await?);
    }
    let Some(leader) = leader else {
        return Ok(());
    };
    if session.json() {
        return write_json(&Transferred {
            topic,
            partition,
            leader: leader.get(),
        });
    }
    write_line(&format!("{topic}-{partition} is led by broker {leader}"))
}

/// Converts the error. Without a target, an unknown outcome is not retried, because that could transfer the leadership
/// twice.
fn failure(error: CallError, to: Option<i32>) -> CliError {
    let may_be_done = match &error {
        CallError::Disconnected { .. } | CallError::TimedOut { .. } => true,
        CallError::Refused(refusal) => refusal.outcome_is_unknown(),
        CallError::Unreachable { .. } | CallError::Malformed { .. } => false,
    };
    if may_be_done && to.is_none() {
        let message = format!("{error}; `strand topic describe` shows the current leader");
        return CliError::failed("OUTCOME_UNKNOWN", message);
    }
    error.into()
}

#[derive(Serialize)]
struct Transferred<'a> {
    topic: &'a str,
    partition: i32,
    leader: u32,
}
