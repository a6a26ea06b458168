//! P6: one 1 KiB batch in flight, durability `page-cache`, against echoes.

use anyhow::Result;

use super::Setup;
use super::durable::BATCH_BYTES;
use crate::broker::{Broker, Durability};
use crate::floor::FloorServer;
use crate::harness::metric::P50;
use crate::harness::{
    Bound, Figure, Floor, Rounds, Scratch, Subject, alternate, unpinned_and_pinned,
};
use crate::load::{Producer, Protocol, encoded_batch, raw_ping_pong};

const ROUND_TRIPS: u64 = 4_000;

/// The floors follow the two ports.
const TONIC_ECHO: Floor = (2, "tonic echo");
const RAW_ECHO: Floor = (3, "raw TCP echo");

/// P6: the median latency in excess of an echo's: tonic's for the gRPC port, plain TCP for the Kafka port. gRPC against
/// plain TCP is shown for comparison.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (rounds, how) in &unpinned_and_pinned(|| rounds(setup))? {
        for (protocol, floor, bound) in [
            (Protocol::Grpc, TONIC_ECHO, Bound::AtMost(40.0)),
            (Protocol::Grpc, RAW_ECHO, Bound::None),
            (Protocol::Kafka, RAW_ECHO, Bound::AtMost(40.0)),
        ] {
            figures.push(over(rounds, how, protocol, floor, bound));
        }
    }
    Ok(figures)
}

fn over(rounds: &Rounds, how: &str, protocol: Protocol, floor: Floor, bound: Bound) -> Figure {
    let what = format!("idle acknowledge latency, 1 KiB on {protocol}, page-cache, {how}, p50");
    let note = match protocol {
        Protocol::Grpc => "limited by wake-ups, between processors above all",
        Protocol::Kafka => {
            "limited by the broker's own work on a batch: the tasks that it goes through"
        }
    };
    let mut figure = rounds.compared("P6", what, P50, protocol as usize, floor);
    figure.compared = rounds.difference(protocol as usize, floor.0, P50.of);
    figure.compared_unit = "us more";
    figure.with_bound(bound).with_note(note)
}

fn rounds(setup: &Setup) -> Result<Rounds> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    broker.create_topic("idle", 1, Durability::PageCache)?;
    let (stub, stub_address) = FloorServer::StubBroker.start(scratch.path())?;
    let (echo, echo_address) = FloorServer::RawEcho.start(scratch.path())?;
    let load = Producer {
        topic: "idle",
        batch: &batch,
        in_flight: 1,
        batches: ROUND_TRIPS,
    };
    let through = |protocol| broker.measure_at(protocol, |address| load.run(protocol, address));
    // The broker assigns connections to cores round-robin. Creating the topic used one gRPC connection, so use one
    // Kafka connection too: both ports then reach the same core in each round.
    let first = Producer { batches: 1, ..load };
    first.run(Protocol::Kafka, broker.kafka_address())?;
    alternate(
        setup.rounds,
        vec![
            Subject::new("broker, gRPC", || through(Protocol::Grpc)),
            Subject::new("broker, Kafka", || through(Protocol::Kafka)),
            Subject::new("tonic echo", || {
                stub.measure(|| load.run(Protocol::Grpc, stub_address))
            }),
            Subject::new("raw TCP echo", || {
                echo.measure(|| raw_ping_pong(echo_address, &batch, ROUND_TRIPS))
            }),
        ],
    )
}
