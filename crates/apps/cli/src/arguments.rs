//! The command-line definition of `strand`.

mod global;
mod parsers;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{OutputFormat, notice};
use cli_records::{bench, consume, produce};

pub(crate) use global::GlobalArgs;
pub(crate) use parsers::{broker, brokers, distinct_keys, one_of};

use crate::commands::{
    broker, cluster, completions, dev, exchange, group, log, manual, queue, schema, security,
    topic, transaction, transform,
};

const AFTER_HELP: &str = "\
Examples:
  strand broker                                     run a broker, data in ./strandline-data
  strand dev --brokers 3                            run a throw-away cluster on this machine
  echo hello | strand produce greetings             write a record; the topic is created
  strand consume greetings --from-beginning --until-end
  strand consume greetings --group readers          read in a group, from its committed offsets
  strand topic describe greetings --json
  strand queue --help                               work queues: send, receive, acknowledge
  strand exchange --help                            routing, and importing RabbitMQ's definitions
  strand transform --help                           filter, mask, route and convert records with jq
  strand schema --help                              the schema registry
  strand security --help                            keys, users and rules

Exit codes:
  0  success
  1  failed
  2  invalid command line
  3  not found: a topic, a partition, a queue, a file
  4  input refused: an invalid argument, out of range, already exists;
     wrong credentials or a missing right
  5  no broker reachable, or a timeout; the outcome of a write may be unknown
  6  no space, or over a limit
  7  the data directory is unusable: locked, foreign, newer or damaged";

/// A distributed commit log: the broker and its tools.
#[derive(Debug, Parser)]
#[command(name = "strand", version, after_help = AFTER_HELP, propagate_version = true)]
#[command(long_version = server::version_and_formats())]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: CliCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    Broker(broker::BrokerCommand),
    Dev(dev::DevArgs),
    Topic(topic::TopicCommand),
    Produce(produce::ProduceArgs),
    Consume(consume::ConsumeArgs),
    Group(group::GroupCommand),
    Transaction(transaction::TransactionCommand),
    Schema(schema::SchemaCommand),
    Transform(transform::TransformCommand),
    Queue(queue::QueueCliCommand),
    Exchange(exchange::ExchangeCommand),
    Cluster(cluster::ClusterCommand),
    Security(security::SecurityCommand),
    Log(log::LogCommand),
    Bench(bench::BenchCommand),
    Completions(completions::CompletionsArgs),
    Manual(manual::ManualArgs),
}

/// Parses the process's arguments. Returns an exit code if there is nothing to run.
pub(crate) fn parse() -> Result<Cli, ExitCode> {
    parse_from(std::env::args_os()).map_err(|error| {
        if matches!(
            error.kind(),
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
        ) || !wants_json()
        {
            // A closed pipe is not a failure.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1));
        }
        let text = error.render().to_string();
        let text = text.strip_prefix("error: ").unwrap_or(&text).trim_end();
        CliError::usage(text).report(OutputFormat::Json)
    })
}

/// Also refuses global options that contradict each other, and warns of those without effect. Environment variables are not
/// meant for one command, and so are never reported.
fn parse_from(words: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let mut command = Cli::command();
    let mut words = Vec::from_iter(words);
    transform::rename_output(&mut words);
    let matches = command.try_get_matches_from_mut(words)?;
    let cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    let is_typed = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
    if is_typed("output") && matches.get_one("output") != Some(&cli.global.format()) {
        let message = "--json contradicts --output table; keep one";
        return Err(command.error(ErrorKind::ArgumentConflict, message));
    }
    let reason = match &cli.command {
        CliCommand::Broker(_) | CliCommand::Dev(_) => "a broker listens on --grpc and has an --id",
        CliCommand::Log(_) | CliCommand::Completions(_) | CliCommand::Manual(_) => {
            "this command asks no broker"
        }
        CliCommand::Security(command) if command.is_offline() => "this command asks no broker",
        _ => return Ok(cli),
    };
    // Released programs accept these options, and a broker must not fail to start after an upgrade.
    for option in ["server", "profile"].into_iter().filter(|id| is_typed(id)) {
        notice(&format!("warning: --{option} has no effect: {reason}"));
    }
    Ok(cli)
}

/// Whether a command line that does not parse requests JSON.
fn wants_json() -> bool {
    let arguments: Vec<_> = std::env::args_os()
        .skip(1)
        .take_while(|word| word != "--")
        .collect();
    let pair = |pair: &[OsString]| matches!(pair, [name, value] if name == "--output" && value.eq_ignore_ascii_case("json"));
    arguments
        .iter()
        .any(|word| word == "--json" || word.eq_ignore_ascii_case("--output=json"))
        || arguments.windows(2).any(pair)
}

#[cfg(test)]
mod tests;
