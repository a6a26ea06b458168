//! `strand queue list` and `describe`. The names in JSON are part of the command line's contract.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, or_dash, write_json, write_json_lines, write_line, write_table};
use cli_records::session::CliSession;
use readable::millis_of;
use serde_json::{Value, json};
use strandline_client::{
    Admin, DeadLetterAction, MessageCounts, OverflowAction, QueueDescription, QueueOptions,
    QueuePartitionDescription,
};

use super::search::QueueSearchArgs;
use crate::amqp_table;
use crate::stats::{known, known_number};
use crate::waiting::answered;

const LIST_HELP: &str = "\
Examples:
  strand queue list
  strand queue list --vhost shop --prefix mail. --json
  strand queue list --all-vhosts --sort oldest --limit 10       where messages have waited longest

Every option but --prefix implies --wide. Rates are messages per second; `?` is unknown.";

const DESCRIBE_HELP: &str = "\
Examples:
  strand queue describe mail
  strand queue describe billing:orders --json        the share group billing, in the topic orders";

pub(super) const HEADINGS: [&str; 8] = [
    "QUEUE",
    "KIND",
    "READY",
    "DELAYED",
    "HELD",
    "DEAD",
    "CONSUMERS",
    "OLDEST",
];

/// List the queues
#[derive(Debug, Args)]
#[command(after_help = LIST_HELP)]
pub(super) struct ListQueuesArgs {
    /// Only queues whose names start with this prefix
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: String,
    #[command(flatten)]
    search: Option<QueueSearchArgs>,
}

/// Show a queue's counts and settings
#[derive(Debug, Args)]
#[command(after_help = DESCRIBE_HELP)]
pub(super) struct DescribeQueueArgs {
    /// The queue
    name: String,
}

pub(super) async fn list(
    args: ListQueuesArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    if let Some(search) = args.search {
        return search.run(admin, session).await;
    }
    let queues = answered(admin.list_queues(&args.prefix)).await?;
    if queues.iter().any(|queue| queue.counts.is_none()) {
        notice("warning: some counts are missing, because a leader did not answer");
    }
    if session.json() {
        return write_json_lines(queues.iter().map(queue_json));
    }
    if queues.is_empty() {
        return write_line("no queues");
    }
    write_table(HEADINGS, queues.iter().map(queue_row))
}

pub(super) async fn describe(
    args: DescribeQueueArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let queue = answered(admin.describe_queue(&args.name)).await?;
    if session.json() {
        let mut shown = queue_json(&queue);
        shown["partitions"] = Value::Array(
            queue
                .partitions
                .iter()
                .map(|one| partition_json(&queue, one))
                .collect(),
        );
        shown["dropped"] = json!(queue.dropped);
        return write_json(&shown);
    }
    write_table(HEADINGS, [queue_row(&queue)])?;
    if let Some(counts) = queue.counts.filter(|_| queue.kind != "stream") {
        write_line(&format!(
            "\nin total: {} delivered, {} redelivered, {} acknowledged, {} died",
            counts.delivered_total,
            counts.redelivered_total,
            counts.acknowledged_total,
            counts.dead_total
        ))?;
        write_line(&format!(
            "dropped: {}",
            known(queue.dropped.as_ref(), drop_list)
        ))?;
    }
    if !queue.partitions.is_empty() {
        write_line("")?;
        let headings = ["PARTITION", "START", "READY", "DELAYED", "HELD", "DEAD"];
        write_table(headings, queue.partitions.iter().map(partition_row))?;
    }
    write_line("")?;
    write_table(["SETTING", "VALUE"], setting_rows(&queue))
}

fn drop_list(by_reason: &BTreeMap<String, u64>) -> String {
    let parts: Vec<_> = by_reason
        .iter()
        .map(|(reason, count)| format!("{count} {reason}"))
        .collect();
    match parts.is_empty() {
        true => "none".to_owned(),
        false => parts.join(", "),
    }
}

pub(super) fn queue_row(queue: &QueueDescription) -> [String; 8] {
    let count = |pick: fn(MessageCounts) -> u64| known_number(queue.counts.map(pick));
    // A stream has no leases.
    let leased = |pick| match queue.kind.as_str() {
        "stream" => "-".to_owned(),
        _ => count(pick),
    };
    let consumers = queue.counts.filter(|_| counts_consumers(queue));
    let oldest =
        |counts: MessageCounts| or_dash(counts.oldest_age.map(|age| format!("{}s", age.as_secs())));
    [
        queue.name.clone(),
        queue.kind.clone(),
        count(|counts| counts.ready),
        leased(|counts| counts.delayed),
        leased(|counts| counts.held),
        leased(|counts| counts.dead),
        known_number(consumers.map(|counts| counts.consumers)),
        known(queue.counts, oldest),
    ]
}

/// A stream's readers and a share group's members do not attach to the queue.
fn counts_consumers(queue: &QueueDescription) -> bool {
    queue.kind != "stream" && queue.share_group.is_none()
}

fn partition_row(partition: &QueuePartitionDescription) -> [String; 6] {
    [
        partition.partition.to_string(),
        or_dash(partition.start),
        partition.counts.ready.to_string(),
        partition.counts.delayed.to_string(),
        partition.counts.held.to_string(),
        partition.counts.dead.to_string(),
    ]
}

/// The settings that have a value, named as the options of `create`.
fn setting_rows(queue: &QueueDescription) -> Vec<[String; 2]> {
    let options = &queue.options;
    let time = |time: Option<Duration>| time.map(|time| format!("{time:?}"));
    let number = |number: Option<u64>| number.map(|number| number.to_string());
    let flag = |is_set: bool| is_set.then(|| "yes".to_owned());
    let arguments = Some(amqp_table::to_text(&queue.arguments)).filter(|text| !text.is_empty());
    let settings = [
        ("vhost", Some(queue.vhost.clone())),
        ("topic", queue.topic.clone()),
        ("share-group", queue.share_group.clone()),
        (
            "lease",
            time(options.lease).map(|lease| {
                format!(
                    "{lease} (not for AMQP consumers, which hold a message until they settle it)"
                )
            }),
        ),
        ("attempts", number(options.attempts)),
        ("backoff", time(options.backoff)),
        ("max-backoff", time(options.backoff_max)),
        ("ttl", time(options.message_ttl)),
        ("max-priority", number(options.priority_max)),
        ("max-length", number(options.length_max)),
        ("max-bytes", number(options.bytes_max)),
        (
            "overflow",
            options.overflow.map(overflow_name).map(str::to_owned),
        ),
        ("max-held", number(options.held_max)),
        (
            "dead-letters",
            options
                .dead_letters
                .map(dead_letters_name)
                .map(str::to_owned),
        ),
        ("dead-letter-exchange", options.dead_letter_exchange.clone()),
        (
            "dead-letter-routing-key",
            options.dead_letter_routing_key.clone(),
        ),
        ("amqp-type", Some(queue.amqp_type.clone())),
        ("transient", flag(!queue.is_durable)),
        ("auto-delete", flag(queue.is_auto_delete)),
        ("exclusive", flag(queue.is_exclusive)),
        ("policy", queue.policy.clone()),
        ("arguments", arguments),
    ];
    let settings = settings.into_iter();
    settings
        .filter_map(|(name, value)| Some([name.to_owned(), value?]))
        .collect()
}

fn overflow_name(action: OverflowAction) -> &'static str {
    match action {
        OverflowAction::DropHead => "drop-head",
        OverflowAction::Reject => "reject",
        OverflowAction::RejectAndDeadLetter => "reject-and-dead-letter",
    }
}

fn dead_letters_name(action: DeadLetterAction) -> &'static str {
    match action {
        DeadLetterAction::Keep => "keep",
        DeadLetterAction::Discard => "discard",
        DeadLetterAction::Forward => "forward",
    }
}

pub(super) fn queue_json(queue: &QueueDescription) -> Value {
    json!({
        "vhost": queue.vhost,
        "name": queue.name,
        "kind": queue.kind,
        "amqp_type": queue.amqp_type,
        "topic": queue.topic,
        "share_group": queue.share_group,
        "durable": queue.is_durable,
        "auto_delete": queue.is_auto_delete,
        "exclusive": queue.is_exclusive,
        "settings": options_json(&queue.options),
        "arguments": amqp_table::to_json(&queue.arguments),
        "policy": queue.policy,
        "counts": queue.counts.as_ref().map(|counts| counts_json(queue, counts)),
    })
}

fn options_json(options: &QueueOptions) -> Value {
    json!({
        "lease_ms": options.lease.map(millis_of),
        "attempts": options.attempts,
        "backoff_ms": options.backoff.map(millis_of),
        "max_backoff_ms": options.backoff_max.map(millis_of),
        "ttl_ms": options.message_ttl.map(millis_of),
        "max_priority": options.priority_max,
        "max_length": options.length_max,
        "max_bytes": options.bytes_max,
        "overflow": options.overflow.map(overflow_name),
        "max_held": options.held_max,
        "dead_letters": options.dead_letters.map(dead_letters_name),
        "dead_letter_exchange": options.dead_letter_exchange,
        "dead_letter_routing_key": options.dead_letter_routing_key,
    })
}

fn counts_json(queue: &QueueDescription, counts: &MessageCounts) -> Value {
    json!({
        "ready": counts.ready,
        "delayed": counts.delayed,
        "held": counts.held,
        "dead": counts.dead,
        // Only a list knows the size of its messages.
        "bytes": queue.topic.is_none().then_some(counts.bytes),
        "consumers": counts_consumers(queue).then_some(counts.consumers),
        "delivered_total": counts.delivered_total,
        "redelivered_total": counts.redelivered_total,
        "acknowledged_total": counts.acknowledged_total,
        "dead_total": counts.dead_total,
        "oldest_age_ms": counts.oldest_age.map(millis_of),
    })
}

fn partition_json(queue: &QueueDescription, partition: &QueuePartitionDescription) -> Value {
    json!({
        "partition": partition.partition.get(),
        "start": partition.start.map(|offset| offset.get()),
        "counts": counts_json(queue, &partition.counts),
    })
}
