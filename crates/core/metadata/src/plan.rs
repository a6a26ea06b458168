//! Builds commands from user requests, using the proposer's copy of the state: resolves names, places partitions and
//! refuses most errors early. The state may change before the command is applied, so `apply` validates again.

mod accept_loss;
mod growth;
mod queues;
mod reassignment;
mod rebalance;

use std::collections::BTreeMap;
use std::fmt;

use model::{BrokerId, PartitionIndex, TopicId, TopicName};

use crate::command::{AddPartitions, Command, CreateTopicCommand};
use crate::config::{TopicConfig, within_replicas};
use crate::placement::{PlacementHints, add_load, place};
use crate::refusal::MetadataRefusal;
use crate::replication_factor::ReplicationFactor;
use crate::state::ClusterState;
use crate::topic::ReplicaPlacement;

/// The default replication factor, given enough brokers.
pub const REPLICATION_FACTOR_DEFAULT: u16 = 3;

/// A request to create a topic.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicSpec {
    pub name: TopicName,
    pub partitions: u32,
    /// Defaults to the smaller of 3 and the number of brokers, including unregistered initial brokers.
    pub replication_factor: Option<u16>,
    /// Explicit brokers for each partition, preferred leader first. Overrides `partitions` and `replication_factor`.
    /// `None` places automatically.
    pub placement: Option<Vec<Vec<BrokerId>>>,
    pub configs: BTreeMap<String, String>,
}

/// The command that creates a topic, and a warning for the user.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicPlan {
    pub command: Command,
    pub warning: Option<TopicWarning>,
}

/// A property of a topic that may surprise the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicWarning {
    /// Two replicas: both are needed, so the topic survives no failure.
    SurvivesNoFailure,
}

impl TopicWarning {
    /// The warning for a replica count. One replica is an obvious risk; two look safer than they are.
    pub const fn of_replicas(replicas: usize) -> Option<Self> {
        match replicas {
            2 => Some(Self::SurvivesNoFailure),
            _ => None,
        }
    }
}

impl fmt::Display for TopicWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SurvivesNoFailure => f.write_str(
                "2 replicas survive no failure: their quorum is 2; use 3 to survive one",
            ),
        }
    }
}

impl ClusterState {
    /// Validates and places a new topic. Fails with the refusal that applying the command would return.
    pub fn plan_topic(
        &self,
        known: &PlacementHints,
        id: TopicId,
        wanted: &TopicSpec,
    ) -> Result<TopicPlan, MetadataRefusal> {
        let command = self.plan_creation(known, id, wanted)?;
        Ok(TopicPlan {
            warning: TopicWarning::of_replicas(usize::from(command.replication_factor.get())),
            command: Command::CreateTopic(command),
        })
    }

    fn plan_creation(
        &self,
        known: &PlacementHints,
        id: TopicId,
        wanted: &TopicSpec,
    ) -> Result<CreateTopicCommand, MetadataRefusal> {
        let formed = self.formed()?;
        let placement = wanted.placement.as_deref();
        let partitions = placement.map_or(wanted.partitions.into(), |by_hand| by_hand.len() as u64);
        self.check_new_topic(formed, &wanted.name, partitions)?;
        let replicas = placement.and_then(|by_hand| u16::try_from(by_hand.first()?.len()).ok());
        let replicas = replicas.or(wanted.replication_factor);
        let replication_factor = self.resolve_replication_factor(replicas)?;
        let configs = within_replicas(wanted.configs.clone(), replication_factor);
        TopicConfig::from_overrides(&configs)?.check_quorum(replication_factor)?;
        Ok(CreateTopicCommand {
            id,
            name: wanted.name.clone(),
            replication_factor,
            partitions: match placement {
                Some(by_hand) => self.place_explicitly(0, by_hand, replication_factor)?,
                None => self.place_all(known, id, wanted.partitions, replication_factor)?,
            },
            configs,
        })
    }

    /// Places the partitions that grow a topic to `total`, automatically or as given in `by_hand`.
    pub fn plan_partitions(
        &self,
        known: &PlacementHints,
        name: &TopicName,
        total: u32,
        by_hand: Option<&[Vec<BrokerId>]>,
    ) -> Result<Command, MetadataRefusal> {
        let formed = self.formed()?;
        let topic = self.require_topic(name)?;
        let have = topic.partition_count();
        if total <= have {
            let wanted = total;
            return Err(MetadataRefusal::PartitionsMayOnlyGrow { have, wanted });
        }
        let added = total - have;
        self.check_partition_count(formed, u64::from(have), u64::from(added))?;
        let factor = topic.replication_factor();
        let partitions = match by_hand {
            Some(by_hand) if by_hand.len() != added as usize => {
                let named = u32::try_from(by_hand.len()).unwrap_or(u32::MAX);
                let expected = total.saturating_sub(named);
                return Err(MetadataRefusal::PartitionsChanged { expected, have });
            }
            Some(by_hand) => self.place_explicitly(have, by_hand, factor)?,
            None => self.place_all(known, topic.id(), added, factor)?,
        };
        Ok(Command::AddPartitions(AddPartitions {
            topic: topic.id(),
            first: PartitionIndex::new(have),
            partitions,
        }))
    }

    /// Builds the command that deletes the current topic of this name.
    pub fn plan_deletion(&self, name: &TopicName) -> Result<Command, MetadataRefusal> {
        let id = self.require_topic(name)?.id();
        self.check_deletable(id)?;
        Ok(Command::DeleteTopic(id))
    }

    /// Validates the replication factor or picks the default. Initial brokers count before they register, because a
    /// topic keeps the factor it is created with.
    pub fn resolve_replication_factor(
        &self,
        wanted: Option<u16>,
    ) -> Result<ReplicationFactor, MetadataRefusal> {
        let registered = self.staying_brokers().count() as u64;
        let brokers = registered + self.absent_brokers().count() as u64;
        let default = u16::try_from(brokers).map_or(REPLICATION_FACTOR_DEFAULT, |brokers| {
            brokers.clamp(1, REPLICATION_FACTOR_DEFAULT)
        });
        let factor = ReplicationFactor::new(wanted.unwrap_or(default))
            .ok_or(MetadataRefusal::NoReplicas { brokers })?;
        let replicas = u64::from(factor.get());
        if (registered + 1..=brokers).contains(&replicas) {
            return Err(MetadataRefusal::StillForming {
                registered,
                brokers,
                wanted: replicas,
            });
        }
        self.check_replication_factor(factor)?;
        Ok(factor)
    }

    /// Resolves and validates an explicit placement.
    fn place_explicitly(
        &self,
        first: u32,
        by_hand: &[Vec<BrokerId>],
        replication_factor: ReplicationFactor,
    ) -> Result<Vec<ReplicaPlacement>, MetadataRefusal> {
        let replica = |broker: &BrokerId| Ok(self.require_broker(*broker)?.replica);
        let place = |brokers: &Vec<BrokerId>| {
            let replicas: Result<_, MetadataRefusal> = brokers.iter().map(replica).collect();
            Ok(ReplicaPlacement {
                replicas: replicas?,
            })
        };
        let placed: Result<Vec<_>, MetadataRefusal> = by_hand.iter().map(place).collect();
        let placed = placed?;
        self.check_placement(first, &placed, replication_factor)?;
        Ok(placed)
    }

    fn place_all(
        &self,
        known: &PlacementHints,
        topic: TopicId,
        partitions: u32,
        replication_factor: ReplicationFactor,
    ) -> Result<Vec<ReplicaPlacement>, MetadataRefusal> {
        let mut candidates = self.placement_candidates(&known.avoid);
        for placed in &known.pending {
            add_load(&mut candidates, &placed.replicas);
        }
        let brokers = candidates.len() as u64;
        place(topic, candidates, partitions, replication_factor).ok_or(
            MetadataRefusal::ReplicationFactorTooLarge {
                wanted: u64::from(replication_factor.get()),
                brokers,
            },
        )
    }
}

#[cfg(test)]
mod tests;
