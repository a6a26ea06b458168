//! `strand bench`: measures a broker as a client.

mod consume;
mod latency;
mod load;
mod pace;
mod produce;

use clap::{Args, Subcommand};

use crate::failure::CliError;
use crate::session::CliSession;

/// Measure throughput and latency
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct BenchCommand {
    #[command(subcommand)]
    action: BenchAction,
}

#[derive(Debug, Subcommand)]
enum BenchAction {
    Produce(produce::BenchProduceArgs),
    Consume(consume::BenchConsumeArgs),
}

pub(crate) async fn run(command: BenchCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        BenchAction::Produce(args) => produce::run(args, session).await,
        BenchAction::Consume(args) => consume::run(args, session).await,
    }
}
