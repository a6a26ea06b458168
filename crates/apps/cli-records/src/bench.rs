//! `strand bench`: measures a broker as a client.

mod consume;
mod latency;
mod load;
mod pace;
mod produce;

use clap::{Args, Subcommand};

use crate::runtime::CommandFuture;
use crate::session::CliSession;

/// Measure throughput and latency
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct BenchCommand {
    #[command(subcommand)]
    action: BenchAction,
}

#[derive(Debug, Subcommand)]
enum BenchAction {
    Produce(produce::BenchProduceArgs),
    Consume(consume::BenchConsumeArgs),
}

/// Runs `strand bench`.
pub fn run(command: BenchCommand, session: &CliSession) -> CommandFuture<'_> {
    match command.action {
        BenchAction::Produce(args) => Box::pin(produce::run(args, session)),
        BenchAction::Consume(args) => Box::pin(consume::run(args, session)),
    }
}
