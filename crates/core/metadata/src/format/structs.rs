//! How structs are stored: as records of their fields, in the order given here.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::DiskEpoch;
use model::access::{AccessRule, ImportedPassword, QuotaChange, QuotaEntity, ScramCredential};

use super::decode_error::DecodeError;
use super::reader::ItemReader;
use super::stored::Encodable;
use super::writer::ItemWriter;
use super::{ACCESS_SINCE, BROKER_CONFIGS_SINCE, PACED_QUEUES_SINCE, QUEUES_SINCE, SESSIONS_SINCE};
use crate::access::quotas::EntityQuotas;
use crate::access::{AmqpAccount, AmqpUserChange, TokenRecord, UserChange, VhostPatterns};
use crate::broker::BrokerRecord;
use crate::command::{
    AcceptLoss, AcceptedDoubt, AddPartitions, AllocateProducerIds, CompleteMoves, CompletedMove,
    ConfirmRemoved, CreateTopicCommand, DrainBroker, EditTopicConfigs, EnableQueues, EndedDoubt,
    FormCluster, NoteDoubts, PartitionReassignment, RaisedFormat, ReassignPartitions,
    RegisterBroker, ReportedDoubt, TopicIdPartition, UpdateBrokerConfigs, UpdateTopicConfigs,
};
use crate::doubt::Doubt;
use crate::limits::ClusterLimits;
use crate::state::{ClusterState, EnabledQueues, FormedCluster};
use crate::tally::TopicTally;
use crate::topic::{Partition, ReplicaPlacement, Topic};

macro_rules! records {
    ($($type:ident { $($field:ident),* })*) => {$(
        impl Encodable for $type {
            fn write(&self, writer: &mut ItemWriter) {
                let Self { $($field),* } = self;
                writer.list([$(stringify!($field)),*].len());
                $($field.write(writer);)*
            }

            fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
                reader.record([$(stringify!($field)),*].len())?;
                Ok(Self {
                    $($field: Encodable::read(reader)?),*
                })
            }
        }
    )*};
}

records! {
    ClusterLimits { partitions_per_topic, partitions, topics, brokers }
    FormedCluster { cluster, initial_brokers, limits }
    ReplicaPlacement { replicas }
    FormCluster { cluster, initial_brokers, limits }
    CreateTopicCommand { id, name, replication_factor, partitions, configs }
    UpdateTopicConfigs { topic, set, remove }
    EditTopicConfigs { expected, update }
    UpdateBrokerConfigs { broker, set, remove }
    AddPartitions { topic, first, partitions }
    AllocateProducerIds { broker, count }
    ReassignPartitions { moves }
    PartitionReassignment { topic, partition, epoch, replicas }
    CompleteMoves { moves }
    CompletedMove { topic, partition, epoch }
    ConfirmRemoved { replica, partitions }
    TopicIdPartition { topic, partition }
    DrainBroker { broker, start_counter }
    NoteDoubts { replica, arisen, ended }
    ReportedDoubt { topic, partition, since }
    EndedDoubt { topic, partition, is_lost }
    AcceptLoss { topic, doubts }
    AcceptedDoubt { partition, replica, since }
    Doubt { replica, since, state }
    DiskEpoch { number, nonce }
    AccessRule { grantee, resource_type, pattern, name, host, operation, permission }
    ScramCredential { mechanism, iterations, salt, stored_key, server_key }
    UserChange { name, expect, set, remove, add_roles, remove_roles }
    ImportedPassword { function, salt, stretched }
    VhostPatterns { configure, write, read }
    AmqpAccount { is_imported, password, tags, permissions }
    AmqpUserChange { name, expect, sets_password, password, tags, permissions }
    TokenRecord { digest, user, created, expires }
    QuotaEntity { user, client_id }
    QuotaChange { entity, key, rate }
    EntityQuotas { entity, rates }
    EnableQueues { logs, topology_founders }
    EnabledQueues { logs, topology_founders }
    BrokerRecord { id, disk, replica, start_counter, grpc_address, peer_address, rack, state, epoch, kafka_address }
    Partition { replicas, removing, epoch, settled_epoch, moved_from, replicas_per_broker, doubts }
    RegisterBroker { broker, disk, start_counter, grpc_address, peer_address, rack, existing_replica, epoch, kafka_address }
}

const TOPIC_FIELDS: usize = 5;

/// (id, name, replication factor, partitions, overrides)
impl Encodable for Topic {
    fn write(&self, writer: &mut ItemWriter) {
        writer.list(TOPIC_FIELDS);
        self.id().write(writer);
        self.name().write(writer);
        self.replication_factor().write(writer);
        writer.list(self.partitions().len());
        for partition in self.partitions() {
            partition.write(writer);
        }
        self.overrides().write(writer);
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        reader.record(TOPIC_FIELDS)?;
        let id = Encodable::read(reader)?;
        Self::new(
            id,
            Encodable::read(reader)?,
            Encodable::read(reader)?,
            Encodable::read(reader)?,
            Encodable::read(reader)?,
        )
        .map_err(|error| DecodeError::Config { topic: id, error })
    }
}

impl Encodable for RaisedFormat {
    fn write(&self, writer: &mut ItemWriter) {
        writer.number(self.0.into());
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        let number = reader.number()?;
        u8::try_from(number)
            .map(Self)
            .map_err(|_| reader.bad_number("format version", number))
    }
}

fn state_fields(version: u8) -> usize {
    let added = [BROKER_CONFIGS_SINCE, ACCESS_SINCE, QUEUES_SINCE];
    7 + added.iter().filter(|since| version >= **since).count()
}

/// (identity or absent, brokers, replaced disks, next replica id, topics by id, deleted topics, next
/// producer id, from version 7 on the configs of brokers, from version 8 on the access state, from version 9 on the
/// queues); names and counts are derived. Of these three parts, only the one that needs the version must be present.
impl Encodable for ClusterState {
    fn write(&self, writer: &mut ItemWriter) {
        let has_configs = self.least_version() >= BROKER_CONFIGS_SINCE;
        let has_access = self.least_version() >= ACCESS_SINCE;
        writer.list(state_fields(self.least_version()));
        self.formed.write(writer);
        writer.list(self.brokers.len());
        for broker in self.brokers.values() {
            broker.write(writer);
        }
        self.replaced_disks.write(writer);
        self.next_replica.write(writer);
        writer.list(self.topics.len());
        for topic in self.topics.values() {
            topic.write(writer);
        }
        self.deleted_topics.write(writer);
        self.next_producer.write(writer);
        if has_configs {
            self.broker_configs.write(writer);
        }
        if has_access {
            self.access.write(writer);
        }
        if self.least_version() >= QUEUES_SINCE {
            self.queues.write(writer);
        }
    }

    fn read(reader: &mut ItemReader<'_>) -> Result<Self, DecodeError> {
        let has_configs = reader.version() >= BROKER_CONFIGS_SINCE;
        let has_access = reader.version() >= ACCESS_SINCE;
        reader.record(state_fields(reader.version()))?;
        let mut state = Self {
            formed: Encodable::read(reader)?,
            brokers: read_ascending(reader, |broker: &BrokerRecord| broker.id)?,
            replaced_disks: Encodable::read(reader)?,
            next_replica: Encodable::read(reader)?,
            ..Self::default()
        };
        let topics = read_ascending(reader, Topic::id)?;
        state.deleted_topics = Encodable::read(reader)?;
        state.next_producer = Encodable::read(reader)?;
        state.raised_format = Some(reader.version()).filter(|it| *it >= PACED_QUEUES_SINCE);
        if reader.version() > PACED_QUEUES_SINCE {
            state.broker_configs = Encodable::read(reader)?;
            state.access = Encodable::read(reader)?;
            state.queues = Encodable::read(reader)?;
        } else if reader.version() == SESSIONS_SINCE {
            state.broker_configs = Encodable::read(reader)?;
            state.access = Some(Encodable::read(reader)?);
            state.queues = Encodable::read(reader)?;
        } else if reader.version() >= QUEUES_SINCE {
            state.broker_configs = Encodable::read(reader)?;
            state.access = Encodable::read(reader)?;
            state.queues = Some(Encodable::read(reader)?);
        } else if has_access {
            state.broker_configs = Encodable::read(reader)?;
            state.access = Some(Encodable::read(reader)?);
        } else if has_configs {
            state.broker_configs = Some(Encodable::read(reader)?);
        }
        for topic in topics.values() {
            state.partitions_total += topic.partitions().len() as u64;
            let name = topic.name().clone();
            if state.topics_by_name.insert(name, topic.id()).is_some() {
                return Err(DecodeError::Inconsistent {
                    invariant: "topic names are unique",
                });
            }
        }
        let share = |(id, topic)| (id, Arc::new(topic));
        state.topics = topics.into_iter().map(share).collect();
        state.tally = TopicTally::of(&state.topics);
        Ok(state)
    }
}

/// Reads a list of items that carry their keys, in ascending order.
fn read_ascending<K: Ord + Copy, T: Encodable>(
    reader: &mut ItemReader<'_>,
    key: impl Fn(&T) -> K,
) -> Result<BTreeMap<K, T>, DecodeError> {
    let mut items = BTreeMap::new();
    for _ in 0..reader.list()? {
        let item = T::read(reader)?;
        let key = key(&item);
        if items.last_key_value().is_some_and(|(last, _)| *last >= key) {
            return Err(DecodeError::KeysNotAscending { at: reader.at() });
        }
        items.insert(key, item);
    }
    Ok(items)
}
