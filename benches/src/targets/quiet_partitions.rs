//! The CPU time of three brokers whose partitions are written too often to hibernate, and no more.

use std::time::Duration;

use anyhow::Result;

use super::Setup;
use crate::broker::Durability;
use crate::cluster::Cluster;
use crate::harness::{Bound, Figure, Scratch, Subject, alternate};
use crate::load::{KeyedProducer, encoded_batch};

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let cluster = Cluster::start(&setup.broker, scratch.path())?;
    let load = KeyedProducer {
        topic: "quiet",
        batch: &encoded_batch(1 << 10, 1)?,
        per_request: 1,
        interval: Some(Duration::from_secs(1)),
        duration: Duration::from_secs(10),
    };
    cluster.create_topic(load.topic, 100, Durability::PageCache)?;
    let pass = || cluster.measure(|| load.run(cluster.any()?.kafka_address()));
    let rounds = alternate(setup.long_rounds, vec![Subject::new("strand", pass)])?;
    let share = rounds.values(0, |pass| 100.0 * pass.server_cpu_seconds / pass.seconds);
    let what = "three brokers, 100 partitions, each written once a second in turn, page-cache: CPU"
        .to_owned();
    Ok(vec![Figure {
        bound: Bound::AtMost(6.0),
        ..Figure::plain("H8", what, share, "% of a core")
    }])
}
