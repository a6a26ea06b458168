//! Runs seeds, each in a process of its own: what the standard library and tokio draw from the operating system then
//! is the same for the same seed, and a run that hangs can be ended.

use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::directed::Schedule;
use crate::run::{Outcome, Subject};

/// A run that takes longer than this hangs.
const RUN_WITHIN: Duration = Duration::from_secs(900);
/// Prefix of the outcome in a child's output.
pub(crate) const MARK: &str = "OUTCOME ";

/// A child's parameters other than the seed.
#[derive(Default)]
pub(crate) struct Wanted {
    /// A bug to plant.
    pub(crate) bug: Option<String>,
    /// Overrides the seed's set of faults.
    pub(crate) faults: Option<String>,
    /// Which faults are to meet which steps.
    pub(crate) aims: Option<String>,
    /// A directed schedule instead of random faults.
    pub(crate) schedule: Option<Schedule>,
    pub(crate) subject: Subject,
}

impl Wanted {
    pub(crate) fn of(subject: Subject) -> Self {
        Self {
            subject,
            ..Self::default()
        }
    }

    fn environment(&self) -> impl Iterator<Item = (&'static str, String)> {
        let schedule = self.schedule.map(|schedule| format!("{schedule:?}"));
        let all = [
            ("STRAND_SIM_BUG", self.bug.clone()),
            ("STRAND_SIM_FAULTS", self.faults.clone()),
            ("STRAND_SIM_AIMS", self.aims.clone()),
            ("STRAND_SIM_SCHEDULE", schedule),
            ("STRAND_SIM_SUBJECT", Some(format!("{:?}", self.subject))),
        ];
        all.into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
    }
}

/// Runs the seeds, one per core at a time, and passes each outcome to `done`, which returns whether to continue.
pub(crate) fn run_all(
    seeds: impl IntoIterator<Item = u64>,
    wanted: &Wanted,
    mut done: impl FnMut(Outcome) -> bool,
) {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut seeds = seeds.into_iter();
    let mut running: Vec<Running> = Vec::new();
    loop {
        while running.len() < cores {
            let Some(seed) = seeds.next() else { break };
            running.push(Running::start(seed, wanted));
        }
        if running.is_empty() {
            return;
        }
        let Some(at) = running.iter_mut().position(Running::is_finished) else {
            std::thread::sleep(Duration::from_millis(3));
            continue;
        };
        if !done(running.swap_remove(at).outcome()) {
            return;
        }
    }
}

/// Runs one seed.
pub(crate) fn run_one(seed: u64, wanted: &Wanted) -> Outcome {
    let mut running = Running::start(seed, wanted);
    while !running.is_finished() {
        std::thread::sleep(Duration::from_millis(3));
    }
    running.outcome()
}

/// Runs one seed, and prints all that happens.
pub(crate) fn show(seed: u64, wanted: &Wanted) {
    let status = command(seed, wanted).status();
    assert!(status.expect("a child process").success());
}

/// A process of its own for one seed.
fn command(seed: u64, wanted: &Wanted) -> Command {
    let this = std::env::current_exe().expect("the test's own path");
    let mut command = Command::new(this);
    command
        .args([
            "--exact",
            "one_seed_in_this_process",
            "--ignored",
            "--nocapture",
        ])
        .env("STRAND_SIM_CHILD", seed.to_string())
        .envs(wanted.environment());
    command
}

struct Running {
    seed: u64,
    child: Child,
    began: Instant,
    reader: Option<std::thread::JoinHandle<String>>,
    hangs: bool,
}

impl Running {
    fn start(seed: u64, wanted: &Wanted) -> Self {
        let mut child = command(seed, wanted)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("a child process");
        let mut output = child.stdout.take().expect("its output");
        let reader = std::thread::spawn(move || {
            let mut text = String::new();
            let _ = output.read_to_string(&mut text);
            text
        });
        Self {
            seed,
            child,
            began: Instant::now(),
            reader: Some(reader),
            hangs: false,
        }
    }

    fn is_finished(&mut self) -> bool {
        if self.began.elapsed() > RUN_WITHIN {
            self.hangs = true;
            let _ = self.child.kill();
        }
        self.child.try_wait().expect("the child's state").is_some()
    }

    fn outcome(mut self) -> Outcome {
        let status = self.child.wait().expect("the child's state");
        let text = self
            .reader
            .take()
            .and_then(|reader| reader.join().ok())
            .unwrap_or_default();
        let line = text.lines().find_map(|line| line.split_once(MARK));
        let outcome = line.and_then(|(_, json)| serde_json::from_str(json).ok());
        outcome.unwrap_or_else(|| Outcome {
            seed: self.seed,
            violations: vec![match self.hangs {
                true => "the run hangs".to_owned(),
                false => format!("the run crashed: {status}"),
            }],
            ..Outcome::default()
        })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Both do nothing if the child has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
