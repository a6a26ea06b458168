//! Finds leaders and coordinators among real brokers.

use std::sync::atomic::{AtomicU32, Ordering};

use checker::transactions::Partition;
use kafka_wire::messages::find_coordinator::FindCoordinatorRequest;
use model::{Clock, SystemClock, Timestamp};
use strandline_tests::harness::kafka::metadata;
use strandline_tests::harness::{Cluster, strand};
use strandline_tests::transactions::{
    Failure, Reply, Request, Target, TransactionTransport, topic_of,
};
use tokio::task::spawn_blocking;

use super::connection::KafkaLink;
use crate::injection::BROKERS;

pub(crate) struct KafkaTransport {
    /// By broker id.
    addresses: Vec<String>,
    /// For `strand`.
    servers: String,
    lookups: AtomicU32,
}

impl KafkaTransport {
    pub(crate) fn to(cluster: &Cluster) -> Self {
        Self {
            addresses: (0..BROKERS).map(|id| cluster.kafka(id)).collect(),
            servers: cluster.servers(),
            lookups: AtomicU32::new(0),
        }
    }
}

impl TransactionTransport for KafkaTransport {
    type Connection = KafkaLink;

    async fn locate(&self, target: &Target) -> Option<u32> {
        let asked = self.lookups.fetch_add(1, Ordering::Relaxed) % BROKERS;
        let mut link = self.connect(asked).await?;
        let leader = match target {
            Target::Partition(partition) => {
                let response = link.ask(metadata([topic_of(*partition)]), 9).await.ok()?;
                response.topics[0]
                    .partitions
                    .get(partition.index() as usize)?
                    .leader_id
            }
            Target::Group(key) | Target::Transaction(key) => {
                let request = FindCoordinatorRequest {
                    key: key.clone(),
                    key_type: matches!(target, Target::Transaction(_)).into(),
                    ..Default::default()
                };
                link.ask(request, 3).await.ok()?.node_id
            }
        };
        leader.try_into().ok()
    }

    async fn connect(&self, broker: u32) -> Option<KafkaLink> {
        KafkaLink::open(&self.addresses[broker as usize]).await
    }

    async fn ask(&self, link: &mut KafkaLink, request: Request) -> Result<Reply, Failure> {
        link.perform(request).await
    }

    async fn replicas(&self, _: Partition) -> Vec<u32> {
        (0..BROKERS).collect()
    }

    async fn hand_over(&self, partition: Partition, to: u32) {
        let (topic, index, servers) = (topic_of(partition), partition.index(), &self.servers);
        let line = format!("cluster transfer-leader {topic} {index} --to {to} --server {servers}");
        let ran = spawn_blocking(move || strand(&Vec::from_iter(line.split(' ')), b""));
        ran.await.expect("the command ends");
    }

    fn timestamp(&self) -> Timestamp {
        SystemClock.now()
    }
}
