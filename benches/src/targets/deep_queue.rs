//! One queue of ten million small messages: memory, restarts, a new leader, the latency of a neighbour, and the disk.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, FieldTable};
use anyhow::{Result, bail, ensure};
use model::name::QUEUE_LOGS_TOPIC;

use super::Setup;
use super::many_queues::{PROBE_FOR, declare_all, fill_in_turn, memory_at_rest, p99_over};
use crate::broker::Broker;
use crate::cluster::Cluster;
use crate::harness::{Figure, Scratch, disk_bytes, joined};
use crate::load::{QueueAt, WINDOW, first_delivery};
use crate::wire::AmqpConnection;

const TARGET: &str = "deep-queue";
const DEEP: &str = "deep";
const BESIDE: &str = "beside";

const INTERLEAVED_QUEUES: usize = 1_000;
/// The interleaved queues together get this fraction of the deep queue's messages.
const INTERLEAVED_DIVISOR: u64 = 5;

/// The disk counts as freed at a tenth of its use, or is reported as it is after this long.
const FREED_WITHIN: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const MEBIBYTE: f64 = (1 << 20) as f64;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = one_broker(setup)?;
    figures.push(new_leader(setup)?);
    figures.push(interleaved(setup)?);
    Ok(figures)
}

fn one_broker(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let data = scratch.path().join("data");
    let mut broker = Broker::start(&setup.broker, &data)?;
    let mut figures = fill(&broker, setup.messages)?;
    // The kill comes first, so that the start finds the log as the load left it.
    for (how, is_killed) in [("kill -9", true), ("a clean stop", false)] {
        if is_killed {
            broker.kill()?;
        } else {
            broker.stop()?;
        }
        let began = Instant::now();
        broker = Broker::start(&setup.broker, &data)?;
        let waited = first_delivery(broker.amqp_address()?, DEEP, began)?;
        let what = format!("start after {how}, until the first delivery");
        let mut start = figure(what, waited.as_secs_f64() * 1e3, "ms");
        start.note = format!("then {:.1} MiB anonymous", memory_at_rest(&broker)?);
        figures.push(start);
    }
    figures.extend(drain(&broker, &data, setup.messages)?);
    Ok(figures)
}

/// Fills the deep queue, and probes a queue of the same log before, meanwhile and afterwards.
fn fill(broker: &Broker, messages: u64) -> Result<Vec<Figure>> {
    let server = broker.amqp_address()?;
    let mut connection = AmqpConnection::open(server)?;
    connection.declare(DEEP, &FieldTable::default())?;
    // New queues are assigned to the logs in turn.
    for spare in 1..broker.partitions(QUEUE_LOGS_TOPIC)?.len() {
        connection.declare(&format!("spare-{spare}"), &FieldTable::default())?;
    }
    connection.declare(BESIDE, &FieldTable::default())?;
    let (deep, beside) = (QueueAt::amqp(server, DEEP), QueueAt::amqp(server, BESIDE));
    let alone = beside.confirm_each_for(PROBE_FOR)?;
    let before = memory_at_rest(broker)?;
    let (filled, meanwhile) = thread::scope(|scope| {
        let filling = scope.spawn(|| deep.fill(messages));
        let meanwhile = beside.confirm_each(|| filling.is_finished());
        (joined(filling), meanwhile)
    });
    let (filled, meanwhile) = (filled?, meanwhile?);
    only_used_log(broker)?;
    let after = memory_at_rest(broker)?;
    let at_rest = beside.confirm_each_for(PROBE_FOR)?;
    // Its messages would keep segments after the drain.
    connection.call(&AmqpMethod::QueuePurge {
        queue: BESIDE.into(),
        no_wait: false,
    })?;
    let what = format!("{messages} messages of 16 B published, fsync");
    let rate = figure(what, filled.batches_per_second(), "messages/s");
    let neighbour = |when: &str| format!("another queue in the same log, {when}");
    let floor_is = "before the deep queue was filled";
    Ok(vec![
        rate,
        memory("one queue", before, after, messages),
        p99_over(
            TARGET,
            &neighbour("during the fill"),
            &meanwhile,
            floor_is,
            &alone,
        ),
        p99_over(TARGET, &neighbour("at rest"), &at_rest, floor_is, &alone),
    ])
}

fn drain(broker: &Broker, data: &Path, messages: u64) -> Result<[Figure; 2]> {
    let full = disk_bytes(data);
    let drained = QueueAt::amqp(broker.amqp_address()?, DEEP).drain(WINDOW)?;
    let arrived = drained.batches;
    ensure!(arrived == messages, "{arrived} of {messages} arrived");
    let began = Instant::now();
    while disk_bytes(data) > full / 10 && began.elapsed() < FREED_WITHIN {
        thread::sleep(POLL_INTERVAL);
    }
    let (full, left) = (full as f64 / MEBIBYTE, disk_bytes(data) as f64 / MEBIBYTE);
    let what = format!("disk in use {:.1?} after the drain", began.elapsed());
    let disk = figure(what, left, "MiB").over_once("before the drain", full);
    let what = "drained, each message once".to_owned();
    Ok([
        figure(what, drained.batches_per_second(), "messages/s"),
        disk,
    ])
}

fn new_leader(setup: &Setup) -> Result<Figure> {
    let scratch = Scratch::new()?;
    let mut cluster = Cluster::start(&setup.broker, scratch.path())?;
    let server = cluster.any()?.amqp_address()?;
    AmqpConnection::open(server)?.declare(DEEP, &FieldTable::default())?;
    cluster.await_whole()?;
    let filled = QueueAt::amqp(server, DEEP).fill(setup.messages)?;
    cluster.await_whole()?;
    let log = only_used_log(cluster.any()?)?;
    let leader = cluster.leaders(QUEUE_LOGS_TOPIC)?[log];
    let killed = Instant::now();
    cluster.kill(leader)?;
    let survivor = cluster.any()?.amqp_address()?;
    let waited = first_delivery(survivor, DEEP, killed)?;
    let ready = AmqpConnection::open(survivor)?.ready(DEEP)?;
    // The delivered message may still be on its way back.
    let has_all = (setup.messages - 1..=setup.messages).contains(&ready);
    ensure!(has_all, "the new leader has {ready} messages");
    let what = "leader of three brokers killed, until a delivery to a new consumer".to_owned();
    let mut failover = figure(what, waited.as_secs_f64() * 1e3, "ms");
    failover.note = format!("filled at {:.0} messages/s", filled.batches_per_second());
    Ok(failover)
}

/// Neighbouring records belong to different queues, so that no queue has a run of offsets.
fn interleaved(setup: &Setup) -> Result<Figure> {
    let scratch = Scratch::new()?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    let server = broker.amqp_address()?;
    let queues = declare_all(server, INTERLEAVED_QUEUES)?;
    let messages = setup.messages.div_ceil(INTERLEAVED_DIVISOR);
    let before = memory_at_rest(&broker)?;
    fill_in_turn(server, &queues, messages)?;
    let after = memory_at_rest(&broker)?;
    let mut connection = AmqpConnection::open(server)?;
    let counts = queues.iter().map(|queue| connection.ready(queue));
    let ready = counts.sum::<Result<u64>>()?;
    ensure!(ready == messages, "{ready} of {messages} are in the queues");
    let of = format!("{INTERLEAVED_QUEUES} queues interleaved");
    Ok(memory(&of, before, after, messages))
}

fn memory(of: &str, before: f64, after: f64, messages: u64) -> Figure {
    let what = format!("anonymous memory per message, {messages} in {of}");
    let mut memory = figure(what, (after - before) * MEBIBYTE / messages as f64, "B");
    memory.note = format!("{before:.1} MiB before, {after:.1} MiB after, with caches and buffers");
    memory
}

/// Also prints the value, so that it is not lost if a later step fails.
fn figure(what: String, value: f64, unit: &'static str) -> Figure {
    eprintln!("  {what}: {value:.1} {unit}");
    Figure::once(TARGET, what, value, unit)
}

/// The index of the one queue log that has records.
fn only_used_log(broker: &Broker) -> Result<usize> {
    let logs = broker.partitions(QUEUE_LOGS_TOPIC)?;
    let used = (0..logs.len()).filter(|log| logs[*log].high_watermark > 0);
    match used.collect::<Vec<_>>().as_slice() {
        [log] => Ok(*log),
        used => bail!("the queue logs {used:?} have records; exactly one should"),
    }
}
