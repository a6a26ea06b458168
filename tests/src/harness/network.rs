//! A per-test network: one namespace per host and a router that can silently drop either direction between two hosts.
//!
//! Only the router's namespace reaches the hosts, so [`Network::inside`] reruns the test there in a child process.

use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use super::machine::{require_root_and, succeeds};
use super::ran::run;
use super::running::TIMEOUT;

/// Set for the process that runs in the router's namespace.
const INSIDE: &str = "STRAND_TEST_NETWORK";

/// Hosts 0 to N-1 and their router. Its namespaces go when it is dropped.
#[derive(Debug)]
pub struct Network {
    name: String,
    hosts: u32,
}

impl Network {
    /// Runs `test` (its full name) once more within the router's namespace of a new network, and fails where it does;
    /// `None` then. Within that namespace: the network.
    ///
    /// # Errors
    /// What the machine lacks for it.
    #[track_caller]
    pub fn inside(test: &str, hosts: u32) -> Result<Option<Self>, String> {
        if let Ok(name) = std::env::var(INSIDE) {
            // The outer process removes the namespaces.
            return Ok(Some(Self { name, hosts: 0 }));
        }
        let suite = std::env::current_exe().expect("a test knows its own path");
        // A filter that matches no test succeeds.
        let mut list = Command::new(&suite);
        list.args([test, "--exact", "--list"]);
        let listed = run(list, b"", TIMEOUT).ok().text();
        assert!(listed.contains(test), "there is no test {test}");
        let network = Self::make(hosts)?;
        let status = Command::new("nsenter")
            .arg(within(&network.router()))
            .arg(suite)
            .args([test, "--exact", "--include-ignored", "--nocapture"])
            .args(["--test-threads", "1"])
            .env(INSIDE, &network.name)
            .stdin(Stdio::null())
            .status()
            .map_err(|error| error.to_string())?;
        assert!(
            status.success(),
            "{test}, in a network of its own: {status}"
        );
        Ok(None)
    }

    fn make(hosts: u32) -> Result<Self, String> {
        require_root_and(&["ip", "nsenter"], "making a network")?;
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let name = format!("strand{}-{number}", std::process::id());
        let network = Self { name, hosts };
        let router = network.router();
        ip(&format!("netns add {router}"))?;
        ip(&format!("-n {router} link set lo up"))?;
        for host in 0..hosts {
            network.add_host(host)?;
        }
        let forward = "echo 1 > /proc/sys/net/ipv4/ip_forward";
        succeeds(Command::new("ip").args(["netns", "exec", &router, "sh", "-c", forward]))?;
        Ok(network)
    }

    fn add_host(&self, host: u32) -> Result<(), String> {
        let (router, name) = (self.router(), self.host(host));
        let (near, far) = (self.gateway(host), self.address(host));
        let lines = [
            format!("netns add {name}"),
            format!("link add to{host} netns {router} type veth peer name eth0 netns {name}"),
            format!("-n {router} addr add {near}/24 dev to{host}"),
            format!("-n {router} link set to{host} up"),
            format!("-n {name} addr add {far}/24 dev eth0"),
            format!("-n {name} link set eth0 up"),
            format!("-n {name} link set lo up"),
            format!("-n {name} route add default via {near}"),
        ];
        lines.iter().try_for_each(|line| ip(line))
    }

    /// A host's address.
    pub fn address(&self, host: u32) -> String {
        format!("10.77.{host}.2")
    }

    /// A command prefix that runs on `host` and keeps the process id.
    pub fn run_on(&self, host: u32) -> Vec<String> {
        vec!["nsenter".to_owned(), within(&self.host(host))]
    }

    /// Drops all packets from `from` to `to`, in that direction only.
    #[track_caller]
    pub fn cut(&self, from: u32, to: u32) {
        self.rule("add", from, to).expect("the way is cut");
    }

    /// Undoes [`Network::cut`].
    #[track_caller]
    pub fn mend(&self, from: u32, to: u32) {
        self.rule("del", from, to).expect("the way is mended");
    }

    /// Cuts a host off from these others, both ways.
    #[track_caller]
    pub fn isolate(&self, host: u32, others: &[u32]) {
        for other in others {
            self.cut(host, *other);
            self.cut(*other, host);
        }
    }

    /// Undoes [`Network::isolate`].
    #[track_caller]
    pub fn rejoin(&self, host: u32, others: &[u32]) {
        for other in others {
            self.mend(host, *other);
            self.mend(*other, host);
        }
    }

    fn rule(&self, change: &str, from: u32, to: u32) -> Result<(), String> {
        let (router, from, to) = (self.router(), self.address(from), self.address(to));
        ip(&format!(
            "-n {router} rule {change} from {from} to {to} blackhole"
        ))
    }

    fn gateway(&self, host: u32) -> String {
        format!("10.77.{host}.1")
    }

    fn router(&self) -> String {
        format!("{}-router", self.name)
    }

    fn host(&self, host: u32) -> String {
        format!("{}-host{host}", self.name)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if self.hosts == 0 {
            return;
        }
        let hosts = (0..self.hosts).map(|host| self.host(host));
        for name in hosts.chain([self.router()]) {
            if let Err(error) = ip(&format!("netns del {name}")) {
                eprintln!("{error}");
            }
        }
    }
}

/// Has `nsenter` enter a network namespace and nothing else. `ip netns exec` would give the process mounts of its own,
/// which hold disks that a test unmounts.
fn within(namespace: &str) -> String {
    format!("--net=/run/netns/{namespace}")
}

fn ip(line: &str) -> Result<(), String> {
    succeeds(Command::new("ip").args(line.split(' ')))
}
