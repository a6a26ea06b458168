//! `strand cluster rebalance`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line, write_table};
use cli_records::session::CliSession;
use model::BrokerId;
use serde::Serialize;
use strandline_client::{Admin, CallError, LeaderMove, Rebalance};
use tokio::time::Instant;

use super::moves::{MoveJson, write_moves};
use super::settled::{wait_for_leaders, wait_for_moves};
use crate::waiting::WaitArgs;

const AFTER_HELP: &str = "\
Examples:
  strand cluster rebalance --dry-run       show what would be moved
  strand cluster rebalance --wait          after a broker was added";

/// Spread replicas and leaderships evenly over the brokers
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RebalanceArgs {
    /// Only show what would be moved
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: RebalanceArgs, session: &CliSession) -> Result<(), CliError> {
    session.discover_brokers().await;
    let began = Instant::now();
    let asking = plan(session.admin(), args.dry_run);
    let plan = args.waiting.answered(asking).await?;
    if args.waiting.wait {
        let rest = args.waiting.after(began.elapsed());
        wait_for_moves(&rest, session, &plan.moves).await?;
        let rest = args.waiting.after(began.elapsed());
        wait_for_leaders(&rest, session, &plan.leader_moves).await?;
    }
    if session.json() {
        return write_json(&RebalanceJson::of(&plan));
    }
    if plan.moves.is_empty() && plan.leader_moves.is_empty() {
        return write_line(&match plan.unevenness.as_str() {
            "" => "nothing to move: replicas and leaderships are spread evenly".to_owned(),
            reason => format!("nothing to move now: {reason}"),
        });
    }
    if !plan.moves.is_empty() {
        write_moves(&plan.moves)?;
    }
    if !plan.moves.is_empty() && !plan.leader_moves.is_empty() {
        write_line("")?;
    }
    if !plan.leader_moves.is_empty() {
        write_leader_moves(&plan.leader_moves)?;
    }
    Ok(())
}

async fn plan(admin: Admin, dry_run: bool) -> Result<Rebalance, CallError> {
    match admin.rebalance(dry_run).await {
        // The first call may have succeeded. A retry does not repeat its moves, so list them too.
        Err(CallError::Disconnected { .. } | CallError::TimedOut { .. }) => {
            let mut plan = admin.rebalance(dry_run).await?;
            plan.moves.extend(admin.list_moves(None).await?);
            Ok(plan)
        }
        answer => answer,
    }
}

pub(super) fn write_leader_moves(moves: &[LeaderMove]) -> Result<(), CliError> {
    let rows = moves.iter().map(|leader| {
        [
            leader.topic.clone(),
            leader.partition.to_string(),
            leader
                .from
                .map_or_else(|| "none".to_owned(), |from| from.to_string()),
            leader.to.to_string(),
        ]
    });
    write_table(["TOPIC", "PARTITION", "LEADER", "NEW LEADER"], rows)
}

#[derive(Serialize)]
struct RebalanceJson<'a> {
    moves: Vec<MoveJson<'a>>,
    leader_moves: Vec<LeaderMoveJson<'a>>,
    #[serde(skip_serializing_if = "str::is_empty")]
    unevenness: &'a str,
}

#[derive(Serialize)]
pub(super) struct LeaderMoveJson<'a> {
    topic: &'a str,
    partition: u32,
    from: Option<u32>,
    to: u32,
}

impl<'a> LeaderMoveJson<'a> {
    pub(super) fn of(leader: &'a LeaderMove) -> Self {
        Self {
            topic: &leader.topic,
            partition: leader.partition.get(),
            from: leader.from.map(BrokerId::get),
            to: leader.to.get(),
        }
    }
}

impl<'a> RebalanceJson<'a> {
    fn of(plan: &'a Rebalance) -> Self {
        let leader_moves = plan.leader_moves.iter().map(LeaderMoveJson::of);
        Self {
            moves: plan.moves.iter().map(MoveJson::of).collect(),
            leader_moves: leader_moves.collect(),
            unevenness: &plan.unevenness,
        }
    }
}
