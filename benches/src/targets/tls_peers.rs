//! P7's loads and bulk produce on three brokers with TLS between them, against three without a cluster key.
//!
//! The client uses plaintext with both clusters, so only replication is encrypted.

use anyhow::Result;
use bytes::Bytes;

use super::quorum::{ALONE, IN_FLIGHT, TOGETHER};
use super::tls::OPEN;
use super::{Setup, bulk_produce, durable};
use crate::broker::Durability;
use crate::closed::{ALLOWED_PREFIX, add_rules, key_flags};
use crate::cluster::Cluster;
use crate::harness::metric::{CPU, CPU_EACH, P50, THROUGHPUT};
use crate::harness::{Figure, Pass, Scratch, Subject, alternate};
use crate::load::{Producer, Protocol, encoded_batch};

/// 64 MiB per pass. Six replicas keep all passes until the end.
const BULK_BATCHES: u64 = 1 << 10;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let homes = [Scratch::new()?, Scratch::new()?];
    let flags = key_flags(&setup.broker, &homes[0].path().join("cluster.pem"))?;
    let closed = Cluster::start_with(&setup.broker, homes[0].path(), &flags)?;
    add_rules(closed.any()?, 2)?;
    let open = Cluster::start(&setup.broker, homes[1].path())?;
    let synced = format!("{ALLOWED_PREFIX}fsync");
    let cached = format!("{ALLOWED_PREFIX}page-cache");
    for cluster in [&closed, &open] {
        cluster.create_topic(&synced, 1, Durability::Fsync)?;
        cluster.create_topic(&cached, 1, Durability::PageCache)?;
    }
    let compare = |topic: &str, batch: &Bytes, in_flight: usize, batches: u64| {
        let load = Producer {
            topic,
            batch,
            in_flight,
            batches,
        };
        let subjects = vec![
            Subject::new("TLS between brokers", || pass(&closed, &load)),
            Subject::new("plaintext between brokers", || pass(&open, &load)),
        ];
        alternate(setup.rounds, subjects)
    };
    let small = encoded_batch(durable::BATCH_BYTES, 1)?;
    let large = encoded_batch(bulk_produce::BATCH_BYTES, 1)?;
    let alone = compare(&synced, &small, 1, ALONE)?;
    let together = compare(&synced, &small, IN_FLIGHT, TOGETHER)?;
    // This comes last, because its writeback would delay the syncs of the others.
    let bulk = compare(&cached, &large, IN_FLIGHT, BULK_BATCHES)?;
    let rows = [
        (&alone, "durable, 1 KiB, one in flight, p50", P50),
        (&together, "durable, 1 KiB, 64 in flight, CPU", CPU_EACH),
        (&bulk, "page-cache, 64 KiB, CPU", CPU),
        (&bulk, "page-cache, 64 KiB, throughput", THROUGHPUT),
    ];
    let figures = rows.map(|(rounds, load, metric)| {
        let what = format!("produce on three brokers with TLS between them, {load}");
        rounds.compared("TLS", what, metric, 0, (1, OPEN))
    });
    Ok(figures.into())
}

/// Runs the load on the leader, and counts the CPU time of all brokers.
fn pass(cluster: &Cluster, load: &Producer<'_>) -> Result<Pass> {
    cluster.measure_at_leader(load.topic, |leader| load.run(Protocol::Grpc, leader))
}
