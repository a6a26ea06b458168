//! The stored form of the whole topology. Equal topologies have equal bytes.
//!
//! ```text
//! snapshot  u8 version (2; 1 is read), then in postcard's encoding: version, last queue number, count of queue logs, item*, End
//! item      for each vhost: Vhost, VhostSettings?, Policy*, Exchange*; then Queue* by number, Binding*, ShareConfigs*
//! ```
//! An item refers only to earlier ones. Indexes are rebuilt, not stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Topology;
use super::plan::TopologyPlan;
use crate::format::{after_version, expect_end, put, start, take};
use crate::policy::CompiledPolicy;
use crate::{
    ExchangeBinding, ExchangeDefinition, QueueDefinition, TopologyError, TopologyPolicy,
    VhostSettings,
};

/// No real counter gets this far, and one below it cannot overflow.
const COUNTER_MAX: u64 = u64::MAX / 2;

#[derive(Serialize, Deserialize)]
enum TopologyItem {
    End,
    Vhost(Arc<str>),
    Policy(TopologyPolicy),
    Exchange(ExchangeDefinition),
    Queue(Arc<QueueDefinition>),
    Binding(ExchangeBinding),
    ShareConfigs(Arc<str>, BTreeMap<String, String>),
    VhostSettings(Arc<str>, VhostSettings),
}

impl Topology {
    /// A snapshot.
    pub fn encode(&self) -> Bytes {
        let counters = (self.version, self.last_queue, self.queue_logs);
        let mut out = put(start(true), &counters);
        for host in self.vhosts.values() {
            out = put(out, &TopologyItem::Vhost(host.name.clone()));
            if host.settings != VhostSettings::default() {
                let item = TopologyItem::VhostSettings(host.name.clone(), host.settings.clone());
                out = put(out, &item);
            }
            for compiled in host.policies.iter() {
                out = put(out, &TopologyItem::Policy(compiled.policy.clone()));
            }
            for exchange in host.exchanges.values() {
                out = put(out, &TopologyItem::Exchange(exchange.definition.clone()));
            }
        }
        for queue in self.by_number.values() {
            out = put(out, &TopologyItem::Queue(queue.clone()));
        }
        for host in self.vhosts.values() {
            for binding in &host.bindings {
                out = put(out, &TopologyItem::Binding(binding.in_vhost(&host.name)));
            }
        }
        for (group, configs) in &self.share_configs {
            let item = TopologyItem::ShareConfigs(group.clone(), configs.clone());
            out = put(out, &item);
        }
        put(out, &TopologyItem::End).into()
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, String> {
        Self::read(bytes, Self::restore).map_err(malformed)
    }

    /// Fails unless a snapshot's items can be read. It keeps none, so it cannot tell whether they fit together.
    pub fn check(bytes: &[u8]) -> Result<(), String> {
        let read = Self::read(bytes, |_, _| Ok(()));
        read.map(drop).map_err(malformed)
    }

    fn read(
        bytes: &[u8],
        add: fn(&mut Self, TopologyItem) -> Result<(), TopologyError>,
    ) -> Result<Self, String> {
        let mut input = after_version(bytes)?;
        let mut topology = Self::without_vhosts();
        (topology.version, topology.last_queue, topology.queue_logs) = take(&mut input)?;
        if topology.version.max(topology.last_queue) > COUNTER_MAX {
            return Err("a counter is out of range".to_owned());
        }
        loop {
            match take(&mut input)? {
                TopologyItem::End => return expect_end(input).map(|()| topology),
                item => add(&mut topology, item).map_err(|error| error.text)?,
            }
        }
    }

    fn restore(&mut self, item: TopologyItem) -> Result<(), TopologyError> {
        match item {
            TopologyItem::End => {}
            TopologyItem::Vhost(name) => {
                require(!self.has_vhost(&name), "a vhost is repeated")?;
                self.add_empty_vhost(&name);
            }
            TopologyItem::VhostSettings(name, settings) => {
                self.vhost(&name)?;
                self.perform(TopologyPlan::PutVhostSettings(name, settings));
            }
            TopologyItem::Policy(policy) => {
                let host = self.vhosts.get_mut(&policy.vhost);
                let host = host.ok_or_else(|| TopologyError::no_vhost(&policy.vhost))?;
                require(host.exchanges.is_empty(), "a policy follows an exchange")?;
                host.policies.insert(Arc::new(CompiledPolicy::new(policy)?));
            }
            TopologyItem::Exchange(exchange) => {
                let exchanges = &self.vhost(&exchange.path.vhost)?.exchanges;
                require(
                    !exchanges.contains_key(&exchange.path.name),
                    "an exchange is repeated",
                )?;
                self.add_exchange(exchange);
            }
            TopologyItem::Queue(queue) => self.restore_queue(queue)?,
            TopologyItem::Binding(binding) => {
                let vhost = &binding.source.vhost;
                if let Some(stored) = self.vhost(vhost)?.new_binding(&binding)? {
                    self.add_binding(vhost, stored);
                }
            }
            TopologyItem::ShareConfigs(group, configs) => {
                self.share_configs.insert(group, configs);
            }
        }
        Ok(())
    }

    fn restore_queue(&mut self, mut queue: Arc<QueueDefinition>) -> Result<(), TopologyError> {
        let host = self.vhost(&queue.path().vhost)?;
        let is_free = match &queue.delays_for {
            Some(exchange) => host.exchange(&exchange.name)?.delay_queue.is_none(),
            None => !host.queues.contains_key(&queue.path().name),
        };
        require(is_free, "a queue is repeated")?;
        require(
            self.was_deleted(queue.number),
            "a queue number is repeated or was not issued",
        )?;
        Arc::make_mut(&mut queue).declared.path.vhost = host.name.clone();
        self.add_queue(queue);
        Ok(())
    }
}

fn malformed(cause: String) -> String {
    format!("malformed topology snapshot: {cause}")
}

fn require(condition: bool, fault: &str) -> Result<(), TopologyError> {
    condition
        .then_some(())
        .ok_or_else(|| TopologyError::invalid(fault))
}
