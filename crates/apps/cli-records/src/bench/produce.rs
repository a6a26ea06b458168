//! `strand bench produce`.

use std::collections::{BTreeMap, VecDeque};
use std::num::NonZeroU32;
use std::rc::Rc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use indicatif::ProgressBar;
use model::batch::{Batch, Codec};
use model::{Durability, PartitionIndex, Timestamp, TopicName};
use strandline_client::{
    BatchDelivery, BatchProducer, BatchProducerSettings, CallError, Client, Delivered, NewTopic,
    OutgoingBatch, ProduceError, Reason,
};
use tokio::time::Instant;

use super::latency::BenchResult;
use super::load::BatchShape;
use super::pace::{Quota, SendSchedule};

use crate::failure::CliError;
use crate::output::notice;
use crate::parsers::{byte_count, duration, topic_name};
use crate::produce::Compression;
use crate::progress;
use crate::session::CliSession;
use crate::timer::reached;

const AFTER_HELP: &str = "\
Examples:
  strand bench produce --records 10000000 --record-bytes 100
  strand bench produce --streams 64 --in-flight 1 --batch-records 10 --record-bytes 100
  strand bench produce --rate 50000 --duration 1m        latency counted from when a record was due";

/// Measure producer performance
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct BenchProduceArgs {
    /// The topic; created if missing, and not deleted afterwards
    #[arg(default_value = "strand-bench")]
    topic: String,
    /// Number of records [default: 1000000, or unlimited with --duration]
    #[arg(long, value_name = "N")]
    records: Option<u64>,
    /// Maximum run time
    #[arg(long, value_name = "TIME", value_parser = duration)]
    duration: Option<Duration>,
    /// Size of each record's value
    #[arg(long, value_name = "SIZE", default_value = "1000", value_parser = byte_count)]
    record_bytes: u64,
    /// Size of each batch
    #[arg(long, value_name = "SIZE", default_value = "64KiB", value_parser = byte_count)]
    batch_bytes: u64,
    /// Records per batch, instead of --batch-bytes
    #[arg(long, value_name = "N", conflicts_with = "batch_bytes", value_parser = clap::value_parser!(u32).range(1..))]
    batch_records: Option<u32>,
    /// Number of concurrent streams
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    streams: u32,
    /// Batches in flight on each stream
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..))]
    in_flight: u32,
    /// Records per second over all streams [default: unlimited]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// Number of partitions, if the topic is created [default: 1]
    #[arg(long, value_name = "N")]
    partitions: Option<u32>,
    /// Durability, if the topic is created [default: fsync]
    #[arg(long, value_enum, ignore_case = true)]
    durability: Option<DurabilityChoice>,
    /// Compression codec
    #[arg(long, value_enum, ignore_case = true, default_value_t = Compression::None)]
    compression: Compression,
}

/// When a record counts as acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum DurabilityChoice {
    Fsync,
    PageCache,
}

impl From<DurabilityChoice> for Durability {
    fn from(choice: DurabilityChoice) -> Self {
        match choice {
            DurabilityChoice::Fsync => Self::Fsync,
            DurabilityChoice::PageCache => Self::PageCache,
        }
    }
}

/// Record count without `--records` and `--duration`.
const RECORDS_DEFAULT: u64 = 1_000_000;

pub(crate) async fn run(args: BenchProduceArgs, session: &CliSession) -> Result<(), CliError> {
    let name = topic_name(&args.topic)?;
    let partitions = open_topic(&args, session).await?;
    let record_bytes = usize::try_from(args.record_bytes).unwrap_or(usize::MAX);
    let shape = match args.batch_records {
        Some(records) => BatchShape {
            records,
            record_bytes,
        },
        None => BatchShape::filling(args.batch_bytes, record_bytes),
    };
    let records = args
        .records
        .or_else(|| args.duration.is_none().then_some(RECORDS_DEFAULT));
    let progress = progress::records(records);
    let now = Timestamp::from_system_time(std::time::SystemTime::now());
    let plan = Rc::new(ProduceBenchPlan {
        client: session.client.clone(),
        topic: name,
        partitions,
        batch: shape.batch(args.compression.into(), shape.records, now)?,
        codec: args.compression.into(),
        shape,
        quota: Quota::new(records, args.duration),
        progress: progress.clone(),
    });
    let settings = BatchProducerSettings {
        in_flight_batches_max: args.in_flight as usize,
        in_flight_bytes_max: u32::MAX as usize,
        // Idempotence would limit each partition to five batches in flight.
        idempotent: false,
        ..BatchProducerSettings::default()
    };
    let streams = args.streams;
    let running = (0..streams).map(|number| {
        let pace = args
            .rate
            .map(|rate| SendSchedule::new(rate, shape.records, number, streams));
        stream(Rc::clone(&plan), settings.clone(), number, pace)
    });
    let total = BenchResult::of_all(running).await?;
    progress.finish_and_clear();
    total.show(&args.topic, "BATCH ACKNOWLEDGED AFTER", session)
}

/// State shared by all streams.
struct ProduceBenchPlan {
    client: Client,
    topic: TopicName,
    partitions: NonZeroU32,
    batch: Batch,
    codec: Codec,
    shape: BatchShape,
    quota: Quota,
    progress: ProgressBar,
}

/// A batch that has no result yet.
struct PendingBenchBatch {
    at: Instant,
    records: u64,
    bytes: u64,
    delivery: BatchDelivery,
}

/// Sends over one stream until the quota is exhausted: on schedule with `pace`, otherwise as fast as results arrive.
async fn stream(
    plan: Rc<ProduceBenchPlan>,
    settings: BatchProducerSettings,
    number: u32,
    mut pace: Option<SendSchedule>,
) -> Result<BenchResult, CliError> {
    let producer = BatchProducer::open(&plan.client, settings);
    let mut partition = PartitionIndex::new(number % plan.partitions);
    let mut measured = BenchResult::new()?;
    let mut sent: VecDeque<PendingBenchBatch> = VecDeque::new();
    let mut more = true;
    while more || !sent.is_empty() {
        let due = pace.as_ref().map_or_else(Instant::now, SendSchedule::due);
        let due = plan.quota.until().map_or(due, |until| due.min(until));
        let is_early = due > Instant::now();
        let result = tokio::select! {
            biased;
            result = async { Some((&mut sent.front_mut()?.delivery).await) }, if !sent.is_empty() => result,
            () = reached(due), if more => None,
        };
        if is_early && let Some(pace) = &mut pace {
            pace.note_waking(Instant::now());
        }
        if let Some(result) = result {
            if let Some(first) = sent.pop_front() {
                settle(&plan, result, &first, &mut measured)?;
            }
            continue;
        }
        let records = plan.quota.take(plan.shape.records.into());
        more = records > 0;
        if more {
            let (bytes, delivery) = send(&plan, &producer, partition, records).await?;
            let at = pace
                .as_mut()
                .map_or_else(Instant::now, SendSchedule::advance);
            sent.push_back(PendingBenchBatch {
                at,
                records,
                bytes,
                delivery,
            });
            partition = PartitionIndex::new((partition.get() + 1) % plan.partitions);
        }
    }
    producer.close().await?;
    Ok(measured)
}

/// Sends a batch once the window has capacity. Returns its size in bytes and its delivery.
async fn send(
    plan: &ProduceBenchPlan,
    producer: &BatchProducer,
    partition: PartitionIndex,
    records: u64,
) -> Result<(u64, BatchDelivery), CliError> {
    let whole = plan.shape.records;
    let last = match u32::try_from(records) {
        Ok(records) if records < whole => Some(plan.shape.batch(
            plan.codec,
            records,
            plan.batch.header().base_timestamp(),
        )?),
        _ => None,
    };
    let batch = last.as_ref().unwrap_or(&plan.batch);
    let outgoing = OutgoingBatch::encoded(plan.topic.clone(), partition, batch);
    let delivery = producer
        .send(outgoing)
        .await
        .map_err(|error| CliError::failed("ABANDONED", error.to_string()))?;
    Ok((batch.total_bytes() as u64, delivery))
}

fn settle(
    plan: &ProduceBenchPlan,
    result: Result<Delivered, ProduceError>,
    sent: &PendingBenchBatch,
    measured: &mut BenchResult,
) -> Result<(), CliError> {
    if let Err(error) = result {
        plan.quota.end();
        return Err(error.into());
    }
    measured.latencies.record(sent.at.elapsed());
    measured.records += sent.records;
    measured.batches += 1;
    measured.bytes += sent.bytes;
    plan.progress.inc(sent.records);
    Ok(())
}

/// Creates the topic if it is missing, and returns its partition count.
async fn open_topic(args: &BenchProduceArgs, session: &CliSession) -> Result<NonZeroU32, CliError> {
    let durability =
        Durability::from(args.durability.unwrap_or(DurabilityChoice::Fsync)).to_string();
    let new = NewTopic {
        name: args.topic.clone(),
        partitions: Some(i32::try_from(args.partitions.unwrap_or(1)).unwrap_or(i32::MAX)),
        configs: BTreeMap::from([("durability".to_owned(), durability.clone())]),
        ..NewTopic::default()
    };
    let topic = match session.admin().create_topic(new).await {
        Ok(created) => created.topic,
        Err(CallError::Refused(refusal)) if refusal.is(Reason::TopicExists) => {
            session.admin().get_topic(&args.topic).await?
        }
        // Write suffices for an existing topic.
        Err(CallError::Refused(refusal)) if refusal.is(Reason::NotAllowed) => {
            let found = session.admin().get_topic(&args.topic).await;
            found.map_err(|_| refusal)?
        }
        Err(error) => return Err(error.into()),
    };
    let count = topic.partitions.len();
    let other_count = args
        .partitions
        .filter(|wanted| *wanted as usize != count)
        .map(|_| format!("--partitions {count}"));
    let actual = topic
        .config("durability")
        .filter(|_| args.durability.is_some());
    let other_durability = actual
        .filter(|actual| *actual != durability)
        .map(|actual| format!("--durability {actual}"));
    for option in other_count.into_iter().chain(other_durability) {
        notice(&format!(
            "warning: {} exists, so this measures {option}; name a new topic for another value",
            args.topic
        ));
    }
    let partitions = u32::try_from(count).ok().and_then(NonZeroU32::new);
    partitions.ok_or_else(|| {
        CliError::failed(
            "MALFORMED_ANSWER",
            format!("{} has no partition", args.topic),
        )
    })
}
