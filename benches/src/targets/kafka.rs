//! P13 and P14: the same loads from the same Kafka-protocol client, on Strandline and on Apache Kafka.
//!
//! Only one broker runs at a time. Each turn starts a new process and warms it up, because the JVM's compiled code
//! differs between starts.

pub(super) mod cleaner;
pub(super) mod keyed;
mod life;
pub(super) mod profile;
mod rows;
mod server;
pub(super) mod streams;
pub(super) mod tailing;
pub(super) mod transactions;
mod warm_up;

use anyhow::Result;

use super::Setup;
use super::beside::{NamedServer, ratios};
use crate::apache_kafka::ApacheKafka;
use crate::floor::FloorServer;
use crate::harness::metric::Metric;
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, Subject, take_turns};
use life::{Batches, Load};
use rows::{ROWS, SINK_ROW};
use server::Contender;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let kafka = ApacheKafka::find(&setup.kafka_version)?;
    let batches = Batches::new()?;
    let servers = setup.servers("Apache Kafka");
    let mut subjects = Vec::new();
    for &(name, program) in &servers {
        let contender = program.map_or(Contender::ApacheKafka(&kafka), Contender::Strand);
        let batches = &batches;
        subjects.push(Subject::new(name, move || contender.live(name, batches)));
    }
    subjects.push(Subject::new("bare sink", || {
        Ok(vec![sunk_alone(&batches)?])
    }));
    let mut lives = take_turns(setup.long_rounds, subjects, |_| "done".to_owned())?;
    let sunk = lives.pop().unwrap_or_default().concat();
    let of_load = |load: Load| -> Vec<Vec<Pass>> {
        let passes = |lives: &Vec<Vec<Pass>>| {
            lives
                .iter()
                .map(|life| life[load as usize].clone())
                .collect()
        };
        lives.iter().map(passes).collect()
    };
    let mut figures = Vec::new();
    for &row in ROWS {
        figures.extend(against(&servers, of_load(row.0), row));
    }
    let pair = [servers[0], ("a bare sink: CRC-32C, pwrite", None)];
    let ours = of_load(SINK_ROW.0).swap_remove(0);
    figures.extend(against(&pair, vec![ours, sunk], SINK_ROW));
    Ok(figures)
}

/// Describes the method for the report.
pub(super) fn method(setup: &Setup) -> Result<String> {
    let (kafka, rounds) = (ApacheKafka::find(&setup.kafka_version)?, setup.long_rounds);
    Ok(format!(
        "{} (1 GiB heap and settings as released) and Strandline ran in turns, each alone on the machine, started afresh and warmed \
         up in each of {rounds} rounds. The same client sent both the same loads over Kafka's protocol, to topics with the same \
         configs (Kafka's default segments of 1 GiB) unless a row says otherwise. The memory that a heavy pass fills was touched \
         just before it. Medians; in brackets the smallest and the largest.",
        kafka.describe()
    ))
}

/// The cost of isolated small batches on the bare sink.
fn sunk_alone(batches: &Batches) -> Result<Pass> {
    let scratch = Scratch::new()?;
    let (process, address) = FloorServer::Sink.start(scratch.path())?;
    let warm = Load::Alone.warm_pages(&scratch)?;
    warm.spend_on(|| process.measure(|| Load::Alone.run(address, batches)))
}

/// One row's figures, from the passes of its load by server and round.
fn against(
    servers: &[NamedServer<'_>],
    passes: Vec<Vec<Pass>>,
    (load, metric, bound): (Load, Metric, Bound),
) -> Vec<Figure> {
    let row = (load.target(), load.what(), metric, bound);
    let mut figures = ratios(servers, &Rounds::new(passes), row, load.has_rate());
    for figure in figures.iter_mut().filter(|it| it.note.is_empty()) {
        load.note().clone_into(&mut figure.note);
    }
    figures
}
