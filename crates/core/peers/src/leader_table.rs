//! Gossip about group leaders and broker load.
//!
//! Each broker reports only the groups that it leads or led last: the full set when a stream begins, then changes. A
//! higher term wins; within a term the leader's own report wins. The reports of a disconnected broker are kept, marked
//! with the time since it disconnected.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use model::{BrokerId, DiskHeadroom, GroupId, ReplicaId};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

/// The leader and in-sync replicas of a group in one term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupLeadership {
    /// The Raft term.
    pub term: u64,
    /// `None` if the leader of this term has stepped down.
    pub leader: Option<ReplicaId>,
    /// The voters that are not lagging.
    pub in_sync: Vec<ReplicaId>,
}

/// A leadership and the source of the report.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedLeadership {
    pub leadership: GroupLeadership,
    /// The reporting broker.
    pub by: BrokerId,
    /// Time since that broker disconnected; `None` while it is connected.
    pub disconnected_for: Option<Duration>,
}

/// A broker's load as the table knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReportedLoad {
    /// The last load that the broker reported.
    pub load: GossipedLoad,
    /// How long the broker has been disconnected, if it is.
    pub disconnected_for: Option<Duration>,
}

/// A broker's self-reported load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GossipedLoad {
    /// The bytes in use in the broker's data directory.
    pub disk_bytes: u64,
    /// The number of replicas that the broker hosts.
    pub replicas: u64,
    /// The number of its replicas that are leaders.
    pub leaders: u64,
    /// Whether the broker is transferring its leaderships away.
    pub draining: bool,
    /// The broker's replica limit; `None` from older versions.
    pub replicas_max: Option<u64>,
    /// The free bytes on the broker's disk; `None` from older versions.
    pub free_bytes: Option<u64>,
    /// The bytes that each priority may still write to the broker's disk; `None` from older versions.
    pub headroom: Option<DiskHeadroom>,
    /// Whether the queue messages waiting on the broker have reached their memory budget.
    pub is_queue_memory_full: bool,
}

/// The latest reported leader of each group, and the load of each broker.
pub struct LeaderTable {
    me: BrokerId,
    state: Mutex<LeaderTableState>,
    changed: watch::Sender<u64>,
}

#[derive(Default)]
struct LeaderTableState {
    groups: HashMap<GroupId, LeaderReport>,
    /// This broker's own reports.
    own: BTreeMap<GroupId, GroupLeadership>,
    numbers: BTreeMap<BrokerId, GossipedLoad>,
    /// When each disconnected broker was lost.
    disconnected_since: BTreeMap<BrokerId, Instant>,
    /// Updates not yet sent, by peer.
    pending: BTreeMap<BrokerId, PendingGossip>,
}

#[derive(Clone, Debug)]
struct LeaderReport {
    leadership: GroupLeadership,
    by: BrokerId,
    at: Instant,
}

#[derive(Default)]
struct PendingGossip {
    begins: bool,
    groups: BTreeSet<GroupId>,
    numbers: bool,
}

/// The next gossip update for a peer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GossipUpdate {
    /// Whether this is the first part of a full update.
    pub(crate) begins: bool,
    pub(crate) leaders: Vec<(GroupId, GroupLeadership)>,
    pub(crate) numbers: Option<GossipedLoad>,
}

impl LeaderTable {
    /// Creates an empty table for broker `me`.
    pub fn new(me: BrokerId) -> Self {
        Self {
            me,
            state: Mutex::default(),
            changed: watch::channel(0).0,
        }
    }

    /// Reports this broker's new or changed leadership of a group, or that it stepped down (`leader: None`).
    pub fn publish(&self, group: GroupId, leadership: GroupLeadership) {
        let mut state = self.state.lock();
        if state.own.get(&group) == Some(&leadership) {
            return;
        }
        // This broker never led the group, so there is nothing to retract.
        if leadership.leader.is_none() && !state.own.contains_key(&group) {
            return;
        }
        state.own.insert(group, leadership.clone());
        for unsent in state.pending.values_mut() {
            unsent.groups.insert(group);
        }
        let changed = state.take(group, leadership, self.me);
        drop(state);
        self.notify_if(changed);
    }

    /// Removes this broker's own report, after the group was deleted or its replica moved away.
    pub fn forget(&self, group: GroupId) {
        let mut state = self.state.lock();
        state.own.remove(&group);
        for unsent in state.pending.values_mut() {
            unsent.groups.remove(&group);
        }
        let was_own = state.groups.get(&group).is_some_and(|t| t.by == self.me);
        if was_own {
            state.groups.remove(&group);
        }
        drop(state);
        self.notify_if(was_own);
    }

    /// Removes the group of a deleted topic, regardless of which broker reported it.
    pub fn forget_everywhere(&self, group: GroupId) {
        self.forget(group);
        let removed = self.state.lock().groups.remove(&group).is_some();
        self.notify_if(removed);
    }

    /// Removes reports at least `age` old about groups that do not exist. A broker that has not yet seen a topic's
    /// deletion can report after [`LeaderTable::forget_everywhere`]. Younger reports may concern a topic that this
    /// broker has not seen yet.
    pub fn sweep(&self, age: Duration, exists: impl Fn(GroupId) -> bool) {
        let mut state = self.state.lock();
        let before = state.groups.len();
        state
            .groups
            .retain(|group, report| report.at.elapsed() < age || exists(*group));
        let has_changed = state.groups.len() < before;
        let LeaderTableState { groups, own, .. } = &mut *state;
        own.retain(|group, _| groups.contains_key(group));
        drop(state);
        self.notify_if(has_changed);
    }

    /// Reports this broker's load.
    pub fn publish_load(&self, numbers: GossipedLoad) {
        let mut state = self.state.lock();
        if state.numbers.insert(self.me, numbers) == Some(numbers) {
            return;
        }
        for unsent in state.pending.values_mut() {
            unsent.numbers = true;
        }
        drop(state);
        self.notify_if(true);
    }

    /// The latest report about a group.
    pub fn leader_of(&self, group: GroupId) -> Option<ReportedLeadership> {
        let state = self.state.lock();
        state.groups.get(&group).map(|report| state.show(report))
    }

    /// A broker's load and, if it is disconnected, for how long.
    pub fn load_of(&self, broker: BrokerId) -> Option<ReportedLoad> {
        let state = self.state.lock();
        Some(ReportedLoad {
            load: *state.numbers.get(&broker)?,
            disconnected_for: state.disconnected_since.get(&broker).map(Instant::elapsed),
        })
    }

    /// Subscribes to a counter of changes.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// Schedules a full update for a peer whose stream has just begun.
    pub(crate) fn begin(&self, peer: BrokerId) {
        let mut state = self.state.lock();
        let unsent = PendingGossip {
            begins: true,
            groups: state.own.keys().copied().collect(),
            numbers: state.numbers.contains_key(&self.me),
        };
        state.pending.insert(peer, unsent);
    }

    /// Schedules all of this broker's reports again for a peer. Returns false if there is no stream to it.
    pub(crate) fn repeat(&self, peer: BrokerId) -> bool {
        let state = &mut *self.state.lock();
        let Some(unsent) = state.pending.get_mut(&peer) else {
            return false;
        };
        unsent.groups.extend(state.own.keys());
        unsent.numbers |= state.numbers.contains_key(&self.me);
        true
    }

    /// Discards the pending updates of a peer whose stream has ended.
    pub(crate) fn end(&self, peer: BrokerId) {
        self.state.lock().pending.remove(&peer);
    }

    /// Takes a peer's next update, of at most `groups_max` groups.
    pub(crate) fn next_for(&self, peer: BrokerId, groups_max: usize) -> Option<GossipUpdate> {
        let mut state = self.state.lock();
        let LeaderTableState {
            pending: unsent,
            own,
            numbers,
            ..
        } = &mut *state;
        let unsent = unsent.get_mut(&peer)?;
        if !unsent.begins && unsent.groups.is_empty() && !unsent.numbers {
            return None;
        }
        let mut leaders = Vec::new();
        while leaders.len() < groups_max
            && let Some(group) = unsent.groups.pop_first()
        {
            if let Some(leadership) = own.get(&group) {
                leaders.push((group, leadership.clone()));
            }
        }
        let sends_numbers = std::mem::take(&mut unsent.numbers);
        Some(GossipUpdate {
            begins: std::mem::take(&mut unsent.begins),
            leaders,
            numbers: numbers.get(&self.me).copied().filter(|_| sends_numbers),
        })
    }

    /// Merges a peer's report of the groups that it leads.
    pub(crate) fn merge_leaders(
        &self,
        from: BrokerId,
        begins: bool,
        leaders: impl IntoIterator<Item = (GroupId, GroupLeadership)>,
    ) {
        let mut state = self.state.lock();
        let mut changed = begins;
        if begins {
            // A full update retracts every leadership that it does not repeat.
            for report in state.groups.values_mut().filter(|report| report.by == from) {
                report.leadership.leader = None;
                report.leadership.in_sync.clear();
            }
        }
        for (group, leadership) in leaders {
            changed |= state.take(group, leadership, from);
        }
        drop(state);
        self.notify_if(changed);
    }

    pub(crate) fn merge_load(&self, from: BrokerId, numbers: GossipedLoad) {
        let old = self.state.lock().numbers.insert(from, numbers);
        self.notify_if(old != Some(numbers));
    }

    /// Removes everything that a peer has reported.
    pub(crate) fn forget_broker(&self, peer: BrokerId) {
        let mut state = self.state.lock();
        state.numbers.remove(&peer);
        state.pending.remove(&peer);
        state.disconnected_since.remove(&peer);
        state.groups.retain(|_, report| report.by != peer);
        drop(state);
        self.notify_if(true);
    }

    /// Records that a peer has connected or disconnected.
    pub(crate) fn set_connected(&self, peer: BrokerId, here: bool) {
        let mut state = self.state.lock();
        let changed = if here {
            state.disconnected_since.remove(&peer).is_some()
        } else {
            state
                .disconnected_since
                .insert(peer, Instant::now())
                .is_none()
        };
        drop(state);
        self.notify_if(changed);
    }

    fn notify_if(&self, changed: bool) {
        if changed {
            self.changed.send_modify(|count| *count += 1);
        }
    }
}

impl LeaderTableState {
    /// Stores a report unless it is stale. Returns whether the table changed.
    fn take(&mut self, group: GroupId, leadership: GroupLeadership, by: BrokerId) -> bool {
        if let Some(known) = self.groups.get(&group) {
            let old = &known.leadership;
            let is_stale = leadership.term < old.term
                // Only the leader of a term can retract its leadership.
                || (leadership.term == old.term && known.by != by && leadership.leader.is_none());
            if is_stale || *old == leadership && known.by == by {
                return false;
            }
        }
        let at = Instant::now();
        self.groups
            .insert(group, LeaderReport { leadership, by, at });
        true
    }

    fn show(&self, report: &LeaderReport) -> ReportedLeadership {
        ReportedLeadership {
            leadership: report.leadership.clone(),
            by: report.by,
            disconnected_for: self
                .disconnected_since
                .get(&report.by)
                .map(Instant::elapsed),
        }
    }
}

#[cfg(test)]
mod tests;
