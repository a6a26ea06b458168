//! P13 and P14: the same loads from the same Kafka-protocol client, on Strandline and on Apache Kafka.
//!
//! Only one broker runs at a time. Each turn starts a new process and warms it up, because the JVM's compiled code
//! differs between starts.

pub(super) mod keyed;
mod life;
pub(super) mod profile;
mod rows;
mod server;
pub(super) mod tailing;
mod warm_up;

use anyhow::Result;

use super::Setup;
use super::beside::Metric;
use crate::apache_kafka::ApacheKafka;
use crate::floor::FloorServer;
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, Subject, take_turns};
use life::{Batches, Load};
use rows::{ROWS, SINK_ROW};
use server::Contender;

/// Subject indexes. The bare sink comes last.
const STRAND: usize = 0;
const KAFKA: usize = 1;
const BEFORE: usize = 2;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let kafka = ApacheKafka::find(&setup.kafka_version)?;
    let batches = Batches::new()?;
    let mut contenders = vec![
        ("strand", Contender::Strand(&setup.broker)),
        ("Apache Kafka", Contender::ApacheKafka(&kafka)),
    ];
    let before = setup.before.as_deref();
    contenders.extend(before.map(|program| ("strand before", Contender::Strand(program))));
    let mut subjects = Vec::new();
    for (name, contender) in contenders {
        let batches = &batches;
        subjects.push(Subject::new(name, move || contender.live(name, batches)));
    }
    let sink = subjects.len();
    subjects.push(Subject::new("bare sink", || {
        Ok(vec![sunk_alone(&batches)?])
    }));
    let mut lives = take_turns(setup.long_rounds, subjects, |_| "done".to_owned())?;
    let sunk = lives.pop().unwrap_or_default().concat();
    let of_load = |load: usize| -> Vec<Vec<Pass>> {
        let passes = |lives: &Vec<Vec<Pass>>| lives.iter().map(|life| life[load].clone()).collect();
        lives.iter().map(passes).collect()
    };
    let mut passes: Vec<_> = (0..Load::ALL.len()).map(of_load).collect();
    passes[Load::Alone as usize].push(sunk);
    let rounds: Vec<_> = passes.into_iter().map(Rounds::new).collect();
    let figure = |(load, metric, bound), other, is| {
        let rounds = &rounds[load as usize];
        against(rounds, load, metric, bound, (other, is))
    };
    let mut figures = Vec::new();
    for (load, metric, bound) in ROWS.iter().copied() {
        figures.push(figure((load, metric, bound), KAFKA, "Apache Kafka"));
        if before.is_some() {
            let row = (load, metric, Bound::None);
            figures.push(figure(row, BEFORE, "the broker before"));
        }
    }
    figures.push(figure(SINK_ROW, sink, "a bare sink: CRC-32C, pwrite"));
    Ok(figures)
}

/// Describes the method for the report.
pub(super) fn method(setup: &Setup) -> Result<String> {
    let (kafka, rounds) = (ApacheKafka::find(&setup.kafka_version)?, setup.long_rounds);
    Ok(format!(
        "{} (1 GiB heap and settings as released) and Strandline ran in turns, each alone on the machine, started afresh and warmed \
         up in each of {rounds} rounds. The same client sent both the same loads over Kafka's protocol, to topics with the same \
         configs (Kafka's default segments of 1 GiB) unless a row says otherwise. Medians; in brackets the smallest and the largest.",
        kafka.describe()
    ))
}

/// The cost of isolated small batches on the bare sink.
fn sunk_alone(batches: &Batches) -> Result<Pass> {
    let scratch = Scratch::new()?;
    let (process, address) = FloorServer::Sink.start(scratch.path())?;
    process.measure(|| Load::Alone.run(address, batches))
}

/// Strandline's figure and its ratio to another subject's.
fn against(
    rounds: &Rounds,
    load: Load,
    metric: Metric,
    bound: Bound,
    (other, is): (usize, &'static str),
) -> Figure {
    let figure = Figure {
        target: load.target(),
        what: format!("{}, {}", load.what(), metric.name),
        measured: rounds.values(STRAND, metric.of),
        unit: metric.unit,
        floor_is: is,
        floor: Some(rounds.values(other, metric.of)),
        compared: rounds.ratio(STRAND, other, metric.of),
        compared_unit: "x",
        bound,
        note: load.note().to_owned(),
    };
    figure.unless_fell_behind(load.has_rate() && rounds.fell_behind(other))
}
