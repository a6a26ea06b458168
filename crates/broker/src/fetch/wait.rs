//! The long poll: reads again whenever a partition changes, until there is enough or the wait expires.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use model::{BrokerId, PartitionIndex, Term, TopicName};
use replication::GroupEnds;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use super::confirm::confirm;
use super::handles::{FoundPartition, TopicHandles};
use super::read::{FetchDelivery, ReadPass, read_all};
use super::{FetchOutput, FetchParams, PartitionFetch};
use crate::Broker;

/// How often a waiting fetch checks that its leaders still have a quorum.
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Resolves when a partition's offsets change or it stops serving.
type PartitionWakeup = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Reads for one client, and keeps handles of the partitions that it reads.
pub struct PartitionReader {
    broker: Arc<Broker>,
    handles: TopicHandles,
    is_browsing: bool,
}

impl Broker {
    /// A reader for a client that will fetch again.
    pub fn partition_reader(self: &Arc<Self>) -> PartitionReader {
        PartitionReader {
            handles: TopicHandles::new(self),
            broker: self.clone(),
            is_browsing: false,
        }
    }

    /// As [`PartitionReader::fetch`], once.
    pub async fn fetch(self: &Arc<Self>, request: FetchParams) -> FetchOutput {
        self.partition_reader().fetch(&request).await
    }
}

impl PartitionReader {
    /// Sets whether a person only looks at the records. They then do not count as their topics' traffic.
    #[must_use]
    pub fn browsing(self, is_browsing: bool) -> Self {
        Self {
            is_browsing,
            ..self
        }
    }

    /// Reads records by offset; waits up to `wait_max` until there are `bytes_min` of them. An error of any
    /// partition is answered at once. Between the high watermark and the log end there is nothing yet: no error.
    pub async fn fetch(&mut self, request: &FetchParams) -> FetchOutput {
        self.fetch_for(request, FetchDelivery::InMemory).await
    }

    /// Like [`PartitionReader::fetch`], for zero-copy sends. Runs with a file range may not be paged in: use only the
    /// lengths of their slices.
    pub async fn fetch_to_send(&mut self, request: &FetchParams) -> FetchOutput {
        self.fetch_for(request, FetchDelivery::FromFiles).await
    }

    /// As [`Broker::leadership`], without a look-up where a partition that was read before is led here.
    pub fn leadership(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<(BrokerId, Term)> {
        let known = self.handles.get(topic, partition);
        let own = known.and_then(|known| self.broker.own_leadership(&known.partition));
        own.or_else(|| self.broker.leadership(topic, partition))
    }

    async fn fetch_for(&mut self, request: &FetchParams, delivery: FetchDelivery) -> FetchOutput {
        let broker = &self.broker;
        let wanted = &request.partitions[..];
        if wanted.is_empty() {
            broker.count(&[], &[], &ReadPass::default(), false);
            return broker.answer(ReadPass::default(), delivery).await;
        }
        let wait_max = request.wait_max.min(broker.settings.fetch_wait_max);
        let deadline = Instant::now() + wait_max;
        let limit = broker.settings.fetch_bytes_max;
        let bytes_max = request.bytes_max.map_or(limit, |wanted| wanted.min(limit));
        // Never wait for more than a response can hold.
        let bytes_min = request.bytes_min.clamp(1, bytes_max.max(1));
        let (found, mut read, began) = loop {
            let found = self.handles.find(broker, wanted).await;
            let began = Instant::now();
            let read = read_all(wanted, &found, bytes_max, delivery).await;
            let is_enough = read.bytes >= bytes_min || read.has_errors() || broker.is_stopping();
            if is_enough || wait_max.is_zero() {
                break (found, read, began);
            }
            let changes = changes(&found, &read);
            let more = async {
                tokio::select! {
                    _ = select_all(changes) => {}
                    () = self.handles.outdated() => {}
                    () = broker.wait_for_shutdown() => {}
                    () = cut_off(&found) => {}
                }
            };
            if timeout_at(deadline, more).await.is_err() || are_cut_off(&found) {
                break (found, read, began);
            }
        };
        confirm(wanted, &found, &mut read).await;
        for partition in &mut read.partitions {
            if let Err(error) = partition {
                error.error =
                    broker.repair_on_damage(&error.topic, error.partition, error.error.clone());
            }
        }
        broker.count(wanted, &found, &read, self.is_browsing);
        let answer = broker.answer(read, delivery).await;
        broker.meters.fetch_seconds.record(began.elapsed());
        answer
    }
}

impl Broker {
    /// Builds the response once the fetch memory budget allows.
    async fn answer(&self, read: ReadPass, delivery: FetchDelivery) -> FetchOutput {
        let bytes = match delivery {
            FetchDelivery::InMemory => read.bytes,
            FetchDelivery::FromFiles => read.bytes_without_file(),
        };
        FetchOutput {
            partitions: read.partitions,
            permit: self.fetch_budget.take(bytes).await,
        }
    }

    fn count(
        &self,
        wanted: &[PartitionFetch],
        found: &[FoundPartition],
        read: &ReadPass,
        is_browsing: bool,
    ) {
        self.meters.fetches.increment(1);
        self.meters.fetched_bytes.increment(read.bytes);
        for ((wanted, found), read) in wanted.iter().zip(found).zip(&read.partitions) {
            match (found, read) {
                (Ok(partition), Ok(read)) => {
                    let records = read.next_offset.since(wanted.offset);
                    self.meters.fetched_records.increment(records);
                    if !is_browsing {
                        partition.traffic.fetched(records, read.bytes);
                    }
                }
                _ => self.meters.fetch_refused.increment(1),
            }
        }
    }
}

/// Resolves when a leader loses its quorum: no records will arrive, and another broker may lead.
async fn cut_off(found: &[FoundPartition]) {
    while !are_cut_off(found) {
        sleep(QUORUM_CHECK_INTERVAL).await;
    }
}

fn are_cut_off(found: &[FoundPartition]) -> bool {
    let mut partitions = found.iter().flatten();
    partitions
        .any(|partition| !partition.group.is_confirmed() && partition.group.stopped().is_none())
}

/// One future for each partition, ready as soon as there may be more than `read`: at once, where that came between the
/// read and this call.
fn changes(found: &[FoundPartition], read: &ReadPass) -> Vec<PartitionWakeup> {
    let partitions = found.iter().flatten().zip(read.partitions.iter().flatten());
    partitions
        .map(|(partition, read)| {
            let known = GroupEnds {
                log_start: read.log_start,
                high_watermark: read.high_watermark,
            };
            let ends = partition.group.watch();
            let stops_serving = partition.group.stops_serving();
            let change: PartitionWakeup = Box::pin(async move {
                tokio::select! {
                    () = moved_from(known, ends) => {}
                    () = stops_serving => {}
                }
            });
            change
        })
        .collect()
}

/// Waits until the ends differ from `known`. Closed ends never change: the group has stopped, or its topic was deleted,
/// which shows in the table.
async fn moved_from(known: GroupEnds, mut ends: watch::Receiver<GroupEnds>) {
    if ends.wait_for(|ends| *ends != known).await.is_err() {
        std::future::pending::<()>().await;
    }
}
