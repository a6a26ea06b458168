//! The loop that opens, closes and configures partitions to match the metadata. It compares states, so it cannot miss
//! an event. After a command it compares only the topics that have changed, unless the last pass left something to do.
//!
//! **Until this broker has registered its start**, the metadata may be older than the data directory, because committed
//! entries are applied only once a leader confirms them. During that time the loop opens only groups that have files,
//! bootstraps none and deletes nothing. A group that was bootstrapped again would vote without the state that was
//! deliberately deleted.

mod delete;
mod open;
mod pace;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use metadata::BrokerAdminState;
use model::{GroupId, PartitionIndex, TopicId};

use super::plan::{local_partitions, plan};
use super::{OpenTopic, doubts};
use crate::cluster_gossip::BrokerAddress;
use crate::{Broker, StartError};
pub(super) use open::open_without_files;
use open::to_open;
use pace::open_all;

/// The delay before a pass that left work undone is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The state of the loop; one per broker.
#[derive(Debug, Default)]
pub(crate) struct Reconciler {
    /// Groups whose files are still to be deleted.
    to_delete: BTreeSet<(TopicId, PartitionIndex)>,
    /// The groups that had files at the start.
    stored: BTreeSet<(TopicId, PartitionIndex)>,
    /// Whether `find_leftovers` has run.
    leftovers_found: bool,
    /// Whether the table matches the metadata, except for the topics that have changed since the last pass.
    is_current: bool,
}

impl Reconciler {
    /// Lists the groups in the data directory.
    pub(crate) async fn new(broker: &Broker) -> Result<Self, StartError> {
        let stored = stored_groups(&broker.replication).await?;
        Ok(Self {
            stored: stored.into_iter().collect(),
            ..Self::default()
        })
    }

    /// Runs a pass whenever the metadata changes or a retry is due, until shutdown.
    pub(crate) async fn run(mut self, broker: Arc<Broker>) {
        let mut applied = broker.metadata.applied();
        let mut registered = broker.registered.subscribe();
        let mut freed = broker.replication.freed();
        // The pass at the start came before these subscriptions.
        self.is_current = false;
        loop {
            let has_news = |changed: Result<bool, _>| changed.unwrap_or(true);
            if has_news(registered.has_changed()) || has_news(freed.has_changed()) {
                self.is_current = false;
            }
            // Later changes trigger another pass.
            applied.mark_unchanged();
            registered.mark_unchanged();
            freed.mark_unchanged();
            let is_done = self.pass(&broker).await;
            tokio::select! {
                changed = applied.changed() => if changed.is_err() { return },
                _ = registered.changed() => self.is_current = false,
                _ = freed.changed() => self.is_current = false,
                () = broker.partitions.wake.notified() => self.is_current = false,
                () = tokio::time::sleep(RETRY_AFTER), if !is_done => {}
                () = broker.wait_for_shutdown() => return,
            }
        }
    }

    /// Runs one pass; false if something must be retried.
    pub(crate) async fn pass(&mut self, broker: &Broker) -> bool {
        let is_registered = broker.is_registered();
        // Read before the state: commands applied in between trigger another pass.
        let applied = *broker.metadata.applied().borrow();
        let (names, wanted) = broker.metadata.read(|machine| {
            let state = machine.state();
            let names = machine.take_changed_topics().filter(|_| self.is_current);
            let wanted: Vec<_> = match &names {
                Some(names) => (names.iter().filter_map(|name| state.topic_named(name)))
                    .cloned()
                    .collect(),
                None => state.topics().cloned().collect(),
            };
            (names, wanted)
        });
        publish_brokers(broker);
        let here = broker.replica();
        let local: BTreeSet<_> = wanted
            .iter()
            .flat_map(|topic| local_partitions(topic, here))
            .collect();
        let plan = plan(&broker.partitions.entries(names.as_ref()), wanted, here);
        let compared: Vec<_> = plan.topics.values().cloned().collect();
        let mut opening = to_open(compared.iter());
        broker
            .partitions
            .publish(names.as_ref(), plan.topics, is_registered);
        for topic in &plan.configure {
            configure(topic);
        }
        for topic in &plan.deleted {
            forget(broker, topic);
        }
        self.to_delete.extend(plan.close);
        self.cancel_deletions(broker, &local).await;
        // Pace the opens only after the first pass of a registered broker. Partitions that were created while this
        // broker was down already have leaders, and must not delay its start.
        let is_paced = self.leftovers_found;
        if is_registered {
            self.find_leftovers(&local);
            self.delete_scheduled(broker).await;
        } else {
            opening.retain(|wanted| self.stored.contains(&wanted.group()));
        }
        let opened = open_all(broker, opening, is_paced).await;
        let reported = !is_registered || doubts::report(broker, &compared).await;
        broker
            .partitions
            .reconciled
            .send_if_modified(|reconciled| std::mem::replace(reconciled, applied) != applied);
        let is_done = opened && reported && self.to_delete.is_empty();
        self.is_current = is_done && is_registered;
        is_done
    }

    /// Cancels the deletion of partitions that moved back, and closes their groups so that they reopen normally.
    async fn cancel_deletions(
        &mut self,
        broker: &Broker,
        local: &BTreeSet<(TopicId, PartitionIndex)>,
    ) {
        let returned: Vec<_> = self.to_delete.intersection(local).copied().collect();
        for (topic, partition) in returned {
            broker.replication.close_log_group(topic, partition).await;
            self.to_delete.remove(&(topic, partition));
        }
    }

    /// Schedules the deletion of groups that were deleted or moved away while the broker was down.
    fn find_leftovers(&mut self, local: &BTreeSet<(TopicId, PartitionIndex)>) {
        if !std::mem::replace(&mut self.leftovers_found, true) {
            let stored = std::mem::take(&mut self.stored);
            self.to_delete
                .extend(stored.into_iter().filter(|group| !local.contains(group)));
        }
    }
}

/// The groups that have files on the data directory.
pub(crate) async fn stored_groups(
    replication: &Arc<replication::Replication>,
) -> Result<Vec<(TopicId, PartitionIndex)>, StartError> {
    let replication = replication.clone();
    let listed = replication::process::blocking(move || replication.stored_log_groups()).await;
    let failed = |reason: String| StartError::Directory { reason };
    listed
        .map_err(|error| failed(error.to_string()))?
        .map_err(|error| failed(error.to_string()))
}

fn configure(topic: &OpenTopic) {
    for partition in topic.slots.iter().filter_map(|slot| slot.open()) {
        partition.configure(topic.topic.config());
    }
}

/// Drops the gossip about a deleted topic.
fn forget(broker: &Broker, topic: &OpenTopic) {
    for partition in (0..topic.topic.partition_count()).map(PartitionIndex::new) {
        broker.gossip.forget(GroupId::Log {
            topic: topic.topic.id(),
            partition,
        });
    }
}

/// Publishes the broker list to [`super::BrokersByReplica`] and the peer connections.
fn publish_brokers(broker: &Broker) {
    let brokers: Vec<BrokerAddress> = broker.state(|state| {
        let brokers = state.brokers().map(|broker| BrokerAddress {
            broker: broker.id,
            replica: broker.replica,
            peer_address: broker.peer_address.clone(),
            has_left: broker.state == BrokerAdminState::Decommissioned,
        });
        brokers.collect()
    });
    let by_replica: HashMap<_, _> = brokers
        .iter()
        .map(|known| (known.replica, known.broker))
        .collect();
    broker.partitions.brokers.replace(by_replica);
    broker.gossip.brokers_changed(brokers);
}
