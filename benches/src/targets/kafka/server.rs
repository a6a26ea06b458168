//! Running brokers of Strandline or Apache Kafka.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::Result;

use crate::apache_kafka::ApacheKafka;
use crate::broker::Broker;
use crate::cluster::{BROKERS, Cluster};
use crate::harness::{Child, Pass, measure_processes};
use crate::kafka_topics::create_topic;

/// Kafka's default, used for every broker. Kafka is slower with smaller segments.
const SEGMENT_BYTES: &str = "1073741824";

/// A broker to benchmark.
#[derive(Clone, Copy)]
pub(super) enum Contender<'a> {
    Strand(&'a Path),
    ApacheKafka(&'a ApacheKafka),
}

/// Killed on drop, since its data is no longer needed.
pub(super) enum Server {
    Strand(Broker),
    StrandCluster(Cluster),
    ApacheKafka(Vec<Child>, SocketAddr),
}

impl Contender<'_> {
    /// Starts one broker or three, on empty directories in `home`.
    pub(super) fn start(self, home: &Path, is_cluster: bool) -> Result<Server> {
        Ok(match self {
            Self::Strand(program) if is_cluster => {
                Server::StrandCluster(Cluster::start(program, home)?)
            }
            Self::Strand(program) => Server::Strand(Broker::start(program, &home.join("data"))?),
            Self::ApacheKafka(kafka) => {
                let (processes, address) =
                    kafka.start(home, if is_cluster { BROKERS } else { 1 })?;
                Server::ApacheKafka(processes, address)
            }
        })
    }
}

impl Server {
    pub(super) fn is_apache(&self) -> bool {
        matches!(self, Self::ApacheKafka(..))
    }

    pub(super) fn address(&self) -> Result<SocketAddr> {
        Ok(match self {
            Self::Strand(broker) => broker.kafka_address(),
            Self::StrandCluster(cluster) => cluster.any()?.kafka_address(),
            Self::ApacheKafka(_, address) => *address,
        })
    }

    pub(super) fn create(&self, topic: &str, partitions: usize, is_durable: bool) -> Result<()> {
        let mut configs = vec![("segment.bytes", SEGMENT_BYTES)];
        configs.extend(match (self.is_apache(), is_durable) {
            (false, true) => Some(("durability", "fsync")),
            (false, false) => Some(("durability", "page-cache")),
            (true, true) => Some(("flush.messages", "1")),
            (true, false) => None,
        });
        create_topic(self.address()?, topic, partitions, &configs)?;
        match self {
            Self::StrandCluster(cluster) => cluster.await_whole(),
            _ => Ok(()),
        }
    }

    pub(super) fn measure(&self, load: impl FnOnce(SocketAddr) -> Result<Pass>) -> Result<Pass> {
        measure_processes(&self.processes(), || load(self.address()?))
    }

    pub(super) fn processes(&self) -> Vec<u32> {
        match self {
            Self::Strand(broker) => vec![broker.process_id()],
            Self::StrandCluster(cluster) => cluster.process_ids(),
            Self::ApacheKafka(processes, _) => processes.iter().map(Child::id).collect(),
        }
    }
}
