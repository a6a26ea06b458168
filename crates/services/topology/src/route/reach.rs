//! Finds where dead letters can go, without looking at a message.

use std::collections::BTreeSet;
use std::iter;
use std::sync::Arc;

use model::TopicName;
use queues::QueueOverflow;

use super::budget::RouteBudget;
use super::topic::matching_patterns;
use crate::state::{StoredExchange, VirtualHost};
use crate::{BindingTarget, DeadLetterTarget, ExchangeKind, FieldTable, QueueDefinition, Topology};

impl Topology {
    /// The topics, also of streams, that messages of these queues can reach by dying once or several times. A death that
    /// only a consumer's rejection causes does not count, as in the search for cycles of one letter.
    pub fn dead_letter_topics(&self, queues: Vec<Arc<QueueDefinition>>) -> BTreeSet<TopicName> {
        let (mut topics, mut seen) = (BTreeSet::new(), BTreeSet::new());
        // Each queue has the routing key of its messages, if an earlier death has fixed that.
        let mut open = Vec::from_iter(queues.into_iter().map(|queue| (queue, None::<Arc<str>>)));
        while let Some((queue, key)) = open.pop() {
            if !has_limit(&queue) || !seen.insert((queue.number, key.clone())) {
                continue;
            }
            match (&queue.dead_letter_target, self.vhost(&queue.path().vhost)) {
                (Some(DeadLetterTarget::Topic { name, .. }), _) => {
                    topics.insert(name.clone());
                }
                (Some(DeadLetterTarget::Exchange { name, routing_key }), Ok(host)) => {
                    let key = routing_key.clone().or(key);
                    for target in queues_from(host, name, key.as_deref()) {
                        match target.topic() {
                            Some((topic, _)) => drop(topics.insert(topic.clone())),
                            None => open.push((target.clone(), key.clone())),
                        }
                    }
                }
                _ => {}
            }
        }
        topics
    }
}

fn has_limit(queue: &QueueDefinition) -> bool {
    let settings = &queue.settings;
    let overflows = settings.length_max.or(settings.bytes_max).is_some()
        && settings.overflow != QueueOverflow::Reject;
    overflows || settings.message_ttl.is_some() || settings.failures_max.is_some()
}

/// The queues that some message with this routing key, or with any, reaches.
fn queues_from<'a>(
    host: &'a VirtualHost,
    first: &str,
    key: Option<&str>,
) -> Vec<&'a Arc<QueueDefinition>> {
    match (first, key) {
        ("", Some(key)) => return Vec::from_iter(host.queues.get(key)),
        ("", None) => return host.queues.values().collect(),
        _ => {}
    }
    let (mut queues, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open = Vec::from_iter(host.exchanges.get(first));
    while let Some(exchange) = open.pop() {
        for target in targets_of(exchange, key) {
            match target {
                BindingTarget::Queue(name) => queues.extend(host.queues.get(&name)),
                BindingTarget::Exchange(name) if seen.insert(name.clone()) => {
                    open.extend(host.exchanges.get(&name));
                }
                BindingTarget::Exchange(_) => {}
            }
        }
    }
    queues
}

fn targets_of(exchange: &StoredExchange, key: Option<&str>) -> Vec<BindingTarget> {
    let (bindings, no_headers) = (&exchange.bindings, FieldTable::default());
    let bound_with = |key| {
        bindings
            .with_key(key)
            .map(|it| BindingTarget::clone(&it.target))
    };
    let (mut targets, is_certain): (Vec<_>, _) = match (exchange.routing_kind, key) {
        (ExchangeKind::Direct, Some(key)) => (bound_with(key).collect(), true),
        (ExchangeKind::Topic, Some(key)) => {
            let budget = RouteBudget::new(&no_headers);
            let patterns = matching_patterns(bindings, iter::once(key), &budget);
            (patterns.into_iter().flat_map(bound_with).collect(), true)
        }
        (kind, _) => (
            bindings
                .iter()
                .map(|it| BindingTarget::clone(&it.target))
                .collect(),
            kind == ExchangeKind::Fanout,
        ),
    };
    if targets.is_empty() || !is_certain {
        targets.extend(exchange.alternate.clone().map(BindingTarget::Exchange));
    }
    targets
}
