//! Lets transactions write to a list, although lists do not take part in transactions.
//!
//! A transaction writes to the list's *intake*, an internal topic with one partition. The intake's leader copies the
//! committed records to the list and then deletes them. The list stores the next intake offset as its *mark*, and takes
//! records only from a sender that names the current mark. So each record arrives exactly once, even while a deposed
//! leader is still sending.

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
const ROUND_RECORDS_MAX: usize = 4_096;
/// Moved records are deleted from the intake once any of these limits is reached, because the lanes of transforms wait
/// for the deletion.
const TRIM_RECORDS: u64 = 2_000;
const TRIM_BYTES: usize = 2 << 20;
const TRIM_INTERVAL: Duration = Duration::from_secs(4);

/// The state of a list that has refused a record. The record is resent only once this state has changed.
#[derive(Clone, Copy, PartialEq, Eq)]
struct FullListState {
    /// Grows every [`RESEND_SECONDS`], so that the state changes at least that often.
    resend_period: u64,
    /// The revision of the list's settings, which hold its limits.
    revision: u64,
    ready: u64,
    delayed: u64,
    held: u64,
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
    let mut known = BTreeSet::new();
    let mut running = FuturesUnordered::new();
    loop {
        applied.mark_unchanged();
        service.broker.state(|state| {
            if state.queue_logs().is_none() {
                return;
            }
            for topic in state.internal_topics() {
                if let Some(ServiceTopic::Intake(number)) = ServiceTopic::of(topic.id())
                    && known.insert(number)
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
            Some(number) = running.next() => drop(known.remove(&number)),
            Ok(()) = applied.changed() => {}
        }
    }
}

/// Relays one intake's records whenever this broker leads it. Returns once the intake is deleted, which its leader does
/// after the list is deleted.
async fn serve(service: &Arc<QueueService>, number: QueueNumber) {
    let broker = &service.broker;
    let log = LogAddress::from(ServiceTopic::Intake(number.0));
    let mut warned: Option<Instant> = None;
    while broker.state(|state| state.topic(log.id).is_some()) {
        let served = if !broker.leads_log(&log) {
            Ok(())
        } else if service.topology(|known| known.was_deleted(number)) {
            broker
                .change(Command::DeleteTopic(log.id))
                .await
                .map(drop)
                .map_err(QueueError::unavailable)
        } else {
            relay(service, number, &log).await
        };
        if let Err(error) = &served
            && warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            tracing::warn!(topic = %log.topic, %error, "outputs of transforms have not reached their queue, retrying");
            warned = Some(Instant::now());
        }
        sleep(served.map_or(RETRY_PAUSE, |()| LEADER_CHECK_INTERVAL)).await;
    }
}

/// Moves records while this broker leads the intake and knows the list.
async fn relay(
    service: &Arc<QueueService>,
    number: QueueNumber,
    log: &LogAddress,
) -> Result<(), QueueError> {
    let broker = &service.broker;
    let mut mark = None;
    let mut from = Offset::ZERO;
    let mut count_max = 1;
    let began = Instant::now();
    let mut is_full = false;
    let mut refused_with = None;
    let mut last_trim = IntakeTrim {
        at: began,
        bytes_since: 0,
    };
    while let Some(queue) = service.topology(|known| known.queue_by_number(number).cloned())
        && let QueueStorage::List { log: partition } = queue.storage
        && broker.leads_log(log)
    {
        let link = service.queue_link(&service.log_of(&queue, partition)?);
        let move_mark = |mark, to| mark_after(link.submit(&queue, moving_mark(mark, to)));
        let Some(current) = mark else {
            from = move_mark(Offset::ZERO, Offset::ZERO).await?;
            mark = Some(from);
            continue;
        };
        trim(service, log, from, &mut last_trim).await;
        if is_full {
            // Even a refused record is written to the queue log, so resend it only once the list has changed.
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
                held: it.held,
                bytes: it.bytes,
                consumers: it.consumers,
            });
            if std::mem::replace(&mut refused_with, state) == state {
                continue;
            }
        }
        let excerpt = match broker.read_log(log, from, READ_BYTES).await {
            Ok(excerpt) => excerpt,
            // Markers and aborted records are deleted without moving the mark.
            Err(LogCallError::BelowStart(start)) => {
                from = start;
                continue;
            }
            Err(LogCallError::AboveEnd(end)) => {
                tracing::warn!(topic = %log.topic, %end, "an intake has lost records, continuing at its end");
                move_mark(current, end.min(current)).await?;
                return Ok(());
            }
            Err(error) => return Err(QueueError::unavailable(error)),
        };
        let records = publications(&queue, &excerpt, from, count_max)?;

        if let Some((last, publication)) = records.last() {
            service.check_queue_memory(std::slice::from_ref(publication))?;
            let reached = mark_after(link.enqueue_once(&queue, current, &records).await?).await?;
            is_full = reached == current;
            if is_full {
                count_max = 1;
                continue;
            }
            refused_with = None;
            last_trim.bytes_since += excerpt.batches.iter().map(|it| it.len()).sum::<usize>();
            // Even refused records are written to the queue log, so a list near its limit gets few at a time.
            count_max = if reached > *last {
                ROUND_RECORDS_MAX.min(4 * count_max)
            } else {
                1
            };
            mark = Some(reached);
            from = reached;
        } else if excerpt.next > from {
            from = excerpt.next;
        } else {
            broker
                .wait_for_log(log, from)
                .await
                .map_err(QueueError::unavailable)?;
        }
    }
    Ok(())
}

/// An operation without records that moves the list's mark to `to` if it is `mark`. The reply is the resulting mark.
fn moving_mark(mark: Offset, to: Offset) -> QueueOperation {
    QueueOperation::EnqueueOnce {
        mark,
        first: to,
        run: EnqueueRun::default(),
    }
}

async fn mark_after(pending: PendingReply) -> Result<Offset, QueueError> {
    pending.wait().await;
    match pending.reply()? {
        OperationReply::Count(mark) => Ok(Offset::new(mark)),
        reply => Err(QueueError::unavailable(format!(
            "the queue's log replied {reply:?}"
        ))),
    }
}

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
    let terms = message.and_then(|message| Publication::imported(queue, &message).ok());
    Publication {
        queues: vec![queue.clone()],
        key: record.key,
        value: record.value,
        headers: record.headers,
        priority: terms
            .as_ref()
            .map_or_else(|| queue.default_priority(), |it| it.priority),
        ttl: terms.and_then(|it| it.ttl),
        ..Publication::default()
    }
}

/// Deletes the intake's records below `to`, if that is due.
async fn trim(service: &QueueService, log: &LogAddress, to: Offset, last: &mut IntakeTrim) {
    let Ok(found) = service.broker.find_partition(&log.topic, log.partition) else {
        return;
    };
    let is_due = last.at.elapsed() >= TRIM_INTERVAL || last.bytes_since >= TRIM_BYTES;
    if to.since(found.partition.group.ends().log_start) >= if is_due { 1 } else { TRIM_RECORDS } {
        *last = IntakeTrim {
            at: Instant::now(),
            bytes_since: 0,
        };
        if let Err(error) = service.broker.move_log_start(&found.partition, to).await {
            tracing::debug!(topic = %log.topic, ?error, "an intake is not trimmed, retrying later");
        }
    }
}

impl QueueService {
    /// Whether a queue keeps the dead letters that have no route, until they have one. Transforms of 0.3.0 created
    /// their lists without arguments, as AMQP clients do, so such a list can be recognised only by its intake.
    pub(crate) fn keeps_unroutable_letters(&self, queue: &QueueDefinition) -> bool {
        let intake = ServiceTopic::Intake(queue.number.0).id();
        let may_be_of_transform = queue.declared.arguments.is_empty()
            && self.broker.state(|state| state.topic(intake).is_some());
        self.topology(|known| match may_be_of_transform {
            true => known.chosen_keeping_of_letters(queue).unwrap_or(true),
            false => known.keeps_unroutable_letters(queue),
        })
    }
}

/// Whether committed records have yet to reach a list.
pub(crate) async fn has_records(
    service: &Arc<QueueService>,
    queue: &Arc<QueueDefinition>,
) -> Result<bool, QueueError> {
    let broker = &service.broker;
    let log = LogAddress::from(ServiceTopic::Intake(queue.number.0));
    if broker.state(|state| state.topic(log.id).is_none()) {
        return Ok(false);
    }
    let find = async |bound| {
        broker
            .find_in_log(&log, bound)
            .await
            .map_err(QueueError::unavailable)
    };
    let start = find(LogBound::Start).await?;
    let end = find(LogBound::End).await?;
    let ask = moving_mark(Offset::ZERO, Offset::ZERO);
    let mark = Offset::new(service.operate_everywhere(queue, ask).await?);
    Ok(find(LogBound::RecordFrom(mark.max(start))).await? < end)
}
