//! A batch that has no result yet.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::batch::OutgoingBatch;
use super::delivery::{BatchDelivery, Delivered};
use super::error::ProduceError;
use super::unread::{ErrorInTransit, FirstUnreadError};
use super::window::WindowPermit;
use crate::call_error::CallError;
use crate::settings::capped;

/// A batch that has no result yet, with its window permit.
#[derive(Debug)]
pub(super) struct InFlight {
    pub(super) batch: OutgoingBatch,
    pub(super) deadline: Instant,
    /// The error of the last attempt.
    pub(super) last_error: Option<CallError>,
    timeout: Duration,
    result: oneshot::Sender<Result<Delivered, ErrorInTransit>>,
    unread: FirstUnreadError,
    _room: WindowPermit,
}

impl InFlight {
    pub(super) fn new(
        batch: OutgoingBatch,
        room: WindowPermit,
        timeout: Duration,
        unread: FirstUnreadError,
    ) -> (Self, BatchDelivery) {
        let (result, receiver) = oneshot::channel();
        let in_flight = Self {
            batch,
            deadline: Instant::now() + capped(timeout),
            last_error: None,
            timeout,
            result,
            unread,
            _room: room,
        };
        (in_flight, BatchDelivery::new(receiver))
    }

    /// Delivers the result and releases the permit.
    pub(super) fn complete(self, result: Result<Delivered, ProduceError>) {
        let result = result.map_err(|error| self.unread.track(error));
        let _ = self.result.send(result);
    }

    /// Like `give_up`, with `silence` as the cause if no attempt has failed.
    pub(super) fn expire(mut self, silence: &CallError) {
        self.last_error.get_or_insert_with(|| silence.clone());
        self.give_up();
    }

    /// Fails the batch with its last error. Only for a batch that was certainly not written.
    pub(super) fn give_up(mut self) {
        let timeout = self.timeout;
        let error = match self.last_error.take() {
            Some(cause) => ProduceError::not_written(cause, timeout),
            None => ProduceError::Abandoned,
        };
        self.complete(Err(error));
    }
}
