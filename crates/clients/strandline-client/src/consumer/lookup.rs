//! Looks up the start offsets of newly assigned partitions in the background.

use std::collections::BTreeSet;
use std::time::Duration;

use model::Offset;
use rpc::Reason;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::Offsets;
use super::group::{CoordinatorClient, MemberGrant};
use super::settings::{ConsumerSettings, StartAt};
use crate::admin::OffsetPosition;
use crate::batch_consumer::ConsumeError;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;

/// Retry delays after a transient and after a permanent error.
const RETRY_AFTER: Duration = Duration::from_millis(100);
pub(super) const REFUSED_RETRY_AFTER: Duration = Duration::from_secs(1);

/// A partition's start offset.
#[derive(Clone, Debug)]
pub(super) struct StartOffset {
    pub(super) partition: TopicPartition,
    pub(super) at: Offset,
    /// The group's committed offset.
    pub(super) committed: Option<Offset>,
}

/// Handle to a background lookup. Dropping it cancels the lookup.
#[derive(Debug)]
pub(super) struct StartOffsetLookup {
    pub(super) wanted: BTreeSet<TopicPartition>,
    found: mpsc::Receiver<Result<StartOffset, ConsumeError>>,
}

impl StartOffsetLookup {
    /// Starts the lookup after a delay.
    pub(super) fn begin(
        (group, grant): (CoordinatorClient, MemberGrant),
        settings: ConsumerSettings,
        wanted: BTreeSet<TopicPartition>,
        after: Duration,
    ) -> Self {
        // One slot per partition: blocking on a busy consumer would look up an end offset too late.
        let (finds, found) = mpsc::channel(wanted.len().max(1));
        let search = StartOffsetTask {
            group,
            grant,
            settings,
            missing: wanted.clone(),
            finds: finds.clone(),
        };
        tokio::spawn(async move {
            tokio::select! {
                () = finds.closed() => {}
                () = search.run(after) => {}
            }
        });
        Self { wanted, found }
    }

    /// Returns the next start offset or a persistent error; `None` once all are found.
    pub(super) async fn next(&mut self) -> Option<Result<StartOffset, ConsumeError>> {
        let found = self.found.recv().await?;
        if let Ok(start) = &found {
            self.wanted.remove(&start.partition);
        }
        Some(found)
    }
}

struct StartOffsetTask {
    group: CoordinatorClient,
    /// The member identity for commits.
    grant: MemberGrant,
    settings: ConsumerSettings,
    missing: BTreeSet<TopicPartition>,
    finds: mpsc::Sender<Result<StartOffset, ConsumeError>>,
}

impl StartOffsetTask {
    async fn run(mut self, after: Duration) {
        sleep(after).await;
        let mut since = Instant::now();
        loop {
            let trouble = match self.attempt().await {
                Err(error) => error,
                Ok(()) if self.missing.is_empty() => return,
                // The others wait for a transaction, until its timeout at most. That is no failure.
                Ok(()) => {
                    sleep(RETRY_AFTER).await;
                    since = Instant::now();
                    continue;
                }
            };
            let is_transient = trouble.is_transient();
            let should_report = !is_transient || since.elapsed() >= self.settings.retry_for;
            if should_report {
                since = Instant::now();
                // If the channel is full, the error is dropped: the consumer has yet to read the earlier results.
                let _ = self.finds.try_send(Err(trouble));
            }
            sleep(if is_transient {
                RETRY_AFTER
            } else {
                REFUSED_RETRY_AFTER
            })
            .await;
        }
    }

    /// Runs one lookup attempt.
    async fn attempt(&mut self) -> Result<(), ConsumeError> {
        let committed = self.group.committed(&self.missing).await?;
        let mut unknown = Vec::new();
        for (partition, offset) in committed {
            match offset {
                Some(at) => self.find(partition, at, offset).await,
                None => unknown.push(partition),
            }
        }
        if self.settings.start_at == StartAt::Earliest {
            // If the first records are deleted, the first read reports the log start.
            for partition in unknown {
                self.find(partition, Offset::ZERO, None).await;
            }
            return Ok(());
        }
        if unknown.is_empty() {
            return Ok(());
        }
        let admin = self.group.client.admin();
        let found = admin.find_offsets(&unknown, OffsetPosition::Latest).await?;
        let mut trouble = Ok(());
        let mut ends = Offsets::new();
        for (partition, end) in unknown.into_iter().zip(found) {
            match end {
                Ok(end) => drop(ends.insert(partition, end.unwrap_or_default())),
                Err(error) => trouble = Err(error.into()),
            }
        }
        if !ends.is_empty() {
            // Commit now, so that the next owner does not start at a later end offset.
            self.group.commit(&self.grant, &ends).await?;
        }
        for (partition, end) in ends {
            self.find(partition, end, Some(end)).await;
        }
        trouble
    }

    async fn find(&mut self, partition: TopicPartition, at: Offset, committed: Option<Offset>) {
        self.missing.remove(&partition);
        // The consumer may have been dropped.
        let start = StartOffset {
            partition,
            at,
            committed,
        };
        let _ = self.finds.send(Ok(start)).await;
    }
}

/// Whether a later assignment resolves this refusal: the partition does not exist (yet), or belongs to another member.
pub(super) fn is_resolved_by_assignment(refusal: &Refusal) -> bool {
    [
        Reason::UnknownTopic,
        Reason::UnknownPartition,
        Reason::UnknownMember,
        Reason::StaleGeneration,
        Reason::PartitionNotOwned,
    ]
    .into_iter()
    .any(|reason| refusal.is(reason))
}
