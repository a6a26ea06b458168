//! What queue commands in a topic's log cost its plain readers: catch-up fetch of topics that were written beside a
//! busy window, against a topic with the same batches and no queue.

use anyhow::{Context, Result, ensure};

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::metric::{CPU, THROUGHPUT};
use crate::harness::{Figure, Pass, Scratch, Subject, alternate};
use crate::load::{BusyWindow, CatchUp, Producer, Protocol, encoded_batch};

const TARGET: &str = "queue-cost";
const FLOOR: &str = "the same batches without a queue";

/// The size and the number of batches per topic.
const LOADS: [(usize, usize); 2] = [(1 << 10, 8_192), (64 << 10, 2_048)];
/// The subjects after the floor, with the batches per take and acknowledgement. 1 is the worst case.
const WINDOWS: [(&str, usize); 2] = [
    ("commands after every batch", 1),
    ("commands after every 32 batches", 32),
];
/// A pass reads its topic repeatedly for this long.
const PASS_SECONDS: f64 = 0.25;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (batch_bytes, batches) in LOADS {
        let scratch = Scratch::new()?;
        let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
        let topics = write_topics(&broker, batch_bytes, batches)?;
        scratch.sync()?;
        let size = format!("{} KiB batches", batch_bytes >> 10);
        let plain = log_bytes(&broker, &topics[0].1)?;
        for (name, topic) in &topics[1..] {
            let added = (log_bytes(&broker, topic)? - plain) / batches as f64;
            let what = format!("{size}, {name}: log bytes added per batch");
            figures.push(Figure::once(TARGET, what, added, "B"));
        }
        for protocol in [Protocol::Kafka, Protocol::Grpc] {
            let (broker, bytes) = (&broker, (batch_bytes * batches) as u64);
            let subjects = (topics.iter()).map(|(name, topic)| {
                Subject::new(name, move || read(broker, protocol, topic, bytes))
            });
            let rounds = alternate(setup.long_rounds, subjects.collect())?;
            for (subject, (name, _)) in topics.iter().enumerate().skip(1) {
                figures.extend([THROUGHPUT, CPU].map(|metric| {
                    let of = metric.name;
                    let what = format!("{size}, {name}: catch-up fetch on {protocol}, {of}");
                    rounds.compared(TARGET, what, metric, subject, (0, FLOOR))
                }));
            }
        }
    }
    Ok(figures)
}

/// Returns each subject's name and topic, the floor first.
fn write_topics(
    broker: &Broker,
    batch_bytes: usize,
    batches: usize,
) -> Result<Vec<(&'static str, String)>> {
    let batch = encoded_batch(batch_bytes, 1)?;
    broker.create_topic("plain", 1, Durability::PageCache)?;
    let plain = Producer {
        topic: "plain",
        batch: &batch,
        in_flight: 32,
        batches: batches as u64,
    };
    plain.run(Protocol::Grpc, broker.address())?;
    let mut topics = vec![("no queue", "plain".to_owned())];
    for (name, batches_per_take) in WINDOWS {
        let topic = format!("window-{batches_per_take}");
        broker.create_topic(&topic, 1, Durability::PageCache)?;
        let load = BusyWindow {
            topic: &topic,
            batch: &batch,
            batches,
            batches_per_take,
        };
        load.run(broker.address())?;
        topics.push((name, topic));
    }
    Ok(topics)
}

fn log_bytes(broker: &Broker, topic: &str) -> Result<f64> {
    let partitions = broker.partitions(topic)?;
    Ok(partitions.first().context("no partition")?.bytes as f64)
}

fn read(broker: &Broker, protocol: Protocol, topic: &str, bytes: u64) -> Result<Pass> {
    let load = CatchUp {
        topic,
        partitions: 1,
        bytes,
    };
    broker.measure_at(protocol, |address| {
        let mut sum = Pass::default();
        while sum.seconds < PASS_SECONDS {
            let pass = load.run(protocol, address)?;
            ensure!(pass.bytes == bytes, "read {} of {bytes} bytes", pass.bytes);
            sum.seconds += pass.seconds;
            sum.bytes += pass.bytes;
        }
        Ok(sum)
    })
}
