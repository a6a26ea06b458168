//! The cleaner on one broker: its speed beside Apache Kafka's, its effect on a producer, and its memory.
//!
//! A topic is filled first, and becomes a compacted one when the clock starts.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rpc::v1::{CompactTopicRequest, DescribeCompactionRequest};

use super::server::{Contender, Server};
use crate::apache_kafka::ApacheKafka;
use crate::broker::with_topics;
use crate::harness::Bound::{self, AtLeast, AtMost};
use crate::harness::metric::{CPU, P99, THROUGHPUT};
use crate::harness::{Figure, Pass, Resident, Scratch, WarmPages, joined, wait_for};
use crate::kafka_topics::set_config;
use crate::load::{DirtyLog, KafkaOpenLoop, encoded_batch};
use crate::targets::Setup;
use crate::targets::beside::{Comparison, OwnComparison, compare_also_with_own};

const CLEANING: &str = "cleaning 100 B records, five for each key";
const BESIDE: &str = "durable produce beside the cleaner";
const UNDISTURBED: &str = "undisturbed";
const ROWS: &[Comparison] = &[
    ("X6", CLEANING, THROUGHPUT, AtLeast(3.0)),
    ("X6", CLEANING, CPU, Bound::None),
];
const OWN_ROWS: &[OwnComparison] = &[(("X6", BESIDE, P99, AtMost(1.3)), UNDISTURBED)];

/// By default Kafka looks for work every 15 s, and stops when half of a log is clean.
const KAFKA_SETTINGS: &str = "log.cleaner.backoff.ms=10\nlog.cleaner.min.cleanable.ratio=0\n";
/// Kafka's map has slots of 24 bytes, and fills 90 % of them. It lies in a heap of fixed size, so no process's memory shows it.
const KAFKA_BYTES_PER_KEY: f64 = 24.0 / 0.9;
/// A cleaning is one loop over millions of records, which a JVM compiles soon.
const WARM_UPS: usize = 2;
const CLEANED_WITHIN: Duration = Duration::from_secs(3600);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    ensure!(
        setup.only.is_empty(),
        "it runs all its loads: leave out --only"
    );
    let kafka = ApacheKafka::find(&setup.kafka_version)?.with_settings(KAFKA_SETTINGS);
    let keys = setup.keys.unwrap_or(1_000_000).max(1);
    let log = DirtyLog {
        keys,
        records: 5 * keys,
        value_bytes: 92,
    };
    let mut figures = compare_also_with_own(setup, "Apache Kafka", ROWS, OWN_ROWS, &|program| {
        let contender = program.map_or(Contender::ApacheKafka(&kafka), Contender::Strand);
        let bench = CleanerBench::start(contender, log)?;
        if !setup.without_warm_up {
            for number in 0..WARM_UPS {
                bench.timed(&format!("warm-{number}"))?;
            }
        }
        let mut turn = vec![(CLEANING, bench.timed("timed")?)];
        if program.is_some() {
            turn.extend(
                [UNDISTURBED, BESIDE]
                    .into_iter()
                    .zip(bench.produce_beside()?),
            );
        }
        Ok(turn)
    })?;
    let speed = figures.first().context("no figure")?;
    let speed = Figure::plain("X6", &speed.what, speed.measured, speed.unit);
    figures.push(speed.with_bound(AtLeast(0.25)));
    Ok(figures)
}

/// The cost of a key is the slope between two logs whose keys fit into the map.
pub(crate) fn memory(setup: &Setup) -> Result<Vec<Figure>> {
    let keys = setup.keys.unwrap_or(100_000_000).max(3);
    let few = (keys / 3).min(1_000_000);
    let growth = |keys| peak_growth(&setup.broker, keys);
    let per_key = (growth(3 * few)? - growth(few)?) * f64::from(1 << 20) / (2 * few) as f64;
    let each = Figure::once("X7", "the cleaner's memory per key", per_key, "B");
    let what = format!("the cleaner's memory for {keys} keys");
    Ok(vec![
        each.clone().with_bound(AtMost(19.0)),
        each.over_once("Kafka's map, computed", KAFKA_BYTES_PER_KEY)
            .with_bound(AtMost(0.7)),
        Figure::once("X7", what, growth(keys)?, "MiB").with_bound(AtMost(96.0)),
    ])
}

/// The most anonymous memory that a new broker adds while it cleans distinct keys, in MiB.
fn peak_growth(program: &Path, keys: usize) -> Result<f64> {
    let log = DirtyLog {
        keys,
        records: keys,
        value_bytes: 1,
    };
    let bench = CleanerBench::start(Contender::Strand(program), log)?;
    bench.fill("keys")?;
    let process = bench.server.processes()[0];
    let before = Resident::of(process)?.anonymous;
    let mut peak = before;
    bench.repeat_while_cleaning("keys", || {
        peak = peak.max(Resident::of(process)?.anonymous);
        thread::sleep(POLL_INTERVAL);
        Ok(())
    })?;
    Ok(peak - before)
}

struct CleanerBench {
    server: Server,
    scratch: Scratch,
    log: DirtyLog,
}

impl CleanerBench {
    fn start(contender: Contender<'_>, log: DirtyLog) -> Result<Self> {
        let scratch = Scratch::new()?;
        Ok(Self {
            server: contender.start(scratch.path(), false)?,
            scratch,
            log,
        })
    }

    /// Creates a topic with a dirty log, and returns its bytes.
    fn fill(&self, topic: &str) -> Result<u64> {
        let address = self.server.address()?;
        self.server.create(topic, 1, false)?;
        set_config(address, topic, "retention.ms", "-1")?;
        let bytes = self.log.write(address, topic)?;
        self.scratch.sync()?;
        Ok(bytes)
    }

    fn timed(&self, topic: &str) -> Result<Pass> {
        let bytes = self.fill(topic)?;
        let clean = |_| {
            let start = Instant::now();
            self.clean(topic)?;
            Ok(Pass {
                bytes,
                ..Pass::since(start, 0)
            })
        };
        let warm = WarmPages::for_mebibytes(bytes >> 20, &self.scratch)?;
        let pass = warm.spend_on(|| self.server.measure(clean))?;
        self.log.check_cleaned(self.server.address()?, topic)?;
        Ok(pass)
    }

    /// A producer's latencies on another topic, before and during a cleaning.
    fn produce_beside(&self) -> Result<[Pass; 2]> {
        let load = KafkaOpenLoop {
            topic: "neighbour",
            batch: &encoded_batch(1024, 1)?,
            rate: 1_000.0,
            batches: 200,
        };
        self.server.create(load.topic, 1, true)?;
        self.fill("dirty")?;
        let add_to = |pass: &mut Pass| -> Result<()> {
            pass.latencies
                .merge(load.run(self.server.address()?)?.latencies);
            Ok(())
        };
        let [mut discarded, mut before, mut beside] = <[Pass; 3]>::default();
        add_to(&mut discarded)?;
        (0..10).try_for_each(|_| add_to(&mut before))?;
        self.repeat_while_cleaning("dirty", || add_to(&mut beside))?;
        Ok([before, beside])
    }

    fn repeat_while_cleaning(
        &self,
        topic: &str,
        mut step: impl FnMut() -> Result<()>,
    ) -> Result<()> {
        thread::scope(|scope| {
            let cleaning = scope.spawn(|| self.clean(topic));
            while !cleaning.is_finished() {
                step()?;
            }
            joined(cleaning)
        })?;
        self.log.check_cleaned(self.server.address()?, topic)
    }

    fn clean(&self, topic: &str) -> Result<()> {
        set_config(self.server.address()?, topic, "cleanup.policy", "compact")?;
        let Server::Strand(broker) = &self.server else {
            return self.await_checkpoint(topic);
        };
        let (name, deadline) = (|| topic.to_owned(), Instant::now() + CLEANED_WITHIN);
        with_topics(broker.address(), async |mut topics| {
            let ordered = topics
                .compact_topic(CompactTopicRequest { name: name() })
                .await?;
            let order = ordered.into_inner().cleanings.pop().context("no order")?;
            loop {
                let state = topics
                    .describe_compaction(DescribeCompactionRequest { name: name() })
                    .await?;
                let replica = state.into_inner().replicas.pop().context("no replica")?;
                if replica
                    .progress
                    .is_some_and(|it| it.completed >= order.number)
                {
                    return Ok(());
                }
                ensure!(
                    Instant::now() < deadline,
                    "{topic} is not cleaned after {CLEANED_WITHIN:?}: {}",
                    replica.problem
                );
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        })
    }

    /// Kafka writes how far it has cleaned into a file.
    fn await_checkpoint(&self, topic: &str) -> Result<()> {
        let path = self
            .scratch
            .path()
            .join("kafka-0/cleaner-offset-checkpoint");
        let cleaned = format!("{topic} 0 {}", self.log.records);
        let is_cleaned = || Ok(fs::read_to_string(&path)?.lines().any(|it| it == cleaned));
        wait_for("Kafka's cleaner", CLEANED_WITHIN, POLL_INTERVAL, is_cleaned)
    }
}
