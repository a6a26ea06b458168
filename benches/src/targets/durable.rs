//! P4: durable produce of 1 KiB batches into one partition, against the bare group-commit flusher with 64 callers.

use std::time::Duration;

use anyhow::Result;

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::floor::group_commit;
use crate::harness::metric::{Metric, P99, RATE};
use crate::harness::{Bound, Figure, Floor, Scratch, Subject, alternate};
use crate::load::{ClosedLoop, Until, encoded_batch, produce_frame};

pub(super) const BATCH_BYTES: usize = 1 << 10;
pub(super) const CALLERS: usize = 64;
pub(super) const WARM_UP: Duration = Duration::from_millis(300);
pub(super) const MEASURED: Duration = Duration::from_millis(1500);

const FLOOR: Floor = (2, "group commit, 64 callers");

/// P4: batches per second and p99, for 64 streams of one in flight, and for one stream of 64.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    broker.create_topic("durable", 1, Durability::Fsync)?;
    let message = produce_frame("durable", 0, batch.clone())?;
    let load = |streams: usize, in_flight: usize| ClosedLoop {
        streams: vec![vec![message.clone()]; streams],
        in_flight,
        until: Until::Time {
            warm_up: WARM_UP,
            measured: MEASURED,
        },
        batch_bytes: BATCH_BYTES,
    };
    let (many, one) = (load(CALLERS, 1), load(1, CALLERS));
    let rounds = alternate(
        setup.rounds,
        vec![
            Subject::new("64 streams of one in flight", || {
                broker.measure(|address| many.run(address))
            }),
            Subject::new("one stream of 64 in flight", || {
                broker.measure(|address| one.run(address))
            }),
            Subject::new("floor: group commit, 64 callers", || {
                group_commit(scratch.path(), &batch, CALLERS, WARM_UP, MEASURED)
            }),
        ],
    )?;
    let mut figures = Vec::new();
    for (subject, how, bound) in [
        (0, "64 streams of one in flight", 0.8),
        (1, "one stream of 64 in flight", 1.2),
    ] {
        let figure = |metric: Metric| {
            let what = format!(
                "durable produce, 1 KiB batches, one partition, {how}, {}",
                metric.name
            );
            rounds.compared("P4", what, metric, subject, FLOOR)
        };
        figures.extend([
            figure(RATE)
                .with_bound(Bound::AtLeast(bound))
                .with_note("limited by CPU: HTTP/2, sockets, tasks and allocations"),
            figure(P99).with_bound(Bound::AtMost(2.0)).with_note(
                "under other load a p99 measures the scheduler: compare it with the floor's only",
            ),
        ]);
    }
    Ok(figures)
}
