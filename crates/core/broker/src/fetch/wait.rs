//! The long poll: reads again whenever a partition changes, until there is enough or the wait expires.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, Isolation, PartitionIndex, Term, TopicName};
use replication::ChangedPartitions;
use tokio::time::{Instant, sleep, timeout_at};

use super::confirm::confirm;
use super::handles::{FoundPartition, TopicHandles};
use super::nearest::RackReferrals;
use super::read::{FetchDelivery, ReadPass, ReaderView, read_all};
use super::{FetchOutput, FetchParams, FollowedPartitions, PartitionFetch};
use crate::Broker;
use crate::partitions::LocalPartition;

/// How often a waiting fetch checks that its leaders still have a quorum.
pub(super) const QUORUM_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Reads for one client, and keeps handles of the partitions that it reads.
pub struct PartitionReader {
    broker: Arc<Broker>,
    handles: TopicHandles,
    /// What [`PartitionReader::fetch_followed`] reads.
    pub followed: FollowedPartitions,
    is_browsing: bool,
    view: ReaderView,
    referrals: Option<Box<RackReferrals>>,
}

/// The result of [`PartitionReader::fetch_followed`].
pub struct FollowedOutput {
    /// The key of each partition in `output`, in the same order.
    pub keys: Vec<u64>,
    /// What was read.
    pub output: FetchOutput,
}

impl Broker {
    /// A reader for a client that will fetch again.
    pub fn partition_reader(self: &Arc<Self>) -> PartitionReader {
        PartitionReader {
            handles: TopicHandles::new(self),
            followed: FollowedPartitions::new(self),
            broker: self.clone(),
            is_browsing: false,
            view: ReaderView::default(),
            referrals: None,
        }
    }

    /// Runs one [`PartitionReader::fetch`] with a temporary reader.
    pub async fn fetch(self: &Arc<Self>, request: FetchParams) -> FetchOutput {
        self.partition_reader().fetch(&request).await
    }
}

impl PartitionReader {
    /// Sets whether the reads only browse the records, as a person does. Such reads do not count as their topics'
    /// traffic.
    #[must_use]
    pub fn browsing(self, is_browsing: bool) -> Self {
        Self {
            is_browsing,
            ..self
        }
    }

    /// Makes reads return markers and aborted batches, for a client that skips them itself, as Kafka clients do. By
    /// default, reads return neither.
    #[must_use]
    pub fn with_markers(mut self) -> Self {
        self.view.gets_markers = true;
        self
    }

    /// Sets whether the following reads leave out the marker that stands for the last compacted offset. The client's
    /// position then stays before that offset until a record follows.
    pub fn set_hides_filler(&mut self, hides_filler: bool) {
        self.view.hides_filler = hides_filler;
    }

    /// Lets the reader read internal topics.
    pub(crate) fn for_service(mut self) -> Self {
        self.handles.is_of_service = true;
        self
    }

    /// Sets which records of transactions the following reads return.
    pub fn set_isolation(&mut self, isolation: Isolation) {
        self.view.isolation = isolation;
    }

    /// Sets the client's rack; an empty name means none. If this broker is in that rack, its follower replicas serve
    /// the client too.
    pub fn set_rack(&mut self, rack: &str) {
        self.view.is_near = self.broker.is_in_rack(rack);
    }

    /// Like [`PartitionReader::set_rack`]. In addition, a leader outside that rack refers the client to a follower
    /// inside it.
    pub fn refer_to_rack(&mut self, rack: &str) {
        self.set_rack(rack);
        match self.view.is_near || rack.is_empty() {
            true => self.referrals = None,
            false => rack.clone_into(&mut self.referrals.get_or_insert_default().rack),
        }
    }

    /// Reads records by offset, and waits up to `wait_max` until there are `bytes_min` bytes. An error in any partition
    /// ends the wait at once. An offset between the high watermark and the log end is not an error; it has no records
    /// yet.
    pub async fn fetch(&mut self, request: &FetchParams) -> FetchOutput {
        self.fetch_for(request, None, FetchDelivery::InMemory).await
    }

    /// Like [`PartitionReader::fetch`], for zero-copy sends. Slices with a file range may not be paged in: use only
    /// their lengths.
    pub async fn fetch_to_send(&mut self, request: &FetchParams) -> FetchOutput {
        self.fetch_for(request, None, FetchDelivery::FromFiles)
            .await
    }

    /// Fetches the followed partitions that may have changed. Reads like [`PartitionReader::fetch`], or with
    /// `sends_files` like [`PartitionReader::fetch_to_send`]. `limits.partitions` must be empty.
    pub async fn fetch_followed(
        &mut self,
        limits: &FetchParams,
        sends_files: bool,
    ) -> FollowedOutput {
        debug_assert!(limits.partitions.is_empty());
        let delivery = match sends_files {
            true => FetchDelivery::FromFiles,
            false => FetchDelivery::InMemory,
        };
        let mut keys = Vec::new();
        let output = self.fetch_for(limits, Some(&mut keys), delivery).await;
        FollowedOutput { keys, output }
    }

    /// Like [`Broker::leadership`], but skips the table lookup if this reader has cached the partition and this broker
    /// leads it.
    pub fn leadership(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<(BrokerId, Term)> {
        let known = self.handles.get(topic, partition);
        let own = known.and_then(|known| self.broker.own_leadership(&known.partition));
        own.or_else(|| self.broker.leadership(topic, partition))
    }

    /// With `keys`, reads the followed partitions instead of the request's.
    async fn fetch_for(
        &mut self,
        request: &FetchParams,
        mut keys: Option<&mut Vec<u64>>,
        delivery: FetchDelivery,
    ) -> FetchOutput {
        let broker = &self.broker;
        let mut wanted = Cow::from(&request.partitions);
        if wanted.is_empty() && (keys.is_none() || self.followed.count() == 0) {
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
            if let Some(keys) = &mut keys {
                let due = self.followed.due(broker);
                **keys = due.keys;
                *wanted.to_mut() = due.wanted;
            }
            let found = self.handles.find(broker, &wanted).await;
            let began = Instant::now();
            let mut read = read_all(&wanted, &found, bytes_max, delivery, self.view).await;
            let has_referred = self
                .referrals
                .as_mut()
                .is_some_and(|it| it.refer(broker, &wanted, &found, &mut read));
            let is_enough = read.bytes >= bytes_min || read.has_errors() || broker.is_stopping();
            if is_enough || read.has_skipped || has_referred || wait_max.is_zero() {
                break (found, read, began);
            }
            let more = async {
                tokio::select! {
                    () = any_changes(&found, &read, self.view.is_near) => {}
                    () = self.followed.changed(), if keys.is_some() => {}
                    () = self.handles.outdated() => {}
                    () = broker.wait_for_shutdown() => {}
                    () = cut_off(&found) => {}
                }
            };
            if timeout_at(deadline, more).await.is_err() || are_cut_off(&found) {
                break (found, read, began);
            }
        };
        confirm(&wanted, &found, &mut read).await;
        for partition in &mut read.partitions {
            if let Err(error) = partition {
                error.error =
                    broker.repair_on_damage(&error.topic, error.partition, error.error.clone());
            }
        }
        broker.count(&wanted, &found, &read, self.is_browsing);
        if let Some(keys) = keys {
            self.followed.park(keys, &found, &read, self.view);
        }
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
    found.iter().flatten().any(|it| is_cut_off(it))
}

pub(super) fn is_cut_off(partition: &LocalPartition) -> bool {
    let group = &partition.group;
    !group.is_confirmed() && !group.is_current_follower() && group.stopped().is_none()
}

/// Resolves as soon as a partition may have more than `read` holds. Resolves at once if a partition changed between the
/// read and this call.
async fn any_changes(found: &[FoundPartition], read: &ReadPass, is_near: bool) {
    let changed = Arc::<ChangedPartitions>::default();
    let partitions = found.iter().flatten().zip(read.partitions.iter().flatten());
    let watches = partitions
        .map(|(partition, read)| changed.watch(&partition.group, read.ends(), 0, is_near));
    let _watches: Vec<_> = watches.collect();
    changed.added().await;
}
