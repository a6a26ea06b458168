//! Turns a routed message into records: one for lists of the same priority, one for topics, and one for delayed exchanges.

use std::collections::BTreeSet;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use amqp_wire::PARTITION_KEY;
use bytes::Bytes;
use model::batch::{Record, RecordHeader};

use super::parsed::{BCC, ParsedMessage};
use crate::limits::check_short;
use crate::message::{BCC_HEADER, envelope_headers, is_amqp_record_header};
use crate::{AmqpMessage, BasicProperties, FieldTable, FieldValue, QueueDefinition, TopologyError};

/// One record, and the queues that get it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Publication {
    /// The queues. The router never mixes lists with topics, and names one queue for each topic.
    pub queues: Vec<Arc<QueueDefinition>>,
    /// The record's key.
    pub key: Option<Bytes>,
    /// The record's value.
    pub value: Option<Bytes>,
    /// The record's headers.
    pub headers: Vec<RecordHeader>,
    /// Selects a topic's partition. Without it the key does, and without both, round robin.
    pub partition_key: Option<Bytes>,
    /// The priority in a list.
    pub priority: u8,
    /// The wait before it is due in a list.
    pub delay: Duration,
    /// Its own time to live in a list.
    pub ttl: Option<Duration>,
    /// Whether its publisher has not asked to have it persisted.
    pub is_transient: bool,
}

impl Publication {
    /// The record for a message that another broker has routed to `queue`, and has delayed if it was to.
    pub fn imported(
        queue: &Arc<QueueDefinition>,
        message: &AmqpMessage,
    ) -> Result<Self, TopologyError> {
        check_short("exchange name", &message.exchange)?;
        let properties = BasicProperties::decode(&message.properties);
        let properties = properties.map_err(|error| TopologyError::invalid(error.to_string()))?;
        let parsed = ParsedMessage::new(message, properties)?;
        let queues = vec![queue.clone()];
        Ok(match queue.topic() {
            Some(_) => parsed.topic_record(queues, None),
            None => Self {
                priority: parsed.priority.unwrap_or_else(|| queue.default_priority()),
                ttl: parsed.ttl,
                ..parsed.list_record(queues, None)
            },
        })
    }
}

impl ParsedMessage<'_> {
    /// The records for `queues`. A forwarded message keeps the key, value and headers of its `origin`.
    pub(super) fn publications(
        &self,
        mut queues: Vec<Arc<QueueDefinition>>,
        origin: Option<&Record>,
    ) -> Vec<Publication> {
        let mut topics: Vec<_> = queues
            .extract_if(.., |queue| queue.topic().is_some())
            .collect();
        let hidden: Vec<_> = queues
            .extract_if(.., |queue| queue.delays_for.is_some())
            .collect();
        let mut publications = Vec::with_capacity(1);
        let priority_in =
            |queue: &QueueDefinition| (self.priority).unwrap_or_else(|| queue.default_priority());
        while !queues.is_empty() {
            // A queue without priorities can share any record.
            let mut ranking = queues.iter().filter(|it| it.settings.priority_max > 0);
            let first = ranking.next().map(|queue| priority_in(queue));
            let priority = first.or(self.priority).unwrap_or(0);
            let differs = |queue: &Arc<QueueDefinition>| {
                queue.settings.priority_max > 0 && priority_in(queue) != priority
            };
            let others = match ranking.any(differs) {
                true => queues.extract_if(.., |queue| differs(queue)).collect(),
                false => Vec::new(),
            };
            publications.push(Publication {
                priority,
                delay: self.delay,
                ttl: self.ttl,
                is_transient: !self.is_persistent && origin.is_none(),
                ..self.list_record(mem::replace(&mut queues, others), origin)
            });
        }
        if !topics.is_empty() {
            // All queues on a topic see the one record.
            let mut seen = BTreeSet::new();
            topics.retain(|queue| seen.insert(queue.topic().map(|(_, id)| id)));
            publications.push(self.topic_record(topics, origin));
        }
        if !hidden.is_empty() {
            publications.push(Publication {
                delay: self.exchange_delay().unwrap_or_default(),
                ..self.list_record(hidden, origin)
            });
        }
        publications
    }

    fn list_record(
        &self,
        queues: Vec<Arc<QueueDefinition>>,
        origin: Option<&Record>,
    ) -> Publication {
        let mut record = self.record(queues, origin);
        if let Some((_, bcc)) = &self.without_bcc
            && record
                .queues
                .iter()
                .any(|queue| queue.dead_letter_target.is_some())
        {
            let table = FieldTable::from_iter([(BCC, bcc.clone())]);
            record.headers.push(RecordHeader {
                key: Bytes::from_static(BCC_HEADER),
                value: Some(table.as_bytes().clone()),
            });
        }
        record
    }

    /// Copies the text headers, for Kafka and gRPC consumers.
    fn topic_record(
        &self,
        queues: Vec<Arc<QueueDefinition>>,
        origin: Option<&Record>,
    ) -> Publication {
        let mut record = self.record(queues, origin);
        let carried: BTreeSet<_> = record
            .headers
            .iter()
            .map(|header| header.key.clone())
            .collect();
        for (key, value) in self.headers.iter() {
            if let FieldValue::Text(text) = value
                && !carried.contains(&key)
                && !is_amqp_record_header(&key)
                && key != PARTITION_KEY
            {
                let value = Some(text);
                record.headers.push(RecordHeader { key, value });
            }
        }
        record.partition_key = record
            .key
            .clone()
            .or_else(|| Some(self.message.routing_key.clone()));
        record
    }

    fn record(&self, queues: Vec<Arc<QueueDefinition>>, origin: Option<&Record>) -> Publication {
        let message = self.message;
        let properties = self
            .without_bcc
            .as_ref()
            .map_or(&message.properties, |(properties, _)| properties);
        let mut headers = envelope_headers(message, properties);
        let (key, value) = match origin {
            Some(origin) => {
                let carried = origin.headers.iter().filter(|it| is_carried(&it.key));
                headers.extend(carried.cloned());
                (origin.key.clone(), origin.value.clone())
            }
            None => (self.partition_key(), Some(message.body.clone())),
        };
        Publication {
            queues,
            key,
            value,
            headers,
            ..Publication::default()
        }
    }

    fn partition_key(&self) -> Option<Bytes> {
        match self.headers.get(PARTITION_KEY)? {
            FieldValue::Text(key) | FieldValue::Bytes(key) => Some(key),
            FieldValue::Void => None,
            other => Some(other.to_string().into()),
        }
    }
}

/// Whether a record header is still true of the forwarded message.
fn is_carried(key: &[u8]) -> bool {
    !is_amqp_record_header(key) && !key.starts_with(b"x-last-death-")
}
