//! Which kind of fault was seen to hit which kind of step.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use peers::RequestKind;
use serde::{Deserialize, Serialize};

use crate::cluster::State;
use crate::ledger_truth::LedgerTruth;
use crate::node::{Boot, Node};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Fault {
    Kill,
    PowerCut,
    PowerCutOfAll,
    CrashWhileWriting,
    Partition,
    OneWayPartition,
    Isolation,
    /// Connections break.
    Reset,
    /// Messages take long.
    Delay,
    /// Urgent requests overtake others, as the transport's contract allows.
    Reordering,
    /// Requests of Raft arrive twice.
    Duplication,
    /// Replicated data arrives truncated or with a flipped bit.
    Corruption,
    Pause,
    ClockJump,
    FailingSync,
    FailingReads,
    FullDisk,
    SlowDisk,
    /// A stored bit flips.
    Damage,
    MisdirectedWrite,
    ReplacedDisk,
    Reassignment,
    Transfer,
    Trim,
}

impl Fault {
    pub(crate) const ALL: [Self; 24] = [
        Self::Kill,
        Self::PowerCut,
        Self::PowerCutOfAll,
        Self::CrashWhileWriting,
        Self::Partition,
        Self::OneWayPartition,
        Self::Isolation,
        Self::Reset,
        Self::Delay,
        Self::Reordering,
        Self::Duplication,
        Self::Corruption,
        Self::Pause,
        Self::ClockJump,
        Self::FailingSync,
        Self::FailingReads,
        Self::FullDisk,
        Self::SlowDisk,
        Self::Damage,
        Self::MisdirectedWrite,
        Self::ReplacedDisk,
        Self::Reassignment,
        Self::Transfer,
        Self::Trim,
    ];
}

/// What the cluster was doing when a fault hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Entries wait for their quorum.
    AppendPending,
    /// No leader serves.
    Election,
    /// A snapshot is on its way.
    SnapshotInstall,
    MembershipChange,
    Transfer,
    Trim,
    /// A replica is being opened.
    Recovery,
    /// A replica's log is being repaired.
    Repair,
    /// A replica has just truncated its log.
    Truncation,
    /// A replica recovers acknowledged entries that it may have lost.
    Readmission,
    /// Proposals to the state group wait for their answer.
    Proposal,
    /// No leader serves the state group.
    StateElection,
    /// A follower hibernates.
    Hibernation,
}

impl Step {
    pub(crate) const ALL: [Self; 13] = [
        Self::AppendPending,
        Self::Election,
        Self::SnapshotInstall,
        Self::MembershipChange,
        Self::Transfer,
        Self::Trim,
        Self::Recovery,
        Self::Repair,
        Self::Truncation,
        Self::Readmission,
        Self::Proposal,
        Self::StateElection,
        Self::Hibernation,
    ];
}

/// How often each fault met each step.
pub(crate) type Counts = BTreeMap<(Fault, Step), u64>;

/// The operator's running actions.
#[derive(Clone, Default)]
pub(crate) struct Activity(Arc<Mutex<BTreeMap<Step, u64>>>, Arc<Mutex<LedgerTruth>>);

/// Marks an action as running until dropped.
pub(crate) struct GoingOn(Activity, Step);

impl Activity {
    pub(crate) fn of(ledger: Arc<Mutex<LedgerTruth>>) -> Self {
        Self(Arc::default(), ledger)
    }

    pub(crate) fn begin(&self, step: Step) -> GoingOn {
        *self.0.lock().unwrap().entry(step).or_default() += 1;
        GoingOn(self.clone(), step)
    }

    fn is_on(&self, step: Step) -> bool {
        self.0
            .lock()
            .unwrap()
            .get(&step)
            .is_some_and(|count| *count > 0)
    }

    /// The steps in progress.
    pub(crate) fn steps(&self, state: &State) -> Vec<Step> {
        let now = |step: &Step| self.is_met(*step, state);
        Step::ALL.into_iter().filter(now).collect()
    }

    /// The node on which a node-local step is in progress.
    pub(crate) fn node_of(step: Step, state: &State) -> Option<usize> {
        let mut nodes = state.nodes.iter();
        match step {
            Step::Recovery => nodes.position(|node| matches!(node.boot(), Some(Boot::Opening))),
            Step::Repair => nodes.position(|node| matches!(node.boot(), Some(Boot::Repairing))),
            Step::Truncation => nodes.position(Node::was_cut_lately),
            Step::Readmission => nodes.position(Node::is_in_doubt),
            _ => None,
        }
    }

    /// Whether `step` is in progress.
    pub(crate) fn is_met(&self, step: Step, state: &State) -> bool {
        let serving = || state.up().filter(|found| found.status.serves);
        match step {
            Step::AppendPending => serving().any(|f| f.status.log_end > f.status.high_watermark),
            Step::Election => serving().next().is_none(),
            Step::SnapshotInstall => state.world.network.in_flight(RequestKind::Snapshot) > 0,
            Step::MembershipChange => state.plan.is_moving(),
            Step::Transfer | Step::Trim => self.is_on(step),
            Step::Proposal => self.1.lock().unwrap().is_pending(),
            Step::Hibernation => state.up().any(|f| !f.status.serves && f.group.hibernates()),
            Step::StateElection => state.ledger_leader().is_none(),
            Step::Recovery | Step::Repair | Step::Truncation | Step::Readmission => {
                Self::node_of(step, state).is_some()
            }
        }
    }
}

impl Drop for GoingOn {
    fn drop(&mut self) {
        *self.0.0.lock().unwrap().entry(self.1).or_default() -= 1;
    }
}
