//! One module per command, with its arguments, help and implementation.

pub(crate) mod bench;
pub(crate) mod broker;
pub(crate) mod cluster;
pub(crate) mod completions;
pub(crate) mod consume;
pub(crate) mod dev;
pub(crate) mod group;
pub(crate) mod log;
pub(crate) mod produce;
pub(crate) mod topic;

use tokio::runtime::Builder;

use crate::arguments::{Cli, CliCommand, OutputFormat, ServerAddresses};
use crate::failure::{CliError, ExitKind};
use crate::session::CliSession;

pub(crate) fn run(cli: Cli) -> Result<(), CliError> {
    let format = cli.global.format();
    match cli.command {
        CliCommand::Broker(command) => broker::run(command),
        CliCommand::Dev(args) => dev::run(&args),
        CliCommand::Completions(args) => completions::run(&args),
        CliCommand::Log(command) => log::run(&command, format),
        command => with_session(&cli.global.server, format, command),
    }
}

/// Runs a command that talks to a broker, on a single-threaded runtime to avoid handoffs between threads.
fn with_session(
    server: &ServerAddresses,
    format: OutputFormat,
    command: CliCommand,
) -> Result<(), CliError> {
    let runtime = Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| {
            CliError::new(
                ExitKind::Failed,
                "NO_RUNTIME",
                format!("cannot start: {error}"),
            )
        })?;
    let outcome = runtime.block_on(async {
        let session = CliSession::open(server, format).await?;
        match command {
            CliCommand::Topic(command) => topic::run(command, &session).await,
            CliCommand::Produce(args) => produce::run(args, &session).await,
            CliCommand::Consume(args) => consume::run(args, &session).await,
            CliCommand::Group(command) => group::run(command, &session).await,
            CliCommand::Cluster(command) => cluster::run(command, &session).await,
            CliCommand::Bench(command) => bench::run(command, &session).await,
            CliCommand::Broker(_)
            | CliCommand::Dev(_)
            | CliCommand::Completions(_)
            | CliCommand::Log(_) => Ok(()),
        }
    });
    // A thread blocked on stdin must not delay the exit.
    runtime.shutdown_background();
    outcome
}
