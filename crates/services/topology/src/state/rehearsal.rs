//! Tries definitions out without making them.

use std::sync::Arc;

use model::{PartitionIndex, TopicId};

use crate::{
    BindingTarget, ExchangeBinding, QueueAdmission, QueueDeclaration, QueueDefinition, QueuePath,
    QueueStorage, Topology, TopologyChange, TopologyError, TopologyErrorKind, WantedStorage,
};

/// The definitions that were tried so far, and copies of what they name in the real topology. They count towards the
/// cluster's limits one at a time.
#[derive(Debug, Default)]
pub struct TopologyRehearsal {
    planned: Topology,
}

impl TopologyRehearsal {
    /// Whether a vhost, policy, exchange or binding would be created after the earlier definitions, or why it would be
    /// refused.
    pub fn create(
        &mut self,
        real: &Topology,
        change: TopologyChange,
    ) -> Result<bool, TopologyError> {
        let change = change.in_stored_form()?;
        match real.answer_without_change(&change) {
            Some(Ok(_)) => return Ok(false),
            Some(Err(error)) if !is_absence(&error) => return Err(error),
            Some(Err(_)) => {}
            None => real.admit_pattern(&change)?,
        }
        match &change {
            TopologyChange::SetPolicy(policy) => self.copy_vhost(real, &policy.vhost)?,
            TopologyChange::DeclareExchange(it) => self.copy_vhost(real, &it.path.vhost)?,
            TopologyChange::Bind(binding) => self.copy_ends(real, binding)?,
            _ => {}
        }
        Ok(self.planned.apply(&change)?.is_changed)
    }

    /// The storage that a queue would need; `None` if it exists. Call [`Self::add_queue`] if it can be had.
    pub fn admit_queue(
        &mut self,
        real: &Topology,
        declaration: &QueueDeclaration,
    ) -> Result<Option<WantedStorage>, TopologyError> {
        let in_real = match real.admit_queue(declaration) {
            Ok(QueueAdmission::Existing(_)) => return Ok(None),
            Ok(QueueAdmission::New(_, wanted)) => Some(wanted),
            Err(error) if !is_absence(&error) => return Err(error),
            Err(_) => real.storage_for(declaration).ok(),
        };
        self.copy_vhost(real, &declaration.path.vhost)?;
        Ok(match self.planned.admit_queue(declaration)? {
            QueueAdmission::Existing(_) => None,
            QueueAdmission::New(_, wanted) => Some(in_real.unwrap_or(wanted)),
        })
    }

    /// Lets later definitions find a queue.
    pub fn add_queue(&mut self, declaration: &QueueDeclaration) -> Result<(), TopologyError> {
        let QueueAdmission::New(declaration, wanted) = self.planned.admit_queue(declaration)?
        else {
            return Ok(());
        };
        let id = TopicId::from_bytes([0; 16]);
        let storage = match wanted {
            WantedStorage::List => QueueStorage::List {
                log: PartitionIndex::new(1),
            },
            WantedStorage::Window { topic, .. } => {
                let starts = Vec::new();
                QueueStorage::Window { topic, id, starts }
            }
            WantedStorage::Stream { topic, is_own, .. } => {
                QueueStorage::Stream { topic, id, is_own }
            }
        };
        let change = TopologyChange::DeclareQueue {
            declaration,
            storage,
        };
        self.planned.apply(&change).map(drop)
    }

    /// A queue that exists or would be created.
    pub fn queue(&self, real: &Topology, vhost: &str, name: &str) -> Option<Arc<QueueDefinition>> {
        let found = (real.queue(vhost, name)).or_else(|_| self.planned.queue(vhost, name));
        found.ok().cloned()
    }

    fn copy_vhost(&mut self, real: &Topology, vhost: &Arc<str>) -> Result<(), TopologyError> {
        if let Some(settings) = real.vhost_settings(vhost) {
            let configure = TopologyChange::ConfigureVhost(vhost.clone(), settings.clone());
            (self.planned).apply(&TopologyChange::CreateVhost(vhost.clone()))?;
            self.planned.apply(&configure)?;
        }
        Ok(())
    }

    fn copy_ends(
        &mut self,
        real: &Topology,
        binding: &ExchangeBinding,
    ) -> Result<(), TopologyError> {
        let vhost = &binding.source.vhost;
        self.copy_vhost(real, vhost)?;
        let mut exchanges = vec![&binding.source.name];
        match &binding.target {
            BindingTarget::Exchange(name) => exchanges.push(name),
            // Only its name matters to a binding.
            BindingTarget::Queue(name) if real.queue(vhost, name).is_ok() => {
                let path = QueuePath::new(vhost.clone(), name.clone());
                self.add_queue(&QueueDeclaration::plain(path))?;
            }
            BindingTarget::Queue(_) => {}
        }
        for name in exchanges {
            if let Ok(exchange) = real.exchange(vhost, name) {
                (self.planned).apply(&TopologyChange::DeclareExchange(exchange.clone()))?;
            }
        }
        Ok(())
    }
}

/// Whether an earlier definition may supply what is missing.
fn is_absence(error: &TopologyError) -> bool {
    use TopologyErrorKind::{UnknownExchange, UnknownQueue, UnknownVhost};
    matches!(error.kind, UnknownVhost | UnknownQueue | UnknownExchange)
}
