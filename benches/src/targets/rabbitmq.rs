//! The same AMQP loads on one node of Strandline and of RabbitMQ 4.

use std::net::SocketAddr;
use std::time::Duration;

use amqp_wire::{FieldTable, FieldValue};
use anyhow::Result;

use super::Setup;
use super::beside::{Comparison, Turn, compare};
use crate::broker::Broker;
use crate::harness::Bound::AtLeast;
use crate::harness::metric::MESSAGE_RATE;
use crate::harness::{Figure, Pass, Scratch, measure_processes};
use crate::load::{QueueAt, SMALL_BYTES, get_each, large_messages, request_and_reply};
use crate::rivals::{RABBITMQ_VERSION, Rival, rabbitmq_4};
use crate::wire::AmqpConnection;

/// The queues are named by their type.
const CLASSIC: &str = "classic";
const QUORUM: &str = "quorum";
/// The messages that a single worker finds waiting.
const BACKLOG: u64 = 2_000;

/// A server is warm once several passes in a row are no faster than this multiple of the best before.
const STEADY_RATIO: f64 = 1.05;
const STEADY_PASSES: usize = 3;
const MEASURED_PASSES: usize = 3;

type AmqpLoad = fn(SocketAddr, Duration) -> Result<Pass>;

/// The target's id, the name, the least ratio, and the load.
const LOADS: [(&str, &str, f64, AmqpLoad); 7] = [
    (
        "H9",
        "request and reply, exclusive queues",
        1.0,
        request_and_reply,
    ),
    ("H10", "quorum queue, prefetch 1", 2.0, |at, _| {
        QueueAt::amqp(at, QUORUM).fill(BACKLOG)?;
        QueueAt::amqp(at, QUORUM).drain(1)
    }),
    ("H10", "quorum queue, basic.get", 2.0, |at, _| {
        QueueAt::amqp(at, QUORUM).fill(BACKLOG)?;
        get_each(at, QUORUM)
    }),
    ("H11", "classic queue, 2 MB", 1.0, |at, time| {
        large_messages(at, CLASSIC, 2_000_000, time)
    }),
    ("H11", "classic queue, 15 MB", 1.0, |at, time| {
        large_messages(at, CLASSIC, 15_000_000, time)
    }),
    ("H12", "quorum queue, pipelined, 16 B", 10.0, |at, time| {
        QueueAt::amqp(at, QUORUM).through(SMALL_BYTES, time)
    }),
    ("H12", "quorum queue, pipelined, 1 KiB", 10.0, |at, time| {
        QueueAt::amqp(at, QUORUM).through(1 << 10, time)
    }),
];

pub(super) fn method() -> String {
    format!(
        "RabbitMQ {RABBITMQ_VERSION} (no plugins, flow control above the publisher's window) and Strandline ran in turns, each \
         alone on the machine and started afresh. Each load was repeated until its rate was steady, then measured."
    )
}

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let rabbitmq = rabbitmq_4()?;
    let rows = LOADS.map(|(target, name, least, _)| -> Comparison {
        (target, name, MESSAGE_RATE, AtLeast(least))
    });
    compare(setup, "RabbitMQ", &rows, &|program| {
        let scratch = Scratch::new()?;
        let home = std::path::absolute(scratch.path().join("data"))?;
        if let Some(program) = program {
            let broker = Broker::start(program, &home)?;
            return turn(broker.amqp_address()?, broker.process_id(), &scratch, setup);
        }
        let rival = Rival::rabbitmq(&rabbitmq, &home)?;
        turn(rival.address, rival.process.id(), &scratch, setup)
    })
}

fn turn(server: SocketAddr, process: u32, scratch: &Scratch, setup: &Setup) -> Result<Turn> {
    let duration = Duration::try_from_secs_f64(setup.seconds)?;
    for queue in [CLASSIC, QUORUM] {
        let arguments = FieldTable::default().with("x-queue-type", FieldValue::from(queue));
        AmqpConnection::open(server)?.declare(queue, &arguments)?;
    }
    let mut passes = Vec::new();
    for (_, name, _, load) in LOADS.into_iter().filter(|it| setup.runs(it.1)) {
        let (mut best, mut steady) = (0.0, 0);
        while steady < STEADY_PASSES {
            let rate = load(server, duration / 2)?.batches_per_second();
            steady = if rate > best * STEADY_RATIO {
                0
            } else {
                steady + 1
            };
            best = rate.max(best);
        }
        scratch.sync()?;
        let mut all = Pass::default();
        for _ in 0..MEASURED_PASSES {
            let pass = measure_processes(&[process], || load(server, duration))?;
            all.batches += pass.batches;
            all.seconds += pass.seconds;
        }
        passes.push((name, all));
    }
    Ok(passes)
}
