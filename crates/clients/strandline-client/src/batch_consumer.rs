//! Reads partitions continuously by offset, over one stream per leader with byte credits for flow control.
//!
//! If the leader is unknown, any broker forwards the request. After a stream breaks, the consumer subscribes again at
//! the offsets it reached, for up to [`BatchConsumerSettings::retry_for`]. The streams share one credit equally; when
//! their number grows, those with too large a share are reopened.

mod chunk;
mod cursor;
mod error;
mod leaders;
mod nearest;
mod outcome;
mod stream;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use model::Offset;
use rpc::v1;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tonic::Status;

pub use chunk::Chunk;
pub(crate) use chunk::ChunkRecords;
pub use error::{ConsumeError, Damage, DamagedError};
pub use outcome::RecordOutcome;

use crate::call_error::CallError;
use crate::client::Client;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;
use cursor::PartitionCursor;
use leaders::LeaderAddressLookup;
use nearest::RackReview;
use stream::SubscribeStream;

/// Settings of a [`BatchConsumer`].
#[derive(Clone, Debug)]
pub struct BatchConsumerSettings {
    /// Total bytes, counted as stored, that brokers may send ahead. One batch per broker may exceed it.
    pub credit_bytes: u64,
    /// How long to retry an unreachable broker or a partition without a leader.
    pub retry_for: Duration,
}

impl Default for BatchConsumerSettings {
    fn default() -> Self {
        Self {
            credit_bytes: 16 << 20,
            retry_for: Duration::from_secs(30),
        }
    }
}

/// A failure that a consumer is retrying.
#[derive(Clone, Debug)]
pub struct Trouble {
    /// When reading first failed.
    pub since: Instant,
    /// The error of the last attempt.
    pub error: ConsumeError,
}

/// A stream's broker: the leader's address, or `None` for any broker.
type StreamSource = Option<String>;

/// Reads partitions continuously, preserving the order within each partition.
#[derive(Debug)]
pub struct BatchConsumer {
    client: Client,
    settings: BatchConsumerSettings,
    /// The subscribed partitions.
    cursors: BTreeMap<TopicPartition, PartitionCursor>,
    streams: BTreeMap<StreamSource, SubscribeStream>,
    /// Round-robin cursor: the stream after this one is polled first.
    turn: StreamSource,
    /// Results received but not yet returned.
    ready: VecDeque<(StreamSource, v1::FetchResult)>,
    trouble: watch::Sender<Option<Trouble>>,
    /// The leader lookup in progress. It survives cancellation of `next`.
    finding: Option<LeaderAddressLookup>,
    review: RackReview,
}

impl BatchConsumer {
    /// Subscribes to partitions, each from an offset. Sends nothing yet.
    pub fn subscribe(
        client: &Client,
        starts: impl IntoIterator<Item = (TopicPartition, Offset)>,
        settings: BatchConsumerSettings,
    ) -> Self {
        let cursors = starts
            .into_iter()
            .map(|(partition, position)| (partition, PartitionCursor::new(position)));
        Self {
            client: client.clone(),
            settings,
            cursors: cursors.collect(),
            streams: BTreeMap::new(),
            turn: None,
            ready: VecDeque::new(),
            trouble: watch::Sender::default(),
            finding: None,
            review: RackReview::Paused(Instant::now()),
        }
    }

    /// Watches the failure that is being retried, if any.
    pub fn trouble(&self) -> watch::Receiver<Option<Trouble>> {
        self.trouble.subscribe()
    }

    /// Whether any partition is subscribed.
    pub fn is_reading(&self) -> bool {
        !self.cursors.is_empty()
    }

    /// Subscribes to another partition, or moves a subscribed one to `position`.
    pub fn read_from(&mut self, partition: TopicPartition, position: Offset) {
        self.unsubscribe(&partition);
        self.cursors
            .insert(partition, PartitionCursor::new(position));
    }

    /// Like `read_from`, but starts after a delay. Other partitions continue meanwhile.
    pub(crate) fn read_later(
        &mut self,
        partition: TopicPartition,
        position: Offset,
        after: Duration,
    ) {
        self.unsubscribe(&partition);
        self.cursors
            .insert(partition, PartitionCursor::delayed(position, after));
    }

    /// Stops reading a partition.
    pub fn unsubscribe(&mut self, partition: &TopicPartition) {
        if self.cursors.remove(partition).is_none() {
            return;
        }
        self.streams.retain(|_, stream| {
            stream.leave(partition);
            !stream.partitions.is_empty()
        });
        self.ready.retain(|(_, result)| !is_of(result, partition));
    }

    /// Returns the next records of any partition; `None` once no partition is subscribed. Cancel safe.
    ///
    /// # Errors
    /// A permanently refused partition is unsubscribed; the others remain readable.
    pub async fn next(&mut self) -> Result<Option<Chunk>, ConsumeError> {
        while !self.cursors.is_empty() {
            if let Some((source, result)) = self.ready.pop_front() {
                if let Some(chunk) = self.take_chunk(&source, result)? {
                    return Ok(Some(chunk));
                }
            } else {
                self.review_sources().await;
                self.open_due_streams().await;
                self.receive().await?;
            }
        }
        Ok(None)
    }

    /// Opens streams for the partitions that have none and whose backoff has elapsed.
    async fn open_due_streams(&mut self) {
        let now = Instant::now();
        let is_due = |cursor: &PartitionCursor| !cursor.is_read && cursor.not_before <= now;
        let due: Vec<TopicPartition> = self
            .cursors
            .iter()
            .filter(|(_, cursor)| is_due(cursor))
            .map(|(partition, _)| partition.clone())
            .collect();
        if due.is_empty() {
            return;
        }
        self.find_leaders(&due).await;
        let mut sources: BTreeSet<StreamSource> = BTreeSet::new();
        for partition in &due {
            sources.extend(
                self.cursors
                    .get(partition)
                    .map(|cursor| cursor.leader.clone()),
            );
        }
        let all: BTreeSet<&StreamSource> = self.streams.keys().chain(&sources).collect();
        let brokers = i64::try_from(all.len()).unwrap_or(i64::MAX).max(1);
        let credit = i64::try_from(self.settings.credit_bytes).unwrap_or(i64::MAX);
        let share = (credit / brokers).max(1);
        let is_in_the_way = |(source, stream): &(&StreamSource, &SubscribeStream)| {
            stream.share() > share || sources.contains(*source)
        };
        let replaced: Vec<StreamSource> = self
            .streams
            .iter()
            .filter(is_in_the_way)
            .map(|(source, _)| source.clone())
            .collect();
        for source in replaced {
            self.drop_stream(&source);
            sources.insert(source);
        }
        for source in sources {
            self.open(source, share);
        }
    }

    /// Opens a stream for the partitions that are due on one broker.
    fn open(&mut self, source: StreamSource, share: i64) {
        let now = Instant::now();
        let address = source.clone().unwrap_or_else(|| self.client.address());
        let api = self.client.consumer_api_at(&address);
        let token = self.client.token_in_use();
        let mut positions = Vec::new();
        for (partition, cursor) in &mut self.cursors {
            if !cursor.is_read && cursor.not_before <= now && cursor.leader == source {
                cursor.is_read = true;
                positions.push((partition.clone(), cursor.position));
            }
        }
        if !positions.is_empty() {
            let stream = SubscribeStream::open(
                address,
                api,
                token,
                positions,
                share,
                self.client.rack.as_deref(),
                self.client.isolation,
            );
            self.streams.insert(source, stream);
        }
    }

    /// Looks up unknown leaders. Failure is harmless, because any broker forwards.
    async fn find_leaders(&mut self, due: &[TopicPartition]) {
        let is_unknown = |partition: &&TopicPartition| {
            let cursor = self.cursors.get(*partition);
            cursor.is_some_and(|cursor| cursor.leader.is_none())
        };
        let unknown: Vec<_> = due.iter().filter(is_unknown).collect();
        let topics: BTreeSet<_> = unknown.iter().map(|of| of.topic.clone()).collect();
        if topics.is_empty() {
            return;
        }
        // Resumes the lookup of a cancelled call.
        self.finding.take_if(|finding| finding.topics != topics);
        let client = &self.client;
        let finding = self
            .finding
            .get_or_insert_with(|| LeaderAddressLookup::begin(client, topics));
        let leaders = finding.leaders().await;
        self.finding = None;
        for partition in unknown {
            let leader = leaders.get(partition);
            let leader =
                leader.filter(|address| !self.client.unreachable_addresses().contains(address));
            if let Some(cursor) = self.cursors.get_mut(partition) {
                cursor.leader = leader.cloned();
            }
        }
    }

    /// Receives the next message from any stream, or returns when a stream is due to be opened.
    async fn receive(&mut self) -> Result<(), ConsumeError> {
        // The caller wants more, so it has consumed everything received so far.
        self.streams
            .values_mut()
            .for_each(SubscribeStream::replenish_credit);
        let waiting = self.cursors.values().filter(|cursor| !cursor.is_read);
        let opens_at = waiting.map(|cursor| cursor.not_before).min();
        let streams = &mut self.streams;
        let turn = &mut self.turn;
        let received = poll_fn(|context| {
            let behind = |(source, _): &(&StreamSource, &mut SubscribeStream)| *source > &*turn;
            let (later, sooner): (Vec<_>, Vec<_>) = streams.iter_mut().partition(behind);
            for (source, stream) in later.into_iter().chain(sooner) {
                if let Poll::Ready(response) = stream.poll_response(context) {
                    turn.clone_from(source);
                    return Poll::Ready((source.clone(), response));
                }
            }
            Poll::Pending
        });
        let (source, response) = tokio::select! {
            biased;
            received = received => received,
            () = sleep_until(opens_at.unwrap_or_else(Instant::now)), if opens_at.is_some() => {
                return Ok(());
            }
        };
        match response {
            Some(Ok(response)) => {
                self.handle_response(&source, response);
                Ok(())
            }
            Some(Err(status)) => self.handle_stream_end(&source, Some(&status)),
            None => self.handle_stream_end(&source, None),
        }
    }

    /// Queues a response's results. Any response without errors, even an idle topic's heartbeat, clears the failure.
    fn handle_response(&mut self, source: &StreamSource, response: v1::SubscribeResponse) {
        let has_errors = response.results.iter().any(|result| result.error.is_some());
        if !has_errors && let Some(stream) = self.streams.get(source) {
            for partition in &stream.partitions {
                if let Some(cursor) = self.cursors.get_mut(partition) {
                    cursor.mark_healthy();
                }
            }
            self.clear_failure();
        }
        let results = response.results.into_iter();
        self.ready
            .extend(results.map(|result| (source.clone(), result)));
    }

    /// Returns the new records in a result, if any.
    fn take_chunk(
        &mut self,
        source: &StreamSource,
        result: v1::FetchResult,
    ) -> Result<Option<Chunk>, ConsumeError> {
        let Some(stream) = self.streams.get_mut(source) else {
            // The stream is closed; its records will be requested again.
            return Ok(None);
        };
        let partition = stream
            .partitions
            .iter()
            .find(|partition| is_of(&result, partition));
        let Some(partition) = partition.cloned() else {
            return Ok(None);
        };
        if let Some(error) = result.error {
            return self
                .handle_refusal(source, partition, error.into())
                .map(|()| None);
        }
        let Some(cursor) = self.cursors.get_mut(&partition) else {
            return Ok(None);
        };
        cursor.is_relayed = result.leader.is_some();
        let chunk = Chunk::read(partition, cursor.position, result)
            .map_err(|problem| self.client.malformed(problem))?;
        let is_new = chunk.next_offset > cursor.position;
        cursor.position = chunk.next_offset;
        cursor.mark_healthy();
        self.clear_failure();
        Ok(is_new.then_some(chunk))
    }

    /// Handles a broker's refusal of one partition, which removes it from that stream.
    fn handle_refusal(
        &mut self,
        source: &StreamSource,
        partition: TopicPartition,
        refusal: Refusal,
    ) -> Result<(), ConsumeError> {
        let mut from = String::new();
        if let Some(stream) = self.streams.get_mut(source) {
            from.clone_from(&stream.address);
            stream.partitions.remove(&partition);
            if stream.partitions.is_empty() {
                self.streams.remove(source);
            }
        }
        if !refusal.is_transient() {
            self.cursors.remove(&partition);
            self.clear_failure();
            return Err(ConsumeError::Partition { partition, refusal });
        }
        let leader = refusal.metadata.get("leader_address");
        let leader = leader.filter(|leader| **leader != from).cloned();
        if leader.is_none() && refusal.should_fail_over() {
            // The broker knows no leader, so it may be cut off from the others.
            self.client.fail_over_from(&from);
        }
        let cursor = self.cursors.get_mut(&partition);
        let since = cursor.map(|cursor| cursor.record_failure(leader));
        let error = ConsumeError::Partition { partition, refusal };
        self.retry_or_give_up(since, error)
    }

    /// Handles the end of a stream.
    fn handle_stream_end(
        &mut self,
        source: &StreamSource,
        status: Option<&Status>,
    ) -> Result<(), ConsumeError> {
        let Some(stream) = self.streams.remove(source) else {
            return Ok(());
        };
        let address = stream.address;
        let error = match status {
            Some(status) => self.client.call_error_at(status, &address),
            None => CallError::stream_ended(&address),
        };
        if error.should_fail_over() {
            self.client.fail_over_from(&address);
        }
        if matches!(error, CallError::Unreachable { .. }) {
            self.client.unreachable_addresses().mark(&address);
        }
        let mut since = None;
        for partition in &stream.partitions {
            if let Some(cursor) = self.cursors.get_mut(partition) {
                since = since.into_iter().chain([cursor.record_failure(None)]).min();
            }
        }
        if !error.is_transient() {
            return Err(error.into());
        }
        self.retry_or_give_up(since, error.into())
    }

    /// Returns `error` if reading has failed for `retry_for`; otherwise publishes it as being retried.
    fn retry_or_give_up(
        &mut self,
        since: Option<Instant>,
        error: ConsumeError,
    ) -> Result<(), ConsumeError> {
        let Some(since) = since else {
            return Ok(());
        };
        if since.elapsed() >= self.settings.retry_for {
            self.cursors
                .values_mut()
                .for_each(PartitionCursor::mark_healthy);
            self.clear_failure();
            return Err(error);
        }
        self.trouble.send_modify(|trouble| match trouble {
            Some(trouble) => trouble.error = error,
            None => *trouble = Some(Trouble { since, error }),
        });
        Ok(())
    }

    fn clear_failure(&mut self) {
        if self.trouble.borrow().is_some()
            && !self.cursors.values().any(PartitionCursor::is_failing)
        {
            self.trouble.send_replace(None);
        }
    }

    /// Closes a stream and makes its partitions due at once.
    fn drop_stream(&mut self, source: &StreamSource) {
        if let Some(stream) = self.streams.remove(source) {
            for partition in &stream.partitions {
                if let Some(cursor) = self.cursors.get_mut(partition) {
                    cursor.mark_due();
                }
            }
        }
    }
}

fn is_of(result: &v1::FetchResult, partition: &TopicPartition) -> bool {
    result.topic == partition.topic.as_str()
        && i64::from(result.partition) == i64::from(partition.partition.get())
}

#[cfg(test)]
mod tests;
