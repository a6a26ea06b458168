//! Assigns partitions to records that have none once the partition count is known, so that they get sequence numbers
//! like all others. Creates a missing topic first if the broker allows that.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::num::NonZeroU32;
use std::time::Duration;

use model::{PartitionIndex, TopicName};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::connection::ProducerEvent;
use crate::batch_producer::error::ProduceError;
use crate::batch_producer::in_flight::InFlight;
use crate::call_error::CallError;
use crate::client::Client;

/// Delay before a lookup is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The records that wait for their partition.
#[derive(Debug, Default)]
pub(super) struct DeferredPartitioner {
    partitions: HashMap<TopicName, NonZeroU32>,
    waiting: VecDeque<InFlight>,
    /// Topics with a partition count lookup in progress.
    asking: BTreeSet<TopicName>,
    /// Round-robin counter for records without a key.
    turn: u32,
}

impl DeferredPartitioner {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The earliest delivery deadline.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.waiting
            .iter()
            .map(|in_flight| in_flight.deadline)
            .min()
    }

    /// Returns the batch with a partition if the partition count is known; otherwise queues it.
    pub(super) fn take(
        &mut self,
        in_flight: InFlight,
        client: &Client,
        event_sender: &mpsc::UnboundedSender<ProducerEvent>,
    ) -> Option<InFlight> {
        let topic = in_flight.batch.topic().clone();
        if let Some(partitions) = self.partitions.get(&topic) {
            return self.assign_partition(in_flight, *partitions);
        }
        self.waiting.push_back(in_flight);
        if self.asking.insert(topic.clone()) {
            tokio::spawn(fetch_partition_count(
                client.clone(),
                topic,
                Duration::ZERO,
                event_sender.clone(),
            ));
        }
        None
    }

    /// Handles a lookup's result. Returns the batches that now have a partition.
    pub(super) fn handle_partition_count(
        &mut self,
        topic: &TopicName,
        answer: Result<NonZeroU32, CallError>,
        client: &Client,
        event_sender: &mpsc::UnboundedSender<ProducerEvent>,
    ) -> Vec<InFlight> {
        self.asking.remove(topic);
        let waiting = std::mem::take(&mut self.waiting);
        let (mut of_it, others): (VecDeque<_>, _) = waiting
            .into_iter()
            .partition(|in_flight| in_flight.batch.topic() == topic);
        self.waiting = others;
        match answer {
            Ok(partitions) => {
                self.partitions.insert(topic.clone(), partitions);
                let placed = of_it
                    .into_iter()
                    .filter_map(|in_flight| self.assign_partition(in_flight, partitions));
                placed.collect()
            }
            Err(error) if error.is_transient() => {
                for in_flight in &mut of_it {
                    in_flight.last_error = Some(error.clone());
                }
                if !of_it.is_empty() {
                    self.waiting.append(&mut of_it);
                    self.asking.insert(topic.clone());
                    tokio::spawn(fetch_partition_count(
                        client.clone(),
                        topic.clone(),
                        RETRY_DELAY,
                        event_sender.clone(),
                    ));
                }
                Vec::new()
            }
            Err(error) => {
                for mut in_flight in of_it {
                    in_flight.last_error = Some(error.clone());
                    in_flight.give_up();
                }
                Vec::new()
            }
        }
    }

    /// Records `cause` as the last error of the waiting batches.
    pub(super) fn set_last_error(&mut self, cause: &CallError) {
        for in_flight in &mut self.waiting {
            in_flight.last_error = Some(cause.clone());
        }
    }

    /// Fails the waiting batches with their last error.
    pub(super) fn give_up_all(&mut self) {
        self.waiting.drain(..).for_each(InFlight::give_up);
    }

    /// Fails the batches past their deadline.
    pub(super) fn expire(&mut self, now: Instant, silence: &CallError) {
        let waiting = std::mem::take(&mut self.waiting);
        for in_flight in waiting {
            if in_flight.deadline <= now {
                in_flight.expire(silence);
            } else {
                self.waiting.push_back(in_flight);
            }
        }
    }

    /// Fails the record and returns `None` if it does not fit in a batch.
    fn assign_partition(
        &mut self,
        mut in_flight: InFlight,
        partitions: NonZeroU32,
    ) -> Option<InFlight> {
        let turn = PartitionIndex::new(self.turn % partitions);
        match in_flight.batch.assign_partition(partitions, turn) {
            Ok(partition) => {
                if partition == turn {
                    self.turn = self.turn.wrapping_add(1);
                }
                Some(in_flight)
            }
            Err(error) => {
                in_flight.complete(Err(ProduceError::unbuildable(&error)));
                None
            }
        }
    }
}

/// Looks up a topic's partition count after a delay.
async fn fetch_partition_count(
    client: Client,
    topic: TopicName,
    after: Duration,
    event_sender: mpsc::UnboundedSender<ProducerEvent>,
) {
    sleep(after).await;
    let answer = client.admin().partitions_to_produce_to(&topic).await;
    // The producer may have been dropped.
    let _ = event_sender.send(ProducerEvent::Partitions(topic, answer));
}
