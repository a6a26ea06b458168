//! Routes messages and writes them to their queues: once per queue log, and once per topic.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::partitioner::partition_for_key;
use model::{PartitionIndex, SpacePriority};
use topology::{AmqpMessage, Publication, QueueDefinition, QueueStorage};

use crate::logs::{PendingReply, QueueLogId, payload_bytes};
use crate::operate::metadata_lags;
use crate::{QueueError, QueueService};

/// The largest body.
pub const MESSAGE_BYTES_MAX: u64 = 16 << 20;

/// A key and headers may add this much to the largest body.
const ENVELOPE_BYTES_MAX: u64 = 512 << 10;

pub(crate) type Queues = Vec<Arc<QueueDefinition>>;

/// A handle on the writes of one message. Dropping it does not cancel them.
#[derive(Default)]
pub struct PublishHandle {
    /// Most messages go to one log, which needs no allocation.
    first: Option<PendingReply>,
    others: Vec<PendingReply>,
    refusal: Option<Box<QueueError>>,
}

impl PublishHandle {
    /// `Ok` once the message is committed in every log; `None` while a write is pending.
    pub fn outcome(&self) -> Option<Result<(), QueueError>> {
        let is_done = self.writes().all(PendingReply::is_done);
        is_done.then(|| self.result())
    }

    /// Waits for the outcome. Cancel-safe.
    pub async fn wait(&self) -> Result<(), QueueError> {
        for write in self.first.iter().chain(&self.others) {
            write.wait().await;
        }
        self.result()
    }

    /// The first error among the writes. Any other error takes precedence over `QueueFull`, which is only the queue's
    /// own policy.
    fn result(&self) -> Result<(), QueueError> {
        let refusal = self.refusal.as_deref().cloned();
        let failed = self.writes().filter_map(|write| write.stored().err());
        let is_full = |error: &QueueError| matches!(error, QueueError::QueueFull { .. });
        let worst = refusal.into_iter().chain(failed).min_by_key(is_full);
        worst.map_or(Ok(()), Err)
    }

    fn writes(&self) -> impl Iterator<Item = &PendingReply> {
        self.first.iter().chain(&self.others)
    }

    pub(crate) fn push(&mut self, write: PendingReply) {
        match self.first {
            None => self.first = Some(write),
            Some(_) => self.others.push(write),
        }
    }
}

impl QueueService {
    /// Finds the queues for a message. Only a current topology may declare a message unroutable, and a local copy that
    /// has lost contact with its leader must catch up before it routes.
    pub async fn route(
        self: &Arc<Self>,
        vhost: &str,
        message: &AmqpMessage,
    ) -> Result<Vec<Publication>, QueueError> {
        if let Some(group) = self.following_topology()
            && let Ok(found) = group.read(|machine| machine.0.route(vhost, message))
            && !found.is_empty()
        {
            return Ok(found);
        }
        self.confirm_topology_to_route().await?;
        Ok(self.topology(|known| known.route(vhost, message))?)
    }

    /// Refuses messages for lists while the waiting messages exceed their memory budget. Meant for clients that cannot
    /// be paused through [`QueueService::queues_blocked`].
    pub fn check_queue_memory(&self, publications: &[Publication]) -> Result<(), QueueError> {
        let mut queues = publications.iter().flat_map(|one| &one.queues);
        match self.memory_alarm() {
            Some(reason) if queues.any(|queue| queue.topic().is_none()) => {
                Err(QueueError::NoSpace { reason })
            }
            _ => Ok(()),
        }
    }

    /// Queues a message for writing, after those of earlier calls. Waits only for memory.
    pub async fn publish(self: &Arc<Self>, publications: &[Publication]) -> PublishHandle {
        self.publish_as(SpacePriority::Producing, publications)
            .await
    }

    pub(crate) async fn publish_as(
        self: &Arc<Self>,
        priority: SpacePriority,
        publications: &[Publication],
    ) -> PublishHandle {
        let mut publishing = PublishHandle::default();
        for publication in publications {
            if let Err(error) = self.write(publication, priority, &mut publishing).await {
                publishing.refusal = Some(Box::new(error));
            }
        }
        publishing
    }

    async fn write(
        self: &Arc<Self>,
        publication: &Publication,
        priority: SpacePriority,
        publishing: &mut PublishHandle,
    ) -> Result<(), QueueError> {
        check(publication)?;
        if let [queue] = &publication.queues[..]
            && let QueueStorage::List { log } = queue.storage
        {
            let link = self.queue_link(&self.log_of(queue, log)?);
            publishing.push(
                link.enqueue(&publication.queues, publication, priority)
                    .await,
            );
            return Ok(());
        }
        for (log, queues) in self.lists_by_log(publication)? {
            let link = self.queue_link(&log);
            publishing.push(link.enqueue(&queues, publication, priority).await);
        }
        self.write_to_topics(priority, publication, publishing)
            .await;
        Ok(())
    }

    pub(crate) fn lists_by_log(
        &self,
        publication: &Publication,
    ) -> Result<BTreeMap<QueueLogId, Queues>, QueueError> {
        let mut lists = BTreeMap::<_, Queues>::new();
        for queue in &publication.queues {
            if let QueueStorage::List { log } = queue.storage {
                let log = self.log_of(queue, log)?;
                lists.entry(log).or_default().push(queue.clone());
            }
        }
        Ok(lists)
    }

    pub(crate) async fn write_to_topics(
        self: &Arc<Self>,
        priority: SpacePriority,
        publication: &Publication,
        publishing: &mut PublishHandle,
    ) {
        let mut written = BTreeSet::new();
        for queue in &publication.queues {
            if queue.topic().is_some_and(|(_, id)| written.insert(id)) {
                let mut log = self.partition_for(queue, publication);
                if log.is_err() {
                    self.broker.refresh_metadata().await;
                    log = self.partition_for(queue, publication);
                }
                match log {
                    Ok(log) => publishing.push(self.append_to(&log, publication, priority).await),
                    Err(error) => publishing.refusal = Some(Box::new(error)),
                }
            }
        }
    }

    fn partition_for(
        &self,
        queue: &QueueDefinition,
        publication: &Publication,
    ) -> Result<QueueLogId, QueueError> {
        let count = |(_, id)| {
            self.broker
                .state(|state| Some(state.topic(id)?.partition_count()))
        };
        let count = queue.topic().and_then(count).and_then(NonZeroU32::new);
        let Some(count) = count else {
            return match self.logs_of(queue) {
                // The appender decides whether a record for a deleted topic counts as stored.
                Err(QueueError::Deleted { .. }) => self.log_of(queue, PartitionIndex::new(0)),
                _ => Err(metadata_lags(queue)),
            };
        };
        let key = publication.partition_key.as_ref();
        let partition = match key.or(publication.key.as_ref()) {
            Some(key) => partition_for_key(key, count),
            None => {
                let turn = self.turn.fetch_add(1, Ordering::Relaxed);
                PartitionIndex::new(turn % count)
            }
        };
        self.log_of(queue, partition)
    }
}

pub(crate) fn check(publication: &Publication) -> Result<(), QueueError> {
    let key = &publication.key;
    let value = &publication.value;
    let body = value.as_ref().map_or(0, |body| body.len() as u64);
    let whole = payload_bytes(key, value, &publication.headers) as u64;
    if body > MESSAGE_BYTES_MAX || whole > MESSAGE_BYTES_MAX + ENVELOPE_BYTES_MAX {
        return Err(QueueError::TooLarge {
            bytes: whole,
            limit: MESSAGE_BYTES_MAX,
        });
    }
    if !publication.delay.is_zero()
        && let Some(queue) = publication.queues.iter().find(|one| one.topic().is_some())
    {
        return Err(QueueError::Unsupported {
            queue: queue.path().clone(),
            what: "delays, because its messages are the records of a topic",
        });
    }
    Ok(())
}
