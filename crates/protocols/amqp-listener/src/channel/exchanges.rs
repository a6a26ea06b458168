//! The methods of the class `exchange`, and the audit of topology changes.

use std::fmt::Display;

use amqp_wire::{FieldTable, FieldValue, ReplyCode};
use broker::Caller;
use model::access::Operation;
use queue_service::{
    BindingTarget, ExchangeBinding, ExchangeDefinition, ExchangeKind, ExchangePath, QueueError,
    QueueRights, TopologyChange,
};

use super::AmqpChannel;
use super::queues::BindArguments;
use crate::fault::AmqpFault;

/// The arguments of an `exchange.declare` that is not passive.
pub(super) struct DeclareExchangeArguments<'a> {
    pub(super) name: &'a str,
    pub(super) kind: &'a str,
    pub(super) is_durable: bool,
    pub(super) is_auto_delete: bool,
    pub(super) is_internal: bool,
    pub(super) table: &'a FieldTable,
}

impl AmqpChannel {
    pub(super) async fn declare_exchange(
        &mut self,
        caller: &Caller,
        wanted: DeclareExchangeArguments<'_>,
    ) -> Result<(), AmqpFault> {
        let Some(kind) = ExchangeKind::from_name(wanted.kind) else {
            let text = format!("unknown exchange type '{}'", wanted.kind);
            return Err(AmqpFault::precondition(text));
        };
        let path = self.named_exchange(wanted.name)?;
        caller.check_exchange(Operation::Create, &path)?;
        let alternate = wanted.table.get("alternate-exchange");
        if let Some(name) = alternate.as_ref().and_then(FieldValue::as_str) {
            let alternate = ExchangePath::new(path.vhost.clone(), name);
            caller.check_exchange(Operation::Read, &path)?;
            caller.check_exchange(Operation::Write, &alternate)?;
        }
        let audited = (!wanted.is_auto_delete).then(|| format!("declared {path}"));
        let exchange = ExchangeDefinition {
            path,
            kind,
            is_durable: wanted.is_durable,
            is_auto_delete: wanted.is_auto_delete,
            is_internal: wanted.is_internal,
            arguments: wanted.table.clone(),
        };
        let unused = exchange.unused_arguments();
        (self.client).log_unused("exchange.declare", &exchange.path, &unused);
        let change = TopologyChange::DeclareExchange(exchange);
        self.change_topology(caller, change, audited).await
    }

    /// A passive `exchange.declare`.
    pub(super) async fn find_exchange(
        &mut self,
        caller: &Caller,
        name: &str,
    ) -> Result<(), AmqpFault> {
        let path = self.named_exchange(name)?;
        caller.check_exchange(Operation::Describe, &path)?;
        let queues = self.client.queues();
        let find = || queues.topology(|all| all.exchange(&path.vhost, &path.name).map(drop));
        if find().is_err() {
            queues.refresh_topology().await?;
        }
        Ok(find()?)
    }

    pub(super) async fn delete_exchange(
        &mut self,
        caller: &Caller,
        name: &str,
        if_unused: bool,
    ) -> Result<(), AmqpFault> {
        let path = self.named_exchange(name)?;
        caller.check_exchange(Operation::Delete, &path)?;
        let audited = (!self.is_auto_delete(&path)).then(|| format!("deleted {path}"));
        let change = TopologyChange::DeleteExchange { path, if_unused };
        self.change_topology(caller, change, audited).await
    }

    pub(super) async fn bind_exchange(
        &mut self,
        caller: &Caller,
        wanted: BindArguments<'_>,
    ) -> Result<(), AmqpFault> {
        let source = self.named_exchange(wanted.source)?;
        let destination = self.named_exchange(wanted.destination)?;
        caller.check_exchange(Operation::Read, &source)?;
        caller.check_exchange(Operation::Write, &destination)?;
        let audited = !self.is_auto_delete(&destination);
        let binding = ExchangeBinding {
            source,
            target: BindingTarget::Exchange(destination.name),
            key: wanted.key.into(),
            arguments: wanted.table.clone(),
        };
        let audited = audited.then(|| describe_binding(&binding, wanted.is_unbind));
        let change = match wanted.is_unbind {
            true => TopologyChange::Unbind(binding),
            false => TopologyChange::Bind(binding),
        };
        self.change_topology(caller, change, audited).await
    }

    /// Makes a change, and audits it as `audited` unless it had no effect.
    pub(super) async fn change_topology(
        &mut self,
        caller: &Caller,
        change: TopologyChange,
        audited: Option<String>,
    ) -> Result<(), AmqpFault> {
        if let TopologyChange::Bind(binding) = &change {
            self.log_unmatched_arguments(binding);
        }
        let changed = self.client.queues().change_topology(change).await;
        let is_unchanged = changed.as_ref().is_ok_and(|outcome| !outcome.is_changed);
        if let Some(audited) = audited.filter(|_| !is_unchanged) {
            audit(caller, &changed, audited);
        }
        changed?;
        Ok(())
    }

    /// The path of an exchange other than the default one, which can only be published to.
    pub(super) fn named_exchange(&self, name: &str) -> Result<ExchangePath, AmqpFault> {
        let path = self.client.exchange_path(name);
        if path.name.is_empty() {
            let text = "operation not permitted on the default exchange";
            return Err(AmqpFault::new(ReplyCode::AccessRefused, text));
        }
        Ok(path)
    }

    fn log_unmatched_arguments(&self, binding: &ExchangeBinding) {
        let source = &binding.source;
        let is_unmatched = !binding.arguments.is_empty()
            && self.client.queues().topology(|all| {
                let exchange = all.exchange(&source.vhost, &source.name);
                exchange.is_ok_and(|exchange| !exchange.matches_arguments())
            });
        if is_unmatched {
            let keys = binding.arguments.iter();
            let keys = keys.map(|(key, _)| String::from_utf8_lossy(&key).into_owned());
            (self.client).log_unused("bind", source, &keys.collect::<Vec<_>>());
        }
    }

    fn is_auto_delete(&self, path: &ExchangePath) -> bool {
        self.client.queues().topology(|all| {
            let exchange = all.exchange(&path.vhost, &path.name);
            exchange.is_ok_and(|exchange| exchange.is_auto_delete)
        })
    }
}

/// Audits a change that has succeeded or may have.
pub(super) fn audit<T>(caller: &Caller, outcome: &Result<T, QueueError>, change: impl Display) {
    match outcome {
        Ok(_) => caller.audit(change),
        Err(QueueError::OutcomeUnknown { .. }) => caller.audit(format_args!("may have {change}")),
        Err(_) => {}
    }
}

pub(super) fn describe_binding(binding: &ExchangeBinding, is_unbind: bool) -> String {
    let target = match &binding.target {
        BindingTarget::Queue(name) => format!("queue '{name}'"),
        BindingTarget::Exchange(name) => format!("exchange '{name}'"),
    };
    let (source, key) = (&binding.source, &binding.key);
    match is_unbind {
        true => format!("unbound {target} from {source} with key {key:?}"),
        false => format!("bound {target} to {source} with key {key:?}"),
    }
}
