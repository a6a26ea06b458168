//! `strand topic create`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, write_line};
use cli_records::parsers::{KeyValueArg, assignment};
use cli_records::session::CliSession;
use strandline_client::NewTopic;

use super::show;
use crate::arguments::distinct_keys;

const AFTER_HELP: &str = "\
Examples:
  strand topic create orders --partitions 12
  strand topic create metrics --config durability=page-cache --config retention.ms=3600000";

/// Create a topic
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct CreateArgs {
    /// The topic's name: 1 to 249 characters of a-z A-Z 0-9 . _ -
    name: String,
    /// Number of partitions [default: the broker's setting]
    #[arg(long, value_name = "N")]
    partitions: Option<i32>,
    /// Replicas per partition [default: 3, or the number of brokers if lower]
    #[arg(long, value_name = "N")]
    replication_factor: Option<i32>,
    /// A config to set; may be repeated
    #[arg(long = "config", value_name = "K=V", value_parser = assignment)]
    configs: Vec<KeyValueArg>,
    /// Validate without creating the topic
    #[arg(long)]
    validate_only: bool,
}

pub(crate) async fn run(args: CreateArgs, session: &CliSession) -> Result<(), CliError> {
    let configs = distinct_keys("--config", args.configs)?;
    let new = NewTopic {
        name: args.name,
        partitions: args.partitions,
        replication_factor: args.replication_factor,
        configs: configs.clone(),
        validate_only: args.validate_only,
    };
    let created = session.admin().create_topic(new).await?;
    if !created.warning.is_empty() {
        notice(&format!("warning: {}", created.warning));
    }
    let topic = created.topic;
    show::warn_of_configs(&topic, &configs);
    if session.json() {
        return show::created_json(&topic);
    }
    let (name, partitions, replicas) =
        (topic.name, topic.partitions.len(), topic.replication_factor);
    let done = if args.validate_only {
        "could be created"
    } else {
        "created"
    };
    write_line(&format!(
        "{name} {done}: {partitions} partitions, {replicas} replicas each"
    ))
}
