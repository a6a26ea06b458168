//! Routes what leaves a queue without a consumer: dead letters, and the due messages of a delayed exchange.
//!
//! The header `x-death` is an array of tables, one for each queue and reason, the latest first. Source: RabbitMQ's
//! guide to dead-letter exchanges. A publisher may send it too, as in a retry, and its counts then go on. So cycles are
//! found by a record header that no publish has.

use std::collections::BTreeSet;
use std::iter;

use bytes::Bytes;
use model::Timestamp;
use model::batch::{Record, RecordHeader};
use queues::{DeathReason, DropReason};

use super::RouteWalk;
use super::parsed::{BCC, CC, ParsedMessage};
use crate::message::{BCC_HEADER, DEATHS_HEADER, header_of};
use crate::{
    AmqpMessage, BasicProperties, DeadLetterTarget, FieldTable, FieldValue, Publication,
    QueueDefinition, Topology,
};

const DEATHS: &str = "x-death";

impl Topology {
    /// The records to write for a message that died in `queue`; at least one. A message from the hidden queue of a delayed
    /// exchange is due, and is routed unchanged.
    ///
    /// # Errors
    /// The exchange is missing, routes it nowhere or takes too many steps; or only back into a cycle without a rejection.
    pub fn route_dead(
        &self,
        queue: &QueueDefinition,
        record: &Record,
        reason: DeathReason,
        now: Timestamp,
    ) -> Result<Vec<Publication>, DropReason> {
        match self.forward(queue, record, reason, now) {
            None => Err(DropReason::Unroutable),
            Some(publications) if publications.is_empty() => Err(DropReason::Cycle),
            Some(publications) => Ok(publications),
        }
    }

    /// `None` without a route; empty if all routes are cycles.
    fn forward(
        &self,
        queue: &QueueDefinition,
        record: &Record,
        reason: DeathReason,
        now: Timestamp,
    ) -> Option<Vec<Publication>> {
        let Some(DeadLetterTarget::Exchange { name, routing_key }) = &queue.dead_letter_target
        else {
            return None;
        };
        let host = self.vhost(&queue.path().vhost).ok()?;
        let exchange = host.exchanges.get(name)?;
        let targets = |parsed: &ParsedMessage<'_>| {
            let queues = RouteWalk::new(host, parsed).queues_from(exchange).ok();
            queues.filter(|queues| !queues.is_empty())
        };
        let mut message = AmqpMessage::from_record(record, &queue.path().name);
        let mut properties = BasicProperties::decode(&message.properties).ok()?;
        if let Some(bcc) = table_in(record, BCC_HEADER).and_then(|table| table.get(BCC)) {
            properties.headers = Some(properties.headers.unwrap_or_default().with(BCC, bcc));
        }
        let died_in = table_in(record, DEATHS_HEADER).unwrap_or_default();
        if queue.delays_for.is_some() {
            message.properties = properties.encode();
            // A dead letter may carry a delay that would be refused in a client's publish.
            let parsed = ParsedMessage::published(&message)
                .or_else(|_| ParsedMessage::new(&message, properties));
            let mut parsed = parsed.ok()?;
            parsed.was_delayed = true;
            let queues = targets(&parsed)?;
            let publications = parsed.publications(queues, Some(record));
            return Some(with_deaths(publications, &died_in));
        }

        let death = MessageDeath {
            queue: &queue.path().name,
            reason,
            now,
        };
        let mut headers = death.recorded_in(&message, &properties);
        for key in [CC, BCC] {
            // A record from Kafka may have text under these names.
            if routing_key.is_some()
                || !matches!(headers.get(key), None | Some(FieldValue::Array(_)))
            {
                headers = headers.without(key);
            }
        }
        // Without a consumer's rejection, the message would circle forever in these queues.
        let died_in = match reason {
            DeathReason::Rejected => FieldTable::default(),
            _ => died_in.with(&*queue.path().name, FieldValue::Void),
        };
        // 0.1.0 passes the record header on even at a rejection, which then shows only in `x-death`.
        let mut recent = queues_since_rejection(&headers);
        let died_in = died_in.iter().filter(|(name, _)| recent.remove(name));
        let died_in: FieldTable = died_in.collect();
        properties.headers = Some(headers);
        properties.expiration = None;
        message.properties = properties.encode();
        message.exchange = Bytes::copy_from_slice(name.as_bytes());
        if let Some(key) = routing_key {
            message.routing_key = Bytes::copy_from_slice(key.as_bytes());
        }
        let parsed = ParsedMessage::new(&message, properties).ok()?;
        let mut queues = targets(&parsed)?;
        // A window also gets what is written to its topic through another queue.
        let own_topic = queue.topic().filter(|_| reason != DeathReason::Rejected);
        queues.retain(|target| {
            died_in.get(&target.path().name).is_none()
                && (own_topic.is_none() || target.topic() != own_topic)
        });
        let publications = parsed.publications(queues, Some(record));
        Some(with_deaths(publications, &died_in))
    }
}

/// Adds the queues that a message has died in to those of its records that can die again.
fn with_deaths(mut publications: Vec<Publication>, died_in: &FieldTable) -> Vec<Publication> {
    for publication in publications.iter_mut().filter(|_| !died_in.is_empty()) {
        let mut targets = publication.queues.iter();
        if targets.any(|queue| queue.dead_letter_target.is_some()) {
            publication.headers.push(RecordHeader {
                key: Bytes::from_static(DEATHS_HEADER),
                value: Some(died_in.as_bytes().clone()),
            });
        }
    }
    publications
}

struct MessageDeath<'a> {
    queue: &'a str,
    reason: DeathReason,
    now: Timestamp,
}

impl MessageDeath<'_> {
    /// The message's headers with this death added.
    fn recorded_in(&self, message: &AmqpMessage, properties: &BasicProperties) -> FieldTable {
        let mut headers = properties.headers.clone().unwrap_or_default();
        let queue = FieldValue::from(self.queue);
        let reason = FieldValue::from(reason_name(self.reason));
        let mut deaths = deaths_in(&headers);
        let is_first = deaths.is_empty();
        let same = deaths.iter().position(|death| {
            death.get("queue").as_ref() == Some(&queue)
                && death.get("reason").as_ref() == Some(&reason)
        });
        let latest = match same.map(|at| deaths.remove(at)) {
            Some(death) => {
                let count = death.get("count").and_then(|count| count.as_i64());
                death.with("count", count.unwrap_or(1).saturating_add(1).into())
            }
            None => self.first_entry(message, properties),
        };
        let deaths = iter::once(latest).chain(deaths).map(FieldValue::Table);
        headers = headers.with(DEATHS, FieldValue::Array(deaths.collect()));
        let exchange = FieldValue::Text(message.exchange.clone());
        for (field, value) in [("exchange", exchange), ("queue", queue), ("reason", reason)] {
            if is_first {
                headers = headers.with(format!("x-first-death-{field}"), value.clone());
            }
            headers = headers.with(format!("x-last-death-{field}"), value);
        }
        headers
    }

    fn first_entry(&self, message: &AmqpMessage, properties: &BasicProperties) -> FieldTable {
        let mut keys = vec![FieldValue::Text(message.routing_key.clone())];
        if let Some(FieldValue::Array(copies)) = properties
            .headers
            .as_ref()
            .and_then(|headers| headers.get(CC))
        {
            let is_key =
                |key: &FieldValue| matches!(key, FieldValue::Text(_) | FieldValue::Bytes(_));
            keys.extend(copies.into_iter().filter(is_key));
        }
        let seconds = u64::try_from(self.now.as_millis() / 1000).unwrap_or(0);
        let expiration = properties.expiration.clone().map(FieldValue::Text);
        let entries = [
            ("count", FieldValue::I64(1)),
            ("reason", reason_name(self.reason).into()),
            ("queue", self.queue.into()),
            ("time", FieldValue::Timestamp(seconds)),
            ("exchange", FieldValue::Text(message.exchange.clone())),
            ("routing-keys", FieldValue::Array(keys)),
        ];
        entries
            .into_iter()
            .chain(expiration.map(|text| ("original-expiration", text)))
            .collect()
    }
}

fn reason_name(reason: DeathReason) -> &'static str {
    match reason {
        DeathReason::Rejected => "rejected",
        DeathReason::Expired => "expired",
        DeathReason::Overflow => "maxlen",
        DeathReason::DeliveryLimit => "delivery_limit",
    }
}

/// The entries of `x-death`. A publisher may have put anything there.
fn deaths_in(headers: &FieldTable) -> Vec<FieldTable> {
    let Some(FieldValue::Array(entries)) = headers.get(DEATHS) else {
        return Vec::new();
    };
    let tables = entries.into_iter().filter_map(|entry| match entry {
        FieldValue::Table(death) => Some(death),
        _ => None,
    });
    tables.collect()
}

/// The queues of the entries of `x-death` that are later than the last rejection.
fn queues_since_rejection(headers: &FieldTable) -> BTreeSet<Bytes> {
    let rejected = Some(FieldValue::from(reason_name(DeathReason::Rejected)));
    let recent = deaths_in(headers)
        .into_iter()
        .take_while(|death| death.get("reason") != rejected);
    let names = recent.filter_map(|death| match death.get("queue")? {
        FieldValue::Text(name) => Some(name),
        _ => None,
    });
    names.collect()
}

fn table_in(record: &Record, header: &[u8]) -> Option<FieldTable> {
    FieldTable::parse(header_of(record, header)?.clone()).ok()
}
