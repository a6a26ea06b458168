//! `strand bench consume`.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use model::Offset;
use strandline_client::{BatchConsumer, BatchConsumerSettings, TopicPartition};
use tokio::time::{Instant, sleep_until};

use super::latency::BenchResult;
use super::pace::Quota;

use crate::consume::plan::{ConsumePlan, ConsumeSelection, ConsumeStart};
use crate::failure::CliError;
use crate::parsers::duration;
use crate::progress;
use crate::session::CliSession;

const AFTER_HELP: &str = "\
Examples:
  strand bench consume                          read what `strand bench produce` wrote
  strand bench consume orders --duration 10s";

/// An effectively infinite timeout, used without `--duration`.
const FAR: Duration = Duration::from_secs(365 * 86_400);

/// Measure consumer performance
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct BenchConsumeArgs {
    /// The topic
    #[arg(default_value = "strand-bench")]
    topic: String,
    /// Number of records [default: all existing records]
    #[arg(long, value_name = "N")]
    records: Option<u64>,
    /// Maximum run time
    #[arg(long, value_name = "TIME", value_parser = duration)]
    duration: Option<Duration>,
    /// Number of concurrent streams, which share the partitions
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    streams: u32,
}

pub(crate) async fn run(args: BenchConsumeArgs, session: &CliSession) -> Result<(), CliError> {
    // With a count or a duration, newly written records are read too.
    let until_end = args.records.is_none() && args.duration.is_none();
    let settings = BatchConsumerSettings::default();
    let wanted = ConsumeSelection {
        topic: &args.topic,
        partition: None,
        start: ConsumeStart::Beginning,
        until_end,
        retry_for: settings.retry_for,
    };
    let plan = ConsumePlan::make(session, wanted).await?;
    let records = args.records.or_else(|| plan.records());
    let progress = progress::records(records);
    let quota = Quota::new(records, args.duration);
    let ends = Rc::new(plan.ends);
    let streams = args.streams as usize;
    let running = (0..streams).map(|number| {
        let starts = plan.starts.iter().skip(number).step_by(streams).cloned();
        let consumer = BatchConsumer::subscribe(&session.client, starts, settings.clone());
        stream(consumer, Rc::clone(&ends), quota.clone(), progress.clone())
    });
    let total = BenchResult::of_all(running).await?;
    progress.finish_and_clear();
    total.show(&args.topic, "NEXT CHUNK AFTER", session)
}

/// Reads over one stream until the quota is used up or the ends are reached. Batches are checked, not decompressed.
async fn stream(
    mut consumer: BatchConsumer,
    ends: Rc<Option<BTreeMap<TopicPartition, Offset>>>,
    quota: Quota,
    progress: ProgressBar,
) -> Result<BenchResult, CliError> {
    let mut measured = BenchResult::new()?;
    let far = Instant::now() + FAR;
    while !quota.is_used_up() {
        let asked = Instant::now();
        let next = tokio::select! {
            next = consumer.next() => next?,
            () = quota.used_up() => None,
            () = sleep_until(quota.until().unwrap_or(far)) => None,
        };
        let Some(chunk) = next else { break };
        measured.latencies.record(asked.elapsed());
        for batch in chunk.batches() {
            let batch = batch?;
            let records = u64::try_from(batch.header().record_count()).unwrap_or_default();
            quota.take(records);
            progress.inc(records);
            measured.records += records;
            measured.batches += 1;
            measured.bytes += batch.total_bytes() as u64;
        }
        let end = ends
            .as_ref()
            .as_ref()
            .and_then(|ends| ends.get(&chunk.partition));
        if end.is_some_and(|end| chunk.next_offset >= *end) {
            consumer.unsubscribe(&chunk.partition);
        }
    }
    Ok(measured)
}
