//! Selects one binding by weighted rendezvous hashing (Schindelhauer and Schomaker, "Weighted distributed hash tables").
//!
//! Each destination draws a number from the hashed value and its own name, and the best draw wins. So no ring is stored,
//! the order of binding does not matter, and adding or removing a destination moves only that destination's share.
//! Brokers of all versions must agree on the winner: never change the hash.

use std::hash::Hasher;
use std::num::NonZeroU32;
use std::sync::Arc;

use bytes::Bytes;
use siphasher::sip::SipHasher13;

use super::budget::{RouteBudget, SEARCH_STEPS};
use crate::binding::StoredBinding;
use crate::state::StoredExchange;
use crate::{
    AmqpMessage, BasicProperties, BindingTarget, ExchangeKind, FieldTable, FieldValue,
    TopologyError,
};

/// The arguments of a consistent-hash exchange.
pub(crate) const HASH_ARGUMENTS: [&str; 2] = ["hash-header", "hash-property"];

/// The part of a message that an exchange hashes.
pub(crate) enum HashedPart {
    RoutingKey,
    Header(Bytes),
    MessageId,
    CorrelationId,
    Timestamp,
}

impl HashedPart {
    pub(crate) fn of(arguments: &FieldTable) -> Result<Self, TopologyError> {
        let fault = match HASH_ARGUMENTS.map(|key| arguments.get(key)) {
            [None, None] => return Ok(Self::RoutingKey),
            [Some(FieldValue::Text(name)), None] => return Ok(Self::Header(name)),
            [Some(other), None] => {
                format!("invalid type '{}' for arg 'hash-header'", other.type_name())
            }
            [None, Some(property)] => match property.as_str() {
                Some("message_id") => return Ok(Self::MessageId),
                Some("correlation_id") => return Ok(Self::CorrelationId),
                Some("timestamp") => return Ok(Self::Timestamp),
                _ => format!(
                    "Unsupported property: {property}; use message_id, correlation_id or timestamp"
                ),
            },
            [Some(_), Some(_)] => "hash-header and hash-property are mutually exclusive".to_owned(),
        };
        Err(TopologyError::invalid(fault))
    }

    /// A number counts as its digits, whatever width a client gives it.
    fn value_in(&self, message: &AmqpMessage, budget: &RouteBudget<'_>) -> Option<Bytes> {
        let properties = || {
            budget.spend(message.properties.len() / 4);
            BasicProperties::decode(&message.properties).ok()
        };
        match self {
            Self::RoutingKey => Some(message.routing_key.clone()),
            Self::Header(name) => Some(match budget.header(name)? {
                FieldValue::Text(bytes) | FieldValue::Bytes(bytes) => bytes,
                other => other.to_string().into(),
            }),
            Self::MessageId => properties()?.message_id,
            Self::CorrelationId => properties()?.correlation_id,
            Self::Timestamp => Some(properties()?.timestamp?.to_string().into()),
        }
    }
}

/// The weight that a binding's key stands for.
pub(crate) fn weight(key: &str) -> Result<NonZeroU32, TopologyError> {
    key.parse().map_err(|_| {
        TopologyError::invalid(format!(
            "The binding key must be an integer from 1 to {}, the destination's weight: '{key}'",
            u32::MAX
        ))
    })
}

/// `None` if the exchange has no binding. Messages without the hashed part share one destination, and of several bindings
/// to one destination the heaviest counts.
pub(super) fn chosen<'a>(
    exchange: &'a StoredExchange,
    message: &AmqpMessage,
    budget: &RouteBudget<'_>,
) -> Option<&'a Arc<StoredBinding>> {
    let is_weighted = exchange.routing_kind == ExchangeKind::ConsistentHash;
    let part = match is_weighted {
        true => HashedPart::of(&exchange.definition.arguments).ok()?,
        false => HashedPart::RoutingKey,
    };
    let value = SipHasher13::new().hash(&part.value_in(message, budget).unwrap_or_default());
    let scored = exchange.bindings.iter().map_while(|binding| {
        let weight = match is_weighted {
            true => weight(&binding.key).ok()?.get(),
            false => 1,
        };
        let score = draw(value, &binding.target).ln() / f64::from(weight);
        budget.spend(SEARCH_STEPS).then_some((score, binding))
    });
    let best = scored.max_by(|one, other| one.0.total_cmp(&other.0));
    best.map(|(_, binding)| binding)
}

/// Uniform in (0, 1].
fn draw(value: u64, target: &BindingTarget) -> f64 {
    let (kind, name) = match target {
        BindingTarget::Queue(name) => (0, name),
        BindingTarget::Exchange(name) => (1, name),
    };
    let mut hasher = SipHasher13::new_with_keys(value, kind);
    hasher.write(name.as_bytes());
    ((hasher.finish() >> 11) + 1) as f64 / (1_u64 << 53) as f64
}
