//! R21: a broker with 1 GiB of memory at its limits and beyond them, and the CPU time of ten times the usual counts.

mod clients;
mod growth;
mod management;
mod memory;
mod queues;
mod requests;

use std::path::Path;

use anyhow::{Context, Result};

use super::Setup;
use crate::broker::Broker;
use crate::harness::{Bound, Figure, Scratch, peak_mebibytes};

const TARGET: &str = "R21";
const MEMORY_MEBIBYTES: f64 = 1024.0;

/// The budgets, in MiB, that a broker derives from 1 GiB of memory.
const BUDGETS: [(&str, usize); 4] = [
    ("REQUEST_BYTES_MAX", 256),
    ("PRODUCE_BYTES_IN_FLIGHT_MAX", 128),
    ("FETCH_BYTES_IN_FLIGHT_MAX", 128),
    ("QUEUE_MEMORY_MAX", 256),
];
const OFFSETS_BYTES: usize = 128 << 20;
const MEMBERS_BYTES: usize = 256 << 20;
const REPLICAS: usize = 4_096;

/// Measures one limit or count on brokers of its own, whose data goes into the directory.
type LimitLoad = fn(&Setup, &Path) -> Result<Vec<Figure>>;

const LOADS: &[(&str, LimitLoad)] = &[
    ("memory of offsets and ids", memory::offsets_and_ids),
    ("memory of a follower", memory::returning_follower),
    ("memory of groups", memory::groups),
    ("memory of members", memory::members),
    ("memory of topics", memory::topics),
    ("memory of producers", clients::producers),
    ("memory of subscriptions", clients::subscriptions),
    ("memory of permissions", clients::permissions),
    ("memory of queues", queues::queues),
    ("memory of bindings", queues::bindings),
    ("memory of a replaced topology", queues::returning_follower),
    ("memory of selectors", queues::selectors),
    ("memory of definitions", management::definitions),
    ("memory of unread responses", management::unread_responses),
    ("cpu of topics", growth::topics),
    ("cpu of groups", growth::groups),
    ("cpu of ids", growth::transactional_ids),
    ("cpu of subjects", growth::subjects),
    ("cpu of versions", growth::versions),
];

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (name, load) in LOADS.iter().copied() {
        if setup.only.is_empty() || setup.only.iter().any(|text| name.contains(text)) {
            eprintln!("  {name}");
            let scratch = Scratch::new()?;
            figures.extend(load(setup, scratch.path()).context(name)?);
        }
    }
    Ok(figures)
}

/// A count or size at `--percent`.
fn scaled(setup: &Setup, full: usize) -> usize {
    (full * setup.percent / 100).max(1)
}

/// A broker's budget of memory at `--percent`.
fn budget(setup: &Setup, bytes: usize) -> usize {
    scaled(setup, bytes).max(1 << 20)
}

/// Starts a broker with the settings that it would choose in a container of 1 GiB. They are variables, because an older
/// build refuses a flag that it does not know.
fn start_small(setup: &Setup, data: &Path, more: &[String]) -> Result<Broker> {
    let mut command = vec![
        "env".to_owned(),
        "STRAND_WORKERS=1".to_owned(),
        format!("STRAND_OFFSETS_MEMORY_MAX={}", budget(setup, OFFSETS_BYTES)),
        format!("STRAND_MEMBERS_MEMORY_MAX={}", budget(setup, MEMBERS_BYTES)),
        format!("STRAND_REPLICAS_MAX={}", scaled(setup, REPLICAS)),
    ];
    command.extend(BUDGETS.map(|(name, mebibytes)| format!("STRAND_{name}={mebibytes}MiB")));
    command.extend_from_slice(more);
    Broker::start_under(&command, &setup.broker, &data.join("data"))
}

/// The most resident memory that the broker has had since its start.
fn peak_memory(broker: &Broker, what: &str) -> Result<Figure> {
    let peak = peak_mebibytes(broker.process_id())?;
    let figure = Figure::once(TARGET, format!("peak memory: {what}"), peak, "MiB");
    Ok(figure.with_bound(Bound::AtMost(MEMORY_MEBIBYTES)))
}

/// The time of a response that must come within a second.
fn response_time(what: &str, seconds: f64, response: String) -> Figure {
    let figure = Figure::once(TARGET, what, seconds * 1e3, "ms");
    figure
        .with_bound(Bound::AtMost(1_000.0))
        .with_note(response)
}
