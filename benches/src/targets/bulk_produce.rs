//! P1 and P2: one connection with 64 KiB batches, 64 in flight, durability `page-cache`, on the gRPC and on the Kafka port.

use std::cell::Cell;

use anyhow::Result;
use bytes::Bytes;

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::floor::FloorServer;
use crate::harness::metric::{CPU, THROUGHPUT};
use crate::harness::{
    Bound, Child, Figure, Pass, Rounds, Scratch, Subject, WarmPages, alternate, unpinned_and_pinned,
};
use crate::load::{Producer, Protocol, encoded_batch, send_batches};

pub(super) const BATCH_BYTES: usize = 64 << 10;
/// 0.5 GiB per pass.
pub(super) const BATCHES: u64 = 8 << 10;
const IN_FLIGHT: usize = 64;

/// The floor's subject index, after the two ports.
const FLOOR: usize = 2;

/// P1: the server's CPU seconds per GB, unpinned and with everything on one processor.
pub(super) fn cpu(setup: &Setup) -> Result<Vec<Figure>> {
    let [(unpinned, all), (pinned, one)] =
        unpinned_and_pinned(|| rounds(setup, FloorServer::Receive))?;
    let mut figures = Vec::new();
    for (protocol, bound) in [(Protocol::Grpc, 1.5), (Protocol::Kafka, 1.3)] {
        let figure = |rounds: &Rounds, how: &str, note: &str| {
            let what = format!(
                "bulk produce, 64 KiB batches on {protocol}, page-cache, broker CPU, {how}"
            );
            let floor = (FLOOR, "receive + CRC-32C + pwrite");
            rounds
                .compared("P1", what, CPU, protocol as usize, floor)
                .with_bound(Bound::AtMost(bound))
                .with_note(note)
        };
        let [note, pinned_note] = match protocol {
            Protocol::Grpc => [
                "three quarters are the kernel's: writing, receiving, acknowledging",
                "no wake-ups across processors; larger reads, for the sender runs ahead",
            ],
            Protocol::Kafka => [
                "three quarters are the kernel's: writing, and a read and an answer for each batch",
                "no wake-ups across processors",
            ],
        };
        figures.push(figure(&unpinned, all, note));
        figures.push(figure(&pinned, one, pinned_note));
    }
    Ok(figures)
}

/// P2: GB/s over one connection.
pub(super) fn throughput(setup: &Setup) -> Result<Vec<Figure>> {
    let rounds = rounds(setup, FloorServer::ReceiveOverlapped)?;
    let floor = (FLOOR, "loopback TCP into CRC-32C + pwrite, overlapped");
    let figure = |protocol: Protocol| {
        let what = format!("bulk produce, 64 KiB batches on {protocol}, page-cache, throughput");
        rounds
            .compared("P2", what, THROUGHPUT, protocol as usize, floor)
            .with_bound(Bound::AtLeast(0.9))
            .with_note("limited by the one core that receives and writes, and by shared processors")
    };
    Ok([Protocol::Grpc, Protocol::Kafka].map(figure).into())
}

/// Alternates between the broker's two ports and a floor.
fn rounds(setup: &Setup, floor: FloorServer) -> Result<Rounds> {
    let scratch = Scratch::new()?;
    let load = Bulk::new(BATCHES)?;
    let floor = RawReceiver::start(floor, &scratch)?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    let warm = || WarmPages::for_mebibytes((BATCHES * BATCH_BYTES as u64) >> 20, &scratch);
    let through = |protocol| warm()?.spend_on(|| load.pass(&broker, protocol));
    alternate(
        setup.rounds,
        vec![
            Subject::new("broker, gRPC", || through(Protocol::Grpc)),
            Subject::new("broker, Kafka", || through(Protocol::Kafka)),
            Subject::new("floor", || warm()?.spend_on(|| floor.pass(&load.batch))),
        ],
    )
}

/// The load on a broker.
pub(super) struct Bulk {
    batch: Bytes,
    batches_per_pass: u64,
    passes: Cell<u32>,
}

impl Bulk {
    pub(super) fn new(batches_per_pass: u64) -> Result<Self> {
        Self::of(BATCH_BYTES, batches_per_pass)
    }

    pub(super) fn of(batch_bytes: usize, batches_per_pass: u64) -> Result<Self> {
        Ok(Self {
            batch: encoded_batch(batch_bytes, 1)?,
            batches_per_pass,
            passes: Cell::new(0),
        })
    }

    /// Each pass has a new log, as the floor has a new file.
    pub(super) fn pass(&self, broker: &Broker, protocol: Protocol) -> Result<Pass> {
        let topic = format!("bulk-{}", self.passes.replace(self.passes.get() + 1));
        broker.create_topic(&topic, 1, Durability::PageCache)?;
        let load = Producer {
            topic: &topic,
            batch: &self.batch,
            in_flight: IN_FLIGHT,
            batches: self.batches_per_pass,
        };
        let pass = broker.measure_at(protocol, |address| load.run(protocol, address))?;
        broker.delete_topic(&topic)?;
        Ok(pass)
    }
}

/// The floor's server.
pub(super) struct RawReceiver {
    process: Child,
    address: std::net::SocketAddr,
}

impl RawReceiver {
    pub(super) fn start(floor: FloorServer, scratch: &Scratch) -> Result<Self> {
        let (process, address) = floor.start(scratch.path())?;
        Ok(Self { process, address })
    }

    pub(super) fn pass(&self, batch: &Bytes) -> Result<Pass> {
        self.process
            .measure(|| send_batches(self.address, batch, BATCHES))
    }
}
