//! Thousands of idle partitions of three replicas on three brokers: resource use, and the duration of wake-up,
//! elections and restart. For comparison, the memory of replicas that stay awake.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rpc::v1::produce_batch::Payload;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::{ProduceBatch, ProduceRequest};

use super::Setup;
use crate::broker::{Durability, connected};
use crate::cluster::{BROKERS, Cluster, POLL_INTERVAL, files_of};
use crate::harness::{Bound, Figure, Pass, Scratch, Spread, wait_for};
use crate::load::{block_on, encoded_batch};
use crate::wire::timed_page;

const TOPIC: &str = "idle";
const PARTITIONS: usize = 10_000;
/// Brokers return free memory within this time after a load; no metric shows when.
const SETTLES: Duration = Duration::from_secs(15);
const WATCHED: Duration = Duration::from_secs(5);
/// The number of partitions woken, one at a time.
const WOKEN: usize = 100;
const PARTITIONS_PER_REQUEST: usize = 200;
/// A partition that was woken soon takes up to two minutes to hibernate again.
const WAIT_MAX: Duration = Duration::from_secs(300);

const AWAKE: usize = 200;
/// Enough writes to a partition to go once round openraft's queues.
const WRITES: usize = 5_000;

/// Average resource use per broker.
struct Usage {
    anonymous_mebibytes: f64,
    /// CPU seconds per second.
    cpu: f64,
}

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = idle_replicas(setup)?;
    figures.extend(awake_replicas(setup)?);
    Ok(figures)
}

/// Takes all measurements on one cluster, in sequence.
fn idle_replicas(setup: &Setup) -> Result<Vec<Figure>> {
    let partitions = setup.partitions.unwrap_or(PARTITIONS);
    let mut figures = Vec::new();
    let mut note = |target, what: &str, value: f64, unit, bound| {
        eprintln!("  {what}: {value:.2} {unit}");
        let what = format!("{partitions} idle partitions of three replicas: {what}");
        let figure = Figure::once(target, what, value, unit).with_bound(bound);
        figures.push(figure.with_note("three brokers share the machine"));
    };
    let scratch = Scratch::new()?;
    let mut cluster = Cluster::start(&setup.broker, scratch.path())?;
    let empty = usage(&cluster)?;
    let created = cluster
        .measure(|| timed(|| cluster.create_topic(TOPIC, partitions, Durability::Fsync)))?
        .seconds;
    note("rest", "created and in sync", created, "s", Bound::None);
    await_hibernation(&cluster, partitions)?;
    thread::sleep(SETTLES);
    let (full, count) = (usage(&cluster)?, partitions as f64);
    let memory = (full.anonymous_mebibytes - empty.anonymous_mebibytes) * 1024.0 / count;
    note(
        "P9",
        "memory of a replica",
        memory,
        "KiB",
        Bound::AtMost(4.0),
    );
    let cpu = (full.cpu - empty.cpu) * 1e6 / count;
    note("rest", "CPU of a replica", cpu, "us/s", Bound::None);
    let (open, maps) = files_of(*cluster.process_ids().first().context("no broker")?)?;
    note("P12", "open", open as f64, "files", Bound::None);
    note("P12", "mapped", maps as f64, "ranges", Bound::None);

    let leaders = (0..).zip(cluster.leaders(TOPIC)?);
    let led = leaders.filter_map(|(partition, leader)| (leader == 0).then_some(partition));
    let led: Vec<_> = led.take(WOKEN).collect();
    for what in ["a write that wakes, median", "the next write, median"] {
        let median = write_each(cluster.address(0)?, &led)?.median;
        note("rest", what, median, "ms", Bound::None);
    }

    cluster.kill(1)?;
    let elected = cluster
        .measure(|| timed(|| await_successors(&cluster, 1)))?
        .seconds;
    note(
        "P11",
        "a broker killed, until all are led",
        elected,
        "s",
        Bound::None,
    );
    let written = elected + timed(|| write_all(cluster.address(0)?, partitions))?.seconds;
    let what = "the same, until all are written again";
    note("R13", what, written, "s", Bound::None);
    let started = timed(|| cluster.restart(1))?.seconds;
    note(
        "P10",
        "started again, until all are in sync",
        started,
        "s",
        Bound::None,
    );
    Ok(figures)
}

fn awake_replicas(setup: &Setup) -> Result<Vec<Figure>> {
    let (scratch, flags) = (Scratch::new()?, ["--hibernate-after=1h".to_owned()]);
    let mut cluster = Cluster::start_with(&setup.broker, scratch.path(), &flags)?;
    let empty = memory_per_broker(&cluster)?;
    cluster.create_topic(TOPIC, AWAKE, Durability::PageCache)?;
    let after = |cluster: &Cluster, writes, what| {
        (0..writes).try_for_each(|_| write_all(cluster.address(0)?, AWAKE))?;
        let memory = (memory_per_broker(cluster)? - empty) * 1024.0 / AWAKE as f64;
        let what = format!("{AWAKE} awake partitions: memory of a replica after {what}");
        anyhow::Ok(Figure::once("rest", what, memory, "KiB"))
    };
    let first = after(&cluster, 1, "one write")?;
    let busy = after(&cluster, WRITES, "5,000 writes")?;
    cluster.kill(1)?;
    let lagging = after(&cluster, WRITES, "5,000 more that a follower lacks")?;
    Ok(vec![first, busy, lagging])
}

fn timed(act: impl FnOnce() -> Result<()>) -> Result<Pass> {
    let began = Instant::now();
    act()?;
    Ok(Pass::since(began, 0))
}

fn usage(cluster: &Cluster) -> Result<Usage> {
    let before = cluster.cpu_seconds()?;
    thread::sleep(WATCHED);
    let used = cluster.cpu_seconds()? - before;
    Ok(Usage {
        anonymous_mebibytes: memory_per_broker(cluster)?,
        cpu: used / WATCHED.as_secs_f64() / BROKERS as f64,
    })
}

fn memory_per_broker(cluster: &Cluster) -> Result<f64> {
    Ok(cluster.anonymous_mebibytes()? / cluster.running().count() as f64)
}

/// Writes a batch to each partition in turn. Returns the latencies in milliseconds.
fn write_each(leader: SocketAddr, partitions: &[i32]) -> Result<Spread> {
    connected(leader, async |channel| {
        let (mut producer, mut taken) = (ProducerClient::new(channel), Vec::new());
        for partition in partitions {
            let request = request_for(&[*partition])?;
            let began = Instant::now();
            let results = producer.produce(request).await?.into_inner().results;
            taken.push(began.elapsed().as_secs_f64() * 1e3);
            ensure!(results.iter().all(|one| one.error.is_none()), "{results:?}");
        }
        Ok(Spread::of(taken))
    })
}

/// Writes a batch to every partition through one broker, and repeats a request until all of it is acknowledged.
fn write_all(broker: SocketAddr, partitions: usize) -> Result<()> {
    let all: Vec<_> = (0..).take(partitions).collect();
    all.chunks(PARTITIONS_PER_REQUEST).try_for_each(|some| {
        wait_for("acknowledgements", WAIT_MAX, POLL_INTERVAL, || {
            connected(broker, async |channel| {
                let mut producer = ProducerClient::new(channel);
                let response = producer.produce(request_for(some)?).await?.into_inner();
                Ok(response.results.iter().all(|one| one.error.is_none()))
            })
        })
    })
}

fn request_for(partitions: &[i32]) -> Result<ProduceRequest> {
    let encoded = encoded_batch(1 << 10, 1)?;
    let batches = partitions.iter().map(|partition| ProduceBatch {
        topic: TOPIC.to_owned(),
        partition: Some(*partition),
        payload: Some(Payload::Encoded(encoded.clone())),
        ..ProduceBatch::default()
    });
    Ok(ProduceRequest {
        batches: batches.collect(),
        ..ProduceRequest::default()
    })
}

fn await_hibernation(cluster: &Cluster, partitions: usize) -> Result<()> {
    let wanted = format!("strandline_hibernating_partitions {partitions}");
    cluster.running().try_for_each(|broker| {
        wait_for(&wanted, WAIT_MAX, POLL_INTERVAL, || {
            let (metrics, _) = block_on(timed_page(broker.http_address(), "/metrics"))?;
            Ok(metrics.lines().any(|line| line == wanted))
        })
    })
}

fn await_successors(cluster: &Cluster, killed: usize) -> Result<()> {
    wait_for("new leaders", WAIT_MAX, POLL_INTERVAL, || {
        let leaders = cluster.leaders(TOPIC);
        Ok(leaders.is_ok_and(|all| !all.contains(&killed)))
    })
}
