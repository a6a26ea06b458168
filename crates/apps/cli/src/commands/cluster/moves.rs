//! `strand cluster moves`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{broker_list, write_json_lines, write_line, write_table};
use cli_records::session::CliSession;
use model::BrokerId;
use serde::Serialize;
use strandline_client::Move;
use tokio::time::Instant;

use super::brokers::require_broker;
use super::settled::wait_for_moves;
use crate::stats::known_number;
use crate::waiting::WaitArgs;

const AFTER_HELP: &str = "\
Examples:
  strand cluster moves
  strand cluster moves --of 3 --wait       wait for all moves from and to broker 3";

/// Show the replica moves in progress
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct MovesArgs {
    /// Only moves from or to this broker
    #[arg(long, value_name = "ID")]
    of: Option<u32>,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: MovesArgs, session: &CliSession) -> Result<(), CliError> {
    let of = args.of.map(BrokerId::new);
    let began = Instant::now();
    session.discover_brokers().await;
    let moves = args
        .waiting
        .answered(session.admin().list_moves(of))
        .await?;
    if let Some(broker) = args.of.filter(|_| moves.is_empty()) {
        require_broker(session, broker).await?;
    }
    if args.waiting.wait && !moves.is_empty() {
        let rest = args.waiting.after(began.elapsed());
        return wait_for_moves(&rest, session, &moves).await;
    }
    if session.json() {
        return write_json_lines(moves.iter().map(MoveJson::of));
    }
    match moves.as_slice() {
        [] => write_line("nothing moves"),
        moves => write_moves(moves),
    }
}

/// Prints committed moves without waiting for them.
pub(crate) fn show_decided(moves: &[Move], session: &CliSession) -> Result<(), CliError> {
    if session.json() {
        return write_json_lines(moves.iter().map(MoveJson::of));
    }
    if moves.is_empty() {
        return write_line("nothing to move");
    }
    write_moves(moves)?;
    write_line("")?;
    write_line("the moves continue in the background; `strand cluster moves` shows their progress")
}

pub(crate) fn write_moves(moves: &[Move]) -> Result<(), CliError> {
    let headings = [
        "TOPIC",
        "PARTITION",
        "FROM",
        "TO",
        "STATE",
        "BEHIND",
        "BYTES",
        "",
    ];

    let rows = moves.iter().map(|one| {
        [
            one.topic.clone(),
            one.partition.to_string(),
            broker_list(&one.from),
            broker_list(&one.to),
            one.state.as_str().to_owned(),
            known_number(one.lag),
            known_number(one.bytes),
            one.problem.clone(),
        ]
    });
    write_table(headings, rows)
}

/// A move as JSON. The names are part of the command line's contract.
#[derive(Serialize)]
pub(super) struct MoveJson<'a> {
    topic: &'a str,
    partition: u32,
    from: Vec<u32>,
    to: Vec<u32>,
    state: &'static str,
    lag: Option<u64>,
    bytes: Option<u64>,
    #[serde(skip_serializing_if = "str::is_empty")]
    problem: &'a str,
}

impl<'a> MoveJson<'a> {
    pub(super) fn of(one: &'a Move) -> Self {
        let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.get()).collect();
        Self {
            topic: &one.topic,
            partition: one.partition.get(),
            from: ids(&one.from),
            to: ids(&one.to),
            state: one.state.as_str(),
            lag: one.lag,
            bytes: one.bytes,
            problem: &one.problem,
        }
    }
}
