//! P16: durable produce at a fixed rate over 1,000 partitions on a disk whose syncs take 2 ms, against the same over one.

use std::time::{Duration, Instant};

use anyhow::Result;
use bytes::Bytes;

use super::Setup;
use super::durable::BATCH_BYTES;
use super::many_partitions::MANY;
use crate::broker::{Broker, Durability};
use crate::harness::metric::P99;
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, SlowDisk, Spread, Subject, take_turns};
use crate::load::{OpenLoop, encoded_batch, produce_frame};

/// The default batches per second.
const RATE: f64 = 5_000.0;
const SECONDS: f64 = 4.0;
const SYNC_TAKES: Duration = Duration::from_millis(2);

/// A pass and its syncs per second.
type Synced = (Pass, f64);

/// P16: the p99 from when a batch was due, syncs and CPU.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let disk = SlowDisk::new(scratch.path(), SYNC_TAKES)?;
    let data = scratch.path().join("data");
    let broker = Broker::start_under(&disk.wrapper(), &setup.broker, &data)?;
    broker.create_topic("many", MANY as i32, Durability::Fsync)?;
    broker.create_topic("one", 1, Durability::Fsync)?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let rate = setup.rate.unwrap_or(RATE);
    let (many, one) = (
        load("many", MANY, &batch, rate)?,
        load("one", 1, &batch, rate)?,
    );
    let pass = |load: &OpenLoop| -> Result<Synced> {
        let (before, began) = (disk.syncs()?, Instant::now());
        let mut pass = broker.measure(|address| load.run(address))?;
        // The CPU time includes the warm-up's batches, and the count does not.
        pass.server_cpu_seconds *= load.measured as f64 / (load.warm_up + load.measured) as f64;
        let syncs = (disk.syncs()? - before) as f64 / began.elapsed().as_secs_f64();
        Ok((pass, syncs))
    };
    // Warm up: a partition's first append does extra work.
    pass(&many)?;
    let subjects = vec![
        Subject::new("1,000 partitions", || pass(&many)),
        Subject::new("one partition", || pass(&one)),
    ];
    let turns = take_turns(setup.rounds, subjects, |(pass, syncs)| {
        format!("{}, {syncs:.0} syncs/s", pass.summary())
    })?;
    let passes = |turns: &Vec<Synced>| turns.iter().map(|(pass, _)| pass.clone()).collect();
    let rounds = Rounds::new(turns.iter().map(passes).collect());
    let syncs = |turns: &Vec<Synced>| Spread::of(turns.iter().map(|(_, syncs)| *syncs).collect());
    let cpu = |subject| rounds.values(subject, Pass::cpu_microseconds_per_batch);
    let what = format!(
        "durable produce, 1 KiB, {rate:.0} batches/s over {MANY} partitions, syncs of 2 ms more"
    );
    let floor_is = "the same over one partition";
    let p99 = rounds
        .compared("P16", format!("{what}, p99"), P99, 0, (1, floor_is))
        .with_bound(Bound::AtMost(2.0))
        .with_note("counted from when a batch was due");
    let absolute = |unit, many, one, bound| {
        Figure::plain("P16", &what, many, unit)
            .beside(floor_is, one)
            .with_bound(Bound::AtMost(bound))
    };
    Ok(vec![
        p99.unless_fell_behind(rounds.fell_behind(1)),
        absolute("syncs/s", syncs(&turns[0]), syncs(&turns[1]), 600.0),
        absolute("cpu-us/batch", cpu(0), cpu(1), 60.0),
    ])
}

/// Uses the same number of streams in both cases: responses on one stream are ordered and would delay each other.
fn load(topic: &str, partitions: usize, batch: &Bytes, rate: f64) -> Result<OpenLoop> {
    let stream = |number| produce_frame(topic, (number % partitions) as i32, batch.clone());
    Ok(OpenLoop {
        streams: (0..MANY).map(stream).collect::<Result<_>>()?,
        rate,
        warm_up: rate as u64,
        measured: (rate * SECONDS) as u64,
        batch_bytes: BATCH_BYTES,
    })
}
