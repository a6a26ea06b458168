//! Logs the messages that a rule drops, and counts the messages that are lost when a queue deletes itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use boxed::boxed;
use parking_lot::Mutex;
use queues::{DeadLetterPolicy, QueueNumber};
use tokio::time::{Instant, sleep, timeout};
use topology::{QueueDefinition, QueuePath, TopologyChange};

use crate::operate::is_stream;
use crate::{QueueError, QueueService};

/// A broker logs at most this many lines about drops per [`DROP_LOG_INTERVAL`].
const LINES_MAX: u32 = 20;
pub(crate) const DROP_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// How long a deletion waits for the count of the queue's messages.
const COUNT_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long a deletion waits for the queue's dead letters to be forwarded.
const FORWARD_WAIT_MAX: Duration = Duration::from_secs(2);
const FORWARD_CHECK_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(crate) struct DropLog {
    lines: Mutex<LineBudget>,
    with_queues: AtomicU64,
}

#[derive(Default)]
struct LineBudget {
    since: Option<Instant>,
    written: u32,
    skipped: u64,
}

impl LineBudget {
    /// Returns how many lines were skipped since the last one written, or `None` if this line must be skipped too.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        if self
            .since
            .is_none_or(|since| now >= since + DROP_LOG_INTERVAL)
        {
            self.since = Some(now);
            self.written = 0;
        }
        if self.written == LINES_MAX {
            self.skipped += 1;
            return None;
        }
        self.written += 1;
        Some(std::mem::take(&mut self.skipped))
    }
}

impl DropLog {
    /// Logs a drop, unless too many were logged recently. `messages` states how many were dropped, and why.
    pub(crate) fn write(&self, queue: &QueuePath, messages: &str) {
        if let Some(skipped) = self.lines.lock().admit(Instant::now()) {
            let vhost = &*queue.vhost;
            let queue = &*queue.name;
            let lines_skipped = (skipped > 0).then_some(skipped);
            tracing::warn!(
                vhost,
                queue,
                messages,
                lines_skipped,
                "a queue has dropped messages"
            );
        }
    }
}

impl QueueService {
    /// The messages in the expired, auto-delete and exclusive queues that this broker has deleted since its start.
    pub fn dropped_with_queues(&self) -> u64 {
        self.drops.with_queues.load(Ordering::Relaxed)
    }

    /// Waits briefly for the dead letters of these queues to be forwarded, since a deletion drops them. Returns false
    /// if that takes too long.
    #[boxed]
    pub async fn await_forwarding(self: &Arc<Self>, numbers: &[QueueNumber]) -> bool {
        let forwarded = async {
            for number in numbers {
                while self.has_letters_to_forward(*number).await == Ok(true) {
                    sleep(FORWARD_CHECK_INTERVAL).await;
                }
            }
        };
        timeout(FORWARD_WAIT_MAX, forwarded).await.is_ok()
    }

    pub(crate) async fn has_letters_to_forward(
        self: &Arc<Self>,
        number: QueueNumber,
    ) -> Result<bool, QueueError> {
        match self.topology(|it| it.queue_by_number(number).cloned()) {
            Some(queue) if queue.settings.dead_letters == DeadLetterPolicy::Forward => {
                Ok(self.queue_status(&queue).await?.total.dead > 0)
            }
            _ => Ok(false),
        }
    }

    /// Deletes queues that are unused, or have lost their connection or their topic, and reports their messages.
    pub(crate) async fn delete_unused_queues(
        self: &Arc<Self>,
        numbers: Vec<QueueNumber>,
    ) -> Result<(), QueueError> {
        self.await_forwarding(&numbers).await;
        let queues: Vec<Arc<QueueDefinition>> = self.topology(|known| {
            let queues = numbers.iter().filter_map(|it| known.queue_by_number(*it));
            queues.filter(|queue| !is_stream(queue)).cloned().collect()
        });
        let totals = timeout(COUNT_WAIT_MAX, self.queue_totals(&queues)).await;
        let totals = totals.unwrap_or_else(|_| vec![None; queues.len()]);
        let change = TopologyChange::DeleteQueues(numbers);
        // If nothing has changed, another broker deleted the queues first, and reports their messages.
        if !self.propose_topology(&change).await?.is_changed {
            return Ok(());
        }
        for (queue, counts) in queues.iter().zip(totals) {
            let messages = counts.map(|it| it.ready + it.delayed + it.held + it.dead);
            self.report_unused(queue, messages);
        }
        Ok(())
    }

    /// Counts and logs messages that are deleted with their queue. `None` means that their number is unknown.
    pub(crate) fn report_unused(&self, queue: &QueueDefinition, messages: Option<u64>) {
        (self.drops.with_queues).fetch_add(messages.unwrap_or(0), Ordering::Relaxed);
        if messages != Some(0) {
            let messages = messages.map_or_else(|| "?".to_owned(), |it| it.to_string());
            (self.drops).write(queue.path(), &format!("{messages} queue_unused"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_lines_are_written_and_the_next_one_counts_the_rest() {
        let mut lines = LineBudget::default();
        let now = Instant::now();
        let written: Vec<_> = (0..1000).filter_map(|_| lines.admit(now)).collect();
        assert_eq!(written, [0; 20]);
        assert_eq!(lines.admit(now + DROP_LOG_INTERVAL), Some(980));
    }
}
