//! What ShareFetch and ShareAcknowledge have in common: the member, its topics' queues, and its acknowledgements.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_wire::ErrorCode;
use kafka_wire::messages::share_acknowledge::{AcknowledgeTopic, AcknowledgementBatch};
use model::access::Operation;
use model::{MemberId, TopicId};
use queue_service::{OwnerTag, QueueDefinition, SettlementHandle, SharePartition, share_owner};

use super::acknowledgements::AcknowledgementReader;
use crate::call::KafkaRequestContext;
use crate::numbers;
use crate::rights::{self, KafkaRefusal};
use crate::share_sessions::{ShareSessionKey, WirePartition};

/// The lock duration in a response that concerns no queue: Kafka's default.
const LOCK_DEFAULT_MS: i32 = 30_000;

/// The sender of one request. As in Kafka, the coordinator is not asked whether it is a member.
pub(super) struct ShareMember<'a> {
    call: &'a KafkaRequestContext,
    pub(super) key: ShareSessionKey,
    pub(super) owner: OwnerTag,
    /// By topic id.
    queues: BTreeMap<[u8; 16], Result<Arc<QueueDefinition>, KafkaRefusal>>,
}

/// Acknowledgements that are on their way to the partitions' logs.
pub(super) struct PendingAcknowledgements(
    Vec<(WirePartition, Result<Vec<SettlementHandle>, KafkaRefusal>)>,
);

impl<'a> ShareMember<'a> {
    /// Checks the right to read as this group.
    pub(super) fn new(
        call: &'a KafkaRequestContext,
        group: Option<&str>,
        member: Option<&str>,
    ) -> Result<Self, KafkaRefusal> {
        let group = rights::group(call, Operation::Read, group.unwrap_or_default())?;
        let member = MemberId::new(member.unwrap_or_default()).map_err(KafkaRefusal::invalid)?;
        Ok(Self {
            call,
            owner: share_owner(&member),
            key: (group, member),
            queues: BTreeMap::new(),
        })
    }

    /// Checks the right to read these partitions' topics, and finds their queues. Only a heartbeat declares a queue.
    pub(super) async fn find_queues(&mut self, lists: [&[WirePartition]; 2]) {
        let ids: BTreeSet<_> = lists.into_iter().flatten().map(|(id, _)| *id).collect();
        let (queues, group) = (&self.call.queues, &self.key.0);
        let mut is_refreshed = false;
        for id in ids {
            let topic = match rights::topic_of_id(self.call, Operation::Read, id) {
                Ok(topic) => topic,
                Err(refusal) => {
                    self.queues.insert(id, Err(refusal));
                    continue;
                }
            };
            let mut queue = queues.share_queue(group, &topic);
            if queue.is_none() && !is_refreshed {
                is_refreshed = true;
                // If this fails the queue stays unknown, and the client retries.
                let _ = queues.refresh_topology().await;
                queue = queues.share_queue(group, &topic);
            }
            let meant = Some((&topic, TopicId::from_bytes(id)));
            let queue = queue.filter(|queue| queue.topic() == meant).ok_or_else(|| {
                let reason = format!(
                    "share group `{group}` has not been assigned topic `{topic}`; subscribe to it"
                );
                KafkaRefusal::new(ErrorCode::UnknownTopicOrPartition, reason)
            });
            self.queues.insert(id, queue);
        }
    }

    /// One of the partitions that `find_queues` was given.
    pub(super) fn partition(
        &self,
        (id, index): WirePartition,
    ) -> Result<SharePartition, KafkaRefusal> {
        let queue = self
            .queues
            .get(&id)
            .ok_or(ErrorCode::UnknownTopicId)?
            .clone()?;
        let broker = &self.call.broker;
        let count = (queue.topic()).and_then(|(topic, _)| broker.partition_count(topic));
        let partition = numbers::partition(index).filter(|at| at.get() < count.unwrap_or(0));
        let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Ok(SharePartition { queue, partition })
    }

    /// The group's `share.record.lock.duration.ms`.
    pub(super) fn lock_duration_ms(&self) -> i32 {
        let lease = self
            .queues
            .values()
            .flatten()
            .map(|queue| queue.lease)
            .min();
        lease.map_or(LOCK_DEFAULT_MS, |lease| {
            i32::try_from(lease.as_millis()).unwrap_or(i32::MAX)
        })
    }

    /// Submits acknowledgements. This broker need not lead their partitions.
    pub(super) fn acknowledge(
        &self,
        topics: &[AcknowledgeTopic],
        may_renew: bool,
    ) -> PendingAcknowledgements {
        let mut reader = AcknowledgementReader::new(self.owner, may_renew);
        let mut pending = Vec::new();
        for topic in topics {
            for asked in &topic.partitions {
                let at = (topic.topic_id, asked.partition_index);
                let batches = &asked.acknowledgement_batches;
                if !batches.is_empty() {
                    pending.push((at, self.settle(at, batches, &mut reader)));
                }
            }
        }
        PendingAcknowledgements(pending)
    }

    fn settle(
        &self,
        at: WirePartition,
        batches: &[AcknowledgementBatch],
        reader: &mut AcknowledgementReader,
    ) -> Result<Vec<SettlementHandle>, KafkaRefusal> {
        let SharePartition { queue, partition } = self.partition(at)?;
        let settlements = (reader.read(batches, queue.lease)).map_err(KafkaRefusal::invalid)?;
        let settle = |(how, runs)| self.call.queues.settle_runs(&queue, partition, runs, how);
        Ok(settlements.into_iter().map(settle).collect())
    }

    /// Releases what the member still holds in the partitions of its closed session.
    pub(super) async fn release(&self, session: &[WirePartition]) {
        let held: Vec<_> = (session.iter().filter_map(|at| self.partition(*at).ok())).collect();
        self.call.queues.release_records(self.owner, &held).await;
    }
}

impl PendingAcknowledgements {
    /// Each partition's first error. Its other valid acknowledgements have taken effect.
    pub(super) async fn errors(self) -> BTreeMap<WirePartition, KafkaRefusal> {
        let mut errors = BTreeMap::new();
        for (at, handles) in self.0 {
            if let Err(refusal) = settled(handles).await {
                errors.entry(at).or_insert(refusal);
            }
        }
        errors
    }
}

async fn settled(handles: Result<Vec<SettlementHandle>, KafkaRefusal>) -> Result<(), KafkaRefusal> {
    let mut outcome = Ok(());
    for handle in handles? {
        let faults = handle.wait().await?;
        if let Some(fault) = faults.first() {
            let reason = format!(
                "the member does not hold offset {}: its lock has expired, or it was acknowledged before",
                fault.messages.first
            );
            outcome = Err(KafkaRefusal::new(ErrorCode::InvalidRecordState, reason));
        }
    }
    outcome
}

/// The partitions that a request names.
pub(super) fn named_partitions(topics: &[AcknowledgeTopic]) -> Vec<WirePartition> {
    let mut named = Vec::new();
    for topic in topics {
        let indexes = topic.partitions.iter().map(|one| one.partition_index);
        named.extend(indexes.map(|index| (topic.topic_id, index)));
    }
    named
}

/// Groups a response's partitions by topic id.
pub(super) fn by_topic_id<T>(partitions: BTreeMap<WirePartition, T>) -> BTreeMap<[u8; 16], Vec<T>> {
    let mut topics: BTreeMap<_, Vec<T>> = BTreeMap::new();
    for ((id, _), partition) in partitions {
        topics.entry(id).or_default().push(partition);
    }
    topics
}
