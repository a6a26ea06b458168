//! Provokes rare steps and injects faults during them, to cover given fault and step pairs.

use std::time::Duration;

use strandline_tests::chance::Chance;
use tokio::time::sleep;

use super::{AMBUSH_WITHIN, Injector};
use crate::coverage::{Fault, Step};

/// Maximum pairs per run; each takes about a second.
const AIMS_MAX: usize = 8;

/// Picks this run's target pairs from `STRAND_SIM_AIMS`, such as `Kill@Repair,Pause@Trim`.
pub(crate) fn wanted(chance: &mut Chance) -> Vec<(Fault, Step)> {
    let names = std::env::var("STRAND_SIM_AIMS").unwrap_or_default();
    let all = Fault::ALL
        .into_iter()
        .flat_map(|fault| Step::ALL.map(|step| (fault, step)));
    let is_named = |aim: &(Fault, Step)| names.split(',').any(|name| name == shown(aim));
    let mut named: Vec<_> = all.filter(is_named).collect();
    while named.len() > AIMS_MAX {
        named.swap_remove(chance.index(named.len()));
    }
    named
}

/// As `STRAND_SIM_AIMS` names it.
pub(crate) fn shown((fault, step): &(Fault, Step)) -> String {
    format!("{fault:?}@{step:?}")
}

impl Injector {
    /// A target pair that this run has not covered yet.
    pub(super) fn aim(&mut self) -> Option<(Fault, Step)> {
        let counts = self.counts.lock().unwrap();
        self.aims.retain(|aim| !counts.contains_key(aim));
        drop(counts);
        let aim = self.chance.index(self.aims.len());
        self.aims.get(aim).copied()
    }

    pub(super) async fn hit(&mut self, (fault, step): (Fault, Step)) {
        self.bring_about(step).await;
        if fault == Fault::ReplacedDisk {
            self.start_all().await;
        }
        if self.wait_for(step, AMBUSH_WITHIN).await {
            self.do_harm(fault).await;
        }
    }

    async fn bring_about(&mut self, step: Step) {
        match step {
            // Clients see to that.
            Step::Hibernation | Step::AppendPending | Step::Proposal => {}
            Step::Election | Step::StateElection | Step::Recovery => {
                let at = self.leader_of(step);
                self.down(at, false);
            }
            Step::SnapshotInstall => self.leave_behind().await,
            Step::MembershipChange => drop(self.inject(Fault::Reassignment).await),
            Step::Transfer => drop(self.inject(Fault::Transfer).await),
            Step::Trim => drop(self.inject(Fault::Trim).await),
            Step::Repair => {
                self.damage(Fault::Damage);
                self.restart_damaged();
            }
            Step::Truncation => self.leave_entries_behind().await,
            Step::Readmission => drop(self.inject(Fault::PowerCut).await),
        }
    }

    /// A disk is replaced only while all nodes are up, and a leader that was killed seldom is before the election ends.
    async fn start_all(&self) {
        let count = self.cluster.lock().nodes.len();
        (0..count).for_each(|at| super::start_if_down(&self.cluster, at));
        for _ in 0..100 {
            if self.cluster.lock().may_lose_a_disk() {
                return;
            }
            sleep(Duration::from_millis(2)).await;
        }
    }

    fn leader_of(&mut self, step: Step) -> usize {
        let leader = {
            let state = self.cluster.lock();
            let leader = match step {
                Step::StateElection => state.ledger_leader(),
                _ => state.leader().map(|up| up.replica),
            };
            let mut nodes = state.nodes.iter();
            nodes.position(|node| Some(node.replica) == leader)
        };
        leader.unwrap_or_else(|| self.any_node())
    }

    /// Keeps a replica down while the log start advances.
    async fn leave_behind(&mut self) {
        let at = self.any_node();
        {
            let mut state = self.cluster.lock();
            if state.nodes[at].running.is_none() {
                return;
            }
            state.kill(at, false);
        }
        for _ in 0..4 {
            sleep(Duration::from_millis(400)).await;
            self.inject(Fault::Trim).await;
        }
        super::start_if_down(&self.cluster, at);
    }

    /// Damage is found at a start at the latest.
    fn restart_damaged(&self) {
        let mut state = self.cluster.lock();
        for at in 0..state.nodes.len() {
            let node = &state.nodes[at];
            if state.damaged.contains_key(&node.replica) && node.group().is_some() {
                state.restart(at);
            }
        }
    }
}
