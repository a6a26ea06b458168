//! Performs plans, keeping the indexes and totals in step.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use queues::QueueNumber;

use super::plan::TopologyPlan;
use super::{StoredExchange, Topology, VirtualHost};
use crate::binding::{BindingIndex, StoredBinding};
use crate::policy::CompiledPolicy;
use crate::{BindingTarget, ExchangeDefinition, QueueDefinition};

impl Topology {
    pub(super) fn perform(&mut self, plan: TopologyPlan) {
        match plan {
            TopologyPlan::Nothing(_) => {}
            TopologyPlan::AddVhost(name) => {
                self.add_empty_vhost(&name);
                for exchange in ExchangeDefinition::predeclared(&name) {
                    self.add_exchange(exchange);
                }
            }
            TopologyPlan::RemoveVhost(name) => self.remove_vhost(&name),
            TopologyPlan::PutVhostSettings(name, settings) => {
                if let Some(host) = self.vhosts.get_mut(&name) {
                    host.settings = settings;
                }
            }
            TopologyPlan::AddQueue { queue, queue_logs } => {
                self.queue_logs = queue_logs;
                self.add_queue(queue);
            }
            TopologyPlan::RemoveQueues(numbers) => {
                numbers
                    .into_iter()
                    .for_each(|number| self.remove_queue(number));
            }
            TopologyPlan::AddExchange(exchange, hidden) => {
                self.add_exchange(exchange);
                hidden.into_iter().for_each(|queue| self.add_queue(queue));
            }
            TopologyPlan::RemoveExchange(path) => {
                self.remove_exchanges(&path.vhost, vec![path.name])
            }
            TopologyPlan::AddBinding(vhost, binding) => self.add_binding(&vhost, binding),
            TopologyPlan::RemoveBinding(vhost, binding) => {
                let unused = self.remove_binding(&vhost, &binding);
                self.remove_exchanges(&vhost, unused.into_iter().collect());
            }
            TopologyPlan::PutPolicy(policy) => {
                let vhost = policy.policy.vhost.clone();
                let host = self.vhosts.get_mut(&vhost);
                let replaced = host.and_then(|host| host.policies.insert(policy.clone()));
                self.apply_policies(&vhost, &[Some(policy), replaced]);
            }
            TopologyPlan::RemovePolicy(vhost, name) => {
                let host = self.vhosts.get_mut(&vhost);
                let removed = host.and_then(|host| host.policies.remove(&name));
                self.apply_policies(&vhost, &[removed]);
            }
            TopologyPlan::PutShareConfigs { group, configs } => {
                let queues = self.share_queues(&group);
                if configs.is_empty() {
                    self.share_configs.remove(&group);
                } else {
                    self.share_configs.insert(group, configs);
                }
                self.reconfigure(queues);
            }
        }
    }

    pub(super) fn add_empty_vhost(&mut self, name: &Arc<str>) {
        let host = VirtualHost {
            name: name.clone(),
            ..VirtualHost::default()
        };
        self.vhosts.insert(name.clone(), host);
    }

    fn remove_vhost(&mut self, vhost: &str) {
        let queues: Vec<_> = self.queues(vhost, None).map(|queue| queue.number).collect();
        queues
            .into_iter()
            .for_each(|number| self.remove_queue(number));
        let exchanges = self
            .exchanges(vhost, None)
            .map(|exchange| exchange.path.name.clone());
        self.remove_exchanges(vhost, exchanges.collect());
        self.vhosts.remove(vhost);
    }

    pub(super) fn add_queue(&mut self, queue: Arc<QueueDefinition>) {
        let number = queue.number;
        self.last_queue = self.last_queue.max(number.0);
        self.totals.bytes += queue.stored_bytes();
        if let Some(owner) = queue.declared.owner {
            self.by_owner.entry(owner).or_default().insert(number);
        }
        if let Some(group) = &queue.declared.share_group {
            self.by_share_group
                .entry(group.clone())
                .or_default()
                .insert(number);
        }
        if let Some((_, topic)) = queue.topic() {
            self.on_topics.insert(number);
            self.topic_readers.add(topic);
        }
        self.put_definition(queue);
    }

    /// For an offline repair that has lost changes: gives a queue the revision that its log holds, so that the log takes
    /// the next change and no earlier one. Returns whether it had another.
    pub fn set_revision(&mut self, number: QueueNumber, revision: u64) -> bool {
        let Some(current) = self
            .by_number
            .get(&number)
            .filter(|it| it.revision != revision)
        else {
            return false;
        };
        self.put_definition(Arc::new(QueueDefinition {
            revision,
            ..QueueDefinition::clone(current)
        }));
        true
    }

    /// Stores a new queue's definition, or a new revision.
    fn put_definition(&mut self, queue: Arc<QueueDefinition>) {
        if let Some(host) = self.vhosts.get_mut(&queue.path().vhost) {
            if let Some(path) = &queue.delays_for {
                if let Some(exchange) = host.exchanges.get_mut(&path.name) {
                    exchange.delay_queue = Some(queue.clone());
                }
            } else {
                host.queues.insert(queue.path().name.clone(), queue.clone());
            }
        }
        self.by_number.insert(queue.number, queue);
    }

    fn remove_queue(&mut self, number: QueueNumber) {
        let Some(queue) = self.by_number.remove(&number) else {
            return;
        };
        self.totals.bytes -= queue.stored_bytes();
        remove_from_index(&mut self.by_owner, queue.declared.owner.as_ref(), number);
        remove_from_index(
            &mut self.by_share_group,
            queue.declared.share_group.as_ref(),
            number,
        );
        if let Some((_, topic)) = queue.topic() {
            self.on_topics.remove(&number);
            self.topic_readers.remove(topic);
        }
        if queue.delays_for.is_some() {
            return;
        }
        let path = queue.path();
        if let Some(host) = self.vhosts.get_mut(&path.vhost) {
            host.queues.remove(&path.name);
        }
        let unused = self.remove_bindings_to(&path.vhost, &BindingTarget::Queue(path.name.clone()));
        self.remove_exchanges(&path.vhost, unused);
    }

    pub(super) fn add_exchange(&mut self, definition: ExchangeDefinition) {
        let Some(host) = self.vhosts.get_mut(&definition.path.vhost) else {
            return;
        };
        self.totals.exchanges += 1;
        self.totals.bytes += definition.stored_bytes();
        let exchange = StoredExchange {
            routing_kind: definition.routing_kind(),
            alternate: host.alternate_of(&definition),
            delay_queue: None,
            bindings: BindingIndex::default(),
            definition,
        };
        host.exchanges
            .insert(exchange.definition.path.name.clone(), exchange);
    }

    /// Removes these exchanges, and the auto-delete ones that lose their last binding as a result. A chain of them
    /// may be too long for recursion.
    fn remove_exchanges(&mut self, vhost: &str, mut names: Vec<Arc<str>>) {
        while let Some(name) = names.pop() {
            let host = self.vhosts.get_mut(vhost);
            let Some(exchange) = host.and_then(|host| host.exchanges.remove(&name)) else {
                continue;
            };
            self.totals.exchanges -= 1;
            self.totals.bytes -= exchange.definition.stored_bytes();
            for binding in exchange.bindings.iter() {
                self.remove_binding(vhost, binding);
            }
            if let Some(hidden) = exchange.delay_queue {
                self.remove_queue(hidden.number);
            }
            names.extend(self.remove_bindings_to(vhost, &BindingTarget::Exchange(name)));
        }
    }

    pub(super) fn add_binding(&mut self, vhost: &str, binding: StoredBinding) {
        if let Some(host) = self.vhosts.get_mut(vhost)
            && let Some(source) = host.exchanges.get_mut(&binding.source.name)
        {
            self.totals.bindings += 1;
            self.totals.bytes += binding.stored_bytes();
            host.bindings.insert(source.bindings.insert(binding));
        }
    }

    /// Returns the source if it is an auto-delete exchange and this was its last binding.
    fn remove_binding(&mut self, vhost: &str, binding: &StoredBinding) -> Option<Arc<str>> {
        let host = self.vhosts.get_mut(vhost)?;
        let binding = host.bindings.take(binding)?;
        self.totals.bindings -= 1;
        self.totals.bytes -= binding.stored_bytes();
        let source = host.exchanges.get_mut(&binding.source.name)?;
        source.bindings.remove(&binding);
        (source.definition.is_auto_delete && source.bindings.is_empty())
            .then(|| binding.source.name.clone())
    }

    /// Returns the auto-delete exchanges that have lost their last binding.
    fn remove_bindings_to(&mut self, vhost: &str, target: &BindingTarget) -> Vec<Arc<str>> {
        let host = self.vhosts.get(vhost).into_iter();
        let bindings: Vec<_> = host
            .flat_map(|host| host.bindings_to(target))
            .cloned()
            .collect();
        bindings
            .iter()
            .filter_map(|binding| self.remove_binding(vhost, binding))
            .collect()
    }

    /// Derives the settings of the queues and exchanges that the `changed` policies match. The first change derives those
    /// of all, as earlier versions do at each change, so that replicas give the same revisions.
    fn apply_policies(&mut self, vhost: &str, changed: &[Option<Arc<CompiledPolicy>>]) {
        let Some(host) = self.vhosts.get_mut(vhost) else {
            return;
        };
        let is_first = !mem::replace(&mut host.policies.have_been_applied, true);
        let is_affected =
            |name: &str| is_first || changed.iter().flatten().any(|it| it.pattern.matches(name));
        let exchanges = host.exchanges.iter().filter(|(name, _)| is_affected(name));
        let alternates: Vec<_> = exchanges
            .map(|(name, exchange)| (name.clone(), host.alternate_of(&exchange.definition)))
            .collect();
        for (name, alternate) in alternates {
            if let Some(exchange) = host.exchanges.get_mut(&name) {
                exchange.alternate = alternate;
            }
        }
        let queues = host.queues.iter().filter(|(name, _)| is_affected(name));
        let queues = queues.map(|(_, queue)| queue.clone()).collect();
        self.reconfigure(queues);
    }

    /// Gives a new revision to those of `queues` whose settings have changed.
    fn reconfigure(&mut self, queues: Vec<Arc<QueueDefinition>>) {
        for current in queues {
            let mut queue = QueueDefinition::clone(&current);
            self.configure(&mut queue);
            if queue != *current {
                queue.revision = queue.revision.saturating_add(1);
                self.put_definition(Arc::new(queue));
            }
        }
    }

    /// Derives a queue's settings from its arguments and policy, or from its share group's configs.
    pub(super) fn configure(&self, queue: &mut QueueDefinition) {
        if let Some(group) = &queue.declared.share_group {
            return queue.configure_shared(&self.share_group_configs(group));
        }
        let (path, kind) = (queue.path(), queue.queue_type());
        let host = self.vhosts.get(&path.vhost);
        let policy = host.and_then(|host| {
            host.policies.best(|policy| {
                policy.matches_queue(&path.name, kind)
                    && !(queue.topic().is_some() && policy.policy.is_kept_from_topics())
            })
        });
        queue.configure(policy);
    }
}

fn remove_from_index<K: Ord>(
    index: &mut BTreeMap<K, BTreeSet<QueueNumber>>,
    key: Option<&K>,
    number: QueueNumber,
) {
    if let Some(key) = key
        && let Some(numbers) = index.get_mut(key)
        && numbers.remove(&number)
        && numbers.is_empty()
    {
        index.remove(key);
    }
}
