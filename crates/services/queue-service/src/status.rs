//! Counts the messages and consumers of queues.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use futures_util::future::{join_all, try_join_all};
use model::PartitionIndex;
use queues::QueueCounts;
use tokio::time::timeout;
use topology::{QueueDefinition, QueueStorage};

use crate::logs::{LogPoint, QueueLogId};
use crate::{QueueError, QueueService};

/// How long a listing waits for a log, which may have no leader.
const LISTING_WAIT_MAX: Duration = Duration::from_secs(3);

/// A queue's counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueStatus {
    /// The counts of the whole queue. For a stream, `ready` counts the topic's records.
    pub total: QueueCounts,
    /// The counts in each of the queue's logs.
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
        let counts = self.counts_in(log, &numbers).await?.pop().flatten();
        if let (None, QueueStorage::Window { starts, .. }) = (&counts, &queue.storage) {
            // The window is not configured in this partition yet, and counting must not write. So compute the counts
            // that the window will start with.
            let declared = starts.get(log.partition.get() as usize).copied();
            let start = self.offset_in(log, LogPoint::Start).await?;
            let end = self.offset_in(log, LogPoint::End).await?;
            let start = declared.unwrap_or(start).min(end).max(start);
            return Ok(QueueCounts {
                ready: end.since(start),
                window_start: Some(start),
                ..QueueCounts::default()
            });
        }
        Ok(counts.unwrap_or_default())
    }

    /// The counts of windows in each of their partitions, with one request per partition. A log that does not answer
    /// within `wait_max` gives an error.
    #[boxed]
    pub async fn window_counts(
        self: &Arc<Self>,
        windows: &[Arc<QueueDefinition>],
        wait_max: Duration,
    ) -> Vec<Vec<(PartitionIndex, Result<QueueCounts, QueueError>)>> {
        let mut by_log = BTreeMap::<_, Vec<usize>>::new();
        for (at, window) in windows.iter().enumerate() {
            // A window whose topic is deleted has no partitions.
            for log in self.logs_of(window).unwrap_or_default() {
                by_log.entry(log).or_default().push(at);
            }
        }
        let mut calls = Vec::new();
        for (log, indexes) in &by_log {
            let windows = indexes.iter().map(|at| &windows[*at]).collect();
            calls.push(timeout(wait_max, self.count_windows_in(log, windows)));
        }
        let answers = join_all(calls).await;
        let mut all = vec![Vec::new(); windows.len()];
        for ((log, indexes), answer) in by_log.iter().zip(answers) {
            let answer = answer.unwrap_or_else(|_| {
                let reason = format!(
                    "no leader of partition {} of `{}` answered within {wait_max:?}; try again",
                    log.partition, log.topic
                );
                Err(QueueError::Unavailable { reason })
            });
            for (position, at) in indexes.iter().enumerate() {
                let counts = answer.as_ref().map(|counts| counts[position]);
                all[*at].push((log.partition, counts.map_err(Clone::clone)));
            }
        }
        all
    }

    /// Counts several windows in one log with a single request. A window that the log does not know yet needs further
    /// requests.
    async fn count_windows_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        windows: Vec<&Arc<QueueDefinition>>,
    ) -> Result<Vec<QueueCounts>, QueueError> {
        let numbers: Vec<_> = windows.iter().map(|window| window.number).collect();
        let mut all = Vec::with_capacity(windows.len());
        for (window, counts) in windows
            .into_iter()
            .zip(self.counts_in(log, &numbers).await?)
        {
            all.push(match counts {
                Some(counts) => counts,
                None => self.count_in(log, window).await?,
            });
        }
        Ok(all)
    }

    /// The counts of many queues, with one request per queue log; `None` where a log does not answer.
    #[boxed]
    pub async fn queue_totals(
        self: &Arc<Self>,
        queues: &[Arc<QueueDefinition>],
    ) -> Vec<Option<QueueCounts>> {
        self.queue_totals_within(queues, LISTING_WAIT_MAX).await
    }

    /// Like [`Self::queue_totals`], but waits up to `wait_max` for each log's answer.
    #[boxed]
    pub async fn queue_totals_within(
        self: &Arc<Self>,
        queues: &[Arc<QueueDefinition>],
        wait_max: Duration,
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
            timeout(wait_max, self.totals_of(group))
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

    /// The counts of several lists that share a log, or of a single window or stream.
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
        dropped: sum.dropped.plus(&one.dropped),
    }
}
