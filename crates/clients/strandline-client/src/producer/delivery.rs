//! The result of writing a record.

use std::pin::Pin;
use std::task::{Context, Poll};

use model::{Durability, Offset};
use tokio::sync::oneshot;

use super::memory::RecordMemoryPermit;
use crate::batch_producer::{Delivered, ErrorInTransit, FirstUnreadError, ProduceError};
use crate::topic_partition::TopicPartition;

/// Where a record was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordMetadata {
    /// The partition that it was sent to.
    pub partition: TopicPartition,
    /// The record's offset; `None` if no acknowledgement was requested.
    pub offset: Option<Offset>,
    /// The durability that the acknowledgement guarantees; `None` without one.
    pub durability: Option<Durability>,
    /// Whether an earlier attempt had written the record. It is still stored only once.
    pub duplicate: bool,
}

/// A future that resolves to one record's result. Dropping it does not cancel the record; if the record fails,
/// [`Producer::close`](super::Producer::close) then returns its error.
#[derive(Debug)]
pub struct Delivery {
    result: oneshot::Receiver<Result<RecordMetadata, ErrorInTransit>>,
}

impl Future for Delivery {
    type Output = Result<RecordMetadata, ProduceError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.result)
            .poll(context)
            .map(|result| match result {
                Ok(result) => result.map_err(ErrorInTransit::read),
                Err(_) => Err(ProduceError::Abandoned),
            })
    }
}

impl RecordMetadata {
    /// Metadata of the record at the zero-based `index` in a batch.
    pub(super) fn of(partition: &TopicPartition, batch: Delivered, index: u64) -> Self {
        let batch = match batch {
            Delivered::Acknowledged(batch) => Some(batch),
            Delivered::Sent => None,
        };
        Self {
            partition: partition.clone(),
            offset: batch.map(|batch| batch.base_offset.plus(index)),
            durability: batch.map(|batch| batch.durability),
            duplicate: batch.is_some_and(|batch| batch.duplicate),
        }
    }
}

/// The sending half of a `Delivery`, with the record's memory permit.
#[derive(Debug)]
pub(super) struct Undelivered {
    /// The interval between flushes in which the record was sent.
    pub(super) span: u64,
    result: oneshot::Sender<Result<RecordMetadata, ErrorInTransit>>,
    _room: RecordMemoryPermit,
}

impl Undelivered {
    pub(super) fn new(room: RecordMemoryPermit) -> (Self, Delivery) {
        let (result, receiver) = oneshot::channel();
        let undelivered = Self {
            span: 0,
            result,
            _room: room,
        };
        (undelivered, Delivery { result: receiver })
    }

    /// Delivers the result and releases the permit. An error that the delivery never returns goes to `unread`.
    pub(super) fn complete(
        self,
        result: Result<RecordMetadata, ProduceError>,
        unread: &FirstUnreadError,
    ) {
        let result = result.map_err(|error| unread.track(error));
        let _ = self.result.send(result);
    }
}
