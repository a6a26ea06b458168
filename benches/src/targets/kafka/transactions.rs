//! Transactions on one broker: against the same loads without them, and beside Apache Kafka.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;

use super::server::{Contender, Server};
use super::warm_up::until_steady;
use crate::apache_kafka::ApacheKafka;
use crate::harness::Bound::{AtLeast, AtMost};
use crate::harness::metric::{CPU, Metric, P50, P99, RATE, THROUGHPUT, metric};
use crate::harness::{Figure, Pass, Scratch, WarmPages};
use crate::load::{CatchUp, Protocol, SequencedLoad, SequencedProducer, batch_of, encoded_batch};
use crate::targets::Setup;
use crate::targets::beside::{Comparison, OwnComparison, Turn, compare_also_with_own};

const ONE: &str = "one producer, a record per transaction";
const ONE_PLAIN: &str = "one idempotent producer";
const MANY: &str = "64 producers, 10 records per transaction";
const MANY_PLAIN: &str = "64 idempotent producers";
const MANY_UNSYNCED: &str = "64 producers, Kafka without syncs";
const BULK: &str = "bulk, a commit every 100 ms";
const BULK_PLAIN: &str = "bulk, idempotent";
const READ: &str = "read_committed, 1 % aborted";
const READ_PLAIN: &str = "read_uncommitted";

const COMMIT_P50: Metric = metric("commit p50", P50.unit, P50.of);
const COMMIT_P99: Metric = metric("commit p99", P99.unit, P99.of);

const ROWS: &[Comparison] = &[
    ("X1", ONE, COMMIT_P50, AtMost(0.5)),
    ("X1", ONE, COMMIT_P99, AtMost(0.25)),
    ("X2", ONE, RATE, AtLeast(3.0)),
    ("X3", MANY, RATE, AtLeast(5.0)),
    ("X3", MANY_UNSYNCED, RATE, AtLeast(2.0)),
    ("X4", BULK, THROUGHPUT, AtLeast(2.5)),
    ("X5", READ, THROUGHPUT, AtLeast(1.0)),
];
const OWN_ROWS: &[OwnComparison] = &[
    (("X1", ONE, COMMIT_P50, AtMost(1.3)), ONE_PLAIN),
    // A transaction takes four syncs, and may take a quarter more.
    (("X2", ONE, RATE, AtLeast(1.0 / (4.0 * 1.25))), ONE_PLAIN),
    (("X3", MANY, RATE, AtLeast(0.15)), MANY_PLAIN),
    (("X4", BULK, THROUGHPUT, AtLeast(0.9)), BULK_PLAIN),
    (("X5", READ, CPU, AtMost(1.05)), READ_PLAIN),
];

/// The default of 20 delays a transaction that follows another at once.
const KAFKA_RETRIES: &str = "add.partitions.to.txn.retry.backoff.ms=1\n";
/// Unlike a topic's config, this also syncs the transaction log.
const KAFKA_SYNCS: &str =
    "log.flush.interval.messages=1\nadd.partitions.to.txn.retry.backoff.ms=1\n";
/// A measured pass is this many times `--seconds`.
const MEASURED_LENGTHS: u32 = 5;
/// More than a synced partition takes in a second.
const BULK_MIB_PER_SECOND: f64 = 800.0;
/// The topic that is read has this many transactions for each of `--seconds`, of 1 MiB each.
const READ_TRANSACTIONS: f64 = 1_000.0;
const READ_BATCHES_EACH: u64 = 16;

pub(crate) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let unsynced = ApacheKafka::find(&setup.kafka_version)?.with_settings(KAFKA_RETRIES);
    let synced = ApacheKafka::find(&setup.kafka_version)?.with_settings(KAFKA_SYNCS);
    let (single, ten) = (batch_of(1, 100, 100)?, batch_of(10, 100, 100)?);
    let large = encoded_batch(64 << 10, 64)?;
    let load = |batch, producers, period_ms| SequencedLoad {
        batch,
        producers,
        is_transactional: true,
        period: Duration::from_millis(period_ms),
    };
    let many = load(&ten, 64, 0);
    let loads = [
        (MANY, MANY_PLAIN, many),
        (ONE, ONE_PLAIN, load(&single, 1, 0)),
        (BULK, BULK_PLAIN, load(&large, 1, 100)),
    ];
    compare_also_with_own(setup, "Apache Kafka", ROWS, OWN_ROWS, &|program| {
        let start = |kafka, is_durable| {
            let contender = program.map_or(Contender::ApacheKafka(kafka), Contender::Strand);
            TransactionBench::start(setup, contender, is_durable)
        };
        let mut turn = Turn::new();
        if setup.runs(MANY_UNSYNCED) {
            let mut bench = start(&unsynced, program.is_some())?;
            turn.push((MANY_UNSYNCED, bench.write(MANY_UNSYNCED, many)?));
        }
        let mut bench = start(&synced, true)?;
        for (name, plain, mut load) in loads.into_iter().filter(|it| setup.runs(it.0)) {
            turn.push((name, bench.write(name, load)?));
            if program.is_some() {
                load.is_transactional = false;
                turn.push((plain, bench.write(plain, load)?));
            }
        }
        if setup.runs(READ) {
            turn.extend(bench.read(&large)?);
        }
        Ok(turn)
    })
}

/// A running server, which gets a new topic for each load.
struct TransactionBench<'a> {
    setup: &'a Setup,
    server: Server,
    scratch: Scratch,
    is_durable: bool,
    topics: usize,
}

impl<'a> TransactionBench<'a> {
    fn start(setup: &'a Setup, contender: Contender<'_>, is_durable: bool) -> Result<Self> {
        let scratch = Scratch::new()?;
        Ok(Self {
            setup,
            server: contender.start(scratch.path(), false)?,
            scratch,
            is_durable,
            topics: 0,
        })
    }

    fn create_topic(&mut self) -> Result<String> {
        self.topics += 1;
        let topic = format!("load-{}", self.topics);
        self.server.create(&topic, 1, self.is_durable)?;
        Ok(topic)
    }

    fn write(&mut self, name: &str, mut load: SequencedLoad<'_>) -> Result<Pass> {
        let topic = self.create_topic()?;
        let length = Duration::try_from_secs_f64(self.setup.seconds)?;
        let (measured, is_bulk) = (length * MEASURED_LENGTHS, !load.period.is_zero());
        let pass = |load: SequencedLoad<'_>, length| {
            self.server.measure(|at| load.run(at, &topic, length))
        };
        if !self.setup.without_warm_up {
            // Longer bulk passes would fill the disk.
            let length = if is_bulk { load.period } else { length };
            until_steady(&self.server, name, || pass(load, length))?;
        }
        if !is_bulk {
            self.scratch.sync()?;
            return pass(load, measured);
        }
        if !load.is_transactional {
            // Only a commit has to wait for the batches in flight.
            load.period = measured;
        }
        let mebibytes = BULK_MIB_PER_SECOND * measured.as_secs_f64();
        WarmPages::for_mebibytes(mebibytes as u64, &self.scratch)?.spend_on(|| pass(load, measured))
    }

    /// Reads the same topic at both isolation levels.
    fn read(&mut self, batch: &Bytes) -> Result<Turn> {
        let (topic, server) = (&self.create_topic()?, &self.server);
        let mut producer =
            SequencedProducer::open(server.address()?, topic, batch, Some(topic.clone()))?;
        let mut batches = 0;
        for number in 0..(READ_TRANSACTIONS * self.setup.seconds).ceil() as u64 {
            batches += producer.send_while(|sent| sent < READ_BATCHES_EACH)?;
            producer.end_transaction(number % 100 != 50)?;
        }
        let load = CatchUp {
            topic,
            partitions: 1,
            bytes: batches * batch.len() as u64,
        };
        let committed = || {
            server.measure(|at| {
                Ok(Pass {
                    batches,
                    ..load.run_committed(at)?
                })
            })
        };
        if !self.setup.without_warm_up {
            until_steady(server, READ, committed)?;
        }
        let plain = server.measure(|at| load.run(Protocol::Kafka, at))?;
        Ok(vec![(READ_PLAIN, plain), (READ, committed()?)])
    }
}
