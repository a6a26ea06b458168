//! Consumer group members that behave like applications: they join, read, commit, leave, crash, stall and rejoin. A
//! shared table detects two members processing one partition at once; the checker verifies the rest.
//!
//! The test supplies the transport to the coordinator: the network or a simulation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use checker::history::{Action, Kind, Member};
use tokio::time::{Instant, sleep};

use crate::chance::Chance;

/// The session timeout.
pub const SESSION: Duration = Duration::from_secs(6);

/// The group's name.
pub const GROUP: &str = "readers";

/// A member's assignment.
#[derive(Clone, Debug, Default)]
pub struct Told {
    /// The generation to send in later requests.
    pub generation: u32,
    /// All that it may process.
    pub partitions: BTreeSet<u32>,
}

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setback {
    /// The group does not know the member, or not any more.
    Unknown,
    /// It was certainly not done.
    Refused,
    /// The outcome is unknown.
    Unanswered,
}

/// Where a reader resumes.
#[derive(Clone, Copy, Debug)]
pub struct Next {
    /// The next offset.
    pub offset: u64,
    /// Whether the records in between were deleted.
    pub is_jump: bool,
}

/// A member's transport to the cluster and its history recorder.
pub trait MemberTransport: Send {
    /// Joins the group.
    fn join(&mut self, member: &str) -> impl Future<Output = Result<Told, Setback>> + Send;
    /// Sends a heartbeat with the partitions that the member holds.
    fn heartbeat(
        &mut self,
        member: &str,
        generation: u32,
        holds: &BTreeSet<u32>,
    ) -> impl Future<Output = Result<Told, Setback>> + Send;
    /// Leaves the group.
    fn leave(&mut self, member: &str) -> impl Future<Output = ()> + Send;
    /// What the group has committed.
    fn committed(
        &mut self,
        partition: u32,
    ) -> impl Future<Output = Result<Option<u64>, Setback>> + Send;
    /// Commits.
    fn commit(
        &mut self,
        member: &Member,
        partition: u32,
        offset: u64,
    ) -> impl Future<Output = Result<(), Setback>> + Send;
    /// Fetches records as `process` and records the poll.
    fn poll(
        &mut self,
        process: u32,
        partition: u32,
        from: u64,
    ) -> impl Future<Output = Option<Next>> + Send;
    /// Records an invocation.
    fn begin(&mut self, process: u32, action: Action);
    /// Records its completion.
    fn end(&mut self, kind: Kind, action: Action);
    /// Allocates a unique process number.
    fn new_process(&self) -> u32;
    /// Reports a violated invariant.
    fn violation(&self, what: String);
    /// The member's random number generator.
    fn chance(&mut self) -> &mut Chance;
    /// Whether the test is over.
    fn stops(&self) -> bool;
}

/// Which member actually processes each partition, regardless of the brokers' view. A member without a heartbeat
/// response for a session timeout counts as stopped, even if it is stalled and has not noticed.
#[derive(Clone, Debug, Default)]
pub struct Floor {
    taken: Arc<Mutex<Taken>>,
    is_calm: Arc<AtomicBool>,
}

/// By partition: the processing member and the expiry of its claim.
type Taken = BTreeMap<u32, (String, Instant)>;

impl Floor {
    /// Stops members from leaving or crashing.
    pub fn calm_down(&self) {
        self.is_calm.store(true, Ordering::Relaxed);
    }

    fn is_calm(&self) -> bool {
        self.is_calm.load(Ordering::Relaxed)
    }

    /// How many partitions are processed.
    pub fn taken(&self) -> usize {
        self.lock().len()
    }

    /// Waits until at least `partitions` partitions are processed.
    pub async fn are_taken(&self, partitions: usize) {
        while self.taken() < partitions {
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Claims a partition and returns any other member that still processes it.
    fn take(&self, partition: u32, name: &str, until: Instant) -> Option<String> {
        let before = self.lock().insert(partition, (name.to_owned(), until));
        let before = before.filter(|(other, until)| other != name && *until > Instant::now());
        before.map(|(other, _)| other)
    }

    /// Extends a member's claims after a heartbeat response.
    fn renew(&self, name: &str, until: Instant) {
        for (owner, certain) in self.lock().values_mut() {
            if owner == name {
                *certain = until;
            }
        }
    }

    fn leave(&self, partition: u32, name: &str) {
        let mut taken = self.lock();
        if taken
            .get(&partition)
            .is_some_and(|(owner, _)| owner == name)
        {
            taken.remove(&partition);
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A partition that is processed.
struct Held {
    next: u64,
    committed: u64,
    /// Each assignment is a new process in the history.
    process: u32,
}

/// One run of a member.
struct Run<'a, T> {
    transport: &'a mut T,
    floor: &'a Floor,
    name: String,
    told: Told,
    held: BTreeMap<u32, Held>,
    /// Send time of the last successful heartbeat.
    heard_at: Instant,
}

/// Runs successive members until the test ends. `pause` sets the delay between steps; each member lives for about
/// `life`.
pub async fn share(
    mut transport: impl MemberTransport,
    floor: Floor,
    pause: Duration,
    life: Duration,
) {
    let first = transport.new_process();
    let mut runs = 0;
    while !transport.stops() {
        let rest = transport.chance().duration(pause / 4, pause);
        sleep(rest).await;
        runs += 1;
        let name = format!("m-{first}-{runs}");
        let heard_at = Instant::now();
        let Ok(told) = transport.join(&name).await else {
            continue;
        };
        let until = Instant::now() + transport.chance().duration(life / 10, 2 * life);
        let mut run = Run {
            transport: &mut transport,
            floor: &floor,
            name,
            told,
            held: BTreeMap::new(),
            heard_at,
        };
        let leaves = run.live(pause, until).await;
        for partition in run.held.keys() {
            floor.leave(*partition, &run.name);
        }
        let name = run.name;
        if leaves {
            transport.leave(&name).await;
        }
    }
}

impl<T: MemberTransport> Run<'_, T> {
    /// Runs until `until` or until the member is evicted. Returns whether to leave gracefully.
    async fn live(&mut self, pause: Duration, until: Instant) -> bool {
        while !self.transport.stops() && (Instant::now() < until || self.floor.is_calm()) {
            self.begin_what_is_new().await;
            let partitions: Vec<u32> = self.held.keys().copied().collect();
            for partition in partitions {
                if !self.is_certain() {
                    return false;
                }
                self.process_some(partition).await;
                if self.transport.chance().below(3) == 0 {
                    self.commit(partition).await;
                }
            }
            self.let_go_of_what_is_not_its_own().await;
            if !self.beat().await || !self.is_certain() {
                return false;
            }
            let rest = self.transport.chance().duration(pause / 8, pause / 2);
            sleep(rest).await;
        }
        self.transport.stops() || self.transport.chance().below(2) == 0
    }

    /// Whether the session is certainly still valid.
    fn is_certain(&self) -> bool {
        self.heard_at + SESSION > Instant::now()
    }

    fn named(&self) -> Member {
        Member {
            name: self.name.clone(),
            generation: self.told.generation,
        }
    }

    /// Sends a heartbeat and returns whether the member is still in the group.
    async fn beat(&mut self) -> bool {
        let sent = Instant::now();
        // The member may already have started on its last assignment.
        let mut holds = self.told.partitions.clone();
        holds.extend(self.held.keys());
        let generation = self.told.generation;
        match self
            .transport
            .heartbeat(&self.name, generation, &holds)
            .await
        {
            Ok(told) => {
                self.told = told;
                self.heard_at = sent;
                self.floor.renew(&self.name, sent + SESSION);
                true
            }
            Err(setback) => setback != Setback::Unknown,
        }
    }

    /// Starts newly assigned partitions at their committed offsets.
    async fn begin_what_is_new(&mut self) {
        for partition in self.told.partitions.clone() {
            if self.held.contains_key(&partition) {
                continue;
            }
            let action = |offset| Action::Committed {
                group: GROUP.to_owned(),
                partition,
                offset,
            };
            let process = self.transport.new_process();
            self.transport.begin(process, action(None));
            let Ok(committed) = self.transport.committed(partition).await else {
                self.transport.end(Kind::Fail, action(None));
                continue;
            };
            self.transport.end(Kind::Ok, action(committed));
            if !self.is_certain() {
                return;
            }
            if let Some(other) = self
                .floor
                .take(partition, &self.name, self.heard_at + SESSION)
            {
                let name = &self.name;
                let what = format!("partition {partition} is processed by {other} and {name}");
                self.transport.violation(what);
            }
            self.note_assigned(process, partition).await;
            let next = committed.unwrap_or(0);
            let held = Held {
                next,
                committed: next,
                process,
            };
            self.held.insert(partition, held);
        }
    }

    async fn note_assigned(&mut self, process: u32, partition: u32) {
        let action = Action::Assign {
            group: GROUP.to_owned(),
            partition,
            member: self.named(),
        };
        self.transport.begin(process, action.clone());
        self.transport.end(Kind::Ok, action);
        // Makes the assignment strictly precede its first use in the history.
        sleep(Duration::from_millis(1)).await;
    }

    async fn process_some(&mut self, partition: u32) {
        let Some(held) = self.held.get_mut(&partition) else {
            return;
        };
        let Some(next) = self
            .transport
            .poll(held.process, partition, held.next)
            .await
        else {
            return;
        };
        held.next = next.offset;
        if next.is_jump {
            let process = self.transport.new_process();
            held.process = process;
            self.note_assigned(process, partition).await;
        }
    }

    async fn let_go_of_what_is_not_its_own(&mut self) {
        let own = self.told.partitions.clone();
        let others: Vec<u32> = self.held.keys().copied().collect();
        for partition in others.into_iter().filter(|one| !own.contains(one)) {
            self.commit(partition).await;
            self.floor.leave(partition, &self.name);
            self.held.remove(&partition);
        }
    }

    async fn commit(&mut self, partition: u32) {
        let member = self.named();
        let known = self.held.get_mut(&partition);
        let Some(held) = known.filter(|held| held.next > held.committed) else {
            return;
        };
        let action = Action::Commit {
            group: GROUP.to_owned(),
            partition,
            member: Some(member.clone()),
            offset: Some(held.next),
        };
        self.transport.begin(held.process, action.clone());
        let kind = match self.transport.commit(&member, partition, held.next).await {
            Ok(()) => {
                held.committed = held.next;
                Kind::Ok
            }
            Err(Setback::Unanswered) => Kind::Info,
            Err(Setback::Unknown | Setback::Refused) => Kind::Fail,
        };
        self.transport.end(kind, action);
    }
}
