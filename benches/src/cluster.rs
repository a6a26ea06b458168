//! A cluster of three broker processes on one machine.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::{CreateTopicRequest, DescribeClusterRequest};

use crate::broker::{Broker, Durability, LISTENERS, PEER_LISTENER, connected, with_topics};
use crate::harness::{Pass, Resident, concurrently, disk_bytes, measure_processes};

/// The number of brokers, and the replication factor.
pub(crate) const BROKERS: usize = 3;

/// Timeout until every partition has a leader and every replica is in sync.
const WHOLE_WITHIN: Duration = Duration::from_secs(300);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(200);
const RETRIES: usize = 4;
/// Below the ports that the kernel hands out: one of those could be taken before its server binds it.
const PORTS: Range<u16> = 10_000..32_768;

/// A broker's flags and data directory, reused across restarts.
struct MemberConfig {
    flags: Vec<String>,
    data: PathBuf,
}

pub(crate) struct Cluster {
    program: PathBuf,
    configs: Vec<MemberConfig>,
    /// `None` for a killed broker.
    brokers: Vec<Option<Broker>>,
}

impl Cluster {
    /// Starts the brokers on empty directories in `home` and waits until all are ready.
    pub(crate) fn start(program: &Path, home: &Path) -> Result<Self> {
        Self::start_with(program, home, &[])
    }

    /// Like `start`, with more flags for every broker.
    pub(crate) fn start_with(program: &Path, home: &Path, more: &[String]) -> Result<Self> {
        let ports = free_ports(BROKERS * LISTENERS.len())?;
        let peers: Vec<_> = (0..BROKERS)
            .map(|id| format!("127.0.0.1:{}", ports[id * LISTENERS.len() + PEER_LISTENER]))
            .collect();
        let config = |id: usize| {
            let mut flags = vec!["--id".to_owned(), id.to_string()];
            flags.extend(["--cluster-peers".to_owned(), peers.join(",")]);
            let its_ports = ports[id * LISTENERS.len()..].iter();
            for (listener, port) in LISTENERS.iter().zip(its_ports) {
                flags.extend([(*listener).to_owned(), format!("127.0.0.1:{port}")]);
            }
            flags.extend_from_slice(more);
            let data = home.join(format!("broker-{id}"));
            MemberConfig { flags, data }
        };
        let configs: Vec<_> = (0..BROKERS).map(config).collect();
        // Start them concurrently: none becomes ready until all are running.
        let brokers = concurrently(&configs, |config| config.start(program).map(Some))?;
        Ok(Self {
            program: program.to_owned(),
            configs,
            brokers,
        })
    }

    /// Creates a topic of three replicas, and waits until all are in sync.
    pub(crate) fn create_topic(
        &self,
        name: &str,
        partitions: usize,
        durability: Durability,
    ) -> Result<()> {
        with_topics(self.any()?.address(), async |mut topics| {
            let request = CreateTopicRequest {
                name: name.to_owned(),
                partitions: Some(i32::try_from(partitions)?),
                replication_factor: Some(BROKERS as i32),
                configs: [("durability".to_owned(), durability.config())].into(),
                ..CreateTopicRequest::default()
            };
            topics.create_topic(request).await?;
            Ok(())
        })?;
        self.await_whole()
    }

    /// Waits until every partition has a leader, and every replica is in sync.
    pub(crate) fn await_whole(&self) -> Result<()> {
        let deadline = Instant::now() + WHOLE_WITHIN;
        loop {
            let cluster = connected(self.any()?.address(), async |channel| {
                let mut client = ClusterClient::new(channel);
                let asked = client.describe_cluster(DescribeClusterRequest {});
                Ok(asked.await?.into_inner())
            })?;
            if cluster.leaderless == 0 && cluster.under_replicated == 0 {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "after {WHOLE_WITHIN:?} {} partitions have no leader, {} lack replicas in sync",
                cluster.leaderless,
                cluster.under_replicated
            );
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Which broker leads each partition of a topic.
    pub(crate) fn leaders(&self, name: &str) -> Result<Vec<usize>> {
        let partitions = self.any()?.partitions(name)?;
        let leaders = partitions.iter().map(|partition| {
            let leader = partition.leader.context("a partition without a leader")?;
            Ok(usize::try_from(leader)?)
        });
        leaders.collect()
    }

    /// Which broker leads a topic's first partition.
    pub(crate) fn leader(&self, name: &str) -> Result<usize> {
        self.leaders(name)?.first().copied().context("no partition")
    }

    /// The gRPC addresses of the running brokers.
    pub(crate) fn addresses(&self) -> Vec<SocketAddr> {
        self.running().map(Broker::address).collect()
    }

    /// The gRPC address of one broker.
    pub(crate) fn address(&self, id: usize) -> Result<SocketAddr> {
        Ok(self.broker(id)?.address())
    }

    /// The process ids of the running brokers.
    pub(crate) fn process_ids(&self) -> Vec<u32> {
        self.running().map(Broker::process_id).collect()
    }

    /// Runs a load and adds the CPU time of all brokers to the result.
    pub(crate) fn measure(&self, load: impl FnOnce() -> Result<Pass>) -> Result<Pass> {
        measure_processes(&self.process_ids(), load)
    }

    /// Like `measure`, for a load on the gRPC port of the topic's current leader.
    pub(crate) fn measure_at_leader(
        &self,
        topic: &str,
        load: impl FnOnce(SocketAddr) -> Result<Pass>,
    ) -> Result<Pass> {
        let leader = self.address(self.leader(topic)?)?;
        self.measure(|| load(leader))
    }

    /// Total CPU seconds of the running brokers so far.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        self.running().map(Broker::cpu_seconds).sum()
    }

    /// Total anonymous memory of the running brokers.
    pub(crate) fn anonymous_mebibytes(&self) -> Result<f64> {
        let processes = self.process_ids().into_iter();
        processes.map(|id| Ok(Resident::of(id)?.anonymous)).sum()
    }

    /// The allocated bytes of all data directories, without the brokers' output, which is kept beside them.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.configs.iter().map(|one| disk_bytes(&one.data)).sum()
    }

    /// Sends SIGKILL to one broker.
    pub(crate) fn kill(&mut self, id: usize) -> Result<()> {
        let broker = self.brokers.get_mut(id).and_then(Option::take);
        broker.context("no such broker runs")?.kill()
    }

    /// Restarts a killed broker and waits until all replicas are in sync.
    pub(crate) fn restart(&mut self, id: usize) -> Result<()> {
        self.brokers[id] = Some(self.configs[id].start(&self.program)?);
        self.await_whole()
    }

    /// The running brokers.
    pub(crate) fn running(&self) -> impl Iterator<Item = &Broker> {
        self.brokers.iter().flatten()
    }

    /// The first running broker.
    pub(crate) fn any(&self) -> Result<&Broker> {
        self.running().next().context("no broker runs")
    }

    /// A running broker.
    pub(crate) fn broker(&self, id: usize) -> Result<&Broker> {
        let broker = self.brokers.get(id).and_then(Option::as_ref);
        broker.with_context(|| format!("broker {id} does not run"))
    }
}

impl MemberConfig {
    fn start(&self, program: &Path) -> Result<Broker> {
        Broker::launch(Command::new(program), &self.data, &self.flags)
    }
}

/// Repeats a pass that fails. The loads do not follow a leader, which moves when the cluster balances or is saturated.
pub(crate) fn with_retries(pass: impl Fn() -> Result<Pass>) -> Result<Pass> {
    for _ in 0..RETRIES {
        match pass() {
            Err(error) => eprintln!("  the pass failed and is repeated: {error:#}"),
            done => return done,
        }
        thread::sleep(POLL_INTERVAL);
    }
    pass()
}

/// A process's numbers of open files and of memory mappings.
pub(crate) fn files_of(process: u32) -> Result<(usize, usize)> {
    let open = fs::read_dir(format!("/proc/{process}/fd"))?.count();
    let maps = fs::read_to_string(format!("/proc/{process}/maps"))?;
    Ok((open, maps.lines().count()))
}

/// Picks free ports in advance, because brokers must know each other's ports before they start.
pub(crate) fn free_ports(count: usize) -> Result<Vec<u16>> {
    static TRIED: AtomicUsize = AtomicUsize::new(0);
    let start = process::id() as usize * 100;
    let next = |_| {
        PORTS
            .clone()
            .nth((start + TRIED.fetch_add(1, Ordering::Relaxed)) % PORTS.len())
    };
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    let ports: Vec<_> = PORTS.filter_map(next).filter(is_free).take(count).collect();
    ensure!(ports.len() == count, "no {count} free ports in {PORTS:?}");
    Ok(ports)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn a_failed_pass_is_repeated_a_limited_number_of_times() {
        for (failures, succeeds) in [(0, true), (RETRIES, true), (RETRIES + 1, false)] {
            let tries = Cell::new(0);
            let outcome = with_retries(|| {
                ensure!(tries.replace(tries.get() + 1) >= failures, "not the leader");
                Ok(Pass::default())
            });
            assert_eq!(outcome.is_ok(), succeeds);
            assert_eq!(tries.get(), failures.min(RETRIES) + 1);
        }
    }

    #[test]
    fn the_disk_counts_the_data_and_not_the_output_beside_it() {
        let home = tempfile::tempdir().unwrap();
        let (flags, data) = (Vec::new(), home.path().join("broker-0"));
        fs::create_dir_all(data.join("logs")).unwrap();
        fs::write(data.join("logs/segment"), "a record").unwrap();
        let cluster = Cluster {
            program: PathBuf::new(),
            configs: vec![MemberConfig { flags, data }],
            brokers: Vec::new(),
        };
        let before = cluster.disk_bytes();
        fs::write(home.path().join("broker-0.log"), "a line").unwrap();
        assert!(before > 0);
        assert_eq!(cluster.disk_bytes(), before);
    }
}
