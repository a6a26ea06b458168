//! Writes records: chooses their partitions, makes batches of them, tells where each one went.
//!
//! Batches go out by way of a [`BatchProducer`](crate::BatchProducer), which numbers them, finds the leaders and tries
//! again. This module knows topics and records, nothing of connections and attempts.
//!
//! No batch of several records is larger than the topic's `max.message.bytes`, which is asked for with the number of its
//! partitions. So none is ever to be split after a refusal, as Kafka's producer does: by then those behind it may have
//! been written, and its records would come out of order.

mod accumulator;
mod delivery;
mod driver;
mod flushes;
mod memory;
mod placement;
mod record;
mod topic;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use model::batch::Codec;
use model::{Acks, Timestamp};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

pub use delivery::{Delivery, RecordMetadata};
pub use record::OutgoingRecord;

use crate::batch_producer::{BatchProducerSettings, ProduceError, ProducerClosed};
use crate::client::Client;
use accumulator::AcceptedRecord;
use delivery::Undelivered;
use driver::{Driver, Input};
use memory::Memory;

/// How a [`Producer`] works.
#[derive(Clone, Debug)]
pub struct ProducerSettings {
    /// What to wait for.
    pub acks: Acks,
    /// How batches are compressed.
    pub codec: Codec,
    /// Most bytes of a batch before compression (Kafka's `batch.size`); a larger record travels alone. Less, where the
    /// topic allows less.
    ///
    /// 128 KiB: Kafka's own default of 16 KiB is the first thing that is raised for throughput. Here no memory is set
    /// aside for a batch before it has records, and `linger` bounds how long they wait, so that a larger one costs
    /// nothing. It is an eighth of what a topic allows unless told otherwise.
    pub batch_bytes: usize,
    /// How long a record may wait for others to fill its batch (Kafka's `linger.ms`). None waits where nothing is under
    /// way.
    pub linger: Duration,
    /// Most bytes of records without a result (Kafka's `buffer.memory`): [`Producer::send`] waits while they are used
    /// up. A larger record is sent once there is no other.
    pub memory_bytes: usize,
    /// How long a record may take from [`Producer::send`] to its result, attempts and all.
    pub delivery_timeout: Duration,
    /// Whether batches are numbered, so that each is written once however often it is sent. Only with
    /// [`Acks::Quorum`].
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
            // The records' memory is the bound: one partition that takes nothing does not hold up the others.
            in_flight_batches_max: usize::MAX,
            in_flight_bytes_max: usize::MAX,
            idempotent: self.idempotent,
            stops_at_failure: false,
        }
    }
}

/// Writes records. Clones are one producer: any task may have its own.
///
/// Records with a key go to the partition that Kafka's clients choose for it. Those of one partition are written in the
/// order in which they were sent; sent at the same time by several tasks, in any order. Behind one that fails the others
/// are written all the same.
///
/// A producer that is dropped still writes what was sent, as long as its runtime lives; [`Producer::close`] waits for
/// that.
///
/// ```no_run
/// use client::{Client, OutgoingRecord, Producer, ProducerSettings, TopicName};
///
/// # async fn produce() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::connect("127.0.0.1:7700")?;
/// let producer = Producer::open(&client, ProducerSettings::default());
/// let orders = TopicName::new("orders")?;
///
/// let record = OutgoingRecord::new(orders).key("customer-7").value("two teapots");
/// let delivery = producer.send(record).await?;
/// // Meanwhile others may be sent. Where it went is known once a quorum has it:
/// let written = delivery.await?;
/// println!("it is in {}, at {:?}", written.partition, written.offset);
///
/// producer.close().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Producer {
    queue: mpsc::UnboundedSender<Input>,
    memory: Arc<Memory>,
    delivery_timeout: Duration,
    /// How it ended, once it has.
    ended: watch::Receiver<Option<Result<(), ProduceError>>>,
}

impl Producer {
    /// Begins a producer; nothing is sent before the first record. Runs inside a tokio runtime.
    pub fn open(client: &Client, settings: ProducerSettings) -> Self {
        // Bounded by the memory, in which every record has room before it is queued.
        let (queue, inputs) = mpsc::unbounded_channel();
        let (tell, ended) = watch::channel(None);
        let producer = Self {
            queue,
            memory: Arc::new(Memory::new(settings.memory_bytes)),
            delivery_timeout: settings.delivery_timeout,
            ended,
        };
        let driver = Driver::new(client.clone(), settings, inputs);
        tokio::spawn(async move { tell.send_replace(Some(driver.run().await)) });
        producer
    }

    /// Takes a record, once there is room for it in memory. Its result comes from the [`Delivery`], which need not be
    /// waited for. Where this is dropped while it waits, nothing is sent.
    ///
    /// # Errors
    /// [`ProducerClosed`].
    pub async fn send(&self, record: OutgoingRecord) -> Result<Delivery, ProducerClosed> {
        let room = self.memory.reserve(record.bytes_max()).await;
        let (undelivered, delivery) = Undelivered::new(room);
        let now = || Timestamp::from_system_time(SystemTime::now());
        let accepted = AcceptedRecord {
            timestamp: record.timestamp.unwrap_or_else(now),
            record,
            deadline: Instant::now() + self.delivery_timeout,
            undelivered,
        };
        let sent = self.queue.send(Input::Record(accepted));
        sent.map(|()| delivery).map_err(|_| ProducerClosed)
    }

    /// Waits until every record that was sent before has its result, good or bad. Batches that are not full do not wait
    /// for more records meanwhile.
    pub async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.queue.send(Input::Flush(done)).is_ok() {
            // An error: the producer has ended, and with it every record.
            let _ = flushed.await;
        } else {
            self.end().await.ok();
        }
    }

    /// Ends the producer and all its clones: takes no more records, waits until each has its result.
    ///
    /// # Errors
    /// Why the broker may not have taken all that was sent without acknowledgement, or that the runtime ended before.
    /// Records' own errors come from their deliveries.
    pub async fn close(self) -> Result<(), ProduceError> {
        // Where a clone has closed it, there is only the end to wait for.
        let _ = self.queue.send(Input::Close);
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
