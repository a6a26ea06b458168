//! `strand dev`: a cluster in one command that leaves no files.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, mpsc};
use std::thread;

use rustix::process::{Pid, Signal, kill_process};
use strandline_tests::harness::{Ran, Running, TIMEOUT, eventually, strand, strand_binary};

/// Serializes the tests: each cluster searches for free ports, and two could pick the same.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Three brokers of one command, all ready.
struct Dev {
    running: Running,
    /// By number: where clients reach a broker, and its process.
    brokers: Vec<(String, i32)>,
    data: String,
}

impl Dev {
    fn start() -> Self {
        let mut command = Command::new(strand_binary());
        command
            .args(["dev", "--brokers", "3", "--", "--log-level", "warn"])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit());
        let (running, pipes) = Running::spawn(&mut command);
        let lines = read(pipes.stdout.expect("stdout is piped"));
        let mut brokers = Vec::new();
        loop {
            let line = lines.recv_timeout(TIMEOUT);
            let line =
                line.unwrap_or_else(|_| panic!("it never says that it is ready: {brokers:?}"));
            if let Some((_, data)) = line.split_once("all ready; data in ") {
                assert_eq!(brokers.len(), 3, "{brokers:?}");
                let data = data.strip_suffix(" (removed at the end)").unwrap();
                let data = data.to_owned();
                return Self {
                    running,
                    brokers,
                    data,
                };
            }
            let broker = line.split_once(": grpc ").and_then(|(_, about)| {
                let (address, about) = about.split_once(',')?;
                let (_, pid) = about.split_once("process ")?;
                Some((address.to_owned(), pid.parse().ok()?))
            });
            brokers.extend(broker);
        }
    }

    fn strand(&self, arguments: &[&str], input: &[u8]) -> Ran {
        let addresses: Vec<_> = self.brokers.iter().map(|(address, _)| &**address).collect();
        let server = addresses.join(",");
        strand(&[arguments, &["--server", &server]].concat(), input)
    }
}

#[test]
fn a_throw_away_cluster_runs_and_leaves_nothing_behind() {
    let _alone = ONE_AT_A_TIME.lock();
    let mut dev = Dev::start();
    dev.strand(&["produce", "greetings"], b"a\n").ok();
    let described = dev.strand(&["cluster", "describe", "--json"], b"");
    let described = described.ok().json();
    assert_eq!(described["brokers"].as_array().unwrap().len(), 3);
    dev.running.signal(Signal::INT);
    let status = dev.running.wait(TIMEOUT).expect("it ends");
    assert_eq!(status.code(), Some(0));
    assert!(!Path::new(&dev.data).exists(), "{} is removed", dev.data);
    dev.strand(&["cluster", "describe"], b"").exits(5);
}

/// The failover in the README's section "Three brokers".
#[test]
fn the_cluster_survives_a_killed_leader_which_then_rejoins() {
    let _alone = ONE_AT_A_TIME.lock();
    let mut dev = Dev::start();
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
    dev.running.signal(Signal::INT);
    let status = dev.running.wait(TIMEOUT).expect("it ends");
    assert_eq!(status.code(), Some(0));
}

#[test]
fn kept_data_survives_a_restart() {
    let _alone = ONE_AT_A_TIME.lock();
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("cluster");
    let start = || {
        let mut command = Command::new(strand_binary());
        command
            .args(["dev", "--brokers", "1", "--data"])
            .arg(&data)
            .args(["--", "--log-level", "warn"])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit());
        let (dev, pipes) = Running::spawn(&mut command);
        let lines = read(pipes.stdout.expect("stdout is piped"));
        let line = lines
            .recv_timeout(TIMEOUT)
            .and_then(|_| lines.recv_timeout(TIMEOUT));
        let line = line.expect("it says where the broker is");
        let address = line
            .split_once(": grpc ")
            .unwrap()
            .1
            .split_once(',')
            .unwrap()
            .0
            .to_owned();
        (dev, address)
    };
    let stop = |mut dev: Running| {
        dev.signal(Signal::TERM);
        assert_eq!(dev.wait(TIMEOUT).expect("it ends").code(), Some(0));
    };
    let (dev, address) = start();
    strand(&["produce", "kept", "--server", &address], b"a\nb\n").ok();
    stop(dev);
    let (dev, address) = start();
    let consume = [
        "consume",
        "kept",
        "--from-beginning",
        "--until-end",
        "--server",
        &address,
    ];
    assert_eq!(strand(&consume, b"").ok().text(), "a\nb\n");
    stop(dev);
    assert!(data.join("broker-0").exists());
}

/// Forwards a pipe's lines as they arrive.
fn read(pipe: impl std::io::Read + Send + 'static) -> mpsc::Receiver<String> {
    let (told, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in BufReader::new(pipe).lines().map_while(Result::ok) {
            // The receiver is dropped when the test ends.
            let _ = told.send(line);
        }
    });
    lines
}
