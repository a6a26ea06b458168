//! One queue on Strandline, RabbitMQ, LavinMQ and NATS JetStream: the same generator, at the same durability.

mod contenders;

use std::time::Duration;

use anyhow::{Result, ensure};

use super::Setup;
use crate::harness::metric::{CPU_EACH, MESSAGE_RATE, Metric, P50, P99, metric};
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, Subject, take_turns};
use crate::load::{SMALL_BYTES, WINDOW};
use contenders::{
    Contender, FSYNC, GRPC, Installed, LAVINMQ, NATS_DEFAULT, NATS_SYNCED, PAGE_CACHE, RABBITMQ,
};

const TARGET: &str = "queues";
const LARGE_BYTES: usize = 1 << 10;

/// The indexes of a turn's passes.
const SMALL: usize = 0;
const LARGE: usize = 1;
const CONFIRMS: usize = 2;
const ONE_WORKER: usize = 3;

const CPU: Metric = metric("CPU", "us", CPU_EACH.of);

/// A load, the name of a figure, and its metric.
const ROWS: [(usize, &str, Metric); 7] = [
    (SMALL, "16 B, throughput", MESSAGE_RATE),
    (SMALL, "16 B, CPU", CPU),
    (LARGE, "1 KiB, throughput", MESSAGE_RATE),
    (LARGE, "1 KiB, CPU", CPU),
    (CONFIRMS, "one in flight, confirm p50", P50),
    (CONFIRMS, "one in flight, confirm p99", P99),
    (ONE_WORKER, "one at a time", MESSAGE_RATE),
];

/// A subject, what it is compared with, and the target for throughput.
const PAIRS: [(&str, &str, Bound); 6] = [
    (FSYNC, RABBITMQ, Bound::AtLeast(5.0)),
    (FSYNC, NATS_SYNCED, Bound::None),
    (PAGE_CACHE, LAVINMQ, Bound::AtLeast(1.0)),
    (PAGE_CACHE, NATS_DEFAULT, Bound::None),
    (PAGE_CACHE, FSYNC, Bound::None),
    (GRPC, FSYNC, Bound::None),
];

/// Describes the load, and says which servers are compared and which are skipped.
pub(super) fn method(setup: &Setup) -> Result<String> {
    Ok(format!(
        "One queue on one node. A publisher keeps {WINDOW} persistent messages unconfirmed for {} s, and a consumer with \
         a prefetch of {WINDOW} acknowledges them. CPU is the server's, per message. \"One at a time\" is a worker with a \
         prefetch of 1; over gRPC it calls Take and Acknowledge.\n{}",
        setup.seconds,
        Installed::find()?.describe()
    ))
}

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let installed = Installed::find()?;
    eprintln!("{}", installed.describe());
    let contenders = installed.start(&setup.broker, scratch.path())?;
    let (scratch, duration) = (&scratch, Duration::try_from_secs_f64(setup.seconds)?);
    let subjects = (contenders.iter())
        .map(|it| Subject::new(it.name, move || turn(it, scratch, duration)))
        .collect();
    let turns = take_turns(setup.long_rounds + 1, subjects, summary)?;
    let index = |name: &str| contenders.iter().position(|it| it.name == name);
    let mut figures = Vec::new();
    for (name, floor_is, bound) in PAIRS {
        let (Some(subject), Some(floor)) = (index(name), index(floor_is)) else {
            continue;
        };
        for (load, of, metric) in ROWS {
            let (rounds, what) = (rounds_of(&turns, load), format!("{name}: {of}"));
            let mut figure = rounds.compared(TARGET, what, metric, subject, (floor, floor_is));
            if metric.unit == MESSAGE_RATE.unit && load != ONE_WORKER {
                figure.bound = bound;
            }
            figures.push(figure);
        }
    }
    Ok(figures)
}

/// Runs each load once. The single worker consumes what the load before it has published.
fn turn(contender: &Contender, scratch: &Scratch, duration: Duration) -> Result<[Pass; 4]> {
    let queue = contender.queue();
    // No pass may pay for writing back the pages of an earlier one.
    let through = |body_bytes| {
        scratch.sync()?;
        contender.measure(|| queue.through(body_bytes, duration))
    };
    let (small, large) = (through(SMALL_BYTES)?, through(LARGE_BYTES)?);
    scratch.sync()?;
    let confirms = queue.confirm_each_for(duration / 2)?;
    let one_worker = queue.drain(1)?;
    let (sent, arrived) = (confirms.batches, one_worker.batches);
    ensure!(sent == arrived, "{arrived} of {sent} messages arrived");
    Ok([small, large, confirms, one_worker])
}

/// One load's passes, without the first round, which warms up.
fn rounds_of(turns: &[Vec<[Pass; 4]>], load: usize) -> Rounds {
    let mut passes = Vec::new();
    for its in turns {
        passes.push(its.iter().skip(1).map(|turn| turn[load].clone()).collect());
    }
    Rounds::new(passes)
}

fn summary(turn: &[Pass; 4]) -> String {
    let [small, large, _, one] = turn.each_ref().map(Pass::batches_per_second);
    let p50 = turn[CONFIRMS].p50();
    format!("16 B {small:.0}/s, 1 KiB {large:.0}/s, confirm {p50:.0} us, one at a time {one:.0}/s")
}
