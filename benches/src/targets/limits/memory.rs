//! Fills the coordinators and the metadata until the broker refuses more.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use super::requests::{Addition, Additions, create_committed_topic};
use super::{OFFSETS_BYTES, Setup, budget, peak_memory, response_time, scaled, start_small};
use crate::broker::Broker;
use crate::cluster::Cluster;
use crate::harness::Figure;
use crate::wire::KafkaConnection;

/// A tenth more than the three coordinators keep; the rest displace older ones.
const IDS: usize = 330_000;
/// More requests than any limit admits.
const BEYOND_ALL: usize = 1_000_000;

/// Offsets with the longest metadata, then the longest transactional ids beside them, then a restart.
pub(super) fn offsets_and_ids(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    let group = large_group(&broker)?;
    let mut figures = fill(&broker, group, "groups with 8 offsets of 4 KiB", 0)?;
    let count = scaled(setup, IDS);
    let added = Addition::TransactionalId.add_all(&broker, 0..count)?;
    let what = format!("those offsets and {count} transactional ids of 512 bytes");
    figures.push(peak_memory(&broker, &what)?.with_note(slowest(added)));
    broker.stop()?;
    let broker = start_small(setup, data, &[])?;
    // Each coordinator has recovered once it answers.
    Addition::TransactionalId.add_all(&broker, count..count + 100)?;
    figures.push(peak_memory(&broker, "a start with all of them")?);
    Ok(figures)
}

/// A follower that has all offsets and ids misses as many new ids, so that every coordinator sends it a snapshot.
pub(super) fn returning_follower(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let offsets = format!("--offsets-memory-max={}", budget(setup, OFFSETS_BYTES));
    let mut cluster = Cluster::start_with(&setup.broker, data, &[offsets])?;
    let add = |cluster: &Cluster, addition: Addition, numbers| {
        let servers = Vec::from_iter(cluster.running().map(Broker::kafka_address));
        addition.add_all_at(&servers, numbers)
    };
    add(&cluster, large_group(cluster.any()?)?, 0..BEYOND_ALL)?;
    let count = scaled(setup, IDS);
    add(&cluster, Addition::TransactionalId, 0..count)?;
    cluster.kill(0)?;
    add(&cluster, Addition::TransactionalId, count..2 * count)?;
    cluster.restart(0)?;
    // Without broker 1, a coordinator commits only once broker 0 has caught up.
    cluster.kill(1)?;
    add(
        &cluster,
        Addition::TransactionalId,
        2 * count..2 * count + 100,
    )?;
    let follower = peak_memory(
        cluster.broker(0)?,
        "a follower that gets all their snapshots",
    )?;
    let sender = peak_memory(cluster.broker(2)?, "the broker that sends them")?;
    Ok(vec![follower, sender])
}

fn large_group(broker: &Broker) -> Result<Addition> {
    let partitions = 8;
    Ok(Addition::Group {
        topic: create_committed_topic(broker, partitions)?,
        partitions,
        metadata_bytes: 4_096,
    })
}

pub(super) fn groups(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    let group = Addition::Group {
        topic: create_committed_topic(&broker, 1)?,
        partitions: 1,
        metadata_bytes: 0,
    };
    fill(&broker, group, "groups with one offset", 0)
}

/// Large members are refused first, and small ones take the rest.
pub(super) fn members(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    let [large, small] =
        [64 << 10, 1_900].map(|metadata_bytes| Addition::Member { metadata_bytes });
    let mut figures = fill(&broker, large, "members of 64 KiB", 0)?;
    figures.extend(fill(&broker, small, "more of 1,900 bytes", BEYOND_ALL)?);
    Ok(figures)
}

pub(super) fn topics(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    fill(&broker, Addition::Topic, "topics", 0)
}

/// Adds from number `first` on until the broker refuses, and then times one refusal.
fn fill(broker: &Broker, addition: Addition, what: &str, first: usize) -> Result<Vec<Figure>> {
    let added = addition.add_all(broker, first..first + BEYOND_ALL)?;
    let refused = added.refused.context("the broker has refused nothing")?;
    let connection = KafkaConnection::open(broker.kafka_address())?;
    let began = Instant::now();
    let refusal = addition.add(&mut [connection], refused)?;
    let seconds = began.elapsed().as_secs_f64();
    let refusal = refusal.context("the broker takes what it has refused")?;
    Ok(vec![
        peak_memory(broker, &format!("{} {what}", added.accepted))?.with_note(slowest(added)),
        response_time("the refusal of one more", seconds, refusal),
    ])
}

fn slowest(added: Additions) -> String {
    format!("the slowest request took {} ms", added.slowest.as_millis())
}
