//! `strand exchange bind`, `unbind` and `bindings`.

use clap::{ArgGroup, Args};
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, write_json_lines, write_line, write_table};
use cli_records::parsers::{KeyValueArg, assignment};
use cli_records::session::CliSession;
use definitions::names::binding_text;
use serde_json::{Value, json};
use strandline_client::{Admin, BindingDescription, BindingDestination};

use super::{shown_destination, shown_name, type_and_name};
use crate::amqp_table;
use crate::arguments::distinct_keys;
use crate::waiting::answered;

pub(super) const BIND_HELP: &str = "\
Examples:
  strand exchange bind events --queue mail --key 'user.*'
  strand exchange bind events --exchange audit --key '#'
  strand exchange bind amq.headers --queue pdfs --argument x-match=all --argument format=pdf";

pub(super) const UNBIND_HELP: &str = "\
The key and the arguments must be those of the binding.

Examples:
  strand exchange unbind events --queue mail --key 'user.*'";

const LIST_HELP: &str = "\
Examples:
  strand exchange bindings
  strand exchange bindings events            those from one exchange
  strand exchange bindings --queue mail      those to one queue";

#[derive(Debug, Args)]
struct DestinationArgs {
    /// The queue that the binding leads to
    #[arg(long, value_name = "NAME", conflicts_with = "exchange")]
    queue: Option<String>,
    /// The exchange that it leads to
    #[arg(long, value_name = "NAME")]
    exchange: Option<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("to").args(["queue", "exchange"]).required(true)))]
pub(super) struct BindingArgs {
    /// The exchange that routes
    source: String,
    #[command(flatten)]
    destination: DestinationArgs,
    /// The routing key, or a topic exchange's pattern [default: empty]
    #[arg(
        long,
        short,
        visible_alias = "routing-key",
        default_value = "",
        hide_default_value = true
    )]
    key: String,
    /// What a headers exchange matches; a value that is valid JSON has that type, any other is text. May be repeated
    #[arg(long = "argument", value_name = "K=V", value_parser = assignment)]
    arguments: Vec<KeyValueArg>,
}

/// List the bindings
#[derive(Debug, Args)]
#[command(after_help = LIST_HELP)]
pub(super) struct ListBindingsArgs {
    /// Only those from this exchange
    source: Option<String>,
    #[command(flatten)]
    destination: DestinationArgs,
}

impl DestinationArgs {
    fn into_destination(self) -> Option<BindingDestination> {
        let queue = self.queue.map(BindingDestination::Queue);
        queue.or(self.exchange.map(BindingDestination::Exchange))
    }
}

impl BindingArgs {
    fn into_binding(self) -> Result<BindingDescription, CliError> {
        let missing = || CliError::usage("give --queue or --exchange");
        distinct_keys("--argument", self.arguments.clone())?;
        Ok(BindingDescription {
            source: self.source,
            destination: self.destination.into_destination().ok_or_else(missing)?,
            key: self.key,
            arguments: amqp_table::from_pairs(self.arguments),
        })
    }
}

pub(super) async fn bind(
    args: BindingArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let binding = args.into_binding()?;
    let is_new = answered(admin.bind(binding.clone())).await?;
    let mut shown = binding_json(&binding);
    shown["created"] = json!(is_new);
    let done = if is_new { "created" } else { "exists already" };
    session.write(
        &shown,
        &format!("binding {} {done}", binding_text(&binding)),
    )
}

pub(super) async fn unbind(
    args: BindingArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let binding = args.into_binding()?;
    let text = binding_text(&binding);
    if !answered(admin.unbind(binding.clone())).await? {
        let message =
            format!("no binding {text}; `strand exchange bindings` lists the keys and arguments");
        return Err(CliError::new(
            ExitKind::NotFound,
            "UNKNOWN_BINDING",
            message,
        ));
    }
    session.write(&binding_json(&binding), &format!("binding {text} removed"))
}

pub(super) async fn list(
    args: ListBindingsArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let destination = args.destination.into_destination();
    let bindings =
        answered(admin.list_bindings(args.source.as_deref(), destination.as_ref())).await?;
    if bindings.is_empty() {
        let source = args.source.map(BindingDestination::Exchange);
        for end in source.iter().chain(&destination) {
            warn_if_missing(end, admin).await;
        }
    }
    match session.json() {
        true => write_json_lines(bindings.iter().map(binding_json)),
        false => write_bindings(&bindings),
    }
}

/// A misspelt name would seem to have no bindings. It is no error: a script may ask about a deleted one.
async fn warn_if_missing(end: &BindingDestination, admin: &Admin) {
    let error = match end {
        BindingDestination::Queue(name) => admin.describe_queue(name).await.err(),
        BindingDestination::Exchange(name) => admin.describe_exchange(name).await.err(),
    };
    if let Some(error) = error {
        notice(&format!("warning: {error}"));
    }
}

pub(super) fn write_bindings(bindings: &[BindingDescription]) -> Result<(), CliError> {
    if bindings.is_empty() {
        return write_line("no bindings");
    }
    let rows = bindings.iter().map(|binding| {
        [
            shown_name(&binding.source),
            shown_destination(&binding.destination),
            binding.key.clone(),
            amqp_table::to_text(&binding.arguments),
        ]
    });
    write_table(["EXCHANGE", "TO", "KEY", "ARGUMENTS"], rows)
}

/// The names are those of RabbitMQ's definitions.
pub(super) fn binding_json(binding: &BindingDescription) -> Value {
    let (kind, name) = type_and_name(&binding.destination);
    json!({
        "source": binding.source,
        "destination": name,
        "destination_type": kind,
        "routing_key": binding.key,
        "arguments": amqp_table::to_json(&binding.arguments),
    })
}
