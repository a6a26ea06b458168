//! `strand log`: inspects and repairs a broker's files offline.

mod repair;

use clap::{Args, Subcommand};
use cli_records::dump;
use cli_records::failure::CliError;
use cli_records::output::OutputFormat;

/// Inspect and repair a broker's files offline
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct LogCommand {
    #[command(subcommand)]
    action: LogAction,
}

#[derive(Debug, Subcommand)]
enum LogAction {
    Dump(dump::DumpArgs),
    Repair(repair::RepairDirectoryArgs),
}

pub(crate) fn run(command: &LogCommand, format: OutputFormat) -> Result<(), CliError> {
    match &command.action {
        LogAction::Dump(args) => dump::run(args, format),
        LogAction::Repair(args) => repair::run(args, format),
    }
}
