//! Decides what a change does, or why it is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::PartitionIndex;
use model::group::GROUP_NAME_BYTES_MAX;
use queues::QueueNumber;

use super::{Topology, VirtualHost};
use crate::binding::{BindingSource, StoredBinding};
use crate::exchange::{RESERVED_PREFIX, check_not_default};
use crate::limits::{self, check_argument_bytes, check_name, check_name_within, check_short};
use crate::policy::CompiledPolicy;
use crate::{
    BindingTarget, DEFAULT_VHOST, ExchangeBinding, ExchangeDefinition, ExchangeKind, ExchangePath,
    QueueDeclaration, QueueDefinition, QueueStorage, ShareGroupConfig, TopologyChange,
    TopologyError, TopologyErrorKind, TopologyPolicy, VhostSettings, WantedStorage,
};

/// A validated change. The `Arc<str>` before another field is a virtual host.
pub(super) enum TopologyPlan {
    /// With the queue that a repeated declaration names.
    Nothing(Option<QueueNumber>),
    AddVhost(Arc<str>),
    RemoveVhost(Arc<str>),
    PutVhostSettings(Arc<str>, VhostSettings),
    AddQueue {
        queue: Arc<QueueDefinition>,
        queue_logs: u32,
    },
    RemoveQueues(Vec<QueueNumber>),
    /// With the hidden queue of a delayed exchange.
    AddExchange(ExchangeDefinition, Option<Arc<QueueDefinition>>),
    RemoveExchange(ExchangePath),
    AddBinding(Arc<str>, StoredBinding),
    RemoveBinding(Arc<str>, StoredBinding),
    PutPolicy(Arc<CompiledPolicy>),
    RemovePolicy(Arc<str>, Arc<str>),
    PutShareConfigs {
        group: Arc<str>,
        configs: BTreeMap<String, String>,
    },
}

type PlanResult = Result<TopologyPlan, TopologyError>;

const NOTHING: PlanResult = Ok(TopologyPlan::Nothing(None));

impl Topology {
    /// The queue that a `declaration` in the stored form repeats, or `None` if it is valid and new.
    ///
    /// # Errors
    /// The virtual host is unknown, the queue has another owner or differs, or the declaration is invalid.
    pub fn redeclared(
        &self,
        declaration: &QueueDeclaration,
    ) -> Result<Option<Arc<QueueDefinition>>, TopologyError> {
        let path = &declaration.path;
        if let Some(current) = self.vhost(&path.vhost)?.queues.get(&path.name) {
            declaration.check_equivalent(&current.declared)?;
            return Ok(Some(current.clone()));
        }
        if let WantedStorage::Stream { is_own: true, .. } = declaration.stored_storage()? {
            // Topics have one namespace for all virtual hosts.
            let mut namesakes = self
                .vhosts
                .values()
                .filter_map(|host| host.queues.get(&path.name));
            if namesakes
                .any(|queue| matches!(queue.storage, QueueStorage::Stream { is_own: true, .. }))
            {
                let text = format!(
                    "the topic of {path} belongs to a stream in another vhost; use another name"
                );
                return Err(TopologyError::new(TopologyErrorKind::OtherKind, text));
            }
        }
        Ok(None)
    }

    /// Refuses a policy whose pattern would exceed the memory for all patterns. Only a proposer asks: replicas apply what
    /// earlier versions have accepted.
    pub fn admit_pattern(&self, change: &TopologyChange) -> Result<(), TopologyError> {
        let TopologyChange::SetPolicy(policy) = change else {
            return Ok(());
        };
        let replaced = self.vhost(&policy.vhost)?.policies.get(&policy.name);
        let freed = replaced.map_or(0, |it| it.pattern.memory());
        let added = CompiledPolicy::new(policy.clone())?.pattern.memory();
        if added <= freed {
            return Ok(());
        }
        let all = self.vhosts.values().flat_map(|host| host.policies.iter());
        let used: usize = all.map(|it| it.pattern.memory()).sum();
        limits::PATTERN_BYTES.admit(used - freed + added)
    }

    pub(super) fn plan(&self, change: &TopologyChange) -> PlanResult {
        match change {
            TopologyChange::CreateVhost(name) => self.plan_vhost(name),
            TopologyChange::DeleteVhost(name) if &**name == DEFAULT_VHOST => {
                Err(TopologyError::reserved(
                    "the default vhost '/' cannot be deleted; delete its queues and exchanges instead",
                ))
            }
            TopologyChange::DeleteVhost(name) if !self.has_vhost(name) => NOTHING,
            TopologyChange::DeleteVhost(name) => Ok(TopologyPlan::RemoveVhost(name.clone())),
            TopologyChange::ConfigureVhost(name, settings) => {
                if self.vhost(name)?.settings == *settings {
                    return NOTHING;
                }
                settings.validate()?;
                Ok(TopologyPlan::PutVhostSettings(
                    name.clone(),
                    settings.clone(),
                ))
            }
            TopologyChange::DeclareQueue {
                declaration,
                storage,
            } => self.plan_queue(declaration, storage),
            TopologyChange::DeleteQueues(numbers) => self.plan_queue_removal(numbers),
            TopologyChange::DeclareExchange(exchange) => self.plan_exchange(exchange),
            TopologyChange::DeleteExchange { path, if_unused } => {
                self.plan_exchange_removal(path, *if_unused)
            }
            TopologyChange::Bind(binding) => self.plan_binding(binding),
            TopologyChange::Unbind(binding) => {
                let (host, probe) = (self.host_of(binding)?, StoredBinding::probe(binding));
                if !host.bindings.contains(&probe) {
                    return NOTHING;
                }
                Ok(TopologyPlan::RemoveBinding(host.name.clone(), probe))
            }
            TopologyChange::SetPolicy(policy) => self.plan_policy(policy),
            TopologyChange::DeletePolicy { vhost, name } => {
                if self.vhost(vhost)?.policies.get(name).is_none() {
                    return NOTHING;
                }
                Ok(TopologyPlan::RemovePolicy(vhost.clone(), name.clone()))
            }
            TopologyChange::SetShareGroupConfigs { group, set, remove } => {
                self.plan_share_configs(group, set, remove)
            }
        }
    }

    fn plan_vhost(&self, name: &Arc<str>) -> PlanResult {
        if self.has_vhost(name) {
            return NOTHING;
        }
        check_name("vhost name", name)?;
        limits::VHOSTS.admit(self.vhosts.len() + 1)?;
        Ok(TopologyPlan::AddVhost(name.clone()))
    }

    fn plan_queue(&self, declaration: &QueueDeclaration, storage: &QueueStorage) -> PlanResult {
        if let Some(current) = self.redeclared(declaration)? {
            return Ok(TopologyPlan::Nothing(Some(current.number)));
        }
        if !declaration.stored_storage()?.is_met_by(storage) {
            let text = format!(
                "the storage of {} does not match its arguments",
                declaration.path
            );
            return Err(TopologyError::invalid(text));
        }
        let number = self.next_queue()?;
        let (storage, queue_logs) = match storage {
            QueueStorage::List { log: count } => (list_storage(number, count.get()), count.get()),
            other => (other.clone(), self.queue_logs),
        };
        let mut queue = QueueDefinition::new(number, declaration.clone(), storage);
        queue.declared.path.vhost = self.vhost(&declaration.path.vhost)?.name.clone();
        limits::BYTES.admit(self.totals.bytes + queue.stored_bytes())?;
        self.configure(&mut queue);
        let queue = Arc::new(queue);
        Ok(TopologyPlan::AddQueue { queue, queue_logs })
    }

    fn next_queue(&self) -> Result<QueueNumber, TopologyError> {
        limits::QUEUES.admit(self.by_number.len() + 1)?;
        Ok(QueueNumber(self.last_queue + 1))
    }

    /// A hidden queue is deleted only with its exchange.
    fn plan_queue_removal(&self, numbers: &[QueueNumber]) -> PlanResult {
        let existing = numbers
            .iter()
            .filter_map(|number| self.by_number.get(number));
        let visible = existing.filter(|queue| queue.delays_for.is_none());
        let numbers: Vec<_> = visible.map(|queue| queue.number).collect();
        if numbers.is_empty() {
            return NOTHING;
        }
        Ok(TopologyPlan::RemoveQueues(numbers))
    }

    fn plan_exchange(&self, exchange: &ExchangeDefinition) -> PlanResult {
        let path = &exchange.path;
        let host = self.vhost(&path.vhost)?;
        check_not_default(&path.name)?;
        if let Some(current) = host.exchanges.get(&path.name) {
            exchange.check_equivalent(&current.definition)?;
            return NOTHING;
        }
        exchange.validate()?;
        limits::EXCHANGES.admit(self.totals.exchanges + 1)?;
        limits::BYTES.admit(self.totals.bytes + exchange.stored_bytes())?;
        let mut hidden = None;
        if exchange.kind == ExchangeKind::DelayedMessage {
            let number = self.next_queue()?;
            let storage = list_storage(number, self.queue_logs);
            hidden = Some(Arc::new(QueueDefinition::delaying(number, path, storage)));
        }
        Ok(TopologyPlan::AddExchange(exchange.clone(), hidden))
    }

    fn plan_exchange_removal(&self, path: &ExchangePath, if_unused: bool) -> PlanResult {
        let host = self.vhost(&path.vhost)?;
        check_not_default(&path.name)?;
        if path.name.starts_with(RESERVED_PREFIX) {
            return Err(TopologyError::reserved(format!(
                "deletion of system {path} not allowed"
            )));
        }
        match host.exchanges.get(&path.name) {
            None => NOTHING,
            Some(exchange) if if_unused && !exchange.bindings.is_empty() => Err(
                TopologyError::new(TopologyErrorKind::InUse, format!("{path} in use")),
            ),
            Some(_) => Ok(TopologyPlan::RemoveExchange(path.clone())),
        }
    }

    /// Refuses a binding from or to the default exchange.
    fn host_of(&self, binding: &ExchangeBinding) -> Result<&VirtualHost, TopologyError> {
        let host = self.vhost(&binding.source.vhost)?;
        check_not_default(&binding.source.name)?;
        if let BindingTarget::Exchange(name) = &binding.target {
            check_not_default(name)?;
        }
        Ok(host)
    }

    fn plan_binding(&self, binding: &ExchangeBinding) -> PlanResult {
        let host = self.host_of(binding)?;
        let Some(stored) = host.new_binding(binding)? else {
            return NOTHING;
        };
        limits::BINDINGS.admit(self.totals.bindings + 1)?;
        limits::BYTES.admit(self.totals.bytes + stored.stored_bytes())?;
        Ok(TopologyPlan::AddBinding(host.name.clone(), stored))
    }

    fn plan_policy(&self, policy: &TopologyPolicy) -> PlanResult {
        match self.vhost(&policy.vhost)?.policies.get(&policy.name) {
            Some(current) if current.policy == *policy => return NOTHING,
            Some(_) => {}
            None => {
                let count: usize = self
                    .vhosts
                    .values()
                    .map(|host| host.policies.iter().len())
                    .sum();
                limits::POLICIES.admit(count + 1)?;
            }
        }
        let compiled = CompiledPolicy::new(policy.clone())?;
        Ok(TopologyPlan::PutPolicy(Arc::new(compiled)))
    }

    fn plan_share_configs(
        &self,
        group: &Arc<str>,
        set: &BTreeMap<String, String>,
        remove: &BTreeSet<String>,
    ) -> PlanResult {
        check_name_within("share group name", group, GROUP_NAME_BYTES_MAX)?;
        let current = self.share_group_configs(group);
        let mut configs = current.clone();
        for name in remove {
            configs.remove(ShareGroupConfig::named(name)?.name);
        }
        for (name, value) in set {
            ShareGroupConfig::named(name)?.check(value)?;
            configs.insert(name.clone(), value.clone());
        }
        if configs == current {
            return NOTHING;
        }
        limits::SHARE_GROUPS.admit(self.share_configs.len() + usize::from(current.is_empty()))?;
        let group = group.clone();
        Ok(TopologyPlan::PutShareConfigs { group, configs })
    }
}

impl VirtualHost {
    /// The validated binding, sharing the names of its ends, or `None` if it exists.
    pub(super) fn new_binding(
        &self,
        binding: &ExchangeBinding,
    ) -> Result<Option<StoredBinding>, TopologyError> {
        let source = self.exchange(&binding.source.name)?;
        let target = match &binding.target {
            BindingTarget::Queue(name) => {
                BindingTarget::Queue(self.queue(name)?.path().name.clone())
            }
            BindingTarget::Exchange(name) => {
                BindingTarget::Exchange(self.exchange(name)?.definition.path.name.clone())
            }
        };
        check_short("binding key", binding.key.as_bytes())?;
        check_argument_bytes(&binding.arguments)?;
        let mut stored = StoredBinding::new(binding, source.routing_kind)?;
        stored.source = match source.bindings.iter().next() {
            Some(sibling) => sibling.source.clone(),
            None => BindingSource::named(&source.definition.path.name),
        };
        // If the target has bindings, one of them is adjacent to the new one.
        let next = self.bindings.range::<StoredBinding, _>(&stored..).next();
        if next.is_some_and(|next| **next == stored) {
            return Ok(None);
        }
        let previous = || {
            self.bindings
                .range::<StoredBinding, _>(..&stored)
                .next_back()
        };
        let has_target = |other: &&Arc<StoredBinding>| other.target == stored.target;
        let sibling = (next.filter(has_target)).or_else(|| previous().filter(has_target));
        stored.target = sibling.map_or_else(|| Arc::new(target), |it| it.target.clone());
        Ok(Some(stored))
    }
}

fn list_storage(number: QueueNumber, queue_logs: u32) -> QueueStorage {
    let log = PartitionIndex::new((number.0 % u64::from(queue_logs.max(1))) as u32);
    QueueStorage::List { log }
}
