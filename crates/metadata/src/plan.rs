//! Builds commands from what a user asks for, on the proposer's own copy of the state: names become
//! ids, partitions are placed, and most mistakes are refused before anything is proposed. The state may
//! change before the command is applied, so `apply` checks again.

mod accept_loss;
mod reassignment;
mod rebalance;

use std::collections::BTreeMap;
use std::fmt;

use model::{BrokerId, PartitionIndex, TopicId, TopicName};

use crate::broker::Broker;
use crate::command::{AddPartitions, Command, CreateTopic};
use crate::config::TopicConfig;
use crate::placement::{Circumstances, bear, place};
use crate::refusal::Refusal;
use crate::replication_factor::ReplicationFactor;
use crate::state::ClusterState;
use crate::topic::Placement;

/// The replicas of a topic that does not say how many, where there are brokers enough.
pub const REPLICATION_FACTOR_DEFAULT: u16 = 3;

/// A topic as a user asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name.
    pub name: TopicName,
    /// How many partitions it has.
    pub partitions: u32,
    /// How many replicas each has; `None` = 3, or the number of brokers if that is smaller, those of the first that have
    /// yet to register included.
    pub replication_factor: Option<u16>,
    /// Which brokers hold each partition, the one that is preferred to lead first; `None`: as spreads them best. It says how
    /// many partitions and replicas there are, too.
    pub placement: Option<Vec<Vec<BrokerId>>>,
    /// The configs it overrides.
    pub configs: BTreeMap<String, String>,
}

/// The command that creates a topic, and what its user should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicPlan {
    /// Propose this.
    pub command: Command,
    /// Tell the user this.
    pub warning: Option<TopicWarning>,
}

/// What a user may not expect of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicWarning {
    /// Two replicas: both are needed, so the topic survives no failure.
    SurvivesNoFailure,
}

impl TopicWarning {
    /// What is to be said of so many replicas. One is a choice that everybody understands; two look safer than they are.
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
    /// Places a new topic under the id drawn for it, by what else is known.
    ///
    /// # Errors
    /// The [`Refusal`] that the command would meet.
    pub fn plan_topic(
        &self,
        known: &Circumstances,
        id: TopicId,
        wanted: &NewTopic,
    ) -> Result<TopicPlan, Refusal> {
        let formed = self.formed()?;
        let placement = wanted.placement.as_deref();
        let partitions = placement.map_or(wanted.partitions.into(), |by_hand| by_hand.len() as u64);
        self.check_new_topic(formed, &wanted.name, partitions)?;
        let replicas = placement.and_then(|by_hand| u16::try_from(by_hand.first()?.len()).ok());
        let replicas = replicas.or(wanted.replication_factor);
        let replication_factor = self.resolve_replication_factor(replicas)?;
        TopicConfig::from_overrides(&wanted.configs)?.check_quorum(replication_factor)?;
        let command = CreateTopic {
            id,
            name: wanted.name.clone(),
            replication_factor,
            partitions: match placement {
                Some(by_hand) => self.place_by_hand(0, by_hand, replication_factor)?,
                None => self.place_all(known, id, wanted.partitions, replication_factor)?,
            },
            configs: wanted.configs.clone(),
        };
        Ok(TopicPlan {
            command: Command::CreateTopic(command),
            warning: TopicWarning::of_replicas(usize::from(replication_factor.get())),
        })
    }

    /// Places the partitions that a topic lacks to have `total` of them, by what else is known, or by hand.
    ///
    /// # Errors
    /// The [`Refusal`] that the command would meet.
    pub fn plan_partitions(
        &self,
        known: &Circumstances,
        name: &TopicName,
        total: u32,
        by_hand: Option<&[Vec<BrokerId>]>,
    ) -> Result<Command, Refusal> {
        let formed = self.formed()?;
        let topic = self.require_topic(name)?;
        let have = topic.partition_count();
        let added = match total.checked_sub(have) {
            None | Some(0) => {
                return Err(Refusal::PartitionsMayOnlyGrow {
                    have,
                    wanted: total,
                });
            }
            Some(added) => added,
        };
        self.check_partition_count(formed, u64::from(have), u64::from(added))?;
        let factor = topic.replication_factor();
        let partitions = match by_hand {
            Some(by_hand) if by_hand.len() != added as usize => {
                let named = u32::try_from(by_hand.len()).unwrap_or(u32::MAX);
                let expected = total.saturating_sub(named);
                return Err(Refusal::PartitionsChanged { expected, have });
            }
            Some(by_hand) => self.place_by_hand(have, by_hand, factor)?,
            None => self.place_all(known, topic.id(), added, factor)?,
        };
        Ok(Command::AddPartitions(AddPartitions {
            topic: topic.id(),
            first: PartitionIndex::new(have),
            partitions,
        }))
    }

    /// Deletes the topic that has this name now.
    ///
    /// # Errors
    /// [`Refusal::UnknownTopic`].
    pub fn plan_deletion(&self, name: &TopicName) -> Result<Command, Refusal> {
        Ok(Command::DeleteTopic(self.require_topic(name)?.id()))
    }

    /// The first brokers register one after the other once the cluster has formed. Those that have yet to count: a topic
    /// keeps the number of replicas that it is created with.
    ///
    /// # Errors
    /// [`Refusal`], where a topic cannot have so many.
    pub fn resolve_replication_factor(
        &self,
        wanted: Option<u16>,
    ) -> Result<ReplicationFactor, Refusal> {
        let stays = |broker: &&Broker| !broker.state.is_leaving();
        let registered = self.brokers().filter(stays).count() as u64;
        let brokers = registered + self.absent_brokers().count() as u64;
        let default = u16::try_from(brokers).map_or(REPLICATION_FACTOR_DEFAULT, |brokers| {
            brokers.clamp(1, REPLICATION_FACTOR_DEFAULT)
        });
        let factor = ReplicationFactor::new(wanted.unwrap_or(default))
            .ok_or(Refusal::NoReplicas { brokers })?;
        let replicas = u64::from(factor.get());
        if (registered + 1..=brokers).contains(&replicas) {
            return Err(Refusal::StillForming {
                registered,
                brokers,
                wanted: replicas,
            });
        }
        self.check_replication_factor(factor)?;
        Ok(factor)
    }

    /// Takes the replicas of the brokers that a user has named.
    fn place_by_hand(
        &self,
        first: u32,
        by_hand: &[Vec<BrokerId>],
        replication_factor: ReplicationFactor,
    ) -> Result<Vec<Placement>, Refusal> {
        let replica = |broker: &BrokerId| Ok(self.require_broker(*broker)?.replica);
        let place = |brokers: &Vec<BrokerId>| {
            let replicas: Result<_, Refusal> = brokers.iter().map(replica).collect();
            Ok(Placement {
                replicas: replicas?,
            })
        };
        let placed: Result<Vec<_>, Refusal> = by_hand.iter().map(place).collect();
        let placed = placed?;
        self.check_placement(first, &placed, replication_factor)?;
        Ok(placed)
    }

    fn place_all(
        &self,
        known: &Circumstances,
        topic: TopicId,
        partitions: u32,
        replication_factor: ReplicationFactor,
    ) -> Result<Vec<Placement>, Refusal> {
        let mut candidates = self.placement_candidates(&known.avoid);
        for placed in &known.coming {
            bear(&mut candidates, &placed.replicas);
        }
        let brokers = candidates.len() as u64;
        place(topic, candidates, partitions, replication_factor).ok_or(
            Refusal::ReplicationFactorTooLarge {
                wanted: u64::from(replication_factor.get()),
                brokers,
            },
        )
    }
}

#[cfg(test)]
mod tests;
