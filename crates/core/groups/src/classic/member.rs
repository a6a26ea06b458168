//! One member of a classic group.

use bytes::Bytes;
use model::MemberId;
use serde::{Deserialize, Serialize};

/// An assignment protocol that a member supports, with its metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinProtocol {
    /// Its name: `range`, `cooperative-sticky`.
    pub name: String,
    /// Passed to the group leader.
    pub metadata: Bytes,
}

/// A member of a classic group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClassicMember {
    /// The static instance id (KIP-345).
    pub(crate) instance: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) session_timeout_ms: u32,
    pub(crate) rebalance_timeout_ms: u32,
    /// In order of preference.
    pub(crate) protocols: Vec<JoinProtocol>,
    /// From the group leader.
    pub(crate) assignment: Bytes,
    /// Whether it has joined the rebalance that is under way.
    pub(crate) has_joined: bool,
}

impl ClassicMember {
    /// The member's metadata for `protocol`.
    pub(crate) fn metadata(&self, protocol: &str) -> Bytes {
        let mut protocols = self.protocols.iter();
        let found = protocols.find(|one| one.name == protocol);
        found.map(|one| one.metadata.clone()).unwrap_or_default()
    }

    /// The approximate size of what it has joined with under this id.
    pub(crate) fn joined_bytes(&self, id: &MemberId) -> usize {
        let protocols = self.protocols.iter();
        let protocols = protocols.map(|it| size_of_val(it).max(it.name.len() + it.metadata.len()));
        let instance = self.instance.as_deref().unwrap_or_default();
        let names = [id.as_str(), instance, &self.client_id, &self.client_host];
        protocols.chain(names.map(str::len)).sum()
    }
}
