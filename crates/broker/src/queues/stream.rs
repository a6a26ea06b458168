//! Reads a stream: a topic's records by offset, without leases.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, SelectAll};
use model::batch::Record;
use model::{Offset, PartitionIndex, Timestamp};
use tokio::time::{Instant, sleep, sleep_until};
use topology::QueueDefinition;

use super::deleted;
use super::logs::{LogPoint, QueueLogId};
use super::subscription::RETRY_INTERVAL;
use crate::{Broker, QueueError};

/// A cursor's partitions share this many bytes of read-ahead.
const FETCH_BYTES: usize = 512 << 10;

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

type Fetched = Result<(PartitionIndex, Vec<Record>), QueueError>;

/// A reader of all partitions of a stream.
pub struct StreamCursor {
    broker: Arc<Broker>,
    queue: Arc<QueueDefinition>,
    partitions: SelectAll<BoxStream<'static, Fetched>>,
    fetched: VecDeque<(PartitionIndex, Record)>,
    next_look: Instant,
}

impl Broker {
    /// Starts to read a stream.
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
            StreamStart::Ago(age) => LogPoint::Time(self.clock.now().minus(age)),
        };
        let mut cursor = StreamCursor {
            broker: self.clone(),
            queue: queue.clone(),
            partitions: SelectAll::new(),
            fetched: VecDeque::new(),
            next_look: Instant::now() + LOOK_INTERVAL,
        };
        let logs = self.logs_of(queue)?;
        let bytes_max = FETCH_BYTES / logs.len().max(1);
        for log in logs {
            let mut from = self.offset_in(&log, point).await?;
            if let StreamStart::Offset(wanted) = start {
                from = from.min(Offset::new(wanted));
            }
            cursor.add(log, from, bytes_max);
        }
        Ok(cursor)
    }

    async fn fetch_some(
        self: &Arc<Self>,
        log: &QueueLogId,
        from: &mut Offset,
        bytes_max: usize,
    ) -> Fetched {
        loop {
            match self.fetch_from(log, *from, bytes_max, POLL_WAIT).await {
                Ok(records) => {
                    if let Some(last) = records.last() {
                        *from = last.offset.next();
                        return Ok((log.partition, records));
                    }
                }
                Err(error) if error.is_transient() => sleep(RETRY_INTERVAL).await,
                Err(error) => return Err(error),
            }
        }
    }
}

impl StreamCursor {
    /// Waits for at least one record, and returns up to `count` of about `bytes_max`. Cancel-safe.
    pub async fn next(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<(PartitionIndex, Record)>, QueueError> {
        while self.fetched.is_empty() {
            tokio::select! {
                biased;
                () = sleep_until(self.next_look) => self.look()?,
                Some(fetched) = self.partitions.next() => {
                    let (partition, records) = fetched?;
                    self.fetched.extend(records.into_iter().map(|record| (partition, record)));
                }
            }
        }
        let mut bytes = 0;
        let fits = |(_, record): &&(_, Record)| {
            let is_below = bytes < bytes_max;
            bytes += record.value.as_ref().map_or(0, bytes::Bytes::len);
            is_below
        };
        let wanted = self.fetched.iter().take(count as usize);
        let fitting = wanted.take_while(fits).count().max(1);
        Ok(self.fetched.drain(..fitting).collect())
    }

    fn look(&mut self) -> Result<(), QueueError> {
        self.next_look = Instant::now() + LOOK_INTERVAL;
        let number = self.queue.number;
        if self.broker.topology(|known| known.was_deleted(number)) {
            return Err(deleted(&self.queue));
        }
        let logs = self.broker.logs_of(&self.queue)?;
        let bytes_max = FETCH_BYTES / logs.len().max(1);
        for log in logs.into_iter().skip(self.partitions.len()) {
            self.add(log, Offset::ZERO, bytes_max);
        }
        Ok(())
    }

    fn add(&mut self, log: QueueLogId, from: Offset, bytes_max: usize) {
        let state = (self.broker.clone(), log, from);
        let fetches = stream::unfold(state, move |(broker, log, mut from)| async move {
            let fetched = broker.fetch_some(&log, &mut from, bytes_max).await;
            Some((fetched, (broker, log, from)))
        });
        self.partitions.push(fetches.boxed());
    }
}
