//! Where a consumer's messages come from: a queue or a stream.

use std::collections::BTreeSet;
use std::future::pending;
use std::mem;

use bytes::Bytes;
use model::batch::Record;
use queue_service::{MessageLease, QueueDelivery, QueueError, QueueSubscription, StreamCursor};

const FILTER_HEADER: &str = "x-stream-filter-value";

pub(super) enum ConsumerFeed {
    Queue(Box<QueueSubscription>),
    Stream(Box<StreamFeed>),
}

pub(super) struct StreamFeed {
    cursor: StreamCursor,
    filter: Option<StreamFilter>,
    /// Messages that were read and put back.
    next: Vec<AmqpDelivery>,
}

/// Selects a stream's messages by their header `x-stream-filter-value`.
pub(super) struct StreamFilter {
    pub(super) values: BTreeSet<Bytes>,
    /// Whether a message without that header matches.
    pub(super) matches_unfiltered: bool,
}

/// A message to deliver.
pub(super) struct AmqpDelivery {
    pub(super) record: Record,
    /// `None` for a stream's message.
    pub(super) lease: Option<MessageLease>,
    pub(super) failures: u32,
    pub(super) is_redelivered: bool,
}

impl ConsumerFeed {
    pub(super) fn of_stream(cursor: StreamCursor, filter: Option<StreamFilter>) -> Self {
        let next = Vec::new();
        Self::Stream(Box::new(StreamFeed {
            cursor,
            filter,
            next,
        }))
    }

    pub(super) fn set_limit(&mut self, limit: u32) {
        if let Self::Queue(subscription) = self {
            subscription.set_limit(limit);
        }
    }

    /// Waits for messages. After an earlier call was cancelled or put back, they may be more than `count`. Cancel safe.
    pub(super) async fn next(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<AmqpDelivery>, QueueError> {
        match self {
            Self::Queue(subscription) => {
                let deliveries = subscription.next(count, bytes_max).await?;
                Ok(deliveries.into_iter().map(AmqpDelivery::from).collect())
            }
            Self::Stream(stream) => stream.next(count, bytes_max).await,
        }
    }

    /// Takes back the last messages of the last read.
    pub(super) fn put_back(&mut self, messages: Vec<AmqpDelivery>) {
        match self {
            Self::Queue(subscription) => {
                let leased = messages.into_iter().filter_map(AmqpDelivery::leased);
                subscription.put_back(leased.collect());
            }
            Self::Stream(stream) => stream.next = messages,
        }
    }

    /// See [`QueueSubscription::hold_back`].
    pub(super) async fn hold_back(&mut self) -> QueueError {
        match self {
            Self::Queue(subscription) => subscription.hold_back().await,
            Self::Stream(_) => pending().await,
        }
    }
}

impl StreamFeed {
    async fn next(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<AmqpDelivery>, QueueError> {
        while self.next.is_empty() {
            let records = self.cursor.next(count, bytes_max).await?.into_iter();
            let wanted =
                records.filter(|(_, it)| self.filter.as_ref().is_none_or(|own| own.matches(it)));
            self.next.extend(wanted.map(|(_, record)| AmqpDelivery {
                record,
                lease: None,
                failures: 0,
                is_redelivered: false,
            }));
            if self.next.is_empty() {
                tokio::task::coop::consume_budget().await;
            }
        }
        Ok(mem::take(&mut self.next))
    }
}

impl StreamFilter {
    /// A message's text headers are also its record's.
    fn matches(&self, record: &Record) -> bool {
        let header = record.headers.iter().find(|it| it.key == FILTER_HEADER);
        let value = header.and_then(|header| header.value.as_ref());
        value.map_or(self.matches_unfiltered, |value| self.values.contains(value))
    }
}

impl AmqpDelivery {
    fn leased(self) -> Option<QueueDelivery> {
        Some(QueueDelivery {
            lease: self.lease?,
            lease_left: None,
            failures: self.failures,
            is_redelivered: self.is_redelivered,
            record: self.record,
        })
    }
}

impl From<QueueDelivery> for AmqpDelivery {
    fn from(delivery: QueueDelivery) -> Self {
        Self {
            record: delivery.record,
            lease: Some(delivery.lease),
            failures: delivery.failures,
            is_redelivered: delivery.is_redelivered,
        }
    }
}
