//! The table of topics and their local partitions. Only the [`reconcile`] loop updates it from the metadata.

pub(crate) mod begin_again;
mod brokers_by_replica;
mod doubts;
pub(crate) mod free_memory;
pub(crate) mod heal;
mod local;
mod lookup;
mod plan;
mod reconcile;
mod slot;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use metadata::Topic;
use model::{PartitionIndex, TopicName};
use parking_lot::RwLock;
use tokio::sync::{Notify, watch};

pub(crate) use brokers_by_replica::BrokersByReplica;
pub use local::LocalPartition;
pub use lookup::Located;
pub(crate) use reconcile::{Reconciler, stored_groups};
pub(crate) use slot::{LocalReplicaState, PartitionSlot};

/// The topics by name.
pub(crate) type TopicMap = HashMap<TopicName, Arc<OpenTopic>>;

/// A topic and its partition slots.
#[derive(Debug)]
pub(crate) struct OpenTopic {
    /// The topic's record in the metadata.
    pub(crate) topic: Arc<Topic>,
    /// One slot per partition, in partition order.
    pub(crate) slots: Vec<Arc<PartitionSlot>>,
}

impl OpenTopic {
    pub(crate) fn slot(&self, partition: PartitionIndex) -> Option<&Arc<PartitionSlot>> {
        self.slots.get(usize::try_from(partition.get()).ok()?)
    }

    /// A partition, if it is open here.
    pub(crate) fn locate(self: Arc<Self>, partition: PartitionIndex) -> Option<Located> {
        Some(Located {
            partition: self.slot(partition)?.open()?,
            topic: self,
        })
    }
}

/// The table of topics and open partitions.
#[derive(Debug, Default)]
pub(crate) struct PartitionTable {
    topics: RwLock<Arc<TopicMap>>,
    /// Whether a table has been published since this broker registered.
    is_complete: AtomicBool,
    /// The count of applied commands that the table fully reflects.
    reconciled: watch::Sender<u64>,
    /// Counts published tables; wakes tasks that wait on a removed partition.
    version: watch::Sender<u64>,
    pub(crate) brokers: BrokersByReplica,
    /// Wakes the reconciler.
    wake: Notify,
    /// Notified when a read finds damage that other replicas can repair.
    damage_found: Notify,
}

impl PartitionTable {
    /// A snapshot of the table.
    pub(crate) fn topics(&self) -> Arc<TopicMap> {
        self.topics.read().clone()
    }

    /// Whether the table has included every replica that this broker had at registration.
    pub(crate) fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Acquire)
    }

    /// A watch that changes whenever a new table is published.
    pub(crate) fn version(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// Every open local partition, by topic name and number.
    pub(crate) fn open(&self) -> Vec<Located> {
        let topics = self.topics();
        let mut open: Vec<_> = topics
            .values()
            .flat_map(|topic| topic.slots.iter().map(move |slot| (topic, slot)))
            .filter_map(|(topic, slot)| {
                Some(Located {
                    topic: topic.clone(),
                    partition: slot.open()?,
                })
            })
            .collect();
        open.sort_by(|left, right| left.partition.sort_key().cmp(&right.partition.sort_key()));
        open
    }

    /// Whether a replica from an earlier table has been neither deleted nor moved away since.
    pub(crate) fn still_holds(&self, earlier: &OpenTopic, partition: PartitionIndex) -> bool {
        let topics = self.topics();
        let now = topics.get(earlier.topic.name());
        let slots = now.and_then(|now| now.slot(partition).zip(earlier.slot(partition)));
        slots.is_some_and(|(now, then)| Arc::ptr_eq(now, then))
    }

    /// The entries of the topics in `names`, or all entries for `None`.
    fn entries(&self, names: Option<&BTreeSet<TopicName>>) -> Arc<TopicMap> {
        let topics = self.topics();
        let Some(names) = names else { return topics };
        let entry = |name: &TopicName| Some((name.clone(), topics.get(name)?.clone()));
        Arc::new(names.iter().filter_map(entry).collect())
    }

    /// Replaces the entries of the topics in `names` with `topics`. With `None`, replaces the whole table.
    fn publish(&self, names: Option<&BTreeSet<TopicName>>, topics: TopicMap, is_complete: bool) {
        match names {
            None => *self.topics.write() = Arc::new(topics),
            Some(names) if names.is_empty() => return,
            Some(names) => {
                let mut table = self.topics.write();
                // Copies the table only while a scan holds the previous one.
                let table = Arc::make_mut(&mut *table);
                for name in names {
                    table.remove(name);
                }
                table.extend(topics);
            }
        }
        self.is_complete.fetch_or(is_complete, Ordering::AcqRel);
        self.version.send_modify(|version| *version += 1);
    }
}
