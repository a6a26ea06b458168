//! Writes lines as records: splits the input, fills and sends batches, and collects the results.

use std::collections::VecDeque;
use std::io;
use std::num::NonZeroU32;
use std::pin::{Pin, pin};
use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use model::batch::Codec;
use model::{Offset, PartitionIndex, Timestamp, TopicName};
use strandline_client::{BatchProducer, OutgoingBatch};
use tokio::select;
use tokio::time::{Instant, sleep_until};

use super::batches::OpenBatches;
use super::input::InputReader;
use super::lines::LineSplitter;
use super::placement::LinePartitioner;
use super::record::{LineRecord, RecordShape};
use super::tally::Tally;
use crate::failure::{CliError, ExitKind};
use crate::session::CliSession;
use crate::timer::reached;

/// Batch size limits, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchLimits {
    /// The topic's `max.message.bytes`.
    pub(super) topic: u64,
    /// What the broker's message limit leaves for a batch.
    pub(super) message: u64,
}

#[derive(Debug)]
pub(super) struct LineProducer<'a> {
    pub(super) session: &'a CliSession,
    pub(super) topic: TopicName,
    pub(super) producer: &'a BatchProducer,
    pub(super) placement: LinePartitioner,
    pub(super) shape: RecordShape,
    pub(super) encoder: Option<super::schema::LineEncoder>,
    pub(super) key_encoder: Option<super::schema::LineEncoder>,
    pub(super) codec: Codec,
    pub(super) limits: BatchLimits,
    pub(super) linger: Duration,
    pub(super) batches: OpenBatches,
    pub(super) tally: Tally,
    /// The next line number.
    pub(super) line: u64,
    /// The first line of the batch that is blocked on the producer's window.
    pub(super) waiting: Option<u64>,
    /// The offset that the next batch must get.
    pub(super) expected: Option<Offset>,
    pub(super) is_interrupted: bool,
}

/// How long to wait for in-flight batches after an interrupt.
const LAST_WAIT: Duration = Duration::from_secs(2);

impl LineProducer<'_> {
    /// Writes the input until its end, the first failure or an interrupt, then waits for in-flight batches.
    pub(super) async fn write(
        &mut self,
        input: InputReader,
        splitter: LineSplitter,
        progress: &ProgressBar,
    ) -> Result<(), CliError> {
        let mut interrupt = pin!(tokio::signal::ctrl_c());
        select! {
            biased;
            _ = &mut interrupt => {
                self.is_interrupted = true;
                self.give_up(CliError::failed("INTERRUPTED", "interrupted before all of the input was sent"));
            }
            sent = self.send_all(input, splitter, progress) => sent?,
        }
        if self.tally.has_failed() {
            let unsent = self.batches.first_line().into_iter().chain(self.waiting);
            unsent.for_each(|line| self.tally.leave_out(line));
        }
        self.settle_all(interrupt).await
    }

    /// Sends the input until its end or the first failure. Cancel safe at every await point.
    async fn send_all(
        &mut self,
        mut input: InputReader,
        mut splitter: LineSplitter,
        progress: &ProgressBar,
    ) -> Result<(), CliError> {
        let mut flush_at = Instant::now();
        while !self.tally.has_failed() {
            select! {
                biased;
                settled = self.tally.settle_next(), if self.tally.waits() => settled?,
                chunk = input.next() => match chunk {
                    Some(Ok(chunk)) => {
                        progress.inc(chunk.len() as u64);
                        if self.batches.is_empty() {
                            flush_at = Instant::now() + self.linger;
                        }
                        self.take(chunk, &mut splitter).await?;
                    }
                    Some(Err(error)) => {
                        let message = format!("cannot read the input: {error}");
                        self.give_up(CliError::failed("INPUT", message));
                    }
                    None => {
                        match splitter.finish() {
                            Ok(Some(line)) => self.take_lines(vec![line]).await?,
                            Ok(None) => {}
                            Err(error) => self.give_up(error.into_failure(Some(self.line))),
                        }
                        break;
                    }
                },
                () = reached(flush_at), if !self.batches.is_empty() => self.flush().await?,
            }
        }
        self.flush().await
    }

    /// Waits for in-flight batches; after an interrupt, for at most `LAST_WAIT`.
    async fn settle_all(
        &mut self,
        mut interrupt: Pin<&mut impl Future<Output = io::Result<()>>>,
    ) -> Result<(), CliError> {
        let mut give_up_at = self.is_interrupted.then(|| Instant::now() + LAST_WAIT);
        while self.tally.waits() {
            let give_up_timer =
                sleep_until(give_up_at.unwrap_or_else(|| Instant::now() + LAST_WAIT));
            select! {
                biased;
                settled = self.tally.settle_next() => settled?,
                _ = &mut interrupt, if !self.is_interrupted => {
                    self.is_interrupted = true;
                    give_up_at = Some(Instant::now() + LAST_WAIT);
                    self.give_up(CliError::failed("INTERRUPTED", "interrupted before every record was acknowledged"));
                }
                () = give_up_timer, if give_up_at.is_some() => {
                    self.tally.abandon();
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Processes a chunk's complete lines. Lines before an oversized one are still sent.
    async fn take(
        &mut self,
        mut chunk: Bytes,
        splitter: &mut LineSplitter,
    ) -> Result<(), CliError> {
        let mut lines = Vec::new();
        let error = loop {
            match splitter.next(&mut chunk) {
                Ok(Some(line)) => lines.push(line),
                end => break end.err(),
            }
        };
        self.take_lines(lines).await?;
        if let Some(error) = error.filter(|_| !self.tally.has_failed()) {
            self.flush().await?;
            self.give_up(error.into_failure(Some(self.line)));
        }
        Ok(())
    }

    /// Lines before one that lacks its key or does not fit the schema are still sent. A blank line that cannot be a
    /// record, for either reason, is counted and skipped.
    async fn take_lines(&mut self, lines: Vec<Bytes>) -> Result<(), CliError> {
        let (mut records, mut blank_lines) = (Vec::with_capacity(lines.len()), VecDeque::new());
        let mut verdict = Ok(());
        for (number, line) in (self.line..).zip(lines) {
            let is_blank = line.trim_ascii().is_empty();
            let record = self.shape.take_apart(line);
            let lacks_key = self.shape.lacks_key(&record);
            if is_blank && (lacks_key || self.encoder.is_some()) {
                blank_lines.push_back(number);
            } else if lacks_key {
                verdict = Err(missing_separator(number));
                break;
            } else {
                records.push(record);
            }
        }
        for encoder in self.key_encoder.iter().chain(&self.encoder) {
            // A later failure concerns an earlier line.
            verdict = encoder.encode(&mut records, &self.shape).await.and(verdict);
        }
        for record in records {
            self.skip(&mut blank_lines);
            self.take_line(record).await?;
            if self.tally.has_failed() {
                return Ok(());
            }
        }
        self.skip(&mut blank_lines);
        if let Err(failure) = verdict {
            self.flush().await?;
            self.give_up(failure);
        }
        Ok(())
    }

    /// Advances the line number past the blank lines that come next.
    fn skip(&mut self, blank_lines: &mut VecDeque<u64>) {
        while blank_lines.front() == Some(&self.line) {
            blank_lines.pop_front();
            self.line += 1;
        }
    }

    async fn take_line(&mut self, record: LineRecord) -> Result<(), CliError> {
        let key = record.key.as_deref();
        // Sending a batch moves records without a key to another partition, hence the loop.
        while let Some(partition) = self.placement.of(key)
            && self
                .batches
                .is_too_full_for(partition, self.shape.bytes_max(&record))
        {
            self.send(partition).await?;
        }
        if self.tally.has_failed() {
            return Ok(());
        }
        let Some(partition) = self.placement.of(key) else {
            return self.send_first(record).await;
        };
        self.batches
            .push(partition, self.line, &record, &self.shape);
        self.line += 1;
        if self.batches.is_full(partition) {
            self.send(partition).await?;
        }
        if self.batches.are_too_many() {
            self.flush().await?;
        }
        Ok(())
    }

    /// Sends all open batches.
    async fn flush(&mut self) -> Result<(), CliError> {
        while let Some(partition) = self.batches.earliest()
            && !self.tally.has_failed()
        {
            self.send(partition).await?;
        }
        Ok(())
    }

    /// Sends the open batch of a partition.
    async fn send(&mut self, partition: PartitionIndex) -> Result<(), CliError> {
        let Some(open) = self.batches.take(partition) else {
            return Ok(());
        };
        self.placement.batch_ended(partition);
        let (first_line, records) = (open.first_line, open.builder.len() as u64);
        let batch = match open.builder.build() {
            Ok(batch) => batch,
            Err(error) => {
                let failure =
                    CliError::new(ExitKind::OverLimit, "BATCH_TOO_LARGE", error.to_string());
                self.tally.miss(first_line, failure);
                return Ok(());
            }
        };
        if let Some(failure) = self.limits.check(batch.total_bytes() as u64, first_line) {
            self.tally.miss(first_line, failure);
            return Ok(());
        }
        let mut outgoing = OutgoingBatch::encoded(self.topic.clone(), partition, &batch);
        if let Some(expected) = self.expected {
            outgoing = outgoing.at_offset(expected);
            self.expected = Some(Offset::new(expected.get().saturating_add(records)));
        }
        self.enqueue(outgoing, first_line, records).await
    }

    /// Sends one record while the partition count is unknown, which may create the topic, then fetches the count.
    async fn send_first(&mut self, record: LineRecord) -> Result<(), CliError> {
        let line = self.line;
        self.line += 1;
        let record = self.shape.record(
            record,
            Timestamp::from_system_time(std::time::SystemTime::now()),
        );
        let outgoing = OutgoingBatch::unplaced(self.topic.clone(), record, self.codec);
        self.enqueue(outgoing, line, 1).await?;
        while self.tally.waits() {
            self.tally.settle_next().await?;
        }
        if self.tally.has_failed() {
            return Ok(());
        }
        let topic = match self.session.admin().find_topic(self.topic.as_str()).await {
            // The next record takes this path too.
            Err(error) if error.is_transient() => None,
            found => found?,
        };
        let partitions = topic.map_or(0, |topic| topic.partitions.len());
        if let Some(partitions) = u32::try_from(partitions).ok().and_then(NonZeroU32::new) {
            self.placement = LinePartitioner::spread(partitions, 0);
        }
        Ok(())
    }

    async fn enqueue(
        &mut self,
        batch: OutgoingBatch,
        first_line: u64,
        records: u64,
    ) -> Result<(), CliError> {
        self.waiting = Some(first_line);
        let delivery = self
            .producer
            .send(batch)
            .await
            .map_err(|error| CliError::failed("ABANDONED", error.to_string()))?;
        self.waiting = None;
        self.tally.expect(first_line, records, delivery);
        Ok(())
    }

    /// Records a failure, which stops further input.
    fn give_up(&mut self, failure: CliError) {
        self.tally.miss(self.line, failure);
    }
}

impl BatchLimits {
    /// Returns the error if a batch of this size exceeds a limit.
    fn check(&self, bytes: u64, line: u64) -> Option<CliError> {
        if bytes > self.topic {
            let limit = self.topic;
            let message = format!(
                "the batch starting at line {line} has {bytes} bytes, the topic allows {limit} (max.message.bytes); \
                 send shorter lines or raise the limit with `strand topic alter`"
            );
            return Some(
                CliError::new(ExitKind::OverLimit, "BATCH_TOO_LARGE", message).with("limit", limit),
            );
        }
        (bytes > self.message).then(|| {
            let limit = self.message;
            let message = format!(
                "the batch starting at line {line} has {bytes} bytes, the broker's messages can hold {limit}; \
                 send shorter lines or start the broker with a larger message limit"
            );
            CliError::new(ExitKind::OverLimit, "MESSAGE_TOO_LARGE", message).with("limit", limit)
        })
    }
}

fn missing_separator(line: u64) -> CliError {
    let message = format!(
        "line {line} has no key separator; correct the line or --key-separator, or leave that option out for records that have no key"
    );
    CliError::new(ExitKind::Refused, "INPUT", message).with("line", line)
}
