//! The methods of the class `queue`. Each checks the caller's right before it looks a name up.

use std::borrow::Cow;
use std::sync::Arc;

use amqp_wire::{AmqpMethod, FieldTable, ReplyCode};
use broker::Caller;
use model::access::{Operation, QuotaKey};
use queue_service::{
    BindingTarget, ExchangeBinding, QueueDeclaration, QueueDeclared, QueueDefinition, QueueError,
    QueuePath, QueueRights, TopologyChange, TopologyError, TopologyErrorKind,
};

use super::consumer_arguments::{CONSUMER_TIMEOUT, millis};
use super::exchanges::{audit, describe_binding};
use super::{AmqpChannel, generated_name};
use crate::fault::{AmqpFault, is_missing_queue};
use crate::reply_to::{REPLY_QUEUE, has_reply_consumer};

/// The arguments of `queue.declare`.
pub(super) struct DeclareQueueArguments<'a> {
    pub(super) name: &'a str,
    pub(super) is_passive: bool,
    pub(super) is_durable: bool,
    pub(super) is_exclusive: bool,
    pub(super) is_auto_delete: bool,
    /// Whether the client waits for the queue's counts.
    pub(super) wants_counts: bool,
    pub(super) table: &'a FieldTable,
}

/// The arguments of the methods that bind and unbind a queue or an exchange.
pub(super) struct BindArguments<'a> {
    pub(super) is_unbind: bool,
    pub(super) source: &'a str,
    pub(super) destination: &'a str,
    pub(super) key: Cow<'a, str>,
    pub(super) table: &'a FieldTable,
}

impl AmqpChannel {
    /// Returns the `queue.declare-ok`.
    pub(super) async fn declare_queue(
        &mut self,
        caller: &Caller,
        wanted: DeclareQueueArguments<'_>,
    ) -> Result<AmqpMethod, AmqpFault> {
        if wanted.name.starts_with(REPLY_QUEUE) {
            if wanted.name == REPLY_QUEUE || has_reply_consumer(&self.client, wanted.name).await {
                return Ok(declare_ok(wanted.name, 0, 1));
            }
            let queue = self.client.queue_path(wanted.name);
            return Err(QueueError::Deleted { queue }.into());
        }
        let QueueDeclared { queue, is_new } = if wanted.is_passive {
            let found = self.usable_queue(caller, Operation::Describe, wanted.name);
            let queue = found.await??;
            self.client.queues().touch_queue(&queue);
            QueueDeclared {
                queue,
                is_new: false,
            }
        } else {
            self.create_queue(caller, &wanted).await?
        };
        let name = &queue.path().name;
        self.last_queue = Some(name.clone());
        if !wanted.wants_counts || (is_new && queue.topic().is_none()) {
            return Ok(declare_ok(name, 0, 0));
        }
        let counts = self.client.queues().queue_status(&queue).await?.total;
        Ok(declare_ok(name, counts.ready, counts.consumers))
    }

    /// Returns the number of messages deleted. A missing queue is no error.
    pub(super) async fn delete_queue(
        &mut self,
        caller: &Caller,
        name: &str,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u32, AmqpFault> {
        let Ok(queue) = self.usable_queue(caller, Operation::Delete, name).await? else {
            return Ok(0);
        };
        caller.check_deleted_with(&queue)?;
        let queues = self.client.queues();
        let was_watched = self.client.declared.lock().unwatch(&queue);
        let deleted = queues.delete_queue(&queue, if_unused, if_empty).await;
        if was_watched && matches!(&deleted, Err(error) if !is_missing_queue(error)) {
            self.client.declared.lock().watch(&queue);
        }
        if !is_temporary(&queue.declared) {
            audit(caller, &deleted, format_args!("deleted {}", queue.path()));
        }
        if deleted.is_ok() && queue.own_topic().is_some() {
            self.client.throttle(QuotaKey::TopicChanges, 1).await;
        }
        match deleted {
            Err(error) if is_missing_queue(&error) => Ok(0),
            deleted => Ok(narrow(deleted?)),
        }
    }

    /// Returns the number of messages dropped.
    pub(super) async fn purge_queue(
        &mut self,
        caller: &Caller,
        name: &str,
    ) -> Result<u32, AmqpFault> {
        let queue = self.readable_queue(caller, name).await?;
        let purged = self.client.queues().purge_queue(&queue).await;
        if !is_temporary(&queue.declared) {
            audit(caller, &purged, format_args!("purged {}", queue.path()));
        }
        Ok(narrow(purged?))
    }

    pub(super) async fn bind_queue(
        &mut self,
        caller: &Caller,
        wanted: BindArguments<'_>,
    ) -> Result<(), AmqpFault> {
        let source = self.named_exchange(wanted.source)?;
        caller.check_exchange(Operation::Read, &source)?;
        let found = self.usable_queue(caller, Operation::Write, wanted.destination);
        let queue = match found.await? {
            Err(_) if wanted.is_unbind => return Ok(()),
            found => found?,
        };
        caller.check_queue_topic(Operation::Write, &queue)?;
        let name = queue.path().name.clone();
        let binding = ExchangeBinding {
            source,
            key: match wanted.destination.is_empty() && wanted.key.is_empty() {
                true => name.clone(),
                false => wanted.key.into(),
            },
            target: BindingTarget::Queue(name),
            arguments: wanted.table.clone(),
        };
        let audited = !is_temporary(&queue.declared);
        let audited = audited.then(|| describe_binding(&binding, wanted.is_unbind));
        let change = match wanted.is_unbind {
            true => TopologyChange::Unbind(binding),
            false => TopologyChange::Bind(binding),
        };
        self.change_topology(caller, change, audited).await
    }

    /// Checks the right to a queue, looks it up, and checks that no other connection owns it. The inner error says that
    /// it does not exist.
    pub(super) async fn usable_queue(
        &mut self,
        caller: &Caller,
        operation: Operation,
        name: &str,
    ) -> Result<Result<Arc<QueueDefinition>, QueueError>, AmqpFault> {
        let path = self.queue_or_last(name)?;
        match operation {
            // Messages go through an exchange, so a method writes to a queue only by binding it.
            Operation::Write => caller.check_bind_queue(&path.resource_name())?,
            _ => caller.check_queue(operation, &path)?,
        }
        let queue = match self.client.queues().find_queue(&path).await {
            Err(error) if is_missing_queue(&error) => return Ok(Err(error)),
            found => found?,
        };
        if (queue.declared.owner).is_some_and(|owner| owner != self.client.owner) {
            return Err(TopologyError::locked(&path).into());
        }
        Ok(Ok(queue))
    }

    async fn create_queue(
        &mut self,
        caller: &Caller,
        wanted: &DeclareQueueArguments<'_>,
    ) -> Result<QueueDeclared, AmqpFault> {
        let mut path = self.client.queue_path(wanted.name);
        if path.name.starts_with("amq.") {
            let text = format!(
                "queue name '{}' contains reserved prefix 'amq.*'",
                path.name
            );
            return Err(AmqpFault::new(ReplyCode::AccessRefused, text));
        }
        if path.name.is_empty() {
            path.name = generated_name("amq.gen").as_str().into();
        }
        let mut declaration = QueueDeclaration {
            path: path.clone(),
            is_durable: wanted.is_durable,
            is_auto_delete: wanted.is_auto_delete,
            owner: wanted.is_exclusive.then_some(self.client.owner),
            arguments: wanted.table.clone(),
            share_group: None,
        };
        caller.check_declare(self.client.queues(), &mut declaration)?;
        let is_audited = !is_temporary(&declaration);
        let unused = declaration.unused_arguments();
        let declared = self.declare_with_timeout(declaration).await;
        if is_audited && !matches!(declared, Ok(QueueDeclared { is_new: false, .. })) {
            audit(caller, &declared, format_args!("declared {path}"));
        }
        let QueueDeclared { queue, is_new } = declared?;
        self.client.log_unused("queue.declare", &path, &unused);
        if is_new {
            self.client.declared.lock().watch(&queue);
        }
        if is_new && queue.own_topic().is_some() {
            self.client.throttle(QuotaKey::TopicChanges, 1).await;
        }
        Ok(QueueDeclared { queue, is_new })
    }

    /// If the queue exists with another `x-consumer-timeout`, the declared one applies to this connection.
    async fn declare_with_timeout(
        &mut self,
        mut declaration: QueueDeclaration,
    ) -> Result<QueueDeclared, QueueError> {
        let queues = self.client.queues();
        let timeout = declaration.arguments.get(CONSUMER_TIMEOUT);
        let Some(timeout) = timeout.as_ref().and_then(millis) else {
            return queues.declare_queue(declaration).await;
        };
        let QueueDeclared { queue, is_new } = match queues.declare_queue(declaration.clone()).await
        {
            Err(QueueError::Topology(error)) if error.kind == TopologyErrorKind::Inequivalent => {
                declaration.arguments = declaration.arguments.without(CONSUMER_TIMEOUT);
                queues.declare_queue(declaration).await?
            }
            declared => declared?,
        };
        let stored = queue.declared_arguments().get(CONSUMER_TIMEOUT);
        let timeouts = &mut self.client.declared.lock().timeouts;
        match stored.as_ref().and_then(millis) == Some(timeout) {
            true => timeouts.remove(&queue.number),
            false => timeouts.insert(queue.number, timeout),
        };
        Ok(QueueDeclared { queue, is_new })
    }

    /// An empty name stands for the channel's last declared queue.
    fn queue_or_last(&self, name: &str) -> Result<QueuePath, AmqpFault> {
        match (name, &self.last_queue) {
            ("", Some(last)) => Ok(self.client.queue_path(last)),
            ("", None) => Err(AmqpFault::new(
                ReplyCode::NotFound,
                "no previously declared queue",
            )),
            _ => Ok(self.client.queue_path(name)),
        }
    }
}

/// A count as the protocol has it.
pub(super) fn narrow(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Such queues come and go with their clients, and would flood the audit log.
fn is_temporary(queue: &QueueDeclaration) -> bool {
    queue.is_auto_delete || queue.owner.is_some()
}

fn declare_ok(queue: &str, ready: u64, consumer_count: u32) -> AmqpMethod {
    AmqpMethod::QueueDeclareOk {
        queue: queue.into(),
        message_count: narrow(ready),
        consumer_count,
    }
}
