//! Cluster bootstrap as a pure state machine: events in, actions out. The state machine uses neither network nor disk.
//!
//! Only broker 0, the *founder*, generates a cluster id. It does so once all N initial brokers have reported that they
//! are empty, and persists it. It then asks all N for a durable promise to join that id. Once all have promised it asks
//! again, and once all have answered this second *ballot* it founds the cluster. Another broker that has promised
//! becomes a member when it meets a member of that cluster. A broker without a promise that meets a member requests a
//! replica id from the cluster.
//!
//! There can never be two clusters: founding needs all N promises, and a disk gives up its promise only to become a
//! member of an existing cluster. With N = 1, broker 0 founds a cluster on any empty disk, so no broker joins while
//! broker 0 has that setting.
//!
//! ```text
//! Empty ──(0: all N are empty │ k: asked by 0)──▶ Promised ──(0: all N promised, twice │ k: meets a member)──▶ Member
//!   └───────────────── meets a member of a cluster that exists, is given a replica id ──────────────────────────┘
//! ```

mod run;
mod waiting;

use std::collections::BTreeMap;

use model::{BrokerId, ClusterId, ReplicaId};

use crate::{ClusterMembership, MembershipStatus, Promise};

pub use run::{FormError, JoinCodec, announce, form};

const FOUNDER: BrokerId = BrokerId::new(0);

/// The number of ballots that all initial brokers must answer before the cluster is founded.
const BALLOTS: u64 = 2;

/// This broker's state at the start of bootstrap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BootstrapIdentity {
    /// The broker id.
    pub broker: BrokerId,
    /// The number of initial brokers.
    pub initial_brokers: u32,
    /// The persisted membership status.
    pub status: MembershipStatus,
    /// The cluster id to use if this broker founds a cluster.
    pub fresh: ClusterId,
    /// The start counter, higher than that of any earlier process. Answers to earlier processes do not count.
    pub start_counter: u64,
}

/// The state that another broker last reported about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerView {
    /// The peer's persisted membership status.
    pub status: MembershipStatus,
    /// The number of initial brokers in the peer's settings.
    pub initial_brokers: u32,
    /// The newest ballot that the peer has answered.
    pub answered: Option<PromiseBallot>,
}

/// Identifies one attempt of the founder to collect the promises of all initial brokers. The wire format calls it
/// `Round`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PromiseBallot {
    /// The founder's start counter, which identifies its process.
    pub start_counter: u64,
    /// The ballot's number within that process, counted from 1.
    pub number: u64,
}

/// An input of the state machine.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BootstrapEvent {
    /// A timer tick; triggers retransmissions.
    Tick,
    /// A broker reported its state. The latest report wins.
    PeerReported(BrokerId, PeerView),
    /// A broker requests a promise.
    PromiseRequested {
        from: BrokerId,
        promise: Promise,
        ballot: PromiseBallot,
    },
    /// The answer to [`BootstrapAction::RequestReplicaId`].
    ReplicaIdAssigned(Result<ReplicaId, String>),
}

/// An output of the state machine. Perform actions in order, and stop if persisting fails.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BootstrapAction {
    /// Persist this status durably before any later action.
    Persist(MembershipStatus),
    /// Request a promise from a broker.
    RequestPromise {
        to: BrokerId,
        promise: Promise,
        ballot: PromiseBallot,
    },
    /// Answer a promise request with the persisted status.
    Answer { to: BrokerId, ballot: PromiseBallot },
    /// Broadcast the persisted status.
    Broadcast,
    /// Request a replica id from `cluster` through one of its members. The result is
    /// [`BootstrapEvent::ReplicaIdAssigned`].
    RequestReplicaId {
        through: BrokerId,
        cluster: ClusterId,
    },
    /// This broker is durably a member. Bootstrap is complete.
    Done(ClusterMembership),
}

/// One broker's bootstrap state machine.
#[derive(Clone, Debug)]
pub struct ClusterBootstrap {
    me: BootstrapIdentity,
    peers: BTreeMap<BrokerId, PeerView>,
    /// The number of the current ballot.
    ballot: u64,
    /// The cluster to which a request for a replica id is in flight.
    asking: Option<ClusterId>,
    /// The member asked last.
    asked_last: Option<BrokerId>,
    refused: Option<String>,
    done: bool,
}

impl ClusterBootstrap {
    /// Creates the state machine. The first event may be [`BootstrapEvent::Tick`].
    pub fn new(me: BootstrapIdentity) -> Self {
        Self {
            me,
            peers: BTreeMap::new(),
            ballot: 1,
            asking: None,
            asked_last: None,
            refused: None,
            done: false,
        }
    }

    /// The membership status once all returned actions are performed.
    pub fn status(&self) -> MembershipStatus {
        self.me.status
    }

    /// Processes an event and returns the actions to perform.
    pub fn step(&mut self, event: BootstrapEvent) -> Vec<BootstrapAction> {
        let mut actions = Vec::new();
        match event {
            BootstrapEvent::Tick => self.decide(true, &mut actions),
            BootstrapEvent::PeerReported(broker, view) => {
                if broker != self.me.broker {
                    self.peers.insert(broker, view);
                }
                self.decide(false, &mut actions);
            }
            BootstrapEvent::PromiseRequested {
                from,
                promise,
                ballot,
            } => self.asked(from, promise, ballot, &mut actions),
            BootstrapEvent::ReplicaIdAssigned(answer) => self.given(answer, &mut actions),
        }
        actions
    }

    fn asked(
        &mut self,
        from: BrokerId,
        promise: Promise,
        ballot: PromiseBallot,
        actions: &mut Vec<BootstrapAction>,
    ) {
        let may_promise = from == FOUNDER
            && self.me.broker != FOUNDER
            && self.is_initial(self.me.broker)
            && promise.initial_brokers == self.me.initial_brokers
            && self.members().next().is_none();
        if may_promise && self.me.status == MembershipStatus::Empty {
            self.persist(MembershipStatus::Promised(promise), actions);
        }
        // The answer is the current status, whether or not this broker promised.
        actions.push(BootstrapAction::Answer { to: from, ballot });
    }

    fn given(&mut self, answer: Result<ReplicaId, String>, actions: &mut Vec<BootstrapAction>) {
        let Some(cluster) = self.asking.take() else {
            return;
        };
        match answer {
            Ok(replica) if !self.done => {
                let membership = ClusterMembership {
                    cluster,
                    replica,
                    initial_brokers: None,
                };
                self.become_member(membership, actions);
            }
            Ok(_) => {}
            Err(reason) => self.refused = Some(reason),
        }
    }

    fn decide(&mut self, tick: bool, actions: &mut Vec<BootstrapAction>) {
        if self.done {
            return;
        }
        match self.me.status {
            MembershipStatus::Member(membership) => {
                self.done = true;
                actions.push(BootstrapAction::Done(membership));
            }
            MembershipStatus::Promised(promise) => self.decide_promised(promise, tick, actions),
            MembershipStatus::Empty => self.decide_empty(tick, actions),
        }
    }

    fn decide_empty(&mut self, tick: bool, actions: &mut Vec<BootstrapAction>) {
        if self.members().next().is_some() {
            return self.ask_replica(tick, actions);
        }
        if self.me.broker != FOUNDER {
            return;
        }
        let initial_brokers = self.me.initial_brokers;
        let is_empty = |view: &PeerView| {
            view.status == MembershipStatus::Empty && view.initial_brokers == initial_brokers
        };
        if self.others().all(|(_, view)| view.is_some_and(is_empty)) {
            let promise = Promise {
                cluster: self.me.fresh,
                initial_brokers,
            };
            self.persist(MembershipStatus::Promised(promise), actions);
            self.ask_promises(promise, true, actions);
        }
    }

    fn decide_promised(
        &mut self,
        promise: Promise,
        tick: bool,
        actions: &mut Vec<BootstrapAction>,
    ) {
        let is_founder = self.me.broker == FOUNDER;
        let is_founded = self.members().any(|(_, c)| c == promise.cluster);
        if is_founded && !is_founder && self.is_initial(self.me.broker) {
            return self.become_member(first_membership(self.me.broker, promise), actions);
        }
        // A member exists, so request a replica id. This applies to the founder too: if it is only promised although
        // its cluster exists, it runs on an older copy of its disk.
        if self.members().next().is_some() {
            return self.ask_replica(tick, actions);
        }
        if is_founder {
            self.ask_promises(promise, tick, actions);
        }
    }

    /// Requests the promises missing in this ballot. If none is missing, starts the next ballot or founds the cluster.
    fn ask_promises(&mut self, promise: Promise, send: bool, actions: &mut Vec<BootstrapAction>) {
        let mut send = send;
        loop {
            let ballot = self.current_ballot();
            let has_promised = |view: &PeerView| {
                view.status == MembershipStatus::Promised(promise) && view.answered == Some(ballot)
            };
            let missing: Vec<_> = self
                .others()
                .filter(|(_, view)| !view.is_some_and(has_promised))
                .map(|(broker, _)| broker)
                .collect();
            if missing.is_empty() && self.ballot >= BALLOTS {
                return self.become_member(first_membership(self.me.broker, promise), actions);
            }
            if missing.is_empty() {
                self.ballot += 1;
                send = true;
                continue;
            }
            if send {
                let ask = |to| BootstrapAction::RequestPromise {
                    to,
                    promise,
                    ballot,
                };
                actions.extend(missing.into_iter().map(ask));
            }
            return;
        }
    }

    /// Requests a replica id: immediately from the first member met, then round-robin on each tick.
    fn ask_replica(&mut self, tick: bool, actions: &mut Vec<BootstrapAction>) {
        if self.asking.is_some()
            || (self.asked_last.is_some() && !tick)
            || self.does_founder_need_no_other()
        {
            return;
        }
        let after_last = self
            .members()
            .find(|(broker, _)| Some(*broker) > self.asked_last);
        let Some((through, cluster)) = after_last.or_else(|| self.members().next()) else {
            return;
        };
        self.asking = Some(cluster);
        self.asked_last = Some(through);
        actions.push(BootstrapAction::RequestReplicaId { through, cluster });
    }

    fn persist(&mut self, status: MembershipStatus, actions: &mut Vec<BootstrapAction>) {
        self.me.status = status;
        actions.push(BootstrapAction::Persist(status));
        actions.push(BootstrapAction::Broadcast);
    }

    fn become_member(&mut self, membership: ClusterMembership, actions: &mut Vec<BootstrapAction>) {
        self.persist(MembershipStatus::Member(membership), actions);
        self.done = true;
        actions.push(BootstrapAction::Done(membership));
    }

    fn current_ballot(&self) -> PromiseBallot {
        PromiseBallot {
            start_counter: self.me.start_counter,
            number: self.ballot,
        }
    }

    /// Whether broker 0 is configured as the only initial broker. It would then found a second cluster if its disk were
    /// replaced, so no broker may join.
    fn does_founder_need_no_other(&self) -> bool {
        let founder = self.peers.get(&FOUNDER);
        founder.is_some_and(|view| view.initial_brokers == 1)
    }

    fn is_initial(&self, broker: BrokerId) -> bool {
        broker.get() < self.me.initial_brokers
    }

    /// The other initial brokers, with their last reports.
    fn others(&self) -> impl Iterator<Item = (BrokerId, Option<&PeerView>)> {
        let numbers = (0..self.me.initial_brokers).map(BrokerId::new);
        numbers
            .filter(|broker| *broker != self.me.broker)
            .map(|broker| (broker, self.peers.get(&broker)))
    }

    /// The peers that are members of a cluster.
    fn members(&self) -> impl Iterator<Item = (BrokerId, ClusterId)> {
        let member = |(broker, view): (&BrokerId, &PeerView)| {
            view.status.member().map(|member| (*broker, member.cluster))
        };
        self.peers.iter().filter_map(member)
    }
}

/// The membership of an initial broker on its first disk, whose replica id equals its broker id.
fn first_membership(broker: BrokerId, promise: Promise) -> ClusterMembership {
    ClusterMembership {
        cluster: promise.cluster,
        replica: ReplicaId::new(broker.get().into()),
        initial_brokers: Some(promise.initial_brokers),
    }
}

#[cfg(test)]
mod tests;
