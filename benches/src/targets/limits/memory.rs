//! Fills the coordinators and the metadata until the broker refuses more.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use super::requests::{Addition, Additions, create_committed_topic};
use super::{Setup, peak_memory, response_time, scaled, start_small};
use crate::broker::Broker;
use crate::harness::Figure;
use crate::wire::KafkaConnection;

/// A tenth more than the three coordinators keep; the rest displace older ones.
const IDS: usize = 330_000;
/// More requests than any limit admits.
const BEYOND_ALL: usize = 1_000_000;

/// Offsets with the longest metadata, then the longest transactional ids beside them, then a restart.
pub(super) fn offsets_and_ids(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    let broker = start_small(setup, data, &[])?;
    let partitions = 8;
    let group = Addition::Group {
        topic: create_committed_topic(&broker, partitions)?,
        partitions,
        metadata_bytes: 4_096,
    };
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
    let mut connection = KafkaConnection::open(broker.kafka_address())?;
    let began = Instant::now();
    let refusal = addition.add(&mut connection, refused)?;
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
