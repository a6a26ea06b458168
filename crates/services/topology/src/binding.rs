//! Bindings, and the index of those that leave one exchange.
//!
//! A binding is one allocation of 56 bytes. It shares its target, its source and its key with the other bindings that have them.

use std::cmp::Ordering;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::{iter, mem};

use serde::{Deserialize, Serialize};

use crate::route::budget::RouteBudget;
use crate::route::hash::weight;
use crate::route::headers::HeadersMode;
use crate::selector::JmsSelector;
use crate::{ExchangeKind, ExchangePath, FieldTable, TopologyError};

/// Where a binding leads, within its source's virtual host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BindingTarget {
    /// The queue with this name.
    Queue(Arc<str>),
    /// The exchange with this name.
    Exchange(Arc<str>),
}

/// A binding. All four fields identify it; the order of the arguments does not.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExchangeBinding {
    /// The exchange that messages come from.
    pub source: ExchangePath,
    /// Where they go.
    pub target: BindingTarget,
    /// A routing key, a topic pattern or a weight.
    pub key: Arc<str>,
    /// The headers to match, or a JMS selector.
    pub arguments: FieldTable,
}

/// Where a listing of the bindings from `source`, or of those to `target`, continues. Both sort by source, key and target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindingStart {
    /// The exchange's name.
    pub source: Arc<str>,
    /// The key.
    pub key: Arc<str>,
    /// The target.
    pub target: BindingTarget,
}

impl BindingStart {
    /// Before all bindings from an exchange.
    pub fn of_source(source: Arc<str>) -> Self {
        Self {
            source,
            ..Self::of_target(BindingTarget::Queue(Arc::default()))
        }
    }

    /// Before all bindings to a queue or an exchange.
    pub fn of_target(target: BindingTarget) -> Self {
        let (source, key) = (Arc::default(), Arc::default());
        Self {
            source,
            key,
            target,
        }
    }

    pub(crate) fn of(binding: &StoredBinding) -> Self {
        Self {
            source: binding.source.name.clone(),
            key: binding.key.clone(),
            target: BindingTarget::clone(&binding.target),
        }
    }
}

/// A binding within a virtual host. It sorts by target first, so the bindings to one target are adjacent.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StoredBinding {
    pub(crate) target: Arc<BindingTarget>,
    pub(crate) source: Arc<BindingSource>,
    pub(crate) key: Arc<str>,
    /// `None` if there are none.
    arguments: Option<Box<BindingArguments>>,
}

/// A pointer to it takes half as much as one to the name.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BindingSource {
    pub(crate) name: Arc<str>,
}

impl BindingSource {
    pub(crate) fn named(name: &Arc<str>) -> Arc<Self> {
        Arc::new(Self { name: name.clone() })
    }
}

/// Compares by its table, from which the filter follows.
#[derive(Debug)]
struct BindingArguments {
    sorted: FieldTable,
    filter: HeaderFilter,
}

#[derive(Debug)]
enum HeaderFilter {
    Nothing,
    Arguments(HeadersMode),
    Selector(JmsSelector),
}

impl StoredBinding {
    /// A value that equals the stored `binding`, for lookups.
    pub(crate) fn probe(binding: &ExchangeBinding) -> Self {
        let arguments = (!binding.arguments.is_empty()).then(|| {
            Box::new(BindingArguments {
                sorted: binding.arguments.sorted(),
                filter: HeaderFilter::Nothing,
            })
        });
        Self {
            target: Arc::new(binding.target.clone()),
            source: BindingSource::named(&binding.source.name),
            key: binding.key.clone(),
            arguments,
        }
    }

    /// The lower bound of the bindings to `target`.
    pub(crate) fn first_to(target: &BindingTarget) -> Self {
        Self {
            target: Arc::new(target.clone()),
            source: Arc::default(),
            key: Arc::default(),
            arguments: None,
        }
    }

    /// The lower bound of the bindings at `start`.
    pub(crate) fn first_at(start: &BindingStart) -> Self {
        Self {
            source: BindingSource::named(&start.source),
            key: start.key.clone(),
            ..Self::first_to(&start.target)
        }
    }

    /// Validates the arguments for a source that routes as `kind`.
    pub(crate) fn new(
        binding: &ExchangeBinding,
        kind: ExchangeKind,
    ) -> Result<Self, TopologyError> {
        let filter = match kind {
            ExchangeKind::Headers => HeaderFilter::Arguments(HeadersMode::of(&binding.arguments)?),
            ExchangeKind::JmsTopic => HeaderFilter::Selector(JmsSelector::of(&binding.arguments)?),
            ExchangeKind::ConsistentHash => weight(&binding.key).map(|_| HeaderFilter::Nothing)?,
            _ => HeaderFilter::Nothing,
        };
        let mut stored = Self::probe(binding);
        if let Some(arguments) = &mut stored.arguments {
            arguments.filter = filter;
        }
        Ok(stored)
    }

    /// Whether the binding's arguments let the budget's message pass.
    pub(crate) fn accepts(&self, budget: &RouteBudget<'_>) -> bool {
        self.arguments.as_ref().is_none_or(|own| match &own.filter {
            HeaderFilter::Nothing => true,
            _ if !budget.spend(own.sorted.as_bytes().len() / 4) => false,
            HeaderFilter::Arguments(mode) => mode.matches(&own.sorted, budget),
            HeaderFilter::Selector(selector) => selector.accepts(budget),
        })
    }

    pub(crate) fn in_vhost(&self, vhost: &Arc<str>) -> ExchangeBinding {
        let arguments = self.arguments.as_ref().map(|own| own.sorted.clone());
        ExchangeBinding {
            source: ExchangePath::new(vhost.clone(), self.source.name.clone()),
            target: BindingTarget::clone(&self.target),
            key: self.key.clone(),
            arguments: arguments.unwrap_or_default(),
        }
    }

    /// What counts towards the limit of bytes.
    pub(crate) fn stored_bytes(&self) -> usize {
        let arguments = self.arguments.as_ref();
        self.key.len() + arguments.map_or(0, |own| own.sorted.as_bytes().len())
    }
}

impl Ord for BindingArguments {
    fn cmp(&self, other: &Self) -> Ordering {
        self.sorted.cmp(&other.sorted)
    }
}

impl PartialOrd for BindingArguments {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for BindingArguments {
    fn eq(&self, other: &Self) -> bool {
        self.sorted == other.sorted
    }
}

impl Eq for BindingArguments {}

/// The bindings from one exchange, by key.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct BindingIndex(BTreeMap<Arc<str>, KeyBindings>);

/// A sorted set that is never empty. Most keys have one binding, which then needs no tree node.
#[derive(Clone, Debug, PartialEq)]
struct KeyBindings {
    least: Arc<StoredBinding>,
    /// `None` if there are none. The box makes the entry of each key a third smaller.
    #[allow(clippy::box_collection)]
    others: Option<Box<BTreeSet<Arc<StoredBinding>>>>,
}

impl KeyBindings {
    fn iter(&self) -> impl Iterator<Item = &Arc<StoredBinding>> {
        iter::once(&self.least).chain(self.others.as_deref().into_iter().flatten())
    }

    fn iter_from<'a>(
        &'a self,
        target: &BindingTarget,
    ) -> impl Iterator<Item = &'a Arc<StoredBinding>> + use<'a> {
        let least = (*self.least.target >= *target).then_some(&self.least);
        let others = self
            .others
            .as_ref()
            .map(|set| set.range(StoredBinding::first_to(target)..));
        least.into_iter().chain(others.into_iter().flatten())
    }
}

impl BindingIndex {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<StoredBinding>> {
        self.0.values().flat_map(KeyBindings::iter)
    }

    pub(crate) fn iter_from<'a>(
        &'a self,
        start: &BindingStart,
    ) -> impl Iterator<Item = &'a Arc<StoredBinding>> + use<'a> {
        let first = self
            .0
            .get(&start.key)
            .map(|set| set.iter_from(&start.target));
        let later = self
            .0
            .range::<str, _>((Bound::Excluded(&*start.key), Bound::Unbounded));
        first
            .into_iter()
            .flatten()
            .chain(later.flat_map(|(_, set)| set.iter()))
    }

    pub(crate) fn with_key<'a>(
        &'a self,
        key: &str,
    ) -> impl Iterator<Item = &'a Arc<StoredBinding>> + use<'a> {
        self.0.get(key).into_iter().flat_map(KeyBindings::iter)
    }

    /// The least key that starts with `prefix`.
    pub(crate) fn first_key_with(&self, prefix: &str) -> Option<&str> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        let (key, _) = self.0.range::<str, _>(from).next()?;
        key.starts_with(prefix).then_some(key)
    }

    /// Adds a binding that is not there yet.
    pub(crate) fn insert(&mut self, mut binding: StoredBinding) -> Arc<StoredBinding> {
        match self.0.entry(binding.key.clone()) {
            Entry::Vacant(entry) => {
                let (least, others) = (Arc::new(binding), None);
                entry.insert(KeyBindings { least, others }).least.clone()
            }
            Entry::Occupied(mut entry) => {
                binding.key = entry.key().clone();
                let (binding, set) = (Arc::new(binding), entry.get_mut());
                let mut other = binding.clone();
                if other < set.least {
                    mem::swap(&mut other, &mut set.least);
                }
                set.others.get_or_insert_default().insert(other);
                binding
            }
        }
    }

    pub(crate) fn remove(&mut self, binding: &StoredBinding) {
        let Some(set) = self.0.get_mut(&binding.key) else {
            return;
        };
        let Some(others) = &mut set.others else {
            if *set.least == *binding {
                self.0.remove(&binding.key);
            }
            return;
        };
        if *set.least != *binding {
            others.remove(binding);
        } else if let Some(next) = others.pop_first() {
            set.least = next;
        }
        set.others.take_if(|others| others.is_empty());
    }
}
