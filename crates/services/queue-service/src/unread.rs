//! Messages that are held for a client, but whose records are not read yet.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::PartitionIndex;
use model::batch::Record;
use queues::{HandedRun, LeaseClaim, MessageId, MessageRun, Settlement};
use topology::QueueDefinition;

use crate::logs::{LeasedRecords, QueueLogId};
use crate::{MessageLease, QueueError, QueueService};

/// A leased message. The receiver must acknowledge, reject or requeue it.
#[derive(Clone, Debug)]
pub struct QueueDelivery {
    /// The lease.
    pub lease: MessageLease,
    /// A lower bound on the time that was left on a timed lease when the record was read.
    pub lease_left: Option<Duration>,
    /// Earlier deliveries that count towards the delivery limit.
    pub failures: u32,
    /// Whether a client may have seen it before.
    pub is_redelivered: bool,
    /// The message.
    pub record: Record,
}

/// Held messages of one log, in delivery order. Dropping it returns them to the queue.
pub(crate) struct UnreadRuns {
    service: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
    log: QueueLogId,
    runs: VecDeque<HandedRun>,
    /// The read in progress. It survives a cancelled [`UnreadRuns::read`]; otherwise frequent cancellations would keep
    /// any read from finishing.
    reading: Option<BoxFuture<'static, Result<LeasedRecords, QueueError>>>,
}

impl UnreadRuns {
    pub(crate) fn new(
        service: &Arc<QueueService>,
        queue: &Arc<QueueDefinition>,
        log: &QueueLogId,
        runs: Vec<HandedRun>,
    ) -> Self {
        Self {
            service: service.clone(),
            queue: queue.clone(),
            log: log.clone(),
            runs: runs.into(),
            reading: None,
        }
    }

    pub(crate) fn partition(&self) -> PartitionIndex {
        self.log.partition
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// The number of messages.
    pub(crate) fn len(&self) -> u64 {
        let counts = self.runs.iter().map(|run| u64::from(run.messages.count));
        counts.sum()
    }

    /// Whether one of the messages is on its last delivery attempt.
    pub(crate) fn has_last_attempt(&self) -> bool {
        (self.runs.iter()).any(|run| self.queue.settings.is_last_attempt(run.failures))
    }

    pub(crate) fn extend(&mut self, runs: Vec<HandedRun>) {
        self.runs.extend(runs);
    }

    /// Makes the last messages of the last read unread again.
    pub(crate) fn put_back(&mut self, deliveries: Vec<QueueDelivery>) {
        for delivery in deliveries.into_iter().rev() {
            if let LeaseClaim::Serial(serial) = delivery.lease.claim {
                self.runs.push_front(HandedRun {
                    messages: MessageRun::one(delivery.lease.message),
                    serial,
                    failures: delivery.failures,
                    is_redelivered: delivery.is_redelivered,
                });
            }
        }
    }

    /// Resolves once the earlier operations on the log are answered.
    pub(crate) fn flushed(&self) -> BoxFuture<'static, ()> {
        let link = self.service.queue_link(&self.log);
        async move { link.flushed().await }.boxed()
    }

    /// Returns the messages to the queue.
    pub(crate) fn release(&mut self) {
        *self = Self::new(&self.service, &self.queue, &self.log, Vec::new());
    }

    /// Reads the first messages, and leaves out those whose leases had ended before. Cancel-safe.
    pub(crate) async fn read(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<QueueDelivery>, QueueError> {
        let reading = self.reading.get_or_insert_with(|| {
            let service = self.service.clone();
            let log = self.log.clone();
            let queue = self.queue.number;
            let runs = first_messages(&self.runs, count.max(1));
            async move { service.read_leased(&log, queue, &runs, bytes_max).await }.boxed()
        });
        let read = reading.await;
        self.reading = None;
        Ok(self.deliver(read?))
    }

    fn deliver(&mut self, read: LeasedRecords) -> Vec<QueueDelivery> {
        let mut deliveries = Vec::with_capacity(read.records.len());
        let mut records = read.records.into_iter().peekable();
        let mut covered = read.covered;
        while let Some(run) = self.runs.front_mut().filter(|_| covered > 0) {
            let count = covered.min(run.messages.count);
            let ids = run.messages.first.0..run.messages.first.0 + u64::from(count);
            while let Some((message, record)) = records.next_if(|(id, _)| ids.contains(&id.0)) {
                deliveries.push(QueueDelivery {
                    lease: MessageLease {
                        partition: self.log.partition,
                        message,
                        claim: LeaseClaim::Serial(run.serial),
                    },
                    lease_left: read.lease_left,
                    failures: run.failures,
                    is_redelivered: run.is_redelivered,
                    record,
                });
            }
            covered -= count;
            run.messages.first = MessageId(ids.end);
            run.messages.count -= count;
            if run.messages.count == 0 {
                self.runs.pop_front();
            }
        }
        deliveries
    }
}

impl Drop for UnreadRuns {
    fn drop(&mut self) {
        if !self.runs.is_empty() {
            let runs = self.runs.iter().map(HandedRun::lease).collect();
            (self.service).settle_runs(&self.queue, self.log.partition, runs, Settlement::Unsent);
        }
    }
}

/// The runs of the first `count` messages. The result stops before a message that appears a second time, because it was
/// leased again after its lease ended. Records are matched with their runs by id, so an id must not repeat.
fn first_messages(runs: &VecDeque<HandedRun>, mut count: u32) -> Vec<HandedRun> {
    let mut first: Vec<HandedRun> = Vec::new();
    for mut run in runs.iter().copied() {
        let ids = run.messages.ids();
        let overlaps = |earlier: &HandedRun| {
            earlier.messages.first.0 < ids.end && ids.start < earlier.messages.ids().end
        };
        if count == 0 || (run.serial > 1 && first.iter().any(overlaps)) {
            break;
        }
        run.messages.count = run.messages.count.min(count);
        count -= run.messages.count;
        first.push(run);
    }
    first
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(first: u64, count: u32, serial: u32) -> HandedRun {
        let first = MessageId(first);
        HandedRun {
            messages: MessageRun { first, count },
            serial,
            failures: serial - 1,
            is_redelivered: serial > 1,
        }
    }

    #[test]
    fn a_read_takes_the_first_messages_and_no_message_twice() {
        let runs = VecDeque::from([run(4, 3, 1), run(0, 2, 2), run(5, 1, 2)]);
        assert_eq!(first_messages(&runs, 4), [run(4, 3, 1), run(0, 1, 2)]);
        assert_eq!(first_messages(&runs, 9), [run(4, 3, 1), run(0, 2, 2)]);
    }
}
