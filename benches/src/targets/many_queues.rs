//! 50,000 queues on one broker, and 10,000 AMQP connections with a consumer each.

use std::net::SocketAddr;
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, FieldTable};
use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, getrlimit, setrlimit};

use super::Setup;
use super::memory::AT_REST;
use crate::broker::Broker;
use crate::harness::{Figure, Pass, Resident, Scratch, concurrently};
use crate::load::{
    AmqpPublisher, QueueAt, SMALL_BYTES, Tally, WINDOW, consume, first_delivery, publish,
};
use crate::wire::AmqpConnection;

const TARGET: &str = "many-queues";
const PROBE: &str = "probe";
/// How long confirms are timed.
pub(super) const PROBE_FOR: Duration = Duration::from_secs(2);

/// Threads that declare, get or connect concurrently.
const CLIENTS: usize = 64;
/// Connections and files beyond those of the consumers.
const SPARE_FILES: usize = 1_000;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    allow_open_files(setup.connections + SPARE_FILES)?;
    let mut figures = queues(setup)?;
    figures.extend(connections(setup)?);
    Ok(figures)
}

fn queues(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let (data, count) = (scratch.path().join("data"), setup.queues);
    let broker = Broker::start(&setup.broker, &data)?;
    let server = broker.amqp_address()?;
    AmqpConnection::open(server)?.declare(PROBE, &FieldTable::default())?;
    QueueAt::amqp(server, PROBE).fill(1)?;
    let before = memory_at_rest(&broker)?;
    let began = Instant::now();
    let names = declare_all(server, count)?;
    let what = format!("{count} queues declared over {CLIENTS} connections");
    let mut figures = vec![seconds(what, began.elapsed())];
    figures.push(memory(
        "an empty queue",
        before,
        memory_at_rest(&broker)?,
        count,
    ));
    let began = Instant::now();
    fill_in_turn(server, &names, count as u64)?;
    let what = "a message published to each, fsync".to_owned();
    figures.push(seconds(what, began.elapsed()));
    figures.push(memory(
        "a queue with a message",
        before,
        memory_at_rest(&broker)?,
        count,
    ));
    broker.stop()?;
    let began = Instant::now();
    let broker = Broker::start(&setup.broker, &data)?;
    let server = broker.amqp_address()?;
    let what = "start after a clean stop, until the first delivery".to_owned();
    figures.push(seconds(what, first_delivery(server, PROBE, began)?));
    let began = Instant::now();
    in_shares(count, |share| get_each(server, &names, share))?;
    let what = format!("each message fetched with basic.get over {CLIENTS} connections");
    figures.push(seconds(what, began.elapsed()));
    Ok(figures)
}

fn connections(setup: &Setup) -> Result<Vec<Figure>> {
    let (scratch, count) = (Scratch::new()?, setup.connections);
    let flags = [format!("--connections-max={}", count + SPARE_FILES)];
    let broker = Broker::start_with(&setup.broker, &scratch.path().join("data"), &flags)?;
    let server = broker.amqp_address()?;
    AmqpConnection::open(server)?.declare(PROBE, &FieldTable::default())?;
    let names = declare_all(server, count)?;
    let before = memory_at_rest(&broker)?;
    let alone = QueueAt::amqp(server, PROBE).confirm_each_for(PROBE_FOR)?;
    let began = Instant::now();
    let shares = in_shares(count, |share| {
        let consumers = names[share].iter().map(|queue| consume(server, queue, 1));
        consumers.collect::<Result<Vec<_>>>()
    })?;
    let what = format!("{count} connections opened, each with a consumer of its own queue");
    let opened = seconds(what, began.elapsed());
    let memory = memory(
        "a connection with its consumer",
        before,
        memory_at_rest(&broker)?,
        count,
    );
    let beside = QueueAt::amqp(server, PROBE).confirm_each_for(PROBE_FOR)?;
    let what = "a publisher beside the idle consumers";
    let p99 = p99_over(TARGET, what, &beside, "before they connected", &alone);
    // All stay open until the time is taken.
    let mut consumers: Vec<_> = shares.into_iter().flatten().collect();
    let began = Instant::now();
    fill_in_turn(server, &names, count as u64)?;
    for (queue, consumer) in consumers.iter_mut().enumerate() {
        expect_message(consumer, queue)?;
    }
    let what = "a message published and delivered to each".to_owned();
    Ok(vec![opened, memory, p99, seconds(what, began.elapsed())])
}

/// Declares `count` queues and returns their names.
pub(super) fn declare_all(server: SocketAddr, count: usize) -> Result<Vec<String>> {
    ensure!(count > 0, "at least one queue is needed");
    let names: Vec<_> = (0..count).map(|queue| format!("queue-{queue}")).collect();
    in_shares(count, |share| {
        let mut connection = AmqpConnection::open(server)?;
        for name in &names[share] {
            connection.declare(name, &FieldTable::default())?;
        }
        connection.close()
    })?;
    Ok(names)
}

/// Publishes small messages to the queues in turn, so that queue n gets message n first.
pub(super) fn fill_in_turn(server: SocketAddr, queues: &[String], messages: u64) -> Result<()> {
    let mut publisher = AmqpPublisher::open(server, queues, SMALL_BYTES)?;
    publish(&mut publisher, SMALL_BYTES, WINDOW, |sent| sent >= messages).map(drop)
}

fn get_each(server: SocketAddr, names: &[String], share: Range<usize>) -> Result<()> {
    let mut connection = AmqpConnection::open(server)?;
    for queue in share {
        let answer = connection.call(&AmqpMethod::BasicGet {
            queue: names[queue].as_str().into(),
            no_ack: true,
        })?;
        ensure!(answer.has_content(), "queue {queue} is empty");
        expect_message(&mut connection, queue)?;
    }
    connection.close()
}

fn expect_message(connection: &mut AmqpConnection, queue: usize) -> Result<()> {
    let body = connection.body();
    let number = Tally::number(&body.with_context(|| format!("the message of queue {queue}"))?)?;
    ensure!(number == queue as u64, "queue {queue} had message {number}");
    Ok(())
}

/// Splits `0..count` among the clients' threads, and returns their results in order.
fn in_shares<T: Send>(
    count: usize,
    work: impl Fn(Range<usize>) -> Result<T> + Sync,
) -> Result<Vec<T>> {
    concurrently(0..CLIENTS, |client| {
        work(count * client / CLIENTS..count * (client + 1) / CLIENTS)
    })
}

/// Raises this process's soft limit. The broker raises its own.
fn allow_open_files(files: usize) -> Result<()> {
    let (mut limit, files) = (getrlimit(Resource::Nofile), files as u64);
    if limit.current.is_none_or(|current| current >= files) {
        return Ok(());
    }
    limit.current = Some(files);
    setrlimit(Resource::Nofile, limit).with_context(|| {
        format!("{files} open files are needed; raise `ulimit -H -n` or lower --connections")
    })
}

/// Anonymous memory in MiB, after an idle time.
pub(super) fn memory_at_rest(broker: &Broker) -> Result<f64> {
    thread::sleep(AT_REST);
    Ok(Resident::of(broker.process_id())?.anonymous)
}

/// The p99 of a pass's confirms against that of a floor.
pub(super) fn p99_over(
    target: &'static str,
    of: &str,
    pass: &Pass,
    floor_is: &'static str,
    floor: &Pass,
) -> Figure {
    let what = format!("{of}: confirm p99, one in flight");
    Figure::once(target, what, pass.p99(), "us")
        .over_once(floor_is, floor.p99())
        .with_note(format!(
            "{} confirms; p50 {:.0} us",
            pass.batches,
            pass.p50()
        ))
}

fn memory(of: &str, before: f64, after: f64, count: usize) -> Figure {
    let each = (after - before) * 1024.0 / count as f64;
    Figure::once(TARGET, format!("anonymous memory of {of}"), each, "KiB")
        .with_note(format!("{before:.1} MiB before, {after:.1} MiB after"))
}

/// Also prints the time, as progress.
fn seconds(what: String, time: Duration) -> Figure {
    eprintln!("  {what}: {time:.2?}");
    Figure::once(TARGET, what, time.as_secs_f64(), "s")
}
