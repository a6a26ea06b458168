//! `strand produce`: writes lines as records.

mod batches;
pub mod input;
pub(crate) mod lines;
mod placement;
mod record;
mod schema;
mod tally;
pub mod text;
mod writer;

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use indicatif::ProgressBar;
use model::batch::Codec;
use model::limits::{BATCH_BYTES_DEFAULT, DECOMPRESSED_BYTES_MAX};
use model::{Acks, Offset, PartitionIndex};
use strandline_client::{
    BatchProducer, BatchProducerSettings, CallError, Reason, TopicDescription,
};

use batches::OpenBatches;
use input::InputReader;
use lines::LineSplitter;
use placement::LinePartitioner;
use record::RecordShape;
use tally::Tally;
use text::TextArgs;
use writer::{BatchLimits, LineProducer};

use crate::failure::CliError;
use crate::output;
use crate::parsers::{
    KeyValueArg, Separator, assignment, byte_count, duration, separator, topic_name,
};
use crate::progress;
use crate::retry::retry_transient;
use crate::runtime::CommandFuture;
use crate::session::CliSession;

const AFTER_HELP: &str = "\
Each line is a record, without its \\n or \\r\\n. An empty line is an empty record; with --schema or --key-separator it is skipped. Input that \
begins with a byte order mark is read as UTF-8 or UTF-16, and written as UTF-8. No other byte changes. Input whose lines end in \\r alone is refused.

Examples:
  echo hello | strand produce greetings
  strand produce access-log --file access.log --compression zstd
  strand produce orders --key-separator : --header source=shop < orders.txt
  echo k1:NULL | strand produce state --key-separator : --null-marker NULL      a tombstone
  strand produce orders --schema < orders.jsonl       JSON, encoded by the subject orders-value
  tail -F app.log | strand produce app --json        one line for each acknowledged batch
  strand produce state -p 0 --expect-offset 41 < change      only if the end offset is still 41

Each record is written once, even if it is retried through leader changes and broker restarts, for up to \
--timeout. After a record fails, no later record of its partition is written.

Fails unless every record was acknowledged, and then names the first line that was not.";

/// Write records, one per line
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct ProduceArgs {
    /// The topic; created if missing, unless the broker forbids it
    topic: String,
    /// The input file [default: stdin]
    #[arg(long, short, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The partition for all records [default: by key, or any partition for records without one]
    #[arg(long, short, value_name = "N")]
    partition: Option<u32>,
    /// The separator between key and value, which each line must have (supports \t, \0 and \xHH)
    #[arg(long, value_name = "S", value_parser = separator)]
    key_separator: Option<Separator>,
    /// A value that is exactly this text is written as null: with a key, a tombstone
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    null_marker: Option<String>,
    #[command(flatten)]
    text: TextArgs,

    #[command(flatten)]
    schema: schema::SchemaArgs,
    /// A header for every record; may be repeated
    #[arg(long = "header", short = 'H', value_name = "K=V", value_parser = assignment)]
    headers: Vec<KeyValueArg>,
    /// Compression codec
    #[arg(long, value_enum, ignore_case = true, default_value_t = Compression::None)]
    compression: Compression,
    /// Write only if the first record gets exactly this offset; requires --partition
    #[arg(long, value_name = "OFFSET", requires = "partition")]
    expect_offset: Option<u64>,
    /// The acknowledgement to wait for; with none, records in flight are lost if a broker fails
    #[arg(long, value_enum, ignore_case = true, default_value_t = AcksChoice::Quorum)]
    acks: AcksChoice,
    /// Timeout for reaching a broker at startup, and for each batch's acknowledgement
    #[arg(long, default_value = "30s", value_parser = duration)]
    timeout: Duration,
    /// Maximum size of a batch before compression
    #[arg(long, value_name = "SIZE", default_value = "128KiB", value_parser = byte_count)]
    batch_bytes: u64,
    /// How long a batch waits for more lines
    #[arg(long, value_name = "TIME", default_value = "5ms", value_parser = duration)]
    linger: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl From<Compression> for Codec {
    fn from(compression: Compression) -> Self {
        match compression {
            Compression::None => Self::None,
            Compression::Gzip => Self::Gzip,
            Compression::Snappy => Self::Snappy,
            Compression::Lz4 => Self::Lz4,
            Compression::Zstd => Self::Zstd,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum AcksChoice {
    #[value(alias = "all")]
    Quorum,
    #[value(alias = "0")]
    None,
}

/// Maximum bytes that a message needs in addition to its batch.
const MESSAGE_OVERHEAD_BYTES: u64 = 1024;

/// Runs `strand produce`.
pub fn run(args: ProduceArgs, session: &CliSession) -> CommandFuture<'_> {
    Box::pin(produce(args, session))
}

async fn produce(args: ProduceArgs, session: &CliSession) -> Result<(), CliError> {
    let name = topic_name(&args.topic)?;
    if args.expect_offset.is_some() && args.acks == AcksChoice::None {
        let message =
            "--expect-offset needs --acks quorum: otherwise a refused write would go unnoticed";
        return Err(CliError::usage(message));
    }
    let input = InputReader::open(args.file.as_deref(), args.text)?;
    let ask = async || fetch_topic_and_limits(session, &args.topic).await;
    let (topic, mut limits) = retry_transient(args.timeout, CallError::is_transient, ask).await?;
    let encoder =
        schema::LineEncoder::of(args.schema, &args.topic, session.admin(), args.timeout).await?;
    let key_encoder = match args.key_separator {
        Some(_) if !args.text.raw => {
            schema::LineEncoder::of_keys(
                &args.topic,
                args.null_marker.is_some(),
                session.admin(),
                args.timeout,
            )
            .await?
        }
        _ => None,
    };
    let codec = Codec::from(args.compression);
    let splitter = LineSplitter::new(line_bytes_max(codec, limits), args.text);
    let batch_bytes_max = args.batch_bytes.min(limits.topic).min(limits.message);
    if topic.as_ref().is_some_and(|topic| topic.configs.is_empty()) {
        // Without DescribeConfigs the limit is unknown: lines are batched for the default, and the broker judges longer
        // ones.
        limits.topic = limits.message.max(DECOMPRESSED_BYTES_MAX as u64);
    }
    let settings = BatchProducerSettings {
        acks: match args.acks {
            AcksChoice::Quorum => Acks::Quorum,
            AcksChoice::None => Acks::None,
        },
        delivery_timeout: args.timeout,
        stops_at_failure: true,
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&session.client, settings);
    let progress = if input.is_typed || session.json() {
        ProgressBar::hidden()
    } else {
        progress::bytes(input.length)
    };
    let mut writer = LineProducer {
        session,
        topic: name,
        producer: &producer,
        placement: placement(args.partition, topic.as_ref()),
        shape: RecordShape::new(args.key_separator, args.null_marker, args.headers),
        codec,
        limits,
        linger: args.linger,
        key_encoder,
        encoder,
        batches: OpenBatches::new(
            codec,
            usize::try_from(batch_bytes_max).unwrap_or(usize::MAX),
        ),
        tally: Tally::new(session.json()),
        line: 1,
        waiting: None,
        expected: args.expect_offset.map(Offset::new),
        is_interrupted: false,
    };
    writer.write(input, splitter, &progress).await?;
    let (tally, is_interrupted) = (writer.tally, writer.is_interrupted);
    progress.finish_and_clear();
    if is_interrupted {
        // Do not wait for batches that still have no result.
        return tally.conclude().map(drop);
    }
    let closed = tokio::select! {
        closed = producer.close() => closed,
        _ = tokio::signal::ctrl_c() => return tally.conclude().map(drop),
    };
    let said = tally.conclude()?;
    closed?;
    if session.json() {
        Ok(())
    } else {
        output::write_line(&said)
    }
}

/// Fetches the topic, if it exists, and the batch size limits.
async fn fetch_topic_and_limits(
    session: &CliSession,
    name: &str,
) -> Result<(Option<TopicDescription>, BatchLimits), CallError> {
    let topic = match session.admin().get_topic(name).await {
        Ok(topic) => Some(topic),
        Err(CallError::Refused(refusal)) if refusal.is(Reason::UnknownTopic) => None,
        Err(error) => return Err(error),
    };
    let message = session.admin().describe_cluster().await?.message_bytes_max;
    let of_topic = topic
        .as_ref()
        .and_then(|topic| topic.config("max.message.bytes")?.parse().ok());
    let limits = BatchLimits {
        topic: of_topic.unwrap_or(BATCH_BYTES_DEFAULT),
        message: message.saturating_sub(MESSAGE_OVERHEAD_BYTES),
    };
    Ok((topic, limits))
}

/// The maximum line length. With compression, a line may exceed the batch limit.
fn line_bytes_max(codec: Codec, limits: BatchLimits) -> usize {
    match codec {
        // Allow slightly longer lines, so that the batch check reports the topic's limit.
        Codec::None => {
            usize::try_from(limits.topic.max(limits.message)).unwrap_or(DECOMPRESSED_BYTES_MAX)
        }
        _ => DECOMPRESSED_BYTES_MAX,
    }
}

fn placement(partition: Option<u32>, topic: Option<&TopicDescription>) -> LinePartitioner {
    let partitions =
        topic.and_then(|topic| NonZeroU32::new(u32::try_from(topic.partitions.len()).ok()?));
    match (partition, partitions) {
        (Some(partition), _) => LinePartitioner::Fixed(PartitionIndex::new(partition)),
        (None, Some(partitions)) => LinePartitioner::spread(partitions, std::process::id()),
        (None, None) => LinePartitioner::Unknown,
    }
}
