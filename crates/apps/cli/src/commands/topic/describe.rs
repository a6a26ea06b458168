//! `strand topic describe`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::session::CliSession;

use super::{compaction, show};
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand topic describe orders
  strand topic describe orders --all-configs
  strand topic describe orders --json | jq '.partitions[].high_watermark'

An unknown value is ?, or null in JSON: the partition has no leader that responds.";

/// Show a topic: its partitions and configs
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DescribeTopicArgs {
    /// The topic
    name: String,

    /// Also show the cluster-wide size, rates, groups and trouble, and how far each replica is compacted; asks every broker
    #[arg(long)]
    wide: bool,
    /// Show every config, not only those that are set and the main ones; JSON always has all
    #[arg(long)]
    all_configs: bool,
}

pub(crate) async fn run(args: DescribeTopicArgs, session: &CliSession) -> Result<(), CliError> {
    let topic = answered(session.admin().get_topic(&args.name)).await?;
    let usage = match args.wide {
        true => Some(answered(session.admin().topic_usage(&args.name)).await?),
        false => None,
    };
    let is_compacted = topic
        .configs
        .iter()
        .any(|it| it.name == "cleanup.policy" && it.value.contains("compact"));
    let compaction = match args.wide && is_compacted {
        true => compaction::read(&args.name, session).await,
        false => None,
    };
    show::topic_with_usage(
        &topic,
        (usage.as_ref(), compaction.as_deref()),
        args.all_configs,
        session,
    )
}
