//! Reads a stream: a topic's records by offset, without leases.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use model::batch::Record;
use model::{Offset, PartitionIndex, Timestamp};
use replication::ByteShare;
use tokio::time::{Instant, sleep, sleep_until};
use topology::QueueDefinition;

use crate::logs::{LogPoint, QueueLogId, payload_bytes};
use crate::operate::deleted;
use crate::subscription::RETRY_INTERVAL;
use crate::{QueueError, QueueService};

/// A cursor's partitions share this many bytes of read-ahead.
const FETCH_BYTES: usize = 512 << 10;

/// The size of a fetch that reads records again after they were discarded for lack of read-ahead memory.
const REFETCH_BYTES: usize = 16 << 10;

/// The limit for the records that all cursors of a broker keep between reads.
pub(crate) const READ_AHEAD_BYTES_MAX: u64 = 64 << 20;

/// One long poll for records.
const POLL_WAIT: Duration = Duration::from_secs(3);

/// How often a cursor looks for added partitions and for its queue's deletion.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Where a reader starts in each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamStart {
    /// At the log start.
    First,
    /// At the last batch.
    Last,
    /// At the next record that is written.
    Next,
    /// At this offset, or at the nearest end of the log.
    Offset(u64),
    /// At the first batch that reaches this time.
    Time(Timestamp),
    /// As `Time`, counted back from now.
    Ago(Duration),
}

/// The unread records of one fetch; at least one.
struct StreamReadAhead {
    log: QueueLogId,
    records: VecDeque<Record>,
    /// The records' share of the read-ahead budget. `None` until the first read.
    memory: Option<ByteShare>,
}

/// A reader of all partitions of a stream.
pub struct StreamCursor {
    service: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
    partitions: usize,
    /// A fetch for each partition, except the partition of `ahead`.
    fetches: FuturesUnordered<BoxFuture<'static, Result<StreamReadAhead, QueueError>>>,
    ahead: Option<StreamReadAhead>,
    next_look: Instant,
}

impl QueueService {
    /// Starts to read a stream.
    #[boxed]
    pub async fn read_stream(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        start: StreamStart,
    ) -> Result<StreamCursor, QueueError> {
        let point = match start {
            StreamStart::First => LogPoint::Start,
            StreamStart::Last => LogPoint::LastBatch,
            StreamStart::Next | StreamStart::Offset(_) => LogPoint::End,
            StreamStart::Time(time) => LogPoint::Time(time),
            StreamStart::Ago(age) => LogPoint::Time(self.broker.clock().now().minus(age)),
        };
        let logs = self.logs_of(queue)?;
        let mut cursor = StreamCursor {
            service: self.clone(),
            queue: queue.clone(),
            partitions: logs.len(),
            fetches: FuturesUnordered::new(),
            ahead: None,
            next_look: Instant::now() + LOOK_INTERVAL,
        };
        for log in logs {
            let mut from = self.offset_in(&log, point).await?;
            if let StreamStart::Offset(wanted) = start {
                from = from.min(Offset::new(wanted));
            }
            cursor.start_fetch(log, from, FETCH_BYTES);
        }
        Ok(cursor)
    }

    async fn fetch_some(
        self: Arc<Self>,
        log: QueueLogId,
        from: Offset,
        bytes_max: usize,
    ) -> Result<StreamReadAhead, QueueError> {
        let records = loop {
            match self.fetch_from(&log, from, bytes_max, POLL_WAIT).await {
                Ok(records) if records.is_empty() => {}
                Ok(records) => break records,
                Err(error) if error.is_transient() => sleep(RETRY_INTERVAL).await,
                Err(error) => return Err(error),
            }
        };
        Ok(StreamReadAhead {
            log,
            records: records.into(),
            memory: None,
        })
    }
}

impl StreamCursor {
    /// Waits for at least one record, and returns up to `count` of about `bytes_max`. Cancel-safe; an error ends the
    /// cursor.
    pub async fn next(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<(PartitionIndex, Record)>, QueueError> {
        let mut ahead = loop {
            if let Some(ahead) = self.ahead.take() {
                break ahead;
            }
            tokio::select! {
                biased;
                () = sleep_until(self.next_look) => self.look()?,
                Some(fetched) = self.fetches.next() => self.ahead = Some(fetched?),
            }
        };
        let mut bytes = 0;
        let fits = |record: &&Record| {
            let is_below = bytes < bytes_max;
            bytes += record.value.as_ref().map_or(0, bytes::Bytes::len);
            is_below
        };
        let wanted = ahead.records.iter().take(count as usize);
        let fitting = wanted.take_while(fits).count().max(1);
        if ahead.memory.is_none() && fitting < ahead.records.len() {
            // The records share buffers, so the whole fetch counts.
            let size = ahead.records.iter().map(memory_of).sum();
            ahead.memory = self.service.read_ahead.try_take(size);
        }
        let partition = ahead.log.partition;
        let read = ahead.records.drain(..fitting);
        let read: Vec<_> = read.map(|record| (partition, record)).collect();
        let from = read
            .last()
            .map_or(Offset::ZERO, |(_, last)| last.offset.next());
        if ahead.records.is_empty() {
            self.start_fetch(ahead.log, from, FETCH_BYTES);
        } else if ahead.memory.is_none() {
            self.start_fetch(ahead.log, from, REFETCH_BYTES);
        } else {
            self.ahead = Some(ahead);
        }
        Ok(read)
    }

    /// How many records the cursor has buffered for the next read.
    pub fn buffered(&self) -> usize {
        self.ahead.as_ref().map_or(0, |ahead| ahead.records.len())
    }

    fn look(&mut self) -> Result<(), QueueError> {
        self.next_look = Instant::now() + LOOK_INTERVAL;
        let number = self.queue.number;
        if self.service.topology(|known| known.was_deleted(number)) {
            return Err(deleted(&self.queue));
        }
        let logs = self.service.logs_of(&self.queue)?;
        let known = self.partitions;
        self.partitions = known.max(logs.len());
        for log in logs.into_iter().skip(known) {
            self.start_fetch(log, Offset::ZERO, FETCH_BYTES);
        }
        Ok(())
    }

    /// Adds a fetch for one partition's share of `bytes_max`. The fetch starts when the next read polls it.
    fn start_fetch(&mut self, log: QueueLogId, from: Offset, bytes_max: usize) {
        let service = self.service.clone();
        let parts = self.partitions.max(1);
        self.fetches.push(Box::pin(async move {
            let mut bytes_max = bytes_max.div_ceil(parts);
            // The reply may wait while another partition is read, so it counts as read-ahead.
            let budget = &service.read_ahead;
            let share = (parts > 1).then(|| budget.try_take(bytes_max as u64));
            if matches!(share, Some(None)) {
                bytes_max = bytes_max.min(REFETCH_BYTES.div_ceil(parts));
            }
            service.fetch_some(log, from, bytes_max).await
        }));
    }
}

pub(crate) fn memory_of(record: &Record) -> u64 {
    let payload = payload_bytes(&record.key, &record.value, &record.headers);
    (size_of::<Record>() + size_of_val(record.headers.as_slice()) + payload) as u64
}
