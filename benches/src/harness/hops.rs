//! Uses `perf` to attribute a server's CPU time to hops: the stages of the request path.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::process::{self, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result, ensure};

use super::{Pass, Scratch};

/// Each hop's name and symbol patterns. A sample belongs to the first hop that matches its kernel stack or, in user
/// space, its leaf function.
pub(crate) const HOPS: [(&str, &[&str]); 19] = [
    ("kernel: write the file", &["sys_pwrite", "do_pwritev"]),
    ("kernel: sync the file", &["sys_fdatasync", "sys_fsync"]),
    (
        "kernel: read, map",
        &["sys_pread", "madvise", "sys_mmap", "sys_munmap"],
    ),
    ("kernel: receive", &["tcp_recvmsg"]),
    ("kernel: send", &["tcp_sendmsg", "sys_sendfile"]),
    ("kernel: page faults", &["page_fault"]),
    ("kernel: sleep, wake", &["[kernel"]),
    ("CRC-32C", &["crc_fast"]),
    ("Kafka connection", &["kafka_"]),
    ("AMQP connection", &["amqp_"]),
    ("queues", &["queue_service::", "queues::", "topology::"]),
    (
        "gRPC",
        &["h2::", "hyper", "tonic", "prost", "grpc", "rpc::"],
    ),
    ("peer connections", &["peers::", "replication::peer"]),
    ("produce session, fetch", &["broker::"]),
    ("openraft", &["openraft"]),
    (
        "log store and segment log",
        &["replication::", "segment_log"],
    ),
    ("tokio", &["tokio", "mio::"]),
    ("allocator, copies, clock", &["libc", "vdso"]),
    ("the rest", &[""]),
];

static PROFILES_EVERY_PASS: AtomicBool = AtomicBool::new(false);

/// Enables [`profile_if_asked`].
pub(crate) fn profile_every_pass() {
    PROFILES_EVERY_PASS.store(true, Ordering::Relaxed);
}

/// Runs a pass, and prints its CPU time by hop if `--profile` is set.
pub(crate) fn profile_if_asked(
    processes: &[u32],
    run: impl FnOnce() -> Result<Pass>,
) -> Result<Pass> {
    if !PROFILES_EVERY_PASS.load(Ordering::Relaxed) {
        return run();
    }
    let (pass, shares) = profile(processes, run)?;
    let (total, unit) = match pass.batches {
        0 => (pass.server_cpu_seconds * 1e3, "ms"),
        _ => (pass.cpu_microseconds_per_batch(), "us a batch"),
    };
    let hops = HOPS.iter().zip(shares).filter(|(_, share)| *share >= 0.02);
    let hops = hops.map(|((hop, _), share)| format!("{hop} {:.0} %", share * 100.0));
    eprintln!(
        "    CPU {total:.1} {unit}: {}",
        hops.collect::<Vec<_>>().join("; ")
    );
    Ok(pass)
}

/// Samples processes during a pass. Returns each hop's share of their CPU time, in the order of [`HOPS`].
pub(crate) fn profile(
    processes: &[u32],
    run: impl FnOnce() -> Result<Pass>,
) -> Result<(Pass, Vec<f64>)> {
    let scratch = Scratch::new()?;
    let perf = |arguments: &str| {
        let mut perf = Command::new("perf");
        perf.current_dir(scratch.path()).args(arguments.split(' '));
        perf
    };
    let processes: Vec<_> = processes.iter().map(u32::to_string).collect();
    let record = "record -N -e cpu-clock -F 2999 -g --kernel-callchains -o perf.data";
    let complaints = scratch.path().join("perf.log");
    // perf records for as long as `cat` runs, whose input `wait` closes.
    let mut recording = perf(&format!("{record} -p {} -- cat", processes.join(",")))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(File::create(&complaints)?)
        .spawn()
        .context("running perf; install linux-perf")?;
    let started = await_echo(&mut recording).with_context(|| {
        let said = fs::read_to_string(&complaints).unwrap_or_default();
        format!("perf has ended; it may need root. It said: {}", said.trim())
    });
    let pass = started.and_then(|()| run());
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
    let share = |hop| hops.iter().filter(|one| **one == hop).count() as f64 / hops.len() as f64;
    Ok((pass, (0..HOPS.len()).map(share).collect()))
}

/// Waits until `cat` runs. perf starts it once it takes samples, so it cannot miss a short pass.
fn await_echo(recording: &mut process::Child) -> io::Result<()> {
    let pipes = recording.stdin.as_mut().zip(recording.stdout.as_mut());
    let (input, output) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    input.write_all(b"\n")?;
    output.read_exact(&mut [0])
}

fn hop_of(sample: &str) -> Option<usize> {
    let mut hops = HOPS.iter();
    hops.position(|(_, words)| words.iter().any(|word| sample.contains(word)))
}
