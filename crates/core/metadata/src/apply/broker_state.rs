//! Drains, undrains and decommissions brokers.

use model::{BrokerId, ReplicaId};

use crate::broker::{BrokerAdminState, BrokerRecord};
use crate::command::DrainBroker;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    /// Ignores the command if the broker has restarted since the drain was requested.
    pub(super) fn drain_broker(
        &mut self,
        command: DrainBroker,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let DrainBroker {
            broker,
            start_counter,
        } = command;
        let known = self.staying_broker(broker)?;
        if known.start_counter > start_counter {
            return Ok(CommandOutcome::unchanged(CommandReply::BrokerStateSet {
                state: known.state,
            }));
        }
        // A counter above the registered one would keep the drain past the next restart.
        let start_counter = known.start_counter;
        Ok(self.set_broker_state(broker, BrokerAdminState::Draining { start_counter }))
    }

    pub(super) fn undrain_broker(
        &mut self,
        broker: BrokerId,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        self.staying_broker(broker)?;
        Ok(self.set_broker_state(broker, BrokerAdminState::Active))
    }

    pub(super) fn decommission_broker(
        &mut self,
        broker: BrokerId,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let known = self.require_broker(broker)?;
        if known.state.is_leaving() {
            return Ok(CommandOutcome::unchanged(CommandReply::BrokerStateSet {
                state: known.state,
            }));
        }
        self.check_decommission(broker)?;
        let mut outcome = self.set_broker_state(broker, BrokerAdminState::Decommissioning);
        self.release_empty_brokers();
        if let Some(known) = self.brokers.get(&broker) {
            outcome.answer = CommandReply::BrokerStateSet { state: known.state };
        }
        Ok(outcome)
    }

    /// Checks that enough brokers remain without this one for every topic's replicas.
    pub(crate) fn check_decommission(&self, broker: BrokerId) -> Result<(), MetadataRefusal> {
        let stays = |other: &&BrokerRecord| other.id != broker && !other.state.is_leaving();
        let remaining = self.brokers().filter(stays).count() as u64;
        if remaining == 0 {
            return Err(MetadataRefusal::LastBroker { broker });
        }
        let largest = self
            .topics()
            .max_by_key(|topic| topic.replication_factor().get());
        match largest {
            Some(topic) if u64::from(topic.replication_factor().get()) > remaining => {
                Err(MetadataRefusal::TooFewBrokersRemain {
                    broker,
                    topic: topic.name().clone(),
                    wanted: u64::from(topic.replication_factor().get()),
                    remaining,
                })
            }
            _ => Ok(()),
        }
    }

    /// Marks decommissioning brokers that host no replicas as decommissioned.
    pub(super) fn release_empty_brokers(&mut self) {
        let leaving = |broker: &&BrokerRecord| broker.state == BrokerAdminState::Decommissioning;
        let leaving: Vec<(BrokerId, ReplicaId)> = self
            .brokers()
            .filter(leaving)
            .map(|broker| (broker.id, broker.replica))
            .collect();
        for (broker, replica) in leaving {
            if self.partitions_on(replica).next().is_none() {
                self.set_broker_state(broker, BrokerAdminState::Decommissioned);
            }
        }
    }

    fn set_broker_state(&mut self, broker: BrokerId, state: BrokerAdminState) -> CommandOutcome {
        let answer = CommandReply::BrokerStateSet { state };
        match self.brokers.get_mut(&broker) {
            Some(known) if known.state != state => {
                known.state = state;
                CommandOutcome::changed(answer, Effect::BrokerChanged { broker })
            }
            _ => CommandOutcome::unchanged(answer),
        }
    }

    pub(crate) fn require_broker(
        &self,
        broker: BrokerId,
    ) -> Result<&BrokerRecord, MetadataRefusal> {
        self.broker(broker)
            .ok_or(MetadataRefusal::UnknownBroker { broker })
    }

    fn staying_broker(&self, broker: BrokerId) -> Result<&BrokerRecord, MetadataRefusal> {
        let known = self.require_broker(broker)?;
        if known.state.is_leaving() {
            return Err(MetadataRefusal::IsLeaving {
                broker,
                state: known.state,
            });
        }
        Ok(known)
    }
}
