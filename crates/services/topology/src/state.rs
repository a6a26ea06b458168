//! The topology and the questions that it answers.
//!
//! A change has two steps: [`plan`] decides without touching anything, and [`edit`] performs the plan and cannot fail.
//! Only a change of policies and the deletion of a virtual host visit more than the things that they change.

mod edit;
mod listing;
mod plan;
pub(crate) mod rehearsal;
mod snapshot;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use queues::QueueNumber;

use crate::binding::{BindingIndex, StoredBinding};
use crate::policy::ranking::RankedPolicies;
use crate::{
    BindingTarget, ConnectionOwner, DEFAULT_VHOST, ExchangeDefinition, ExchangeKind,
    QueueDefinition, TopicReaders, TopologyAnswer, TopologyChange, TopologyError, TopologyOutcome,
    TopologyPolicy, VhostSettings,
};
use plan::TopologyPlan;

/// All virtual hosts with their exchanges, queues, bindings and policies, and the configs of share groups.
///
/// The default has the virtual host `/` with its predeclared exchanges.
#[derive(Clone, Debug, PartialEq)]
pub struct Topology {
    version: u64,
    /// The numbers from 1 to this one have been issued.
    last_queue: u64,
    /// The count of queue logs that the latest list was declared with. It places hidden queues.
    queue_logs: u32,
    vhosts: BTreeMap<Arc<str>, VirtualHost>,
    share_configs: BTreeMap<Arc<str>, BTreeMap<String, String>>,
    /// All queues, hidden ones too.
    by_number: BTreeMap<QueueNumber, Arc<QueueDefinition>>,
    by_owner: BTreeMap<ConnectionOwner, BTreeSet<QueueNumber>>,
    by_share_group: BTreeMap<Arc<str>, BTreeSet<QueueNumber>>,
    on_topics: BTreeSet<QueueNumber>,
    topic_readers: TopicReaders,
    totals: TopologyTotals,
}

/// Sums over all virtual hosts, for the limits.
#[derive(Clone, Debug, Default, PartialEq)]
struct TopologyTotals {
    exchanges: usize,
    bindings: usize,
    bytes: usize,
}

/// One namespace. Both ends of each binding exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct VirtualHost {
    name: Arc<str>,
    pub(crate) settings: VhostSettings,
    pub(crate) queues: BTreeMap<Arc<str>, Arc<QueueDefinition>>,
    pub(crate) exchanges: BTreeMap<Arc<str>, StoredExchange>,
    /// The bindings of all exchanges again, by target.
    bindings: BTreeSet<Arc<StoredBinding>>,
    policies: RankedPolicies,
}

/// An exchange, ready for routing.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StoredExchange {
    pub(crate) definition: ExchangeDefinition,
    pub(crate) routing_kind: ExchangeKind,
    pub(crate) alternate: Option<Arc<str>>,
    pub(crate) delay_queue: Option<Arc<QueueDefinition>>,
    pub(crate) bindings: BindingIndex,
}

impl Default for Topology {
    fn default() -> Self {
        let mut topology = Self::without_vhosts();
        topology.perform(TopologyPlan::AddVhost(DEFAULT_VHOST.into()));
        topology
    }
}

impl Topology {
    fn without_vhosts() -> Self {
        Self {
            version: 0,
            last_queue: 0,
            queue_logs: 1,
            vhosts: BTreeMap::new(),
            share_configs: BTreeMap::new(),
            by_number: BTreeMap::new(),
            by_owner: BTreeMap::new(),
            by_share_group: BTreeMap::new(),
            on_topics: BTreeSet::new(),
            topic_readers: TopicReaders::default(),
            totals: TopologyTotals::default(),
        }
    }

    /// Applies a change. A refused one changes nothing.
    pub fn apply(&mut self, change: &TopologyChange) -> TopologyAnswer {
        let plan = self.plan(change)?;
        let queue = match &plan {
            TopologyPlan::Nothing(queue) => return Ok(self.outcome(false, *queue)),
            TopologyPlan::AddQueue { queue, .. } => Some(queue.number),
            _ => None,
        };
        self.perform(plan);
        self.version += 1;
        Ok(self.outcome(true, queue))
    }

    /// What [`Self::apply`] would answer, if it would refuse or change nothing.
    pub fn answer_without_change(&self, change: &TopologyChange) -> Option<TopologyAnswer> {
        match self.plan(change) {
            Ok(TopologyPlan::Nothing(queue)) => Some(Ok(self.outcome(false, queue))),
            Ok(_) => None,
            Err(error) => Some(Err(error)),
        }
    }

    fn outcome(&self, is_changed: bool, queue: Option<QueueNumber>) -> TopologyOutcome {
        let version = self.version;
        TopologyOutcome {
            version,
            is_changed,
            queue,
        }
    }

    /// Counts the changes that had an effect.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Whether the virtual host exists.
    pub fn has_vhost(&self, vhost: &str) -> bool {
        self.vhosts.contains_key(vhost)
    }

    /// The virtual hosts, by name.
    pub fn vhosts(&self) -> impl Iterator<Item = &Arc<str>> {
        self.vhosts.keys()
    }

    /// The settings of a virtual host.
    pub fn vhost_settings(&self, vhost: &str) -> Option<&VhostSettings> {
        Some(&self.vhosts.get(vhost)?.settings)
    }

    pub(crate) fn vhost(&self, vhost: &str) -> Result<&VirtualHost, TopologyError> {
        self.vhosts
            .get(vhost)
            .ok_or_else(|| TopologyError::no_vhost(vhost))
    }

    /// The queue with this name. Hidden queues have none.
    pub fn queue(&self, vhost: &str, name: &str) -> Result<&Arc<QueueDefinition>, TopologyError> {
        self.vhost(vhost)?.queue(name)
    }

    /// The queue with this number, hidden or not.
    pub fn queue_by_number(&self, number: QueueNumber) -> Option<&Arc<QueueDefinition>> {
        self.by_number.get(&number)
    }

    /// The queues whose numbers follow `after`, ascending, hidden ones too.
    pub fn queues_by_number(
        &self,
        after: QueueNumber,
    ) -> impl Iterator<Item = &Arc<QueueDefinition>> {
        let later = self
            .by_number
            .range((Bound::Excluded(after), Bound::Unbounded));
        later.map(|(_, queue)| queue)
    }

    /// Whether the number was issued and its queue deleted. False for a number that this replica has not seen yet.
    pub fn was_deleted(&self, number: QueueNumber) -> bool {
        (1..=self.last_queue).contains(&number.0) && !self.by_number.contains_key(&number)
    }

    /// The queues whose names follow `after`, by name, without hidden ones.
    pub fn queues<'a>(
        &'a self,
        vhost: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = &'a Arc<QueueDefinition>> + use<'a> {
        values_after(self.vhosts.get(vhost).map(|host| &host.queues), after)
    }

    /// The connections that have exclusive queues.
    pub fn owners(&self) -> impl Iterator<Item = ConnectionOwner> {
        self.by_owner.keys().copied()
    }

    /// A connection's exclusive queues.
    pub fn owned_by(&self, owner: ConnectionOwner) -> Vec<QueueNumber> {
        self.by_owner
            .get(&owner)
            .into_iter()
            .flatten()
            .copied()
            .collect()
    }

    /// The windows and streams of all virtual hosts.
    pub fn topic_queues(&self) -> impl Iterator<Item = &Arc<QueueDefinition>> {
        self.on_topics
            .iter()
            .filter_map(|number| self.by_number.get(number))
    }

    /// How many of them each topic has.
    pub fn topic_readers(&self) -> &TopicReaders {
        &self.topic_readers
    }

    /// A share group's queues, one for each topic, oldest first.
    pub fn share_queues(&self, group: &str) -> Vec<Arc<QueueDefinition>> {
        let numbers = self.by_share_group.get(group).into_iter().flatten();
        numbers
            .filter_map(|number| self.by_number.get(number).cloned())
            .collect()
    }

    /// The share groups that have a queue, by name.
    pub fn share_groups(&self) -> Vec<Arc<str>> {
        self.by_share_group.keys().cloned().collect()
    }

    /// The share groups that have a config set, by name.
    pub fn configured_share_groups(&self) -> Vec<Arc<str>> {
        self.share_configs.keys().cloned().collect()
    }

    /// The configs that are set for a share group, without defaults.
    pub fn share_group_configs(&self, group: &str) -> BTreeMap<String, String> {
        self.share_configs.get(group).cloned().unwrap_or_default()
    }

    /// The exchange with this name.
    pub fn exchange(&self, vhost: &str, name: &str) -> Result<&ExchangeDefinition, TopologyError> {
        Ok(&self.vhost(vhost)?.exchange(name)?.definition)
    }

    /// The exchanges whose names follow `after`, by name.
    pub fn exchanges<'a>(
        &'a self,
        vhost: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = &'a ExchangeDefinition> + use<'a> {
        let exchanges = self.vhosts.get(vhost).map(|host| &host.exchanges);
        values_after(exchanges, after).map(|exchange| &exchange.definition)
    }

    /// The policy that applies to a queue.
    pub fn policy_of(&self, queue: &QueueDefinition) -> Option<&TopologyPolicy> {
        let host = self.vhosts.get(&queue.path().vhost)?;
        Some(&host.policies.get(queue.policy.as_ref()?)?.policy)
    }

    pub(crate) fn stored_policies(&self) -> impl Iterator<Item = &TopologyPolicy> {
        let compiled = self.vhosts.values().flat_map(|host| host.policies.iter());
        compiled.map(|compiled| &compiled.policy)
    }

    /// A virtual host's policies as they were given, by name.
    pub fn policies(&self, vhost: &str) -> Vec<TopologyPolicy> {
        let host = self.vhosts.get(vhost).into_iter();
        host.flat_map(|host| host.policies.iter())
            .map(|compiled| compiled.policy.clone().into_given_form())
            .collect()
    }
}

impl VirtualHost {
    fn queue(&self, name: &str) -> Result<&Arc<QueueDefinition>, TopologyError> {
        self.queues
            .get(name)
            .ok_or_else(|| TopologyError::no_queue(&self.name, name))
    }

    pub(crate) fn exchange(&self, name: &str) -> Result<&StoredExchange, TopologyError> {
        self.exchanges
            .get(name)
            .ok_or_else(|| TopologyError::no_exchange(&self.name, name))
    }

    fn bindings_to(&self, target: &BindingTarget) -> impl Iterator<Item = &Arc<StoredBinding>> {
        let from = self.bindings.range(StoredBinding::first_to(target)..);
        from.take_while(move |binding| *binding.target == *target)
    }

    fn alternate_of(&self, exchange: &ExchangeDefinition) -> Option<Arc<str>> {
        let name = &exchange.path.name;
        exchange.alternate(
            self.policies
                .best(|policy| !name.is_empty() && policy.matches_exchange(name)),
        )
    }
}

fn values_after<'a, T>(
    map: Option<&'a BTreeMap<Arc<str>, T>>,
    after: Option<&str>,
) -> impl Iterator<Item = &'a T> + use<'a, T> {
    let bounds = (
        after.map_or(Bound::Unbounded, Bound::Excluded),
        Bound::Unbounded,
    );
    let range = map.map(|map| map.range::<str, _>(bounds));
    range.into_iter().flatten().map(|(_, value)| value)
}
