//! `strand dev`: a throw-away cluster on this machine, in one command.

mod layout;
mod process;
mod supervisor;

use std::path::PathBuf;

use clap::Args;
use cli_records::failure::CliError;
use tokio::runtime::Builder;

use layout::DevDataRoot;
use supervisor::Supervisor;

const AFTER_HELP: &str = "\
Examples:
  strand dev                             three brokers, the first one on the default port
  strand dev --brokers 5 --data ./cluster        keep the data; the same command reuses it
  strand dev -- --log-level warn --rack here     pass flags to every `strand broker`

Ctrl-C stops the brokers and removes temporary data. A broker that is killed or stopped restarts after a few \
seconds.";

/// Run a throw-away cluster on this machine
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DevArgs {
    /// Number of brokers
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    brokers: u32,
    /// Directory for the brokers' data [default: a temporary directory that is removed on exit]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Flags passed to every `strand broker`
    #[arg(last = true, value_name = "FLAGS")]
    flags: Vec<String>,
}

pub(crate) fn run(args: &DevArgs) -> Result<(), CliError> {
    server::raise_open_files_limit();
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| failed(format!("cannot start: {error}")))?;
    let home = DevDataRoot::open(args.data.as_deref())?;
    let outcome = runtime.block_on(async {
        let supervisor = Supervisor::start(&home, args.brokers, &args.flags)?;
        supervisor.run().await
    });
    let removed = home.close();
    outcome.and(removed)
}

fn failed(message: impl Into<String>) -> CliError {
    CliError::failed("DEV_CLUSTER_FAILED", message)
}
