//! One broker run: start on an empty directory, warm up, then run each load in turn.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;

use super::server::Contender;
use super::warm_up::warm_up;
use crate::harness::{Pass, Scratch, WarmPages};
use crate::load::{CatchUp, KafkaClients, KafkaOpenLoop, Producer, Protocol, encoded_batch};

const LARGE_BYTES: usize = 64 << 10;
const SMALL_BYTES: usize = 1 << 10;

/// 2 GiB in batches of 64 KiB.
const BULK_BATCHES: u64 = 32 << 10;
/// 100 MB/s in batches of 64 KiB, for 20 s.
const LARGE_PER_SECOND: f64 = 100e6 / LARGE_BYTES as f64;
const LARGE_AT_RATE: u64 = (20.0 * LARGE_PER_SECOND) as u64;
const SMALL_BATCHES: u64 = 50_000;
/// Low enough that every broker responds before the next batch is due. The load lasts 5 s.
const ALONE_PER_SECOND: f64 = 2_000.0;
const ALONE_BATCHES: u64 = 10_000;
pub(super) const IN_FLIGHT: usize = 64;
const CLIENTS_WARM_UP: Duration = Duration::from_secs(1);
const CLIENTS_MEASURED: Duration = Duration::from_secs(5);

/// A workload. Its discriminant is the index of its pass in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// Batches of 64 KiB, 64 in flight on one connection.
    Bulk,
    /// Batches of 64 KiB at 100 MB/s.
    AtRate,
    /// Reads the batches of `Bulk` from the beginning.
    CatchUp,
    /// Batches of 1 KiB, 64 in flight on one connection.
    Small,
    /// Batches of 1 KiB from 64 clients with one in flight each.
    Clients,
    /// Like `Clients`, synced to disk before the acknowledgement.
    Durable,
    /// Batches of 1 KiB, at a rate so low that they never overlap.
    Alone,
}

impl Load {
    pub(super) const ALL: [Self; 7] = [
        Self::Bulk,
        Self::AtRate,
        Self::CatchUp,
        Self::Small,
        Self::Clients,
        Self::Durable,
        Self::Alone,
    ];

    pub(super) fn topic(self) -> &'static str {
        match self {
            Self::Bulk | Self::CatchUp => "bulk",
            Self::AtRate => "at-rate",
            Self::Small => "small",
            Self::Clients => "clients",
            Self::Durable => "durable",
            Self::Alone => "alone",
        }
    }

    /// As much as the load writes, or more.
    pub(super) fn warm_pages(self, scratch: &Scratch) -> Result<WarmPages> {
        let mebibytes = match self {
            Self::Bulk | Self::AtRate => 2_048,
            Self::CatchUp => 0,
            _ => 512,
        };
        WarmPages::for_mebibytes(mebibytes, scratch)
    }

    /// Runs the load against a broker or the bare sink.
    pub(super) fn run(self, server: SocketAddr, batches: &Batches) -> Result<Pass> {
        let topic = self.topic();
        let (large, small) = (&batches.large, &batches.small);
        let producer = |batch, batches| Producer {
            topic,
            batch,
            in_flight: IN_FLIGHT,
            batches,
        };
        match self {
            Self::Bulk => producer(large, BULK_BATCHES).run(Protocol::Kafka, server),
            Self::AtRate => at_rate(topic, large, LARGE_PER_SECOND, LARGE_AT_RATE).run(server),
            Self::CatchUp => read(topic, BULK_BATCHES * LARGE_BYTES as u64, server),
            Self::Small => producer(small, SMALL_BATCHES).run(Protocol::Kafka, server),
            Self::Clients | Self::Durable => {
                let load = KafkaClients {
                    topic,
                    batch: small,
                    clients: IN_FLIGHT,
                    warm_up: CLIENTS_WARM_UP,
                    measured: CLIENTS_MEASURED,
                };
                load.run(server)
            }
            Self::Alone => at_rate(topic, small, ALONE_PER_SECOND, ALONE_BATCHES).run(server),
        }
    }
}

fn at_rate<'a>(topic: &'a str, batch: &'a Bytes, rate: f64, batches: u64) -> KafkaOpenLoop<'a> {
    KafkaOpenLoop {
        topic,
        batch,
        rate,
        batches,
    }
}

fn read(topic: &str, bytes: u64, server: SocketAddr) -> Result<Pass> {
    let load = CatchUp {
        topic,
        partitions: 1,
        bytes,
    };
    load.run(Protocol::Kafka, server)
}

/// The batches to send, encoded once.
pub(super) struct Batches {
    pub(super) large: Bytes,
    pub(super) small: Bytes,
}

impl Batches {
    pub(super) fn new() -> Result<Self> {
        Ok(Self {
            large: encoded_batch(LARGE_BYTES, 1)?,
            small: encoded_batch(SMALL_BYTES, 1)?,
        })
    }
}

impl Contender<'_> {
    /// Starts the broker and runs one pass of each load, in order.
    pub(super) fn live(self, name: &str, batches: &Batches) -> Result<Vec<Pass>> {
        let scratch = Scratch::new()?;
        let server = self.start(scratch.path(), false)?;
        server.create("warm-up", 1, false)?;
        warm_up(&server, "warm-up", batches)?;
        let pass = |load: Load| {
            if load != Load::CatchUp {
                server.create(load.topic(), 1, load == Load::Durable)?;
            }
            let warm = load.warm_pages(&scratch)?;
            let pass = warm.spend_on(|| server.measure(|address| load.run(address, batches)))?;
            eprintln!("    {name}, {load:?}: {}", pass.summary());
            Ok(pass)
        };
        Load::ALL.into_iter().map(pass).collect()
    }
}
