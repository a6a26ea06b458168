//! The policies of one virtual host, in the order in which they apply.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{CompiledPolicy, TopologyPolicy};

#[derive(Clone, Debug, Default)]
pub(crate) struct RankedPolicies {
    by_name: BTreeMap<Arc<str>, Arc<CompiledPolicy>>,
    /// The highest priority comes first, and among equals the first name.
    by_rank: BTreeMap<(Reverse<i32>, Arc<str>), Arc<CompiledPolicy>>,
    /// Whether this process has derived the settings of all queues. A snapshot may hold those of an earlier version's rules.
    pub(crate) have_been_applied: bool,
}

impl RankedPolicies {
    pub(crate) fn get(&self, name: &str) -> Option<&CompiledPolicy> {
        self.by_name.get(name).map(Arc::as_ref)
    }

    /// By name.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = &CompiledPolicy> {
        self.by_name.values().map(Arc::as_ref)
    }

    /// The matching policy with the highest priority.
    pub(crate) fn best(
        &self,
        matches: impl Fn(&CompiledPolicy) -> bool,
    ) -> Option<&TopologyPolicy> {
        let best = self.by_rank.values().find(|policy| matches(policy))?;
        Some(&best.policy)
    }

    /// Returns the policy that it replaces.
    pub(crate) fn insert(&mut self, policy: Arc<CompiledPolicy>) -> Option<Arc<CompiledPolicy>> {
        let replaced = self.remove(&policy.policy.name);
        self.by_rank.insert(rank(&policy.policy), policy.clone());
        self.by_name.insert(policy.policy.name.clone(), policy);
        replaced
    }

    pub(crate) fn remove(&mut self, name: &str) -> Option<Arc<CompiledPolicy>> {
        let removed = self.by_name.remove(name)?;
        self.by_rank.remove(&rank(&removed.policy))
    }
}

impl PartialEq for RankedPolicies {
    fn eq(&self, other: &Self) -> bool {
        self.by_name == other.by_name
    }
}

fn rank(policy: &TopologyPolicy) -> (Reverse<i32>, Arc<str>) {
    (Reverse(policy.priority), policy.name.clone())
}
