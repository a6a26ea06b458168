//! Adds another broker's messages to a queue, in order, and stops before the first one that it could not keep.
//!
//! Messages are written in chunks. Each chunk is one log entry, and is sent only after the previous one has committed,
//! so no message overtakes a failed write. A length limit is checked beforehand: if another publisher then exceeds it,
//! the queue's overflow policy applies.
//!
//! A source stream keeps its messages, so a repeated import must know where to resume. The last record of each chunk
//! stores that position in a header.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use model::Offset;
use model::batch::{Record, RecordHeader};
use topology::{AmqpMessage, IMPORT_HEADER, Publication, QueueDefinition, QueueStorage};

use crate::logs::{LogPoint, PendingReply, QueueLogId, record_bytes};
use crate::operate::{deleted, is_stream};
use crate::publish::check;
use crate::{QueueError, QueueService};

/// The records that one step of the search for an import's position reads, and the bytes of one read.
const SEARCH_RECORDS: u64 = 2_000;
const SEARCH_BYTES: usize = 256 << 10;

/// The most record bytes in a chunk of several messages.
const CHUNK_BYTES_MAX: u64 = 2 << 20;
/// Bounds what the batch's header and the position add to a chunk.
const CHUNK_OVERHEAD_BYTES: u64 = 2 << 10;

/// Identifies a message in the source stream of an import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourcePosition {
    /// The message's offset in the source.
    pub offset: u64,
    /// The message's checksum.
    pub checksum: u32,
}

/// How far a call of [`QueueService::import_messages`] got.
#[derive(Debug)]
pub struct ImportProgress {
    /// How many leading messages were committed.
    pub stored: usize,
    /// The error that stopped the next message, if any.
    pub outcome: Result<(), QueueError>,
}

/// The result of one step of the search for an import's position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportPosition {
    /// The source's messages up to and including this one are stored.
    Found(SourcePosition),
    /// Continue the search below this offset.
    Before(Offset),
    /// The stream has no message from the source.
    Missing,
}

impl QueueService {
    /// Stores messages in order. If `source` is a stream, each message comes with its position there.
    #[boxed]
    pub async fn import_messages(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        messages: Vec<(AmqpMessage, Option<SourcePosition>)>,
        source: &str,
    ) -> ImportProgress {
        let mut fitting = Vec::with_capacity(messages.len());
        let rest = self.collect_fitting(queue, &messages, &mut fitting).await;
        let mut stored = 0;
        let written = async {
            let limit = queue.topic().and_then(|(_, id)| {
                self.broker
                    .state(|it| Some(it.topic(id)?.config().batch_bytes_max))
            });
            let bytes_max = limit.unwrap_or(u64::MAX).min(CHUNK_BYTES_MAX);
            while stored < fitting.len() {
                let end = stored + chunk_length(&fitting[stored..], bytes_max);
                let (_, position) = messages[end - 1];
                if let Some(SourcePosition { offset, checksum }) =
                    position.filter(|_| is_stream(queue))
                {
                    fitting[end - 1].headers.push(RecordHeader {
                        key: Bytes::from_static(IMPORT_HEADER),
                        value: Some(format!("{offset} {checksum} {source}").into()),
                    });
                }
                for pending in self.write_chunk(queue, &fitting[stored..end]).await? {
                    pending.wait().await;
                    pending.stored()?;
                    stored += 1;
                }
            }
            rest
        };
        let outcome = written.await;
        // A write to a deleted queue counts as stored, but the source must keep these messages.
        match self.topology(|known| known.was_deleted(queue.number)) {
            true => ImportProgress {
                stored: 0,
                outcome: Err(deleted(queue)),
            },
            false => ImportProgress { stored, outcome },
        }
    }

    /// Returns a pending reply for each message.
    async fn write_chunk(
        self: &Arc<Self>,
        queue: &QueueDefinition,
        chunk: &[Publication],
    ) -> Result<Vec<PendingReply>, QueueError> {
        let QueueStorage::List { log } = queue.storage else {
            return self.append_together(&self.only_log(queue)?, chunk).await;
        };
        let enqueues: Vec<_> = chunk.iter().map(|it| (it.queues.clone(), it)).collect();
        self.queue_link(&self.log_of(queue, log)?)
            .transact(&enqueues, Vec::new(), None)
            .await
    }

    /// Converts messages up to the first that is invalid or exceeds a limit.
    async fn collect_fitting(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        messages: &[(AmqpMessage, Option<SourcePosition>)],
        fitting: &mut Vec<Publication>,
    ) -> Result<(), QueueError> {
        // Only a list has length limits.
        let limits = (queue.settings.length_max, queue.settings.bytes_max);
        let (length_max, bytes_max) = queue.topic().map_or(limits, |_| (None, None));
        let mut length = 0;
        let mut bytes = 0;
        if length_max.or(bytes_max).is_some() {
            let counts = self.queue_status(queue).await?.total;
            length = counts.ready + counts.delayed;
            bytes = counts.bytes;
        }
        for (message, _) in messages {
            let size = message.body.len() as u64;
            if let Some(limit) = bytes_max.filter(|limit| size > *limit) {
                return Err(QueueError::TooLarge { bytes: size, limit });
            }
            length += 1;
            bytes += size;
            if length_max.is_some_and(|max| length > max)
                || bytes_max.is_some_and(|max| bytes > max)
            {
                let queue = queue.path().clone();
                return Err(QueueError::QueueFull { queue });
            }
            let publication = Publication::imported(queue, message)?;
            check(&publication)?;
            self.check_queue_memory(std::slice::from_ref(&publication))?;
            fitting.push(publication);
        }
        Ok(())
    }

    /// Searches a bounded part of a stream for the position that an import from `source` has reached. The part ends at
    /// `before`, or else at the end of the stream.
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
        // The last record usually has the position, so the first step reads only that one.
        let (end, records) = before.map_or((end, 1), |before| (before.min(end), SEARCH_RECORDS));
        let first = Offset::new(end.get().saturating_sub(records)).max(start);
        let mut from = first;
        let mut found = None;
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
            Some(found) => found,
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

/// How many leading messages fit into one chunk; at least 1.
fn chunk_length(messages: &[Publication], bytes_max: u64) -> usize {
    let mut bytes = CHUNK_OVERHEAD_BYTES;
    let fits = |message: &&Publication| {
        bytes += record_bytes(message) as u64;
        bytes <= bytes_max
    };
    messages.iter().take_while(fits).count().max(1)
}

/// The position that a record stores for an import from `source`, as [`ImportPosition::Found`].
fn position_in(record: &Record, source: &str) -> Option<ImportPosition> {
    let header = record.headers.iter().find(|it| it.key == IMPORT_HEADER)?;
    let mut parts = str::from_utf8(header.value.as_ref()?).ok()?.splitn(3, ' ');
    let offset = parts.next()?.parse().ok()?;
    let checksum = parts.next()?.parse().ok()?;
    (parts.next()? == source).then_some(ImportPosition::Found(SourcePosition { offset, checksum }))
}
