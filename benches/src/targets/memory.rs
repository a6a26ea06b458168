//! P9: resident memory at rest, of a broker with an empty data directory, and of each idle partition.

use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::{Bound, Figure, Resident, Scratch, Spread};

const STARTS: usize = 3;
/// Idle time before a broker counts as at rest.
pub(super) const AT_REST: Duration = Duration::from_secs(2);

/// Partitions of one replica each.
const PARTITIONS: i32 = 2_000;

/// P9: `VmRSS` of the empty broker. For partitions only anonymous memory counts, because they share the executable.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let (mut all, mut anonymous) = (Vec::new(), Vec::new());
    for start in 0..STARTS {
        let broker = Broker::start(&setup.broker, &scratch.path().join(format!("data-{start}")))?;
        thread::sleep(AT_REST);
        let memory = Resident::of(broker.process_id())?;
        all.push(memory.all);
        anonymous.push(memory.anonymous);
    }
    let anonymous = Spread::of(anonymous).median;
    let what = "resident memory at rest, empty broker";
    let note = format!("{anonymous:.1} MiB of it are anonymous, the rest is the program's file");
    let empty = Figure::plain("P9", what, Spread::of(all), "MiB")
        .with_bound(Bound::AtMost(16.0))
        .with_note(note);
    let what = format!("anonymous memory of a hibernating partition, {PARTITIONS} of one replica");
    let resting = Figure::once("P9", what, resting_kibibytes(setup, anonymous)?, "KiB")
        .with_bound(Bound::AtMost(4.0))
        .with_note("after a restart");
    Ok(vec![empty, resting])
}

/// Memory per partition in KiB, above the `empty_mebibytes` of an empty broker.
fn resting_kibibytes(setup: &Setup, empty_mebibytes: f64) -> Result<f64> {
    let scratch = Scratch::new()?;
    let data = scratch.path().join("data");
    let broker = Broker::start(&setup.broker, &data)?;
    broker.create_topic("idle", PARTITIONS, Durability::Fsync)?;
    broker.stop()?;
    let broker = Broker::start(&setup.broker, &data)?;
    thread::sleep(AT_REST);
    let full = Resident::of(broker.process_id())?.anonymous;
    Ok((full - empty_mebibytes) * 1024.0 / f64::from(PARTITIONS))
}
