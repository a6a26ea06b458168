//! Reads through the committed batches of one partition, wherever it is led.

use std::ops::ControlFlow;
use std::time::Duration;

use broker::{Broker, LogAddress, LogCallError};
use model::Offset;
use model::batch::Batch;
use replication::process::blocking;
use tokio::time::{Instant, sleep};

use crate::{TransformResult, unavailable};

const READ_BYTES: u64 = 1 << 20;
/// How long a scan waits for a leader, or for a transaction that is open below its end.
const WAIT_MAX: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct LogScan<'a> {
    broker: &'a Broker,
    log: &'a LogAddress,
    /// The first offset that is not read.
    pub(crate) next: Offset,
    /// `None` until the first read, which then sets it to the last stable offset.
    end: Option<Offset>,
    /// The log start, if the scan has had to skip to it.
    pub(crate) deleted_below: Offset,
}

impl<'a> LogScan<'a> {
    /// The first batch may begin before `from`, and the last ones may lie beyond `end`.
    pub(crate) fn new(
        broker: &'a Broker,
        log: &'a LogAddress,
        from: Offset,
        end: Option<Offset>,
    ) -> Self {
        Self {
            broker,
            log,
            next: from,
            end,
            deleted_below: Offset::ZERO,
        }
    }

    /// Adds each batch to `state` until `add` breaks. It runs on a blocking thread, so `add` may decompress.
    pub(crate) async fn fold<T: Send + 'static>(
        &mut self,
        mut state: T,
        add: fn(&mut T, &Batch) -> ControlFlow<()>,
    ) -> TransformResult<T> {
        let mut flow = ControlFlow::Continue(());
        while flow.is_continue()
            && let Some(batches) = self.read().await?
        {
            let adding = move || (batches.iter().try_for_each(|it| add(&mut state, it)), state);
            (flow, state) = blocking(adding).await.map_err(unavailable)?;
        }
        Ok(state)
    }

    /// The next batches; `None` at the end.
    pub(crate) async fn read(&mut self) -> TransformResult<Option<Vec<Batch>>> {
        let began = Instant::now();
        while self.end.is_none_or(|end| self.next < end) {
            let reason = match self.broker.read_log(self.log, self.next, READ_BYTES).await {
                Ok(read) if read.next > self.next || self.end.is_none() => {
                    self.end.get_or_insert(read.end);
                    self.next = self.next.max(read.next);
                    let batches = read.batches.into_iter().flat_map(Batch::split_all);
                    return Ok(Some(batches.collect()));
                }
                Ok(_) => "a transaction is open in it".to_owned(),
                Err(LogCallError::BelowStart(start)) => {
                    (self.next, self.deleted_below) = (start, start);
                    continue;
                }
                Err(error) => error.to_string(),
            };
            if began.elapsed() >= WAIT_MAX {
                return Err(unavailable(format!(
                    "partition {} of `{}` cannot be read now: {reason}",
                    self.log.partition, self.log.topic
                )));
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(None)
    }
}
