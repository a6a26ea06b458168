//! A producer with keys over many partitions, on one broker and on three, beside Apache Kafka.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::server::{Contender, Server};
use super::warm_up::until_steady;
use crate::apache_kafka::ApacheKafka;
use crate::cluster::with_retries;
use crate::harness::Bound::{self, AtLeast, AtMost};
use crate::harness::metric::{CPU_EACH, MEMORY, P99, RATE};
use crate::harness::{Figure, Pass, Scratch, WarmPages};
use crate::load::{KeyedProducer, encoded_batch};
use crate::targets::Setup;
use crate::targets::beside::{Comparison, Turn, compare};

const WARM_UP_PASS: Duration = Duration::from_secs(2);
const MEASURED: Duration = Duration::from_secs(8);
/// About what the fastest pass writes.
const PASS_MIB: u64 = 1_536;
/// Kafka names a new partition's leader before that accepts batches.
const WRITABLE_WITHIN: Duration = Duration::from_secs(120);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

const HUNDRED: &str = "keyed, 100 partitions, no syncs";
const THOUSAND: &str = "keyed, 1,000 partitions";
const DURABLE: &str = "keyed, 100 partitions, synced only by Strandline";

const ONE_BROKER: &[Comparison] = &[
    ("H1", HUNDRED, RATE, AtLeast(3.0)),
    ("H1", HUNDRED, CPU_EACH, AtMost(0.5)),
    ("H1", DURABLE, RATE, Bound::None),
    ("H2", THOUSAND, RATE, AtLeast(2.5)),
    ("H2", THOUSAND, CPU_EACH, AtMost(0.6)),
    ("H2", THOUSAND, P99, Bound::None),
    ("H3", THOUSAND, MEMORY, AtMost(0.15)),
];

const THREE_BROKERS: &[Comparison] = &[
    ("H5", HUNDRED, RATE, AtLeast(4.0)),
    ("H5", HUNDRED, CPU_EACH, AtMost(0.25)),
    ("H6", THOUSAND, RATE, AtLeast(3.0)),
    ("H6", THOUSAND, P99, AtMost(0.3)),
    ("H6", THOUSAND, MEMORY, Bound::None),
    ("H7", DURABLE, RATE, AtLeast(2.5)),
];

pub(crate) fn measure(setup: &Setup, is_cluster: bool) -> Result<Vec<Figure>> {
    let kafka = ApacheKafka::find(&setup.kafka_version)?;
    let (rows, per_request) = if is_cluster {
        (THREE_BROKERS, 100)
    } else {
        (ONE_BROKER, 50)
    };
    let batch = encoded_batch(1 << 10, 1)?;
    compare(setup, "Apache Kafka", rows, &|program| {
        let scratch = Scratch::new()?;
        let contender = program.map_or(Contender::ApacheKafka(&kafka), Contender::Strand);
        let server = contender.start(scratch.path(), is_cluster)?;
        let pass = |topic, partitions, is_durable| -> Result<Pass> {
            server.create(topic, partitions, is_durable)?;
            let load = |duration| KeyedProducer {
                topic,
                batch: &batch,
                per_request,
                interval: None,
                duration,
            };
            warm_up(&server, &load(WARM_UP_PASS))?;
            with_retries(|| {
                let warm = WarmPages::for_mebibytes(PASS_MIB, &scratch)?;
                warm.spend_on(|| server.measure(|address| load(MEASURED).run(address)))
            })
        };
        let mut turn = Turn::new();
        let loads = [
            (HUNDRED, "hundred", 100),
            (DURABLE, "durable", 100),
            (THOUSAND, "thousand", 1_000),
        ];
        for (name, topic, partitions) in loads.into_iter().filter(|it| setup.runs(it.0)) {
            let measured = match turn.last() {
                Some((_, same)) if name == DURABLE && server.is_apache() => same.clone(),
                _ => pass(topic, partitions, name == DURABLE && !server.is_apache())?,
            };
            turn.push((name, measured));
        }
        Ok(turn)
    })
}

fn warm_up(server: &Server, load: &KeyedProducer<'_>) -> Result<()> {
    let pass = || server.measure(|address| load.run(address));
    let began = Instant::now();
    while let Err(error) = pass() {
        if began.elapsed() > WRITABLE_WITHIN {
            return Err(error);
        }
        std::thread::sleep(RETRY_PAUSE);
    }
    match server.is_apache() {
        true => until_steady(server, load.topic, || with_retries(pass)),
        false => with_retries(pass).map(drop),
    }
}
