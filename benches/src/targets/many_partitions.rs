//! P12: produce over 1,000 partitions of three replicas on three brokers, against the same over 10.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;

use super::Setup;
use super::durable::BATCH_BYTES;
use crate::broker::Durability;
use crate::cluster::{BROKERS, Cluster, files_of, with_retries};
use crate::harness::metric::RATE;
use crate::harness::{Bound, Figure, Pass, Scratch, Subject, alternate, concurrently};
use crate::load::{ClosedLoop, Until, encoded_batch, produce_frame};

const FEW: usize = 10;
pub(super) const MANY: usize = 1_000;
const IN_FLIGHT: usize = 1_000;
/// Batches for each partition before a pass, which would otherwise measure waking partitions and creating their files.
const WARM_UP_LAPS: u64 = 2;
const TIMED: Until = Until::Time {
    warm_up: Duration::from_millis(500),
    measured: Duration::from_secs(3),
};

/// P12: batches per second, with the same number in flight in both cases and one stream to each broker.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let many = setup.partitions.unwrap_or(MANY);
    let scratch = Scratch::new()?;
    let cluster = Cluster::start(&setup.broker, scratch.path())?;
    cluster.create_topic("few", FEW, Durability::PageCache)?;
    cluster.create_topic("many", many, Durability::PageCache)?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let rounds = alternate(
        setup.rounds,
        vec![
            Subject::new("many partitions", || pass(&cluster, "many", &batch)),
            Subject::new("10 partitions", || pass(&cluster, "few", &batch)),
        ],
    )?;
    let mut most = (0, 0);
    for process in cluster.process_ids() {
        let (open, maps) = files_of(process)?;
        most = (open.max(most.0), maps.max(most.1));
    }
    let what = format!(
        "produce, 1 KiB, page-cache, {IN_FLIGHT} in flight on three streams over {many} partitions, rate"
    );
    let note = format!(
        "with 10 partitions many batches go in one write and one frame; at most {} open files and {} maps a broker",
        most.0, most.1
    );
    let figure = rounds.compared("P12", what, RATE, 0, (1, "the same over 10 partitions"));
    Ok(vec![figure.with_bound(Bound::AtLeast(0.7)).with_note(note)])
}

fn pass(cluster: &Cluster, topic: &str, batch: &Bytes) -> Result<Pass> {
    with_retries(|| {
        cluster.await_whole()?;
        let load = Load::on(cluster, topic, batch)?;
        load.run(cluster, |led| Until::Batches(WARM_UP_LAPS * led))?;
        cluster.measure(|| load.run(cluster, |_| TIMED))
    })
}

/// For each broker, one message per partition that it leads.
struct Load(Vec<Vec<Bytes>>);

impl Load {
    fn on(cluster: &Cluster, topic: &str, batch: &Bytes) -> Result<Self> {
        let mut messages = vec![Vec::new(); BROKERS];
        for (partition, leader) in (0..).zip(cluster.leaders(topic)?) {
            messages[leader].push(produce_frame(topic, partition, batch.clone())?);
        }
        Ok(Self(messages))
    }

    /// Sends to all brokers concurrently and sums the results. `until` gets the number of partitions that a broker leads.
    fn run(&self, cluster: &Cluster, until: fn(u64) -> Until) -> Result<Pass> {
        let led = self.0.iter().enumerate();
        let led = led.filter(|(_, messages)| !messages.is_empty());
        let passes = concurrently(led, |(broker, messages)| {
            let load = ClosedLoop {
                streams: vec![messages.clone()],
                in_flight: IN_FLIGHT / BROKERS,
                until: until(messages.len() as u64),
                batch_bytes: BATCH_BYTES,
            };
            load.run(cluster.address(broker)?)
        })?;
        Ok(Pass::together(passes))
    }
}
