//! Deletes records from the front of a partition.

use std::sync::Arc;

use boxed::boxed;
use model::{Offset, PartitionIndex, TopicName};
use replication::ProposeError;
use replication::process::blocking;

use crate::partitions::LocalPartition;
use crate::{At, Broker, DeleteRecordsError, PartitionError};

impl Broker {
    /// Deletes the records below `before`, or all committed records for `None`, and returns the resulting log start.
    /// Segments that hold only deleted records are removed.
    #[boxed]
    pub async fn delete_records(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        before: Option<Offset>,
    ) -> Result<Offset, At<DeleteRecordsError>> {
        let deleted = self.delete_below(topic, partition, before).await;
        deleted.map_err(|error| At::new(topic, partition, error))
    }

    async fn delete_below(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        before: Option<Offset>,
    ) -> Result<Offset, DeleteRecordsError> {
        let located = self.locate(topic, partition).await?;
        if self.is_internal(&located.topic.topic) {
            return Err(DeleteRecordsError::InternalTopic);
        }
        // Confirm the leadership with a quorum. The two early returns below commit no entry, so nothing else would stop
        // a replaced leader from answering.
        let high_watermark = located.partition.latest().await?;
        let to = before.unwrap_or(high_watermark);
        if to > high_watermark {
            return Err(DeleteRecordsError::AboveHighWatermark {
                wanted: to,
                high_watermark,
            });
        }
        let log_start = located.partition.group.status().log_start;
        if to <= log_start {
            self.await_followers_with_rack(&located.partition).await;
            return Ok(log_start);
        }
        // Seal the active segment if all its records are deleted, so that its file can be removed.
        let is_roll_worthwhile = {
            let last = located.partition.group.log().segments().pop();
            last.is_some_and(|last| !last.sealed && last.end_offset == to && last.base_offset < to)
        };
        if is_roll_worthwhile {
            self.roll(&located.partition).await;
        }
        let log_start = self.move_log_start(&located.partition, to).await?;
        self.announce_log_start(located.topic_id(), partition, log_start)
            .await;
        self.await_followers_with_rack(&located.partition).await;
        Ok(log_start)
    }

    /// Seals the active segment. A failure stops the log, which its group reports.
    #[boxed]
    pub async fn roll(&self, partition: &Arc<LocalPartition>) {
        let log = partition.group.log().clone();
        match blocking(move || log.roll()).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => {
                tracing::error!(topic = %partition.topic, partition = %partition.partition, %error, "a segment is not sealed");
            }
            // The runtime is shutting down.
            Err(_) => {}
        }
    }

    /// Proposes a new log start. The entry also carries the cutoff time at which the replicas forget idle producers.
    #[boxed]
    pub async fn move_log_start(
        &self,
        partition: &LocalPartition,
        to: Offset,
    ) -> Result<Offset, DeleteRecordsError> {
        let before = partition.group.status().log_start;
        let idle_since = self.clock.now().minus(self.settings.producer_expiry);
        let moved = partition.group.set_log_start(to, idle_since).await;
        let log_start = moved.map_err(|error| not_moved(partition, error))?;
        self.meters
            .log_start_moves
            .increment(u64::from(log_start > before));
        Ok(log_start)
    }
}

fn not_moved(partition: &LocalPartition, error: ProposeError) -> DeleteRecordsError {
    match error {
        ProposeError::NotLeader { leader } => partition.not_leader(leader).into(),
        // A new log start does not count among the uncommitted bytes.
        ProposeError::NoQuorum | ProposeError::TooManyUncommitted { .. } => {
            PartitionError::NoQuorum.into()
        }
        ProposeError::NoSpace(full) => DeleteRecordsError::NoSpace {
            needed: full.needed,
            free: full.free,
        },
        ProposeError::Stopped { reason } => partition.stopped(&reason).into(),
        ProposeError::Unknown => DeleteRecordsError::OutcomeUnknown,
    }
}
