//! Deletes old segments by time and size, in the background and on demand.

mod decide;
mod periodic;

use std::sync::Arc;

use boxed::boxed;
use model::{Offset, PartitionIndex, TopicId, TopicName};

use crate::partitions::{LocalPartition, Located};
use crate::{At, Broker, ChangeError, DeleteRecordsError};
use decide::{RetentionInputs, decide};

/// Periodically applies retention to the partitions led here, until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let interval = broker.settings().retention_interval;
    let open = || {
        let open = broker.partitions.open().into_iter();
        open.map(|it| ((it.topic_id(), it.partition.partition), it))
            .collect()
    };
    let retain = async |located: Located| {
        if let Err(error) = broker.retain(&located.partition, located.topic_id()).await {
            let error = located.partition.at(error);
            tracing::warn!(%error, "retention is not applied");
        }
    };
    let retaining = periodic::run(interval, open, retain);
    broker.until_shutdown(retaining).await;
}

impl Broker {
    /// Applies `retention.ms` and `retention.bytes` to a topic's partitions now; returns each one's log start.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] where there is no such topic.
    #[boxed]
    pub async fn apply_retention(
        &self,
        topic: &TopicName,
    ) -> Result<Vec<(PartitionIndex, Result<Offset, At<DeleteRecordsError>>)>, ChangeError> {
        let topic = self.state(|state| state.require_topic(topic).cloned())?;
        let mut applied = Vec::new();
        for index in (0..topic.partition_count()).map(PartitionIndex::new) {
            let log_start = match self.locate(topic.name(), index).await {
                Ok(found) => match found.partition.check_serves() {
                    Ok(()) => self.retain(&found.partition, topic.id()).await,
                    Err(error) => Err(error.into()),
                },
                Err(error) => Err(error.into()),
            };
            let log_start = log_start.map_err(|error| At::new(topic.name(), index, error));
            applied.push((index, log_start));
        }
        Ok(applied)
    }

    /// Rolls the active segment and deletes old ones, if that is due and this replica leads. Returns the log start.
    async fn retain(
        &self,
        partition: &Arc<LocalPartition>,
        topic: TopicId,
    ) -> Result<Offset, DeleteRecordsError> {
        let status = partition.group.status();
        // Before registration the configs may be stale.
        if !status.serves || status.stopped.is_some() || !self.is_registered() {
            return Ok(status.log_start);
        }
        // Services trim their own logs, whatever their configs say.
        if self.state(|state| state.is_internal(topic)) {
            return Ok(status.log_start);
        }
        let mut decision = self.decide_now(partition, topic);
        if decision.is_some_and(|decision| decision.roll) {
            self.roll(partition).await;
            decision = self.decide_now(partition, topic);
        }
        // If the topic was deleted meanwhile, the reconciler removes its files.
        let log_start = decision.map_or(status.log_start, |decision| decision.log_start);
        if log_start <= status.log_start {
            return self
                .forget_idle_producers(partition, status.log_start)
                .await;
        }
        tracing::info!(topic = %partition.topic, partition = %partition.partition, from = %status.log_start, to = %log_start, "retention deletes records");
        let log_start = self.move_log_start(partition, log_start).await?;
        self.announce_log_start(topic, partition.partition, log_start)
            .await;
        Ok(log_start)
    }

    /// If some producers have expired, proposes the unchanged log start. That entry carries the cutoff time at which
    /// the replicas forget idle producers.
    async fn forget_idle_producers(
        &self,
        partition: &LocalPartition,
        log_start: Offset,
    ) -> Result<Offset, DeleteRecordsError> {
        let idle_since = self.clock.now().minus(self.settings.producer_expiry);
        if !partition.group.has_producers_idle_since(idle_since) {
            return Ok(log_start);
        }
        tracing::debug!(topic = %partition.topic, partition = %partition.partition, "idle producers are forgotten");
        self.move_log_start(partition, log_start).await
    }

    /// Decides with the current configs, which may have changed during the pass. `None` if the topic was deleted.
    fn decide_now(
        &self,
        partition: &LocalPartition,
        topic: TopicId,
    ) -> Option<decide::RetentionDecision> {
        let topic = self.state(|state| state.topic(topic).cloned())?;
        let segments = partition.group.log().extents();
        let ends = *partition.group.watch().borrow();
        let facts = RetentionInputs {
            log_start: ends.log_start,
            high_watermark: ends.high_watermark,
            now: self.clock.now(),
            has_commands: partition.group.has_attached(),
        };
        Some(decide(&segments, topic.config(), facts))
    }
}
