//! Fills the topology until the broker refuses more. Its limits are fixed, so below `--percent 100` nothing is refused.

use std::io::{self, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, FieldTable};
use anyhow::{Context, Result, ensure};

use super::{Setup, peak_memory, response_time, scaled, start_small};
use crate::broker::Broker;
use crate::cluster::Cluster;
use crate::harness::{Figure, concurrently};
use crate::targets::many_queues::fill_in_turn;
use crate::wire::{AmqpConnection, SILENCE_MAX};

const QUEUES: usize = 500_000;
const BINDINGS: usize = 2_000_000;
const ARGUMENT_BYTES: usize = 128 << 20;
/// The items of a selector's list, at two bytes each.
const SELECTOR_ITEMS: usize = 32_000;
/// Four times the largest snapshot, so that the leader deletes the entries that the follower needs.
const MISSED_BYTES: usize = 512 << 20;
const MISSED_CHANGE_BYTES: usize = 60_000;
const JMS_EXCHANGE: &str = "jms";

const CONNECTIONS: usize = 256;
/// The broker samples all queues every 10 s.
const SAMPLED_WITHIN: Duration = Duration::from_secs(12);
const RECOVERED_WITHIN: Duration = Duration::from_secs(120);

/// Queues with a message each, then their metrics, then a restart.
pub(super) fn queues(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let (broker, count) = (start_small(setup, data, &[])?, scaled(setup, QUEUES));
    call_all(&broker, 0..count, declare)?;
    let mut figures = Vec::from_iter(refusal(setup, &broker, &declare(count))?);
    let names: Vec<_> = (0..count).map(queue_name).collect();
    fill_in_turn(broker.amqp_address()?, &names, count as u64)?;
    figures.push(sampled_peak(
        &broker,
        &format!("{count} queues with a message each"),
    )?);
    let bytes = scrape(&broker)?;
    figures.push(peak_memory(
        &broker,
        &format!("those, and {bytes} bytes of their metrics"),
    )?);
    figures.push(restart(setup, data, broker)?);
    Ok(figures)
}

/// Bindings with a key each, then all queues beside them, then a restart.
pub(super) fn bindings(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let (broker, count) = (start_small(setup, data, &[])?, scaled(setup, BINDINGS));
    let (bound, queues) = (scaled(setup, 1_000), scaled(setup, QUEUES));
    let keyed = |number| bind("amq.direct", number % bound, number, FieldTable::default());
    call_all(&broker, 0..bound, declare)?;
    call_all(&broker, 0..count, keyed)?;
    let mut figures = vec![peak_memory(&broker, &format!("{count} bindings"))?];
    figures.extend(refusal(setup, &broker, &keyed(count))?);
    call_all(&broker, bound..queues, declare)?;
    figures.push(sampled_peak(
        &broker,
        &format!("those, and {queues} queues"),
    )?);
    figures.push(restart(setup, data, broker)?);
    Ok(figures)
}

/// A follower that has all bindings and queues misses so many changes that a snapshot replaces its topology.
pub(super) fn returning_follower(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::start(&setup.broker, data)?;
    let bound = scaled(setup, 1_000);
    let last_queue = scaled(setup, QUEUES) - 1;
    let last_binding = scaled(setup, BINDINGS) - 1;
    let keyed = |number| bind("amq.direct", number % bound, number, FieldTable::default());
    call_all(cluster.broker(1)?, 0..last_queue, declare)?;
    call_all(cluster.broker(1)?, 0..last_binding, keyed)?;
    await_queue(cluster.broker(0)?, last_queue - 1)?;
    cluster.kill(0)?;

    await_queue(cluster.broker(1)?, 0)?;
    let mut connection = AmqpConnection::open(cluster.broker(1)?.amqp_address()?)?;
    let large = "a".repeat(MISSED_CHANGE_BYTES);
    let arguments = FieldTable::from_iter([("large", large.as_str().into())]);
    for _ in 0..scaled(setup, MISSED_BYTES) / (2 * MISSED_CHANGE_BYTES) {
        connection.call(&bind("amq.direct", 0, last_binding, arguments.clone()))?;
        connection.call(&AmqpMethod::QueueUnbind {
            queue: queue_name(0).into(),
            exchange: "amq.direct".into(),
            routing_key: key(last_binding).as_str().into(),
            arguments: arguments.clone(),
        })?;
    }
    connection.call(&declare(last_queue))?;
    cluster.restart(0)?;
    await_queue(cluster.broker(0)?, last_queue)?;
    let follower = "a follower with all queues and bindings, which gets them again in a snapshot";
    Ok(vec![
        peak_memory(cluster.broker(0)?, follower)?,
        peak_memory(cluster.broker(1)?, "the second broker")?,
        peak_memory(cluster.broker(2)?, "the third broker")?,
    ])
}

/// Selectors of the largest size, with as many values as fit.
pub(super) fn selectors(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    let selector = format!(
        r#"{{'in',{{'ident',<<"n">>}},[{}0]}}."#,
        "1,".repeat(SELECTOR_ITEMS)
    );
    let arguments = FieldTable::from_iter([("rjms_erlang_selector", selector.as_str().into())]);
    let selecting = |number| bind(JMS_EXCHANGE, 0, number, arguments.clone());
    let mut connection = AmqpConnection::open(broker.amqp_address()?)?;
    connection.call(&declare(0))?;
    connection.call(&AmqpMethod::ExchangeDeclare {
        exchange: JMS_EXCHANGE.into(),
        kind: "x-jms-topic".into(),
        passive: false,
        durable: true,
        auto_delete: false,
        internal: false,
        no_wait: false,
        arguments: FieldTable::default(),
    })?;
    // What the division leaves is enough for the names of the queue and the exchanges.
    let count = scaled(setup, ARGUMENT_BYTES) / (key(0).len() + arguments.as_bytes().len());
    call_all(&broker, 0..count, selecting)?;
    let mut figures = vec![peak_memory(
        &broker,
        &format!("{count} JMS selectors of 64 kB"),
    )?];
    figures.extend(refusal(setup, &broker, &selecting(count))?);
    figures.push(restart(setup, data, broker)?);
    Ok(figures)
}

fn call_all(
    broker: &Broker,
    numbers: Range<usize>,
    method: impl Fn(usize) -> AmqpMethod + Sync,
) -> Result<()> {
    let (server, next) = (broker.amqp_address()?, AtomicUsize::new(numbers.start));
    concurrently(0..CONNECTIONS, |_| {
        let mut connection = AmqpConnection::open(server)?;
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= numbers.end {
                return connection.close();
            }
            connection.call(&method(number))?;
        }
    })
    .map(drop)
}

/// Times the refusal of one more.
fn refusal(setup: &Setup, broker: &Broker, method: &AmqpMethod) -> Result<Option<Figure>> {
    if setup.percent < 100 {
        return Ok(None);
    }
    let mut connection = AmqpConnection::open(broker.amqp_address()?)?;
    let began = Instant::now();
    let error = connection.call(method).err();
    let seconds = began.elapsed().as_secs_f64();
    let error = error.context("the broker has refused nothing")?.to_string();
    ensure!(error.contains("is limited to"), "{error}");
    Ok(Some(response_time(
        "the refusal of one more",
        seconds,
        error,
    )))
}

fn sampled_peak(broker: &Broker, what: &str) -> Result<Figure> {
    thread::sleep(SAMPLED_WITHIN);
    peak_memory(broker, what)
}

fn restart(setup: &Setup, data: &Path, broker: Broker) -> Result<Figure> {
    broker.stop()?;
    let broker = start_small(setup, data, &[])?;
    let began = Instant::now();
    await_queue(&broker, 0)?;
    let note = format!("it answered after {:.1} s", began.elapsed().as_secs_f64());
    Ok(sampled_peak(&broker, "a start with all of them")?.with_note(note))
}

/// Waits until the broker knows a queue. It tells clients to try again while its topology recovers.
fn await_queue(broker: &Broker, number: usize) -> Result<()> {
    let server = broker.amqp_address()?;
    let name = queue_name(number);
    let began = Instant::now();
    while let Err(error) = AmqpConnection::open(server).and_then(|mut it| it.ready(&name)) {
        let is_recovering = error.to_string().contains("try again");
        ensure!(
            is_recovering && began.elapsed() < RECOVERED_WITHIN,
            "waiting for {name}: {error}"
        );
        thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// Reads the series of all queues, and returns their size.
fn scrape(broker: &Broker) -> Result<u64> {
    let server = broker.http_address();
    let mut stream = TcpStream::connect(server).context("connecting")?;
    stream.set_read_timeout(Some(SILENCE_MAX))?;
    let request =
        format!("GET /metrics/partitions HTTP/1.1\r\nhost: {server}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    io::copy(&mut stream, &mut io::sink()).context("reading the metrics")
}

fn declare(number: usize) -> AmqpMethod {
    AmqpMethod::QueueDeclare {
        queue: queue_name(number).into(),
        passive: false,
        durable: true,
        exclusive: false,
        auto_delete: false,
        no_wait: false,
        arguments: FieldTable::default(),
    }
}

fn bind(exchange: &str, queue: usize, number: usize, arguments: FieldTable) -> AmqpMethod {
    AmqpMethod::QueueBind {
        queue: queue_name(queue).into(),
        exchange: exchange.into(),
        routing_key: key(number).as_str().into(),
        no_wait: false,
        arguments,
    }
}

fn queue_name(number: usize) -> String {
    format!("queue-{number}")
}

fn key(number: usize) -> String {
    format!("key-{number:07}")
}
