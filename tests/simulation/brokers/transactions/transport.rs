//! Carries the load's requests into the simulated processes.

use std::sync::{Arc, Mutex};

use checker::transactions::Partition;
use model::{BrokerId, Clock, GroupName, Timestamp};
use replication::process::SimulatedProcess;
use strandline_tests::chance::Chance;
use strandline_tests::transactions::{Failure, Reply, Request, Target, TransactionTransport};

use super::session::{Session, named};
use crate::brokers::fleet::{Fleet, Found};
use crate::brokers::harm::hand_over;
use crate::brokers::settle;

pub(super) struct FleetTransport {
    fleet: Fleet,
    chance: Mutex<Chance>,
}

impl FleetTransport {
    pub(super) fn new(fleet: Fleet, chance: Chance) -> Self {
        Self {
            fleet,
            chance: Mutex::new(chance),
        }
    }

    fn any(&self) -> Option<Found> {
        self.fleet.any(&mut self.chance.lock().unwrap())
    }
}

impl TransactionTransport for FleetTransport {
    type Connection = (SimulatedProcess, Arc<tokio::sync::Mutex<Session>>);

    async fn locate(&self, target: &Target) -> Option<u32> {
        let broker = self.any()?.broker;
        let leader = match target {
            Target::Partition(partition) => {
                let (topic, index) = named(*partition);
                broker.leader_of(&topic, index)
            }
            Target::Group(name) | Target::Transaction(name) => {
                broker.coordinator_of(&GroupName::new(name).unwrap())
            }
        };
        leader.map(BrokerId::get)
    }

    async fn connect(&self, broker: u32) -> Option<Self::Connection> {
        let found = self.fleet.find(BrokerId::new(broker))?;
        let chance = Chance::new(self.chance.lock().unwrap().next_u64());
        let (fleet, process) = (self.fleet.clone(), found.process.clone());
        let accepting = process.spawn(async move { Session::accept(fleet, found, chance) });
        Some((process, Arc::new(accepting.await.ok()??.into())))
    }

    async fn ask(
        &self,
        (process, session): &mut Self::Connection,
        request: Request,
    ) -> Result<Reply, Failure> {
        let session = session.clone();
        // It runs on if the client gives up.
        let serving = process.spawn(async move { session.lock().await.serve(request).await });
        serving.await.unwrap_or(Err(Failure::Transient))
    }

    async fn replicas(&self, partition: Partition) -> Vec<u32> {
        settle(&self.fleet).await;
        let topic = self
            .any()
            .unwrap()
            .broker
            .topic(&named(partition).0)
            .unwrap();
        let replicas = &topic.partitions[partition.index() as usize].replicas;
        replicas.iter().map(|broker| broker.get()).collect()
    }

    async fn hand_over(&self, partition: Partition, to: u32) {
        let (topic, index) = named(partition);
        hand_over(&self.fleet, topic, index, Some(BrokerId::new(to))).await;
    }

    fn timestamp(&self) -> Timestamp {
        self.fleet.lock().members[0].clock.now()
    }
}
