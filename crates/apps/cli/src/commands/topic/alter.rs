//! `strand topic alter`.

use clap::{ArgGroup, Args};
use cli_records::failure::CliError;
use cli_records::output::{notice, write_line};
use cli_records::parsers::{KeyValueArg, assignment};
use cli_records::session::CliSession;
use strandline_client::{Admin, CallError, TopicChange};

use super::show;
use crate::arguments::distinct_keys;
use crate::confirm::require_consent;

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
    /// Add partitions to a compacted topic without asking; a script needs this
    #[arg(long, short)]
    yes: bool,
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
    if let Some(total) = args.partitions {
        confirm_moving_keys(&admin, &args.name, &change, total, args.yes).await?;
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
    let topic = admin.get_topic(&args.name).await?;
    if session.json() {
        return show::one_json(&topic);
    }
    write_line(&format!("{} altered", topic.name))
}

/// Compaction works within a partition, so a key that moves keeps its old value beside the new one.
async fn confirm_moving_keys(
    admin: &Admin,
    name: &str,
    change: &TopicChange,
    total: i32,
    yes: bool,
) -> Result<(), CliError> {
    const POLICY: &str = "cleanup.policy";
    // The change itself reports a missing topic or right.
    let topic = match admin.get_topic(name).await {
        Err(CallError::Refused(refusal)) if !refusal.is_transient() => return Ok(()),
        found => found?,
    };
    let policies = [
        topic.config(POLICY),
        change.set.get(POLICY).map(String::as_str),
    ];
    // A caller without DescribeConfigs gets no configs.
    let is_unknown = topic.configs.is_empty();
    let is_compacted = is_unknown || policies.iter().flatten().any(|it| it.contains("compact"));
    let is = if is_unknown { "may be" } else { "is" };
    let before = topic.partitions.len();
    if !is_compacted || usize::try_from(total).unwrap_or(0) <= before {
        return Ok(());
    }
    notice(&format!(
        "warning: {name} {is} compacted, and with {total} partitions instead of {before} keys move to other partitions. A key's old \
         value then stays where it is: neither a new value nor a tombstone replaces it. Partitions cannot be removed again."
    ));
    require_consent(
        yes,
        &format!("Add partitions to {name}?"),
        "nothing was changed",
    )
}
