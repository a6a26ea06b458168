//! Copies records from the broker to stdout.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::ProgressBar;
use model::Offset;
use strandline_client::{BatchConsumer, BatchConsumerSettings, Chunk};

use super::decode::{self, FrameDecoder};
use super::format::put_record;
use super::plan::ConsumePlan;
use super::sink::Sink;
use super::{ConsumeArgs, RecordFormat};
use crate::failure::CliError;
use crate::progress;
use crate::retry::report_retries;
use crate::session::CliSession;

/// Approximate size of one write.
const PIECE_BYTES: usize = 256 << 10;
/// How long to wait for a stalled reader after an interrupt.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct RecordPrinter {
    args: ConsumeArgs,
    format: RecordFormat,
    plan: ConsumePlan,
    /// Remaining number of records.
    wanted: u64,
    progress: ProgressBar,
    decoder: FrameDecoder,
}

impl RecordPrinter {
    pub(super) fn new(
        args: ConsumeArgs,
        format: RecordFormat,
        plan: ConsumePlan,
        session: &CliSession,
    ) -> Self {
        let wanted = args.max.unwrap_or(u64::MAX);
        let total = plan.records().or(args.max).map(|total| total.min(wanted));
        // Records printed to the terminal would garble the bar.
        let shows = !std::io::stdout().is_terminal();
        let progress = if shows {
            progress::records(total)
        } else {
            ProgressBar::hidden()
        };
        Self {
            decoder: FrameDecoder::new(&args, session),
            args,
            format,
            plan,
            wanted,
            progress,
        }
    }

    /// Copies until the end, an interrupt, or stdout is closed.
    pub(super) async fn run(mut self, session: &CliSession) -> Result<(), CliError> {
        let mut consumer = BatchConsumer::subscribe(
            &session.client,
            std::mem::take(&mut self.plan.starts),
            BatchConsumerSettings {
                retry_for: self.args.timeout,
                ..BatchConsumerSettings::default()
            },
        );
        let trouble = report_retries(consumer.trouble(), self.args.timeout);
        let sink = Sink::open(self.args.ends());
        let (outcome, interrupted) = tokio::select! {
            outcome = self.copy(&mut consumer, &sink) => (outcome, false),
            _ = tokio::signal::ctrl_c() => (Ok(()), true),
            () = trouble => (Ok(()), false),
        };
        self.progress.finish_and_clear();
        let written = if interrupted {
            let patient = tokio::time::timeout(SHUTDOWN_TIMEOUT, sink.close());
            patient.await.unwrap_or(Ok(()))
        } else {
            sink.close().await
        };
        outcome?;
        written
    }

    async fn copy(&mut self, consumer: &mut BatchConsumer, sink: &Sink) -> Result<(), CliError> {
        while self.wanted > 0
            && let Some(chunk) = consumer.next().await?
        {
            if !self.copy_chunk(&chunk, sink).await? {
                return Ok(());
            }
            if self
                .end_of(&chunk)
                .is_some_and(|end| chunk.next_offset >= end)
            {
                consumer.unsubscribe(&chunk.partition);
            }
        }
        Ok(())
    }

    /// False if stdout is closed.
    async fn copy_chunk(&mut self, chunk: &Chunk, sink: &Sink) -> Result<bool, CliError> {
        let end = self.end_of(chunk).unwrap_or(Offset::new(u64::MAX));
        let (mut records, mut bytes, mut damage) = (Vec::new(), 0, None);
        for record in chunk.records() {
            let record = match record {
                Ok(record) if record.offset >= end => break,
                Ok(record) => record,
                Err(error) => {
                    damage = Some(error);
                    break;
                }
            };
            bytes += decode::size_of(&record);
            records.push(record);
            self.wanted -= 1;
            if bytes >= PIECE_BYTES || records.len() == decode::RECORDS_MAX {
                bytes = 0;
                if !self.print(chunk, &mut records, sink).await? {
                    return Ok(false);
                }
            }
            if self.wanted == 0 {
                break;
            }
        }
        if !records.is_empty() && !self.print(chunk, &mut records, sink).await? {
            return Ok(false);
        }
        damage.map_or(Ok(true), |error| Err(error.into()))
    }

    /// Takes the records. False if stdout is closed.
    async fn print(
        &mut self,
        chunk: &Chunk,
        records: &mut Vec<model::batch::Record>,
        sink: &Sink,
    ) -> Result<bool, CliError> {
        self.decoder.decode(records).await?;
        self.progress.inc(records.len() as u64);
        let mut piece = Vec::new();
        for record in records.drain(..) {
            put_record(
                &mut piece,
                self.format,
                &self.args.key_separator,
                chunk.partition.partition,
                &record,
                chunk.outcome_at(record.offset),
            );
        }
        Ok(sink.write(piece).await)
    }

    fn end_of(&self, chunk: &Chunk) -> Option<Offset> {
        self.plan.ends.as_ref()?.get(&chunk.partition).copied()
    }
}
