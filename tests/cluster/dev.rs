//! `strand dev`: a cluster in one command that leaves no files.

use std::path::Path;
use std::process::Stdio;
use std::sync::Mutex;

use rustix::process::{Pid, Signal, kill_process};
use strandline_tests::harness::{
    Ran, Running, TIMEOUT, eventually, lines_of, strand, strand_under,
};

/// Serializes the tests: each cluster searches for free ports, and two could pick the same.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// The brokers of one command, all ready.
struct Dev {
    running: Running,
    /// By number: where clients reach a broker, and its process.
    brokers: Vec<(String, i32)>,
    data: String,
}

impl Dev {
    fn start(brokers: usize, flags: &[&str]) -> Self {
        let mut command = strand_under(&[], None);
        command.args(["dev", "--brokers", &brokers.to_string()]);
        command.args(flags).args(["--", "--log-level", "warn"]);
        let (running, pipes) = Running::spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()));
        let lines = lines_of(pipes.stdout.expect("stdout is piped"));
        let mut dev = Self {
            running,
            brokers: Vec::new(),
            data: String::new(),
        };
        loop {
            let line = lines.recv_timeout(TIMEOUT);
            let line = line.unwrap_or_else(|_| panic!("it is never ready: {:?}", dev.brokers));
            if let Some((_, data)) = line.split_once("all ready; data in ") {
                assert_eq!(dev.brokers.len(), brokers, "{:?}", dev.brokers);
                dev.data = data.to_owned();
                return dev;
            }
            let broker = line.split_once(": grpc ").and_then(|(_, about)| {
                let (address, about) = about.split_once(',')?;
                let (_, pid) = about.split_once("process ")?;
                Some((address.to_owned(), pid.parse().ok()?))
            });
            dev.brokers.extend(broker);
        }
    }

    fn strand(&self, arguments: &[&str], input: &[u8]) -> Ran {
        let addresses: Vec<_> = self.brokers.iter().map(|(address, _)| &**address).collect();
        let server = addresses.join(",");
        strand(&[arguments, &["--server", &server]].concat(), input)
    }

    #[track_caller]
    fn stop(&mut self, signal: Signal) {
        self.running.signal(signal);
        assert_eq!(self.running.wait(TIMEOUT).expect("it ends").code(), Some(0));
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        // SIGKILL would leave its brokers running.
        self.running.signal(Signal::TERM);
        self.running.wait(TIMEOUT);
    }
}

#[test]
fn a_throw_away_cluster_runs_and_leaves_nothing_behind() {
    let _alone = ONE_AT_A_TIME.lock();
    let mut dev = Dev::start(3, &[]);
    dev.strand(&["produce", "greetings"], b"a\n").ok();
    let described = dev.strand(&["cluster", "describe", "--json"], b"");
    let described = described.ok().json();
    assert_eq!(described["brokers"].as_array().unwrap().len(), 3);
    dev.stop(Signal::INT);
    let data = dev.data.strip_suffix(" (removed at the end)").unwrap();
    assert!(!Path::new(data).exists(), "{data} is removed");
    dev.strand(&["cluster", "describe"], b"").exits(5);
}

/// The failover in the section "Three brokers" of `docs/use/testing.md`.
#[test]
fn the_cluster_survives_a_killed_leader_which_then_rejoins() {
    let _alone = ONE_AT_A_TIME.lock();
    let mut dev = Dev::start(3, &[]);
    dev.strand(&["topic", "create", "ticks"], b"").ok();
    let produce = |dev: &Dev, tick: &[u8]| {
        let produce = ["produce", "ticks", "--timeout", "50s"];
        dev.strand(&produce, tick).ok();
    };
    let kill = |dev: &Dev, broker: usize, signal| {
        let pid = Pid::from_raw(dev.brokers[broker].1).expect("a process");
        kill_process(pid, signal).expect("it runs");
    };
    produce(&dev, b"1\n");
    let leader = eventually("a leader", || {
        let described = dev.strand(&["topic", "describe", "ticks", "--json"], b"");
        described.ok().json()["partitions"][0]["leader"].as_u64()
    });
    kill(&dev, leader as usize, Signal::KILL);
    produce(&dev, b"2\n");
    // Of three, the last one takes nothing until another one is back.
    kill(&dev, (leader as usize + 1) % 3, Signal::TERM);
    produce(&dev, b"3\n");
    let consume = ["consume", "ticks", "--from-beginning", "--until-end"];
    assert_eq!(dev.strand(&consume, b"").ok().text(), "1\n2\n3\n");
    dev.stop(Signal::INT);
}

#[test]
fn kept_data_survives_a_restart() {
    let _alone = ONE_AT_A_TIME.lock();
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("cluster");
    let start = || Dev::start(1, &["--data", data.to_str().unwrap()]);
    let mut dev = start();
    dev.strand(&["produce", "kept"], b"a\nb\n").ok();
    dev.stop(Signal::TERM);
    let mut dev = start();
    let consume = ["consume", "kept", "--from-beginning", "--until-end"];
    assert_eq!(dev.strand(&consume, b"").ok().text(), "a\nb\n");
    dev.stop(Signal::TERM);
    assert!(data.join("broker-0").exists());
}
