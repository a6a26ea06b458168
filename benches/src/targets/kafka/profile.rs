//! The CPU time of a batch on the Kafka port by hop, against the bare sink.

use anyhow::Result;

use super::life::{Batches, Load};
use crate::broker::{Broker, Durability};
use crate::floor::FloorServer;
use crate::harness::{Figure, HOPS, Pass, Scratch, Spread, WarmPages, profile};
use crate::load::Protocol;
use crate::targets::Setup;

/// Profiles isolated 1 KiB batches and bulk 64 KiB batches.
pub(crate) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let (batches, mut figures) = (Batches::new()?, Vec::new());
    for load in [Load::Alone, Load::Bulk] {
        let sunk = {
            let scratch = Scratch::new()?;
            let (sink, at) = FloorServer::Sink.start(scratch.path())?;
            let run = || sink.measure(|| load.run(at, &batches));
            by_hop(sink.id(), load.warm_pages(&scratch)?, run)?
        };
        let ours = {
            let scratch = Scratch::new()?;
            let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
            broker.create_topic(load.topic(), 1, Durability::PageCache)?;
            let run = || broker.measure_at(Protocol::Kafka, |at| load.run(at, &batches));
            by_hop(broker.process_id(), load.warm_pages(&scratch)?, run)?
        };
        let hops = HOPS.iter().zip(ours).zip(sunk);
        figures.extend(hops.map(|(((hop, _), ours), bare)| {
            let what = format!("{}: {hop}", load.what());
            let mut figure = Figure::once(load.target(), what, ours, "us");
            (figure.compared, figure.compared_unit) = (Spread::single(ours - bare), "us more");
            figure.beside("the bare sink", Spread::single(bare))
        }));
    }
    Ok(figures)
}

/// Samples a process during a pass; microseconds of CPU per batch, for each hop.
fn by_hop(process: u32, warm: WarmPages, run: impl FnOnce() -> Result<Pass>) -> Result<Vec<f64>> {
    let (pass, shares) = warm.spend_on(|| profile(&[process], run))?;
    let total = pass.cpu_microseconds_per_batch();
    Ok(shares.into_iter().map(|share| share * total).collect())
}
