//! `strand topic compact` and `strand topic erase`.

use std::collections::BTreeMap;
use std::time::Instant;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use serde_json::json;
use strandline_client::{CompactedReplica, CompactionOrder};

use crate::confirm::require_confirmation;
use crate::failure::CliError;
use crate::output::quantity;
use crate::session::CliSession;
use crate::waiting::{WaitArgs, WaitProgress, until_done};

const COMPACT_HELP: &str = "\
The topic needs cleanup.policy=compact. Records within min.compaction.lag.ms stay, and so do tombstones within delete.retention.ms.

Examples:
  strand topic compact users --wait";

const ERASE_HELP: &str = "\
Writes a tombstone to each partition that has the key, and compacts the whole topic. With --wait it ends when no file of any replica \
holds an earlier value. The key itself stays in its tombstone for delete.retention.ms.

Examples:
  strand topic erase users --key user-17 --wait
  strand topic erase users --key-base64 AAAAEQ== --wait";

/// Keep only the last record of each key, now
#[derive(Debug, Args)]
#[command(after_help = COMPACT_HELP)]
pub(crate) struct CompactArgs {
    /// The topic
    name: String,
    #[command(flatten)]
    wait: WaitArgs,
}

/// Remove all values of a key from every replica of a compacted topic
#[derive(Debug, Args)]
#[command(after_help = ERASE_HELP)]
pub(crate) struct EraseArgs {
    #[command(flatten)]
    topic: CompactArgs,
    /// The key, as text
    #[arg(
        long,
        required_unless_present = "key_base64",
        allow_hyphen_values = true
    )]
    key: Option<String>,
    /// The key, in Base64
    #[arg(long, value_name = "KEY", conflicts_with = "key", value_parser = |text: &str| BASE64_STANDARD.decode(text).map(Vec::into_boxed_slice))]
    key_base64: Option<Box<[u8]>>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(crate) async fn compact(args: CompactArgs, session: &CliSession) -> Result<(), CliError> {
    let (name, began) = (&args.name, Instant::now());
    let orders = args
        .wait
        .answered(session.admin().compact_topic(name))
        .await?;
    let bytes = await_replicas(&args, began, &orders, session).await?;
    let line = match bytes {
        Some(bytes) => format!(
            "{name} is compacted; its replicas hold {}",
            readable::size(bytes.cast_signed())
        ),
        None => format!("{name} is being compacted"),
    };
    session.write(
        &json!({"name": name, "done": args.wait.wait, "bytes": bytes}),
        &line,
    )
}

pub(crate) async fn erase(args: EraseArgs, session: &CliSession) -> Result<(), CliError> {
    let CompactArgs { name, wait } = &args.topic;
    require_confirmation(
        args.yes,
        &format!("Erase all values of this key from {name}?"),
        "nothing was erased",
    )?;
    let key = args
        .key_base64
        .as_deref()
        .or(args.key.as_deref().map(str::as_bytes));
    let began = Instant::now();
    let orders = wait
        .limited(session.admin().erase_key(name, key.unwrap_or_default()))
        .await?;
    await_replicas(&args.topic, began, &orders, session).await?;
    let found = Vec::from_iter(
        orders
            .iter()
            .filter(|it| it.had_key)
            .map(|it| it.partition.get()),
    );
    let state = match wait.wait {
        true => "no replica has any now",
        false => "the replicas are being cleaned",
    };
    let line = format!(
        "the key had values in {} of {name}; {state}",
        quantity(found.len() as u64, "partition")
    );
    session.write(
        &json!({"name": name, "done": wait.wait, "partitions": found}),
        &line,
    )
}

/// With `--wait`, returns the bytes of all replicas once they have carried out the orders.
async fn await_replicas(
    args: &CompactArgs,
    began: Instant,
    orders: &[CompactionOrder],
    session: &CliSession,
) -> Result<Option<u64>, CliError> {
    if !args.wait.wait {
        return Ok(None);
    }
    session.discover_brokers().await;
    let numbers = BTreeMap::from_iter(orders.iter().map(|it| (it.partition, it.number)));
    let mut bytes = 0;
    let ask = async || {
        let mut replicas = session.admin().describe_compaction(&args.name).await?;
        let total = replicas.len() as u64;
        bytes = replicas
            .iter()
            .filter_map(|it| it.statistics)
            .map(|it| it.bytes)
            .sum();
        replicas.retain(|it| {
            it.statistics.map(|it| it.completed) < numbers.get(&it.partition).copied()
        });
        Ok(WaitProgress {
            done: total - replicas.len() as u64,
            total,
            note: replicas.iter().find_map(obstacle).unwrap_or_default(),
            is_over: replicas.is_empty(),
        })
    };
    until_done(
        &args.wait.after(began.elapsed()),
        session,
        "replicas cleaned",
        ask,
    )
    .await?;
    Ok(Some(bytes))
}

fn obstacle(replica: &CompactedReplica) -> Option<String> {
    let place = replica
        .broker
        .map_or("a replaced disk".to_owned(), |id| format!("broker {id}"));
    Some(format!(
        "partition {} on {place}: {}",
        replica.partition,
        replica.problem.as_ref()?
    ))
}
