//! The order of listed bindings. A page's token holds its last position, so changes between pages skip no binding.

use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use queue_service::{BindingStart, BindingTarget, ExchangeBinding};

/// Written as `/IS_EXCHANGE/ARGUMENTS/SOURCE_BYTES/KEY_BYTES/`, then source, key and target.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BindingPosition {
    pub(super) source: Arc<str>,
    key: Arc<str>,
    is_exchange: bool,
    target: Arc<str>,
    /// A hash, because they may be too long for a URL.
    arguments: u64,
}

impl BindingPosition {
    pub(super) fn of(binding: &ExchangeBinding) -> Self {
        let (BindingTarget::Queue(target) | BindingTarget::Exchange(target)) = &binding.target;
        Self {
            source: binding.source.name.clone(),
            key: binding.key.clone(),
            is_exchange: matches!(binding.target, BindingTarget::Exchange(_)),
            target: target.clone(),
            arguments: BuildHasherDefault::<DefaultHasher>::new().hash_one(&binding.arguments),
        }
    }

    /// Where a listing continues. It may repeat the bindings that differ from this one only in their arguments.
    pub(super) fn start(&self) -> BindingStart {
        let target = match self.is_exchange {
            true => BindingTarget::Exchange(self.target.clone()),
            false => BindingTarget::Queue(self.target.clone()),
        };
        let (source, key) = (self.source.clone(), self.key.clone());
        BindingStart {
            source,
            key,
            target,
        }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('/')?;
        let [is_exchange, arguments, source, key, names] = Vec::from_iter(text.splitn(5, '/'))[..]
        else {
            return None;
        };
        let (source, names) = names.split_at_checked(source.parse().ok()?)?;
        let (key, target) = names.split_at_checked(key.parse().ok()?)?;
        Some(Self {
            source: source.into(),
            key: key.into(),
            is_exchange: is_exchange.parse().ok()?,
            target: target.into(),
            arguments: arguments.parse().ok()?,
        })
    }
}

impl fmt::Display for BindingPosition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "/{}/{}/", self.is_exchange, self.arguments)?;
        write!(out, "{}/{}/", self.source.len(), self.key.len())?;
        write!(out, "{}{}{}", self.source, self.key, self.target)
    }
}
