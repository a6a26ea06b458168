//! One member's subscription, target assignment and owned partitions.

use std::collections::{BTreeMap, BTreeSet};

use model::MemberId;
use serde::{Deserialize, Serialize};

use super::super::PartitionId;
use super::TopicSubscription;

/// The settings in a member's join request.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberSettings {
    /// The static instance id (KIP-345). The next member to join with it replaces this one, and no other partitions
    /// move.
    pub instance: Option<String>,
    pub client_id: String,
    /// The client's address as the broker sees it.
    pub client_host: String,
    pub subscription: TopicSubscription,
    pub session_timeout_ms: u32,
    /// How long the member may take to release revoked partitions.
    pub rebalance_timeout_ms: u32,
}

impl MemberSettings {
    /// Their approximate encoded size, with the member's id.
    pub(crate) fn bytes(&self, id: &MemberId) -> usize {
        let instance = self.instance.as_deref().unwrap_or_default();
        let names = [id.as_str(), instance, &self.client_id, &self.client_host];
        self.subscription.bytes() + names.map(str::len).iter().sum::<usize>()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConsumerMember {
    pub(crate) settings: MemberSettings,
    /// The member epoch: the group epoch of its latest assignment.
    pub(crate) epoch: u32,
    /// The partitions that it may process, each with the epoch of its assignment.
    pub(crate) assigned: BTreeMap<PartitionId, u32>,
    /// Revoked partitions whose release it has not acknowledged.
    pub(crate) revoking: BTreeMap<PartitionId, u32>,
    /// Its target assignment.
    pub(crate) target: BTreeSet<PartitionId>,
}

impl ConsumerMember {
    /// The sort key for range assignment.
    pub(super) fn rank(&self, id: &MemberId) -> String {
        let name = self.settings.instance.as_deref();
        name.unwrap_or(id.as_str()).to_owned()
    }

    /// Whether it owns exactly its target.
    pub(crate) fn is_reconciled(&self) -> bool {
        self.revoking.is_empty() && self.assigned.keys().eq(self.target.iter())
    }

    /// The assigned and revoking partitions.
    pub(crate) fn owned(&self) -> impl Iterator<Item = &PartitionId> {
        self.assigned.keys().chain(self.revoking.keys())
    }

    /// The epoch at which an owned partition was assigned.
    pub(crate) fn owned_since(&self, partition: &PartitionId) -> Option<u32> {
        let assigned = self.assigned.get(partition);
        assigned.or_else(|| self.revoking.get(partition)).copied()
    }

    /// The target partitions that it does not own yet.
    pub(super) fn missing(&self) -> impl Iterator<Item = &PartitionId> {
        let is_missing = |of: &&PartitionId| self.owned_since(of).is_none();
        self.target.iter().filter(is_missing)
    }

    /// Revokes partitions outside the target. Frees one at once if it was assigned by `epoch` and is not in `held`;
    /// otherwise the member must release it first.
    pub(super) fn revoke(&mut self, held: &BTreeSet<PartitionId>, epoch: u32) {
        let surplus = self
            .assigned
            .extract_if(.., |of, _| !self.target.contains(of));
        self.revoking.extend(surplus);
        // The member may by now hold a partition assigned after `epoch`.
        self.revoking
            .retain(|of, since| held.contains(of) || *since > epoch);
    }
}
