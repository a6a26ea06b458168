//! `strand cluster replicate`.

use std::collections::BTreeSet;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::write_line;
use cli_records::session::CliSession;
use readable::counted;
use serde_json::json;
use strandline_client::Move;
use tokio::time::Instant;

use super::moves::{show_decided, write_moves};
use super::settled::wait_for_moves;
use crate::waiting::WaitArgs;

const AFTER_HELP: &str = "\
Examples:
  strand cluster replicate --dry-run       show which partitions would be copied, and their sizes
  strand cluster replicate --wait          after a cluster has grown to three brokers
  strand cluster replicate orders audit

Queues, streams, schemas and the error topics of transforms get three replicas by themselves.";

/// Give topics with one or two replicas three, so that they survive the loss of a disk
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ReplicateArgs {
    /// The topics [default: all]
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Only show what would be copied
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: ReplicateArgs, session: &CliSession) -> Result<(), CliError> {
    let began = Instant::now();
    session.discover_brokers().await;
    let admin = session.admin();
    let asking = admin.replicate(args.topics.clone(), args.dry_run);
    let moves = args.waiting.answered(asking).await?;
    if args.waiting.wait {
        // The brokers, or an earlier attempt, may have started some of the moves.
        let rest = args.waiting.after(began.elapsed());
        let mut awaited = rest.answered(admin.list_moves(None)).await?;
        awaited.retain(|one| {
            let is_named = args.topics.is_empty() || args.topics.contains(&one.topic);
            is_named && one.to.len() > one.from.len() && !one.from.is_empty()
        });
        let key = |one: &Move| (one.topic.clone(), one.partition);
        let started: BTreeSet<_> = moves.iter().map(key).collect();
        awaited.retain(|one| !started.contains(&key(one)));
        awaited.extend(moves);
        let rest = args.waiting.after(began.elapsed());
        wait_for_moves(&rest, session, &awaited).await?;
        let partitions = awaited.len();
        let line = format!(
            "gave {} three replicas",
            counted(partitions as i64, "partition")
        );
        return session.write(&json!({"partitions": partitions}), &line);
    }
    if args.dry_run && !moves.is_empty() && !session.json() {
        write_moves(&moves)?;
        return write_line("\ndry run: nothing was copied");
    }
    show_decided(&moves, session)
}
