//! `strand manual`: the help of every command as manual pages.

use std::path::PathBuf;

use clap::{Args, CommandFactory};
use cli_records::failure::CliError;

use crate::arguments::Cli;

const AFTER_HELP: &str = "\
Examples:
  strand manual ~/.local/share/man/man1
  man strand-topic-create";

/// Write a manual page for each command
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ManualArgs {
    /// Where to write the pages; it is created if it is missing
    directory: PathBuf,
}

pub(crate) fn run(ManualArgs { directory }: &ManualArgs) -> Result<(), CliError> {
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), directory))
        .map_err(|error| {
            let message = format!("cannot write to {}: {error}", directory.display());
            CliError::failed("OUTPUT", message)
        })
}
