//! A transform works off a backlog: beside Kafka Streams on Apache Kafka, and beside the `jaq` command on a file.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rpc::v1::TransformAction::{self, Pause, Resume};

use super::server::{Contender, Server};
use crate::apache_kafka::ApacheKafka;
use crate::harness::Bound::{self, AtLeast, AtMost};
use crate::harness::metric::{CPU_EACH, MEMORY, Metric, RATE, metric};
use crate::harness::{
    Child, Figure, Pass, Scratch, WarmPages, children_of, measure_processes, target_directory,
    wait_for,
};
use crate::kafka_topics::stable_offset;
use crate::load::transform::{
    BenchTransform, FILTER_AND_MASK, ORDERS_PER_BATCH, order, write_orders,
};
use crate::targets::Setup;
use crate::targets::beside::{Comparison, OwnComparison, compare_also_with_own};

const LOAD: &str = "filter and mask, 1 KiB of JSON";
const JAQ: &str = "the jaq command";
const JAQ_VERSION: &str = "3.1.2";
const RECORD_CPU: Metric = metric("CPU of all processes", "us/record", CPU_EACH.of);
const ROWS: &[Comparison] = &[
    (
        "T1",
        LOAD,
        metric("rate", "records/s", RATE.of),
        AtLeast(2.0),
    ),
    ("T1", LOAD, RECORD_CPU, Bound::None),
    ("T1", LOAD, MEMORY, Bound::None),
];
const OWN_ROWS: &[OwnComparison] = &[(("T1", LOAD, RECORD_CPU, AtMost(1.5)), JAQ)];

const BATCHES: u64 = 3_000;
const RECORDS: u64 = BATCHES * ORDERS_PER_BATCH;
/// Of the JVMs; Strandline has one.
const WARM_UPS: usize = 6;
const DONE_WITHIN: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

pub(crate) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let (kafka, jaq) = (
        ApacheKafka::find(&setup.kafka_version)?.with_streams()?,
        install_jaq()?,
    );
    compare_also_with_own(setup, "Kafka Streams", ROWS, OWN_ROWS, &|program| {
        let scratch = Scratch::new()?;
        let server = program
            .map_or(Contender::ApacheKafka(&kafka), Contender::Strand)
            .start(scratch.path(), false)?;
        server.create("in", 1, false)?;
        server.create("out", 1, false)?;
        if let Server::Strand(broker) = &server {
            let transform = BenchTransform::create(broker.address(), "out", FILTER_AND_MASK)?;
            let pass = work_off(&server, &scratch, &[], 1, &mut |it| transform.control(it))?;
            return Ok(vec![(LOAD, pass), (JAQ, run_jaq(&jaq, &scratch)?)]);
        }
        let source = scratch.path().join("MaskOrders.java");
        fs::write(&source, include_str!("MaskOrders.java"))?;
        let (mut streams, ()) = Child::start(
            kafka
                .java()
                .arg(source)
                .arg(server.address()?.to_string())
                .arg(scratch.path().join("state")),
            |line| (line == "started").then_some(()),
        )?;
        let warm_ups = if setup.without_warm_up { 1 } else { WARM_UPS };
        let pass = work_off(&server, &scratch, &[streams.id()], warm_ups, &mut |it| {
            streams.ask(&format!("{it:?}")).map(drop)
        })?;
        Ok(vec![(LOAD, pass)])
    })
}

/// Each pass lasts from the resumption until the outputs are committed. Returns the last one.
fn work_off(
    server: &Server,
    scratch: &Scratch,
    processors: &[u32],
    warm_ups: usize,
    control: &mut dyn FnMut(TransformAction) -> Result<()>,
) -> Result<Pass> {
    let (address, mut pass) = (server.address()?, Pass::default());
    for _ in 0..=warm_ups {
        control(Pause)?;
        write_orders(address, "in", "", BATCHES)?;
        // Markers count too, but are fewer than the records of any transaction.
        let end = stable_offset(address, "out")? + RECORDS / 2;
        let mut processes = [&server.processes(), processors].concat();
        // A broker starts its worker on demand, so the worker may be missing before the first pass.
        if let Server::Strand(broker) = server {
            processes.extend(children_of(broker.process_id())?);
        }
        pass = WarmPages::for_mebibytes(RECORDS >> 11, scratch)?.spend_on(|| {
            measure_processes(&processes, || {
                let start = Instant::now();
                control(Resume)?;
                let is_done = || Ok(stable_offset(address, "out")? >= end);
                wait_for("the outputs", DONE_WITHIN, POLL_INTERVAL, is_done)?;
                Ok(Pass::since(start, RECORDS))
            })
        })?;
        eprintln!("    {:.0} records/s", pass.batches_per_second());
    }
    Ok(pass)
}

fn install_jaq() -> Result<PathBuf> {
    let root = target_directory()?.join(format!("jaq-{JAQ_VERSION}"));
    let program = root.join("bin/jaq");
    if !program.exists() {
        let status = Command::new("cargo")
            .args([
                "install",
                "--locked",
                "jaq",
                "--version",
                JAQ_VERSION,
                "--root",
            ])
            .arg(root)
            .status()?;
        ensure!(status.success(), "cargo cannot install jaq {JAQ_VERSION}");
    }
    Ok(program)
}

/// It has one thread and never waits, so its time is its CPU time.
fn run_jaq(jaq: &Path, scratch: &Scratch) -> Result<Pass> {
    let (file, lines) = (
        scratch.path().join("orders.jsonl"),
        (0..ORDERS_PER_BATCH).map(|it| order(it) + "\n"),
    );
    fs::write(&file, lines.collect::<String>().repeat(BATCHES as usize))?;
    scratch.sync()?;
    let (program, start) = (
        format!(r#"def mask($n): "*" * (length - $n) + .[-$n:]; {FILTER_AND_MASK}"#),
        Instant::now(),
    );
    let status = Command::new(jaq)
        .args(["-c", &program])
        .arg(file)
        .stdout(Stdio::null())
        .status()?;
    ensure!(status.success(), "jaq has ended with {status}");
    let seconds = start.elapsed().as_secs_f64();
    Ok(Pass {
        seconds,
        server_cpu_seconds: seconds,
        batches: RECORDS,
        ..Pass::default()
    })
}
