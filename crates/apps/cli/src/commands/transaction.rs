//! `strand transaction`: lists, describes and aborts transactions.

mod abort;
mod show;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::session::CliSession;

/// Show and abort the transactions of producers
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct TransactionCommand {
    #[command(subcommand)]
    action: TransactionSubcommand,
}

#[derive(Debug, Subcommand)]
enum TransactionSubcommand {
    List(show::ListTransactionsArgs),
    Describe(show::DescribeTransactionArgs),
    Abort(abort::AbortTransactionArgs),
}

pub(crate) async fn run(command: TransactionCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        TransactionSubcommand::List(args) => show::list(args, session).await,
        TransactionSubcommand::Describe(args) => show::describe(args, session).await,
        TransactionSubcommand::Abort(args) => abort::run(args, session).await,
    }
}
