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
use crate::harness::metric::{P50, RATE, metric};
use crate::harness::{Figure, Latencies, Pass, Rounds, Scratch, Subject, alternate};
use crate::load::{self, CatchUp, Protocol, batch_of, block_on, through};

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
    let raw = |topic| load::Producer {
        topic,
        batch: &batch,
        in_flight: 8,
        batches: RECORDS / BATCH_RECORDS,
    };
    raw(OUT).run(Protocol::Grpc, address)?;
    let produced = alternate(
        setup.rounds,
        vec![
            Subject::new("Producer", || block_on(produce(address))),
            Subject::new("encoded batches, 8 in flight", || {
                raw(IN).run(Protocol::Grpc, address).map(as_records)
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
    let figure = |rounds: &Rounds, what: &str, metric, floor_is| {
        rounds
            .compared("API", what, metric, 0, (1, floor_is))
            .with_note(
                "the client makes records of batches and batches of records, and checks them",
            )
    };
    let rate = metric("rate", "records/s", RATE.of);
    Ok(vec![
        figure(
            &produced,
            "client, records of 100 bytes produced",
            rate,
            "the bare API, encoded batches",
        ),
        figure(
            &consumed,
            "client, the same consumed",
            rate,
            "the bare API, batches not decoded",
        ),
        figure(
            &passed,
            "client, from send to next, one at a time, p50",
            P50,
            "the bare API",
        ),
    ])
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
