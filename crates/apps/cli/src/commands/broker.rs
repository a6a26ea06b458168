//! `strand broker`: runs a broker in this process.

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::OutputFormat;
use server::{BrokerArgs, RunError};

const AFTER_HELP: &str = "\
Examples:
  strand broker                        data in ./strandline-data, loopback only
  strand broker --data /var/lib/strandline --grpc 0.0.0.0:7700 --cluster-key cluster.pem
  strand broker --print-config         print the effective settings, also with --json

SIGTERM or SIGINT stops the broker cleanly; a second signal ends it at once. Flags override STRAND_* variables, \
which override the --config file.";

/// Run a broker
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct BrokerCommand {
    #[command(flatten)]
    settings: BrokerArgs,
}

pub(crate) fn run(command: BrokerCommand, format: OutputFormat) -> Result<(), CliError> {
    server::run(command.settings, format == OutputFormat::Json).map_err(|error| failure(&error))
}

fn failure(error: &RunError) -> CliError {
    let (exit, reason) = match error.exit_code() {
        2 => (ExitKind::Usage, "INVALID_SETTING"),
        6 => (ExitKind::OverLimit, "NO_SPACE"),
        7 => (ExitKind::DataUnusable, "DATA_DIRECTORY_UNUSABLE"),
        _ => (ExitKind::Failed, "BROKER_FAILED"),
    };
    CliError::new(exit, reason, error.to_string())
}
