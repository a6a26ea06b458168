//! One module per command, with its arguments, help and implementation.

pub(crate) mod broker;
pub(crate) mod cluster;
pub(crate) mod completions;
mod deletion;
pub(crate) mod dev;
pub(crate) mod exchange;
pub(crate) mod group;
pub(crate) mod log;
pub(crate) mod manual;
pub(crate) mod queue;
pub(crate) mod schema;
pub(crate) mod security;
pub(crate) mod topic;
pub(crate) mod transaction;
pub(crate) mod transform;

use cli_records::failure::CliError;
use cli_records::retry::report_refusals;
use cli_records::session::CliSession;
use cli_records::{bench, consume, produce, runtime};
use strandline_client::Operation;

use crate::arguments::{Cli, CliCommand, GlobalArgs};
use crate::target::{self, AdminSocketUse};

pub(crate) fn run(cli: Cli) -> Result<(), CliError> {
    let format = cli.global.format();
    if let CliCommand::Security(command) = &cli.command
        && let Some(outcome) = command.run_offline(format)
    {
        return outcome;
    }
    match cli.command {
        CliCommand::Broker(command) => broker::run(command, format),
        CliCommand::Dev(args) => dev::run(&args),
        CliCommand::Completions(args) => completions::run(&args),
        CliCommand::Manual(args) => manual::run(&args),
        CliCommand::Log(command) => log::run(&command, format),
        command => with_session(&cli.global, command),
    }
}

/// Runs a command that talks to a broker.
fn with_session(global: &GlobalArgs, command: CliCommand) -> Result<(), CliError> {
    let socket_use = match &command {
        CliCommand::Security(_) => AdminSocketUse::AfterDefaultProfile,
        CliCommand::Cluster(command) if command.is_about_itself() => AdminSocketUse::BeforeProfile,
        _ => AdminSocketUse::Never,
    };
    let profile = target::choose(global, socket_use)?;
    runtime::block_on(Box::pin(async {
        let session = CliSession::open(profile, global.format()).await?;
        // These report their retries themselves, and a script may read all of stderr as one JSON error.
        if !matches!(command, CliCommand::Produce(_) | CliCommand::Consume(_)) && !session.json() {
            tokio::spawn(report_refusals(session.client.retried_refusals()));
        }
        match command {
            CliCommand::Topic(command) => topic::run(command, &session).await,
            CliCommand::Produce(args) => (produce::run(args, &session).await)
                .map_err(|error| error.needing(Operation::Write)),
            CliCommand::Consume(args) => {
                (consume::run(args, &session).await).map_err(|error| error.needing(Operation::Read))
            }
            CliCommand::Group(command) => group::run(command, &session).await,
            CliCommand::Transaction(command) => transaction::run(command, &session).await,
            CliCommand::Schema(command) => schema::run(command, &session).await,
            CliCommand::Transform(command) => transform::run(command, &session).await,
            CliCommand::Queue(command) => queue::run(command, &session).await,
            CliCommand::Exchange(command) => exchange::run(command, &session).await,
            CliCommand::Cluster(command) => cluster::run(command, &session).await,
            CliCommand::Security(command) => security::run(command, &session).await,
            CliCommand::Bench(command) => bench::run(command, &session).await,
            CliCommand::Broker(_)
            | CliCommand::Dev(_)
            | CliCommand::Completions(_)
            | CliCommand::Manual(_)
            | CliCommand::Log(_) => Ok(()),
        }
    }))
}
