//! Publishes dead letters to their exchange or topic, and removes them once that is confirmed: at least once.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::batch::RecordHeader;
use model::{PartitionIndex, TopicName};
use queues::{
    DeathReason, MessageId, MessageRun, OperationReply, QueueEngine, QueueNumber, QueueOperation,
};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use topology::{DeadLetterTarget, Publication, QueueDefinition};

use super::leader::LedLog;
use super::link::refusal;
use super::maintain::STEP_INTERVAL;
use super::{DeadLetter, QueueLogId, changed};
use crate::QueueError;

/// The limits of one step for one queue.
const STEP_LETTERS_MAX: u32 = 1024;
const STEP_BYTES_MAX: usize = 256 << 10;

/// How many queues of a log have a step under way. A queue that waits for a retry does not count.
const STEPS_MAX: usize = 64;

const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(2);

pub(super) async fn run(led: &LedLog) {
    let mut changes = led.served.partition.group.attached_changes();
    let steps = Semaphore::new(STEPS_MAX);
    let mut busy = BTreeSet::new();
    let mut forwarding = FuturesUnordered::new();
    loop {
        let due = led.served.engine(QueueEngine::to_forward);
        for queue in due.into_iter().flatten() {
            if busy.insert(queue) {
                forwarding.push(forward_all(led, queue, &steps));
            }
        }
        // A queue that has ended may have new dead letters already, so that counts as a change.
        let mut has_changed = false;
        let pause = sleep(STEP_INTERVAL);
        tokio::pin!(pause);
        // Looking costs little while nothing is being forwarded, so a single letter does not wait.
        let mut has_paused = busy.is_empty();
        while !(has_changed && has_paused) {
            tokio::select! {
                biased;
                Some(queue) = forwarding.next() => has_changed |= busy.remove(&queue),
                () = changed(&mut changes), if !has_changed => has_changed = true,
                () = &mut pause, if !has_paused => has_paused = true,
            }
        }
    }
}

/// Forwards until the queue has no dead letter left, then returns its number.
async fn forward_all(led: &LedLog, queue: QueueNumber, steps: &Semaphore) -> QueueNumber {
    let mut forwarder = DeadLetterForwarder {
        led,
        queue,
        confirmed: BTreeSet::new(),
    };
    let mut pause = Duration::ZERO;
    loop {
        // After a failure the first letter goes alone, so that no other overtakes it.
        let count = if pause.is_zero() { STEP_LETTERS_MAX } else { 1 };
        let turn = steps.acquire().await;
        let stepped = forwarder.step(count).await;
        drop(turn);
        match stepped {
            Ok(false) => return queue,
            Ok(true) => pause = Duration::ZERO,
            Err(error) => {
                let next = (pause * 2).clamp(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX);
                if next == RETRY_PAUSE_MAX && pause < next {
                    let queue = forwarder.definition().map(|queue| queue.path().to_string());
                    tracing::warn!(queue, %error, "dead letters are not forwarded, retrying");
                }
                pause = next;
                sleep(pause).await;
            }
        }
    }
}

struct DeadLetterForwarder<'a> {
    led: &'a LedLog,
    queue: QueueNumber,
    /// The target queues that have a letter which is not removed yet, so that a retry does not repeat it there.
    confirmed: BTreeSet<(MessageId, QueueNumber)>,
}

impl DeadLetterForwarder<'_> {
    fn definition(&self) -> Option<Arc<QueueDefinition>> {
        (self.led.served.service).topology(|topology| topology.queue_by_number(self.queue).cloned())
    }

    /// Forwards the first letters. Returns whether there were any.
    async fn step(&mut self, count: u32) -> Result<bool, QueueError> {
        let (service, log) = (&self.led.served.service, &self.led.served.id);
        let letters = service.dead_in(log, self.queue, MessageId(0), count, STEP_BYTES_MAX);
        let letters = letters.await?;
        if letters.is_empty() {
            return Ok(false);
        }
        // A stale topology could lack the binding, and an unroutable letter is dropped.
        service.confirm_topology().await?;
        let Some(queue) = self.definition().filter(|queue| has_target(queue)) else {
            // The log will follow the topology.
            sleep(RETRY_PAUSE_MIN).await;
            return Ok(false);
        };
        let outcomes = match &queue.dead_letter_target {
            Some(DeadLetterTarget::Topic {
                name,
                copies_record,
            }) => self.append(&queue, name, *copies_record, &letters).await?,
            _ => self.publish(&queue, &letters).await,
        };
        let done = letters.iter().zip(&outcomes).filter(|(_, it)| it.is_ok());
        let done: BTreeSet<_> = done.map(|(letter, _)| letter.id).collect();
        if !done.is_empty() {
            let remove = QueueOperation::RemoveDead(Some(runs_of(&done)));
            let ticket = service.queue_link(log).submit_as_is(self.queue, remove);
            ticket.wait().await;
            match ticket.reply()? {
                OperationReply::Count(_) => {}
                reply => return Err(refusal(&queue, &reply)),
            }
            self.confirmed.retain(|(id, _)| !done.contains(id));
        }
        outcomes.into_iter().collect::<Result<(), _>>()?;
        Ok(true)
    }

    /// Publishes to each target queue separately, because one may be full. Returns each letter's outcome.
    async fn publish(
        &mut self,
        queue: &QueueDefinition,
        letters: &[DeadLetter],
    ) -> Vec<Result<(), QueueError>> {
        let service = &self.led.served.service;
        let mut tickets = Vec::new();
        let mut outcomes = vec![Ok(()); letters.len()];
        for (index, letter) in letters.iter().enumerate() {
            let (record, now) = (&letter.record, service.broker.clock().now());
            let routed = service.topology(|it| it.route_dead(queue, record, letter.reason, now));
            for mut publication in routed {
                for target in std::mem::take(&mut publication.queues) {
                    let sent = (letter.id, target.number);
                    if !self.confirmed.contains(&sent) {
                        if let Err(refused) = service.check_dead_letter(queue, &target) {
                            outcomes[index] = Err(refused);
                            continue;
                        }
                        publication.queues = vec![target];
                        let ticket = service.publish(std::slice::from_ref(&publication)).await;
                        tickets.push((index, sent, ticket));
                    }
                }
            }
        }
        for (index, sent, ticket) in tickets {
            match ticket.wait().await {
                Ok(()) => drop(self.confirmed.insert(sent)),
                Err(error) => outcomes[index] = Err(error),
            }
        }
        outcomes
    }

    /// Writes to a share group's dead-letter topic. Returns each letter's outcome.
    async fn append(
        &self,
        queue: &QueueDefinition,
        topic: &TopicName,
        copies_record: bool,
        letters: &[DeadLetter],
    ) -> Result<Vec<Result<(), QueueError>>, QueueError> {
        let (service, source) = (&self.led.served.service, &self.led.served.id);
        let find = || {
            let found = service
                .broker
                .state(|state| state.topic_named(topic).cloned());
            found.ok_or_else(|| QueueError::Refused {
                reason: format!("the dead-letter topic `{topic}` does not exist; create it"),
            })
        };
        let found = find()?;
        let log = QueueLogId {
            topic: topic.clone(),
            id: found.id(),
            partition: PartitionIndex::new(source.partition.get() % found.partition_count().max(1)),
        };
        let mut tickets = Vec::new();
        for letter in letters {
            let publication = topic_letter(queue, &source.topic, letter, copies_record);
            tickets.push(service.append_to(&log, &publication).await);
        }
        let mut outcomes = Vec::new();
        for ticket in tickets {
            ticket.wait().await;
            outcomes.push(ticket.stored());
        }
        // A record for a deleted topic counts as stored.
        let is_same = find()?.id() == log.id;
        Ok(if is_same { outcomes } else { Vec::new() })
    }
}

/// Whether the queue's dead letters have a destination.
pub(super) fn has_target(queue: &QueueDefinition) -> bool {
    queue.dead_letter_target.is_some() || queue.delays_for.is_some()
}

/// A record for a dead-letter topic, with the headers of KIP-1191.
fn topic_letter(
    queue: &QueueDefinition,
    source: &TopicName,
    letter: &DeadLetter,
    copies_record: bool,
) -> Publication {
    let (cause, deliveries) = match letter.reason {
        DeathReason::Rejected => ("rejected by a consumer", letter.failures.saturating_add(1)),
        DeathReason::DeliveryLimit => ("delivery limit reached", letter.failures),
        DeathReason::Expired => ("expired", letter.failures),
        DeathReason::Overflow => ("queue full", letter.failures),
    };
    let group = (queue.declared.share_group.as_ref()).unwrap_or(&queue.path().name);
    let context = [
        ("__dlq.errors.topic", source.to_string()),
        ("__dlq.errors.partition", letter.partition.to_string()),
        ("__dlq.errors.offset", letter.id.to_string()),
        ("__dlq.errors.group", group.to_string()),
        ("__dlq.errors.delivery.count", deliveries.to_string()),
        ("__dlq.errors.message", cause.to_owned()),
    ];
    let copied = Some(&letter.record).filter(|_| copies_record);
    let mut headers = copied.map_or_else(Vec::new, |record| record.headers.clone());
    headers.extend(context.map(|(key, value)| RecordHeader {
        key: Bytes::from_static(key.as_bytes()),
        value: Some(value.into()),
    }));
    Publication {
        queues: Vec::new(),
        key: copied.and_then(|record| record.key.clone()),
        value: copied.and_then(|record| record.value.clone()),
        headers,
        partition_key: None,
        priority: 0,
        delay: Duration::ZERO,
        ttl: None,
    }
}

fn runs_of(ids: &BTreeSet<MessageId>) -> Vec<MessageRun> {
    let mut runs: Vec<MessageRun> = Vec::new();
    for &first in ids {
        match runs.last_mut() {
            Some(last) if last.first.0 + u64::from(last.count) == first.0 => last.count += 1,
            _ => runs.push(MessageRun { first, count: 1 }),
        }
    }
    runs
}
