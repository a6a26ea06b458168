//! Rights on queues and exchanges. Rules name them as topics, under names that no topic can have.

use model::access::{Operation, Resource};
use topology::{
    ExchangePath, FieldValue, QueueDeclaration, QueueDefinition, QueuePath, WantedStorage,
};

use crate::{AccessDenied, Caller};

impl Caller {
    /// Checks a right on a queue.
    pub fn check_queue(&self, operation: Operation, queue: &QueuePath) -> Result<(), AccessDenied> {
        self.check(operation, Resource::topic(&queue.resource_name()))
    }

    /// The verdict of [`Caller::check_queue`] without audit or report.
    pub fn may_queue(&self, operation: Operation, queue: &QueuePath) -> bool {
        self.may(operation, Resource::topic(&queue.resource_name()))
    }

    /// Checks a right on an exchange.
    pub fn check_exchange(
        &self,
        operation: Operation,
        exchange: &ExchangePath,
    ) -> Result<(), AccessDenied> {
        self.check(operation, Resource::topic(&exchange.resource_name()))
    }

    /// The verdict of [`Caller::check_exchange`] without audit or report.
    pub fn may_exchange(&self, operation: Operation, exchange: &ExchangePath) -> bool {
        self.may(operation, Resource::topic(&exchange.resource_name()))
    }

    /// Checks Read or Write on the topic behind a queue, if any. Reading a share group's queue needs Read on the group.
    pub fn check_queue_topic(
        &self,
        operation: Operation,
        queue: &QueueDefinition,
    ) -> Result<(), AccessDenied> {
        if let (Some(group), Operation::Read) = (&queue.declared.share_group, operation) {
            self.check(operation, Resource::group(group))?;
        }
        match queue.topic() {
            Some((topic, _)) => self.check(operation, Resource::topic(topic.as_str())),
            None => Ok(()),
        }
    }

    /// Checks for Delete on what ends with a queue: its own topic, or its share group's progress.
    pub fn check_deleted_with(&self, queue: &QueueDefinition) -> Result<(), AccessDenied> {
        if let Some(group) = &queue.declared.share_group {
            self.check(Operation::Delete, Resource::group(group))?;
        }
        match queue.own_topic() {
            Some(topic) => self.check(Operation::Delete, Resource::topic(topic.as_str())),
            None => Ok(()),
        }
    }

    /// Checks for Create on the queue, and for the rights that its arguments use.
    pub fn check_declare(&self, declaration: &QueueDeclaration) -> Result<(), AccessDenied> {
        let path = &declaration.path;
        self.check_queue(Operation::Create, path)?;
        let argument = |name| declaration.arguments.get(name);
        let exchange = argument("x-dead-letter-exchange");
        if let Some(exchange) = exchange.as_ref().and_then(FieldValue::as_str) {
            self.check_queue(Operation::Read, path)?;
            let key = argument("x-dead-letter-routing-key");
            match key.as_ref().and_then(FieldValue::as_str) {
                Some(target) if exchange.is_empty() => {
                    self.check_queue(Operation::Write, &QueuePath::new(&*path.vhost, target))?;
                }
                _ => {
                    let exchange = ExchangePath::new(&*path.vhost, exchange);
                    self.check_exchange(Operation::Write, &exchange)?;
                }
            }
        }
        match declaration.wanted_storage() {
            Ok(WantedStorage::Stream {
                topic,
                is_own: true,
                ..
            }) => self.check_create_topic(topic.as_str()),
            Ok(WantedStorage::Stream { topic, .. } | WantedStorage::Window { topic, .. }) => {
                self.check(Operation::Read, Resource::topic(topic.as_str()))
            }
            // The declaration itself reports invalid arguments.
            Ok(WantedStorage::List) | Err(_) => Ok(()),
        }
    }
}
