//! What becomes of a record.

use std::pin::Pin;
use std::task::{Context, Poll};

use model::{Durability, Offset};
use tokio::sync::oneshot;

use super::memory::Room;
use crate::batch_producer::{Delivered, ProduceError};
use crate::topic_partition::TopicPartition;

/// Where a record went.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordMetadata {
    /// The partition that it was sent to.
    pub partition: TopicPartition,
    /// Its offset; `None` where no acknowledgement was asked for: it was sent, and that is all that is known.
    pub offset: Option<Offset>,
    /// What the acknowledgement promises; `None` without one.
    pub durability: Option<Durability>,
    /// Whether an earlier attempt had written it. It is there once all the same.
    pub duplicate: bool,
}

/// Waits for the result of one record. Dropping it changes nothing for the record.
#[derive(Debug)]
pub struct Delivery {
    result: oneshot::Receiver<Result<RecordMetadata, ProduceError>>,
}

impl Future for Delivery {
    type Output = Result<RecordMetadata, ProduceError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.result)
            .poll(context)
            .map(|result| result.unwrap_or(Err(ProduceError::Abandoned)))
    }
}

impl RecordMetadata {
    /// That of the record at this place in a batch, counted from 0.
    pub(super) fn of(partition: &TopicPartition, batch: Delivered, place: u64) -> Self {
        let batch = match batch {
            Delivered::Acknowledged(batch) => Some(batch),
            Delivered::Sent => None,
        };
        Self {
            partition: partition.clone(),
            offset: batch.map(|batch| batch.base_offset.plus(place)),
            durability: batch.map(|batch| batch.durability),
            duplicate: batch.is_some_and(|batch| batch.duplicate),
        }
    }
}

/// The other end: a record that has no result yet, with its room in memory.
#[derive(Debug)]
pub(super) struct Undelivered {
    /// Between which flushes it came.
    pub(super) span: u64,
    result: oneshot::Sender<Result<RecordMetadata, ProduceError>>,
    _room: Room,
}

impl Undelivered {
    pub(super) fn new(room: Room) -> (Self, Delivery) {
        let (result, receiver) = oneshot::channel();
        let undelivered = Self {
            span: 0,
            result,
            _room: room,
        };
        (undelivered, Delivery { result: receiver })
    }

    /// Gives the result and the room back. Whoever no longer waits for it is not told.
    pub(super) fn complete(self, result: Result<RecordMetadata, ProduceError>) {
        let _ = self.result.send(result);
    }
}
