//! A partition's entry in the table: opening, open, failed or not local.

use std::sync::Arc;

use parking_lot::RwLock;

use super::LocalPartition;
use crate::PartitionError;

#[derive(Debug)]
pub(crate) enum PartitionSlot {
    /// This broker holds a replica.
    Local(RwLock<LocalReplicaState>),
    /// Only other brokers hold replicas.
    Elsewhere,
}

/// The state of a local replica.
#[derive(Clone, Debug)]
pub(crate) enum LocalReplicaState {
    Opening,
    Open(Arc<LocalPartition>),
    Failed {
        error: PartitionError,
        /// Whether the reconciler should try to open the replica again. Otherwise that takes a restart.
        is_retryable: bool,
    },
}

impl PartitionSlot {
    pub(crate) fn new(is_local: bool) -> Self {
        if is_local {
            Self::Local(RwLock::new(LocalReplicaState::Opening))
        } else {
            Self::Elsewhere
        }
    }

    /// Whether this broker holds a replica.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Self::Local(_))
    }

    /// The partition, if it is open here.
    pub(crate) fn open(&self) -> Option<Arc<LocalPartition>> {
        match self {
            Self::Local(state) => match &*state.read() {
                LocalReplicaState::Open(partition) => Some(partition.clone()),
                LocalReplicaState::Opening | LocalReplicaState::Failed { .. } => None,
            },
            Self::Elsewhere => None,
        }
    }

    /// `None` if this broker has no replica.
    pub(crate) fn local(&self) -> Option<LocalReplicaState> {
        match self {
            Self::Local(state) => Some(state.read().clone()),
            Self::Elsewhere => None,
        }
    }

    /// Whether the local replica could not be opened.
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.local(), Some(LocalReplicaState::Failed { .. }))
    }

    /// Whether the reconciler should try to open the local replica, for the first time or again.
    pub(crate) fn wants_opening(&self) -> bool {
        matches!(
            self.local(),
            Some(
                LocalReplicaState::Opening
                    | LocalReplicaState::Failed {
                        is_retryable: true,
                        ..
                    }
            )
        )
    }

    pub(crate) fn set(&self, to: LocalReplicaState) {
        if let Self::Local(state) = self {
            *state.write() = to;
        }
    }
}
