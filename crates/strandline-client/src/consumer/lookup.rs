//! Finds out where to begin in partitions that are new to a member of a group, while it goes on with the others.

use std::collections::BTreeSet;
use std::time::Duration;

use model::Offset;
use rpc::Reason;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::Offsets;
use super::group::{Group, Told};
use super::settings::{ConsumerSettings, StartAt};
use crate::admin::OffsetPosition;
use crate::batch_consumer::ConsumeError;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;

/// How soon it is tried again where that may help soon, and where not.
const RETRY_AFTER: Duration = Duration::from_millis(100);
pub(super) const REFUSED_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Where to begin in a partition.
#[derive(Clone, Debug)]
pub(super) struct Start {
    pub(super) partition: TopicPartition,
    pub(super) at: Offset,
    /// What the group has committed.
    pub(super) committed: Option<Offset>,
}

/// A search that goes on by itself, until this is dropped.
#[derive(Debug)]
pub(super) struct Lookup {
    pub(super) wanted: BTreeSet<TopicPartition>,
    found: mpsc::Receiver<Result<Start, ConsumeError>>,
}

impl Lookup {
    /// Begins after a while.
    pub(super) fn begin(
        (group, told): (Group, Told),
        settings: ConsumerSettings,
        wanted: BTreeSet<TopicPartition>,
        after: Duration,
    ) -> Self {
        // Room for all: the search must not wait while the consumer is busy, or an end is looked up too late.
        let (finds, found) = mpsc::channel(wanted.len().max(1));
        let search = Search {
            group,
            told,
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

    /// What is found next, or why nothing was found for long; `None` where all is found.
    pub(super) async fn next(&mut self) -> Option<Result<Start, ConsumeError>> {
        let found = self.found.recv().await?;
        if let Ok(start) = &found {
            self.wanted.remove(&start.partition);
        }
        Some(found)
    }
}

struct Search {
    group: Group,
    /// As whom it commits.
    told: Told,
    settings: ConsumerSettings,
    missing: BTreeSet<TopicPartition>,
    finds: mpsc::Sender<Result<Start, ConsumeError>>,
}

impl Search {
    async fn run(mut self, after: Duration) {
        sleep(after).await;
        let mut since = Instant::now();
        loop {
            let trouble = match self.look().await {
                Err(error) => error,
                Ok(()) if self.missing.is_empty() => return,
                Ok(()) => continue,
            };
            let is_passing = trouble.is_passing();
            let is_told = !is_passing || since.elapsed() >= self.settings.retry_for;
            if is_told {
                since = Instant::now();
                // Where the consumer has not heard of the last one, that is enough.
                let _ = self.finds.try_send(Err(trouble));
            }
            sleep(if is_passing {
                RETRY_AFTER
            } else {
                REFUSED_RETRY_AFTER
            })
            .await;
        }
    }

    /// Finds what can be found now.
    async fn look(&mut self) -> Result<(), ConsumeError> {
        let committed = self.group.committed(&self.missing).await?;
        for (partition, offset) in committed {
            self.find(partition, offset, Some(offset)).await;
        }
        let unknown: Vec<_> = self.missing.iter().cloned().collect();
        if self.settings.start_at == StartAt::Earliest {
            // Where the first records are gone, the consumer hears of that when it reads.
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
            // Whoever goes on here must not begin at a later end.
            self.group.commit(&self.told, &ends).await?;
        }
        for (partition, end) in ends {
            self.find(partition, end, Some(end)).await;
        }
        trouble
    }

    async fn find(&mut self, partition: TopicPartition, at: Offset, committed: Option<Offset>) {
        self.missing.remove(&partition);
        // The consumer may have gone away.
        let start = Start {
            partition,
            at,
            committed,
        };
        let _ = self.finds.send(Ok(start)).await;
    }
}

/// Whether something is refused for what the group will tell, too: there is no such partition, or not yet, or it is another's.
pub(super) fn is_told_by_group(refusal: &Refusal) -> bool {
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
