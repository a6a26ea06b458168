//! One uninterrupted period as coordinator: the requests that wait, and the rounds that decide them.
//!
//! A round decides the pending requests against the applied state and yields all changes as one entry, so a thousand
//! offset commits cost one sync. The next round must start after that entry is applied: no decision depends on
//! uncommitted state. A parked request is decided again when its group changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use metadata::{ChangeError, ClusterState};
use model::{GroupName, Timestamp};
use tokio::time::Instant;

use crate::delete::expire_offsets;
use crate::machine::{APPLIED, GroupsMachine, encode};
use crate::request::DecisionContext;
use crate::round::{CoordinatorRound, RoundOutcome};
use crate::sessions::{MemberSessions, TICK};
use crate::state::CoordinatorEntry;
use crate::work::CoordinatorWork;

/// How often old offsets and unused groups are expired.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

/// How many requests one round takes.
pub const ROUND_REQUESTS_MAX: usize = 4_096;

/// Limits how long a round decides requests, and checks topics, while it holds the state locks.
const ROUND_TIME_MAX: Duration = Duration::from_millis(20);

/// The most bytes of an entry: it is sent in one message.
const ENTRY_BYTES_MAX: usize = 16 << 20;

/// What a round is decided against.
pub struct RoundInputs<'a> {
    /// The coordinator's applied state.
    pub machine: &'a GroupsMachine,
    /// The applied metadata.
    pub cluster: &'a ClusterState,
    /// The wall clock.
    pub time: Timestamp,
    /// How long the offsets of a group without members are kept.
    pub offsets_retention: Duration,
    /// The most memory of this coordinator's committed offsets.
    pub offset_bytes_max: u64,
    /// The most memory of this coordinator's members.
    pub member_bytes_max: usize,
}

/// The changes of one round, to be replicated.
pub struct DecidedRound(RoundOutcome);

impl DecidedRound {
    /// How many offsets were refused for lack of memory.
    pub fn refused_offsets(&self) -> u64 {
        self.0.refused_offsets
    }

    /// Encodes the changes as one entry; `None` without changes. `metadata` is the applied index of the metadata.
    pub fn entry(&mut self, metadata: u64) -> Result<Option<Bytes>, ChangeError> {
        if self.0.changes.is_empty() {
            return Ok(None);
        }
        let entry = CoordinatorEntry {
            version: self.0.version,
            metadata,
            changes: std::mem::take(&mut self.0.changes),
        };
        let too_large = |reason| ChangeError::TooLarge { reason };
        let bytes = encode(&entry).map_err(too_large)?;
        if bytes.len() > ENTRY_BYTES_MAX {
            let (bytes, limit) = (bytes.len(), ENTRY_BYTES_MAX);
            return Err(too_large(format!(
                "{bytes} bytes at once, the limit is {limit}"
            )));
        }
        Ok(Some(bytes))
    }
}

/// The in-memory state of a coordinator.
pub struct CoordinatorTenure {
    sessions: MemberSessions,
    /// Requests parked until their group changes.
    parked: BTreeMap<GroupName, Vec<Box<dyn CoordinatorWork>>>,
    /// Requests decided but not yet committed or confirmed.
    decided: Vec<Box<dyn CoordinatorWork>>,
    /// Groups that have changed in the last round.
    changed: BTreeSet<GroupName>,
    /// Taken from the queue, and not yet decided.
    pub waiting: Vec<Box<dyn CoordinatorWork>>,
    /// Groups to check for topic changes.
    topics_to_check: BTreeSet<GroupName>,
    /// Groups whose target assignment is stale.
    pending_targets: BTreeSet<GroupName>,
    /// The version of the state whose members all have sessions.
    known_version: Option<u64>,
    /// When parked requests are next checked.
    next_check: Instant,
    next_expiry: Instant,
    /// Whether a transaction may time out.
    has_transactions: bool,
}

impl CoordinatorTenure {
    /// A tenure without requests or sessions. Its first round adopts the stored members.
    pub fn begin(now: Instant) -> Self {
        Self {
            sessions: MemberSessions::default(),
            parked: BTreeMap::new(),
            decided: Vec::new(),
            changed: BTreeSet::new(),
            waiting: Vec::new(),
            topics_to_check: BTreeSet::new(),
            pending_targets: BTreeSet::new(),
            known_version: None,
            next_check: now,
            has_transactions: false,
            next_expiry: now + EXPIRY_INTERVAL,
        }
    }

    /// Fails all pending requests, so that clients retry at the new coordinator.
    pub fn end(self, reason: &ChangeError) {
        let held = self.parked.into_values().flatten();
        for work in held.chain(self.waiting) {
            work.refuse(reason);
        }
        // Their entry may still commit.
        for work in self.decided {
            work.refuse(&ChangeError::OutcomeUnknown);
        }
    }

    /// Whether the groups of the last [`Self::check_topics`] are not all checked yet.
    pub fn is_checking_topics(&self) -> bool {
        !self.topics_to_check.is_empty()
    }

    /// Makes the next rounds check every group that the coordinator assigns to for changes of its topics.
    pub fn check_topics(&mut self, machine: &GroupsMachine) {
        let groups = machine.groups().groups.iter();
        let assigned = groups.filter(|(_, kept)| !kept.group.consumer.members.is_empty());
        self.topics_to_check = assigned.map(|(name, _)| name.clone()).collect();
    }

    /// Decides all that can be decided now.
    pub fn decide(&mut self, inputs: &RoundInputs<'_>) -> DecidedRound {
        let now = Instant::now();
        let state = inputs.machine.groups();
        let mut round = CoordinatorRound::new(
            state,
            inputs.cluster,
            (now, inputs.time),
            inputs.offset_bytes_max,
        );
        round.member_bytes_max = inputs.member_bytes_max;
        if self.known_version != Some(state.version) {
            // A member may have joined in an entry whose outcome was unknown.
            self.sessions.adopt(state, now);
            self.known_version = Some(state.version);
            let groups = state.groups.iter();
            let stale = groups.filter(|(_, kept)| kept.group.consumer.is_target_stale);
            self.pending_targets = stale.map(|(name, _)| name.clone()).collect();
        }
        if now >= self.next_expiry {
            expire_offsets(&mut round, inputs.offsets_retention);
            // A full round has left some for the next pass.
            self.next_expiry = now
                + if round.is_full() {
                    TICK
                } else {
                    EXPIRY_INTERVAL
                };
        }
        self.sessions.expire(&mut round);
        round.expire_transactions();
        let mut work = self.wake(now);
        work.append(&mut self.waiting);
        let mut work = work.into_iter();
        // The timers visit every member. If their time counted, many members would leave none for requests.
        let began = Instant::now();
        while !round.is_full()
            && began.elapsed() < ROUND_TIME_MAX
            && let Some(one) = work.next()
        {
            self.decide_request(one, &mut round);
        }
        self.waiting = work.collect();
        // The next transaction begins in the round that ends the last.
        for id in std::mem::take(&mut round.transactions.completed) {
            for one in self.parked.remove(id.coordinator_key()).unwrap_or_default() {
                match round.is_full() {
                    true => self.waiting.push(one),
                    false => self.decide_request(one, &mut round),
                }
            }
        }
        self.has_transactions =
            !state.transactions.ongoing.is_empty() || !round.transactions.is_empty();
        self.notice_topics(&mut round);
        // Compute targets in this round, so that parked joins and heartbeats get their new assignments at once.
        self.pending_targets
            .append(&mut round.take_pending_targets());
        while round.can_compute_target()
            && let Some(name) = self.pending_targets.pop_first()
        {
            round.compute_target_assignment(&name);
            for one in self.parked.remove(&name).unwrap_or_default() {
                self.decide_request(one, &mut round);
            }
        }
        let mut outcome = round.decided();
        self.changed = std::mem::take(&mut outcome.changed);
        DecidedRound(outcome)
    }

    /// Whether the round has responses to send.
    pub fn has_responses(&self) -> bool {
        !self.decided.is_empty()
    }

    /// Whether one of the round's responses needs a quorum to confirm the leadership.
    pub fn has_reads(&self) -> bool {
        self.decided.iter().any(|work| work.is_read())
    }

    /// Takes the result of applying the round's entry.
    pub fn applied(&mut self, round: DecidedRound, result: &[u8]) -> Result<(), ChangeError> {
        if result != APPLIED {
            // An entry whose outcome was unknown was applied first.
            return Err(ChangeError::NotLeader { leader: None });
        }
        self.known_version = Some(round.0.version + 1);
        Ok(())
    }

    /// Sends the round's responses, or its error. No heartbeat was processed while it `took` to commit.
    pub fn finish_round(&mut self, outcome: &Result<(), ChangeError>, took: Duration) {
        self.sessions.extend_all(took);
        if outcome.is_err() {
            // A parked join takes its member for stored.
            for name in std::mem::take(&mut self.changed) {
                self.decided
                    .extend(self.parked.remove(&name).unwrap_or_default());
            }
        }
        for work in self.decided.drain(..) {
            match outcome {
                Ok(()) => work.answer(),
                Err(reason) => work.refuse(reason),
            }
        }
    }

    /// After a round without effect: the next one decides everything again.
    pub fn start_over(&mut self) {
        self.known_version = None;
        let held = std::mem::take(&mut self.parked);
        self.waiting.extend(held.into_values().flatten());
    }

    /// Whether the next round has work without any new request.
    pub fn is_busy(&self) -> bool {
        let has_more = self.is_checking_topics() || !self.pending_targets.is_empty();
        has_more || !self.changed.is_empty() || !self.waiting.is_empty()
    }

    /// Whether sessions, transactions or parked requests need a round every [`TICK`].
    pub fn needs_ticks(&self) -> bool {
        self.sessions.has_timers() || self.has_transactions || !self.parked.is_empty()
    }

    /// When a round must expire old offsets.
    pub fn next_expiry(&self) -> Instant {
        self.next_expiry
    }

    /// Skips a request whose caller has disconnected.
    fn decide_request(
        &mut self,
        mut work: Box<dyn CoordinatorWork>,
        round: &mut CoordinatorRound<'_>,
    ) {
        if work.is_abandoned() {
            return work.lose(&mut self.sessions, round.now);
        }
        let mut context = DecisionContext {
            round,
            sessions: &mut self.sessions,
        };
        if work.decide(&mut context) {
            self.decided.push(work);
        } else {
            let held = self.parked.entry(work.group().clone());
            held.or_default().push(work);
        }
    }

    /// Invalidates the target assignment of groups whose topics were created, deleted or extended.
    fn notice_topics(&mut self, round: &mut CoordinatorRound<'_>) {
        let began = Instant::now();
        while !round.is_full()
            && began.elapsed() < ROUND_TIME_MAX
            && let Some(name) = self.topics_to_check.pop_first()
        {
            let consumer = round.group(&name).map(|group| &group.consumer);
            let is_unaware = consumer.is_some_and(|consumer| {
                !consumer.members.is_empty() && !consumer.knows_topics(round.cluster)
            });
            if is_unaware {
                round.invalidate_target(&name);
            }
        }
    }

    /// Takes the parked requests whose group changed, whose deadline passed or whose caller disconnected.
    fn wake(&mut self, now: Instant) -> Vec<Box<dyn CoordinatorWork>> {
        let changed = std::mem::take(&mut self.changed);
        let held = &mut self.parked;
        let of_changed = changed.iter().filter_map(|name| held.remove(name));
        let mut woken: Vec<_> = of_changed.flatten().collect();
        if now >= self.next_check {
            self.next_check = now + TICK;
            let is_due = |work: &mut Box<dyn CoordinatorWork>| {
                work.is_abandoned() || work.ask_again_at().is_some_and(|at| at <= now)
            };
            for held in held.values_mut() {
                woken.extend(held.extract_if(.., is_due));
            }
            held.retain(|_, held| !held.is_empty());
        }
        woken
    }
}
