//! Queues: what a client declares, and the definition that results.

pub(crate) mod admission;
pub(crate) mod arguments;
pub(crate) mod settings;
pub(crate) mod storage;

use std::sync::Arc;
use std::time::Duration;

use model::{ReplicaId, TopicId, TopicName};
use queues::{QueueNumber, SharedQueueSettings};
use serde::{Deserialize, Serialize};

use crate::equivalence::{check_same_argument, check_same_field};
use crate::{ExchangePath, FieldTable, QueuePath, QueueStorage, TopologyError, TopologyErrorKind};
use arguments::{KnownArgument, QueueType, TOPIC};

/// The connection that owns an exclusive queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ConnectionOwner {
    /// Its broker.
    pub replica: ReplicaId,
    /// That broker's start counter.
    pub start: u64,
    /// Counts the broker's connections since that start.
    pub connection: u64,
}

/// A queue as a client asks for it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueDeclaration {
    /// Its name.
    pub path: QueuePath,
    /// Whether its transient messages and its deliveries are synced too. Every queue survives a restart.
    pub is_durable: bool,
    /// Whether it is deleted when its last consumer leaves.
    pub is_auto_delete: bool,
    /// The connection of an exclusive queue.
    pub owner: Option<ConnectionOwner>,
    /// Such as `x-message-ttl`. Unknown ones are stored without effect.
    pub arguments: FieldTable,
    /// The share group that reads a topic through it. The group's configs then replace arguments and policies.
    pub share_group: Option<Arc<str>>,
}

/// An existing queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueueDefinition {
    /// Its identity.
    pub number: QueueNumber,
    /// Counts from 1 and grows when a policy or a config changes the fields below.
    pub revision: u64,
    /// Its first declaration, in the stored form. See [`Self::declared_arguments`].
    pub declared: QueueDeclaration,
    /// Where its messages are.
    pub storage: QueueStorage,
    /// The settings in force.
    pub settings: SharedQueueSettings,
    /// The default length of a timed lease.
    pub lease: Duration,
    /// Where dead letters are forwarded.
    pub dead_letter_target: Option<DeadLetterTarget>,
    /// The name of the policy that applies.
    pub policy: Option<Arc<str>>,
    /// Set in the hidden queue that holds a delayed exchange's messages until they are due.
    pub delays_for: Option<Box<ExchangePath>>,
}

/// Where a queue's dead letters go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeadLetterTarget {
    /// An exchange of the queue's virtual host. It need not exist.
    Exchange {
        /// The exchange.
        name: Arc<str>,
        /// Replaces the message's routing keys.
        routing_key: Option<Arc<str>>,
    },
    /// A share group's dead-letter topic.
    Topic {
        /// The topic.
        name: TopicName,
        /// Whether the dead letter includes the record's key and value.
        copies_record: bool,
    },
}

impl QueueDeclaration {
    /// A durable list without arguments.
    pub(crate) fn plain(path: QueuePath) -> Self {
        Self {
            path,
            is_durable: true,
            is_auto_delete: false,
            owner: None,
            arguments: FieldTable::default(),
            share_group: None,
        }
    }

    /// Checks that this declaration repeats `current`.
    pub(crate) fn check_equivalent(&self, current: &Self) -> Result<(), TopologyError> {
        let path = &self.path;
        if self.share_group != current.share_group {
            let text = match &current.share_group {
                Some(group) => format!("{path} belongs to share group '{group}'; use another name"),
                None => format!("{path} is not a share group's; delete it or use another group"),
            };
            return Err(TopologyError::new(TopologyErrorKind::OtherKind, text));
        }
        if self.share_group.is_some() {
            return Ok(());
        }
        if self.owner != current.owner {
            return Err(TopologyError::locked(path));
        }
        // An exclusive queue ends with its connection, whatever the flag says.
        if self.owner.is_none() {
            check_same_field(path, "durable", self.is_durable, current.is_durable)?;
        }
        let is_auto_delete = self.is_auto_delete;
        check_same_field(path, "auto_delete", is_auto_delete, current.is_auto_delete)?;
        let (received, kind) = (QueueType::of(self)?, QueueType::of(current)?);
        check_same_field(path, "x-queue-type", received.name(), kind.name())?;
        // An application that knows only RabbitMQ's arguments can redeclare a queue that was tuned through gRPC.
        let is_optional = |key: &str| key.starts_with("x-strandline-") && key != TOPIC;
        KnownArgument::compared(kind)
            .filter(|key| !is_optional(key) || self.arguments.get(key).is_some())
            .try_for_each(|key| check_same_argument(path, key, &self.arguments, &current.arguments))
    }
}

impl QueueDefinition {
    /// Its name.
    pub fn path(&self) -> &QueuePath {
        &self.declared.path
    }

    /// The topic behind a window or a stream.
    pub fn topic(&self) -> Option<(&TopicName, TopicId)> {
        match &self.storage {
            QueueStorage::List { .. } => None,
            QueueStorage::Window { topic, id, .. } | QueueStorage::Stream { topic, id, .. } => {
                Some((topic, *id))
            }
        }
    }

    /// The topic that is created and deleted with a stream.
    pub fn own_topic(&self) -> Option<&TopicName> {
        match &self.storage {
            QueueStorage::Stream { topic, is_own, .. } => is_own.then_some(topic),
            QueueStorage::List { .. } | QueueStorage::Window { .. } => None,
        }
    }

    /// `classic`, `quorum` or `stream`.
    pub fn type_name(&self) -> &'static str {
        self.queue_type().name()
    }

    pub(crate) fn queue_type(&self) -> QueueType {
        QueueType::of(&self.declared).unwrap_or(QueueType::Classic)
    }

    /// What counts towards the limit of bytes.
    pub(crate) fn stored_bytes(&self) -> usize {
        let starts = match &self.storage {
            QueueStorage::Window { starts, .. } => size_of_val(starts.as_slice()),
            QueueStorage::List { .. } | QueueStorage::Stream { .. } => 0,
        };
        self.path().name.len() + self.declared.arguments.as_bytes().len() + starts
    }
}
