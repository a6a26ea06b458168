//! `strand exchange create`, `list`, `describe` and `delete`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, write_json, write_json_lines, write_line, write_table};
use cli_records::parsers::{KeyValueArg, assignment};
use cli_records::session::CliSession;
use model::exchange::ExchangeKind;
use serde_json::{Value, json};
use strandline_client::{Admin, AmqpValue, ExchangeDescription};

use super::bindings::{binding_json, write_bindings};
use super::shown_name;
use crate::amqp_table;
use crate::arguments::distinct_keys;
use crate::commands::deletion::{DeletedKind, name_dependents};
use crate::confirm::require_confirmation;
use crate::waiting::answered;

const HEADINGS: [&str; 4] = ["EXCHANGE", "TYPE", "FLAGS", "ARGUMENTS"];

const CREATE_HELP: &str = "\
A direct exchange matches the key exactly, a topic exchange by patterns with * (one word) and # (any words), and a \
headers exchange by headers. A fanout exchange routes to every binding. An x-consistent-hash exchange routes all messages \
of one key to the same binding, and takes a binding's key as its weight.

Examples:
  strand exchange create events --type topic --alternate unrouted
  strand exchange create shards --type x-consistent-hash --argument hash-header=customer
  strand exchange create later --type x-delayed-message --argument x-delayed-type=direct";

const DESCRIBE_HELP: &str = "\
Examples:
  strand exchange describe events --json";

const DELETE_HELP: &str = "\
Examples:
  strand exchange delete events           asks first, on a terminal
  strand exchange delete events --if-unused --yes";

/// Create an exchange
#[derive(Debug, Args)]
#[command(after_help = CREATE_HELP)]
pub(super) struct CreateExchangeArgs {
    /// The exchange's name: 1 to 255 bytes
    name: String,
    /// How it matches messages
    #[arg(long = "type", value_name = "TYPE", default_value = "direct", value_parser = ExchangeKind::ALL.map(ExchangeKind::name), ignore_case = true)]
    kind: String,
    /// The exchange that gets the messages that match no binding
    #[arg(long, value_name = "NAME")]
    alternate: Option<String>,
    /// An AMQP argument; a value that is valid JSON has that type, any other is text. May be repeated
    #[arg(long = "argument", value_name = "K=V", value_parser = assignment)]
    arguments: Vec<KeyValueArg>,
    /// Only other exchanges may route to it
    #[arg(long)]
    internal: bool,
    /// Declare it as not durable, for AMQP clients that do so; it is stored like any other exchange
    #[arg(long)]
    transient: bool,
    /// Delete it with its last binding
    #[arg(long)]
    auto_delete: bool,
}

/// Show an exchange and its bindings
#[derive(Debug, Args)]
#[command(after_help = DESCRIBE_HELP)]
pub(super) struct DescribeExchangeArgs {
    /// The exchange
    name: String,
}

/// Delete an exchange with its bindings
#[derive(Debug, Args)]
#[command(after_help = DELETE_HELP)]
pub(super) struct DeleteExchangeArgs {
    /// The exchange
    name: String,
    /// Only if nothing is bound to it
    #[arg(long)]
    if_unused: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn create(
    args: CreateExchangeArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    distinct_keys("--argument", args.arguments.clone())?;
    let mut arguments = amqp_table::from_pairs(args.arguments);
    if let Some(alternate) = args.alternate {
        let alternate = AmqpValue::Text(alternate);
        amqp_table::insert_option(
            &mut arguments,
            "--alternate",
            "alternate-exchange",
            alternate,
        )?;
    }
    let mut exchange = ExchangeDescription {
        name: args.name,
        kind: args.kind.to_ascii_lowercase(),
        is_transient: args.transient,
        is_auto_delete: args.auto_delete,
        is_internal: args.internal,
        arguments,
    };
    let is_new = answered(admin.create_exchange(exchange.clone())).await?;
    // As in AMQP, a declaration compares only the arguments that have an effect.
    if !is_new && let Ok((stored, _)) = admin.describe_exchange(&exchange.name).await {
        let is_lost =
            |(key, value): (&String, &AmqpValue)| stored.arguments.get(key) != Some(value);
        if exchange.arguments.iter().any(is_lost) {
            notice(
                "warning: --argument has no effect: the exchange exists, and keeps its arguments",
            );
        }
        exchange = stored;
    }
    let mut shown = exchange_json(&exchange);
    shown["created"] = json!(is_new);
    let done = if is_new { "created" } else { "exists already" };
    session.write(&shown, &format!("{} {done}", exchange.name))
}

pub(super) async fn list(admin: &Admin, session: &CliSession) -> Result<(), CliError> {
    let exchanges = answered(admin.list_exchanges()).await?;
    if session.json() {
        return write_json_lines(exchanges.iter().map(exchange_json));
    }
    write_table(HEADINGS, exchanges.iter().map(row))
}

pub(super) async fn describe(
    args: DescribeExchangeArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let (exchange, bindings) = answered(admin.describe_exchange(&args.name)).await?;
    if session.json() {
        let mut shown = exchange_json(&exchange);
        shown["bindings"] = Value::Array(bindings.iter().map(binding_json).collect());
        return write_json(&shown);
    }
    write_table(HEADINGS, [row(&exchange)])?;
    write_line("")?;
    match exchange.name.is_empty() {
        true => write_line("every queue is bound with its name as the key"),
        false => write_bindings(&bindings),
    }
}

pub(super) async fn delete(
    args: DeleteExchangeArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let name = &args.name;
    name_dependents(admin, DeletedKind::Exchange, name, args.yes).await;
    let question = format!("Delete the exchange {name} with its bindings?");
    require_confirmation(args.yes, &question, &format!("{name} was not deleted"))?;
    admin.delete_exchange(name, args.if_unused).await?;
    session.write(&json!({"name": name}), &format!("{name} deleted"))
}

fn exchange_json(exchange: &ExchangeDescription) -> Value {
    json!({
        "name": exchange.name,
        "type": exchange.kind,
        "durable": !exchange.is_transient,
        "auto_delete": exchange.is_auto_delete,
        "internal": exchange.is_internal,
        "arguments": amqp_table::to_json(&exchange.arguments),
    })
}

fn row(exchange: &ExchangeDescription) -> [String; 4] {
    let flags = [
        exchange.is_transient.then_some("transient"),
        exchange.is_auto_delete.then_some("auto-delete"),
        exchange.is_internal.then_some("internal"),
    ];
    [
        shown_name(&exchange.name),
        exchange.kind.clone(),
        flags.into_iter().flatten().collect::<Vec<_>>().join(","),
        amqp_table::to_text(&exchange.arguments),
    ]
}
