//! The worker process: limits itself, then runs jobs until its broker closes the connection.

mod memory;

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::process::{ExitCode, exit};
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;
use std::time::Duration;

use formats::SchemaSource;
use formats::framing::{RecordPart, SchemaTag};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};
use serde::de::DeserializeOwned;

use self::memory::limit_heap;
use crate::context::{JobContext, WorkerCaches};
use crate::protocol::{SchemaQuestion, WorkerMessage, receive, send};
use crate::{DerivedLookup, DerivedSchema, KnownSchema, SchemaDirectory, jobs};

/// The first argument that makes the program a worker. [`serve`] takes the others.
pub const WORKER_COMMAND: &str = "worker";
pub(crate) const EXIT_RECORD_TIME: i32 = 70;
pub(crate) const EXIT_PREPARATION_TIME: i32 = 71;
pub(crate) const EXIT_PANIC: i32 = 72;
const STACK_BYTES: u64 = 8 << 20;
const WATCH_INTERVAL: Duration = Duration::from_millis(10);

/// A serial number of the present piece of work, and in the lower 16 bits how many record times it may take.
static WORK: AtomicU64 = AtomicU64::new(IDLE);
static IS_COMPILING: AtomicBool = AtomicBool::new(false);
const IDLE: u64 = 0;
const PREPARING: u64 = 0xffff;

/// The CPU time for compiling a program or a schema, or for decompressing a batch.
pub(crate) fn preparation_time(record_time: Duration) -> Duration {
    record_time.max(Duration::from_secs(2))
}

/// Serves the broker that has started this process.
pub fn serve(arguments: &[String]) -> ExitCode {
    let numbers: Vec<u64> = arguments.iter().map_while(|it| it.parse().ok()).collect();
    let served = match numbers[..] {
        [memory, millis, nice] => limit_heap(memory)
            .and_then(|()| limit(nice as i32))
            .and_then(|()| run(Duration::from_millis(millis))),
        _ => Err(io::Error::other("only a broker starts workers")),
    };
    match served {
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
            eprintln!("strand worker: {error}");
            ExitCode::FAILURE
        }
        _ => ExitCode::SUCCESS,
    }
}

fn limit(nice: i32) -> io::Result<()> {
    for (resource, wanted) in [(Resource::Core, 0), (Resource::Stack, STACK_BYTES)] {
        let limit = Some(
            getrlimit(resource)
                .maximum
                .map_or(wanted, |most| most.min(wanted)),
        );
        setrlimit(
            resource,
            Rlimit {
                current: limit,
                maximum: limit,
            },
        )?;
    }
    // A sandbox may forbid the rest, and the worker is bounded without it.
    let _ = rustix::process::nice(nice);
    #[cfg(target_os = "linux")]
    {
        let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
        let _ = rustix::thread::set_name(c"strand-worker");
        // A dump to a pipe ignores the limit, and would hold records.
        let _ =
            rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable);
    }
    std::panic::set_hook(Box::new(|_| exit(EXIT_PANIC)));
    Ok(())
}

fn run(record_time: Duration) -> io::Result<()> {
    let broker = BrokerLink(io::stdin().as_fd().try_clone_to_owned()?.into());
    let watchdog = thread::Builder::new()
        .stack_size(64 << 10)
        .spawn(move || watch(record_time))?;
    let mut caches = WorkerCaches::default();
    loop {
        let (job, history) = receive(&broker.0)?;
        begin_work(PREPARING);
        watchdog.thread().unpark();
        let output = jobs::run(
            &job,
            &mut JobContext::new(&mut caches, &broker, Some(&broker), history),
        );
        begin_work(IDLE);
        drop(job);
        send(&broker.0, &WorkerMessage::Done(output))?;
    }
}

fn begin_work(allowance: u64) {
    WORK.store(((WORK.load(Relaxed) | PREPARING) + 1) | allowance, Release);
}

/// Does not count against the present record, up to the time of one preparation in all.
pub(crate) fn compiling<T>(compile: impl FnOnce() -> T) -> T {
    IS_COMPILING.store(true, Relaxed);
    let compiled = compile();
    IS_COMPILING.store(false, Relaxed);
    compiled
}

/// Counts CPU time, so that a busy machine fails no record.
fn watch(record_time: Duration) {
    let used = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    let (mut watched, mut since) = (IDLE, Duration::ZERO);
    let (mut last, mut credit) = (Duration::ZERO, Duration::ZERO);
    loop {
        let (now, work) = (used(), WORK.load(Acquire));
        if IS_COMPILING.load(Relaxed) {
            credit = preparation_time(record_time).min(credit + (now - last));
        }
        last = now;
        match work & PREPARING {
            IDLE => thread::park(),
            _ if work != watched => (watched, since, credit) = (work, used(), Duration::ZERO),
            PREPARING if now - since > preparation_time(record_time) => exit(EXIT_PREPARATION_TIME),
            times if now - since > record_time * times as u32 + credit => exit(EXIT_RECORD_TIME),
            _ => {}
        }
        thread::sleep(WATCH_INTERVAL);
    }
}

/// The worker's end of the connection.
pub(crate) struct BrokerLink(UnixStream);

impl BrokerLink {
    fn ask<T: DeserializeOwned>(&self, question: SchemaQuestion) -> T {
        // Without its broker a worker has nothing to finish.
        send(&self.0, &WorkerMessage::Question(question))
            .and_then(|()| receive(&self.0))
            .unwrap_or_else(|_| exit(1))
    }

    /// Starts the clock for a record of this size, or for other work.
    pub(crate) fn time(&self, record_bytes: Option<usize>) {
        begin_work(record_bytes.map_or(PREPARING, |bytes| 1 + (bytes as u64 >> 20)));
    }

    pub(crate) fn trace(&self, step: Option<u64>) {
        send(&self.0, &WorkerMessage::Begins(step)).unwrap_or_else(|_| exit(1));
    }
}

impl SchemaDirectory for BrokerLink {
    fn find(&self, tag: SchemaTag) -> Result<Option<KnownSchema>, String> {
        self.ask(SchemaQuestion::Find(tag))
    }

    fn source(&self, schema: KnownSchema) -> Result<SchemaSource, String> {
        self.ask(SchemaQuestion::Source(schema))
    }

    fn is_registered(&self, destination: usize, part: RecordPart, id: u32) -> Result<bool, String> {
        self.ask(SchemaQuestion::IsRegistered(destination, part, id))
    }

    fn find_derived(
        &self,
        destination: usize,
        schema: &DerivedSchema,
    ) -> Result<DerivedLookup, String> {
        self.ask(SchemaQuestion::FindDerived(destination, schema.clone()))
    }
}
