//! Derives the settings in force from a queue's arguments and its policy.
//!
//! As in RabbitMQ, the lower of two limits applies, and otherwise the argument overrides the policy. An argument that
//! `x-strandline-defaults` lists was not chosen by the declarer, and always yields to the policy.

use std::sync::Arc;
use std::time::Duration;

use queues::{DeadLetterPolicy, QueueNumber, QueueOverflow, QueueSettings, SharedQueueSettings};

use super::arguments::{DEFAULTS, QueueType, policy_key};
use crate::{
    DeadLetterTarget, ExchangePath, FieldTable, FieldValue, QueueDeclaration, QueueDefinition,
    QueuePath, QueueStorage, Topology, TopologyPolicy,
};

const LEASE_DEFAULT: Duration = Duration::from_secs(30);
const BACKOFF_MAX_DEFAULT: Duration = Duration::from_secs(300);
const QUORUM_DELIVERY_LIMIT_DEFAULT: i64 = 20;
const QUORUM_PRIORITY_MAX: u64 = 31;

impl QueueDefinition {
    /// A new queue with default settings.
    pub(crate) fn new(
        number: QueueNumber,
        declared: QueueDeclaration,
        storage: QueueStorage,
    ) -> Self {
        Self {
            number,
            revision: 1,
            declared,
            storage,
            settings: SharedQueueSettings::default(),
            lease: LEASE_DEFAULT,
            dead_letter_target: None,
            policy: None,
            delays_for: None,
        }
    }

    /// The hidden queue of a delayed exchange. A message expires when it is due, and is forwarded like a dead letter.
    pub(crate) fn delaying(
        number: QueueNumber,
        exchange: &ExchangePath,
        storage: QueueStorage,
    ) -> Self {
        let name = format!("amq.delayed.{}", exchange.name);
        let declared = QueueDeclaration::plain(QueuePath::new(exchange.vhost.clone(), name));
        Self {
            settings: SharedQueueSettings::from(QueueSettings {
                message_ttl: Some(Duration::ZERO),
                dead_letters: DeadLetterPolicy::Forward,
                ..QueueSettings::default()
            }),
            dead_letter_target: Some(DeadLetterTarget::Exchange {
                name: exchange.name.clone(),
                routing_key: None,
            }),
            delays_for: Some(Box::new(exchange.clone())),
            ..Self::new(number, declared, storage)
        }
    }

    /// Sets what follows from the arguments and `policy`.
    pub(crate) fn configure(&mut self, policy: Option<&TopologyPolicy>) {
        let kind = self.queue_type();
        let values = ArgumentsAndPolicy::of(&self.declared, policy);
        self.policy = policy.map(|policy| policy.name.clone());
        self.lease = values.millis("x-strandline-lease").unwrap_or(LEASE_DEFAULT);
        self.dead_letter_target = values.text("x-dead-letter-exchange").map(|name| {
            let routing_key = values.text("x-dead-letter-routing-key");
            DeadLetterTarget::Exchange { name, routing_key }
        });
        let dead_letters = match values.text("x-strandline-dead-letters").as_deref() {
            _ if self.dead_letter_target.is_some() => DeadLetterPolicy::Forward,
            Some("keep") => DeadLetterPolicy::Keep,
            _ => DeadLetterPolicy::Discard,
        };
        let (backoff, backoff_max) = values.backoff();
        self.settings = SharedQueueSettings::from(QueueSettings {
            failures_max: values.failures_max(kind),
            backoff,
            backoff_max,
            held_max: values.limit("x-strandline-held-max").map(saturate),
            dead_letters,
            is_single_active: values.chosen("x-single-active-consumer") == Some(true.into()),
            is_auto_delete: self.declared.is_auto_delete,
            unused_after: values.limit("x-expires").map(Duration::from_millis),
            ..match self.storage {
                QueueStorage::List { .. } => values.list_settings(kind),
                _ => QueueSettings::default(),
            }
        });
    }
}

impl Topology {
    /// Whether an argument or a policy limits the deliveries of a queue's messages, rather than a default.
    pub fn has_chosen_delivery_limit(&self, number: QueueNumber) -> bool {
        let queue = self.queue_by_number(number);
        let Some(queue) = queue.filter(|queue| queue.settings.failures_max.is_some()) else {
            return false;
        };
        let values = ArgumentsAndPolicy::of(&queue.declared, self.policy_of(queue));
        let is_chosen = |key| match values.policy.and_then(|it| it.get(policy_key(key))) {
            Some(_) => true,
            None => values.arguments.get(key).is_some() && !values.is_default(key),
        };
        is_chosen("x-delivery-limit") || is_chosen("x-strandline-attempts")
    }

    /// Whether a queue's dead letters wait for a route rather than being dropped. Unless a strategy is chosen, they do
    /// if the queue was declared with Strandline's defaults. With AMQP's they are dropped, as in RabbitMQ.
    pub fn keeps_unroutable_letters(&self, queue: &QueueDefinition) -> bool {
        self.chosen_keeping_of_letters(queue)
            .unwrap_or_else(|| queue.declared_arguments().get(DEFAULTS).is_some())
    }

    /// Whether the strategy that an argument or a policy has chosen keeps dead letters without a route.
    pub fn chosen_keeping_of_letters(&self, queue: &QueueDefinition) -> Option<bool> {
        let values = ArgumentsAndPolicy::of(&queue.declared, self.policy_of(queue));
        Some(&*values.text("x-dead-letter-strategy")? == "at-least-once")
    }
}

/// Both tables are validated.
struct ArgumentsAndPolicy<'a> {
    arguments: &'a FieldTable,
    policy: Option<&'a FieldTable>,
}

impl<'a> ArgumentsAndPolicy<'a> {
    fn of(declared: &'a QueueDeclaration, policy: Option<&'a TopologyPolicy>) -> Self {
        Self {
            arguments: &declared.arguments,
            policy: policy.map(|policy| &policy.definition),
        }
    }

    fn list_settings(&self, kind: QueueType) -> QueueSettings {
        let priority_max = match kind {
            QueueType::Quorum => QUORUM_PRIORITY_MAX,
            _ => self.limit("x-max-priority").unwrap_or(0),
        };
        QueueSettings {
            priority_max: u8::try_from(priority_max).unwrap_or(u8::MAX),
            message_ttl: self.limit("x-message-ttl").map(Duration::from_millis),
            length_max: self.limit("x-max-length"),
            bytes_max: self.limit("x-max-length-bytes"),
            overflow: match self.text("x-overflow").as_deref() {
                Some("reject-publish") => QueueOverflow::Reject,
                Some("reject-publish-dlx") => QueueOverflow::RejectAndDeadLetter,
                _ => QueueOverflow::DropHead,
            },
            ..QueueSettings::default()
        }
    }

    /// A delivery limit counts redeliveries, and a negative one means none.
    fn failures_max(&self, kind: QueueType) -> Option<u32> {
        let attempts = self.limit("x-strandline-attempts");
        let limits = self.integers("x-delivery-limit");
        let redeliveries = limits.reduce(|a, b| if a < 0 || b < 0 { a.max(b) } else { a.min(b) });
        let has_default = kind == QueueType::Quorum && attempts.is_none();
        let redeliveries = redeliveries.or(has_default.then_some(QUORUM_DELIVERY_LIMIT_DEFAULT));
        let deliveries = redeliveries.and_then(|limit| Some(u64::try_from(limit).ok()? + 1));
        attempts.into_iter().chain(deliveries).min().map(saturate)
    }

    fn backoff(&self) -> (Duration, Duration) {
        let retry = self.text("x-delayed-retry-type");
        let (first, most) = match self.millis("x-strandline-backoff") {
            Some(Duration::ZERO) => (Duration::ZERO, None),
            Some(first) => {
                let most = self.millis("x-strandline-backoff-max");
                (first, most.or(Some(BACKOFF_MAX_DEFAULT)))
            }
            None if matches!(retry.as_deref(), Some("all" | "failed")) => {
                let first = self.millis("x-delayed-retry-min").unwrap_or_default();
                (first, self.millis("x-delayed-retry-max"))
            }
            None => (Duration::ZERO, None),
        };
        (first, most.unwrap_or_default().max(first))
    }

    /// The argument's value, then the policy's.
    fn values(&self, key: &str) -> impl Iterator<Item = FieldValue> + use<> {
        let of_policy = self.policy.and_then(|policy| policy.get(policy_key(key)));
        let is_overridden = of_policy.is_some() && self.is_default(key);
        let own = self.arguments.get(key).filter(|_| !is_overridden);
        own.into_iter().chain(of_policy)
    }

    fn is_default(&self, key: &str) -> bool {
        let listed = self.arguments.get(DEFAULTS);
        let listed = listed.as_ref().and_then(FieldValue::as_str);
        listed.is_some_and(|keys| keys.split(',').any(|listed| listed == key))
    }

    fn integers(&self, key: &str) -> impl Iterator<Item = i64> + use<> {
        self.values(key).filter_map(|value| value.as_i64())
    }

    fn limit(&self, key: &str) -> Option<u64> {
        self.integers(key).min().map(i64::unsigned_abs)
    }

    fn chosen(&self, key: &str) -> Option<FieldValue> {
        self.values(key).next()
    }

    fn text(&self, key: &str) -> Option<Arc<str>> {
        self.chosen(key)?.as_str().map(Arc::from)
    }

    fn millis(&self, key: &str) -> Option<Duration> {
        Some(Duration::from_millis(
            self.integers(key).next()?.unsigned_abs(),
        ))
    }
}

fn saturate(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
