//! Counts the messages and consumers of queues.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use futures_util::future::{join_all, try_join_all};
use model::PartitionIndex;
use queues::{QueueCounts, QueueOperation};
use tokio::time::timeout;
use topology::{QueueDefinition, QueueStorage};

use crate::logs::{LogPoint, QueueLogId};
use crate::{QueueError, QueueService};

/// A listing does not wait longer for a log without a leader.
const LISTING_WAIT_MAX: Duration = Duration::from_secs(3);

/// A queue's counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueStatus {
    /// Of the whole queue. For a stream, `ready` counts the topic's records.
    pub total: QueueCounts,
    /// Of each of its logs.
    pub partitions: Vec<(PartitionIndex, QueueCounts)>,
}

impl QueueService {
    /// A queue's counts, after this broker's earlier publishes and settlements.
    #[boxed]
    pub async fn queue_status(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
    ) -> Result<QueueStatus, QueueError> {
        let logs = self.logs_of(queue)?;
        let counts = try_join_all(logs.iter().map(|log| self.count_in(log, queue))).await?;
        Ok(QueueStatus {
            total: counts.iter().fold(QueueCounts::default(), add),
            partitions: logs.iter().map(|log| log.partition).zip(counts).collect(),
        })
    }

    async fn count_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: &Arc<QueueDefinition>,
    ) -> Result<QueueCounts, QueueError> {
        if let QueueStorage::Stream { .. } = queue.storage {
            let start = self.offset_in(log, LogPoint::Start).await?;
            let end = self.offset_in(log, LogPoint::End).await?;
            return Ok(QueueCounts {
                ready: end.since(start),
                ..QueueCounts::default()
            });
        }
        self.queue_link(log).flushed().await;
        let numbers = [queue.number];
        let mut counts = self.counts_in(log, &numbers).await?.pop().flatten();
        if counts.is_none() && queue.topic().is_some() {
            // The window has not reached this partition yet.
            let touch = vec![(log.clone(), QueueOperation::Touch)];
            self.operate(queue, touch).await?;
            counts = self.counts_in(log, &numbers).await?.pop().flatten();
        }
        Ok(counts.unwrap_or_default())
    }

    /// The counts of many queues, with one request per queue log; `None` where a log does not answer.
    #[boxed]
    pub async fn queue_totals(
        self: &Arc<Self>,
        queues: &[Arc<QueueDefinition>],
    ) -> Vec<Option<QueueCounts>> {
        let mut lists = BTreeMap::<_, Vec<usize>>::new();
        let mut groups = Vec::new();
        for (at, queue) in queues.iter().enumerate() {
            match queue.storage {
                QueueStorage::List { log } => lists.entry(log).or_default().push(at),
                _ => groups.push(vec![at]),
            }
        }
        groups.extend(lists.into_values());
        let ask = |group: &Vec<usize>| {
            let group = group.iter().map(|at| queues[*at].clone()).collect();
            timeout(LISTING_WAIT_MAX, self.totals_of(group))
        };
        let asked: Vec<_> = groups.iter().map(ask).collect();
        let answers = join_all(asked).await;
        let mut totals = vec![None; queues.len()];
        for (group, answer) in groups.iter().zip(answers) {
            if let Ok(Ok(counts)) = answer {
                for (at, counts) in group.iter().zip(counts) {
                    totals[*at] = Some(counts);
                }
            }
        }
        totals
    }

    /// The counts of lists in one log, or of one other queue.
    async fn totals_of(
        self: &Arc<Self>,
        queues: Vec<Arc<QueueDefinition>>,
    ) -> Result<Vec<QueueCounts>, QueueError> {
        let Some(first) = queues.first() else {
            return Ok(Vec::new());
        };
        let QueueStorage::List { log } = first.storage else {
            return Ok(vec![self.queue_status(first).await?.total]);
        };
        let numbers: Vec<_> = queues.iter().map(|queue| queue.number).collect();
        let counts = self.counts_in(&self.log_of(first, log)?, &numbers).await?;
        Ok(counts.into_iter().map(Option::unwrap_or_default).collect())
    }
}

/// Adds a partition's counts. Each consumer is attached to every partition.
fn add(sum: QueueCounts, one: &QueueCounts) -> QueueCounts {
    QueueCounts {
        ready: sum.ready + one.ready,
        delayed: sum.delayed + one.delayed,
        held: sum.held + one.held,
        dead: sum.dead + one.dead,
        bytes: sum.bytes + one.bytes,
        consumers: sum.consumers.max(one.consumers),
        delivered_total: sum.delivered_total + one.delivered_total,
        redelivered_total: sum.redelivered_total + one.redelivered_total,
        accepted_total: sum.accepted_total + one.accepted_total,
        dead_total: sum.dead_total + one.dead_total,
        oldest_age: sum.oldest_age.max(one.oldest_age),
        window_start: None,
    }
}
