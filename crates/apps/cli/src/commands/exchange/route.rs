//! `strand exchange route`: where a message would go.

use std::collections::BTreeSet;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{escaped, quantity, write_json, write_line, write_table};
use cli_records::parsers::{KeyValueArg, assignment};
use cli_records::session::CliSession;
use model::exchange::ExchangeKind;
use readable::millis_of;
use serde_json::{Value, json};
use strandline_client::{
    Admin, AmqpProperties, BindingDestination, CallError, Principal, Reason, RouteHop,
};

use super::{shown_destination, shown_name, type_and_name};
use crate::amqp_table;
use crate::arguments::distinct_keys;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Nothing is published. Queues and exchanges that you may not describe are left out.

Examples:
  strand exchange route events --key user.created
  strand exchange route amq.headers --header format=pdf --header pages=3 --json";

/// How many of the exchanges where a route ends are explained.
const DEAD_ENDS_MAX: usize = 10;

/// What decides a message's route.
#[derive(Debug, Args)]
pub(super) struct RoutingArgs {
    /// The exchange; '' is the default exchange
    pub(super) exchange: String,
    /// The routing key [default: empty]
    #[arg(
        long,
        short,
        visible_alias = "routing-key",
        default_value = "",
        hide_default_value = true
    )]
    pub(super) key: String,
    /// A header; a value that is valid JSON has that type, any other is text. May be repeated
    #[arg(long = "header", short = 'H', value_name = "K=V", value_parser = assignment)]
    pub(super) headers: Vec<KeyValueArg>,
}

/// Show where a message would go, or why nowhere
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct RouteArgs {
    #[command(flatten)]
    routing: RoutingArgs,
}

pub(super) async fn run(
    args: RouteArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let RoutingArgs {
        exchange,
        key,
        headers,
    } = args.routing;
    distinct_keys("--header", headers.clone())?;
    let properties = AmqpProperties {
        headers: amqp_table::from_pairs(headers),
        ..AmqpProperties::default()
    };
    let hops = answered(admin.explain_route(&exchange, &key, properties)).await?;
    let queues: BTreeSet<_> = (hops.iter())
        .filter_map(|hop| match &hop.destination {
            BindingDestination::Queue(name) => Some(name.as_str()),
            BindingDestination::Exchange(_) => None,
        })
        .collect();
    let why_nowhere = match queues.is_empty() {
        true => Some(why_nowhere(admin, &exchange, &key, &hops).await?),
        false => None,
    };
    let caller = answered(admin.who_am_i()).await?;
    let is_complete = !caller.is_closed || caller.principal == Principal::Admin;
    if session.json() {
        let hops: Vec<_> = hops.iter().map(hop_json).collect();
        return write_json(
            &json!({"queues": queues, "hops": hops, "why_nowhere": why_nowhere, "complete": is_complete}),
        );
    }
    if !hops.is_empty() {
        write_table(["EXCHANGE", "TO", "BY"], hops.iter().map(row))?;
        write_line("")?;
    }
    write_line(&match why_nowhere {
        Some(reason) if is_complete => format!("the message would be dropped: {reason}"),
        Some(reason) => format!(
            "the message would reach no queue that you may see; as far as you may see, {reason}"
        ),
        None => {
            let names: Vec<_> = queues.into_iter().map(escaped).collect();
            format!(
                "the message would reach {}{}: {}",
                quantity(names.len() as u64, "queue"),
                if is_complete { "" } else { " that you may see" },
                names.join(", ")
            )
        }
    })
}

/// Explains each exchange that the message reaches and does not leave.
async fn why_nowhere(
    admin: &Admin,
    first: &str,
    key: &str,
    hops: &[RouteHop],
) -> Result<String, CliError> {
    let left: BTreeSet<_> = hops.iter().map(|hop| hop.exchange.as_str()).collect();
    let reached = hops.iter().map(|hop| type_and_name(&hop.destination).1);
    let reached: BTreeSet<_> = reached.chain([first]).collect();
    let mut reasons = Vec::new();
    for exchange in reached.difference(&left).take(DEAD_ENDS_MAX) {
        reasons.push(dead_end(admin, exchange, key).await?);
    }
    Ok(match reasons.is_empty() {
        true => "the exchanges only route it to each other".to_owned(),
        false => reasons.join("; "),
    })
}

async fn dead_end(admin: &Admin, exchange: &str, key: &str) -> Result<String, CliError> {
    let (name, key) = (escaped(exchange), escaped(key));
    if exchange.is_empty() {
        return Ok(format!(
            "the default exchange routes to the queue that the key names, and there is no queue '{key}'"
        ));
    }
    let (described, bindings) = match admin.describe_exchange(exchange).await {
        Err(CallError::Refused(refusal)) if refusal.is(Reason::UnknownExchange) => {
            return Ok(format!("the exchange {name} does not exist"));
        }
        described => described?,
    };
    let kind = described.kind;
    let compared = match ExchangeKind::from_name(&kind) {
        Some(ExchangeKind::Direct | ExchangeKind::Topic) => format!("the key '{key}'"),
        Some(ExchangeKind::Headers | ExchangeKind::JmsTopic) => "its headers".to_owned(),
        _ => "it".to_owned(),
    };
    Ok(match bindings.len() as u64 {
        0 => format!("the exchange {name} has no bindings"),
        number => format!(
            "the {kind} exchange {name} has {}, but none matches {compared}",
            quantity(number, "binding")
        ),
    })
}

fn row(hop: &RouteHop) -> [String; 3] {
    let by = match hop.is_alternate {
        true => "alternate exchange, as no binding matches".to_owned(),
        false => format!("binding with the key '{}'", escaped(&hop.key)),
    };
    let delay = hop
        .delay
        .map(|delay| format!(", after {delay:?}"))
        .unwrap_or_default();
    [
        shown_name(&hop.exchange),
        shown_destination(&hop.destination),
        format!("{by}{delay}"),
    ]
}

fn hop_json(hop: &RouteHop) -> Value {
    let (kind, name) = type_and_name(&hop.destination);
    json!({
        "source": hop.exchange,
        "destination": name,
        "destination_type": kind,
        "routing_key": hop.key,
        "alternate": hop.is_alternate,
        "delay_ms": hop.delay.map(millis_of),
    })
}
