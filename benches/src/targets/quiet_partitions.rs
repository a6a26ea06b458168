//! The CPU time of three brokers whose partitions are written too often to hibernate, and no more.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::Setup;
use crate::broker::Durability;
use crate::cluster::{Cluster, with_retries};
use crate::harness::{Bound, Figure, Pass, Scratch, Subject, alternate};
use crate::load::{KeyedProducer, encoded_batch};

const TOPIC: &str = "quiet";
const PARTITIONS: usize = 100;

/// The name, and the most partitions in a request.
const LOADS: [(&str, usize); 2] = [
    ("a request for each leader", PARTITIONS),
    ("a request for each partition", 1),
];

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let cluster = Cluster::start(&setup.broker, scratch.path())?;
    let batch = encoded_batch(1 << 10, 1)?;
    cluster.create_topic(TOPIC, PARTITIONS, Durability::PageCache)?;
    let subjects = LOADS.map(|(name, per_request)| {
        let load = KeyedProducer {
            topic: TOPIC,
            batch: &batch,
            per_request,
            interval: Some(Duration::from_secs(1)),
            duration: Duration::from_secs(5),
        };
        let cluster = &cluster;
        let pass = move || {
            let began = Instant::now();
            let pass = load.run(cluster.any()?.kafka_address())?;
            // The time after the last request belongs to it.
            thread::sleep(load.duration.saturating_sub(began.elapsed()));
            Ok(Pass {
                seconds: began.elapsed().as_secs_f64(),
                ..pass
            })
        };
        Subject::new(name, move || with_retries(|| cluster.measure(&pass)))
    });
    let rounds = alternate(setup.long_rounds, subjects.into())?;
    let figures = LOADS.iter().enumerate().map(|(index, (name, _))| {
        let share = rounds.values(index, |pass| 100.0 * pass.server_cpu_seconds / pass.seconds);
        let what = format!("three brokers, {PARTITIONS} partitions, each written once a second, {name}, page-cache: CPU");
        Figure::plain("H8", what, share, "% of a core").with_bound(Bound::AtMost(6.0))
    });
    Ok(figures.collect())
}
