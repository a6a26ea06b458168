//! `strand transaction list` and `strand transaction describe`.

use std::collections::BTreeMap;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, or_dash, table_text};
use cli_records::session::CliSession;
use model::BrokerId;
use readable::{format_millis, millis_of, span};
use serde_json::{Value, json};
use strandline_client::TransactionListing;

use crate::waiting::answered;

const LIST_HELP: &str = "\
Examples:
  strand transaction list
  strand transaction list --all --json

An open transaction is ongoing, or committing or aborting while its markers are written. Readers of committed records \
wait for it. SINCE is when it began, or when an id without one was last used.";

const DESCRIBE_HELP: &str = "\
Examples:
  strand transaction describe billing-0";

const HEADINGS: [&str; 7] = [
    "ID", "STATE", "OPEN FOR", "TIMEOUT", "SINCE", "PRODUCER", "EPOCH",
];

/// List the open transactions, oldest first
#[derive(Debug, Args)]
#[command(after_help = LIST_HELP)]
pub(crate) struct ListTransactionsArgs {
    /// Also list the transactional ids without an open transaction
    #[arg(long)]
    all: bool,
}

/// Show a transaction with its partitions and groups
#[derive(Debug, Args)]
#[command(after_help = DESCRIBE_HELP)]
pub(crate) struct DescribeTransactionArgs {
    /// The transactional id
    id: String,
}

pub(crate) async fn list(args: ListTransactionsArgs, session: &CliSession) -> Result<(), CliError> {
    let found = answered(session.admin().list_transactions(args.all)).await?;
    if !found.is_current {
        notice("warning: a coordinator did not respond, so the list may be outdated");
    }
    let text = match (found.transactions.is_empty(), args.all) {
        (true, true) => "no transactional ids".to_owned(),
        (true, false) => "no open transactions".to_owned(),
        (false, _) => table_text(HEADINGS, found.transactions.iter().map(row)),
    };
    session.write(
        &found.transactions.iter().map(listing_json).collect(),
        &text,
    )
}

pub(crate) async fn describe(
    args: DescribeTransactionArgs,
    session: &CliSession,
) -> Result<(), CliError> {
    let found = answered(session.admin().describe_transaction(&args.id)).await?;
    let (mut by_topic, mut partitions) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for of in &found.partitions {
        let (topic, partition) = (of.topic.as_str(), of.partition.get());
        by_topic
            .entry(topic)
            .or_default()
            .push(partition.to_string());
        partitions.push(json!({ "topic": topic, "partition": partition }));
    }
    let mut json = listing_json(&found.listing);
    json["partitions"] = partitions.into();
    json["groups"] = json!(found.groups);
    json["coordinator"] = json!(found.coordinator.map(BrokerId::get));
    let mut parts = vec![table_text(HEADINGS, [row(&found.listing)])];
    if !by_topic.is_empty() {
        let rows = by_topic
            .into_iter()
            .map(|(topic, all)| [topic.to_owned(), all.join(",")]);
        parts.push(table_text(["TOPIC", "PARTITIONS"], rows));
    }
    if !found.groups.is_empty() {
        parts.push(table_text(
            ["GROUP"],
            found.groups.into_iter().map(|group| [group]),
        ));
    }
    parts.extend(
        found
            .coordinator
            .map(|id| format!("coordinated by broker {id}")),
    );
    session.write(&json, &parts.join("\n\n"))
}

fn row(one: &TransactionListing) -> [String; HEADINGS.len()] {
    [
        one.transactional_id.clone(),
        one.state.clone(),
        or_dash(one.open_for.map(|time| span(time.as_secs_f64()))),
        span(one.timeout.as_secs_f64()),
        format_millis(one.since.as_millis()),
        one.producer_id.to_string(),
        one.epoch.to_string(),
    ]
}

/// The names are part of the command line's contract.
fn listing_json(one: &TransactionListing) -> Value {
    json!({
        "transactional_id": one.transactional_id,
        "state": one.state,
        "open_ms": one.open_for.map(millis_of),
        "timeout_ms": millis_of(one.timeout),
        "since_ms": one.since.as_millis(),
        "producer_id": one.producer_id,
        "epoch": one.epoch,
    })
}
