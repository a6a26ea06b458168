//! Loads that run on either the gRPC or the Kafka port.

use std::fmt::{self, Display};

use anyhow::Result;
use bytes::Bytes;

use super::{ClosedLoop, Until, kafka_consumer, kafka_producer, produce_frame, subscriber};
use crate::harness::Pass;
use crate::wire::Route;

/// A protocol for records. The discriminant doubles as the subject index, so a benchmark of both must list them
/// in this order, before the floors.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Protocol {
    Grpc,
    Kafka,
}

impl Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Grpc => "a gRPC stream",
            Self::Kafka => "a Kafka connection",
        })
    }
}

/// A producer with its own connection that repeatedly sends a batch to partition 0 of a topic.
pub(crate) struct Producer<'a> {
    pub(crate) topic: &'a str,
    pub(crate) batch: &'a Bytes,
    /// The limit on unacknowledged batches, each in its own message or request.
    pub(crate) in_flight: usize,
    /// The total number of batches to send.
    pub(crate) batches: u64,
}

impl Producer<'_> {
    /// Runs the load and waits for the last response.
    pub(crate) fn run(&self, protocol: Protocol, server: impl Into<Route>) -> Result<Pass> {
        match protocol {
            Protocol::Grpc => {
                let message = produce_frame(self.topic, 0, self.batch.clone())?;
                let load = ClosedLoop {
                    streams: vec![vec![message]],
                    in_flight: self.in_flight,
                    until: Until::Batches(self.batches),
                    batch_bytes: self.batch.len(),
                };
                load.run(server)
            }
            Protocol::Kafka => kafka_producer::run(self, server.into()),
        }
    }
}

/// A consumer with its own connection that reads a topic's first partitions from the beginning.
#[derive(Clone, Copy)]
pub(crate) struct CatchUp<'a> {
    pub(crate) topic: &'a str,
    /// The number of partitions to read.
    pub(crate) partitions: i32,
    /// The consumer stops after this many bytes of batches.
    pub(crate) bytes: u64,
}

impl CatchUp<'_> {
    /// Reads as fast as `server` sends.
    pub(crate) fn run(&self, protocol: Protocol, server: impl Into<Route>) -> Result<Pass> {
        match protocol {
            Protocol::Grpc => subscriber::run(self, server.into()),
            Protocol::Kafka => kafka_consumer::run(self, server.into()),
        }
    }
}
