//! A broker as a process: started, killed, stopped, started again on the same data.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use tokio::net::TcpSocket;

use super::ports::hold;
use super::ran::{Ran, admin_socket, against, run, strand_under, words};
use super::running::{Running, TIMEOUT, lines_of};

/// How to start a broker.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// Flags of `strand broker` beyond the data directory. A listener that they omit takes a free loopback port.
    pub flags: Vec<String>,
    /// The data directory; `None`: a temporary one.
    pub data: Option<PathBuf>,
    /// What to run the broker under, such as `strace -D …`; it must keep the process id.
    pub under: Vec<String>,
    /// Another `strand` than the one that is tested.
    pub binary: Option<PathBuf>,
}

/// A broker that runs, or ran, and its data directory.
#[derive(Debug)]
pub struct Broker {
    plan: Plan,
    data: PathBuf,
    log: PathBuf,
    addresses: Addresses,
    running: Running,
    /// Its ports when it last stopped, at which clients may still look for it.
    held: Vec<TcpSocket>,
    _home: TempDir,
}

#[derive(Clone, Debug)]
struct Addresses {
    grpc: String,
    kafka: String,
    amqp: String,
    registry: String,
    http: String,
}

/// How a broker stopped.
#[derive(Debug)]
pub struct Ended {
    /// Its exit code; `None` where a signal ended it.
    pub code: Option<i32>,
    /// How long that took.
    pub took: Duration,
}

impl Broker {
    /// A broker with nothing but defaults, on free ports.
    #[track_caller]
    pub fn start() -> Self {
        Self::start_as(Plan::default())
    }

    /// A broker with these flags.
    #[track_caller]
    pub fn with(flags: &[&str]) -> Self {
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        Self::start_as(Plan {
            flags,
            ..Plan::default()
        })
    }

    /// A broker by plan; it is ready when this returns.
    #[track_caller]
    pub fn start_as(plan: Plan) -> Self {
        let home = tempfile::Builder::new()
            .prefix("strandline-test-")
            .tempdir()
            .expect("a temporary directory");
        let data = plan
            .data
            .clone()
            .unwrap_or_else(|| home.path().join("data"));
        let log = home.path().join("log");
        let (running, addresses) = spawn(&plan, &data, &log);
        Self {
            plan,
            data,
            log,
            addresses,
            running,
            held: Vec::new(),
            _home: home,
        }
    }

    /// Starts it again on the same data, on other ports.
    #[track_caller]
    pub fn restart(&mut self) {
        assert!(
            self.running.wait(Duration::ZERO).is_some(),
            "a broker is stopped before it is started again"
        );
        (self.running, self.addresses) = spawn(&self.plan, &self.data, &self.log);
    }

    /// Starts it on the same data and kills it `after` that, wherever its recovery is then.
    pub fn crash_while_starting(&mut self, after: Duration) {
        let (mut running, _) = Running::spawn(&mut command(&self.plan, &self.data, &self.log));
        running.wait(after);
        running.kill();
    }

    /// See [`Running::freeze`].
    #[track_caller]
    pub fn freeze(&mut self) {
        self.running.freeze();
    }

    /// `kill -9`.
    pub fn kill(&mut self) {
        self.running.kill();
        self.hold_ports();
    }

    fn hold_ports(&mut self) {
        let addresses = [
            self.grpc(),
            self.kafka(),
            self.amqp(),
            self.registry(),
            self.http(),
        ];
        self.held = addresses.into_iter().filter_map(hold).collect();
    }

    /// SIGTERM, and waits for the end.
    #[track_caller]
    pub fn terminate(&mut self) -> Ended {
        self.stop(Signal::TERM)
    }

    /// Sends a signal that should stop it, and waits for the end.
    #[track_caller]
    pub fn stop(&mut self, signal: Signal) -> Ended {
        let began = Instant::now();
        self.running.signal(signal);
        let status = self.running.wait(TIMEOUT);
        let Some(status) = status else {
            panic!(
                "the broker was still running {TIMEOUT:?} after {signal:?}; its log:\n{}",
                self.log()
            );
        };
        self.hold_ports();
        Ended {
            code: status.code(),
            took: began.elapsed(),
        }
    }

    /// Whether it runs.
    pub fn is_running(&mut self) -> bool {
        self.running.wait(Duration::ZERO).is_none()
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.running.pid()
    }

    /// Its gRPC address, `host:port`.
    pub fn grpc(&self) -> &str {
        &self.addresses.grpc
    }

    /// The address for Kafka's clients.
    pub fn kafka(&self) -> &str {
        &self.addresses.kafka
    }

    /// The address for AMQP clients, `host:port`.
    pub fn amqp(&self) -> &str {
        &self.addresses.amqp
    }

    /// The address of its schema registry, `host:port`.
    pub fn registry(&self) -> &str {
        &self.addresses.registry
    }

    /// Its HTTP address, `host:port`.
    pub fn http(&self) -> &str {
        &self.addresses.http
    }

    /// Its data directory.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// What it has logged so far.
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Runs `strand` against it.
    #[track_caller]
    pub fn strand(&self, arguments: &[&str]) -> Ran {
        self.strand_in(arguments, b"")
    }

    /// Runs `strand` against it, with this input.
    #[track_caller]
    pub fn strand_in(&self, arguments: &[&str], stdin: &[u8]) -> Ran {
        run(self.command(arguments), stdin, TIMEOUT)
    }

    /// Like [`Self::strand`], with the [`words`] of `line`.
    #[track_caller]
    pub fn typed(&self, line: &str) -> Ran {
        self.strand(&words(line))
    }

    /// The same, with this input.
    #[track_caller]
    pub fn piped(&self, line: &str, stdin: &[u8]) -> Ran {
        self.strand_in(&words(line), stdin)
    }

    /// What `line` prints with `--json`. It must succeed.
    #[track_caller]
    pub fn json(&self, line: &str) -> Value {
        self.typed(&format!("{line} --json")).ok().json()
    }

    /// All values of a topic, one a line.
    #[track_caller]
    pub fn read(&self, topic: &str) -> String {
        let consume = ["consume", topic, "--from-beginning", "--until-end"];
        self.strand(&consume).ok().text()
    }

    /// The same as JSON records.
    #[track_caller]
    pub fn read_json(&self, topic: &str) -> Vec<Value> {
        let consume = format!("consume {topic} --from-beginning --until-end --json");
        self.typed(&consume).ok().json_lines()
    }

    /// `strand` against it, yet to be run.
    pub fn command(&self, arguments: &[&str]) -> Command {
        against(self.grpc(), arguments)
    }

    /// The path of its admin socket.
    pub fn admin_socket(&self) -> String {
        admin_socket(&self.data)
    }

    /// Runs `strand` over its admin socket.
    #[track_caller]
    pub fn admin(&self, arguments: &[&str]) -> Ran {
        self.admin_in(arguments, b"")
    }

    /// Runs `strand` over its admin socket, with this input.
    #[track_caller]
    pub fn admin_in(&self, arguments: &[&str], stdin: &[u8]) -> Ran {
        run(against(&self.admin_socket(), arguments), stdin, TIMEOUT)
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!(
                "--- the log of the broker on {} ---\n{}",
                self.data.display(),
                self.log()
            );
        }
    }
}

fn command(plan: &Plan, data: &Path, log: &Path) -> Command {
    let mut command = strand_under(&plan.under, plan.binary.as_deref());
    let opened = File::options()
        .create(true)
        .append(true)
        .open(log)
        .expect("the log file opens");
    command.arg("broker");
    // Earlier releases would refuse the flag.
    command.env("STRAND_REGISTRY", "127.0.0.1:0");
    for listener in ["--grpc", "--kafka", "--amqp", "--http"] {
        if !plan.flags.iter().any(|flag| flag == listener) {
            command.args([listener, "127.0.0.1:0"]);
        }
    }
    command
        .arg("--data")
        .arg(data)
        .args(&plan.flags)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(opened);
    command
}

#[track_caller]
fn spawn(plan: &Plan, data: &Path, log: &Path) -> (Running, Addresses) {
    let (mut running, pipes) = Running::spawn(&mut command(plan, data, log));
    let line = lines_of(pipes.stdout.expect("stdout is piped")).recv_timeout(TIMEOUT);
    match line.as_deref().ok().and_then(parse_ready_line) {
        Some(addresses) => (running, addresses),
        None => {
            running.kill();
            let log = fs::read_to_string(log).unwrap_or_default();
            panic!("the broker did not get ready: {line:?}; its log:\n{log}");
        }
    }
}

/// `strand broker 0 ready: grpc 127.0.0.1:7700, kafka 127.0.0.1:9092, http 127.0.0.1:7702, amqp 127.0.0.1:5672, data …`
fn parse_ready_line(line: &str) -> Option<Addresses> {
    let (_, listeners) = line
        .strip_prefix("strand broker ")?
        .split_once(" ready: ")?;
    let of = |name: &str| {
        let mut parts = listeners.split(", ");
        parts
            .find_map(|part| part.strip_prefix(name))
            .map(str::to_owned)
    };
    Some(Addresses {
        grpc: of("grpc ")?,
        kafka: of("kafka ")?,
        amqp: of("amqp ")?,
        registry: of("registry ").unwrap_or_default(),
        http: of("http ")?,
    })
}
