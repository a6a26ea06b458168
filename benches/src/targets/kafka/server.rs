//! A running Strandline or Apache Kafka broker.

use std::net::SocketAddr;

use anyhow::Result;

use crate::broker::Broker;
use crate::harness::{Child, Pass};
use crate::load::Protocol;

/// Killed on drop, since its data is no longer needed.
pub(super) enum Server {
    Strand(Broker),
    ApacheKafka(Child, SocketAddr),
}

impl Server {
    pub(super) fn address(&self) -> SocketAddr {
        match self {
            Self::Strand(broker) => broker.kafka_address(),
            Self::ApacheKafka(_, address) => *address,
        }
    }

    pub(super) fn measure(&self, load: impl FnOnce(SocketAddr) -> Result<Pass>) -> Result<Pass> {
        match self {
            Self::Strand(broker) => broker.measure_at(Protocol::Kafka, load),
            Self::ApacheKafka(process, address) => process.measure(|| load(*address)),
        }
    }
}
