//! The topology's commands and their answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use queues::QueueNumber;
use serde::{Deserialize, Serialize};

use crate::{
    ExchangeBinding, ExchangeDefinition, ExchangePath, QueueDeclaration, QueueStorage,
    TopologyError, TopologyPolicy, VhostSettings,
};

/// A command. Each is idempotent, and deleting what does not exist succeeds.
///
/// It is stored by position: add variants at the end only.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TopologyChange {
    /// Creates a virtual host with its predeclared exchanges.
    CreateVhost(Arc<str>),
    /// Deletes a virtual host, other than the default one, with all that it holds.
    DeleteVhost(Arc<str>),
    /// Creates a queue, or checks that the existing one is equivalent.
    DeclareQueue {
        /// The queue.
        declaration: QueueDeclaration,
        /// For a list, `log` is the *count* of queue logs: the queue's number modulo it selects one.
        storage: QueueStorage,
    },
    /// Deletes queues with their bindings. A number never means a later queue of the same name.
    DeleteQueues(Vec<QueueNumber>),
    /// Creates an exchange, or checks that the existing one is equivalent.
    DeclareExchange(ExchangeDefinition),
    /// Deletes an exchange with the bindings from and to it.
    DeleteExchange {
        /// The exchange.
        path: ExchangePath,
        /// Refuse if it is the source of a binding.
        if_unused: bool,
    },
    /// Adds a binding.
    Bind(ExchangeBinding),
    /// Removes a binding. An auto-delete exchange is deleted with the last binding from it.
    Unbind(ExchangeBinding),
    /// Creates or replaces a policy.
    SetPolicy(TopologyPolicy),
    /// Deletes a policy.
    DeletePolicy {
        /// Its virtual host.
        vhost: Arc<str>,
        /// Its name.
        name: Arc<str>,
    },
    /// Changes a share group's configs, and the settings of its queues with them.
    SetShareGroupConfigs {
        /// The group, which need not exist.
        group: Arc<str>,
        /// New values, applied after `remove`.
        set: BTreeMap<String, String>,
        /// The configs that return to their defaults.
        remove: BTreeSet<String>,
    },
    /// Replaces the settings of a virtual host.
    ConfigureVhost(Arc<str>, VhostSettings),
}

impl TopologyChange {
    /// The change to propose for a client's. See [`TopologyPolicy::in_stored_form`].
    pub fn in_stored_form(self) -> Result<Self, TopologyError> {
        match self {
            Self::SetPolicy(policy) => policy.in_stored_form().map(Self::SetPolicy),
            other => Ok(other),
        }
    }
}

/// The result of an accepted change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopologyOutcome {
    /// The topology's version afterwards.
    pub version: u64,
    /// False if the topology already was as wanted.
    pub is_changed: bool,
    /// The queue of a [`TopologyChange::DeclareQueue`], new or not.
    pub queue: Option<QueueNumber>,
}

/// The answer to a change.
pub type TopologyAnswer = Result<TopologyOutcome, TopologyError>;
