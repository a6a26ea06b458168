//! Topic and partition descriptions.

use std::collections::BTreeSet;

use model::{BrokerId, Offset, PartitionIndex};
use rpc::v1;

use crate::refusal::Refusal;
use crate::wire::{self, Problem};

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicDescription {
    /// The topic name.
    pub name: String,
    /// The id, which differs each time a topic of this name is created; empty if the request only validated.
    pub id: String,
    /// Number of replicas assigned to each partition.
    pub replication_factor: u32,
    /// The partitions, in order.
    pub partitions: Vec<PartitionDescription>,
    /// All configs, including defaults; empty in listings, and for a caller without DescribeConfigs on the topic.
    pub configs: Vec<ConfigDescription>,
    /// The partitions whose leader did not report. Their offsets and bytes are 0, or those of a replica that may be
    /// behind.
    pub unknown: BTreeSet<PartitionIndex>,
}

/// A partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDescription {
    /// The partition index.
    pub partition: PartitionIndex,
    /// The leader, if any.
    pub leader: Option<BrokerId>,
    /// The brokers that host a replica.
    pub replicas: Vec<BrokerId>,
    /// The in-sync replicas.
    pub in_sync: Vec<BrokerId>,
    /// The first available offset. [`TopicDescription::unknown`] says whether the offsets and `bytes` are known.
    pub log_start: Offset,
    /// End offset of the readable records (exclusive).
    pub high_watermark: Offset,
    /// The leader's term.
    pub leader_epoch: u64,
    /// Replicas that a move in progress adds; included in `replicas`.
    pub adding: Vec<BrokerId>,
    /// Replicas that a move in progress removes; not included in `replicas`.
    pub removing: Vec<BrokerId>,
    /// Incremented by each reassignment of the replicas.
    pub epoch: u64,
    /// Bytes on the responding broker's disk, or on the leader's if the responding broker has no open replica.
    pub bytes: u64,
    /// Why the partition is unavailable, if it is.
    pub problem: Option<Refusal>,
    /// The replicas that lost, or may have lost, acknowledged records in a power cut.
    pub doubts: Vec<ReplicaDoubt>,
}

/// A replica in doubt: its partition had `page-cache` durability during a power cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaDoubt {
    /// The broker that hosts the replica.
    pub broker: BrokerId,
    /// The replica's state.
    pub state: DoubtState,
    /// The run number of the broker's data directory at which the doubt arose.
    pub since: u64,
}

/// The state of a replica in doubt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DoubtState {
    /// The replica does not participate until a leader has restored the records it may have lost.
    Open,
    /// The loss is accepted: the replica starts with its remaining data, unless a leader restores it first.
    Accepted,
    /// The replica started with its remaining data: acknowledged records may be lost.
    Lost,
}

impl DoubtState {
    /// The state as one machine-readable word.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Open => "in-doubt",
            Self::Accepted => "loss-accepted",
            Self::Lost => "lost",
        }
    }
}

/// A topic config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigDescription {
    /// The config name.
    pub name: String,
    /// The topic's value, or the default.
    pub value: String,
    /// Whether the topic sets it.
    pub is_set: bool,
    /// How the config's effect is limited in Strandline; empty if it is fully supported.
    pub note: String,
}

impl TopicDescription {
    pub(crate) fn read(info: v1::TopicInfo) -> Result<Self, Problem> {
        let configs = info.configs.into_iter().map(|config| ConfigDescription {
            name: config.name,
            value: config.value,
            is_set: config.is_set,
            note: config.note,
        });
        let unknown = info.partitions.iter().filter(|one| one.lacks_statistics);
        let unknown = unknown.map(|one| wire::partition(one.partition));
        Ok(Self {
            unknown: unknown.collect::<Result<_, _>>()?,
            name: info.name,
            id: info.id,
            replication_factor: u32::try_from(info.replication_factor)
                .map_err(|_| format!("replication_factor is {}", info.replication_factor))?,
            partitions: info
                .partitions
                .into_iter()
                .map(PartitionDescription::read)
                .collect::<Result<_, _>>()?,
            configs: configs.collect(),
        })
    }

    /// Returns a config's value, if the broker reported it.
    pub fn config(&self, name: &str) -> Option<&str> {
        self.configs
            .iter()
            .find(|config| config.name == name)
            .map(|config| config.value.as_str())
    }
}

impl PartitionDescription {
    fn read(info: v1::PartitionInfo) -> Result<Self, Problem> {
        let brokers = wire::brokers;
        Ok(Self {
            partition: wire::partition(info.partition)?,
            leader: info.leader.map(wire::broker).transpose()?,
            replicas: brokers(info.replicas)?,
            in_sync: brokers(info.in_sync)?,
            log_start: wire::offset("log_start", info.log_start)?,
            high_watermark: wire::offset("high_watermark", info.high_watermark)?,
            leader_epoch: wire::count("leader_epoch", info.leader_epoch)?,
            adding: brokers(info.adding)?,
            removing: brokers(info.removing)?,
            epoch: wire::count("epoch", info.epoch)?,
            bytes: wire::count("bytes", info.bytes)?,
            problem: info.error.map(Refusal::from),
            doubts: info
                .doubts
                .into_iter()
                .map(ReplicaDoubt::read)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl ReplicaDoubt {
    fn read(info: v1::ReplicaDoubt) -> Result<Self, Problem> {
        Ok(Self {
            broker: wire::broker(info.broker)?,
            // An unknown state from a newer broker counts as in doubt.
            state: match info.state() {
                v1::DoubtState::Accepted => DoubtState::Accepted,
                v1::DoubtState::Lost => DoubtState::Lost,
                v1::DoubtState::Open | v1::DoubtState::Unspecified => DoubtState::Open,
            },
            since: wire::count("since", info.since)?,
        })
    }
}
