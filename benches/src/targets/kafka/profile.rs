//! The CPU time of a batch on the Kafka port, hop by hop, beside the bare sink's. Samples come from `perf`.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::life::{Batches, Load};
use crate::broker::{Broker, Durability};
use crate::floor::FloorServer;
use crate::harness::{Bound, Figure, Pass, Scratch, Spread};
use crate::load::Door;
use crate::targets::Setup;

/// A sample belongs to the first hop of which a word is in its stack: the kernel's frames, or else the function that runs.
const HOPS: [(&str, &[&str]); 13] = [
    ("kernel: write the file", &["sys_pwrite"]),
    ("kernel: sync the file", &["sys_fdatasync", "sys_fsync"]),
    ("kernel: receive", &["tcp_recvmsg"]),
    ("kernel: send", &["tcp_sendmsg"]),
    ("kernel: sleep, wake, page faults", &["[kernel"]),
    ("CRC-32C", &["crc_fast"]),
    ("Kafka connection", &["kafka_"]),
    ("produce session", &["broker::"]),
    ("openraft", &["openraft"]),
    (
        "log store and segment log",
        &["replication::", "segment_log"],
    ),
    ("tokio", &["tokio", "mio::"]),
    ("allocator, copies, clock", &["libc", "vdso", "mi_"]),
    ("the rest", &[""]),
];

/// A lone batch of 1 KiB, and one of 64 KiB in bulk.
pub(crate) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let (batches, mut figures) = (Batches::new()?, Vec::new());
    for load in [Load::Alone, Load::Bulk] {
        let sunk = || {
            let scratch = Scratch::new()?;
            let (sink, at) = FloorServer::Sink.start(scratch.path())?;
            by_hop(sink.id(), scratch.path(), || {
                sink.measure(|| load.run(at, &batches))
            })
        };
        // Thrown away: in a virtual machine, pages cost more when they are used for the first time.
        sunk()?;
        let ours = {
            let scratch = Scratch::new()?;
            let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
            broker.create_topic(load.topic(), 1, Durability::PageCache)?;
            let run = || broker.measure_at(Door::Kafka, |at| load.run(at, &batches));
            by_hop(broker.process_id(), scratch.path(), run)?
        };
        let hops = HOPS.iter().zip(ours).zip(sunk()?);
        figures.extend(hops.map(|(((hop, _), ours), bare)| Figure {
            target: load.target(),
            what: format!("{}: {hop}", load.what()),
            measured: Spread::single(ours),
            unit: "us",
            floor_is: "the bare sink",
            floor: Some(Spread::single(bare)),
            compared: Spread::single(ours - bare),
            compared_unit: "us more",
            bound: Bound::None,
            note: String::new(),
        }));
    }
    Ok(figures)
}

/// Samples a process during a pass; microseconds of CPU per batch, for each hop.
fn by_hop(process: u32, scratch: &Path, run: impl FnOnce() -> Result<Pass>) -> Result<Vec<f64>> {
    rustix::fs::syncfs(File::open(scratch)?)?;
    let perf = |arguments: &str| {
        let mut perf = Command::new("perf");
        perf.current_dir(scratch).args(arguments.split(' '));
        perf
    };
    let record = format!(
        "record -q -N -e cpu-clock -F 2999 -g --kernel-callchains -o perf.data -p {process}"
    );
    let mut recording = perf(&record)
        .spawn()
        .context("running perf; install linux-perf")?;
    let pass = run();
    kill_process(Pid::from_child(&recording), Signal::INT)?;
    recording.wait()?;
    let pass = pass?;
    let script = |arguments: &str| -> Result<String> {
        let output = perf(&format!("script -i perf.data --no-inline -F {arguments}")).output()?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (stacks, leaves) = (script("ip,sym,dso")?, script("ip,sym,dso -G")?);
    let in_kernel = |sample: &&str| sample.contains("[kernel");
    let samples = stacks.split("\n\n").filter(in_kernel);
    let samples = samples.chain(leaves.lines().filter(|leaf| !in_kernel(leaf)));
    let hops: Vec<_> = samples.filter_map(hop_of).collect();
    ensure!(
        !hops.is_empty(),
        "perf has taken no samples; it may need root"
    );
    let each = pass.server_cpu_seconds * 1e6 / pass.batches as f64 / hops.len() as f64;
    let time = |hop| hops.iter().filter(|one| **one == hop).count() as f64 * each;
    Ok((0..HOPS.len()).map(time).collect())
}

fn hop_of(sample: &str) -> Option<usize> {
    let mut hops = HOPS.iter();
    hops.position(|(_, words)| words.iter().any(|word| sample.contains(word)))
}
