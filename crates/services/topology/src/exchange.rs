//! Exchanges: their types and declarations.

use std::sync::Arc;

use model::exchange::{ExchangeKind, PREDECLARED_EXCHANGES};
use serde::{Deserialize, Serialize};

use crate::equivalence::{check_same_argument, check_same_field};
use crate::limits::{check_argument_bytes, check_name};
use crate::route::hash::{HASH_ARGUMENTS, HashedPart};
use crate::{ExchangePath, FieldTable, TopologyError, TopologyPolicy};

/// The argument and policy key that names the exchange for messages that match no binding.
pub(crate) const ALTERNATE_EXCHANGE: &str = "alternate-exchange";
const DELAYED_TYPE: &str = "x-delayed-type";
pub(crate) const RESERVED_PREFIX: &str = "amq.";

/// An exchange as it was declared.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExchangeDefinition {
    /// Its name.
    pub path: ExchangePath,
    /// Its type.
    pub kind: ExchangeKind,
    /// Stored and compared only: every exchange survives a restart.
    pub is_durable: bool,
    /// Whether it is deleted with the last binding from it.
    pub is_auto_delete: bool,
    /// Whether clients may not publish to it.
    pub is_internal: bool,
    /// Such as `alternate-exchange`. Unknown ones are stored without effect.
    pub arguments: FieldTable,
}

impl ExchangeDefinition {
    /// The exchanges of a new virtual host.
    pub(crate) fn predeclared(vhost: &Arc<str>) -> [Self; 7] {
        PREDECLARED_EXCHANGES.map(|(name, kind, is_internal)| Self {
            path: ExchangePath::new(vhost.clone(), name),
            kind,
            is_durable: true,
            is_auto_delete: false,
            is_internal,
            arguments: FieldTable::default(),
        })
    }

    /// The names of the arguments that are stored without effect.
    pub fn unused_arguments(&self) -> Vec<String> {
        let is_delayed = self.kind == ExchangeKind::DelayedMessage;
        let is_hashing = self.routing_kind() == ExchangeKind::ConsistentHash;
        let keys = self.arguments.iter().map(|(key, _)| key);
        keys.filter(|key| key != ALTERNATE_EXCHANGE && !(is_delayed && key == DELAYED_TYPE))
            .filter(|key| !(is_hashing && HASH_ARGUMENTS.iter().any(|known| key == known)))
            .map(|key| String::from_utf8_lossy(&key).into_owned())
            .collect()
    }

    /// Whether it routes by the arguments of its bindings.
    pub fn matches_arguments(&self) -> bool {
        matches!(
            self.routing_kind(),
            ExchangeKind::Headers | ExchangeKind::JmsTopic
        )
    }

    /// Whether it routes by a hash, which the first format cannot express.
    pub(crate) fn is_hashing(&self) -> bool {
        matches!(
            self.routing_kind(),
            ExchangeKind::ConsistentHash | ExchangeKind::ModulusHash
        )
    }

    /// Checks a client's declaration of a new exchange.
    pub(crate) fn validate(&self) -> Result<(), TopologyError> {
        let path = &self.path;
        check_name("exchange name", &path.name)?;
        if path.name.starts_with(RESERVED_PREFIX) {
            return Err(TopologyError::reserved(format!(
                "exchange name '{}' contains reserved prefix 'amq.*'",
                path.name
            )));
        }
        check_argument_bytes(&self.arguments)?;
        match self.arguments.get(ALTERNATE_EXCHANGE) {
            Some(value) if value.as_str().is_none() => Err(TopologyError::invalid(format!(
                "invalid type '{}' for arg '{ALTERNATE_EXCHANGE}' in {path}",
                value.type_name()
            ))),
            _ if self.routing_kind() == ExchangeKind::DelayedMessage => {
                Err(TopologyError::invalid(
                    "Invalid argument, 'x-delayed-type' must be an existing exchange type",
                ))
            }
            _ if self.routing_kind() == ExchangeKind::ConsistentHash => {
                HashedPart::of(&self.arguments).map(drop)
            }
            _ => Ok(()),
        }
    }

    /// Checks that this declaration repeats `current`.
    pub(crate) fn check_equivalent(&self, current: &Self) -> Result<(), TopologyError> {
        let path = &self.path;
        check_same_field(path, "type", self.kind.name(), current.kind.name())?;
        for (field, received, current) in [
            ("durable", self.is_durable, current.is_durable),
            ("auto_delete", self.is_auto_delete, current.is_auto_delete),
            ("internal", self.is_internal, current.is_internal),
        ] {
            check_same_field(path, field, received, current)?;
        }
        let same = |key| check_same_argument(path, key, &self.arguments, &current.arguments);
        if self.kind == ExchangeKind::DelayedMessage {
            same(DELAYED_TYPE)?;
        }
        same(ALTERNATE_EXCHANGE)
    }

    /// The type that selects bindings: a delayed exchange's inner type, if it names one.
    pub(crate) fn routing_kind(&self) -> ExchangeKind {
        if self.kind != ExchangeKind::DelayedMessage {
            return self.kind;
        }
        let inner = self.arguments.get(DELAYED_TYPE);
        inner
            .and_then(|name| ExchangeKind::from_name(name.as_str()?))
            .unwrap_or(self.kind)
    }

    /// The alternate exchange in force: the argument's, else the policy's.
    pub(crate) fn alternate(&self, policy: Option<&TopologyPolicy>) -> Option<Arc<str>> {
        let own = self.arguments.get(ALTERNATE_EXCHANGE);
        let value = own.or_else(|| policy?.definition.get(ALTERNATE_EXCHANGE))?;
        let name = value.as_str().filter(|name| !name.is_empty())?;
        Some(name.into())
    }

    /// What counts towards the limit of bytes.
    pub(crate) fn stored_bytes(&self) -> usize {
        self.path.name.len() + self.arguments.as_bytes().len()
    }
}

pub(crate) fn check_not_default(name: &str) -> Result<(), TopologyError> {
    match name {
        "" => Err(TopologyError::reserved(
            "operation not permitted on the default exchange",
        )),
        _ => Ok(()),
    }
}
