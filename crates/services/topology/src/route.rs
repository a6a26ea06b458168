//! The router: follows bindings from an exchange to queues.
//!
//! Each exchange is visited once, so loops end, and each queue gets the message once. An exchange passes a message to
//! its alternate if none of its own bindings matches, wherever those would have led.

pub(crate) mod budget;
mod dead;
pub(crate) mod hash;
pub(crate) mod headers;
mod parsed;
pub(crate) mod publication;
mod reach;
mod topic;

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::binding::StoredBinding;
use crate::state::{StoredExchange, VirtualHost};
use crate::{
    AmqpMessage, BindingTarget, ExchangeKind, Publication, QueueDefinition, Topology, TopologyError,
};
use budget::{RouteBudget, SEARCH_STEPS};
use parsed::{ParsedMessage, QUEUE_DELAY};

/// One hop of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteStep {
    /// The exchange that it leaves.
    pub exchange: Arc<str>,
    /// Where it goes.
    pub target: BindingTarget,
    /// The key of the binding; empty for an alternate exchange.
    pub key: Arc<str>,
    /// Whether no binding matched, and the target is the alternate exchange.
    pub is_alternate: bool,
    /// How long a delayed exchange holds the message before this hop.
    pub delay: Option<Duration>,
}

impl Topology {
    /// The records to write for a client's message; none if it is unroutable.
    ///
    /// # Errors
    /// The exchange is missing or internal, or the expiration, `CC`, `BCC` or a delay is invalid,
    /// or matching the bindings takes too many steps.
    pub fn route(
        &self,
        vhost: &str,
        message: &AmqpMessage,
    ) -> Result<Vec<Publication>, TopologyError> {
        let (host, exchange) = self.entry_exchange(vhost, message)?;
        let parsed = ParsedMessage::published(message)?;
        let queues = RouteWalk::new(host, &parsed).queues_from(exchange)?;
        if !parsed.delay.is_zero()
            && let Some(queue) = queues.first()
            && queues.iter().all(|queue| queue.topic().is_some())
        {
            return Err(TopologyError::invalid(format!(
                "{} cannot delay the records of its topic; remove the header '{QUEUE_DELAY}'",
                queue.path()
            )));
        }
        Ok(parsed.publications(queues, None))
    }

    /// The hops that [`Self::route`] would take, including those after a delay.
    pub fn explain_route(
        &self,
        vhost: &str,
        message: &AmqpMessage,
    ) -> Result<Vec<RouteStep>, TopologyError> {
        let (host, exchange) = self.entry_exchange(vhost, message)?;
        let parsed = ParsedMessage::published(message)?;
        let mut walk = RouteWalk::new(host, &parsed);
        walk.steps = Some(Vec::new());
        walk.run(exchange, &RouteBudget::new(&parsed.headers))?;
        Ok(walk.steps.unwrap_or_default())
    }

    fn entry_exchange(
        &self,
        vhost: &str,
        message: &AmqpMessage,
    ) -> Result<(&VirtualHost, &StoredExchange), TopologyError> {
        let host = self.vhost(vhost)?;
        let name = str::from_utf8(&message.exchange).map_err(|_| {
            TopologyError::no_exchange(vhost, &String::from_utf8_lossy(&message.exchange))
        })?;
        let exchange = host.exchange(name)?;
        if exchange.definition.is_internal {
            let path = &exchange.definition.path;
            return Err(TopologyError::reserved(format!(
                "cannot publish to internal {path}"
            )));
        }
        Ok((host, exchange))
    }
}

/// One message's way through a virtual host. Only `queues` allocates unless it passes a second exchange.
struct RouteWalk<'a> {
    host: &'a VirtualHost,
    message: &'a ParsedMessage<'a>,
    queues: Vec<Arc<QueueDefinition>>,
    /// The exchanges after the first, in the order of discovery.
    reached: Vec<&'a StoredExchange>,
    seen: BTreeSet<&'a str>,
    /// The message's wait in a delayed exchange.
    delay: OnceCell<Option<Duration>>,
    /// Set when explaining.
    steps: Option<Vec<RouteStep>>,
}

impl<'a> RouteWalk<'a> {
    fn new(host: &'a VirtualHost, message: &'a ParsedMessage<'a>) -> Self {
        Self {
            host,
            message,
            queues: Vec::new(),
            reached: Vec::new(),
            seen: BTreeSet::new(),
            delay: OnceCell::new(),
            steps: None,
        }
    }

    /// The queues that the message reaches, each once, by number.
    fn queues_from(
        mut self,
        first: &'a StoredExchange,
    ) -> Result<Vec<Arc<QueueDefinition>>, TopologyError> {
        let message = self.message;
        self.run(first, &RouteBudget::new(&message.headers))?;
        self.queues.sort_unstable_by_key(|queue| queue.number);
        self.queues.dedup_by_key(|queue| queue.number);
        Ok(self.queues)
    }

    fn run(
        &mut self,
        first: &'a StoredExchange,
        budget: &RouteBudget<'_>,
    ) -> Result<(), TopologyError> {
        self.visit(first, budget);
        let mut next = 0;
        while let Some(&exchange) = self.reached.get(next)
            && budget.spend(SEARCH_STEPS * self.message.keys().count())
        {
            next += 1;
            if !std::ptr::eq(exchange, first) {
                self.visit(exchange, budget);
            }
        }
        if self.delay.get() == Some(&None) {
            self.message.check_exchange_delay()?;
        }
        budget.check()
    }

    /// How long this exchange holds the message, if at all.
    fn delay_in(&self, exchange: &StoredExchange) -> Option<Duration> {
        exchange.delay_queue.as_ref()?;
        *self.delay.get_or_init(|| self.message.exchange_delay())
    }

    fn visit(&mut self, exchange: &'a StoredExchange, budget: &RouteBudget<'_>) {
        let (message, bindings) = (self.message, &exchange.bindings);
        if exchange.definition.path.name.is_empty() {
            return self.visit_default(exchange);
        }
        if let Some(hidden) = &exchange.delay_queue
            && self.steps.is_none()
            && self.delay_in(exchange).is_some()
        {
            return self.queues.push(hidden.clone());
        }
        let is_routed = match exchange.routing_kind {
            ExchangeKind::Direct => self.follow(
                exchange,
                message.keys().flat_map(|key| bindings.with_key(key)),
            ),
            ExchangeKind::Topic => {
                let patterns = topic::matching_patterns(bindings, message.keys(), budget);
                self.follow(
                    exchange,
                    patterns.into_iter().flat_map(|key| bindings.with_key(key)),
                )
            }
            ExchangeKind::ConsistentHash | ExchangeKind::ModulusHash => {
                let chosen = hash::chosen(exchange, message.message, budget);
                self.follow(exchange, chosen.into_iter())
            }
            _ => self.follow(
                exchange,
                bindings.iter().filter(|binding| binding.accepts(budget)),
            ),
        };
        if !is_routed
            && let Some(alternate) = &exchange.alternate
            && self.host.exchanges.contains_key(alternate)
        {
            self.record(exchange, &BindingTarget::Exchange(alternate.clone()), None);
            self.reach(alternate);
        }
    }

    fn visit_default(&mut self, exchange: &StoredExchange) {
        let host = self.host;
        for queue in self.message.keys().filter_map(|key| host.queues.get(key)) {
            if self.steps.is_some() {
                let name = &queue.path().name;
                self.record(exchange, &BindingTarget::Queue(name.clone()), Some(name));
            }
            self.queues.push(queue.clone());
        }
    }

    /// Returns whether there was a binding.
    fn follow(
        &mut self,
        exchange: &StoredExchange,
        bindings: impl Iterator<Item = &'a Arc<StoredBinding>>,
    ) -> bool {
        let mut is_routed = false;
        for binding in bindings {
            is_routed = true;
            self.record(exchange, &binding.target, Some(&binding.key));
            match &*binding.target {
                BindingTarget::Queue(name) => {
                    self.queues.extend(self.host.queues.get(name).cloned())
                }
                BindingTarget::Exchange(name) => self.reach(name),
            }
        }
        is_routed
    }

    fn reach(&mut self, name: &'a str) {
        if self.seen.insert(name) {
            self.reached.extend(self.host.exchanges.get(name));
        }
    }

    /// The hop to an alternate exchange has no key.
    fn record(
        &mut self,
        exchange: &StoredExchange,
        target: &BindingTarget,
        key: Option<&Arc<str>>,
    ) {
        let delay = self.delay_in(exchange);
        if let Some(steps) = &mut self.steps {
            steps.push(RouteStep {
                exchange: exchange.definition.path.name.clone(),
                target: target.clone(),
                key: key.cloned().unwrap_or_default(),
                is_alternate: key.is_none(),
                delay,
            });
        }
    }
}
