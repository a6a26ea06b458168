//! A transform's latency, its pause in a failover, the effect of bad programs on others, and the cost of validation.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rpc::v1::TransformAction::{Delete, Pause, Resume};
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::schema_client::SchemaClient;
use rpc::v1::{self, produce_batch::Payload};
use tonic::transport::Channel;

use super::Setup;
use super::beside::Comparison;
use crate::broker::{Broker, Durability, connected};
use crate::cluster::Cluster;
use crate::harness::Bound::{self, AtLeast, AtMost};
use crate::harness::metric::{CPU, P50, P99, RATE, metric};
use crate::harness::{
    Figure, Pass, Rounds, Scratch, Subject, WarmPages, alternate, children_of, joined,
    measure_processes, take_turns,
};
use crate::kafka_topics::set_config;
use crate::load::transform::{BenchTransform, FILTER_AND_MASK, orders, write_orders};
use crate::load::{KafkaOpenLoop, acknowledged, produce_frame};

const WITHIN: Duration = Duration::from_secs(30);
const BAD_PROGRAMS: [(&str, &str); 4] = [
    ("beside a huge string", r#""x" * 2000000000"#),
    ("beside a doubling loop", r#""x" | until(false; . + .)"#),
    ("beside endless recursion", "def f: 1 + f; f"),
    ("beside an endless loop", "last(repeat(1))"),
];

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (name, part) in ["latency", "bad programs", "failover", "validation"]
        .into_iter()
        .zip([latency, bad_programs, failover, validation])
    {
        if setup.runs(name) {
            figures.extend(part(setup, &Scratch::new()?)?);
        }
    }
    Ok(figures)
}

/// A subject against the first one.
fn figure(
    rounds: &Rounds,
    subject: usize,
    (target, load, metric, bound): Comparison,
    first: &'static str,
) -> Figure {
    let what = format!("{load}, {}", metric.name);
    let figure = rounds.compared(target, what, metric, subject, (0, first));
    figure.with_bound(bound)
}

fn latency(setup: &Setup, scratch: &Scratch) -> Result<Vec<Figure>> {
    let broker = Broker::start(&setup.broker, scratch.path())?;
    for topic in ["plain", "in"] {
        broker.create_topic(topic, 1, Durability::Fsync)?;
    }
    BenchTransform::create(broker.address(), "out", "$offset")?;
    let pass = |topic: &str, next: &mut i64| {
        connected(broker.address(), async |channel| {
            let mut pass = Pass::default();
            for _ in 0..300 {
                // The last transaction's markers are written meanwhile.
                tokio::time::sleep(Duration::from_millis(3)).await;
                let mut start = Instant::now();
                let offset = produce(&channel, topic).await?;
                if topic == "in" {
                    start = Instant::now();
                    await_output(&channel, next, offset).await?;
                }
                pass.latencies.record(start.elapsed());
            }
            Ok(pass)
        })
    };
    let mut next = 0;
    let subjects = vec![
        Subject::new("produce", || pass("plain", &mut 0)),
        Subject::new("transform", || pass("in", &mut next)),
    ];
    let rounds = alternate(setup.long_rounds, subjects)?;
    Ok(vec![figure(
        &rounds,
        1,
        ("T2", "source acknowledged to output read", P50, AtMost(6.0)),
        "a durable produce",
    )])
}

fn failover(setup: &Setup, scratch: &Scratch) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::start(&setup.broker, scratch.path())?;
    cluster.create_topic("in", 1, Durability::Fsync)?;
    BenchTransform::create(cluster.address(0)?, "out", "$offset")?;
    let (message, mut next, mut passes) = (
        produce_frame("in", 0, orders(1, "")?)?,
        0,
        vec![Vec::new(), Vec::new()],
    );
    let mut through = |server: SocketAddr| {
        connected(server, async |channel| {
            await_output(&channel, &mut next, produce(&channel, "in").await?).await
        })
    };
    for _ in 0..3 * setup.long_rounds {
        cluster.await_whole()?;
        through(cluster.address(0)?)?;
        let (leader, killed) = (cluster.leader("in")?, Instant::now());
        let pause = || Pass::since(killed, 0);
        cluster.kill(leader)?;
        acknowledged(&cluster.addresses(), &message, WITHIN)?;
        passes[0].push(pause());
        through(cluster.any()?.address())?;
        passes[1].push(pause());
        cluster.restart(leader)?;
    }
    let row = (
        "T4",
        "the lane's broker is killed",
        metric("pause", "ms", |it| it.seconds * 1e3),
        AtMost(2.0),
    );
    Ok(vec![figure(
        &Rounds::new(passes),
        1,
        row,
        "a producer's pause",
    )])
}

/// Writes one order, and returns its offset.
async fn produce(channel: &Channel, topic: &str) -> Result<i64> {
    let batch = v1::ProduceBatch {
        topic: topic.to_owned(),
        partition: Some(0),
        payload: Some(Payload::Encoded(orders(1, "")?)),
        expected_base_offset: None,
    };
    let (request, start) = (
        v1::ProduceRequest {
            batches: vec![batch],
            acks: 0,
        },
        Instant::now(),
    );
    loop {
        let result = ProducerClient::new(channel.clone())
            .produce(request.clone())
            .await?
            .into_inner()
            .results
            .pop()
            .context("no result")?;
        match result.error {
            None => return Ok(result.base_offset),
            Some(error) => ensure!(start.elapsed() < WITHIN, "{}", error.message),
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Reads `out` from `next` on, up to the committed output of the input at this offset.
async fn await_output(channel: &Channel, next: &mut i64, input: i64) -> Result<()> {
    let start = Instant::now();
    loop {
        let request = v1::FetchRequest {
            partitions: vec![v1::FetchPartition {
                topic: "out".to_owned(),
                offset: *next,
                ..Default::default()
            }],
            max_wait_ms: 100,
            isolation: v1::IsolationLevel::ReadCommitted.into(),
            ..Default::default()
        };
        for result in ConsumerClient::new(channel.clone())
            .fetch(request)
            .await?
            .into_inner()
            .results
        {
            *next = result.next_offset.max(*next);
            if result
                .records
                .iter()
                .any(|it| it.value() == input.to_string().as_bytes())
            {
                return Ok(());
            } else if result.error.is_some() {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        }
        ensure!(start.elapsed() < WITHIN, "no output within {WITHIN:?}");
    }
}

/// A pass has a producer's latencies, and after that the rate of a good transform.
fn bad_programs(setup: &Setup, scratch: &Scratch) -> Result<Vec<Figure>> {
    let broker = Broker::start(&setup.broker, scratch.path())?;
    broker.create_topic("plain", 1, Durability::Fsync)?;
    broker.create_topic("in", 1, Durability::PageCache)?;
    write_orders(broker.kafka_address(), "in", "", 1_500)?;
    let others = || -> Result<Pass> {
        let load = KafkaOpenLoop {
            topic: "plain",
            batch: &orders(1, "")?,
            rate: 1_000.0,
            batches: 2_000,
        };
        let latencies = load.run(broker.kafka_address())?.latencies;
        let (good, start) = (
            BenchTransform::create(broker.address(), "good", FILTER_AND_MASK)?,
            Instant::now(),
        );
        while good.describe()?.lag != Some(0) && start.elapsed() < WITHIN {
            thread::sleep(Duration::from_millis(25));
        }
        let (seconds, batches) = (
            start.elapsed().as_secs_f64(),
            good.describe()?.totals.unwrap_or_default().inputs,
        );
        good.control(Delete).map(|()| Pass {
            seconds,
            batches,
            latencies,
            ..Pass::default()
        })
    };
    let beside = |program: Option<&str>| {
        scratch.sync()?;
        let bad = BenchTransform::create(broker.address(), "bad", program.unwrap_or("empty"))?;
        let action = program.map_or(Pause, |_| Resume);
        bad.control(action)?;
        let pass = thread::scope(|scope| {
            let measuring = scope.spawn(others);
            // Ten deaths would stop it for good.
            while !measuring.is_finished() {
                thread::sleep(Duration::from_millis(250));
                bad.control(action)?;
            }
            joined(measuring)
        })?;
        ensure!(
            program.is_none() || bad.describe()?.totals.is_some_and(|it| it.errors > 0),
            "the bad program has not run"
        );
        bad.control(Delete).map(|()| pass)
    };
    let mut subjects = vec![Subject::new("alone", || beside(None))];
    subjects.extend(
        BAD_PROGRAMS.map(|(name, program)| Subject::new(name, move || beside(Some(program)))),
    );
    let rounds = &Rounds::new(take_turns(setup.long_rounds, subjects, Pass::summary)?);
    let bounds = [
        (metric("a producer's p99", "us", P99.of), AtMost(1.2)),
        (
            metric("another transform", "records/s", RATE.of),
            AtLeast(0.45),
        ),
    ];
    let rows = (1..).zip(BAD_PROGRAMS).flat_map(|(subject, (name, _))| {
        bounds.map(|(metric, bound)| {
            figure(rounds, subject, ("T3", name, metric, bound), "without it")
        })
    });
    Ok(rows.collect())
}

/// Against the first `--before`, or else against a second broker of this build.
fn validation(setup: &Setup, scratch: &Scratch) -> Result<Vec<Figure>> {
    let before = Broker::start(
        setup.before.first().unwrap_or(&setup.broker),
        &scratch.path().join("before"),
    )?;
    let broker = &Broker::start(&setup.broker, &scratch.path().join("data"))?;
    let text = r#"{"required": ["id"], "properties": {"items": {"items": {"properties": {"cents": {"type": "integer"}}}}}}"#;
    let schema = v1::SchemaVersion {
        subject: "in-value".to_owned(),
        r#type: "JSON".to_owned(),
        schema: text.to_owned(),
        ..Default::default()
    };
    let request = v1::AddSchemaRequest {
        schema: Some(schema),
        ..Default::default()
    };
    connected(broker.address(), async |channel| {
        Ok(SchemaClient::new(channel).add_schema(request).await?)
    })?;
    let pass = |broker: &Broker, level| {
        let write = |batches| write_orders(broker.kafka_address(), "in", "\0\0\0\0\x01", batches);
        broker.create_topic("in", 1, Durability::PageCache)?;
        if level != "none" {
            set_config(
                broker.kafka_address(),
                "in",
                "schema.validation.value",
                level,
            )?;
        }
        write(1)?;
        let (mut processes, batches) = (
            vec![broker.process_id()],
            if level == "full" { 400 } else { 4_000 },
        );
        // The last one to start validates.
        processes.extend(
            children_of(broker.process_id())?
                .pop()
                .filter(|_| level == "full"),
        );
        let pass = WarmPages::for_mebibytes(batches / 15, scratch)?
            .spend_on(|| measure_processes(&processes, || write(batches)))?;
        broker.delete_topic("in").map(|()| pass)
    };
    let levels = [
        (
            "none",
            "validation `none`",
            setup.before.first().map_or(Bound::None, |_| AtMost(1.05)),
        ),
        ("id", "validation `id`", AtMost(1.3)),
        ("full", "validation `full`, with the worker", Bound::None),
    ];
    let mut subjects = vec![Subject::new("before", || pass(&before, "none"))];
    subjects.extend(levels.map(|(level, ..)| Subject::new(level, move || pass(broker, level))));
    let rounds = alternate(setup.rounds, subjects)?;
    Ok((1..)
        .zip(levels)
        .map(|(subject, (_, name, bound))| {
            figure(
                &rounds,
                subject,
                ("T5", name, CPU, bound),
                "a broker without schemas",
            )
        })
        .collect())
}
