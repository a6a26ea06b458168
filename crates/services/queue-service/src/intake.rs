//! Lets transactions write to a *list*: an ordinary queue, which keeps its messages in a replicated *queue log* and
//! cannot take part in transactions. Transforms write their outputs to lists this way.
//!
//! A transaction writes to the list's *intake*, an internal topic with one partition. The intake's leader copies the
//! committed records to the list and then deletes them. The list stores the next intake offset as its *mark*, and each
//! enqueue is a compare-and-set on that mark. So each record arrives exactly once, even while a deposed leader is still
//! sending.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker::{LogAddress, LogBound, LogCallError, LogExcerpt};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use metadata::Command;
use model::batch::{Batch, Record, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;
use model::{Offset, ServiceTopic};
use queues::{EnqueueRun, OperationReply, QueueNumber, QueueOperation};
use tokio::time::{Instant, sleep};
use topology::{AmqpMessage, Publication, QueueDefinition, QueueStorage};

use crate::logs::PendingReply;
use crate::{QueueError, QueueService};

const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The wait after a failure.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// A refused record is resent this often even if the full list looks the same: it may have changed and changed back
/// between two checks.
const RESEND_SECONDS: u64 = 30;
const READ_BYTES: u64 = 1 << 20;
/// The most records that are sent to the list at once.
const SEND_RECORDS_MAX: usize = 4_096;
/// Moved records are deleted from the intake when any of these limits is reached. Transforms read the intake's log
/// start as the list's progress, and pause if they are too far ahead of it.
const TRIM_RECORDS: u64 = 2_000;
const TRIM_BYTES: usize = 2 << 20;
const TRIM_INTERVAL: Duration = Duration::from_secs(4);

/// The state of a list that has refused a record. After one retry, the record is resent only when this state changes.
#[derive(Clone, Copy, PartialEq, Eq)]
struct FullListState {
    /// Grows every [`RESEND_SECONDS`], so that the state changes at least that often.
    resend_period: u64,
    /// The revision of the list's settings, which hold its limits.
    revision: u64,
    ready: u64,
    delayed: u64,
    leased: u64,
    bytes: u64,
    consumers: u32,
}

/// The last deletion of an intake's moved records.
struct IntakeTrim {
    at: Instant,
    /// The bytes that were read from the intake since then.
    bytes_since: usize,
}

/// Serves every intake until shutdown.
pub(crate) async fn run_intakes(service: Arc<QueueService>) {
    let mut applied = service.broker.watch_metadata();
    let mut served_intakes = BTreeSet::new();
    let mut running = FuturesUnordered::new();
    loop {
        applied.mark_unchanged();
        service.broker.state(|state| {
            let are_queues_enabled = state.queue_logs().is_some();
            if !are_queues_enabled {
                return;
            }
            for topic in state.internal_topics() {
                if let Some(ServiceTopic::Intake(number)) = ServiceTopic::of(topic.id())
                    && served_intakes.insert(number)
                {
                    running.push(
                        serve(&service, QueueNumber(number))
                            .map(move |()| number)
                            .boxed(),
                    );
                }
            }
        });
        tokio::select! {
            biased;
            () = service.broker.wait_for_shutdown() => return,
            Some(number) = running.next() => drop(served_intakes.remove(&number)),
            Ok(()) = applied.changed() => {}
        }
    }
}

/// Relays one intake's records whenever this broker leads it. Returns once the intake is deleted, which its leader does
/// after the list is deleted.
async fn serve(service: &Arc<QueueService>, number: QueueNumber) {
    let broker = &service.broker;
    let intake = LogAddress::from(ServiceTopic::Intake(number.0));
    let mut warned: Option<Instant> = None;
    while broker.state(|state| state.topic(intake.id).is_some()) {
        let served = if !broker.leads_log(&intake) {
            Ok(())
        } else if service.topology(|topology| topology.was_deleted(number)) {
            broker
                .change(Command::DeleteTopic(intake.id))
                .await
                .map(drop)
                .map_err(QueueError::unavailable)
        } else {
            relay(service, number, &intake).await
        };
        if let Err(error) = &served
            && warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            tracing::warn!(topic = %intake.topic, %error, "outputs of transforms have not reached their queue, retrying");
            warned = Some(Instant::now());
        }
        sleep(served.map_or(RETRY_PAUSE, |()| LEADER_CHECK_INTERVAL)).await;
    }
}

/// Moves records while this broker leads the intake and knows the list.
async fn relay(
    service: &Arc<QueueService>,
    number: QueueNumber,
    intake: &LogAddress,
) -> Result<(), QueueError> {
    let broker = &service.broker;
    // The mark in the list's last reply; `None` until the list is asked.
    let mut known_mark = None;
    // The next offset to read. It runs ahead of the mark over transaction markers and aborted records.
    let mut from = Offset::ZERO;
    let mut records_per_send = 1;
    let began = Instant::now();
    let mut is_full = false;
    let mut last_full_state = None;
    let mut last_trim = IntakeTrim {
        at: began,
        bytes_since: 0,
    };
    while let Some(queue) = service.topology(|topology| topology.queue_by_number(number).cloned())
        && let QueueStorage::List { log: queue_log } = queue.storage
        && broker.leads_log(intake)
    {
        let link = service.queue_link(&service.log_of(&queue, queue_log)?);
        let Some(mark) = known_mark else {
            from = await_mark(link.submit(&queue, read_mark())).await?;
            known_mark = Some(from);
            continue;
        };
        trim(service, intake, from, &mut last_trim).await;
        if is_full {
            // Even a refused record is written to the queue log, so resend it only after the list has changed.
            sleep(LEADER_CHECK_INTERVAL).await;
            let counts = service
                .queue_totals(std::slice::from_ref(&queue))
                .await
                .pop()
                .flatten();
            let state = counts.map(|it| FullListState {
                resend_period: began.elapsed().as_secs() / RESEND_SECONDS,
                revision: queue.revision,
                ready: it.ready,
                delayed: it.delayed,
                leased: it.held,
                bytes: it.bytes,
                consumers: it.consumers,
            });
            if std::mem::replace(&mut last_full_state, state) == state {
                continue;
            }
        }
        let excerpt = match broker.read_log(intake, from, READ_BYTES).await {
            Ok(excerpt) => excerpt,
            // Trimming also deletes transaction markers and aborted records, which do not advance the mark. So the mark
            // may be below the log start.
            Err(LogCallError::BelowStart(start)) => {
                from = start;
                continue;
            }
            Err(LogCallError::AboveEnd(end)) => {
                tracing::warn!(topic = %intake.topic, %end, "an intake has lost records, continuing at its end");
                // A mark above the end would skip the new records at those offsets. `serve` starts again from the mark.
                await_mark(link.submit(&queue, compare_and_set_mark(mark, end.min(mark)))).await?;
                return Ok(());
            }
            Err(error) => return Err(QueueError::unavailable(error)),
        };
        let records = publications(&queue, &excerpt, from, records_per_send)?;

        if let Some((last, publication)) = records.last() {
            // The check depends only on the queue, so one record stands for all.
            service.check_queue_memory(std::slice::from_ref(publication))?;
            let new_mark = await_mark(link.enqueue_once(&queue, mark, &records).await?).await?;
            // If the mark has not moved, the list has refused the first record.
            is_full = new_mark == mark;
            if is_full {
                records_per_send = 1;
                continue;
            }
            last_full_state = None;
            last_trim.bytes_since += excerpt.batches.iter().map(|it| it.len()).sum::<usize>();
            // Send more at once while the list takes everything. Otherwise go back to one record, because refused
            // records use space in the queue log too.
            records_per_send = if new_mark > *last {
                SEND_RECORDS_MAX.min(4 * records_per_send)
            } else {
                1
            };
            known_mark = Some(new_mark);
            from = new_mark;
        } else if excerpt.next > from {
            from = excerpt.next;
        } else {
            broker
                .wait_for_log(intake, from)
                .await
                .map_err(QueueError::unavailable)?;
        }
    }
    Ok(())
}

/// An operation that changes nothing, because it could only move the mark from 0 to 0. The reply is the list's mark.
fn read_mark() -> QueueOperation {
    compare_and_set_mark(Offset::ZERO, Offset::ZERO)
}

/// An operation without records that sets the list's mark to `to` if it is `expected`. The reply is the resulting mark.
fn compare_and_set_mark(expected: Offset, to: Offset) -> QueueOperation {
    QueueOperation::EnqueueOnce {
        mark: expected,
        first: to,
        run: EnqueueRun::default(),
    }
}

async fn await_mark(pending: PendingReply) -> Result<Offset, QueueError> {
    pending.wait().await;
    match pending.reply()? {
        OperationReply::Count(mark) => Ok(Offset::new(mark)),
        reply => Err(QueueError::unavailable(format!(
            "the queue's log replied {reply:?}"
        ))),
    }
}

/// Converts up to `count_max` records, starting at `from`, into messages for the list, each with its intake offset.
fn publications(
    queue: &Arc<QueueDefinition>,
    excerpt: &LogExcerpt,
    from: Offset,
    count_max: usize,
) -> Result<Vec<(Offset, Publication)>, QueueError> {
    let mut found = Vec::new();
    for batch in excerpt.batches.iter().cloned().flat_map(Batch::split_all) {
        for record in
            Records::of(&batch, DECOMPRESSED_BYTES_MAX).map_err(QueueError::unavailable)?
        {
            let record = record.map_err(QueueError::unavailable)?;
            if found.len() == count_max {
                return Ok(found);
            }
            if record.offset >= from {
                found.push((record.offset, publication(queue, record)));
            }
        }
    }
    Ok(found)
}

/// Converts a record of the intake. An AMQP message keeps its priority and its time to live.
fn publication(queue: &Arc<QueueDefinition>, record: Record) -> Publication {
    let message =
        AmqpMessage::is_in(&record).then(|| AmqpMessage::from_record(&record, &queue.path().name));
    let imported = message.and_then(|message| Publication::imported(queue, &message).ok());
    Publication {
        queues: vec![queue.clone()],
        key: record.key,
        value: record.value,
        headers: record.headers,
        priority: imported
            .as_ref()
            .map_or_else(|| queue.default_priority(), |it| it.priority),
        ttl: imported.and_then(|it| it.ttl),
        ..Publication::default()
    }
}

/// Deletes the intake's records below `to`, if that is due.
async fn trim(service: &QueueService, intake: &LogAddress, to: Offset, last: &mut IntakeTrim) {
    let Ok(found) = service
        .broker
        .find_partition(&intake.topic, intake.partition)
    else {
        return;
    };
    let is_old_or_large = last.at.elapsed() >= TRIM_INTERVAL || last.bytes_since >= TRIM_BYTES;
    let records_min = if is_old_or_large { 1 } else { TRIM_RECORDS };
    if to.since(found.partition.group.ends().log_start) >= records_min {
        *last = IntakeTrim {
            at: Instant::now(),
            bytes_since: 0,
        };
        if let Err(error) = service.broker.move_log_start(&found.partition, to).await {
            tracing::debug!(topic = %intake.topic, ?error, "an intake is not trimmed, retrying later");
        }
    }
}

impl QueueService {
    /// Whether a queue's dead letters wait for a route instead of being dropped. Waiting is the default for a
    /// transform's list. A list that a transform of version 0.3.0 created has no arguments, like an AMQP client's, so
    /// only its intake tells the two apart.
    pub(crate) fn keeps_unroutable_letters(&self, queue: &QueueDefinition) -> bool {
        let intake = ServiceTopic::Intake(queue.number.0).id();
        let may_be_of_transform = queue.declared.arguments.is_empty()
            && self.broker.state(|state| state.topic(intake).is_some());
        self.topology(|topology| match may_be_of_transform {
            true => topology.chosen_keeping_of_letters(queue).unwrap_or(true),
            false => topology.keeps_unroutable_letters(queue),
        })
    }
}

/// Whether committed records have yet to reach a list.
pub(crate) async fn has_unmoved_records(
    service: &Arc<QueueService>,
    queue: &Arc<QueueDefinition>,
) -> Result<bool, QueueError> {
    let broker = &service.broker;
    let intake = LogAddress::from(ServiceTopic::Intake(queue.number.0));
    if broker.state(|state| state.topic(intake.id).is_none()) {
        return Ok(false);
    }
    let find = async |bound| {
        broker
            .find_in_log(&intake, bound)
            .await
            .map_err(QueueError::unavailable)
    };
    let start = find(LogBound::Start).await?;
    let end = find(LogBound::End).await?;
    // A list has only one queue log, so the sum of the replies is its mark.
    let mark = Offset::new(service.operate_everywhere(queue, read_mark()).await?);
    Ok(find(LogBound::RecordFrom(mark.max(start))).await? < end)
}
