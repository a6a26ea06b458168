//! Registers a started broker and issues its replica id.
//!
//! The first disk of an initial broker uses the broker id as its replica id. Every other disk gets a fresh id: a disk
//! without the log must not vote under the id of the disk that had it.

use model::{BrokerId, DiskEpoch, DiskId, ReplicaId};

use crate::broker::{BrokerAdminState, BrokerRecord};
use crate::command::RegisterBroker;
use crate::limits::{ADDRESS_BYTES_MAX, RETIRED_DISKS_MAX};
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::{ClusterState, FormedCluster};

impl ClusterState {
    pub(super) fn register_broker(
        &mut self,
        command: &RegisterBroker,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        let formed = self.formed()?;
        check_texts(command)?;
        self.validate_disk(
            command.broker,
            command.disk,
            command.start_counter,
            command.epoch,
        )?;
        let known = self.brokers.get(&command.broker).cloned();
        let (replica, replaced) = match &known {
            Some(known) if known.disk == command.disk => (known.replica, None),
            Some(known) => {
                self.check_replaced_disk_limit()?;
                (self.issue_replica(), Some(known.clone()))
            }
            None => {
                self.check_broker_limit(command.broker, formed)?;
                (self.first_replica(command, formed), None)
            }
        };
        let answer = CommandReply::BrokerRegistered {
            replica,
            replaced: replaced.as_ref().map(|broker| broker.replica),
        };
        let broker = BrokerRecord {
            id: command.broker,
            disk: command.disk,
            replica,
            start_counter: command.start_counter,
            epoch: command.epoch,
            grpc_address: command.grpc_address.clone(),
            peer_address: command.peer_address.clone(),
            kafka_address: command.kafka_address.clone(),
            rack: command.rack.clone(),
            state: state_after(known.as_ref(), command),
        };
        if known.as_ref() == Some(&broker) {
            return Ok(CommandOutcome::unchanged(answer));
        }
        self.brokers.insert(broker.id, broker);
        let mut outcome = CommandOutcome::changed(
            answer,
            Effect::BrokerChanged {
                broker: command.broker,
            },
        );
        if let Some(replaced) = replaced {
            self.replaced_disks.insert(replaced.disk, replaced.id);
            outcome.effects.push(Effect::ReplicaRetired {
                broker: replaced.id,
                replica: replaced.replica,
            });
            let moved = self.replace_replica(replaced.replica, replica);
            outcome.effects.extend(moved);
        }
        Ok(outcome)
    }

    /// Checks that a broker may run on this disk with this start counter and epoch.
    ///
    /// # Errors
    /// The disk was replaced, belongs to another broker or is an older copy, or the broker is decommissioned.
    pub fn validate_disk(
        &self,
        broker: BrokerId,
        disk: DiskId,
        start_counter: u64,
        epoch: DiskEpoch,
    ) -> Result<(), MetadataRefusal> {
        if let Some(owner) = self.replaced_disks.get(&disk) {
            return Err(MetadataRefusal::DiskWasReplaced {
                disk,
                broker: *owner,
            });
        }
        match self.brokers.values().find(|known| known.disk == disk) {
            Some(owner) if owner.id != broker => Err(MetadataRefusal::DiskOfOtherBroker {
                disk,
                owner: owner.id,
                broker,
            }),
            Some(known) if known.state == BrokerAdminState::Decommissioned => {
                Err(MetadataRefusal::IsLeaving {
                    broker,
                    state: known.state,
                })
            }
            Some(known) if known.start_counter > start_counter => {
                Err(MetadataRefusal::OlderCopyOfDisk {
                    broker,
                    disk,
                    known: known.start_counter,
                    presented: start_counter,
                })
            }
            Some(known) if !epoch.may_follow(known.epoch) => {
                Err(MetadataRefusal::OtherCopyOfDisk {
                    broker,
                    disk,
                    known: known.epoch.number,
                    presented: epoch.number,
                })
            }
            _ => Ok(()),
        }
    }

    /// Checks that a peer may act as `replica`, against the local state, which may be stale.
    ///
    /// # Errors
    /// As for [`ClusterState::validate_disk`].
    pub fn validate_peer(
        &self,
        broker: BrokerId,
        disk: DiskId,
        start_counter: u64,
        epoch: DiskEpoch,
        replica: ReplicaId,
    ) -> Result<(), MetadataRefusal> {
        let judged = self.validate_disk(broker, disk, start_counter, epoch);
        match (judged, self.brokers.get(&broker)) {
            // Decommissioned but still running: it stays connected so that it learns its state.
            (Err(MetadataRefusal::IsLeaving { .. }), Some(known))
                if known.start_counter == start_counter && known.epoch == epoch =>
            {
                Ok(())
            }
            // A replacement disk registers before it acts as a replica and gets a higher replica id. The local state
            // may not show that registration yet.
            (Ok(()), Some(known)) if known.disk != disk && replica <= known.replica => {
                Err(MetadataRefusal::DiskWasReplaced { disk, broker })
            }
            (judged, _) => judged,
        }
    }

    fn check_broker_limit(
        &self,
        broker: BrokerId,
        formed: FormedCluster,
    ) -> Result<(), MetadataRefusal> {
        let limit = formed.limits.brokers;
        // Slots are reserved for initial brokers that have not registered yet.
        let initial = |id: BrokerId| id.get() < formed.initial_brokers;
        let others = self.brokers.keys().filter(|id| !initial(**id)).count() as u64;
        let taken = others + u64::from(formed.initial_brokers);
        if !initial(broker) && taken >= u64::from(limit) {
            return Err(MetadataRefusal::TooManyBrokers { broker, limit });
        }
        Ok(())
    }

    fn check_replaced_disk_limit(&self) -> Result<(), MetadataRefusal> {
        if self.replaced_disks.len() >= RETIRED_DISKS_MAX {
            return Err(MetadataRefusal::TooManyReplacedDisks {
                limit: RETIRED_DISKS_MAX as u64,
            });
        }
        Ok(())
    }

    /// An initial broker with an empty disk gets a fresh id: the disk that formed the cluster may have voted.
    fn first_replica(&mut self, command: &RegisterBroker, formed: FormedCluster) -> ReplicaId {
        let initial = ReplicaId::new(u64::from(command.broker.get()));
        if command.broker.get() < formed.initial_brokers
            && command.existing_replica == Some(initial)
        {
            initial
        } else {
            self.issue_replica()
        }
    }

    fn issue_replica(&mut self) -> ReplicaId {
        let issued = ReplicaId::new(self.next_replica);
        self.next_replica += 1;
        issued
    }
}

/// A restart ends an earlier drain. A new disk makes a decommissioned broker active again.
fn state_after(known: Option<&BrokerRecord>, command: &RegisterBroker) -> BrokerAdminState {
    match known.map(|known| (known.state, known.disk == command.disk)) {
        None => BrokerAdminState::Active,
        Some((BrokerAdminState::Draining { start_counter }, true))
            if command.start_counter <= start_counter =>
        {
            BrokerAdminState::Draining { start_counter }
        }
        Some((BrokerAdminState::Decommissioning, _)) => BrokerAdminState::Decommissioning,
        Some(_) => BrokerAdminState::Active,
    }
}

fn check_texts(command: &RegisterBroker) -> Result<(), MetadataRefusal> {
    let rack = command.rack.as_deref().unwrap_or_default();
    let kafka_address = command.kafka_address.as_deref().unwrap_or_default();
    let texts = [
        ("gRPC address", command.grpc_address.as_str()),
        ("peer address", command.peer_address.as_str()),
        ("Kafka address", kafka_address),
        ("rack", rack),
    ];
    match texts
        .iter()
        .find(|(_, text)| text.len() > ADDRESS_BYTES_MAX)
    {
        Some((what, text)) => Err(MetadataRefusal::AddressTooLong {
            broker: command.broker,
            what: (*what).to_owned(),
            bytes: text.len() as u64,
            limit: ADDRESS_BYTES_MAX as u64,
        }),
        None => Ok(()),
    }
}
