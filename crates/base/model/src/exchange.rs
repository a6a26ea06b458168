//! The types of exchanges and the predeclared exchanges, for the broker, the command line and the console alike.

use serde::{Deserialize, Serialize};

/// How an exchange selects bindings. It is stored by position: add a type last, with a new topology format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExchangeKind {
    /// Those whose key is the routing key.
    Direct,
    /// All.
    Fanout,
    /// Those whose key, a pattern with `*` and `#`, matches the routing key.
    Topic,
    /// Those whose arguments match the headers.
    Headers,
    /// Those whose JMS selector accepts the headers.
    JmsTopic,
    /// As the type in its argument `x-delayed-type`, after the milliseconds in the header `x-delay`.
    DelayedMessage,
    /// One, by a hash of the message. A binding's key is its weight.
    ConsistentHash,
    /// The same by the routing key, with equal weights.
    ModulusHash,
}

impl ExchangeKind {
    /// Every type.
    pub const ALL: [Self; 8] = [
        Self::Direct,
        Self::Fanout,
        Self::Topic,
        Self::Headers,
        Self::JmsTopic,
        Self::DelayedMessage,
        Self::ConsistentHash,
        Self::ModulusHash,
    ];

    /// The type with this name in `exchange.declare`.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// The name in `exchange.declare`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Direct => "direct",
            Self::Fanout => "fanout",
            Self::Topic => "topic",
            Self::Headers => "headers",
            Self::JmsTopic => "x-jms-topic",
            Self::DelayedMessage => "x-delayed-message",
            Self::ConsistentHash => "x-consistent-hash",
            Self::ModulusHash => "x-modulus-hash",
        }
    }
}

/// The exchanges that every virtual host has: name, type, and whether it is internal.
pub const PREDECLARED_EXCHANGES: [(&str, ExchangeKind, bool); 7] = [
    ("", ExchangeKind::Direct, false),
    ("amq.direct", ExchangeKind::Direct, false),
    ("amq.fanout", ExchangeKind::Fanout, false),
    ("amq.headers", ExchangeKind::Headers, false),
    ("amq.match", ExchangeKind::Headers, false),
    ("amq.rabbitmq.trace", ExchangeKind::Topic, true),
    ("amq.topic", ExchangeKind::Topic, false),
];

/// The key that keeps a policy from matching windows. It needs topology format 2.
pub const KEPT_FROM_TOPICS: &str = "ha-strandline-no-topics";
