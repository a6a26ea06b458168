//! Adds another broker's messages to a queue, in order, and stops before the first one that it could not keep.
//!
//! A source keeps the messages of a stream, so a repeated import must know where to go on. The last record of each call
//! says so in a header. It is written only once the others are committed, so no gap can lie before it.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use model::Offset;
use model::batch::{Record, RecordHeader};
use topology::{AmqpMessage, IMPORT_HEADER, Publication, QueueDefinition};

use crate::logs::{LogPoint, QueueLogId};
use crate::operate::is_stream;
use crate::publish::check;
use crate::{QueueError, QueueService};

/// The records that one step of the search reads, and the bytes of one read.
const SEARCH_RECORDS: u64 = 2_000;
const SEARCH_BYTES: usize = 256 << 10;

/// Bounds what a record and its batch add to a message.
const RECORD_OVERHEAD_BYTES: usize = 4 << 10;

/// The result of one step of the search for an import's position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportPosition {
    /// The source's messages up to this offset are stored.
    Found(u64),
    /// Search on before this offset.
    Before(Offset),
    /// The stream has nothing of that source.
    Missing,
}

impl QueueService {
    /// Returns how many of the messages, from the first, are committed, and why the next one is not. Each comes with its
    /// offset in `source`, if that is a stream.
    #[boxed]
    pub async fn import_messages(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        messages: Vec<(AmqpMessage, Option<u64>)>,
        source: &str,
    ) -> (usize, Result<(), QueueError>) {
        let mut fitting = Vec::with_capacity(messages.len());
        let rest = self.collect_fitting(queue, &messages, &mut fitting).await;
        let last = messages.iter().take(fitting.len()).next_back();
        let position = last
            .and_then(|(_, offset)| *offset)
            .filter(|_| is_stream(queue));
        if let (Some(offset), Some((last, waits))) = (position, fitting.last_mut()) {
            *waits = true;
            last.headers.push(RecordHeader {
                key: Bytes::from_static(IMPORT_HEADER),
                value: Some(format!("{offset} {source}").into()),
            });
        }
        let mut stored = 0;
        let written = async {
            for run in fitting.chunk_by(|_, (_, waits)| !waits) {
                let mut tickets = Vec::with_capacity(run.len());
                for (publication, _) in run {
                    tickets.push(self.publish(std::slice::from_ref(publication)).await);
                }
                for ticket in tickets {
                    ticket.wait().await?;
                    stored += 1;
                }
            }
            rest
        };
        let outcome = written.await;
        // A message for a deleted queue is confirmed, but the source must keep it.
        match self.topology(|known| known.was_deleted(queue.number)) {
            true => (
                0,
                Err(QueueError::Deleted {
                    queue: queue.path().clone(),
                }),
            ),
            false => (stored, outcome),
        }
    }

    /// Converts messages up to the first that is invalid or exceeds a limit. Each comes with whether it must wait for the
    /// outcome of those before it.
    async fn collect_fitting(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        messages: &[(AmqpMessage, Option<u64>)],
        fitting: &mut Vec<(Publication, bool)>,
    ) -> Result<(), QueueError> {
        let settings = &queue.settings;
        let (mut length, mut bytes, mut batch_bytes_max) = (0, 0, u64::MAX);
        let is_limited =
            queue.topic().is_none() && settings.length_max.or(settings.bytes_max).is_some();
        if is_limited {
            let counts = self.queue_status(queue).await?.total;
            (length, bytes) = (counts.ready + counts.delayed, counts.bytes);
        } else if queue.topic().is_some() {
            let id = self.only_log(queue)?.id;
            batch_bytes_max = self
                .broker
                .state(|state| state.topic(id).map_or(0, |it| it.config().batch_bytes_max));
        }
        let mut may_be_refused = false;
        for (message, _) in messages {
            if let Some(limit) = settings
                .bytes_max
                .filter(|max| is_limited && message.body.len() as u64 > *max)
            {
                let bytes = message.body.len() as u64;
                return Err(QueueError::TooLarge { bytes, limit });
            }
            (length, bytes) = (length + 1, bytes + message.body.len() as u64);
            if is_limited
                && (settings.length_max.is_some_and(|max| length > max)
                    || settings.bytes_max.is_some_and(|max| bytes > max))
            {
                return Err(QueueError::QueueFull {
                    queue: queue.path().clone(),
                });
            }
            let publication = Publication::imported(queue, message)?;
            check(&publication)?;
            self.check_queue_memory(std::slice::from_ref(&publication))?;
            fitting.push((publication, may_be_refused));
            // A topic's record has the text headers twice.
            let size = message.body.len() + 2 * message.properties.len() + RECORD_OVERHEAD_BYTES;
            may_be_refused = size as u64 > batch_bytes_max;
        }
        Ok(())
    }

    /// Reads a bounded part of a stream, `before` an offset or at its end.
    #[boxed]
    pub async fn find_import_position(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        source: &str,
        before: Option<Offset>,
    ) -> Result<ImportPosition, QueueError> {
        let log = self.only_log(queue)?;
        let start = self.offset_in(&log, LogPoint::Start).await?;
        let end = self.offset_in(&log, LogPoint::End).await?;
        // Usually the last record has it.
        let (end, records) = before.map_or((end, 1), |before| (before.min(end), SEARCH_RECORDS));
        let first = Offset::new(end.get().saturating_sub(records)).max(start);
        let (mut from, mut found) = (first, None);
        while from < end {
            let records = self
                .fetch_from(&log, from, SEARCH_BYTES, Duration::ZERO)
                .await?;
            found = records
                .iter()
                .rev()
                .find_map(|record| position_in(record, source))
                .or(found);
            from = records.last().map_or(end, |last| last.offset.next());
        }
        Ok(match found {
            Some(offset) => ImportPosition::Found(offset),
            None if first > start => ImportPosition::Before(first),
            None => ImportPosition::Missing,
        })
    }

    fn only_log(&self, queue: &QueueDefinition) -> Result<QueueLogId, QueueError> {
        match <[_; 1]>::try_from(self.logs_of(queue)?) {
            Ok([log]) if is_stream(queue) => Ok(log),
            _ => Err(QueueError::Unsupported {
                queue: queue.path().clone(),
                what: "this import, because it is no stream with one partition",
            }),
        }
    }
}

fn position_in(record: &Record, source: &str) -> Option<u64> {
    let header = record.headers.iter().find(|it| it.key == IMPORT_HEADER)?;
    let (offset, of) = str::from_utf8(header.value.as_ref()?)
        .ok()?
        .split_once(' ')?;
    offset.parse().ok().filter(|_| of == source)
}
