//! P17: reads 1,000 partitions from start to end, against one partition with the same bytes.

use anyhow::Result;
use bytes::Bytes;

use super::Setup;
use super::bulk_produce::{BATCH_BYTES, BATCHES};
use super::many_partitions::MANY;
use crate::broker::{Broker, Durability};
use crate::harness::metric::THROUGHPUT;
use crate::harness::{Bound, Figure, Rounds, Scratch, Subject, alternate};
use crate::load::{CatchUp, ClosedLoop, Protocol, Until, encoded_batch, produce_frame};

/// P17: bytes per second on either port.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    let many = fill(&broker, "many", MANY as i32, &batch)?;
    let one = fill(&broker, "one", 1, &batch)?;
    let broker = &broker;
    let read = |load: CatchUp<'static>, protocol| {
        move || broker.measure_at(protocol, |address| load.run(protocol, address))
    };
    let rounds = alternate(
        setup.rounds,
        vec![
            Subject::new("1,000 partitions, gRPC", read(many, Protocol::Grpc)),
            Subject::new("1,000 partitions, Kafka", read(many, Protocol::Kafka)),
            Subject::new("one partition, gRPC", read(one, Protocol::Grpc)),
            Subject::new("one partition, Kafka", read(one, Protocol::Kafka)),
        ],
    )?;
    let figure = |protocol| figure(&rounds, protocol);
    Ok([Protocol::Grpc, Protocol::Kafka].map(figure).into())
}

fn figure(rounds: &Rounds, protocol: Protocol) -> Figure {
    let what = format!("read {MANY} partitions from start to end on {protocol}, 0.5 GiB in all");
    let floor = (protocol as usize + 2, "one partition with the same bytes");
    rounds
        .compared("P17", what, THROUGHPUT, protocol as usize, floor)
        .with_bound(Bound::AtLeast(0.8))
        .with_note(match protocol {
            Protocol::Grpc => "limited by the maps and small runs of many files",
            Protocol::Kafka => "as Kafka's client asks: 1 MiB a partition, 50 MiB a response",
        })
}

/// Creates a topic and writes the batches to its partitions in turn.
fn fill(
    broker: &Broker,
    topic: &'static str,
    partitions: i32,
    batch: &Bytes,
) -> Result<CatchUp<'static>> {
    broker.create_topic(topic, partitions, Durability::PageCache)?;
    let message = |partition| produce_frame(topic, partition, batch.clone());
    let messages = (0..partitions).map(message).collect::<Result<_>>()?;
    let load = ClosedLoop {
        streams: vec![messages],
        in_flight: 64,
        until: Until::Batches(BATCHES),
        batch_bytes: BATCH_BYTES,
    };
    load.run(broker.address())?;
    Ok(CatchUp {
        topic,
        partitions,
        bytes: BATCHES * BATCH_BYTES as u64,
    })
}
