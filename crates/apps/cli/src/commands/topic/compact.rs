//! `strand topic compact` and `strand topic erase`.

use std::collections::BTreeMap;
use std::time::Instant;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::quantity;
use cli_records::session::CliSession;
use serde_json::json;
use strandline_client::{CompactedReplica, CompactionOrder, ErasureOrders};

use crate::confirm::require_confirmation;
use crate::waiting::{WaitArgs, WaitProgress, until_done};

const COMPACT_HELP: &str = "\
The topic needs cleanup.policy=compact. Records within min.compaction.lag.ms stay, and so do tombstones within delete.retention.ms.

Examples:
  strand topic compact users --wait";

const ERASE_HELP: &str = "\
Writes a tombstone to each partition that has the key, and compacts the whole topic. With --wait it ends when no file of any broker \
holds an earlier value. The key itself stays in its tombstone for delete.retention.ms.

The key is also erased from the error topics of transforms, and from their destinations that have one writer and the same keys. The \
command fails if another destination may keep a copy, or if no record has the key. It does not know the destinations of deleted \
transforms and of earlier versions.

Examples:
  strand topic erase users --key user-17 --wait
  strand topic erase users --key '{\"id\":17}' --wait      a key with a schema, as consume prints it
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
    /// The key, as text; as JSON if it has a schema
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
    let awaited = AwaitedCleaning {
        topic: name,
        orders: &orders,
        with_former_replicas: false,
    };
    let bytes = awaited.wait(&args.wait, began, session).await?;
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
        &format!("Erase all values of this key from {name}, and from what transforms make of it?"),
        "nothing was erased",
    )?;
    let key = args
        .key_base64
        .as_deref()
        .or(args.key.as_deref().map(str::as_bytes));
    let (began, admin) = (Instant::now(), session.admin());
    let erasure = wait
        .limited(admin.erase_key_where_possible(name, key.unwrap_or_default()))
        .await?;
    if erasure.is_unknown_key {
        let mut message = format!(
            "no record of {name} has this key, so nothing was erased; give it as `strand consume {name} --json` prints it"
        );
        if !erasure.unreached.is_empty() {
            message += &format!("; not searched: {}", erasure.unreached.join("; "));
        }
        return Err(CliError::new(ExitKind::NotFound, "UNKNOWN_KEY", message));
    }
    for erased in &erasure.topics {
        let awaited = AwaitedCleaning {
            topic: &erased.topic,
            orders: &erased.orders,
            with_former_replicas: true,
        };
        awaited.wait(wait, began, session).await?;
    }
    let with_key = |erased: &ErasureOrders| {
        let orders = erased.orders.iter().filter(|it| it.had_key);
        Vec::from_iter(orders.map(|it| it.partition.get()))
    };
    let places = erasure.topics.iter().map(|it| {
        let partitions = quantity(with_key(it).len() as u64, "partition");
        format!("{partitions} of {}", it.topic)
    });
    let found = format!(
        "the key had values in {}",
        Vec::from_iter(places).join(", ")
    );
    if !erasure.unreached.is_empty() {
        let message = format!(
            "{found}, which are erased; copies may remain elsewhere: {}",
            erasure.unreached.join("; ")
        );
        return Err(CliError::new(ExitKind::Refused, "COPIES_REMAIN", message));
    }
    let state = match wait.wait {
        true => "no broker has any there now",
        false => "the replicas are being cleaned",
    };
    let mut topics = erasure.topics.iter();
    let own = topics.next().map(with_key);
    let mut json = json!({"name": name, "done": wait.wait, "partitions": own});
    let followed =
        Vec::from_iter(topics.map(|it| json!({"name": it.topic, "partitions": with_key(it)})));
    if !followed.is_empty() {
        json["followed"] = followed.into();
    }
    session.write(
        &json,
        &format!("{found}; {state}; no other topic was searched"),
    )
}

/// The orders of one topic.
struct AwaitedCleaning<'a> {
    topic: &'a str,
    orders: &'a [CompactionOrder],
    /// Whether the other brokers must also have deleted the replicas that have moved away.
    with_former_replicas: bool,
}

impl AwaitedCleaning<'_> {
    /// With `--wait`, returns the bytes of all replicas once they have carried out the orders.
    async fn wait(
        &self,
        wait: &WaitArgs,
        began: Instant,
        session: &CliSession,
    ) -> Result<Option<u64>, CliError> {
        if !wait.wait {
            return Ok(None);
        }
        session.discover_brokers().await;
        let numbers = BTreeMap::from_iter(self.orders.iter().map(|it| (it.partition, it.number)));
        let mut bytes = 0;
        let ask = async || {
            let progress = session.admin().describe_erasure(self.topic).await?;
            let mut replicas = progress.replicas;
            let total = replicas.len() as u64;
            bytes = replicas
                .iter()
                .filter_map(|it| it.statistics)
                .map(|it| it.bytes)
                .sum();
            replicas.retain(|it| {
                it.statistics.map(|it| it.completed) < numbers.get(&it.partition).copied()
            });
            let former = progress
                .former
                .first()
                .filter(|_| self.with_former_replicas);
            let former = former.map(|it| {
                format!(
                    "broker {} may have a former replica: {}",
                    it.broker, it.problem
                )
            });
            Ok(WaitProgress {
                done: total - replicas.len() as u64,
                total,
                is_over: replicas.is_empty() && former.is_none(),
                note: replicas
                    .iter()
                    .find_map(obstacle)
                    .or(former)
                    .unwrap_or_default(),
            })
        };
        until_done(
            &wait.after(began.elapsed()),
            session,
            "replicas cleaned",
            ask,
        )
        .await?;
        Ok(Some(bytes))
    }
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
