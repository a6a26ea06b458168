//! The brokers of a run: disks, and processes that die and start again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use broker::{
    Broker, BrokerIdentity, BrokerSettings, Formation, StartingBroker, registered_replica,
    registration,
};
use model::{BrokerId, ClusterId, DiskEpoch, DiskId, ProducerId, ReplicaId, TopicName};
use queue_service::QueueService;
use replication::process::{SimulatedProcess, blocking};
use replication::{Cores, Replication, ReplicationSettings};
use segment_log::LogDirectory;
use segment_log::disk::SimulatedDisk;
use strandline_tests::chance::Chance;
use tokio::time::{Instant, sleep, timeout};

use super::gossip::FakeGossip;
use crate::network::Network;
use crate::node::{NodeClock, flush};
use crate::trace::{Trace, note};

const CLUSTER: ClusterId = ClusterId::from_bytes([0xc1; 16]);

/// How long a broker may take to stop.
const STOP_WITHIN: Duration = Duration::from_secs(2);

/// The supervisor's poll interval.
const LOOK: Duration = Duration::from_millis(50);

/// The environment shared by all brokers.
#[derive(Clone)]
pub(super) struct World {
    pub(super) hibernate_after: Duration,
    pub(super) retention_interval: Duration,
    pub(super) trace: Trace,
    pub(super) network: Network,
    pub(super) gossip: FakeGossip,
}

/// All brokers. Clones share state.
#[derive(Clone)]
pub(super) struct Fleet {
    pub(super) world: World,
    state: Arc<Mutex<State>>,
}

pub(super) struct State {
    pub(super) members: Vec<Member>,
    pub(super) violations: Vec<String>,
    /// The ids that were issued.
    pub(super) producers: BTreeSet<ProducerId>,
    /// Whether each topic exists, as reported to the operator; `None` if unknown.
    pub(super) topics: BTreeMap<TopicName, Option<bool>>,
    /// Counts of faults and operator actions.
    pub(super) done: BTreeMap<String, u64>,
    disks: u8,
    /// The last reader that was given a number.
    processes: u32,
}

/// One broker.
pub(super) struct Member {
    id: BrokerId,
    seed: u64,
    pub(super) clock: Arc<NodeClock>,
    pub(super) disk: SimulatedDisk,
    disk_id: u8,
    /// `None` until the cluster has issued one for a new disk.
    pub(super) replica: Option<ReplicaId>,
    formation: Formation,
    starts: u64,
    device_delay: Range<Duration>,
    running: Option<Running>,
    /// When it starts again.
    back_at: Instant,
}

struct Running {
    process: SimulatedProcess,
    boot: Arc<Mutex<Boot>>,
}

/// A process's startup state.
#[derive(Clone)]
enum Boot {
    Opening,
    Up(Arc<QueueService>),
    Failed(String),
}

/// A broker that runs.
#[derive(Clone)]
pub(super) struct Found {
    pub(super) id: BrokerId,
    pub(super) process: SimulatedProcess,
    pub(super) broker: Arc<Broker>,
    pub(super) queues: Arc<QueueService>,
}

impl Fleet {
    /// Creates `count` brokers, which form a cluster once started.
    pub(super) fn new(world: World, count: u32, chance: &mut Chance) -> Self {
        let members = (0..count).map(|id| {
            let device = Duration::from_micros(200 + chance.below(8_000));
            Member {
                id: BrokerId::new(id),
                seed: chance.next_u64(),
                clock: Arc::new(NodeClock::new(Instant::now())),
                disk: SimulatedDisk::new(chance.next_u64()),
                disk_id: id as u8,
                replica: Some(ReplicaId::new(id.into())),
                formation: Formation::Founded {
                    cluster: CLUSTER,
                    initial_brokers: count,
                },
                starts: 0,
                device_delay: Duration::ZERO..device,
                running: None,
                // In whatever order.
                back_at: Instant::now() + Duration::from_millis(chance.below(3_000)),
            }
        });
        let state = State {
            members: members.collect(),
            violations: Vec::new(),
            producers: BTreeSet::new(),
            topics: BTreeMap::new(),
            done: BTreeMap::new(),
            disks: count as u8,
            processes: 100_000,
        };
        Self {
            world,
            state: Arc::new(Mutex::new(state)),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Allocates a unique process number for the history.
    pub(super) fn new_process(&self) -> u32 {
        let mut state = self.lock();
        state.processes += 1;
        state.processes
    }

    pub(super) fn violation(&self, what: String) {
        note!(self.world.trace, "VIOLATION {what}");
        self.lock().violations.push(what);
    }

    /// Restarts stopped brokers when they are due.
    pub(super) async fn supervise(self) {
        loop {
            let count = self.lock().members.len();
            for at in 0..count {
                let failed = self.lock().members[at].failed();
                if let Some(reason) = failed {
                    note!(self.world.trace, "broker {at} has failed: {reason}");
                    self.kill(at, false, Duration::from_millis(500));
                }
                let is_due = {
                    let member = &self.lock().members[at];
                    member.running.is_none()
                        && member.replica.is_some()
                        && member.back_at <= Instant::now()
                };
                if is_due {
                    self.start(at);
                }
            }
            sleep(LOOK).await;
        }
    }

    fn start(&self, at: usize) {
        let mut state = self.lock();
        let member = &mut state.members[at];
        let Some(replica) = member.replica else {
            return;
        };
        member.starts += 1;
        let id = member.id;
        note!(self.world.trace, "start {id} as replica {replica}");
        let process = SimulatedProcess::new(member.seed ^ (member.starts << 32));
        process.set_device_delay(member.device_delay.clone());
        let boot = Arc::new(Mutex::new(Boot::Opening));
        let endpoint = self.world.network.join(replica, &process);
        let gossip = self.world.gossip.join(id, replica);
        let settings = BrokerSettings {
            formation: member.formation,
            retention_interval: self.world.retention_interval,
            leader_balance_after: Duration::from_secs(2),
            ..BrokerSettings::new(member.identity())
        };
        let (disk, clock) = (member.disk.mount(), member.clock.clone());
        let (state_of_it, within, fleet) = (boot.clone(), process.clone(), self.clone());
        let hibernate_after = self.world.hibernate_after;
        let limits = crate::node::directory_settings(member.seed);
        process.spawn(async move {
            let opened = blocking(move || {
                let directory = LogDirectory::open(disk, clock.clone(), limits);
                let directory = directory.map_err(|error| error.to_string())?;
                let cores = Arc::new(Cores::here());
                let groups = ReplicationSettings {
                    hibernate_after,
                    regular_use_factor: 1,
                    ..ReplicationSettings::new(replica)
                };
                let groups =
                    Replication::open(directory.clone(), clock.clone(), cores, groups, endpoint);
                let groups = groups.map_err(|error| error.to_string())?;
                Ok::<_, String>((directory, groups, clock))
            });
            let started = match opened.await.unwrap() {
                Err(reason) => Err(reason),
                Ok((directory, groups, clock)) => {
                    flush(&directory, within);
                    let started = async {
                        let mut starting =
                            StartingBroker::open(groups, gossip, clock, settings).await?;
                        let queues = QueueService::register(&mut starting);
                        transaction_service::register(&mut starting);
                        compaction::register(&mut starting);
                        starting.start().await.map(|_| queues)
                    };
                    started.await.map_err(|error| error.to_string())
                }
            };
            note!(
                fleet.world.trace,
                "broker {id} is up: {:?}",
                started.as_ref().err()
            );
            let queues = match started {
                Ok(queues) => queues,
                Err(reason) => {
                    // Disks never fail in this simulation.
                    fleet.violation(format!("broker {id} does not start: {reason}"));
                    return *state_of_it.lock().unwrap() = Boot::Failed(reason);
                }
            };
            *state_of_it.lock().unwrap() = Boot::Up(queues.clone());
            // No broker here runs under another's id, so none may be evicted.
            let why = queues.broker().wait_until_rejected().await;
            fleet.violation(format!("broker {id} was cast out: {why}"));
        });
        member.running = Some(Running { process, boot });
    }

    /// The process dies, with `power_cut` the machine; it starts again after a while.
    pub(super) fn kill(&self, at: usize, power_cut: bool, away: Duration) {
        let mut state = self.lock();
        let member = &mut state.members[at];
        let Some(running) = member.running.take() else {
            return;
        };
        note!(self.world.trace, "kill {} power_cut={power_cut}", member.id);
        if let Some(replica) = member.replica {
            self.world.network.leave(replica);
        }
        self.world.gossip.leave(member.id);
        running.process.kill();
        match power_cut {
            true => member.disk.crash(),
            false => member.disk.kill(),
        }
        member.back_at = Instant::now() + away;
    }

    /// The broker stops in good order, as after a SIGTERM; it starts again after a while.
    pub(super) async fn stop(&self, at: usize, away: Duration) {
        let Some(found) = self.find(BrokerId::new(at as u32)) else {
            return;
        };
        note!(self.world.trace, "stop {at}");
        let deadline = Instant::now() + STOP_WITHIN;
        let broker = found.broker;
        let stopping = found
            .process
            .spawn(async move { broker.shutdown(deadline).await });
        // A paused broker is killed after the timeout.
        let _ = timeout(2 * STOP_WITHIN, stopping).await;
        self.kill(at, false, away);
    }

    pub(super) fn pause(&self, at: usize, lasts: Duration) {
        let state = self.lock();
        let Some(running) = &state.members[at].running else {
            return;
        };
        note!(self.world.trace, "pause {at} for {lasts:?}");
        running.process.pause();
        let process = running.process.clone();
        tokio::spawn(async move {
            sleep(lasts).await;
            process.resume();
        });
    }

    /// A broker dies with its disk, and comes back on an empty one: as a new replica, as soon as the cluster issues one.
    pub(super) async fn replace_disk(&self, at: usize, chance: &mut Chance) {
        self.kill(at, false, Duration::ZERO);
        note!(self.world.trace, "new disk for {at}");
        let identity = {
            let mut state = self.lock();
            state.disks += 1;
            let disk_id = state.disks;
            let member = &mut state.members[at];
            member.disk = SimulatedDisk::new(chance.next_u64());
            (member.disk_id, member.starts, member.replica) = (disk_id, 0, None);
            member.formation = Formation::Joined { cluster: CLUSTER };
            member.identity()
        };
        let command = registration(&identity, None).expect("a short command");
        loop {
            sleep(Duration::from_millis(200)).await;
            let Some(found) = self.any(chance) else {
                continue;
            };
            let (broker, command) = (found.broker, command.clone());
            let asked = found
                .process
                .spawn(async move { broker.propose_for_another(command).await });
            let Ok(Ok(Ok(answer))) = timeout(Duration::from_secs(2), asked).await else {
                continue;
            };
            match registered_replica(&answer) {
                Ok(replica) => {
                    self.lock().members[at].replica = Some(replica);
                    return;
                }
                Err(error) => note!(self.world.trace, "no replica for {at} yet: {error}"),
            }
        }
    }

    /// The brokers that run.
    pub(super) fn up(&self) -> Vec<Found> {
        let state = self.lock();
        let up = state.members.iter().filter_map(|member| {
            let running = member.running.as_ref()?;
            match &*running.boot.lock().unwrap() {
                Boot::Up(queues) => Some(Found {
                    broker: queues.broker().clone(),
                    id: member.id,
                    process: running.process.clone(),
                    queues: queues.clone(),
                }),
                _ => None,
            }
        });
        up.collect()
    }

    /// This broker, if it runs.
    pub(super) fn find(&self, id: BrokerId) -> Option<Found> {
        self.up().into_iter().find(|found| found.id == id)
    }

    /// Any broker that runs.
    pub(super) fn any(&self, chance: &mut Chance) -> Option<Found> {
        let mut up = self.up();
        match up.len() {
            0 => None,
            count => Some(up.swap_remove(chance.index(count))),
        }
    }

    /// How far each of them is, for a message.
    pub(super) fn describe(&self) -> String {
        let state = self.lock();
        let all = state.members.iter().map(|member| {
            let boot = member
                .running
                .as_ref()
                .map(|r| r.boot.lock().unwrap().clone());
            let how = match boot {
                None => "down".to_owned(),
                Some(Boot::Opening) => "opening".to_owned(),
                Some(Boot::Failed(reason)) => format!("failed: {reason}"),
                Some(Boot::Up(queues)) => {
                    let broker = queues.broker();
                    format!("{:?}, moves {:?}", broker.readiness(), broker.moves(None))
                }
            };
            format!("broker {} as {:?}: {how}", member.id, member.replica)
        });
        all.collect::<Vec<_>>().join("\n")
    }
}

impl State {
    pub(super) fn count(&mut self, what: &str) {
        *self.done.entry(what.to_owned()).or_default() += 1;
    }
}

impl Member {
    fn identity(&self) -> BrokerIdentity {
        BrokerIdentity {
            broker: self.id,
            disk: DiskId::from_bytes([self.disk_id; 16]),
            start_counter: self.starts,
            epoch: DiskEpoch {
                number: self.starts,
                nonce: self.starts,
            },
            grpc_address: format!("broker-{}:7700", self.id),
            peer_address: format!("broker-{}:7701", self.id),
            kafka_address: None,
            rack: None,
        }
    }

    fn failed(&self) -> Option<String> {
        let running = self.running.as_ref()?;
        match &*running.boot.lock().unwrap() {
            Boot::Failed(reason) => Some(reason.clone()),
            _ => None,
        }
    }
}
