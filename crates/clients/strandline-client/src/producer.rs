//! Writes records: chooses partitions, builds batches and reports each record's result.
//!
//! A [`BatchProducer`](crate::BatchProducer) sends the batches and handles sequence numbers, leaders, connections and
//! retries.
//!
//! A batch of several records never exceeds the topic's `max.message.bytes`, which is fetched with the partition count.
//! So a refused batch never needs splitting, as in Kafka's producer, which could reorder its records after later ones.

mod accumulator;
mod delivery;
mod driver;
mod flushes;
mod memory;
mod placement;
mod record;
mod topic;
mod transaction;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use model::batch::Codec;
use model::{Acks, Timestamp};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

pub use delivery::{Delivery, RecordMetadata};
pub use record::OutgoingRecord;
pub use transaction::{Transaction, TransactionFailure, TransactionSettings};

use crate::batch_producer::{BatchProducerSettings, ProduceError, ProducerClosed};
use crate::client::Client;
use crate::settings::capped;
use accumulator::AcceptedRecord;
use delivery::Undelivered;
use driver::{ProducerDriver, ProducerInput};
use memory::ProducerMemory;
use transaction::SharedTransactionSession;

/// Settings of a [`Producer`].
#[derive(Clone, Debug)]
pub struct ProducerSettings {
    /// The acknowledgement to wait for.
    pub acks: Acks,
    /// How batches are compressed.
    pub codec: Codec,
    /// Maximum bytes of a batch before compression (Kafka's `batch.size`), capped by the topic's limit. A larger record
    /// is sent alone.
    ///
    /// The default is 128 KiB, an eighth of a topic's default limit; Kafka's 16 KiB limits throughput. A larger value
    /// costs nothing, because batch memory is not preallocated and `linger` bounds the wait.
    pub batch_bytes: usize,
    /// How long a record may wait for its batch to fill (Kafka's `linger.ms`). Records do not wait if nothing is in
    /// flight.
    pub linger: Duration,
    /// Maximum bytes of records without a result (Kafka's `buffer.memory`). [`Producer::send`] waits at this limit. A
    /// larger record is sent once no other is pending.
    pub memory_bytes: usize,
    /// Time limit from [`Producer::send`] to a record's result, including retries.
    pub delivery_timeout: Duration,
    /// Whether batches carry sequence numbers, so that retries write no duplicates. Applies only with [`Acks::Quorum`].
    pub idempotent: bool,
}

impl Default for ProducerSettings {
    fn default() -> Self {
        let batches = BatchProducerSettings::default();
        Self {
            acks: batches.acks,
            codec: Codec::None,
            batch_bytes: 128 << 10,
            linger: Duration::from_millis(5),
            memory_bytes: 32 << 20,
            delivery_timeout: batches.delivery_timeout,
            idempotent: batches.idempotent,
        }
    }
}

impl ProducerSettings {
    fn for_batches(&self) -> BatchProducerSettings {
        BatchProducerSettings {
            acks: self.acks,
            delivery_timeout: self.delivery_timeout,
            // `memory_bytes` is the only limit, so one stalled partition does not block the others.
            in_flight_batches_max: usize::MAX,
            in_flight_bytes_max: usize::MAX,
            idempotent: self.idempotent,
            stops_at_failure: false,
        }
    }
}

/// Writes records. Clones share one producer, so each task can hold its own.
///
/// Records with a key go to the partition that Kafka's clients choose for it. Records of one partition are written in
/// send order; concurrent sends from several tasks have no defined order. A failed record does not stop later ones from
/// being written.
///
/// A dropped producer still writes its pending records as long as its runtime lives; [`Producer::close`] waits for
/// that.
///
/// ```no_run
/// use strandline_client::{Client, OutgoingRecord, Producer, ProducerSettings, TopicName};
///
/// # async fn produce() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::connect("127.0.0.1:7700")?;
/// let producer = Producer::open(&client, ProducerSettings::default());
/// let orders = TopicName::new("orders")?;
///
/// let record = OutgoingRecord::new(orders).key("customer-7").value("two teapots");
/// let delivery = producer.send(record).await?;
/// // More records can be sent meanwhile. The delivery resolves once a quorum has the record:
/// let written = delivery.await?;
/// println!("it is in {}, at {:?}", written.partition, written.offset);
///
/// producer.close().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Producer {
    queue: mpsc::UnboundedSender<ProducerInput>,
    memory: Arc<ProducerMemory>,
    delivery_timeout: Duration,
    /// The driver's result, once it has finished.
    ended: watch::Receiver<Option<Result<(), ProduceError>>>,
    /// The open transaction holds the lock. A panic aborts it.
    transactions: Option<Arc<AssertUnwindSafe<SharedTransactionSession>>>,
}

impl Producer {
    /// Creates a producer. Sends nothing before the first record. Requires a tokio runtime.
    pub fn open(client: &Client, settings: ProducerSettings) -> Self {
        let memory = Arc::new(ProducerMemory::new(settings.memory_bytes));
        Self::open_within(client, settings, memory)
    }

    fn open_within(
        client: &Client,
        settings: ProducerSettings,
        memory: Arc<ProducerMemory>,
    ) -> Self {
        // Bounded by `memory`, which every record reserves before it is queued.
        let (queue, inputs) = mpsc::unbounded_channel();
        let (ended_sender, ended) = watch::channel(None);
        let producer = Self {
            queue,
            memory,
            transactions: None,
            delivery_timeout: settings.delivery_timeout,
            ended,
        };
        let driver = ProducerDriver::new(client.clone(), settings, inputs);
        tokio::spawn(async move { ended_sender.send_replace(Some(driver.run().await)) });
        producer
    }

    /// Queues a record, waiting until memory is available. The [`Delivery`] resolves to its result and need not be
    /// awaited, because [`Producer::close`] then reports a failure. If this call is cancelled, the record is not sent.
    pub async fn send(&self, record: OutgoingRecord) -> Result<Delivery, ProducerClosed> {
        let room = self.memory.reserve(record.bytes_max()).await;
        let (undelivered, delivery) = Undelivered::new(room);
        let now = || Timestamp::from_system_time(SystemTime::now());
        let accepted = AcceptedRecord {
            timestamp: record.timestamp.unwrap_or_else(now),
            record,
            deadline: Instant::now() + capped(self.delivery_timeout),
            undelivered,
        };
        let sent = self.queue.send(ProducerInput::Record(accepted));
        sent.map(|()| delivery).map_err(|_| ProducerClosed)
    }

    /// Waits until every record sent so far has succeeded or failed. Partial batches do not linger meanwhile.
    pub async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.queue.send(ProducerInput::Flush(done)).is_ok() {
            // An error means that the producer has ended, and with it every record.
            let _ = flushed.await;
        } else {
            self.end().await.ok();
        }
    }

    /// Closes the producer and all its clones, and waits until every record has a result and no transaction is open.
    ///
    /// # Errors
    /// Returns the first error of a record whose [`Delivery`] was dropped before it returned that error. Also fails if the
    /// broker may not have received all records sent without acknowledgement, or if the runtime shut down first.
    pub async fn close(self) -> Result<(), ProduceError> {
        // A clone may already have closed the queue.
        let _ = self.queue.send(ProducerInput::Close);
        if let Some(session) = &self.transactions {
            drop(session.lock().await);
        }
        self.end().await
    }

    async fn end(&self) -> Result<(), ProduceError> {
        let mut ended = self.ended.clone();
        let ended = ended.wait_for(Option::is_some).await;
        let result = ended.ok().and_then(|result| result.clone());
        result.unwrap_or(Err(ProduceError::Abandoned))
    }
}

#[cfg(test)]
mod tests;
