//! Decides about a client's declaration before it is proposed, and gives a new queue its stored form.
//!
//! The stored arguments differ from the declared ones, which are then kept in `x-strandline-declared`, for
//! - a stream whose topic has another name: `x-strandline-topic` names it, and the topic's configs hold its limits;
//! - a stream with `x-consumer-timeout`: replicas of 0.3.0 would refuse that argument, and only listeners read it;
//! - a quorum queue: its `x-overflow` yields to a policy, and it has a default priority. A queue that was stored without
//!   one keeps 0, or new messages would overtake its backlog.

use std::sync::Arc;

use super::arguments::{
    DEFAULTS, KnownArgument, QUEUE_TYPE, QueueType, TOPIC, check_arguments, invalid_argument,
};
use super::storage::derived_topic;
use crate::{
    FieldTable, FieldValue, QueueDeclaration, QueueDefinition, Topology, TopologyError,
    TopologyErrorKind, WantedStorage,
};

const DECLARED: &str = "x-strandline-declared";
const DEFAULT_PRIORITY: &str = "x-strandline-default-priority";
const CONSUMER_TIMEOUT: &str = "x-consumer-timeout";
const OVERFLOW: &str = "x-overflow";

/// As in RabbitMQ.
const QUORUM_PRIORITY_DEFAULT: u8 = 4;

/// Arguments that have an effect, but no rule in the table of known ones.
const UNCHECKED: [&str; 3] = [QUEUE_TYPE, DEFAULTS, "x-strandline-declarer"];

/// The second argument would override the first.
const CONFLICTS: [(&str, &str); 2] = [
    ("x-strandline-start", "x-strandline-start-ago"),
    ("x-strandline-dead-letters", "x-dead-letter-exchange"),
];

/// What a valid declaration amounts to.
#[derive(Clone, Debug, PartialEq)]
pub enum QueueAdmission {
    /// It repeats this queue.
    Existing(Arc<QueueDefinition>),
    /// Provide the storage, then propose this declaration.
    New(QueueDeclaration, WantedStorage),
}

impl Topology {
    /// Checks a client's declaration. One that repeats a queue may omit its type and its consumer timeout.
    ///
    /// # Errors
    /// The virtual host is unknown, the queue has another owner or differs, or the declaration is invalid.
    pub fn admit_queue(
        &self,
        declaration: &QueueDeclaration,
    ) -> Result<QueueAdmission, TopologyError> {
        let path = &declaration.path;
        let host = self.vhost(&path.vhost)?;
        if let Some(current) = host.queues.get(&path.name) {
            declaration.check_repeats(current)?;
            return Ok(QueueAdmission::Existing(current.clone()));
        }
        let typed = (host.settings.has_quorum_default)
            .then(|| declaration.as_quorum_queue())
            .flatten();
        let declaration = typed.as_ref().unwrap_or(declaration);
        let wanted = self.storage_for(declaration)?;
        declaration.check_own_arguments()?;
        let stored = declaration.in_stored_form(&wanted)?;
        stored.stored_storage()?;
        Ok(QueueAdmission::New(stored, wanted))
    }

    /// The storage of a new queue. Topics have one namespace, so of two streams with one name the later derives its topic.
    pub(crate) fn storage_for(
        &self,
        declaration: &QueueDeclaration,
    ) -> Result<WantedStorage, TopologyError> {
        let mut wanted = declaration.wanted_storage()?;
        // Replicas refuse the plain topic beside any namesake that owns a topic, even a derived one.
        let is_namesake = |queue: &Arc<QueueDefinition>| {
            queue.own_topic().is_some() && queue.path().name == declaration.path.name
        };
        let is_own = matches!(wanted, WantedStorage::Stream { is_own: true, .. });
        if self.stream_that_has(&wanted).is_some()
            || (is_own && self.topic_queues().any(is_namesake))
        {
            wanted = declaration.storage_with(derived_topic)?;
        }
        if let Some(other) = self.stream_that_has(&wanted) {
            let (path, other) = (&declaration.path, other.path());
            let text = format!("the topic of {path} belongs to {other}; use another name");
            return Err(TopologyError::new(TopologyErrorKind::OtherKind, text));
        }
        Ok(wanted)
    }

    /// The stream that owns the topic that `wanted` would create.
    fn stream_that_has(&self, wanted: &WantedStorage) -> Option<&Arc<QueueDefinition>> {
        let WantedStorage::Stream {
            topic,
            is_own: true,
            ..
        } = wanted
        else {
            return None;
        };
        (self.topic_queues()).find(|queue| queue.own_topic() == Some(topic))
    }
}

impl QueueDeclaration {
    /// The names of the arguments that are stored without effect, other than those that tune RabbitMQ's storage.
    pub fn unused_arguments(&self) -> Vec<String> {
        let is_unused = |key: &[u8], value: &FieldValue| match key {
            b"x-delayed-retry-type" => value.as_str() == Some("returned"),
            _ => {
                KnownArgument::named(key).is_none() && !UNCHECKED.map(str::as_bytes).contains(&key)
            }
        };
        let entries = self.arguments.iter();
        let unused = entries.filter(|(key, value)| is_unused(key, value));
        unused
            .map(|(key, _)| String::from_utf8_lossy(&key).into_owned())
            .collect()
    }

    /// `None` if it has a type, is no list, or has flags that a quorum queue cannot have.
    fn as_quorum_queue(&self) -> Option<Self> {
        let is_open = [QUEUE_TYPE, TOPIC]
            .iter()
            .all(|key| self.arguments.get(key).is_none());
        let is_lasting = self.is_durable && !self.is_auto_delete && self.owner.is_none();
        (is_open && is_lasting && self.share_group.is_none()).then(|| Self {
            arguments: self.arguments.with(QUEUE_TYPE, "quorum".into()),
            ..self.clone()
        })
    }

    fn check_repeats(&self, current: &QueueDefinition) -> Result<(), TopologyError> {
        let first = Self {
            arguments: current.declared_arguments(),
            ..current.declared.clone()
        };
        let mut repeated = self.clone();
        for key in [QUEUE_TYPE, CONSUMER_TIMEOUT] {
            if let (None, Some(value)) = (self.arguments.get(key), first.arguments.get(key)) {
                repeated.arguments = repeated.arguments.with(key, value);
            }
        }
        repeated.check_equivalent(&first)?;
        check_arguments(&repeated, current.queue_type())
    }

    /// Refuses what is misspelt or contradictory among Strandline's own arguments.
    fn check_own_arguments(&self) -> Result<(), TopologyError> {
        let unused = self.unused_arguments();
        if let Some(key) = unused.iter().find(|key| key.starts_with("x-strandline-")) {
            return Err(invalid_argument(self, key, "there is no such argument"));
        }
        let has = |key| self.arguments.get(key).is_some();
        match CONFLICTS.iter().find(|(one, other)| has(one) && has(other)) {
            Some((key, other)) => {
                let fault = format!("not possible with '{other}'; remove one of them");
                Err(invalid_argument(self, key, &fault))
            }
            None => Ok(()),
        }
    }

    fn in_stored_form(&self, wanted: &WantedStorage) -> Result<Self, TopologyError> {
        let mut arguments = self.arguments.clone();
        match wanted {
            WantedStorage::Stream {
                topic,
                is_own: true,
                ..
            } if topic.as_str() != &*self.path.name => {
                arguments = KnownArgument::owning().fold(arguments, |rest, key| rest.without(key));
                arguments = arguments.without(CONSUMER_TIMEOUT);
                arguments = arguments.with(TOPIC, topic.as_str().into());
            }
            WantedStorage::Stream { .. } if arguments.get(CONSUMER_TIMEOUT).is_some() => {
                arguments = arguments.without(CONSUMER_TIMEOUT);
            }
            WantedStorage::List if QueueType::of(self)? == QueueType::Quorum => {
                let priority = FieldValue::U8(QUORUM_PRIORITY_DEFAULT);
                arguments = arguments.with(DEFAULT_PRIORITY, priority);
                if arguments.get(OVERFLOW).is_some() {
                    let listed = arguments.get(DEFAULTS).map(|keys| format!("{keys},"));
                    let listed = listed.unwrap_or_default() + OVERFLOW;
                    arguments = arguments.with(DEFAULTS, listed.into());
                }
            }
            _ => return Ok(self.clone()),
        }
        Ok(Self {
            arguments: arguments.with(DECLARED, self.arguments.clone().into()),
            ..self.clone()
        })
    }
}

impl QueueDefinition {
    /// The arguments as the first declaration gave them.
    pub fn declared_arguments(&self) -> FieldTable {
        match self.declared.arguments.get(DECLARED) {
            Some(FieldValue::Table(declared)) => declared,
            _ => self.declared.arguments.clone(),
        }
    }

    /// The priority of a message that has none.
    pub fn default_priority(&self) -> u8 {
        match self.declared.arguments.get(DEFAULT_PRIORITY) {
            Some(FieldValue::U8(priority)) => priority,
            _ => 0,
        }
    }
}
