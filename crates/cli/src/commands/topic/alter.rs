//! `strand topic alter`.

use clap::{ArgGroup, Args};
use strandline_client::TopicChange;

use super::show;
use crate::arguments::{KeyValueArg, assignment, distinct_keys};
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
        set: distinct_keys("--config", args.configs)?,
        remove: args.unset,
    };
    if let Some(key) = change
        .remove
        .iter()
        .find(|key| change.set.contains_key(*key))
    {
        let message = format!("`{key}` is given with both --config and --unset; keep one");
        return Err(CliError::usage(message));
    }
    let changes_configs = !(change.set.is_empty() && change.remove.is_empty());
    if changes_configs {
        let typed = change.set.clone();
        show::warn_of_configs(&admin.update_topic(&args.name, change).await?, &typed);
    }
    if let Some(total) = args.partitions {
        let grown = admin.create_partitions(&args.name, total).await;
        grown.map_err(|error| match changes_configs {
            true => CliError::from(error).followed_by("the configs were changed"),
            false => error.into(),
        })?;
    }
    let measured = admin.measure_topic(&args.name).await?;
    if session.json() {
        return show::measured_json(&measured);
    }
    write_line(&format!("{} altered", measured.topic.name))
}
