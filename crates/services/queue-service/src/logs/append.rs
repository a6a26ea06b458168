//! Writes publications into plain topics, as an idempotent producer.
//!
//! Only one batch per partition is in flight, while the next one fills. A later batch therefore never overtakes a
//! refused one. The log could not detect that reordering for a producer that it does not know yet.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use broker::{Explain, ProduceBatchError};
use model::SpacePriority;
use model::batch::{Batch, ProducerStamp};
use parking_lot::Mutex;
use queues::QueueNumber;
use replication::ByteBudget;
use replication::process::spawn_on;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};
use topology::{Publication, QueueDefinition};

use super::call::{RetryPause, answer_wait_max, error_of, send};
use super::missed::check_not_replaced;
use super::pending::{ReplyPosition, RoundReplies, SharedOutcome};
use super::protocol::{LeaderFault, LeaderRequest, LeaderWrite};
use super::records::{
    BATCH_BYTES_MAX, LOG_BYTES_MAX, RecordDraft, RecordMemory, check_size, record_bytes,
};
use super::{ANSWER_WAIT_MAX, PendingReply, QueueLogId, QueueLogKey, runtime_of, shutting_down};
use crate::{QueueError, QueueService};

/// The limit on the bytes that wait to be appended, over all topics. The broker's produce budget cannot be used for
/// them, because the leader reserves from that budget again for each batch.
const WAITING_BYTES_MAX: u64 = 4 * LOG_BYTES_MAX;

/// An appender ends after this long without a record. The next one needs a new producer id.
const IDLE_MAX: Duration = Duration::from_secs(300);

pub(super) struct TopicAppenders {
    all: Mutex<BTreeMap<QueueLogKey, Arc<TopicAppender>>>,
    memory: ByteBudget,
}

struct TopicAppender {
    /// The batches that are not sent yet. `None` once the appender's task has ended.
    waiting: Mutex<Option<VecDeque<AppendDraft>>>,
    news: Notify,
    memory: ByteBudget,
}

struct AppendDraft {
    records: RecordDraft,
    /// The queues to which the records were sent.
    queues: BTreeMap<QueueNumber, Arc<QueueDefinition>>,
    outcome: Arc<SharedOutcome>,
    created: Instant,
    bytes_max: usize,
    needs_keys: bool,
    priority: SpacePriority,
}

impl Default for TopicAppenders {
    fn default() -> Self {
        Self {
            all: Mutex::default(),
            memory: ByteBudget::new(WAITING_BYTES_MAX),
        }
    }
}

impl QueueService {
    /// Adds a record to a partition, in call order. Waits for memory.
    pub(crate) async fn append_to(
        self: &Arc<Self>,
        log: &QueueLogId,
        publication: &Publication,
        priority: SpacePriority,
    ) -> PendingReply {
        let bytes = record_bytes(publication);
        let validating = self.broker.state(|state| {
            state
                .topic(log.id)
                .filter(|it| it.config().validates_schemas())
                .cloned()
        });
        if let Some(topic) = validating
            && let Err(error) = self.validate_alone(&topic, log, publication).await
        {
            return PendingReply::finished(Err(error));
        }
        let mut memory = None;
        loop {
            let appender = match check_size(bytes).and_then(|()| appender_of(self, log)) {
                Ok(appender) => appender,
                Err(error) => return PendingReply::finished(Err(error)),
            };
            if let Some(pending) =
                appender.push(self, log, publication, priority, bytes, &mut memory)
            {
                return pending;
            }
            if memory.is_none() {
                let shared = &self.queue_logs.appenders.memory;
                memory = Some(RecordMemory::reserve(&appender.memory, shared, bytes).await);
            }
        }
    }

    /// Validates one message against the topic's schemas before it joins a batch. The leader refuses a batch as a
    /// whole, so an invalid message would fail those of other publishers too.
    async fn validate_alone(
        &self,
        topic: &metadata::Topic,
        log: &QueueLogId,
        publication: &Publication,
    ) -> Result<(), QueueError> {
        let mut alone = RecordDraft::default();
        alone.push(publication, self.broker.clock().now());
        let Some(batch) = alone.build() else {
            return Ok(());
        };
        self.broker
            .validate_schemas(topic, &batch)
            .await
            .map_err(|error| {
                let reason = error.explain(&log.topic, log.partition);
                match error {
                    ProduceBatchError::Unfit { .. } => QueueError::Refused { reason },
                    _ => QueueError::Unavailable { reason },
                }
            })
    }

    /// Adds records as one batch. Waits for memory.
    pub(crate) async fn append_together(
        self: &Arc<Self>,
        log: &QueueLogId,
        publications: &[Publication],
    ) -> Result<Vec<PendingReply>, QueueError> {
        let bytes = publications.iter().map(record_bytes).sum();
        check_size(bytes)?;
        let Some(first) = publications.first() else {
            return Ok(Vec::new());
        };
        let mut appender = appender_of(self, log)?;
        let shared = &self.queue_logs.appenders.memory;
        let memory = RecordMemory::reserve(&appender.memory, shared, bytes).await;
        let mut draft = AppendDraft::new(self, log, first, SpacePriority::Producing);
        // Closes the batch to other publishers, whose records must not fail if these are refused.
        draft.bytes_max = 0;
        draft.records.add_memory(memory);
        let pending_replies = publications
            .iter()
            .map(|it| draft.push(self, log, it))
            .collect();
        loop {
            if let Some(waiting) = appender.waiting.lock().as_mut() {
                waiting.push_back(draft);
                appender.news.notify_one();
                return Ok(pending_replies);
            }
            appender = appender_of(self, log)?;
        }
    }
}

fn appender_of(
    service: &Arc<QueueService>,
    log: &QueueLogId,
) -> Result<Arc<TopicAppender>, QueueError> {
    let mut all = service.queue_logs.appenders.all.lock();
    if let Some(appender) = all.get(&log.key()) {
        return Ok(appender.clone());
    }
    let runtime = (!service.broker.is_stopping()).then(|| runtime_of(service, log));
    let runtime = runtime.ok_or_else(shutting_down)?;
    let appender = Arc::new(TopicAppender {
        waiting: Mutex::new(Some(VecDeque::new())),
        news: Notify::new(),
        memory: ByteBudget::new(LOG_BYTES_MAX),
    });
    all.insert(log.key(), appender.clone());
    spawn_on(
        &runtime,
        run(service.clone(), log.clone(), appender.clone()),
    );
    Ok(appender)
}

impl TopicAppender {
    /// Adds a record to a waiting batch. `None` if the caller must reserve memory first, or if the appender has ended.
    fn push(
        &self,
        service: &QueueService,
        log: &QueueLogId,
        publication: &Publication,
        priority: SpacePriority,
        bytes: usize,
        memory: &mut Option<RecordMemory>,
    ) -> Option<PendingReply> {
        let mut waiting = self.waiting.lock();
        let waiting = waiting.as_mut()?;
        let last = waiting.back().filter(|last| {
            // A compacted topic refuses a record without a key, which must not fail the other records of a batch.
            let is_valid = publication.key.is_some() || !last.needs_keys;
            is_valid && last.priority == priority && last.records.bytes() + bytes <= last.bytes_max
        });
        if memory.is_none() && !last.is_some_and(|last| last.records.covers(bytes)) {
            return None;
        }
        if last.is_none() {
            waiting.push_back(AppendDraft::new(service, log, publication, priority));
            self.news.notify_one();
        }
        let draft = waiting.back_mut()?;
        if let Some(memory) = memory.take() {
            draft.records.add_memory(memory);
        }
        Some(draft.push(service, log, publication))
    }

    /// Removes the next batch to send. If there is none and `may_end` is set, the appender ends under the same lock, so
    /// that no record is added in between.
    fn take(&self, service: &QueueService, log: &QueueLogId, may_end: bool) -> Option<AppendDraft> {
        let mut all = service.queue_logs.appenders.all.lock();
        let mut waiting = self.waiting.lock();
        let next = waiting.as_mut()?.pop_front();
        if next.is_none() && may_end {
            *waiting = None;
            all.remove(&log.key());
        }
        next
    }
}

impl AppendDraft {
    fn push(
        &mut self,
        service: &QueueService,
        log: &QueueLogId,
        publication: &Publication,
    ) -> PendingReply {
        for queue in &publication.queues {
            if queue.topic().is_some_and(|(_, id)| id == log.id) {
                (self.queues.entry(queue.number)).or_insert_with(|| queue.clone());
            }
        }
        let index = self.records.push(publication, service.broker.clock().now());
        PendingReply {
            outcome: self.outcome.clone(),
            position: ReplyPosition::Record(index),
        }
    }

    fn new(
        service: &QueueService,
        log: &QueueLogId,
        first: &Publication,
        priority: SpacePriority,
    ) -> Self {
        let limits = service.broker.state(|state| {
            let config = state.topic(log.id)?.config();
            Some((config.batch_bytes_max, config.cleanup.compact))
        });
        let (bytes_max, needs_keys) = limits.unwrap_or((u64::MAX, false));
        Self {
            records: RecordDraft::default(),
            queues: BTreeMap::new(),
            outcome: Arc::default(),
            created: Instant::now(),
            bytes_max: match needs_keys && first.key.is_none() {
                true => 0,
                false => bytes_max.min(BATCH_BYTES_MAX as u64) as usize,
            },
            needs_keys,
            priority,
        }
    }
}

async fn run(service: Arc<QueueService>, log: QueueLogId, appender: Arc<TopicAppender>) {
    let mut producer = None;
    let mut may_end = false;
    loop {
        let Some(mut draft) = appender.take(&service, &log, may_end) else {
            if may_end {
                return;
            }
            may_end = tokio::select! {
                biased;
                news = timeout(IDLE_MAX, appender.news.notified()) => news.is_err(),
                () = service.broker.wait_for_shutdown() => true,
            };
            continue;
        };
        may_end = false;
        let written = match draft.records.build() {
            Some(batch) => {
                write(
                    &service,
                    &log,
                    batch,
                    draft.priority,
                    &mut producer,
                    draft.created,
                )
                .await
            }
            None => Ok(()),
        };
        let stored = match written {
            Ok(()) => Ok(()),
            Err(LeaderFault::TopicDeleted) => service.confirm_topology().await.and_then(|()| {
                (draft.queues.values()).try_for_each(|queue| check_not_replaced(&service, queue))
            }),
            Err(fault) => Err(error_of(&service, &log, None, fault)),
        };
        (draft.outcome).finish(stored.map(|()| RoundReplies::default()));
    }
}

/// Sends a batch until a leader stores or refuses it, or time runs out. `producer` holds the producer id, epoch and
/// sequence for the next batch.
async fn write(
    service: &Arc<QueueService>,
    log: &QueueLogId,
    mut batch: Batch,
    priority: SpacePriority,
    producer: &mut Option<ProducerStamp>,
    created: Instant,
) -> Result<(), LeaderFault> {
    let mut stamp = match producer.take() {
        Some(stamp) => stamp,
        None => ProducerStamp {
            id: (service.broker.init_producer().await)
                .map_err(|error| LeaderFault::Unavailable(error.to_string()))?,
            epoch: 0,
            base_sequence: 0,
        },
    };
    batch.set_producer(stamp);
    let mut pause = RetryPause::default();
    let mut may_be_written = false;
    let mut fault = LeaderFault::Unavailable("earlier records have taken too long".to_owned());
    while created.elapsed() < answer_wait_max(service, log) && !service.broker.is_stopping() {
        let request = LeaderRequest::Append;
        let sending = async {
            send(
                service,
                log,
                request,
                LeaderWrite::durable(Some(batch.clone()), priority),
            )
            .await
            .await
        };
        let timed_out = |_| Err(LeaderFault::Unknown("the leader has not answered".into()));
        match timeout_at(created + ANSWER_WAIT_MAX, sending)
            .await
            .unwrap_or_else(timed_out)
        {
            Ok(_) => {
                let records = batch.header().record_count();
                stamp.base_sequence = stamp.base_sequence.wrapping_add(records) & i32::MAX;
                *producer = Some(stamp);
                return Ok(());
            }
            Err(failed) => fault = failed,
        }
        match fault {
            LeaderFault::Unknown(_) => may_be_written = true,
            LeaderFault::Unavailable(_) => {}
            LeaderFault::TopicDeleted => return Err(fault),
            _ => break,
        }
        pause.wait().await;
    }
    // With a new epoch, the log cannot mistake the next batch for a duplicate of this one, and it fences this one if it
    // arrives late.
    *producer = stamp.epoch.checked_add(1).map(|epoch| ProducerStamp {
        epoch,
        base_sequence: 0,
        ..stamp
    });
    Err(match may_be_written {
        true => LeaderFault::Unknown(fault.to_string()),
        false => fault,
    })
}
