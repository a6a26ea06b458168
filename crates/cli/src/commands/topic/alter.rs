//! `strand topic alter`.

use clap::{ArgGroup, Args};
use strandline_client::TopicChange;

use super::show;
use crate::arguments::{KeyValueArg, assignment};
use crate::failure::CliError;
use crate::output::write_line;
use crate::session::CliSession;

const AFTER_HELP: &str = "\
Examples:
  strand topic alter orders --config retention.ms=86400000 --unset retention.bytes
  strand topic alter orders --partitions 24      keys may then map to other partitions";

/// Change a topic's configs, or add partitions
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
pub(crate) struct AlterArgs {
    /// The topic
    name: String,
    /// A config to set; may be repeated
    #[arg(long = "config", value_name = "K=V", value_parser = assignment, group = "change")]
    configs: Vec<KeyValueArg>,
    /// A config to reset to its default; may be repeated
    #[arg(long, value_name = "K", group = "change")]
    unset: Vec<String>,
    /// The new partition count; must exceed the current one
    #[arg(long, value_name = "N", group = "change")]
    partitions: Option<i32>,
}

pub(crate) async fn run(args: AlterArgs, session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    let change = TopicChange {
        set: args
            .configs
            .into_iter()
            .map(|config| (config.key, config.value))
            .collect(),
        remove: args.unset,
    };
    if !(change.set.is_empty() && change.remove.is_empty()) {
        admin.update_topic(&args.name, change).await?;
    }
    if let Some(total) = args.partitions {
        admin.create_partitions(&args.name, total).await?;
    }
    let topic = admin.get_topic(&args.name).await?;
    if session.json() {
        return show::topic(&topic, session);
    }
    write_line(&format!("{} altered", topic.name))
}
