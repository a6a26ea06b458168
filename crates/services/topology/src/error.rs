//! Why a change, a lookup or a message was refused.

mod plain_words;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{ExchangePath, QueuePath};

/// A refusal.
#[derive(Clone, Debug, Error, PartialEq, Eq, Serialize, Deserialize)]
#[error("{text}")]
pub struct TopologyError {
    /// Selects a protocol's error code.
    pub kind: TopologyErrorKind,
    /// RabbitMQ's text where it has one, without the code's name before it.
    pub text: String,
}

/// The classes of refusals that protocols tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopologyErrorKind {
    /// The virtual host does not exist.
    UnknownVhost,
    /// The queue does not exist.
    UnknownQueue,
    /// The exchange does not exist.
    UnknownExchange,
    /// A declaration differs from the existing queue or exchange.
    Inequivalent,
    /// A name, argument, property, policy or config is invalid.
    InvalidArgument,
    /// No exchange type has that name.
    UnknownExchangeType,
    /// The name or the operation is reserved for the broker.
    Reserved,
    /// The queue is exclusive to another connection.
    Locked,
    /// A conditional deletion's condition does not hold.
    InUse,
    /// Something of another kind has the name.
    OtherKind,
    /// The topology has reached one of its limits.
    OverLimit,
    /// The topic that a queue is declared over does not exist.
    UnknownTopic,
}

impl TopologyError {
    pub(crate) fn new(kind: TopologyErrorKind, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { kind, text }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(TopologyErrorKind::InvalidArgument, text)
    }

    pub(crate) fn reserved(text: impl Into<String>) -> Self {
        Self::new(TopologyErrorKind::Reserved, text)
    }

    /// The refusal to use a queue with another owner.
    pub fn locked(queue: &QueuePath) -> Self {
        let text = format!(
            "cannot obtain exclusive access to locked {queue}. It could be originally declared on another \
             connection or the exclusive property value does not match that of the original declaration."
        );
        Self::new(TopologyErrorKind::Locked, text)
    }

    pub(crate) fn no_vhost(vhost: &str) -> Self {
        let text = format!("vhost '{vhost}' not found");
        Self::new(TopologyErrorKind::UnknownVhost, text)
    }

    pub(crate) fn no_queue(vhost: &str, name: &str) -> Self {
        let text = format!("no {}", QueuePath::new(vhost, name));
        Self::new(TopologyErrorKind::UnknownQueue, text)
    }

    pub(crate) fn no_exchange(vhost: &str, name: &str) -> Self {
        let text = format!("no {}", ExchangePath::new(vhost, name));
        Self::new(TopologyErrorKind::UnknownExchange, text)
    }
}
