//! Checks rights on queues and exchanges. Access rules treat them as topics, under names that no real topic can have.

use std::sync::Arc;

use broker::{AccessDenied, AmqpAccount, Caller};
use model::TopicName;
use model::access::{Operation, Resource, UserTag};
use topology::{
    DeadLetterTarget, ExchangePath, FieldValue, QueueDeclaration, QueueDefinition, QueuePath,
    TopologyPolicy, WantedStorage,
};

use crate::{QueueError, QueueService};

const DEAD_LETTER_EXCHANGE: &str = "x-dead-letter-exchange";
const DEAD_LETTER_KEY: &str = "x-dead-letter-routing-key";

/// The queue argument that names the declarer, with a value such as `User:app from 10.0.0.7`. Only the broker and
/// administrators set it.
const DECLARER: &str = "x-strandline-declarer";
const BEFORE_HOST: &str = " from ";

/// A [`Caller`]'s rights on queues and exchanges.
pub trait QueueRights {
    /// Checks a right on a queue.
    fn check_queue(&self, operation: Operation, queue: &QueuePath) -> Result<(), AccessDenied>;

    /// The verdict of [`Self::check_queue`] without audit or report.
    fn may_queue(&self, operation: Operation, queue: &QueuePath) -> bool;

    /// Checks a right on an exchange.
    fn check_exchange(
        &self,
        operation: Operation,
        exchange: &ExchangePath,
    ) -> Result<(), AccessDenied>;

    /// The verdict of [`Self::check_exchange`] without audit or report.
    fn may_exchange(&self, operation: Operation, exchange: &ExchangePath) -> bool;

    /// Checks Read or Write on the topic behind a queue, if any. Reading a share group's queue needs Read on the group.
    fn check_queue_topic(
        &self,
        operation: Operation,
        queue: &QueueDefinition,
    ) -> Result<(), AccessDenied>;

    /// Checks for Delete on what is deleted along with a queue: its own topic, or its share group's progress.
    fn check_deleted_with(&self, queue: &QueueDefinition) -> Result<(), AccessDenied>;

    /// Checks for Create on the queue, and for the rights that its arguments use.
    ///
    /// The default exchange can reach queues and topics that are not known yet. So a declaration that dead-letters
    /// through it gets an argument that names the caller, whose rights are then checked for each dead letter.
    fn check_declare(
        &self,
        queues: &QueueService,
        declaration: &mut QueueDeclaration,
    ) -> Result<(), AccessDenied>;

    /// Whether the caller's messages may have any `user-id`.
    fn may_impersonate(&self) -> bool;

    /// Checks the right to list a vhost's policies (Describe), or to delete one (Alter).
    fn check_policies(&self, operation: Operation, vhost: &str) -> Result<(), AccessDenied>;

    /// Checks the right to set a policy. Without Alter on the cluster, the caller needs Write on the exchanges that the
    /// policy names, and the policy is restricted by [`TopologyPolicy::keep_from_topics`].
    fn check_set_policy(&self, policy: &mut TopologyPolicy) -> Result<(), AccessDenied>;
}

impl QueueRights for Caller {
    fn may_impersonate(&self) -> bool {
        self.amqp_account()
            .is_some_and(|account| account.has_tag(UserTag::Impersonator))
    }

    fn check_queue(&self, operation: Operation, queue: &QueuePath) -> Result<(), AccessDenied> {
        self.check(operation, Resource::topic(&queue.resource_name()))
    }

    fn may_queue(&self, operation: Operation, queue: &QueuePath) -> bool {
        self.may(operation, Resource::topic(&queue.resource_name()))
    }

    fn check_exchange(
        &self,
        operation: Operation,
        exchange: &ExchangePath,
    ) -> Result<(), AccessDenied> {
        self.check(operation, Resource::topic(&exchange.resource_name()))
    }

    fn may_exchange(&self, operation: Operation, exchange: &ExchangePath) -> bool {
        self.may(operation, Resource::topic(&exchange.resource_name()))
    }

    fn check_queue_topic(
        &self,
        operation: Operation,
        queue: &QueueDefinition,
    ) -> Result<(), AccessDenied> {
        if let (Some(group), Operation::Read) = (&queue.declared.share_group, operation) {
            self.check(operation, Resource::group(group))?;
        }
        match queue.topic() {
            Some((topic, _)) if queue.own_topic().is_some() => {
                check_own_topic(self, operation, queue.path(), topic)
            }
            Some((topic, _)) => self.check(operation, Resource::topic(topic.as_str())),
            None => Ok(()),
        }
    }

    fn check_deleted_with(&self, queue: &QueueDefinition) -> Result<(), AccessDenied> {
        if let Some(group) = &queue.declared.share_group {
            self.check(Operation::Delete, Resource::group(group))?;
        }
        match queue.own_topic() {
            Some(topic) => check_own_topic(self, Operation::Delete, queue.path(), topic),
            None => Ok(()),
        }
    }

    fn check_policies(&self, operation: Operation, vhost: &str) -> Result<(), AccessDenied> {
        let tag = match operation {
            Operation::Describe => UserTag::Management,
            _ => UserTag::Policymaker,
        };
        self.check_or_permitted(operation, Resource::CLUSTER, &|account| {
            account.has_tag_in(tag, vhost)
        })
    }

    fn check_set_policy(&self, policy: &mut TopologyPolicy) -> Result<(), AccessDenied> {
        self.check_policies(Operation::Alter, &policy.vhost)?;
        if self.may(Operation::Alter, Resource::CLUSTER) {
            return Ok(());
        }
        for key in ["dead-letter-exchange", "alternate-exchange"] {
            if let Some(name) = policy
                .definition
                .get(key)
                .as_ref()
                .and_then(FieldValue::as_str)
            {
                self.check_exchange(
                    Operation::Write,
                    &ExchangePath::new(policy.vhost.clone(), name),
                )?;
            }
        }
        policy.keep_from_topics();
        Ok(())
    }

    fn check_declare(
        &self,
        queues: &QueueService,
        declaration: &mut QueueDeclaration,
    ) -> Result<(), AccessDenied> {
        check_arguments(self, queues, declaration)?;
        let arguments = declaration.arguments.without(DECLARER);
        let exchange = arguments.get(DEAD_LETTER_EXCHANGE);
        // A caller with Alter on the cluster could set a policy instead. In an open cluster every caller has it.
        let is_limited = exchange.as_ref().and_then(FieldValue::as_str) == Some("")
            && !self.may(Operation::Alter, Resource::CLUSTER);
        declaration.arguments = if is_limited {
            let host = self.host().map(|host| host.to_string()).unwrap_or_default();
            let declarer = format!("{}{BEFORE_HOST}{host}", self.principal());
            arguments.with(DECLARER, declarer.as_str().into())
        } else if self.may(Operation::Alter, Resource::CLUSTER) {
            // Keep an administrator's `DECLARER` argument: it only restricts, and must survive an export and import.
            declaration.arguments.clone()
        } else {
            arguments
        };
        Ok(())
    }
}

/// Checks a right on a stream's own topic. A permission on the stream covers that topic too, but only for access
/// through the stream. The caller must have passed the check on the stream already.
fn check_own_topic(
    caller: &Caller,
    operation: Operation,
    stream: &QueuePath,
    topic: &TopicName,
) -> Result<(), AccessDenied> {
    caller.check_or_permitted(operation, Resource::topic(topic.as_str()), &|account| {
        let name = stream.resource_name();
        let stream = Resource::topic(&name);
        account.allows(operation, stream)
            || (operation == Operation::Write && account.allows_binding(stream))
    })
}

fn check_arguments(
    caller: &Caller,
    queues: &QueueService,
    declaration: &QueueDeclaration,
) -> Result<(), AccessDenied> {
    let path = &declaration.path;
    caller.check_queue(Operation::Create, path)?;
    let argument = |name| declaration.arguments.get(name);
    let exchange = argument(DEAD_LETTER_EXCHANGE);
    if let Some(exchange) = exchange.as_ref().and_then(FieldValue::as_str) {
        caller.check_queue(Operation::Read, path)?;
        let key = argument(DEAD_LETTER_KEY);
        match key.as_ref().and_then(FieldValue::as_str) {
            Some(target) if exchange.is_empty() => {
                caller.check_queue(Operation::Write, &QueuePath::new(&*path.vhost, target))?;
            }
            None if exchange.is_empty() => {}
            _ => {
                let exchange = ExchangePath::new(&*path.vhost, exchange);
                caller.check_exchange(Operation::Write, &exchange)?;
            }
        }
    }
    match declaration.wanted_storage() {
        Ok(WantedStorage::Stream {
            topic,
            is_own: true,
            ..
        }) => {
            // Topics share one namespace across virtual hosts, so only an access rule can allow a new topic.
            let exists = queues.topology(|known| {
                known
                    .queue(&path.vhost, &path.name)
                    .is_ok_and(|it| it.own_topic().is_some())
            });
            let is_permitted = |account: Arc<AmqpAccount>| {
                account.allows(Operation::Create, Resource::topic(&path.resource_name()))
            };
            match exists && caller.amqp_account().is_some_and(is_permitted) {
                true => Ok(()),
                false => caller.check_create_topic(topic.as_str()),
            }
        }
        Ok(WantedStorage::Stream { topic, .. } | WantedStorage::Window { topic, .. }) => {
            caller.check(Operation::Read, Resource::topic(topic.as_str()))
        }
        // The declaration itself reports invalid arguments.
        Ok(WantedStorage::List) | Err(_) => Ok(()),
    }
}

impl QueueService {
    /// Checks that the declarer of `queue` may write a dead letter to `target`. Covers the rights that could not be
    /// checked at the declaration.
    pub fn check_dead_letter(
        &self,
        queue: &QueueDefinition,
        target: &QueueDefinition,
    ) -> Result<(), QueueError> {
        let arguments = &queue.declared.arguments;
        let is_by_default_exchange = matches!(&queue.dead_letter_target, Some(DeadLetterTarget::Exchange { name, .. }) if name.is_empty());
        let is_routed_by = |policy: &TopologyPolicy| {
            let supplies = |key: &&str| {
                arguments.get(key).is_none()
                    && policy
                        .definition
                        .get(key.trim_start_matches("x-"))
                        .is_some()
            };
            policy.is_kept_from_topics()
                && [DEAD_LETTER_EXCHANGE, DEAD_LETTER_KEY].iter().any(supplies)
        };
        if is_by_default_exchange
            && target.topic().is_some()
            && target.own_topic().is_none()
            && self.topology(|known| {
                // The letter may have been routed by a policy that is gone by now.
                let is_stale = known
                    .queue_by_number(queue.number)
                    .is_none_or(|now| now.revision != queue.revision);
                is_stale || known.policy_of(queue).is_some_and(is_routed_by)
            })
        {
            let reason = format!(
                "a policymaker's policy cannot lead to the topic of {}; have an administrator set it",
                target.path()
            );
            return Err(QueueError::Refused { reason });
        }
        let declarer = arguments.get(DECLARER).and_then(|value| {
            let (principal, host) = value.as_str()?.rsplit_once(BEFORE_HOST)?;
            Some(self.broker.stored_caller(
                principal.parse().ok()?,
                host.parse().ok(),
                "dead-letter",
            ))
        });
        let Some(declarer) = declarer else {
            return Ok(());
        };

        if arguments.get(DEAD_LETTER_KEY).is_none() {
            declarer
                .check_queue(Operation::Write, target.path())
                .map_err(QueueError::refused)?;
        }
        declarer
            .check_queue_topic(Operation::Write, target)
            .map_err(QueueError::refused)
    }
}
