//! Simulates bootstrap: messages are lost, duplicated and reordered, processes crash between any two actions, and
//! brokers discover each other one by one. There is never a second cluster, and once all brokers are up and messages
//! are delivered, all are members of one.

mod steps;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::*;

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Flying {
    View {
        to: u32,
        from: u32,
        disk: u32,
        kept: Kept,
        ballot: Option<PromiseBallot>,
    },
    Ask {
        to: u32,
        cluster: ClusterId,
        initial_brokers: u32,
        ballot: PromiseBallot,
    },
}

/// A `MembershipStatus` in a form that can be ordered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Kept {
    cluster: Option<ClusterId>,
    replica: Option<u64>,
    initial_brokers: Option<u32>,
}

fn pack(status: MembershipStatus) -> Kept {
    match status {
        MembershipStatus::Empty => Kept::default(),
        MembershipStatus::Promised(p) => Kept {
            cluster: Some(p.cluster),
            replica: None,
            initial_brokers: Some(p.initial_brokers),
        },
        MembershipStatus::Member(m) => Kept {
            cluster: Some(m.cluster),
            replica: Some(m.replica.get()),
            initial_brokers: m.initial_brokers,
        },
    }
}

fn unpack(kept: Kept) -> MembershipStatus {
    match (kept.cluster, kept.replica, kept.initial_brokers) {
        (Some(cluster), Some(replica), initial_brokers) => {
            MembershipStatus::Member(ClusterMembership {
                cluster,
                replica: ReplicaId::new(replica),
                initial_brokers,
            })
        }
        (Some(cluster), None, Some(initial_brokers)) => MembershipStatus::Promised(Promise {
            cluster,
            initial_brokers,
        }),
        _ => MembershipStatus::Empty,
    }
}

#[derive(Clone, Debug)]
struct Broker {
    disk: u32,
    start_counter: u64,
    kept: MembershipStatus,
    machine: ClusterBootstrap,
    /// The last answer of each sender, as in the roster.
    answered: BTreeMap<u32, LastAnswer>,
    done: Option<ClusterMembership>,
    asks: Option<ClusterId>,
}

#[derive(Clone, Copy, Debug)]
struct LastAnswer {
    disk: u32,
    ballot: Option<PromiseBallot>,
}

#[derive(Clone, Debug)]
struct World {
    initial: u32,
    brokers: Vec<Broker>,
    flying: BTreeSet<Flying>,
    founded: BTreeSet<ClusterId>,
    next_replica: u64,
}

fn id(number: u32, disk: u32) -> ClusterId {
    let mut bytes = [0; 16];
    bytes[0] = number as u8;
    bytes[1] = disk as u8;
    ClusterId::from_bytes(bytes)
}

fn machine(
    number: u32,
    disk: u32,
    start_counter: u64,
    initial: u32,
    kept: MembershipStatus,
) -> ClusterBootstrap {
    ClusterBootstrap::new(BootstrapIdentity {
        broker: BrokerId::new(number),
        initial_brokers: initial,
        status: kept,
        fresh: id(number, disk),
        start_counter,
    })
}

impl World {
    fn new(brokers: u32, initial: u32) -> Self {
        let broker = |number| Broker {
            disk: 0,
            start_counter: 1,
            kept: MembershipStatus::Empty,
            machine: machine(number, 0, 1, initial, MembershipStatus::Empty),
            answered: BTreeMap::new(),
            done: None,
            asks: None,
        };
        Self {
            initial,
            brokers: (0..brokers).map(broker).collect(),
            flying: BTreeSet::new(),
            founded: BTreeSet::new(),
            next_replica: 100,
        }
    }

    /// Feeds an event to a broker and performs its actions. The broker restarts after `crash_after` actions.
    fn step(&mut self, number: u32, event: BootstrapEvent, crash_after: Option<usize>) {
        let actions = self.brokers[number as usize].machine.step(event);
        for (done, action) in actions.into_iter().enumerate() {
            if crash_after == Some(done) {
                return self.restart(number);
            }
            self.perform(number, action);
        }
    }

    fn perform(&mut self, number: u32, action: BootstrapAction) {
        let initial = self.initial;
        let broker = &mut self.brokers[number as usize];
        match action {
            BootstrapAction::Persist(status) => {
                if let MembershipStatus::Member(member) = status {
                    assert_member(broker.kept, member, number);
                    if number == 0 && member.initial_brokers.is_some() {
                        self.founded.insert(member.cluster);
                    }
                }
                broker.kept = status;
            }
            BootstrapAction::Broadcast => self.send_status(number, None, None),
            BootstrapAction::Answer { to, ballot } => {
                self.send_status(number, Some(to.get()), Some(ballot))
            }
            BootstrapAction::RequestPromise {
                to,
                promise,
                ballot,
            } => {
                assert_eq!(promise.initial_brokers, initial);
                self.flying.insert(Flying::Ask {
                    to: to.get(),
                    cluster: promise.cluster,
                    initial_brokers: promise.initial_brokers,
                    ballot,
                });
            }
            BootstrapAction::RequestReplicaId { cluster, .. } => broker.asks = Some(cluster),
            BootstrapAction::Done(member) => {
                assert_eq!(
                    broker.kept,
                    MembershipStatus::Member(member),
                    "persisted before it is used"
                );
                broker.done = Some(member);
            }
        }
    }

    fn send_status(&mut self, from: u32, to: Option<u32>, ballot: Option<PromiseBallot>) {
        let broker = &self.brokers[from as usize];
        let disk = broker.disk;
        let kept = pack(broker.kept);
        for to in 0..self.brokers.len() as u32 {
            if to != from {
                self.flying.insert(Flying::View {
                    to,
                    from,
                    disk,

                    kept,
                    ballot,
                });
            }
        }
        if let Some(only) = to {
            self.flying
                .retain(|m| !matches!(m, Flying::View { to, from: f, ballot: r, .. } if *f == from && *r == ballot && ballot.is_some() && *to != only));
        }
    }

    fn deliver(&mut self, message: &Flying, crash_after: Option<usize>) {
        match message {
            Flying::View {
                to,
                from,
                disk,
                kept,
                ballot,
                ..
            } => {
                // A message from a lost disk is dropped with its stream.
                if self.brokers[*from as usize].disk != *disk {
                    return;
                }
                let unanswered = LastAnswer {
                    disk: *disk,
                    ballot: None,
                };
                let entry = self.brokers[*to as usize]
                    .answered
                    .entry(*from)
                    .or_insert(unanswered);
                if entry.disk != *disk {
                    *entry = unanswered;
                }
                entry.ballot = ballot.or(entry.ballot);
                let view = PeerView {
                    status: unpack(*kept),
                    initial_brokers: self.initial,
                    answered: entry.ballot,
                };
                self.step(
                    *to,
                    BootstrapEvent::PeerReported(BrokerId::new(*from), view),
                    crash_after,
                );
            }
            Flying::Ask {
                to,
                cluster,
                initial_brokers,
                ballot,
            } => {
                let event = BootstrapEvent::PromiseRequested {
                    from: FOUNDER,
                    promise: Promise {
                        cluster: *cluster,
                        initial_brokers: *initial_brokers,
                    },
                    ballot: *ballot,
                };
                self.step(*to, event, crash_after);
            }
        }
    }

    /// Answers a broker's request for a replica id; succeeds if the cluster exists.
    fn give(&mut self, number: u32) {
        let Some(cluster) = self.brokers[number as usize].asks.take() else {
            return;
        };
        let given = if self.founded.contains(&cluster) {
            self.next_replica += 1;
            Ok(ReplicaId::new(self.next_replica))
        } else {
            Err("no quorum".to_owned())
        };
        self.step(number, BootstrapEvent::ReplicaIdAssigned(given), None);
    }

    fn restart(&mut self, number: u32) {
        let initial = self.initial;
        let broker = &mut self.brokers[number as usize];
        broker.start_counter += 1;
        broker.machine = machine(
            number,
            broker.disk,
            broker.start_counter,
            initial,
            broker.kept,
        );
        broker.answered.clear();
        broker.asks = None;
        broker.done = None;
    }

    fn lose_disk(&mut self, number: u32) {
        let broker = &mut self.brokers[number as usize];
        broker.disk += 1;
        broker.kept = MembershipStatus::Empty;
        self.restart(number);
    }

    fn check(&self) {
        assert!(self.founded.len() <= 1, "two clusters: {:?}", self.founded);
        let members: BTreeSet<_> = self
            .brokers
            .iter()
            .filter_map(|broker| broker.kept.member())
            .map(|member| member.cluster)
            .collect();
        assert!(
            members.is_subset(&self.founded),
            "{members:?} have members but were never founded"
        );
        let mut replicas = HashSet::new();
        let all = self
            .brokers
            .iter()
            .filter_map(|broker| broker.kept.member());
        assert!(all.map(|m| m.replica).all(|r| replicas.insert(r)));
    }

    /// Delivers all messages without faults until every broker is a member, for at most 40 passes.
    fn converge(&mut self) {
        for _ in 0..40 {
            if self.brokers.iter().all(|broker| broker.done.is_some()) {
                return;
            }
            for number in 0..self.brokers.len() as u32 {
                self.send_status(number, None, None);
                self.step(number, BootstrapEvent::Tick, None);
            }
            for message in std::mem::take(&mut self.flying) {
                self.deliver(&message, None);
            }
            (0..self.brokers.len() as u32).for_each(|number| self.give(number));
            self.check();
        }
    }
}

/// A membership follows from a promise to the same cluster, or was assigned by the cluster.
fn assert_member(kept: MembershipStatus, member: ClusterMembership, number: u32) {
    match (kept, member.initial_brokers) {
        (MembershipStatus::Promised(promise), Some(_)) => {
            assert_eq!(promise.cluster, member.cluster);
            assert_eq!(member.replica.get(), u64::from(number));
        }
        (_, None) => assert!(member.replica.get() > 100),
        (other, _) => panic!("{other} became {member:?}"),
    }
}

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) % bound as u64) as usize
    }
}

fn seeds(count: u64) -> std::ops::Range<u64> {
    match std::env::var("STRAND_FORMING_SEED") {
        Ok(seed) => {
            let seed = seed.parse().unwrap();
            seed..seed + 1
        }
        Err(_) => 0..count,
    }
}

/// Runs random steps with faults. With `disks`, one broker loses its disk at some point.
fn chaos(seed: u64, disks: bool) -> World {
    let mut random = Random(seed);
    let initial = 1 + random.below(5) as u32;
    // No broker joins a sole initial one.
    let later = random.below(2) as u32 * u32::from(initial > 1);
    let mut world = World::new(initial + later, initial);
    let steps = 20 + random.below(200);
    let lost = random.below(steps);
    for step in 0..steps {
        let number = random.below(world.brokers.len()) as u32;
        let crash = (random.below(6) == 0).then(|| random.below(5));
        match random.below(12) {
            0 => world.step(number, BootstrapEvent::Tick, crash),
            1 | 2 => world.send_status(number, None, None),
            3 if random.below(3) == 0 => world.restart(number),
            4 => world.give(number),
            _ => {
                let messages: Vec<_> = world.flying.iter().cloned().collect();
                if !messages.is_empty() {
                    let message = messages[random.below(messages.len())].clone();
                    // The message may be delivered again.
                    if random.below(3) > 0 {
                        world.flying.remove(&message);
                    }
                    if random.below(8) > 0 {
                        world.deliver(&message, crash);
                    }
                }
            }
        }
        // A sole initial broker keeps its disk, which is the whole cluster.
        let first = usize::from(initial == 1);
        if disks && step == lost && world.brokers.len() > first {
            let number = first + random.below(world.brokers.len() - first);
            world.lose_disk(number as u32);
        }
        world.check();
    }
    world
}

#[test]
fn whatever_happens_one_cluster_forms_once_all_are_up() {
    for seed in seeds(2_000) {
        let run = || {
            let mut world = chaos(seed, false);
            world.converge();
            for (number, broker) in world.brokers.iter().enumerate() {
                assert!(
                    broker.done.is_some(),
                    "broker {number} waits for {:?}",
                    broker.machine.waits_for()
                );
                assert!(broker.machine.waits_for().is_empty());
            }
            let initial = &world.brokers[..world.initial as usize];
            for (number, broker) in initial.iter().enumerate() {
                let replica = broker.done.unwrap().replica;
                assert_eq!(replica, ReplicaId::new(number as u64));
            }
        };
        let result = std::panic::catch_unwind(run);
        assert!(result.is_ok(), "STRAND_FORMING_SEED={seed}");
    }
}

#[test]
fn a_lost_disk_makes_no_second_cluster_and_no_second_owner_of_a_replica_id() {
    for seed in seeds(2_000) {
        let result = std::panic::catch_unwind(|| chaos(seed, true).converge());
        assert!(result.is_ok(), "STRAND_FORMING_SEED={seed}");
    }
}

#[test]
fn two_brokers_form_one_cluster_in_a_thousand_states_of_the_world_with_crashes_anywhere() {
    let mut seen = HashSet::new();
    let mut open = vec![(World::new(2, 2), 2_u32)];
    // The state space is too large to exhaust; a random order samples every depth.
    let mut random = Random(1);
    while !open.is_empty() && seen.len() < 1_500 {
        let (world, crashes) = open.swap_remove(random.below(open.len()));
        if !seen.insert(format!("{world:?}{crashes}")) {
            continue;
        }
        world.check();
        let mut converged = world.clone();
        converged.converge();
        assert!(
            converged.brokers.iter().all(|b| b.done.is_some()),
            "{world:?}"
        );
        let crash_points = |crashes| {
            let points = if crashes > 0 { 4 } else { 0 };
            std::iter::once(None).chain((0..points).map(Some))
        };
        for number in 0..2 {
            let mut announced = world.clone();
            announced.send_status(number, None, None);
            open.push((announced, crashes));
            for crash in crash_points(crashes) {
                let mut next = world.clone();
                next.step(number, BootstrapEvent::Tick, crash);
                open.push((next, crashes - u32::from(crash.is_some())));
            }
        }
        for message in &world.flying {
            for crash in crash_points(crashes) {
                let mut next = world.clone();
                next.deliver(message, crash);
                open.push((next, crashes - u32::from(crash.is_some())));
            }
        }
    }
    assert!(seen.len() > 1_000, "only {} states", seen.len());
}
