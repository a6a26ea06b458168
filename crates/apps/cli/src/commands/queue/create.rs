//! `strand queue create`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use cli_records::failure::CliError;
use cli_records::parsers::{KeyValueArg, assignment, byte_count, duration};
use cli_records::session::CliSession;
use model::{Timestamp, vocabulary};
use readable::parse_millis;
use serde_json::json;
use strandline_client::{
    Admin, DeadLetterAction, NewQueue, OverflowAction, QueueOptions, QueueStart,
};

use super::show::queue_json;
use crate::amqp_table;
use crate::arguments::distinct_keys;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
A queue is a list of the messages sent to it or, with --topic, a window that hands out a topic's records. \
Creating a queue again with the same settings succeeds.

Examples:
  strand queue create mail --attempts 10 --backoff 5s
  strand queue create jobs --max-priority 9 --max-bytes 1GiB --overflow reject
  strand queue create thumbnails --topic uploads --start -1h
  strand queue create orders --amqp-defaults --argument x-queue-type=quorum";

/// Create a queue
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct CreateQueueArgs {
    /// The queue's name: 1 to 255 bytes
    name: String,
    /// Hand out the records of this topic
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// The topic's first record: earliest, latest, or a time such as 2026-01-31T08:00:00Z or -1h [default: earliest]
    #[arg(long, value_name = "T", requires = "topic", value_parser = start, allow_hyphen_values = true)]
    start: Option<QueueStart>,
    #[command(flatten)]
    options: QueueOptionArgs,
    /// An AMQP argument; a value that is valid JSON has that type, any other is text. May be repeated
    #[arg(long = "argument", value_name = "K=V", value_parser = assignment)]
    arguments: Vec<KeyValueArg>,
    /// Use AMQP's defaults: no limit of attempts, no backoff, and dead messages are dropped
    #[arg(long)]
    amqp_defaults: bool,
    /// Declare it as not durable, for AMQP clients that do so; it survives a restart all the same
    #[arg(long)]
    transient: bool,
    /// Delete it when its last consumer leaves
    #[arg(long)]
    auto_delete: bool,
}

#[derive(Debug, Args)]
struct QueueOptionArgs {
    /// How long a worker holds a message, unless it asks for another lease [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    lease: Option<Duration>,
    /// A message dies when this many deliveries have failed; 0 is no limit [default: 5]
    #[arg(long, value_name = "N", value_parser = vocabulary::count)]
    attempts: Option<u64>,
    /// The wait after a message's first failure; it doubles with each further one [default: 1s]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    backoff: Option<Duration>,
    /// The longest such wait [default: 1min]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    max_backoff: Option<Duration>,
    /// How long a message may be ready before it dies [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = duration, conflicts_with = "topic")]
    ttl: Option<Duration>,
    /// The highest priority, up to 255 [default: 0]
    #[arg(long, value_name = "N", conflicts_with = "topic")]
    max_priority: Option<u64>,
    /// The limit of messages that are not held [default: none]
    #[arg(long, value_name = "N", value_parser = vocabulary::count, conflicts_with = "topic")]
    max_length: Option<u64>,
    /// The limit of their size [default: none]
    #[arg(long, value_name = "SIZE", value_parser = byte_count, conflicts_with = "topic")]
    max_bytes: Option<u64>,
    /// What happens at these limits [default: drop-head]
    #[arg(long, value_enum, ignore_case = true, conflicts_with = "topic")]
    overflow: Option<OverflowChoice>,
    /// The limit of messages held by all workers together [default: none]
    #[arg(long, value_name = "N", value_parser = vocabulary::count)]
    max_held: Option<u64>,
    /// What happens to dead messages [default: keep]
    #[arg(
        long,
        value_enum,
        ignore_case = true,
        conflicts_with = "dead_letter_exchange"
    )]
    dead_letters: Option<DeadLetterChoice>,
    /// Publish dead messages to this exchange; '' is the default exchange
    #[arg(long, value_name = "NAME")]
    dead_letter_exchange: Option<String>,
    /// Their routing key [default: the message's own]
    #[arg(long, value_name = "KEY", requires = "dead_letter_exchange")]
    dead_letter_routing_key: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum OverflowChoice {
    /// The oldest ready message dies
    DropHead,
    /// The new message is refused
    #[value(alias = "reject-publish")]
    Reject,
    /// The new message is refused and becomes a dead letter
    #[value(alias = "reject-publish-dlx")]
    RejectAndDeadLetter,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum DeadLetterChoice {
    /// They stay until they are redriven or deleted
    Keep,
    /// They are dropped
    Discard,
}

fn start(text: &str) -> Result<QueueStart, String> {
    match text.to_ascii_lowercase().as_str() {
        "earliest" => Ok(QueueStart::Earliest),
        "latest" => Ok(QueueStart::Latest),
        _ => parse_millis(text).map(|millis| QueueStart::Since(Timestamp::from_millis(millis))),
    }
}

impl QueueOptionArgs {
    fn into_options(self) -> QueueOptions {
        QueueOptions {
            lease: self.lease,
            attempts: self.attempts,
            backoff: self.backoff,
            backoff_max: self.max_backoff,
            message_ttl: self.ttl,
            priority_max: self.max_priority,
            length_max: self.max_length,
            bytes_max: self.max_bytes,
            overflow: self.overflow.map(|choice| match choice {
                OverflowChoice::DropHead => OverflowAction::DropHead,
                OverflowChoice::Reject => OverflowAction::Reject,
                OverflowChoice::RejectAndDeadLetter => OverflowAction::RejectAndDeadLetter,
            }),
            held_max: self.max_held,
            dead_letters: self.dead_letters.map(|choice| match choice {
                DeadLetterChoice::Keep => DeadLetterAction::Keep,
                DeadLetterChoice::Discard => DeadLetterAction::Discard,
            }),
            dead_letter_exchange: self.dead_letter_exchange,
            dead_letter_routing_key: self.dead_letter_routing_key,
        }
    }
}

pub(super) async fn run(
    args: CreateQueueArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    distinct_keys("--argument", args.arguments.clone())?;
    let new = NewQueue {
        name: args.name,
        topic: args.topic,
        start: args.start.unwrap_or_default(),
        options: args.options.into_options(),
        arguments: amqp_table::from_pairs(args.arguments),
        amqp_defaults: args.amqp_defaults,
        is_transient: args.transient,
        is_auto_delete: args.auto_delete,
    };
    let created = answered(admin.create_queue(new)).await?;
    let queue = &created.queue;
    let mut shown = queue_json(queue);
    shown["created"] = json!(created.is_new);
    let line = match (created.is_new, &queue.topic) {
        (false, _) => format!("{} exists already", queue.name),
        (true, None) => format!("{} created", queue.name),
        (true, Some(topic)) => format!(
            "{} created: a {} over the topic {topic}",
            queue.name, queue.kind
        ),
    };
    session.write(&shown, &line)
}
