//! Repairs a damaged replica: stops its group and copies the missing data from other replicas while the broker keeps
//! running. The reconciler then reopens it.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use model::{PartitionIndex, TopicId, TopicName};
use replication::{LogSettings, OtherReplicas};

use super::local::log_settings;
use super::slot::LocalReplicaState;
use super::{LocalPartition, Located, OpenTopic};
use crate::{Broker, Explain, FetchError, PartitionError};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Repairs the damage that reads and the scrub find, until shutdown. No other task stops a replica for that.
pub(crate) async fn run(broker: Arc<Broker>) {
    loop {
        tokio::select! {
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
            () = broker.partitions.damage_found.notified() => {}
            () = broker.wait_for_shutdown() => return,
        }
        for Located { topic, partition } in broker.partitions.open() {
            heal_if_damaged(&broker, &topic, &partition).await;
        }
    }
}

/// Repairs a partition with known damage, if it has other replicas. A damaged segment stops the local replica for the
/// repair; a damaged settled file is replaced while the replica runs.
async fn heal_if_damaged(broker: &Broker, topic: &Arc<OpenTopic>, partition: &Arc<LocalPartition>) {
    if partition
        .group
        .log()
        .settled()
        .is_some_and(|it| it.damaged_file().is_some())
    {
        let others = others(broker, topic.topic.id(), partition.partition);
        if !others().is_empty() {
            partition.group.repair_settled(others);
        }
    }
    let damaged = partition.group.log().damaged_files();
    let Some(file) = damaged.first().cloned() else {
        return;
    };
    let number = partition.partition;
    let has_others = !others(broker, topic.topic.id(), number)().is_empty();
    let is_due = has_others && broker.partitions.still_holds(topic, number);
    let Some(slot) = topic.slot(number).filter(|_| is_due) else {
        return;
    };
    slot.set(LocalReplicaState::Failed {
        error: PartitionError::BeingRepaired {
            leader: None,
            damage: format!("a read has met damage in {}", file.display()),
        },
        is_retryable: true,
    });
    repair(broker, topic, number, damaged).await;
    broker.partitions.wake.notify_one();
}

impl Broker {
    /// If other replicas exist, triggers a repair and turns a damage error into `BeingRepaired`.
    pub(crate) fn repair_on_damage(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        error: FetchError,
    ) -> FetchError {
        if !matches!(error, FetchError::Damaged { .. }) {
            return error;
        }
        let found = self.partitions.find(topic, partition);
        let others = |found: Located| others(self, found.topic.topic.id(), partition)();
        if found.is_ok_and(|found| others(found).is_empty()) {
            return error;
        }
        self.partitions.damage_found.notify_one();
        FetchError::Partition(PartitionError::BeingRepaired {
            leader: None,
            damage: error.explain(topic, partition),
        })
    }
}

/// Starts a repair; false if there is no other replica.
pub(super) async fn repair(
    broker: &Broker,
    topic: &OpenTopic,
    partition: PartitionIndex,
    suspects: Vec<PathBuf>,
) -> bool {
    let others = others(broker, topic.topic.id(), partition);
    if others().is_empty() {
        return false;
    }
    tracing::warn!(topic = %topic.topic.name(), %partition, ?suspects, "a damaged replica is stopped and repaired from the others");
    let settings = log_settings(LogSettings::default(), topic.topic.config());
    let repaired = broker.replication.repair_log_group(
        topic.topic.id(),
        partition,
        settings,
        others,
        suspects,
    );
    repaired.await;
    true
}

/// The other replicas, looked up on each call because the partition may move.
pub(super) fn others(broker: &Broker, topic: TopicId, partition: PartitionIndex) -> OtherReplicas {
    let metadata = broker.metadata.clone();
    let here = broker.replica();
    Arc::new(move || {
        metadata.read(|machine| {
            let topic = machine.state().topic(topic);
            let placed = topic.and_then(|topic| topic.partition(partition));
            let all = placed
                .into_iter()
                .flat_map(|placed| placed.replicas.iter().chain(&placed.removing));
            all.copied().filter(|replica| *replica != here).collect()
        })
    })
}
