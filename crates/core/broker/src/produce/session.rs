//! The produce session, which submits the batches of one gRPC stream or call, or of one Kafka connection.
//!
//! Each batch reserves a *slot* in a bounded queue, and its outcome fills that slot later. So many batches are in
//! flight at once, but their results come out in the order of submission.

use std::sync::Arc;

use model::batch::Batch;
use model::{Acks, PartitionIndex, SpacePriority, TopicName};
use replication::{AnswerSink, AppendConditions};
use tokio::runtime::Handle;
use tokio::task::coop::consume_budget;
use tokio::time::Instant;

use super::auto_create::TopicCreator;
use super::check::check;
use super::core_affinity::CoreAffinity;
use super::last_topic::LastTopic;
use super::outcome::weaker;
use super::refused::BatchSequence;
use super::slots::{Proposed, ResultSlots, SlotPosition};
use super::{Destination, ProduceResult};
use crate::partitions::{LocalPartition, Located};
use crate::{At, Broker, Caller, PartitionError, ProduceBatchError};

/// Tokio makes a task yield after 128 units of its cooperative budget. Only batches that are submitted between two
/// yields are written to their partitions together, so several batches share one unit.
const BATCHES_PER_BUDGET_UNIT: u64 = 8;

/// Submits batches, each with a tag that the caller chooses. Dropping it ends the session; batches that were already
/// submitted still get their results.
pub struct ProduceSession<L = u64> {
    broker: Arc<Broker>,
    caller: Option<Caller>,
    client_id: String,
    last_topic: LastTopic,
    affinity: CoreAffinity,
    submitted: u64,
    /// A session that may write to internal topics is also exempt from `producers_max`.
    pub(crate) may_write_internal_topics: bool,
    is_exempt_from_producers_max: bool,
    priority: SpacePriority,
    slots: Arc<ResultSlots<L>>,
    /// `slots`, as the sink for replication outcomes.
    sink: Arc<dyn AnswerSink>,
}

/// The results of one session, in the order of submission.
pub struct ProduceResults<L = u64> {
    slots: Arc<ResultSlots<L>>,
}

/// The slot of a batch that the caller answers itself, such as a batch that it forwards to another broker. Dropping it
/// completes the slot with its original tag and `outcome: None`.
pub struct OwnSlot<L> {
    slots: Arc<ResultSlots<L>>,
    position: SlotPosition,
}

impl Broker {
    /// A new session. Drop the [`ProduceSession`] to end it.
    pub fn produce_session<L: Send + 'static>(
        self: &Arc<Self>,
    ) -> (ProduceSession<L>, ProduceResults<L>) {
        let slots_max = self.settings.produce_session_batches_max;
        let slots = Arc::new(ResultSlots::new(slots_max, self.meters.clone()));
        let session = ProduceSession {
            broker: self.clone(),
            caller: None,
            client_id: String::new(),
            last_topic: LastTopic::new(self),
            affinity: CoreAffinity::default(),
            submitted: 0,
            may_write_internal_topics: false,
            is_exempt_from_producers_max: false,
            priority: SpacePriority::Producing,
            sink: slots.clone(),
            slots: slots.clone(),
        };
        (session, ProduceResults { slots })
    }
}

impl<L: Send + 'static> ProduceSession<L> {
    /// Names the client of the following batches. A missing topic is then created only if that client may create it and
    /// is within its quota. The session does not check the permission to write; the listener must do that first.
    pub fn set_caller(&mut self, caller: Caller, client_id: &str) {
        self.caller = Some(caller);
        client_id.clone_into(&mut self.client_id);
    }

    /// Sets the priority of the following batches. A higher priority may use disk space that ordinary producers may
    /// not.
    pub fn set_priority(&mut self, priority: SpacePriority) {
        self.priority = priority;
    }

    /// Exempts the producers of the following batches from `producers_max`. The broker has few producers of its own,
    /// and clients that have used up the limit must not stop queues and transforms.
    pub fn exempt_from_producers_max(&mut self) {
        self.is_exempt_from_producers_max = true;
    }

    /// Submits a batch as it came from the client. Its result, success or error, arrives in [`ProduceResults`] with
    /// `tag`. A batch with [`Acks::None`] has a result only if it is refused. Even that result is dropped if no
    /// slot is free, because such a client may never read.
    ///
    /// Waits while a missing topic is created, while this broker takes over the partition, and while too many bytes are
    /// in flight. Also waits while `produce_session_batches_max` results have not been taken, so the caller must take
    /// results concurrently.
    pub async fn submit(
        &mut self,
        topic: &TopicName,
        partition: PartitionIndex,
        batch: Batch,
        acks: Acks,
        tag: L,
    ) {
        let to = Destination {
            topic,
            id: None,
            partition,
            offset: None,
            transaction: None,
        };
        self.submit_to(to, batch, acks, tag).await;
    }

    /// Like [`ProduceSession::submit`], but `to` can also require a topic id or a base offset, and carry the
    /// coordinator's verdict on a transactional batch.
    pub async fn submit_to(&mut self, to: Destination<'_>, batch: Batch, acks: Acks, tag: L) {
        self.submitted += 1;
        if self.submitted.is_multiple_of(BATCHES_PER_BUDGET_UNIT) {
            consume_budget().await;
        }
        let sequence = BatchSequence::of(&to, batch.header());
        let mut guard = SubmissionGuard {
            position: self.slots.begin(tag, acks, sequence).await,
            slots: &self.slots,
            partition: None,
            is_exempt_from_producers_max: self.is_exempt_from_producers_max
                || self.may_write_internal_topics,
            is_disarmed: false,
        };
        let client_id = self.client_id.as_str();
        let creator = (self.caller.as_ref()).map(|caller| TopicCreator { caller, client_id });
        let located = self.last_topic.locate(&self.broker, &to, creator).await;
        let proposed = match located {
            Ok(located)
                if !self.may_write_internal_topics
                    && self.broker.is_internal(&located.topic.topic) =>
            {
                Err(ProduceBatchError::InternalTopic)
            }
            Ok(located) => {
                self.affinity.count(located.partition.group.runtime());
                guard
                    .propose(&self.broker, located, to, batch, self.priority, &self.sink)
                    .await
            }
            Err(error) => Err(error),
        };
        if let Err(error) = proposed {
            let error = At::new(to.topic, to.partition, error);
            self.slots.finish(guard.position, Err(error));
        }
        guard.is_disarmed = true;
    }

    /// Reserves the next slot for a batch that the caller answers itself. Waits for a free slot like
    /// [`ProduceSession::submit`].
    pub async fn own_slot(&mut self, tag: L) -> OwnSlot<L> {
        consume_budget().await;
        OwnSlot {
            // With `Acks::Quorum`, a slot always yields a result.
            position: self.slots.begin(tag, Acks::Quorum, None).await,
            slots: self.slots.clone(),
        }
    }

    /// Whether this broker is known to lead the partition with a valid lease. False may also mean unknown: only the
    /// cached topic of the last batch is checked, and any change to the broker's partitions clears that cache.
    pub fn is_known_to_lead(&mut self, topic: &TopicName, partition: PartitionIndex) -> bool {
        let found = self.last_topic.find(topic, partition);
        found.is_some_and(|found| {
            let group = &found.partition.group;
            group.serves() && group.is_confirmed()
        })
    }

    /// The runtime of the partitions that most batches go to, once there is a clear majority. A batch that is submitted
    /// on that runtime need not wake another thread.
    pub fn preferred_runtime(&self) -> Option<&Handle> {
        self.affinity.core()
    }

    /// Waits until the [`ProduceResults`] are dropped.
    pub fn abandoned(&self) -> impl Future<Output = ()> + Send + use<L> {
        let slots = self.slots.clone();
        async move { slots.abandoned().await }
    }
}

/// Completes a batch's slot if the submission is cancelled.
struct SubmissionGuard<'a, L> {
    slots: &'a ResultSlots<L>,
    position: SlotPosition,
    /// Set just before the proposal. From then on the batch may be written, so a cancellation leaves its outcome
    /// unknown.
    partition: Option<Arc<LocalPartition>>,
    is_exempt_from_producers_max: bool,
    /// Set once the slot is complete, or replication will complete it.
    is_disarmed: bool,
}

impl<L> SubmissionGuard<'_, L> {
    /// Validates the batch, waits for capacity and proposes it. After `Ok`, the outcome arrives through `sink`.
    async fn propose(
        &mut self,
        broker: &Broker,
        Located { topic, partition }: Located,
        to: Destination<'_>,
        mut batch: Batch,
        priority: SpacePriority,
        sink: &Arc<dyn AnswerSink>,
    ) -> Result<(), ProduceBatchError> {
        let config = topic.topic.config();
        let checked = check(&mut batch, config, to.transaction.is_some(), broker).await?;
        let priority = priority.max(checked.priority);
        if config.validates_schemas() {
            broker.validate_schemas(&topic.topic, &batch).await?;
        }
        let verdict = to.transaction.cloned().transpose();
        let terms = verdict.map_err(ProduceBatchError::Transaction)?;
        let conditions = AppendConditions {
            offset: to.offset,
            transaction: terms.unwrap_or_default(),
        };
        let bytes = batch.total_bytes() as u64;
        let refused = |error| match broker.is_stopping() {
            true => PartitionError::ShuttingDown.into(),
            false => partition.not_proposed(error),
        };
        // Refuse the batch if no quorum has the disk space. A replica that does not serve as leader goes on to `admit`,
        // which waits for its takeover or refuses.
        if let Some(follower) = broker.short_follower(&partition.group, priority, bytes, false)
            && partition.group.serves()
        {
            return Err(ProduceBatchError::NoSpace {
                needed: bytes,
                free: follower.bytes,
            });
        }
        // Wait for the partition's `uncommitted_bytes_max` first, so that this wait holds no broker-wide memory.
        let admission = partition.group.admit(bytes).await.map_err(refused)?;
        if !self.is_exempt_from_producers_max {
            let admitted = partition.group.admit_producer(batch.header());
            admitted.map_err(ProduceBatchError::TooManyProducers)?;
        }
        let memory = broker.produce_budget.take(bytes).await;
        if broker.is_stopping() {
            return Err(PartitionError::ShuttingDown.into());
        }
        let proposed = Proposed {
            records: u32::try_from(batch.header().record_count()).unwrap_or(0),
            bytes,
            // The acknowledgement reports this durability. The partition may not have applied a recent config change
            // yet, so promise only the weaker of the two.
            durability: weaker(config.durability, partition.durability()),
            append_time: checked.append_time,
            partition: partition.clone(),
            at: Instant::now(),
            _memory: memory,
        };
        // Fails if an earlier batch of this producer was refused and not yet resent, so that no batch overtakes it.
        self.slots.propose(self.position, proposed)?;
        self.partition = Some(partition.clone());
        let slot = self.position.as_tag();
        let proposed = admission
            .propose(batch, conditions, priority, sink, slot)
            .await;
        proposed.map_err(refused)
    }
}

impl<L> Drop for SubmissionGuard<'_, L> {
    fn drop(&mut self) {
        if self.is_disarmed {
            return;
        }
        match &self.partition {
            Some(partition) => self.slots.finish(
                self.position,
                Err(partition.at(ProduceBatchError::OutcomeUnknown)),
            ),
            // The batch was never proposed, so its result has `outcome: None`.
            None => self.slots.answered(self.position, None),
        }
    }
}

impl<L> Drop for ProduceSession<L> {
    fn drop(&mut self) {
        self.slots.end();
    }
}

impl<L> OwnSlot<L> {
    /// Completes the slot. Its result has this `tag` and `outcome: None`.
    pub fn answer(self, tag: L) {
        self.slots.answered(self.position, Some(tag));
    }
}

impl<L> Drop for OwnSlot<L> {
    fn drop(&mut self) {
        self.slots.answered(self.position, None);
    }
}

impl<L> ProduceResults<L> {
    /// Waits for the next result, and appends it to `results` with all ready results that directly follow it. Returns
    /// false once the session has ended and every result was taken.
    pub async fn next_ready(&mut self, results: &mut Vec<ProduceResult<L>>) -> bool {
        self.next_up_to(usize::MAX, results).await
    }

    /// Like [`ProduceResults::next_ready`], but takes at most `most` results.
    pub async fn next_up_to(&mut self, most: usize, results: &mut Vec<ProduceResult<L>>) -> bool {
        self.slots.take(results, most).await
    }

    /// Waits until the next `count` batches, which must already be submitted, have their results. This wakes the task
    /// less often than taking each result as it arrives.
    pub async fn await_next(&mut self, count: usize) {
        self.slots.await_first(count).await;
    }

    /// Takes up to `count` results without waiting. An unfinished batch has `outcome: None`, and may still commit.
    pub fn give_up(&mut self, count: usize, results: &mut Vec<ProduceResult<L>>) {
        self.slots.give_up(results, count);
    }
}

impl<L> Drop for ProduceResults<L> {
    fn drop(&mut self) {
        self.slots.abandon();
    }
}
