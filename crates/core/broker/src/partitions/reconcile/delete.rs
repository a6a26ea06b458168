//! Deletes the files of groups that no longer have a replica here.
//!
//! A partition may move back during the deletion, and its leader may learn of that first and count on the deleted data.
//! To prevent this, the group is stopped first, then the removal is confirmed through the metadata log, and only
//! confirmed groups are deleted. A partition that moves back after the confirmation finds a stopped group that
//! acknowledges nothing.

use futures_util::{StreamExt, stream};
use metadata::command::ConfirmRemoved;
use metadata::{Command, CommandReply, TopicIdPartition};
use model::{PartitionIndex, TopicId};

use super::Reconciler;
use crate::Broker;

/// The most partitions per confirmation.
const ASKED_AT_A_TIME: usize = 1_000;

impl Reconciler {
    pub(super) async fn delete_scheduled(&mut self, broker: &Broker) {
        if self.to_delete.is_empty() {
            return;
        }
        let at_a_time = broker.settings().parallel_opens_max.max(1);
        stream::iter(&self.to_delete)
            .for_each_concurrent(at_a_time, |(topic, partition)| {
                broker.replication.close_log_group(*topic, *partition)
            })
            .await;
        let to_delete: Vec<_> = std::mem::take(&mut self.to_delete).into_iter().collect();
        for some in to_delete.chunks(ASKED_AT_A_TIME) {
            let Some(confirmed) = confirm(broker, some).await else {
                self.to_delete.extend(some);
                continue;
            };
            let kept = stream::iter(confirmed)
                .map(|(topic, partition)| delete(broker, topic, partition))
                .buffer_unordered(at_a_time)
                .filter_map(|kept| async move { kept });
            let kept: Vec<_> = kept.collect().await;
            self.to_delete.extend(kept);
        }
    }
}

/// The partitions whose removal the metadata confirms; `None` if the command failed. The others have moved back, and
/// will soon appear in the local metadata.
async fn confirm(
    broker: &Broker,
    to_delete: &[(TopicId, PartitionIndex)],
) -> Option<Vec<(TopicId, PartitionIndex)>> {
    let partitions = to_delete.iter().map(|(topic, partition)| TopicIdPartition {
        topic: *topic,
        partition: *partition,
    });
    let command = Command::ConfirmRemoved(ConfirmRemoved {
        replica: broker.replica(),
        partitions: partitions.collect(),
    });
    match broker.change_once(&command).await {
        Ok(CommandReply::RemovalConfirmed { partitions }) => {
            let groups = partitions.iter();
            Some(groups.map(|id| (id.topic, id.partition)).collect())
        }
        Ok(_) => None,
        Err(error) => {
            tracing::warn!(partitions = to_delete.len(), %error, "removal of partitions not confirmed, their files stay until the retry");
            None
        }
    }
}

/// Deletes a group's files. Returns the group if that failed and must be retried.
async fn delete(
    broker: &Broker,
    topic: TopicId,
    partition: PartitionIndex,
) -> Option<(TopicId, PartitionIndex)> {
    match broker.replication.remove_log_group(topic, partition).await {
        Ok(()) => {
            tracing::info!(%topic, %partition, "deleted the files of a partition");
            None
        }
        Err(error) => {
            tracing::error!(%topic, %partition, %error, "files are not deleted, trying again");
            Some((topic, partition))
        }
    }
}
