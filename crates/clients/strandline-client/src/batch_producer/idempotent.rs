//! The idempotent producer's task. It obtains a producer id, assigns sequence numbers, sends batches to their
//! partition's leader (any broker if unknown), and retries them until their deadline.

mod connection;
mod partition_queue;
mod partitioner;

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use model::ProducerId;
use rpc::{Reason, v1};
use tokio::select;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tonic::Status;

use super::BatchProducerSettings;
use super::error::ProduceError;
use super::in_flight::InFlight;
use crate::brokers::ConnectionPurpose;
use crate::call_error::CallError;
use crate::client::Client;
use crate::topic_partition::TopicPartition;
use crate::unary::{Producers, RetryPolicy};
use connection::{ProducerConnection, ProducerEvent, SentBatchId};
use partition_queue::SequencedQueue;
use partitioner::DeferredPartitioner;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// How long a connection may stay silent while other partitions wait on it (results arrive in order). Longer than it
/// takes to detect a dead broker; doubles after each timeout.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Sleep time when no timer is pending.
const IDLE: Duration = Duration::from_secs(3600);

pub(super) struct IdempotentDriver {
    client: Client,
    settings: BatchProducerSettings,
    queue: mpsc::UnboundedReceiver<InFlight>,
    has_ended: bool,
    lanes: BTreeMap<TopicPartition, PartitionRoute>,
    placing: DeferredPartitioner,
    connections: BTreeMap<u64, ProducerConnection>,
    next_connection: u64,
    silence_max: Duration,
    events: mpsc::UnboundedReceiver<ProducerEvent>,
    event_sender: mpsc::UnboundedSender<ProducerEvent>,
}

/// A partition's queue and its destination.
struct PartitionRoute {
    lane: SequencedQueue,
    /// The last reported leader address.
    leader: Option<String>,
    connection: Option<u64>,
    /// Whether the partition has its own connection, because it blocked others on a shared one.
    is_alone: bool,
    /// End of the current backoff.
    not_before: Instant,
    backoff: Duration,
}

impl IdempotentDriver {
    pub(super) fn new(
        client: Client,
        settings: BatchProducerSettings,
        queue: mpsc::UnboundedReceiver<InFlight>,
    ) -> Self {
        let (event_sender, events) = mpsc::unbounded_channel();
        Self {
            client,
            settings,
            queue,
            has_ended: false,
            lanes: BTreeMap::new(),
            placing: DeferredPartitioner::default(),
            connections: BTreeMap::new(),
            next_connection: 0,
            silence_max: SILENCE_MAX,
            events,
            event_sender,
        }
    }

    /// Runs until the producer is closed and every batch has its result.
    pub(super) async fn run(mut self) -> Result<(), ProduceError> {
        let Some(producer) = self.producer_id().await else {
            return Ok(());
        };
        loop {
            // Both calls use the same `now`, so a partition skipped for its backoff always gets a wake-up.
            let now = Instant::now();
            self.send_all(producer, now);
            if self.has_ended && self.is_empty() {
                return Ok(());
            }
            let wakes_at = self.wakes_at(now);
            select! {
                biased;
                event = self.events.recv() => if let Some(event) = event {
                    self.handle_event(event);
                },
                next = self.queue.recv(), if !self.has_ended => match next {
                    Some(in_flight) => self.take(in_flight),
                    None => self.has_ended = true,
                },
                () = sleep_until(wakes_at) => self.expire(),
            }
        }
    }

    /// Waits for the first batch, then requests a producer id with retries. `None` if there is nothing to produce.
    async fn producer_id(&mut self) -> Option<ProducerId> {
        let first = self.queue.recv().await?;
        let granted = first.batch.transaction.as_ref().map(|it| it.producer.id);
        self.take(first);
        // A producer's batches are either all transactional, or none is.
        if granted.is_some() {
            return granted;
        }
        let mut backoff = BACKOFF_MIN;
        loop {
            let cause = match self.init_producer().await? {
                Ok(answer) => match u64::try_from(answer.producer_id) {
                    Ok(id) => {
                        // The other brokers are needed only for failover, so no batch waits for this.
                        tokio::spawn(learn_brokers(self.client.clone()));
                        return Some(ProducerId::new(id));
                    }
                    Err(_) => self.client.malformed("the producer id is negative"),
                },
                Err(error) => error,
            };
            self.set_last_error(&cause);
            if let Some(refusal) = cause.denial() {
                self.placing.give_up_all();
                let routes = self.lanes.values_mut();
                routes.for_each(|route| route.lane.refuse_all(refusal));
            }
            self.expire();
            let now = Instant::now();
            sleep_until((now + backoff).min(self.wakes_at(now))).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
            if self.is_empty() {
                let next = self.queue.recv().await?;
                self.take(next);
            }
        }
    }

    /// Requests a producer id once, while accepting and expiring batches. `None` if the queue has ended and no batch is
    /// left.
    async fn init_producer(&mut self) -> Option<Result<v1::InitProducerResponse, CallError>> {
        let client = self.client.clone();
        let request = v1::InitProducerRequest {};
        let asking = client.call(RetryPolicy::Always, request, Producers::init_producer);
        let mut asking = std::pin::pin!(asking);
        loop {
            if self.has_ended && self.is_empty() {
                return None;
            }
            let wakes_at = self.wakes_at(Instant::now());
            select! {
                biased;
                answer = &mut asking => return Some(answer),
                next = self.queue.recv(), if !self.has_ended => match next {
                    Some(in_flight) => self.take(in_flight),
                    None => self.has_ended = true,
                },
                () = sleep_until(wakes_at) => {
                    self.set_last_error(&self.silence());
                    self.expire();
                }
            }
        }
    }

    /// The cause for a batch that times out without an error.
    fn silence(&self) -> CallError {
        let (address, timeout) = (self.client.address(), self.settings.delivery_timeout);
        CallError::TimedOut { address, timeout }
    }

    fn is_empty(&self) -> bool {
        self.placing.is_empty() && self.lanes.values().all(|route| route.lane.is_empty())
    }

    fn set_last_error(&mut self, cause: &CallError) {
        self.placing.set_last_error(cause);
        for route in self.lanes.values_mut() {
            route.lane.set_last_error(cause);
        }
    }

    fn take(&mut self, in_flight: InFlight) {
        if in_flight.batch.partition().is_some() {
            self.push(in_flight);
        } else if let Some(placed) = self
            .placing
            .take(in_flight, &self.client, &self.event_sender)
        {
            self.push(placed);
        }
    }

    /// Adds a batch to its partition's queue.
    fn push(&mut self, in_flight: InFlight) {
        let Some(partition) = in_flight.batch.partition() else {
            return in_flight.give_up();
        };
        let stops_at_failure = self.settings.stops_at_failure;
        let route = self
            .lanes
            .entry(partition)
            .or_insert_with(|| PartitionRoute {
                lane: SequencedQueue::new(stops_at_failure),
                leader: None,
                connection: None,
                is_alone: false,
                not_before: Instant::now(),
                backoff: BACKOFF_MIN,
            });
        route.lane.push(in_flight);
    }

    /// Sends every batch that is ready.
    fn send_all(&mut self, producer: ProducerId, now: Instant) {
        let partitions: Vec<_> = self.lanes.keys().cloned().collect();
        for partition in partitions {
            let Some(route) = self.lanes.get(&partition) else {
                continue;
            };
            if route.not_before > now || route.lane.is_empty() {
                continue;
            }
            let Some(number) = self.connection_for(&partition) else {
                continue;
            };
            let (Some(route), Some(connection)) = (
                self.lanes.get_mut(&partition),
                self.connections.get_mut(&number),
            ) else {
                continue;
            };
            while let Some((id, message)) = route.lane.send(producer) {
                route.connection = Some(number);
                connection.send((partition.clone(), id), message);
            }
        }
    }

    /// Picks or opens a connection; `None` while batches are in flight on another one.
    fn connection_for(&mut self, partition: &TopicPartition) -> Option<u64> {
        let route = self.lanes.get(partition)?;
        let leader = route.leader.clone();
        let leader =
            leader.filter(|address| !self.client.unreachable_addresses().contains(address));
        let wanted = leader.unwrap_or_else(|| self.client.address());
        let current = route.connection.and_then(|at| self.connections.get(&at));
        if let Some(current) = current
            && route.lane.has_in_flight()
        {
            return (current.address == wanted).then_some(current.number);
        }
        let only = route.is_alone.then(|| partition.clone());
        let mut open = self.connections.values();
        let open = open.find(|open| open.address == wanted && open.only == only);
        if let Some(open) = open {
            return Some(open.number);
        }
        let api = self
            .client
            .producer_api_at(&wanted, ConnectionPurpose::Streams);
        let number = self.next_connection;
        self.next_connection += 1;
        let (token, events) = (self.client.token_in_use(), self.event_sender.clone());
        let connection = ProducerConnection::open(number, wanted, only, api, token, events);
        self.connections.insert(number, connection);
        Some(number)
    }

    fn handle_event(&mut self, event: ProducerEvent) {
        match event {
            ProducerEvent::Results(number, results) => {
                for result in results {
                    if let Err(problem) = self.settle(number, result) {
                        let error = self.client.malformed(problem);
                        return self.handle_disconnect(number, &error, true);
                    }
                }
            }
            ProducerEvent::Partitions(topic, answer) => {
                let placed = self.placing.handle_partition_count(
                    &topic,
                    answer,
                    &self.client,
                    &self.event_sender,
                );
                placed.into_iter().for_each(|placed| self.push(placed));
            }
            ProducerEvent::Ended(number, status) => {
                let Some(connection) = self.connections.get(&number) else {
                    return;
                };
                let address = connection.address.clone();
                if let Some(status) = &status
                    && self.refuse_too_large(number, status)
                {
                    return;
                }
                let error = match status {
                    Some(status) => self.client.call_error_at(&status, &address),
                    None => CallError::stream_ended(&address),
                };
                self.client.fail_over_from(&address);
                if matches!(error, CallError::Unreachable { .. }) {
                    self.client.unreachable_addresses().mark(&address);
                }
                self.handle_disconnect(number, &error, true);
            }
        }
    }

    /// If the stream ended because a message exceeded the broker's limit, fails the first batch without a result (the
    /// oversized one) and closes the connection; later batches were never read. Returns whether that was the case.
    fn refuse_too_large(&mut self, number: u64, status: &Status) -> bool {
        let error = v1::Error::from_status(status);
        let connection = self.connections.get(&number);
        let first = connection.and_then(ProducerConnection::first);
        let Some(batch) = first.filter(|_| error.reason == Reason::MessageTooLarge.as_str()) else {
            return false;
        };
        let cause = CallError::Refused(error.clone().into());
        let refused = v1::ProduceResult {
            batch,
            error: Some(error),
            ..v1::ProduceResult::default()
        };
        let is_settled = self.settle(number, refused).is_ok();
        self.handle_disconnect(number, &cause, !is_settled);
        is_settled
    }

    fn settle(&mut self, number: u64, result: v1::ProduceResult) -> Result<(), String> {
        let Some(connection) = self.connections.get_mut(&number) else {
            return Ok(());
        };
        let batch = result.batch;
        let since = connection.waits_for().map(|(_, since)| since);
        let Some((partition, id)) = connection.answered(batch) else {
            return Err(format!("out-of-order result for batch {batch}"));
        };
        let Some(route) = self.lanes.get_mut(&partition) else {
            return Ok(());
        };
        if route.apply_leader_hint(&result, &connection.address) {
            self.client.fail_over_from(&connection.address);
        }
        self.silence_max = SILENCE_MAX;
        let was_stalled = route.lane.is_stalled();
        let has_failed = route.lane.settle(id, result)?;
        if !has_failed {
            route.backoff = BACKOFF_MIN;
        } else if !was_stalled {
            // Back off only once: all in-flight batches are refused in turn for the same reason.
            route.back_off();
        }
        let was_quick = since.is_some_and(|since| since.elapsed() < SILENCE_MAX);
        let is_well = was_quick && !has_failed;
        if connection.only.is_some() && is_well && !route.lane.has_in_flight() {
            // The partition no longer blocks others.
            (route.is_alone, route.connection) = (false, None);
            self.connections.remove(&number);
        }
        Ok(())
    }

    /// Handles a lost connection. With `was_read`, the broker may have read the batches already sent.
    fn handle_disconnect(&mut self, number: u64, cause: &CallError, was_read: bool) {
        let Some(connection) = self.connections.remove(&number) else {
            return;
        };
        let lost: HashMap<SentBatchId, bool> = connection.abandon().into_iter().collect();
        for (partition, route) in &mut self.lanes {
            if route.connection != Some(number) {
                continue;
            }
            route.connection = None;
            route.leader = None;
            if route.lane.has_in_flight() {
                let had_left = |id| lost.get(&(partition.clone(), id)).copied().unwrap_or(true);
                route
                    .lane
                    .handle_disconnect(|id| was_read && had_left(id), cause);
                if let Some(refusal) = cause.denial() {
                    route.lane.refuse_all(refusal);
                }
                route.back_off();
            }
        }
    }

    fn expire(&mut self) {
        let now = Instant::now();
        let silence = self.silence();
        self.placing.expire(now, &silence);
        let mut given_up = Vec::new();
        for route in self.lanes.values_mut() {
            if route.lane.expire(now, &silence) {
                given_up.extend(route.connection);
            }
        }
        let mut silent = Vec::new();
        for connection in self.connections.values() {
            let is_in_the_way =
                connection.blocks_other_partitions() || given_up.contains(&connection.number);
            if let Some((partition, since)) = connection.waits_for()
                && is_in_the_way
                && since + self.silence_max <= now
                && let Some(route) = self.lanes.get_mut(partition)
            {
                route.is_alone = true;
                silent.push((connection.number, connection.address.clone()));
            }
        }
        // The blocked batches are retried on other connections.
        for (number, address) in silent {
            let timeout = self.silence_max;
            self.handle_disconnect(number, &CallError::TimedOut { address, timeout }, true);
            self.silence_max = timeout * 2;
        }
    }

    /// The earliest deadline, end of a backoff or silence timeout.
    fn wakes_at(&self, now: Instant) -> Instant {
        let waiting = self.lanes.values().filter(|route| !route.lane.is_empty());
        let times = waiting.flat_map(|route| {
            let held_back = (route.not_before > now).then_some(route.not_before);
            [route.lane.next_deadline(), held_back]
        });
        let held_up = self
            .connections
            .values()
            .filter(|c| c.blocks_other_partitions());
        let times = times.chain(held_up.map(|c| Some(c.waits_for()?.1 + self.silence_max)));
        let times = times.chain([self.placing.next_deadline()]);
        times.flatten().min().unwrap_or(now + IDLE)
    }
}

impl PartitionRoute {
    /// Records the leader hint. Returns whether to switch brokers: one that knows no leader may be cut off from the
    /// others.
    fn apply_leader_hint(&mut self, result: &v1::ProduceResult, from: &str) -> bool {
        if let Some(leader) = &result.leader {
            self.leader = Some(leader.grpc_address.clone());
        }
        let reason = result.error.as_ref().map(|error| error.reason.as_str());
        let is_lost = |reason: &str| {
            reason == Reason::NotLeader.as_str() || reason == Reason::NoQuorum.as_str()
        };
        if !reason.is_some_and(is_lost) {
            return false;
        }
        let said = result.error.as_ref();
        let said = said.and_then(|error| error.metadata.get("leader_address"));
        self.leader = said.filter(|leader| *leader != from).cloned();
        self.leader.is_none()
    }

    /// Delays the next send with exponential backoff. A successful result resets it.
    fn back_off(&mut self) {
        self.not_before = Instant::now() + self.backoff;
        self.backoff = (self.backoff * 2).min(BACKOFF_MAX);
    }
}

async fn learn_brokers(client: Client) {
    if let Err(error) = client.learn_brokers().await {
        tracing::debug!(%error, "broker discovery failed");
    }
}

#[cfg(test)]
mod tests;
