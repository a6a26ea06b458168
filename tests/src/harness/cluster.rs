//! Several brokers that form a cluster, each a process with a data directory and ports of its own.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use super::broker::Ended;
use super::http::{HttpAnswer, get};
use super::ports::free_port;
use super::ran::{Ran, admin_socket, against, run, strand_under, words};
use super::running::{Running, TIMEOUT};
use super::runs_shipped_binary;
use super::wait::eventually;

/// A heartbeat counts only if it is answered within its interval. Unoptimised brokers on a busy machine miss the default one,
/// and elect leaders without end. The shipped binary runs with its defaults.
pub(super) const PATIENT_TIMERS: [(&str, &str); 2] = [
    ("STRAND_HEARTBEAT_INTERVAL", "250ms"),
    ("STRAND_ELECTION_TIMEOUT", "1500ms"),
];

/// Brokers 0 to N-1, and those that come later. They run only where a test has started them.
#[derive(Debug)]
pub struct Cluster {
    initial: u32,
    flags: Vec<String>,
    variables: Vec<(&'static str, &'static str)>,
    members: Vec<Member>,
    /// The profile that commands log in with.
    profile: Option<String>,
    home: TempDir,
}

/// Where a broker runs, if not on loopback and in a temporary directory.
#[derive(Clone, Debug, Default)]
pub struct Location {
    /// Its data directory.
    pub data: Option<PathBuf>,
    /// Its host's address.
    pub host: Option<String>,
    /// The advertised host name, if it differs from the address.
    pub name: Option<String>,
    /// What to run it under, such as `ip netns exec …`; it must keep the process id.
    pub under: Vec<String>,
}

/// A broker's state across restarts.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) data: PathBuf,
    log: PathBuf,
    pub(super) flags: Vec<String>,
    pub(super) host: String,
    name: Option<String>,
    pub(super) under: Vec<String>,
    /// Another `strand` than the one that is tested.
    binary: Option<PathBuf>,
    pub(super) ports: Ports,
    /// Overrides the default peer list, the initial brokers' current addresses.
    pub(super) peers: Option<String>,
    running: Option<Running>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    grpc: u16,
    peer: u16,
    http: u16,
    kafka: u16,
    amqp: u16,
}

impl Ports {
    pub(super) fn free() -> Self {
        Self {
            grpc: free_port(),
            peer: free_port(),
            http: free_port(),
            kafka: free_port(),
            amqp: free_port(),
        }
    }
}

impl Cluster {
    /// Starts `brokers` brokers and waits until they are ready.
    #[track_caller]
    pub fn start(brokers: u32) -> Self {
        Self::start_with(brokers, &[])
    }

    /// The same, each with these flags.
    #[track_caller]
    pub fn start_with(brokers: u32, flags: &[&str]) -> Self {
        let mut cluster = Self::plan(brokers, flags);
        cluster.start_all();
        cluster
    }

    /// Configures `brokers` brokers without starting them.
    pub fn plan(brokers: u32, flags: &[&str]) -> Self {
        let home = tempfile::Builder::new()
            .prefix("strandline-cluster-")
            .tempdir()
            .expect("a temporary directory");
        let mut cluster = Self {
            initial: brokers,
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            variables: Vec::new(),
            members: Vec::new(),
            profile: None,
            home,
        };
        for _ in 0..brokers {
            cluster.add(&[]);
        }
        cluster
    }

    /// Starts one broker per location with these flags and waits until all are ready.
    #[track_caller]
    pub fn start_at(locations: Vec<Location>, flags: &[&str]) -> Self {
        let brokers = u32::try_from(locations.len()).expect("few brokers");
        let mut cluster = Self::plan(brokers, flags);
        for (member, location) in cluster.members.iter_mut().zip(locations) {
            member.stand_at(location);
        }
        cluster.start_all();
        cluster
    }

    /// Configures one broker per location without starting any. They discover each other through one name that resolves
    /// to all hosts, so they use the same peer port.
    #[track_caller]
    pub fn plan_by_name(locations: Vec<Location>, name: &str) -> Self {
        let brokers = u32::try_from(locations.len()).expect("few brokers");
        let mut cluster = Self::plan(brokers, &[]);
        let port = free_port();
        cluster.flags = vec![format!("--cluster-peers={name}:{port}")];
        for (member, location) in cluster.members.iter_mut().zip(locations) {
            member.host = location.host.unwrap_or_else(|| member.host.clone());
            member.under = location.under;
            member.ports.peer = port;
        }
        cluster
    }

    /// Adds a stopped broker with its own flags and returns its id.
    pub fn add(&mut self, flags: &[&str]) -> u32 {
        let id = u32::try_from(self.members.len()).expect("few brokers");
        self.members.push(Member {
            data: self.home.path().join(format!("broker-{id}")),
            log: self.home.path().join(format!("broker-{id}.log")),
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            host: "127.0.0.1".to_owned(),
            name: None,
            under: Vec::new(),
            binary: None,
            ports: Ports::free(),
            peers: None,
            running: None,
        });
        id
    }

    /// Adds a stopped broker at this location and returns its id.
    pub fn add_at(&mut self, location: Location) -> u32 {
        let id = self.add(&[]);
        self.member_mut(id).stand_at(location);
        id
    }

    /// From its next start on, a broker runs this `strand`; `None`: the one that is tested.
    pub fn run_as(&mut self, id: u32, binary: Option<&Path>) {
        self.member_mut(id).binary = binary.map(Path::to_path_buf);
    }

    /// From their next start on, all brokers have this many initial brokers in their settings.
    pub fn set_initial_brokers(&mut self, brokers: u32) {
        self.initial = brokers;
    }

    /// From their next start on, all brokers have this environment variable.
    pub fn set_variable(&mut self, name: &'static str, value: &'static str) {
        self.variables.push((name, value));
    }

    /// Starts one broker for each rack, with these flags, and waits until all are ready.
    #[track_caller]
    pub fn start_in_racks(racks: &[&str], flags: &[&str]) -> Self {
        let mut cluster = Self::plan(racks.len() as u32, flags);
        for (id, rack) in (0..).zip(racks) {
            cluster.member_mut(id).flags.push(format!("--rack={rack}"));
        }
        cluster.start_all();
        cluster
    }

    /// Starts every broker, and waits until all are ready.
    #[track_caller]
    pub fn start_all(&mut self) {
        for id in self.ids() {
            self.launch(id);
        }
        self.await_all_ready();
    }

    /// Starts a broker's process; it may have to wait for others before it is ready.
    #[track_caller]
    pub fn launch(&mut self, id: u32) {
        let mut command = self.broker_command(id);
        let member = self.member_mut(id);
        assert!(!member.runs(), "broker {id} runs already");
        let (running, _) = Running::spawn(&mut command);
        member.running = Some(running);
    }

    /// Starts a broker again, and waits until it is ready.
    #[track_caller]
    pub fn restart(&mut self, id: u32) {
        self.launch(id);
        self.await_ready(id);
    }

    /// See [`Running::freeze`].
    #[track_caller]
    pub fn freeze(&mut self, id: u32) {
        self.running(id).freeze();
    }

    /// `kill -9`.
    #[track_caller]
    pub fn kill(&mut self, id: u32) {
        self.running(id).kill();
    }

    /// SIGTERM, and waits for the end.
    #[track_caller]
    pub fn terminate(&mut self, id: u32) -> Ended {
        let began = Instant::now();
        self.running(id).signal(Signal::TERM);
        self.await_end(id, began)
    }

    /// Waits until a broker's process has ended by itself.
    #[track_caller]
    pub fn ends(&mut self, id: u32) -> Ended {
        self.await_end(id, Instant::now())
    }

    #[track_caller]
    fn await_end(&mut self, id: u32, began: Instant) -> Ended {
        let status = self.running(id).wait(TIMEOUT);
        let Some(status) = status else {
            panic!("broker {id} was still running after {TIMEOUT:?}");
        };
        Ended {
            code: status.code(),
            took: began.elapsed(),
        }
    }

    /// Sends a broker's process a signal, such as SIGSTOP and SIGCONT.
    #[track_caller]
    pub fn signal(&mut self, id: u32, signal: Signal) {
        self.running(id).signal(signal);
    }

    /// Whether a broker's process runs.
    pub fn runs(&mut self, id: u32) -> bool {
        self.member_mut(id).runs()
    }

    /// A broker's process id.
    #[track_caller]
    pub fn pid(&mut self, id: u32) -> u32 {
        self.running(id).pid()
    }

    /// Waits until a broker is ready.
    #[track_caller]
    pub fn await_ready(&mut self, id: u32) {
        let began = Instant::now();
        loop {
            let answer = self.readiness(id);
            if answer.as_ref().is_some_and(|answer| answer.status == 200) {
                return;
            }
            assert!(self.runs(id), "broker {id} has ended before it was ready");
            assert!(
                began.elapsed() < TIMEOUT,
                "broker {id} was not ready within {TIMEOUT:?}\n{}",
                self.testimony()
            );
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Waits until every broker that runs is ready.
    #[track_caller]
    pub fn await_all_ready(&mut self) {
        for id in self.ids() {
            if self.runs(id) {
                self.await_ready(id);
            }
        }
    }

    /// The broker's `/readyz` response.
    pub fn readiness(&self, id: u32) -> Option<HttpAnswer> {
        get(&self.http(id), "/readyz")
    }

    /// The partition's leader, if a reachable broker knows it.
    pub fn leader(&self, topic: &str, partition: usize) -> Option<u32> {
        let described = self.strand(&["topic", "describe", topic, "--json"]);
        if described.code != 0 {
            return None;
        }
        let leader = described.json()["partitions"][partition]["leader"].as_u64()?;
        u32::try_from(leader).ok()
    }

    /// Waits until the partition has a leader and returns it.
    #[track_caller]
    pub fn await_leader(&self, topic: &str, partition: usize) -> u32 {
        eventually(&format!("a leader of {topic}-{partition}"), || {
            self.leader(topic, partition)
        })
    }

    /// `strand topic create`.
    #[track_caller]
    pub fn create_topic(
        &self,
        topic: &str,
        partitions: u32,
        replication_factor: u32,
        config: &[&str],
    ) -> Ran {
        let (partitions, factor) = (partitions.to_string(), replication_factor.to_string());
        let mut create = vec!["topic", "create", topic, "--partitions", &partitions];
        create.extend(["--replication-factor", &factor]);
        for setting in config {
            create.extend(["--config", setting]);
        }
        self.strand(&create)
    }

    /// `strand cluster describe --json`.
    #[track_caller]
    pub fn describe(&self) -> Value {
        self.json("cluster describe")
    }

    /// Runs `strand` against whichever broker answers.
    #[track_caller]
    pub fn strand(&self, arguments: &[&str]) -> Ran {
        self.strand_in(arguments, b"")
    }

    /// The same, with this input.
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

    /// Like [`Self::strand_at`], with the [`words`] of `line`.
    #[track_caller]
    pub fn typed_at(&self, id: u32, line: &str) -> Ran {
        self.strand_at(id, &words(line))
    }

    /// Runs `strand` against one broker.
    #[track_caller]
    pub fn strand_at(&self, id: u32, arguments: &[&str]) -> Ran {
        run(self.command_at(&self.grpc(id), arguments), b"", TIMEOUT)
    }

    /// Runs `strand` over one broker's admin socket.
    #[track_caller]
    pub fn admin_at(&self, id: u32, arguments: &[&str]) -> Ran {
        run(against(&self.admin_socket(id), arguments), b"", TIMEOUT)
    }

    /// The path of a broker's admin socket.
    pub fn admin_socket(&self, id: u32) -> String {
        admin_socket(self.data(id))
    }

    /// From now on, commands over the network log in with this profile.
    pub fn use_profile(&mut self, path: String) {
        self.profile = Some(path);
    }

    /// `strand` against whichever broker answers, yet to be run.
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.command_at(&self.servers(), arguments)
    }

    /// The same against these addresses.
    pub fn command_at(&self, server: &str, arguments: &[&str]) -> Command {
        let mut command = against(server, arguments);
        if let Some(profile) = &self.profile {
            command.args(["--profile", profile]);
        }
        command
    }

    /// The gRPC addresses of all brokers, with commas between them.
    pub fn servers(&self) -> String {
        let addresses: Vec<_> = self.ids().into_iter().map(|id| self.grpc(id)).collect();
        addresses.join(",")
    }

    /// The numbers of all brokers.
    pub fn ids(&self) -> Vec<u32> {
        (0..).take(self.members.len()).collect()
    }

    /// A broker's gRPC address.
    pub fn grpc(&self, id: u32) -> String {
        self.member(id).address(|ports| ports.grpc)
    }

    /// A broker's HTTP address.
    pub fn http(&self, id: u32) -> String {
        self.member(id).address(|ports| ports.http)
    }

    /// A broker's address for Kafka's clients.
    pub fn kafka(&self, id: u32) -> String {
        self.member(id).address(|ports| ports.kafka)
    }

    /// A broker's address for AMQP clients.
    pub fn amqp(&self, id: u32) -> String {
        self.member(id).address(|ports| ports.amqp)
    }

    /// The address where other brokers reach it.
    pub fn peer(&self, id: u32) -> String {
        self.member(id).address(|ports| ports.peer)
    }

    /// A broker's data directory.
    pub fn data(&self, id: u32) -> &Path {
        &self.member(id).data
    }

    /// The broker's log output, across restarts.
    pub fn log(&self, id: u32) -> String {
        fs::read_to_string(&self.member(id).log).unwrap_or_default()
    }

    /// The peer addresses of the initial brokers.
    pub fn peers(&self) -> String {
        let initial = self.ids().into_iter().take(self.initial as usize);
        let addresses: Vec<_> = initial.map(|id| self.peer(id)).collect();
        addresses.join(",")
    }

    fn broker_command(&self, id: u32) -> Command {
        let member = self.member(id);
        let mut command = strand_under(&member.under, member.binary.as_deref());
        if !runs_shipped_binary() {
            command.envs(PATIENT_TIMERS);
        }
        // Earlier releases ignore these variables, and would refuse the flags.
        command.envs(self.variables.iter().copied());
        command.env("STRAND_AMQP", self.amqp(id));
        command.env("STRAND_REGISTRY", "off");
        if !member.host.starts_with("127.") {
            command.env("STRAND_INSECURE", "true");
        }
        let log = File::options()
            .create(true)
            .append(true)
            .open(&member.log)
            .expect("the log file opens");
        command
            .args(["broker", "--id", &id.to_string()])
            .args(["--grpc", &self.grpc(id), "--http", &self.http(id)])
            .args(["--kafka", &self.kafka(id)])
            .args(["--peer", &self.peer(id)])
            .arg("--data")
            .arg(&member.data)
            .args(&self.flags)
            .args(&member.flags);
        if member.peers.is_none() {
            command.args(["--initial-brokers", &self.initial.to_string()]);
        }
        if let Some(name) = &member.name {
            let advertised = format!("{name}:{}", member.ports.grpc);
            command.args(["--advertise-grpc", &advertised]);
        }
        let names_peers = |flag: &String| flag.starts_with("--cluster-peers");
        if !member.flags.iter().chain(&self.flags).any(names_peers) {
            let peers = member.peers.clone().unwrap_or_else(|| self.peers());
            command.args(["--cluster-peers", &peers]);
        }
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        command
    }

    fn member(&self, id: u32) -> &Member {
        self.members.get(id as usize).expect("such a broker")
    }

    pub(super) fn member_mut(&mut self, id: u32) -> &mut Member {
        self.members.get_mut(id as usize).expect("such a broker")
    }

    #[track_caller]
    fn running(&mut self, id: u32) -> &mut Running {
        let running = self.member_mut(id).running.as_mut();
        running.unwrap_or_else(|| panic!("broker {id} was never started"))
    }
}

impl Member {
    fn stand_at(&mut self, location: Location) {
        self.data = location.data.unwrap_or_else(|| self.data.clone());
        self.host = location.host.unwrap_or_else(|| self.host.clone());
        self.name = location.name;
        self.under = location.under;
    }

    fn address(&self, port: impl FnOnce(Ports) -> u16) -> String {
        format!("{}:{}", self.host, port(self.ports))
    }

    pub(super) fn runs(&mut self) -> bool {
        let running = self.running.as_mut();
        running.is_some_and(|running| running.wait(Duration::ZERO).is_none())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if thread::panicking() {
            for id in self.ids() {
                eprintln!("--- the log of broker {id} ---\n{}", self.log(id));
            }
        }
    }
}
