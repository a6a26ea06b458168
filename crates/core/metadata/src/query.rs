//! Queries on the cluster state.

use std::sync::Arc;

use model::{BrokerId, ClusterId, PartitionIndex, ReplicaId, TopicId, TopicName};

use crate::broker::BrokerRecord;
use crate::limits::ClusterLimits;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;
use crate::tally::PlacedLoad;
use crate::topic::{Partition, Topic};

impl ClusterState {
    /// The cluster's id; `None` before it is formed.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.formed.map(|formed| formed.cluster)
    }

    /// The number of initial brokers; 0 before the cluster is formed.
    pub fn initial_brokers(&self) -> u32 {
        self.formed.map_or(0, |formed| formed.initial_brokers)
    }

    /// The limits in force: the defaults before the cluster is formed.
    pub fn limits(&self) -> ClusterLimits {
        self.formed.map(|formed| formed.limits).unwrap_or_default()
    }

    /// The brokers, sorted by id.
    pub fn brokers(&self) -> impl ExactSizeIterator<Item = &BrokerRecord> {
        self.brokers.values()
    }

    /// How many disks have been replaced since the cluster was formed.
    pub fn replaced_disk_count(&self) -> usize {
        self.replaced_disks.len()
    }

    /// The brokers that are not being decommissioned.
    pub(crate) fn staying_brokers(&self) -> impl Iterator<Item = &BrokerRecord> {
        self.brokers().filter(|broker| !broker.state.is_leaving())
    }

    /// One broker.
    pub fn broker(&self, id: BrokerId) -> Option<&BrokerRecord> {
        self.brokers.get(&id)
    }

    /// The broker with this replica id; `None` once its disk has been replaced.
    pub fn broker_of_replica(&self, replica: ReplicaId) -> Option<&BrokerRecord> {
        self.brokers().find(|broker| broker.replica == replica)
    }

    /// The topic of this id.
    pub fn topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(&id)
    }

    /// Whether the topic is among the recently deleted ones.
    pub fn was_deleted(&self, id: TopicId) -> bool {
        self.deleted_topics.contains(&id)
    }

    /// The topic of this name.
    pub fn topic_named(&self, name: &TopicName) -> Option<&Arc<Topic>> {
        self.topics.get(self.topics_by_name.get(name)?)
    }

    /// Looks up a topic by name, or returns [`MetadataRefusal::UnknownTopic`].
    pub fn require_topic(&self, name: &TopicName) -> Result<&Arc<Topic>, MetadataRefusal> {
        self.topic_named(name)
            .ok_or_else(|| MetadataRefusal::UnknownTopic { name: name.clone() })
    }

    /// The topic of the queue logs; `None` while queues are not enabled.
    pub fn queue_logs(&self) -> Option<&Arc<Topic>> {
        self.topics.get(&self.queues.as_ref()?.logs)
    }

    /// The first voters of the topology's state group; empty while queues are not enabled.
    pub fn topology_founders(&self) -> &[ReplicaId] {
        let queues = self.queues.as_ref();
        queues.map_or(&[], |queues| &queues.topology_founders)
    }

    /// Whether this topic holds the queues' logs.
    pub fn is_queue_logs(&self, id: TopicId) -> bool {
        self.queues.as_ref().is_some_and(|queues| queues.logs == id)
    }

    /// Whether clients can neither read, write nor delete a topic.
    pub fn is_internal(&self, id: TopicId) -> bool {
        self.is_queue_logs(id) || model::ServiceTopic::of(id).is_some()
    }

    /// All topics, sorted by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics_by_name
            .values()
            .filter_map(|id| self.topics.get(id))
    }

    /// The topics with a moving partition, sorted by name. Visits no other topic.
    pub fn moving_topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        let names = self.tally.moving.iter();
        names.filter_map(|name| self.topic_named(name))
    }

    /// What is placed on a replica's broker. Visits no topic.
    pub fn placed_on(&self, replica: ReplicaId) -> PlacedLoad {
        self.tally.loads.get(&replica).copied().unwrap_or_default()
    }

    /// How many topics there are.
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// How many partitions all topics have together.
    pub fn partition_count(&self) -> u64 {
        self.partitions_total
    }

    /// The partitions that `replica` belongs to, including those it is being removed from, sorted by topic name.
    pub fn partitions_on(
        &self,
        replica: ReplicaId,
    ) -> impl Iterator<Item = (&Arc<Topic>, PartitionIndex, &Partition)> {
        self.topics().flat_map(move |topic| {
            (0..)
                .zip(topic.partitions())
                .filter(move |(_, partition)| partition.holds(replica))
                .map(move |(index, partition)| (topic, PartitionIndex::new(index), partition))
        })
    }
}
