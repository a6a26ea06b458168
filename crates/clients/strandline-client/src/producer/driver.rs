//! The producer's task: fetches topic metadata, sends ready batches and delivers results.

use std::collections::HashMap;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::TopicName;
use rpc::Reason;
use tokio::select;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

use super::ProducerSettings;
use super::accumulator::{AcceptedRecord, Accumulated, Accumulator};
use super::delivery::{RecordMetadata, Undelivered};
use super::flushes::Flushes;
use super::topic::{CachedTopic, TopicShape};
use super::transaction::TransactionScope;
use crate::batch_producer::{
    BatchProducer, Delivered, FirstUnreadError, OutgoingBatch, ProduceError,
};
use crate::call_error::CallError;
use crate::client::Client;
use crate::topic_partition::TopicPartition;

/// Maximum inputs handled between checks for ready batches.
const INPUTS_MAX: usize = 1024;
/// Sleep time when no timer is pending.
const IDLE: Duration = Duration::from_secs(3600);

#[derive(Debug)]
pub(super) enum ProducerInput {
    Record(AcceptedRecord),
    /// Notified once all earlier records have a result.
    Flush(oneshot::Sender<()>),
    /// The following records belong to this transaction. All earlier ones are acknowledged.
    Begin(Arc<TransactionScope>),
    /// Closes the queue.
    Close,
}

type BoxedFutures<T> = FuturesUnordered<Pin<Box<dyn Future<Output = T> + Send>>>;

pub(super) struct ProducerDriver {
    client: Client,
    settings: ProducerSettings,
    /// Bounded by the producer's memory.
    queue: mpsc::UnboundedReceiver<ProducerInput>,
    has_ended: bool,
    topics: HashMap<TopicName, CachedTopic>,
    accumulator: Accumulator,
    flushes: Flushes,
    unread: FirstUnreadError,
    transaction: Option<Arc<TransactionScope>>,
    batches: BatchProducer,
    under_way: BoxedFutures<SentBatch>,
    asked: BoxedFutures<(TopicName, Result<TopicShape, CallError>)>,
}

/// A batch that has its result.
struct SentBatch {
    partition: TopicPartition,
    records: Vec<Undelivered>,
    result: Result<Delivered, ProduceError>,
}

impl ProducerDriver {
    pub(super) fn new(
        client: Client,
        settings: ProducerSettings,
        queue: mpsc::UnboundedReceiver<ProducerInput>,
    ) -> Self {
        Self {
            batches: BatchProducer::open(&client, settings.for_batches()),
            accumulator: Accumulator::new(settings.codec, settings.linger),
            client,
            settings,
            queue,
            has_ended: false,
            topics: HashMap::new(),
            flushes: Flushes::default(),
            unread: FirstUnreadError::default(),
            transaction: None,
            under_way: FuturesUnordered::new(),
            asked: FuturesUnordered::new(),
        }
    }

    /// Runs until the producer is closed and every record has its result.
    pub(super) async fn run(mut self) -> Result<(), ProduceError> {
        let mut inputs = Vec::new();
        loop {
            self.send_ready().await;
            if self.has_ended && self.flushes.is_finished() {
                let closed = self.batches.close().await;
                return self.unread.check().and(closed);
            }
            let wakes_at = self.wakes_at();
            select! {
                Some(sent) = self.under_way.next() => self.settle(sent),
                Some((topic, answer)) = self.asked.next() => self.handle_metadata(topic, answer),
                taken = self.queue.recv_many(&mut inputs, INPUTS_MAX), if !self.has_ended => {
                    self.has_ended = taken == 0;
                    inputs.drain(..).for_each(|input| self.take(input));
                }
                () = sleep_until(wakes_at) => self.expire(),
            }
        }
    }

    fn take(&mut self, input: ProducerInput) {
        match input {
            ProducerInput::Record(mut accepted) => {
                accepted.undelivered.span = self.flushes.begin();
                self.add_to_batch(accepted);
            }
            ProducerInput::Flush(done) => self.flushes.flush(done),
            ProducerInput::Begin(scope) => self.transaction = Some(scope),
            // Inputs already queued are still received.
            ProducerInput::Close => self.queue.close(),
        }
    }

    /// Adds a record to its batch, or queues it until its topic's metadata is known.
    fn add_to_batch(&mut self, accepted: AcceptedRecord) {
        let now = Instant::now();
        let name = &accepted.record.topic;
        if !self.topics.contains_key(name) {
            // Producers that start together do not all begin with the same partition.
            let first_turn = RandomState::new().hash_one(0) as u32;
            self.topics
                .insert(name.clone(), CachedTopic::new(now, first_turn));
        }
        let Some(topic) = self.topics.get_mut(name) else {
            return;
        };
        if let Some(after) = topic.start_refresh(now) {
            let asking = fetch_metadata(self.client.clone(), name.clone(), after);
            self.asked.push(Box::pin(asking));
        }
        match &mut topic.placement {
            Some(placement) => self.accumulator.push(accepted, placement, now),
            None => topic.waiting.push_back(accepted),
        }
    }

    /// Handles a topic metadata response.
    fn handle_metadata(&mut self, name: TopicName, answer: Result<TopicShape, CallError>) {
        let Some(topic) = self.topics.get_mut(&name) else {
            return;
        };
        match answer {
            Ok(shape) => {
                let waiting = topic.learn(shape, self.settings.batch_bytes, Instant::now());
                waiting
                    .into_iter()
                    .for_each(|accepted| self.add_to_batch(accepted));
            }
            Err(error) if error.is_transient() => {
                topic.refresh_failed(error);
                // Otherwise the next record triggers the retry.
                if !topic.waiting.is_empty()
                    && let Some(after) = topic.start_refresh(Instant::now())
                {
                    let asking = fetch_metadata(self.client.clone(), name, after);
                    self.asked.push(Box::pin(asking));
                }
            }
            Err(error) => {
                // The next record triggers a new request.
                let topic = self.topics.remove(&name);
                for accepted in topic.into_iter().flat_map(|topic| topic.waiting) {
                    self.give_up(accepted, error.clone());
                }
            }
        }
    }

    async fn send_ready(&mut self) {
        let at_once = self.has_ended || self.flushes.is_awaited();
        let all = self.accumulator.take_ready(Instant::now(), at_once);
        if let Some(transaction) = &self.transaction {
            transaction.announce(&self.client, all.iter().map(|it| &it.partition));
        }
        for ready in all {
            self.send(ready).await;
        }
    }

    async fn send(&mut self, ready: Accumulated) {
        let (partition, records) = (ready.partition, ready.records);
        let delivery = match ready.builder.build() {
            Ok(batch) => {
                let topic = partition.topic.clone();
                let mut batch = OutgoingBatch::encoded(topic, partition.partition, &batch);
                batch.transaction = self.transaction.as_ref().map(|it| it.epoch.clone());
                let sent = self.batches.send_by(batch, ready.deadline).await;
                sent.map_err(|_| ProduceError::Abandoned)
            }
            Err(error) => Err(ProduceError::unbuildable(&error)),
        };
        self.under_way.push(Box::pin(async move {
            let result = match delivery {
                Ok(delivery) => delivery.await,
                Err(error) => Err(error),
            };
            SentBatch {
                partition,
                records,
                result,
            }
        }));
    }

    /// Gives each record of a batch its own result.
    fn settle(&mut self, sent: SentBatch) {
        self.accumulator.settle(&sent.partition);
        if let Err(ProduceError::Refused(refusal)) = &sent.result {
            let reasons = [
                Reason::UnknownTopic,
                Reason::UnknownPartition,
                Reason::BatchTooLarge,
            ];
            if reasons.into_iter().any(|reason| refusal.is(reason))
                && let Some(topic) = self.topics.get_mut(&sent.partition.topic)
            {
                topic.invalidate(Instant::now());
            }
        }
        for (index, record) in (0..).zip(sent.records) {
            let batch = sent.result.clone();
            let result = batch.map(|batch| RecordMetadata::of(&sent.partition, batch, index));
            self.complete(record, result);
        }
    }

    /// Fails the records whose deadline passed while they waited for topic metadata.
    fn expire(&mut self) {
        let now = Instant::now();
        let (address, timeout) = (self.client.address(), self.settings.delivery_timeout);
        let silence = CallError::TimedOut { address, timeout };
        let mut expired = Vec::new();
        for topic in self.topics.values_mut() {
            while let Some(accepted) = topic.pop_expired(now) {
                let cause = topic.last_error.as_ref().unwrap_or(&silence);
                expired.push((accepted, cause.clone()));
            }
        }
        for (accepted, cause) in expired {
            self.give_up(accepted, cause);
        }
    }

    fn give_up(&mut self, accepted: AcceptedRecord, cause: CallError) {
        let error = ProduceError::not_written(cause, self.settings.delivery_timeout);
        self.complete(accepted.undelivered, Err(error));
    }

    fn complete(&mut self, record: Undelivered, result: Result<RecordMetadata, ProduceError>) {
        if let (Some(transaction), Err(error)) = (&self.transaction, &result) {
            transaction.failure.get_or_init(|| error.clone());
        }
        let span = record.span;
        record.complete(result, &self.unread);
        self.flushes.finish(span);
    }

    /// The earliest deadline or linger expiry.
    fn wakes_at(&self) -> Instant {
        let waiting = self.topics.values();
        let deadlines = waiting.filter_map(|topic| Some(topic.waiting.front()?.deadline));
        let times = deadlines.chain(self.accumulator.next_due());
        times.min().unwrap_or_else(|| Instant::now() + IDLE)
    }
}

/// Fetches a topic's metadata after a delay. Creates a missing topic if the broker allows that.
async fn fetch_metadata(
    client: Client,
    name: TopicName,
    after: Duration,
) -> (TopicName, Result<TopicShape, CallError>) {
    sleep(after).await;
    let admin = client.admin();
    let partitions = match admin.partitions_to_produce_to(&name).await {
        Ok(partitions) => partitions,
        Err(error) => return (name, Err(error)),
    };
    // Only this call returns the size limit. If it fails, `batch_bytes` alone applies.
    let described = admin.get_topic(name.as_str()).await.ok();
    let batch_bytes_max =
        described.and_then(|topic| topic.config("max.message.bytes")?.parse().ok());
    let shape = TopicShape {
        partitions,
        batch_bytes_max,
    };
    (name, Ok(shape))
}
