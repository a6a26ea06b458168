//! The Rust client against the bare gRPC API: produce rate, consume rate and end-to-end latency.

use std::net::SocketAddr;
use std::time::Instant;

use anyhow::{Context, Result};
use strandline_client::{
    Client, Consumer, ConsumerSettings, Offset, OutgoingRecord, PartitionIndex, Producer,
    ProducerSettings, TopicName, TopicPartition,
};

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::{Bound, Figure, Latencies, Pass, Rounds, Scratch, Subject, alternate};
use crate::load::{
    CatchUp, ClosedLoop, Protocol, Until, batch_of, block_on, produce_frame, through,
};

/// Records per pass.
const RECORDS: u64 = 400_000;
const VALUE_BYTES: usize = 100;
/// Records per batch on the bare API.
const BATCH_RECORDS: u64 = 1_000;
const ROUND_TRIPS: u64 = 1_000;

const IN: &str = "records-in";
const OUT: &str = "records-out";
const THROUGH: &str = "records-through";

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    for topic in [IN, OUT, THROUGH] {
        broker.create_topic(topic, 1, Durability::PageCache)?;
    }
    let address = broker.address();
    let batch = batch_of(BATCH_RECORDS as usize, VALUE_BYTES, VALUE_BYTES)?;
    let batch_bytes = batch.len();
    let raw = |topic| -> Result<ClosedLoop> {
        Ok(ClosedLoop {
            streams: vec![vec![produce_frame(topic, 0, batch.clone())?]],
            in_flight: 8,
            until: Until::Batches(RECORDS / BATCH_RECORDS),
            batch_bytes,
        })
    };
    let (into, fill) = (raw(IN)?, raw(OUT)?);
    fill.run(address)?;
    let produced = alternate(
        setup.rounds,
        vec![
            Subject::new("Producer", || block_on(produce(address))),
            Subject::new("encoded batches, 8 in flight", || {
                into.run(address).map(as_records)
            }),
        ],
    )?;
    let read = CatchUp {
        topic: OUT,
        partitions: 1,
        bytes: RECORDS / BATCH_RECORDS * batch_bytes as u64,
    };
    let consumed = alternate(
        setup.rounds,
        vec![
            Subject::new("Consumer", || block_on(consume(address))),
            Subject::new("Subscribe, not decoded", || {
                let pass = read.run(Protocol::Grpc, address)?;
                let batches = RECORDS / BATCH_RECORDS;
                Ok(as_records(Pass { batches, ..pass }))
            }),
        ],
    )?;
    let passed = alternate(
        setup.rounds,
        vec![
            Subject::new("Producer to Consumer", || block_on(pass_through(address))),
            Subject::new("ProduceStream to Subscribe", || {
                through(address, THROUGH, ROUND_TRIPS)
            }),
        ],
    )?;
    let rate =
        |rounds, what: &str, is| over(rounds, what, Pass::batches_per_second, ("records/s", is));
    Ok(vec![
        rate(
            &produced,
            "client, records of 100 bytes produced",
            "the bare API, encoded batches",
        ),
        rate(
            &consumed,
            "client, the same consumed",
            "the bare API, batches not decoded",
        ),
        over(
            &passed,
            "client, from send to next, one at a time, p50",
            Pass::p50,
            ("us", "the bare API"),
        ),
    ])
}

fn over(
    rounds: &Rounds,
    what: &str,
    figure: fn(&Pass) -> f64,
    (unit, floor_is): (&'static str, &'static str),
) -> Figure {
    Figure {
        target: "API",
        what: what.to_owned(),
        measured: rounds.values(0, figure),
        unit,
        floor_is,
        floor: Some(rounds.values(1, figure)),
        compared: rounds.ratio(0, 1, figure),
        compared_unit: "x",
        bound: Bound::None,
        note: "the client makes records of batches and batches of records, and checks them"
            .to_owned(),
    }
}

/// Converts a pass's batch count to a record count.
fn as_records(pass: Pass) -> Pass {
    Pass {
        batches: pass.batches * BATCH_RECORDS,
        ..pass
    }
}

fn first_partition(topic: &str) -> Result<TopicPartition> {
    Ok(TopicPartition {
        topic: TopicName::new(topic)?,
        partition: PartitionIndex::new(0),
    })
}

async fn produce(server: SocketAddr) -> Result<Pass> {
    let client = Client::connect(&server.to_string())?;
    let producer = Producer::open(&client, ProducerSettings::default());
    let record = OutgoingRecord::new(TopicName::new(IN)?).value(vec![b'x'; VALUE_BYTES]);
    let began = Instant::now();
    for _ in 0..RECORDS {
        producer.send(record.clone()).await?;
    }
    producer.close().await?;
    Ok(Pass::since(began, RECORDS))
}

async fn consume(server: SocketAddr) -> Result<Pass> {
    let client = Client::connect(&server.to_string())?;
    let from = [(first_partition(OUT)?, Offset::ZERO)];
    let mut consumer = Consumer::assign(&client, from, ConsumerSettings::default());
    let began = Instant::now();
    for _ in 0..RECORDS {
        consumer
            .next()
            .await?
            .context("the partition can be read")?;
    }
    Ok(Pass::since(began, RECORDS))
}

async fn pass_through(server: SocketAddr) -> Result<Pass> {
    let client = Client::connect(&server.to_string())?;
    let topic = TopicName::new(THROUGH)?;
    let producer = Producer::open(&client, ProducerSettings::default());
    let record = OutgoingRecord::new(topic).value(vec![b'x'; VALUE_BYTES]);
    // The first send discovers the leader.
    let written = producer.send(record.clone()).await?.await?;
    let next = written.offset.context("it was acknowledged")?.next();
    let mut consumer = Consumer::assign(
        &client,
        [(first_partition(THROUGH)?, next)],
        ConsumerSettings::default(),
    );
    let mut latencies = Latencies::default();
    for trip in 0..=ROUND_TRIPS {
        let sent = Instant::now();
        producer.send(record.clone()).await?;
        consumer
            .next()
            .await?
            .context("the partition can be read")?;
        if trip > 0 {
            latencies.record(sent.elapsed());
        }
    }
    producer.close().await?;
    Ok(Pass {
        latencies,
        ..Pass::default()
    })
}
