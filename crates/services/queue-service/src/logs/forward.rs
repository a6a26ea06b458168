//! Forwards dead letters to their exchange or topic, at least once: a letter is removed from its queue only after the
//! target has confirmed it.

mod copy;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::batch::RecordHeader;
use model::{PartitionIndex, SpacePriority, TopicName};
use queues::{
    DeathReason, DropReason, MessageId, MessageRun, OperationReply, QueueEngine, QueueNumber,
    QueueOperation,
};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};
use topology::{DeadLetterTarget, Publication, QueueDefinition};

use super::leader::LedLog;
use super::link::refusal;
use super::maintain::STEP_INTERVAL;
use super::{DeadLetter, QueueLogId, changed};
use crate::QueueError;
use copy::{CopyAttempt, PendingCopy, queuing, send};

/// The limits of one step, which reads and forwards some dead letters of one queue.
const STEP_LETTERS_MAX: u32 = 1024;
const STEP_BYTES_MAX: usize = 256 << 10;

/// How many queues of a log may run a step at the same time. A queue that waits for a retry does not count.
const STEPS_MAX: usize = 64;

/// How many copies of a log's letters may keep waiting for memory after their step has ended. Further copies fail, and
/// a retry sends them again.
const PARKED_MAX: usize = 16;

/// How long a step waits for its targets: once while it queues the copies, and once more for their confirmations.
/// Without the limit, a target that has no quorum would delay the letters for all other targets.
const CONFIRM_WAIT_MAX: Duration = Duration::from_secs(1);

const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(2);

/// A search reads all waiting letters of a queue. The pause before the next search grows by this multiple of the time
/// that the last one took.
const SEARCH_PAUSE_FACTOR: u32 = 4;

pub(super) async fn run(led: &LedLog) {
    let mut changes = led.served.partition.group.attached_changes();
    let steps = Semaphore::new(STEPS_MAX);
    let parked = Arc::new(Semaphore::new(PARKED_MAX));
    let mut busy = BTreeSet::new();
    let mut forwarding = FuturesUnordered::new();
    loop {
        let due = led.served.engine(QueueEngine::to_forward);
        for queue in due.into_iter().flatten() {
            if busy.insert(queue) {
                forwarding.push(forward_all(led, queue, &steps, &parked));
            }
        }
        // A queue whose forwarding has just finished may have new dead letters already, so finishing counts as a
        // change.
        let mut has_changed = false;
        let pause = sleep(STEP_INTERVAL);
        tokio::pin!(pause);
        // While nothing is being forwarded, a check is cheap. Skip the pause then, so that a single letter is not
        // delayed.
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
async fn forward_all(
    led: &LedLog,
    queue: QueueNumber,
    steps: &Semaphore,
    parked: &Arc<Semaphore>,
) -> QueueNumber {
    let mut forwarder = DeadLetterForwarder {
        led,
        queue,
        steps,
        parked,
        confirmed: BTreeSet::new(),
        unanswered: Vec::new(),
        refusing: BTreeSet::new(),
        seen_end: MessageId(0),
        obstacle: None,
        has_forwarded: false,
    };
    let mut pause = Duration::ZERO;
    let mut search_at = Instant::now();
    loop {
        let began = Instant::now();
        let is_search = began >= search_at;
        let retried = forwarder.retry(is_search).await;
        if is_search {
            search_at = Instant::now() + RETRY_PAUSE_MAX + began.elapsed() * SEARCH_PAUSE_FACTOR;
        }
        let is_complete = retried.is_ok();
        let obstacle = retried.err().or(forwarder.obstacle.take());
        if !forwarder.has_letters_from(MessageId(0)) || (obstacle.is_none() && is_search) {
            return queue;
        }
        if std::mem::take(&mut forwarder.has_forwarded) {
            pause = Duration::ZERO;
        }
        let next = (pause * 2).clamp(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX);
        if let Some(error) = obstacle.filter(|_| next == RETRY_PAUSE_MAX && pause < next) {
            let queue = forwarder.definition().map(|queue| queue.path().to_string());
            tracing::warn!(queue, %error, "dead letters are not forwarded, retrying");
        }
        pause = next;
        match is_complete {
            true => forwarder.forward_new_for(pause).await,
            // The retry was cut short, so it is unknown which waiting letters a new one would overtake.
            false => sleep(pause).await,
        }
    }
}

/// Forwards the dead letters of one queue. A refused letter stays, and so do the later letters for the same target
/// queue. Letters for other targets overtake them.
struct DeadLetterForwarder<'a> {
    led: &'a LedLog,
    queue: QueueNumber,
    steps: &'a Semaphore,
    parked: &'a Arc<Semaphore>,
    /// The stored copies of the letters that are not removed yet. A retry skips these copies.
    confirmed: BTreeSet<LetterCopyId>,
    /// The copies that were not answered before their step ended. Their targets count as refusing until the answer
    /// comes.
    unanswered: Vec<(LetterCopyId, PendingCopy)>,
    /// The target queues that have refused a letter since the last retry began.
    refusing: BTreeSet<QueueNumber>,
    /// The id after the last letter that was read.
    seen_end: MessageId,
    /// The error that has kept a letter from being forwarded.
    obstacle: Option<QueueError>,
    /// Whether a letter that had to wait for a retry has been removed, which resets the backoff.
    has_forwarded: bool,
}

/// Names the copy of a letter for one target queue. Ordered by letter first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LetterCopyId {
    letter: MessageId,
    target: QueueNumber,
}

/// A copy that a step has queued for writing, and whose outcome it has not noted yet.
struct CopyInFlight {
    /// The index of the letter in the step.
    index: usize,
    sent: LetterCopyId,
    copy: PendingCopy,
}

/// What has become of a letter: it is forwarded, it is dropped for a reason, or it stays.
type LetterOutcome = Result<Option<DropReason>, QueueError>;

impl DeadLetterForwarder<'_> {
    fn definition(&self) -> Option<Arc<QueueDefinition>> {
        (self.led.served.service).topology(|topology| topology.queue_by_number(self.queue).cloned())
    }

    fn has_letters_from(&self, from: MessageId) -> bool {
        let first = self
            .led
            .served
            .engine(|engine| engine.dead(self.queue, from, 1));
        first.is_some_and(|first| !first.is_empty())
    }

    /// Sends the waiting letters again, from the first one on, and stops once the same target queues have refused
    /// again. With `is_search` it reads the rest too, to find letters that have died out of order or now have a route.
    async fn retry(&mut self, is_search: bool) -> Result<(), QueueError> {
        let refused_before = std::mem::take(&mut self.refusing);
        let mut suspect = refused_before.clone();
        let mut from = MessageId(0);
        let seen_end = self.seen_end;
        self.obstacle = None;
        self.note_late_answers(&mut suspect);
        // If a step fails, the targets that refused before still have letters waiting, so they stay in `refusing`.
        while let Some(next) = (self.step(from, &mut suspect).await)
            .inspect_err(|_| self.refusing.extend(&refused_before))?
        {
            from = match self.obstacle {
                None if next >= self.seen_end => MessageId(0),
                Some(_) if next >= seen_end => break,
                Some(_) if !is_search && self.refusing.is_superset(&refused_before) => break,
                _ => next,
            };
        }
        Ok(())
    }

    /// Collects the outcomes of the `unanswered` copies. The retry sends a failed copy again.
    fn note_late_answers(&mut self, suspect: &mut BTreeSet<QueueNumber>) {
        let mut slow = BTreeSet::new();
        let mut failing = BTreeSet::new();
        self.unanswered.retain_mut(|(sent, copy)| {
            let outcome = copy.now_or_never();
            match outcome {
                None => self.refusing.insert(sent.target),
                Some(Ok(())) => self.confirmed.insert(*sent) | slow.insert(sent.target),
                Some(Err(_)) => failing.insert(sent.target),
            };
            outcome.is_none()
        });
        // A target that is only slow is no longer suspect. Otherwise it would get just one letter per retry.
        suspect.retain(|target| failing.contains(target) || !slow.contains(target));
    }

    /// Waits for `pause`, and meanwhile forwards new dead letters.
    async fn forward_new_for(&mut self, pause: Duration) {
        let until = Instant::now() + pause;
        let mut is_failing = false;
        let mut changes = self.led.served.partition.group.attached_changes();
        while Instant::now() < until && self.has_letters_from(MessageId(0)) {
            if !is_failing && self.has_letters_from(self.seen_end) {
                let stepped = self.step(self.seen_end, &mut BTreeSet::new()).await;
                is_failing = !matches!(stepped, Ok(Some(_)));
            } else if timeout_at(until, changed(&mut changes)).await.is_ok() {
                sleep(STEP_INTERVAL).await;
            }
        }
    }

    /// Forwards some letters from `from` on, and returns the id after them; `None` if there are none.
    async fn step(
        &mut self,
        from: MessageId,
        suspect: &mut BTreeSet<QueueNumber>,
    ) -> Result<Option<MessageId>, QueueError> {
        let _turn = self.steps.acquire().await;
        let service = &self.led.served.service;
        let log = &self.led.served.id;
        let letters = service.dead_in(log, self.queue, from, STEP_LETTERS_MAX, STEP_BYTES_MAX);
        let letters = letters.await?;
        let Some(end) = letters.last().map(|last| MessageId(last.id.0 + 1)) else {
            return Ok(None);
        };
        // A stale topology could lack the binding, and an unroutable letter is dropped.
        service.confirm_topology().await?;
        let Some(queue) = self.definition().filter(|queue| has_target(queue)) else {
            // The engine's settings will catch up with the topology, unless a repair has lost a change.
            let reason = "the queue has no dead-letter target; set one with a policy";
            let due = self.led.served.engine(QueueEngine::to_forward);
            return match due.is_some_and(|due| due.contains(&self.queue)) {
                true => Err(QueueError::unavailable(reason)),
                false => Ok(None),
            };
        };
        let outcomes = match &queue.dead_letter_target {
            Some(DeadLetterTarget::Topic {
                name,
                copies_record,
            }) => self.append(&queue, name, *copies_record, &letters).await?,
            _ => self.publish(&queue, &letters, suspect).await,
        };
        let mut done = BTreeMap::<_, BTreeSet<_>>::new();
        for (letter, outcome) in letters.iter().zip(outcomes) {
            match outcome {
                Ok(dropped) => drop(done.entry(dropped).or_default().insert(letter.id)),
                Err(error) => drop(self.obstacle.get_or_insert(error)),
            }
        }
        for (dropped, ids) in done {
            let remove = match dropped {
                Some(reason) => reason.removal(runs_of(&ids)),
                None => QueueOperation::RemoveDead(Some(runs_of(&ids))),
            };
            let pending = service.queue_link(log).submit_as_is(self.queue, remove);
            pending.wait().await;
            match pending.reply()? {
                OperationReply::Count(_) => {}
                reply => return Err(refusal(&queue, &reply)),
            }
            self.has_forwarded |= ids.first().is_some_and(|first| *first < self.seen_end);
            for id in ids {
                let copy_for = |target| LetterCopyId { letter: id, target };
                let targets = copy_for(QueueNumber(0))..=copy_for(QueueNumber(u64::MAX));
                while let Some(&sent) = self.confirmed.range(targets.clone()).next() {
                    self.confirmed.remove(&sent);
                }
            }
        }
        self.seen_end = self.seen_end.max(end);
        Ok(Some(end))
    }

    /// Publishes the letters to each target queue separately, because one target may be full. A `suspect` target has
    /// refused before, so its first copy must be confirmed before it gets more.
    async fn publish(
        &mut self,
        queue: &QueueDefinition,
        letters: &[DeadLetter],
        suspect: &mut BTreeSet<QueueNumber>,
    ) -> Vec<LetterOutcome> {
        let service = &self.led.served.service;
        let keeps_unroutable = service.keeps_unroutable_letters(queue);
        let mut copies = Vec::<CopyInFlight>::new();
        let mut sent_to = BTreeSet::new();
        let mut outcomes = vec![Ok(None); letters.len()];
        let until = Instant::now() + CONFIRM_WAIT_MAX;
        for (index, letter) in letters.iter().enumerate() {
            let record = &letter.record;
            let now = service.broker.clock().now();
            let routed = service.topology(|it| it.route_dead(queue, record, letter.reason, now));
            outcomes[index] = match routed {
                Err(_) if keeps_unroutable => Err(no_route()),
                _ => Ok(routed.as_ref().err().copied()),
            };
            for mut publication in routed.unwrap_or_default() {
                for target in std::mem::take(&mut publication.queues) {
                    let sent = LetterCopyId {
                        letter: letter.id,
                        target: target.number,
                    };
                    if self.confirmed.contains(&sent) {
                        continue;
                    }
                    publication.queues = vec![target.clone()];
                    let mut allowed = self.check_target(queue, &target);
                    if allowed.is_ok() && sent_to.contains(&target.number) {
                        if let Some(copy) =
                            queuing(service.clone(), publication.clone()).now_or_never()
                        {
                            copies.push(CopyInFlight { index, sent, copy });
                            continue;
                        }
                        // This copy must wait for memory. If an earlier copy for the same target failed meanwhile, this
                        // one would overtake it, so wait for the earlier outcomes first.
                        let earlier: Vec<_> = copies
                            .extract_if(.., |it| it.sent.target == sent.target)
                            .collect();
                        for CopyInFlight { index, sent, copy } in earlier {
                            self.note(sent, copy, until, &mut outcomes[index]).await;
                        }
                        allowed = self.check_target(queue, &target);
                    }
                    if let Err(refused) = allowed {
                        self.refusing.insert(target.number);
                        outcomes[index] = outcomes[index].clone().and(Err(refused));
                        continue;
                    }
                    sent_to.insert(target.number);
                    let queuing = queuing(service.clone(), publication.clone());
                    let CopyAttempt { copy, is_queued } = send(queuing, until, self.parked).await;
                    match suspect.remove(&sent.target) || !is_queued {
                        true => self.note(sent, copy, until, &mut outcomes[index]).await,
                        false => copies.push(CopyInFlight { index, sent, copy }),
                    }
                }
            }
        }
        let until = Instant::now() + CONFIRM_WAIT_MAX;
        for CopyInFlight { index, sent, copy } in copies {
            self.note(sent, copy, until, &mut outcomes[index]).await;
        }
        outcomes
    }

    fn check_target(
        &self,
        source: &QueueDefinition,
        target: &QueueDefinition,
    ) -> Result<(), QueueError> {
        if self.refusing.contains(&target.number) {
            let reason = format!("{} has not taken an earlier letter", target.path());
            return Err(QueueError::unavailable(reason));
        }
        self.led.served.service.check_dead_letter(source, target)
    }

    async fn note(
        &mut self,
        sent: LetterCopyId,
        mut copy: PendingCopy,
        until: Instant,
        outcome: &mut LetterOutcome,
    ) {
        let stored = timeout_at(until, &mut copy).await;
        let stored = stored.unwrap_or_else(|_| {
            self.unanswered.push((sent, copy));
            Err(QueueError::unavailable("a target has not answered yet"))
        });
        match stored {
            Ok(()) => drop(self.confirmed.insert(sent)),
            Err(error) => {
                // A queue that refuses only this letter still takes the others.
                if !matches!(
                    error,
                    QueueError::TooLarge { .. }
                        | QueueError::Refused { .. }
                        | QueueError::Unsupported { .. }
                ) {
                    self.refusing.insert(sent.target);
                }
                *outcome = Err(error);
            }
        }
    }

    /// Writes to a share group's dead-letter topic. Returns each letter's outcome.
    async fn append(
        &mut self,
        queue: &QueueDefinition,
        topic: &TopicName,
        copies_record: bool,
        letters: &[DeadLetter],
    ) -> Result<Vec<LetterOutcome>, QueueError> {
        let service = &self.led.served.service;
        let source = &self.led.served.id;
        let find = || {
            let found = service
                .broker
                .state(|state| state.topic_named(topic).cloned());
            let missing = || format!("the dead-letter topic `{topic}` does not exist; create it");
            found.ok_or_else(|| QueueError::refused(missing()))
        };
        let found = find()?;
        let log = QueueLogId {
            topic: topic.clone(),
            id: found.id(),
            partition: PartitionIndex::new(source.partition.get() % found.partition_count().max(1)),
        };
        let mut pending_replies = Vec::new();
        for letter in letters {
            let publication = topic_letter(queue, &source.topic, letter, copies_record);
            let appended = service.append_to(&log, &publication, SpacePriority::Forwarding);
            pending_replies.push(appended.await);
        }
        let mut outcomes = Vec::new();
        for pending in pending_replies {
            pending.wait().await;
            outcomes.push(pending.stored().map(|()| None));
        }
        // A write to a deleted topic counts as stored, so check that the topic is still the same.
        if find()?.id() != log.id {
            return Err(QueueError::unavailable(format!(
                "the topic `{topic}` was replaced"
            )));
        }
        // Later letters would only meet the same full disk or missing leader.
        let is_unavailable = |it: &&LetterOutcome| it.as_ref().is_err_and(QueueError::is_transient);
        match outcomes.first().filter(is_unavailable) {
            Some(Err(error)) if outcomes.iter().all(Result::is_err) => Err(error.clone()),
            _ => Ok(outcomes),
        }
    }
}

fn no_route() -> QueueError {
    let reason = "the dead-letter exchange is missing or has no route for a letter, which waits; \
                  declare the exchange and bind a queue";
    QueueError::refused(reason)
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
        key: copied.and_then(|record| record.key.clone()),
        value: copied.and_then(|record| record.value.clone()),
        headers,
        ..Publication::default()
    }
}

fn runs_of(ids: &BTreeSet<MessageId>) -> Vec<MessageRun> {
    let mut runs: Vec<MessageRun> = Vec::new();
    for run in ids.iter().copied().map(MessageRun::one) {
        if !runs.last_mut().is_some_and(|last| last.try_join(run)) {
            runs.push(run);
        }
    }
    runs
}
