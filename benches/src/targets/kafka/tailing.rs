//! A consumer that follows 1,000 partitions of one broker, beside Apache Kafka.

use anyhow::Result;

use super::server::Contender;
use super::warm_up::until_steady;
use crate::apache_kafka::ApacheKafka;
use crate::harness::Bound::AtMost;
use crate::harness::metric::{CPU_EACH, P50, P99};
use crate::harness::{Figure, Scratch};
use crate::load::TailingClients;
use crate::targets::Setup;
use crate::targets::beside::{Comparison, compare};

const TOPIC: &str = "tailed";
const PER_SECOND: u64 = 200;
const SECONDS: u64 = 15;
/// A higher rate has the clients' and Kafka's code compiled sooner.
const WARM_UP_PER_SECOND: u64 = 1_000;

const LOAD: &str = "from send to poll, 1,000 partitions";
const ROWS: &[Comparison] = &[
    ("H4", LOAD, CPU_EACH, AtMost(0.1)),
    ("H4", LOAD, P50, AtMost(0.8)),
    ("H4", LOAD, P99, AtMost(0.4)),
];

pub(crate) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let kafka = ApacheKafka::find(&setup.kafka_version)?;
    compare(setup, "Apache Kafka", ROWS, &|program| {
        let scratch = Scratch::new()?;
        let contender = program.map_or(Contender::ApacheKafka(&kafka), Contender::Strand);
        let server = contender.start(scratch.path(), false)?;
        server.create(TOPIC, 1_000, false)?;
        let mut clients = TailingClients::start(&kafka, scratch.path(), server.address()?, TOPIC)?;
        let mut pass = |seconds, rate| server.measure(|_| clients.run(seconds * rate, rate));
        until_steady(&server, TOPIC, || pass(2, WARM_UP_PER_SECOND))?;
        scratch.sync()?;
        Ok(vec![(LOAD, pass(SECONDS, PER_SECOND)?)])
    })
}
