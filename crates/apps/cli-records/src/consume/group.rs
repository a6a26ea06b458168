//! Copies records to stdout as a member of a consumer group, and commits what was printed.

use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use model::batch::Record;
use model::{Offset, TopicName};
use strandline_client::{
    ConsumeError, ConsumedRecord, Consumer, ConsumerSettings, OffsetsError, StartAt, Subscription,
    TopicPartition,
};
use tokio::time::{sleep, timeout};

use super::decode::{self, FrameDecoder};
use super::format::put_record;
use super::plan::ReadableEnds;
use super::sink::Sink;
use super::{ConsumeArgs, RecordFormat};
use crate::failure::{CliError, ExitKind};
use crate::output::{notice, quantity};
use crate::parsers::topic_name;
use crate::retry::{report_retries, retry_transient};
use crate::session::CliSession;
use crate::signals::interrupted;

/// Approximate size of one write, if enough records are buffered.
const PIECE_BYTES: usize = 64 << 10;
/// Interval between checks for the end offsets.
const END_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of each shutdown step: the last write to stdout, then committing and leaving the group.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

struct GroupPrinter {
    args: ConsumeArgs,
    format: RecordFormat,
    /// The end offsets for `--until-end`.
    ends: Option<BTreeMap<TopicPartition, Offset>>,
    wanted: u64,
    decoder: FrameDecoder,
    /// Resolves on Ctrl-C or SIGTERM.
    stop: Shared<BoxFuture<'static, ()>>,
}

pub(super) async fn run(
    args: ConsumeArgs,
    group: &str,
    format: RecordFormat,
    session: &CliSession,
) -> Result<(), CliError> {
    let topic = topic_name(&args.topic)?;
    let ends = ends(&args, &topic, session).await?;
    let settings = ConsumerSettings {
        commit_interval: Some(COMMIT_INTERVAL),
        processed_by_hand: true,
        start_at: if args.from_beginning {
            StartAt::Earliest
        } else {
            StartAt::Latest
        },
        retry_for: args.timeout,
        client_id: format!("strand-{}", std::process::id()),
        ..ConsumerSettings::default()
    };
    let mut consumer = Consumer::join(&session.client, group, Subscription::to([topic]), settings);
    let trouble = report_retries(consumer.trouble(), args.timeout);
    let sink = Sink::open(args.ends());
    let copy = GroupPrinter {
        decoder: FrameDecoder::new(&args, session),
        wanted: args.max.unwrap_or(u64::MAX),
        ends: ends.filter(|_| args.until_end),
        args,
        format,
        stop: interrupted().shared(),
    };
    let outcome = tokio::select! {
        outcome = copy.run(&mut consumer, &sink) => outcome,
        () = trouble => Ok(()),
    };
    warn_of_missed(&mut consumer);
    let closed = timeout(SHUTDOWN_TIMEOUT, consumer.close()).await;
    let written = timeout(SHUTDOWN_TIMEOUT, sink.close()).await;
    outcome?;
    match closed {
        Ok(closed) => closed?,
        Err(_) => {
            let message =
                "the last printed records may not be committed: no broker responded in time";
            return Err(CliError::new(ExitKind::Unavailable, "TIMED_OUT", message));
        }
    }
    written.unwrap_or(Ok(()))
}

fn warn_of_missed(consumer: &mut Consumer) {
    for (partition, missed) in consumer.take_missed() {
        notice(&format!(
            "warning: skipped {} of {partition}, deleted before the group had read that far",
            quantity(missed, "record")
        ));
    }
}

/// Returns the current end offsets for `--until-end`. Fails if the topic does not exist.
async fn ends(
    args: &ConsumeArgs,
    topic: &TopicName,
    session: &CliSession,
) -> Result<Option<BTreeMap<TopicPartition, Offset>>, CliError> {
    let admin = session.admin();
    let ask = async || {
        let found = admin.get_topic(topic.as_str()).await?;
        let partitions = found.partitions.iter().map(|one| TopicPartition {
            topic: topic.clone(),
            partition: one.partition,
        });
        let partitions: Vec<_> = partitions.collect();
        if !args.until_end {
            return Ok(None);
        }
        let ends = ReadableEnds::find(session, &partitions).await?;
        ends.warn_of_open_transactions(&partitions);
        Ok(Some(partitions.into_iter().zip(ends.readable).collect()))
    };
    retry_transient(args.timeout, OffsetsError::is_transient, ask).await
}

impl GroupPrinter {
    /// Copies until a limit is reached, a signal arrives or stdout is closed.
    async fn run(mut self, consumer: &mut Consumer, sink: &Sink) -> Result<(), CliError> {
        // The last record printed and the first one past the end, by partition, until the reader has taken them.
        let (mut printed, mut ended) = (BTreeMap::new(), BTreeMap::new());
        while self.wanted > 0 && !self.is_at_the_end(consumer) {
            let next = tokio::select! {
                biased;
                () = self.stop.clone() => return Ok(()),
                next = timeout(END_CHECK_INTERVAL, consumer.next()) => next,
            };
            warn_of_missed(consumer);
            let Ok(mut next) = next else { continue };
            let (mut partitions, mut records, mut bytes) = (Vec::new(), Vec::new(), 0);
            let failed = loop {
                match next {
                    Ok(Some(record)) if self.is_past_the_end(&record) => {
                        ended.entry(record.partition).or_insert(record.offset);
                    }
                    Ok(Some(record)) => {
                        let outcome = record.outcome;
                        let (partition, record) = take_apart(record);
                        bytes += decode::size_of(&record);
                        partitions.push((partition, outcome));
                        records.push(record);
                        self.wanted -= 1;
                    }
                    Ok(None) => break None,
                    Err(error) => break Some(error),
                }
                if self.wanted == 0 || bytes >= PIECE_BYTES || records.len() == decode::RECORDS_MAX
                {
                    break None;
                }
                // Add the records that are already buffered.
                match consumer.next().now_or_never() {
                    Some(another) => next = another,
                    None => break None,
                }
            };
            tokio::select! {
                biased;
                decoded = self.decoder.decode(&mut records) => decoded?,
                () = self.stop.clone() => return Ok(()),
            }
            let (mut piece, mut last) = (Vec::new(), 0);
            for ((of, outcome), record) in partitions.into_iter().zip(records) {
                last = piece.len();
                put_record(
                    &mut piece,
                    self.format,
                    &self.args.key_separator,
                    of.partition,
                    &record,
                    outcome,
                );
                printed.insert(of, record.offset);
            }
            if !piece.is_empty() {
                let Some(is_read) = self.write(sink, piece, last).await else {
                    return Ok(());
                };
                if is_read {
                    for (partition, offset) in take(&mut printed) {
                        consumer.processed(&partition, offset);
                    }
                }
            }
            ended.keys().for_each(|partition| consumer.pause(partition));
            // The next member resumes at the first unprinted record. A seek commits all records before it.
            if printed.is_empty() {
                for (partition, first) in take(&mut ended) {
                    consumer.seek(&partition, first);
                }
            }
            failed.map_or(Ok(()), |error: ConsumeError| Err(CliError::from(error)))?;
        }
        Ok(())
    }

    /// Writes records, as [`Sink::offer`]. After a signal, a slow reader gets a grace period.
    async fn write(&self, sink: &Sink, piece: Vec<u8>, last: usize) -> Option<bool> {
        let is_late = async {
            self.stop.clone().await;
            sleep(SHUTDOWN_TIMEOUT).await;
        };
        tokio::select! {
            written = sink.offer(piece, last) => written,
            () = is_late => None,
        }
    }

    /// Whether this member has read all its partitions to their end offsets.
    fn is_at_the_end(&self, consumer: &Consumer) -> bool {
        let is_read = |of: &TopicPartition| {
            let position = consumer.position(of);
            position.is_some_and(|position| position >= self.end_of(of))
        };
        self.ends.is_some() && consumer.is_settled() && consumer.assignment().iter().all(is_read)
    }

    fn is_past_the_end(&self, record: &ConsumedRecord) -> bool {
        self.ends.is_some() && record.offset >= self.end_of(&record.partition)
    }

    /// A partition's end offset at startup; zero for a partition created since.
    fn end_of(&self, partition: &TopicPartition) -> Offset {
        let ends = self.ends.as_ref();
        let end = ends.and_then(|ends| ends.get(partition));
        end.copied().unwrap_or_default()
    }
}

fn take_apart(consumed: ConsumedRecord) -> (TopicPartition, Record) {
    let record = Record {
        offset: consumed.offset,
        timestamp: consumed.timestamp,
        key: consumed.key,
        value: consumed.value,
        headers: consumed.headers,
    };
    (consumed.partition, record)
}
