//! Writes batches with many in flight and returns their results in order.
//!
//! An idempotent producer (the default) assigns sequence numbers and retries each batch until it has a result or times
//! out; the broker writes it once. Otherwise a batch is retried only if it was certainly not written: it had not left
//! this process, or the broker refused it with a transient error and no later batch was written to the same partition.
//! A batch that was in flight when the stream broke then fails with an unknown outcome. The same applies to batches
//! without acknowledgement.

mod batch;
mod delivery;
mod driver;
mod error;
mod gate;
mod idempotent;
mod in_flight;
mod ledger;
mod stream;
mod unread;
mod window;

use std::time::Duration;

use model::Acks;
use thiserror::Error;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;

pub use batch::OutgoingBatch;
pub(crate) use batch::TransactionEpoch;
pub use delivery::{Acknowledgement, BatchDelivery, Delivered};
pub use error::ProduceError;
pub(crate) use unread::{ErrorInTransit, FirstUnreadError};

use crate::client::Client;
use driver::NonIdempotentDriver;
use idempotent::IdempotentDriver;
use in_flight::InFlight;
use window::InFlightWindow;

/// Settings of a [`BatchProducer`].
#[derive(Clone, Debug)]
pub struct BatchProducerSettings {
    /// The acknowledgement to wait for.
    pub acks: Acks,
    /// Time limit from [`BatchProducer::send`] to a batch's result, including retries. Without idempotence, a stream that
    /// is still connecting may add a second.
    pub delivery_timeout: Duration,
    /// Maximum number of batches without a result; at least 1.
    pub in_flight_batches_max: usize,
    /// Maximum bytes without a result. A larger batch is sent alone.
    pub in_flight_bytes_max: usize,
    /// Whether batches carry sequence numbers, so that retries write no duplicates. Applies only with [`Acks::Quorum`].
    pub idempotent: bool,
    /// Whether a failed batch also fails the later batches of its partition, so that nothing is written after a gap.
    /// Applies only to idempotent producers.
    pub stops_at_failure: bool,
}

impl Default for BatchProducerSettings {
    fn default() -> Self {
        Self {
            acks: Acks::Quorum,
            delivery_timeout: Duration::from_secs(30),
            in_flight_batches_max: 64,
            in_flight_bytes_max: 32 << 20,
            idempotent: true,
            stops_at_failure: false,
        }
    }
}

/// The producer was closed, or its runtime is shutting down.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("the producer has ended")]
pub struct ProducerClosed;

/// Writes batches, preserving the send order within each partition.
#[derive(Debug)]
pub struct BatchProducer {
    queue: mpsc::UnboundedSender<InFlight>,
    /// The idempotent driver's queue.
    numbered: Option<mpsc::UnboundedSender<InFlight>>,
    window: InFlightWindow,
    settings: BatchProducerSettings,
    drivers: Vec<JoinHandle<Result<(), ProduceError>>>,
    unread: FirstUnreadError,
}

impl BatchProducer {
    /// Creates a producer. The first batch opens the stream.
    pub fn open(client: &Client, settings: BatchProducerSettings) -> Self {
        // Bounded by the window, which every batch passes before it is queued.
        let (queue, batches) = mpsc::unbounded_channel();
        let window =
            InFlightWindow::new(settings.in_flight_batches_max, settings.in_flight_bytes_max);
        let driver = NonIdempotentDriver::new(client.clone(), settings.clone(), batches);
        let mut drivers = vec![tokio::spawn(driver.run())];
        let is_idempotent = settings.idempotent && settings.acks == Acks::Quorum;
        let numbered = is_idempotent.then(|| {
            let (queue, batches) = mpsc::unbounded_channel();
            let driver = IdempotentDriver::new(client.clone(), settings.clone(), batches);
            drivers.push(tokio::spawn(driver.run()));
            queue
        });
        Self {
            queue,
            numbered,
            window,
            settings,
            drivers,
            unread: FirstUnreadError::default(),
        }
    }

    /// Queues a batch, waiting while the in-flight limits are reached. The [`BatchDelivery`] resolves to its result.
    pub async fn send(&self, batch: OutgoingBatch) -> Result<BatchDelivery, ProducerClosed> {
        self.enqueue(batch, None).await
    }

    /// Like [`BatchProducer::send`], with an explicit delivery deadline.
    pub(crate) async fn send_by(
        &self,
        batch: OutgoingBatch,
        deadline: Instant,
    ) -> Result<BatchDelivery, ProducerClosed> {
        self.enqueue(batch, Some(deadline)).await
    }

    async fn enqueue(
        &self,
        batch: OutgoingBatch,
        deadline: Option<Instant>,
    ) -> Result<BatchDelivery, ProducerClosed> {
        let room = self.window.acquire(batch.bytes()).await;
        let timeout = self.settings.delivery_timeout;
        let (mut in_flight, delivery) = InFlight::new(batch, room, timeout, self.unread.clone());
        in_flight.deadline = deadline.unwrap_or(in_flight.deadline);
        let queue = self.numbered.as_ref().unwrap_or(&self.queue);
        queue.send(in_flight).map_err(|_| ProducerClosed)?;
        Ok(delivery)
    }

    /// Waits until every batch has a result and the broker has received everything sent.
    ///
    /// # Errors
    /// Fails if the broker may not have received everything, and with the first error of a batch whose
    /// [`BatchDelivery`] was dropped before it returned that error.
    pub async fn close(self) -> Result<(), ProduceError> {
        drop(self.queue);
        drop(self.numbered);
        for driver in self.drivers {
            driver.await.unwrap_or(Err(ProduceError::Abandoned))?;
        }
        self.unread.check()
    }
}
