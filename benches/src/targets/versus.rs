//! Bulk, pipelined, durable and single batches on two builds of the broker, in short passes that take turns.
//!
//! A machine's speed drifts between separate runs by more than the few per cent that tell two builds apart.

use std::time::Duration;

use anyhow::{Result, bail};

use super::bulk_produce::Bulk;
use super::{Setup, durable};
use crate::broker::{Broker, Durability};
use crate::harness::metric::{CPU, P50, P99, RATE};
use crate::harness::{Figure, Floor, OneProcessor, Pass, Rounds, Scratch, Subject, alternate};
use crate::load::{ClosedLoop, Producer, Protocol, Until, encoded_batch, produce_frame};

/// Short passes of each build for one of `--rounds`.
const PASSES_PER_ROUND: usize = 10;

const BULK_BATCHES: u64 = 1_024;
const SMALL_BATCHES: u64 = 8_192;
const ROUND_TRIPS: u64 = 1_000;
const DURABLE_PASS: Until = Until::Time {
    warm_up: Duration::from_millis(50),
    measured: Duration::from_millis(200),
};

const BEFORE: Floor = (1, "the other build");
const PORTS: [(Protocol, &str); 2] = [(Protocol::Grpc, "gRPC"), (Protocol::Kafka, "Kafka")];

/// Each figure of `--broker` against that of `--before`.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    // On several processors, two processes of one build may differ by a quarter in CPU time, for as long as they run.
    let bulk = {
        let _pin = OneProcessor::pin()?;
        Builds::start(setup)?.bulk()?
    };
    let builds = Builds::start(setup)?;
    Ok([bulk, builds.durable()?, builds.idle()?, builds.pipelined()?].concat())
}

struct Builds {
    now: Broker,
    before: Broker,
    passes: usize,
    /// Dropped after the brokers.
    _scratch: Scratch,
}

impl Builds {
    fn start(setup: &Setup) -> Result<Self> {
        let [before] = &setup.before[..] else {
            bail!("`versus` compares two builds; name the other with --before, once");
        };
        let scratch = Scratch::new()?;
        Ok(Self {
            now: Broker::start(&setup.broker, &scratch.path().join("now"))?,
            before: Broker::start(before, &scratch.path().join("before"))?,
            passes: setup.rounds * PASSES_PER_ROUND,
            _scratch: scratch,
        })
    }

    fn bulk(&self) -> Result<Vec<Figure>> {
        let load = Bulk::new(BULK_BATCHES)?;
        let mut figures = Vec::new();
        for (protocol, port) in PORTS {
            let rounds = self.alternate(|broker| load.pass(broker, protocol))?;
            let what = format!("bulk produce, {port}, broker CPU, one processor");
            figures.push(rounds.compared("P1", what, CPU, 0, BEFORE));
        }
        Ok(figures)
    }

    /// The two loads of `one-partition` with 64 batches in flight.
    fn pipelined(&self) -> Result<Vec<Figure>> {
        let loads = [
            ("P13", "64 KiB", Bulk::new(BULK_BATCHES)?),
            ("P14", "1 KiB", Bulk::of(1 << 10, SMALL_BATCHES)?),
        ];
        let mut figures = Vec::new();
        for (target, size, load) in loads {
            let rounds = self.alternate(|broker| load.pass(broker, Protocol::Kafka))?;
            let what = format!("produce {size} batches, 64 in flight, Kafka, rate");
            figures.push(rounds.compared(target, what, RATE, 0, BEFORE));
        }
        Ok(figures)
    }

    fn durable(&self) -> Result<Vec<Figure>> {
        self.create_topic("durable", Durability::Fsync)?;
        let message = produce_frame("durable", 0, encoded_batch(durable::BATCH_BYTES, 1)?)?;
        let mut figures = Vec::new();
        for (streams, in_flight) in [(durable::CALLERS, 1), (1, durable::CALLERS)] {
            let load = ClosedLoop {
                streams: vec![vec![message.clone()]; streams],
                in_flight,
                until: DURABLE_PASS,
                batch_bytes: durable::BATCH_BYTES,
            };
            let rounds = self.alternate(|broker| broker.measure(|address| load.run(address)))?;
            let what = |name| format!("durable produce, {streams} x {in_flight} in flight, {name}");
            figures.push(rounds.compared("P4", what("rate"), RATE, 0, BEFORE));
            figures.push(rounds.compared("P4", what("p99"), P99, 0, BEFORE));
        }
        Ok(figures)
    }

    fn idle(&self) -> Result<Vec<Figure>> {
        self.create_topic("idle", Durability::PageCache)?;
        let load = Producer {
            topic: "idle",
            batch: &encoded_batch(durable::BATCH_BYTES, 1)?,
            in_flight: 1,
            batches: ROUND_TRIPS,
        };
        let mut figures = Vec::new();
        for (protocol, port) in PORTS {
            let rounds = self.alternate(|broker| {
                broker.measure_at(protocol, |address| load.run(protocol, address))
            })?;
            let what = format!("idle acknowledgement, {port}, p50");
            figures.push(rounds.compared("P6", what, P50, 0, BEFORE));
        }
        Ok(figures)
    }

    fn create_topic(&self, name: &str, durability: Durability) -> Result<()> {
        self.now.create_topic(name, 1, durability)?;
        self.before.create_topic(name, 1, durability)?;
        Ok(())
    }

    fn alternate(&self, pass: impl Fn(&Broker) -> Result<Pass>) -> Result<Rounds> {
        let now = Subject::new("now", || pass(&self.now));
        let before = Subject::new("before", || pass(&self.before));
        alternate(self.passes, vec![now, before])
    }
}
