//! One member of a classic group.

use bytes::Bytes;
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

    pub(crate) fn bytes(&self) -> usize {
        protocol_metadata_bytes(&self.protocols) + self.assignment.len()
    }
}

pub(crate) fn protocol_metadata_bytes(protocols: &[JoinProtocol]) -> usize {
    let sizes = protocols
        .iter()
        .map(|one| one.name.len() + one.metadata.len());
    sizes.sum()
}
