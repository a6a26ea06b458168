//! Consumes one queue for a while: stores what arrives, in order, and then acknowledges it.
//!
//! A delivery that returns to the source counts against its delivery limit. So a turn takes no more than there is room for,
//! and before it ends it stops acknowledging, and stores all that is still on its way.

use std::mem;
use std::time::Duration;

use amqp_wire::{AmqpMethod, BasicProperties, FieldTable, FieldValue};
use strandline_client::{CallError, ExitClass, ImportedMessage, Reason};
use tokio::time::{Instant, sleep};

use crate::connection::{
    ANSWER_WAIT_MAX, SourceConnection, SourceDelivery, SourceEvent, passive_declaration,
};
use crate::{ImportedQueue, QueueImport, QueueImportError, QueueImportState};

/// Two batches: one arrives while the other is stored. RabbitMQ's quorum queues allow no more.
const PREFETCH: u64 = 2_000;
/// The source holds the prefetched messages in memory.
const PREFETCH_BYTES: u64 = 32 << 20;
const BATCH_MESSAGES: usize = 1_000;
const BATCH_BYTES: usize = 2 << 20;
/// The wait after a small batch. Each batch costs a sync here.
const LINGER: Duration = Duration::from_millis(10);

const CONSUMER: &str = "import";
/// Reads a stream from its end, which its first delivery thus reveals.
const END_CONSUMER: &str = "end";
const STREAM_OFFSET: &str = "x-stream-offset";
/// What a quorum queue adds to a delivery.
const DELIVERY_COUNTS: [&str; 2] = ["x-delivery-count", "x-acquired-count"];

/// After this silence, nothing is on its way.
const QUIET: Duration = Duration::from_millis(100);
/// AMQP does not tell the end of a stream that no client writes to: this silence stands for it.
const STREAM_QUIET: Duration = Duration::from_secs(2);
/// How long a turn lasts while other queues wait.
const SLICE: Duration = Duration::from_secs(2);

/// A restarted quorum queue counts its lost consumers until it has taken their messages back. One that stays longer is alive.
const LOST_CONSUMER_WAIT: Duration = Duration::from_secs(10);

const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long this cluster may be unavailable, or out of space.
const RETRY_FOR: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TurnEnd {
    /// The source has no more.
    Empty,
    /// The queue here is at its length limit, or the source may be about to take messages back.
    Later,
    /// Its time or its room is used up, a stream must be rewound, or the import stops.
    Over,
}

pub(crate) struct ImportTurn<'a> {
    import: &'a QueueImport,
    queue: &'a ImportedQueue,
    source: &'a mut SourceConnection,
    /// What has arrived and is not stored, with the delivery tags.
    batch: Vec<ImportedMessage>,
    tags: Vec<u64>,
    /// The deliveries so far, and those of them that are acknowledged.
    taken: u64,
    acknowledged: u64,
    unacknowledged_bytes: usize,
    /// Whether a stream is read from its start, instead of from the last copied offset.
    is_rewound: bool,
    /// The last stored delivery, until it is acknowledged.
    stored_tag: Option<u64>,
    answer: Option<AmqpMethod>,
}

type TurnResult<T> = Result<T, QueueImportError>;

impl<'a> ImportTurn<'a> {
    pub(crate) fn new(
        import: &'a QueueImport,
        queue: &'a ImportedQueue,
        source: &'a mut SourceConnection,
    ) -> Self {
        Self {
            import,
            queue,
            source,
            batch: Vec::new(),
            tags: Vec::new(),
            taken: 0,
            acknowledged: 0,
            unacknowledged_bytes: 0,
            is_rewound: queue.must_rewind.take(),
            stored_tag: None,
            answer: None,
        }
    }

    pub(crate) async fn run(mut self, others_wait: &dyn Fn() -> bool) -> TurnResult<TurnEnd> {
        let queue = self.queue;
        let is_quorum = queue.is_quorum();
        let stays = match self.import.settings.follows {
            // Who subscribes during a recovery gets a lost consumer's messages after newer ones.
            true => !is_quorum && !others_wait(),
            // Only subscribing shows that it is empty.
            false => is_quorum,
        };
        let (ready, consumers) = self.source.count(&queue.described.name).await?;
        if ready == 0 && !stays && !queue.is_stream() {
            return Ok(TurnEnd::Empty);
        }
        if is_quorum
            && consumers > 0
            && queue.moved.get() == 0
            && queue.shared_since.get_or_init(Instant::now).elapsed() < LOST_CONSUMER_WAIT
        {
            return Ok(TurnEnd::Later);
        }
        let room = self.room().await?;
        if room == 0 {
            let reason = "it is full here; consume messages or raise its length limit";
            *queue.state.borrow_mut() = QueueImportState::Paused(reason.to_owned());
            return Ok(TurnEnd::Later);
        }
        let ended = self.consume(room, others_wait).await;
        if matches!(ended, Err(QueueImportError::SourceLost { .. })) {
            return ended;
        }
        self.acknowledge().await?;
        self.source.close_channel().await?;
        if queue.must_rewind.get() {
            return Ok(TurnEnd::Over);
        }
        ended
    }

    /// How many messages the length limits admit.
    async fn room(&mut self) -> TurnResult<u64> {
        let (planned, began) = (&self.queue.described, Instant::now());
        while planned
            .options
            .length_max
            .or(planned.options.bytes_max)
            .is_some()
        {
            match self
                .source
                .beside(self.import.admin.describe_queue(&planned.name))
                .await
            {
                Ok(now) => {
                    // The broker checks the limits again, so this may err on the large side.
                    let (limits, counts) = (now.options, now.counts.unwrap_or_default());
                    let by_length = limits
                        .length_max
                        .map(|max| max.saturating_sub(counts.ready + counts.delayed));
                    let by_bytes = limits.bytes_max.map(|max| {
                        max.saturating_sub(counts.bytes) / self.body_bytes().unwrap_or(1)
                    });
                    return Ok(by_length
                        .into_iter()
                        .chain(by_bytes)
                        .min()
                        .unwrap_or(u64::MAX));
                }
                Err(error) => self.pause(error, began).await?,
            }
        }
        Ok(u64::MAX)
    }

    /// The mean size of the bodies so far.
    fn body_bytes(&self) -> Option<u64> {
        Some(
            self.queue
                .moved_bytes
                .get()
                .checked_div(self.queue.moved.get())?
                .max(1),
        )
    }

    /// The first message comes alone: if it is refused at every run, no other uses up its deliveries with it.
    fn prefetch(&self, room: u64) -> u64 {
        let fitting = self.body_bytes().map_or(1, |bytes| PREFETCH_BYTES / bytes);
        fitting.clamp(1, PREFETCH).min(room)
    }

    async fn consume(&mut self, room: u64, others_wait: &dyn Fn() -> bool) -> TurnResult<TurnEnd> {
        let (prefetch, follows) = (self.prefetch(room), self.import.settings.follows);
        self.subscribe(prefetch).await?;
        let (began, mut heard_at) = (Instant::now(), Instant::now());
        let end = loop {
            let is_quiet = !self.step().await?;
            if !is_quiet {
                heard_at = Instant::now();
            }
            if let Some(last) = self.queue.position.get().filter(|_| self.taken == 0) {
                match began.elapsed() < ANSWER_WAIT_MAX {
                    _ if self.import.is_stopping.get() => break TurnEnd::Over,
                    true => continue,
                    false => return Err(QueueImportError::SilentStream { last }),
                }
            }
            // A stream has no count that would show that its first message is only slow to come.
            let is_idle = is_quiet && (self.taken > 0 || !self.queue.is_stream());
            let yields = others_wait()
                && ((follows && is_idle) || ((follows || !is_quiet) && began.elapsed() > SLICE));
            let wanted = self.prefetch(room);
            let is_resized = wanted.max(prefetch) >= 4 * wanted.min(prefetch);
            if !follows && self.is_empty(heard_at.elapsed()).await? {
                break TurnEnd::Empty;
            }
            if yields || is_resized || self.import.is_stopping.get() || self.taken + prefetch > room
            {
                break TurnEnd::Over;
            }
            let is_small = self.taken - self.acknowledged < PREFETCH / 4
                && self.unacknowledged_bytes < BATCH_BYTES / 2;
            self.acknowledge().await?;
            if is_small && prefetch == PREFETCH {
                self.source.beside(sleep(LINGER)).await;
            }
        };
        if !self.queue.is_stream() {
            let until = Instant::now() + SLICE;
            while self.taken - self.acknowledged < prefetch
                && Instant::now() < until
                && self.step().await?
            {}
            self.call(&AmqpMethod::BasicCancel {
                consumer_tag: CONSUMER.into(),
                no_wait: false,
            })
            .await?;
        }
        Ok(end)
    }

    async fn subscribe(&mut self, prefetch: u64) -> TurnResult<()> {
        let queue = self.queue;
        self.call(&AmqpMethod::BasicQos {
            prefetch_size: 0,
            prefetch_count: prefetch as u16,
            global: false,
        })
        .await?;
        let consume = |tag: &str, start: Option<FieldValue>| AmqpMethod::BasicConsume {
            queue: queue.described.name.as_str().into(),
            consumer_tag: tag.into(),
            no_local: false,
            no_ack: false,
            exclusive: false,
            no_wait: false,
            arguments: FieldTable::from_iter(start.map(|start| (STREAM_OFFSET, start))),
        };
        if queue.is_stream() && !self.import.settings.follows && queue.stream_end.get().is_none() {
            self.call(&consume(END_CONSUMER, Some("next".into())))
                .await?;
        }
        // The last imported message comes again, which shows that the stream still reaches that far.
        let start = queue
            .position
            .get()
            .filter(|_| !self.is_rewound)
            .map_or("first".into(), |last| FieldValue::I64(last.cast_signed()));
        self.call(&consume(CONSUMER, queue.is_stream().then_some(start)))
            .await
            .map(drop)
    }

    /// Whether a list has no ready message, or a stream is read as far as it reached when the import began.
    async fn is_empty(&mut self, quiet_for: Duration) -> TurnResult<bool> {
        let (queue, taken) = (self.queue, self.taken);
        let next = queue.position.get().map_or(0, |last| last + 1);
        let may_be = match (queue.is_stream(), queue.stream_end.get()) {
            (true, Some(end)) if taken > 0 && next >= end => return Ok(true),
            (true, _) => quiet_for >= STREAM_QUIET,
            // Other consumers may have taken some of the planned messages.
            (false, _) => {
                quiet_for >= STREAM_QUIET
                    || queue
                        .at_source
                        .is_none_or(|(planned, _)| queue.moved.get() >= planned)
            }
        };
        if !may_be {
            return Ok(false);
        }
        let AmqpMethod::QueueDeclareOk {
            message_count,
            consumer_count,
            ..
        } = self
            .call(&passive_declaration(&queue.described.name))
            .await?
        else {
            return Err(self.source.lost("it did not send queue.declare-ok"));
        };
        let is_late = self.taken == taken && quiet_for >= ANSWER_WAIT_MAX;
        if is_late && (taken == 0 || !queue.is_stream()) {
            return Err(QueueImportError::Stalled {
                messages: message_count,
            });
        }
        Ok(match queue.is_stream() {
            // RabbitMQ's count lags, and includes entries that are no messages.
            true => {
                self.taken == taken
                    && (taken > 0 || next == 0)
                    && (next >= message_count.into() || is_late)
            }
            // A count that lacks this consumer is not from the leader.
            false => message_count == 0 && consumer_count > 0,
        })
    }

    /// Sends a method, and stores the deliveries that precede its answer.
    async fn call(&mut self, method: &AmqpMethod) -> TurnResult<AmqpMethod> {
        self.source.send(method).await?;
        let mut heard_at = Instant::now();
        while heard_at.elapsed() < ANSWER_WAIT_MAX {
            if self.step().await? {
                heard_at = Instant::now();
            }
            if let Some(answer) = self.answer.take() {
                return Ok(answer);
            }
        }
        Err(self.source.unanswered())
    }

    /// Stores one batch of what has arrived. Returns false if the source was quiet.
    async fn step(&mut self) -> TurnResult<bool> {
        let (mut wait, mut bytes) = (QUIET, 0);
        let taken = self.taken;
        while self.batch.len() < BATCH_MESSAGES && bytes < BATCH_BYTES && self.answer.is_none() {
            match self.source.next(mem::take(&mut wait)).await {
                Ok(None) => break,
                Ok(Some(SourceEvent::Answer(answer))) => self.answer = Some(answer),
                Ok(Some(SourceEvent::Delivery(delivery))) => {
                    bytes += delivery.message.body.len() + delivery.message.properties.len();
                    // A request has room for the largest message only alone.
                    if bytes > 2 * BATCH_BYTES {
                        self.store().await?;
                    }
                    self.add(delivery)?;
                }
                Err(error @ QueueImportError::TooLarge { .. }) => {
                    return self.store().await.and(Err(error));
                }
                Err(error) => return Err(error),
            }
        }
        self.unacknowledged_bytes += bytes;
        self.store().await?;
        Ok(self.taken > taken)
    }

    /// Removes the headers that the source has added to the delivery.
    fn add(&mut self, delivery: SourceDelivery) -> TurnResult<()> {
        let mut message = delivery.message;
        let added = match self.queue.described.amqp_type.as_str() {
            "stream" => &[STREAM_OFFSET][..],
            "quorum" => &DELIVERY_COUNTS,
            _ => &[],
        };
        if !added.is_empty()
            && let Ok(mut properties) = BasicProperties::decode(&message.properties)
            && let Some(headers) = properties
                .headers
                .take_if(|it| added.iter().any(|key| it.get(key).is_some()))
        {
            let offset = headers
                .get(STREAM_OFFSET)
                .filter(|_| self.queue.is_stream());
            message.source_offset = offset.and_then(|offset| offset.as_i64()?.try_into().ok());
            let own = added.iter().fold(headers, |rest, key| rest.without(key));
            properties.headers = Some(own).filter(|own| !own.is_empty());
            message.properties = properties.encode();
        }
        if self.queue.is_stream() {
            message.source_offset.ok_or(QueueImportError::NoStream)?;
            message.checksum = checksum(&message);
        }
        if delivery.consumer == END_CONSUMER {
            if let Some(last) = self.queue.position.get()
                && self.taken == 0
                && message.source_offset <= Some(last)
            {
                return Err(QueueImportError::OtherStream { last });
            }
            self.queue
                .stream_end
                .update(|end| end.or(message.source_offset));
            return Ok(());
        }
        self.taken += 1;
        let last = self
            .batch
            .last()
            .map_or(self.queue.position.get(), |last| last.source_offset);
        let is_other = self.queue.checksum.get() != Some(message.checksum);
        match message.source_offset.zip(last) {
            Some((offset, last)) if offset < last || (offset == last && is_other) => {
                return Err(QueueImportError::OtherStream { last });
            }
            Some((offset, last)) if offset == last => {
                self.stored_tag = Some(delivery.tag);
                return Ok(());
            }
            // Retention has passed that offset, unless there are earlier messages: those would be another stream's.
            // This error only ends the turn, and the next one looks for them.
            Some((_, last)) if self.taken == 1 && !self.is_rewound => {
                self.queue.must_rewind.set(true);
                return Err(QueueImportError::OtherStream { last });
            }
            Some((offset, last)) => {
                let gap = offset - last - 1;
                self.queue.undelivered.update(|gaps| gaps + gap);
                if self.taken == 1 {
                    self.queue.newly_deleted.update(|gaps| gaps + gap);
                }
            }
            None => {}
        }
        self.batch.push(message);
        self.tags.push(delivery.tag);
        Ok(())
    }

    async fn store(&mut self) -> TurnResult<()> {
        let (queue, mut since) = (self.queue, Instant::now());
        while !self.batch.is_empty() {
            let (stored, error) = match self
                .source
                .beside(queue.target.import(&self.import.source_name, &self.batch))
                .await
            {
                Ok((stored, refusal)) => (stored, refusal.map(CallError::Refused)),
                Err(error) => (0, Some(error)),
            };
            let bytes: usize = self.batch.iter().take(stored).map(|it| it.body.len()).sum();
            queue.moved_bytes.update(|before| before + bytes as u64);
            if let Some(last) = self.batch.drain(..stored).next_back() {
                self.stored_tag = self.tags.drain(..stored).next_back();
                queue.position.set(last.source_offset);
                queue.checksum.set(Some(last.checksum));
                queue.moved.set(queue.moved.get() + stored as u64);
                *queue.state.borrow_mut() = QueueImportState::Moving;
                since = Instant::now();
            }
            if let Some(error) = error {
                if matches!(&error, CallError::Refused(it) if it.is(Reason::QueueFull)) {
                    since = Instant::now();
                }
                self.pause(error, since).await?;
            }
        }
        Ok(())
    }

    /// Waits before another attempt, or fails if that is of no use.
    async fn pause(&mut self, error: CallError, since: Instant) -> TurnResult<()> {
        let is_unavailable = error.is_transient()
            || matches!(&error, CallError::Refused(it) if it.exit_class == ExitClass::Unavailable);
        if self.import.is_stopping.get()
            || since.elapsed() > RETRY_FOR
            || !(is_unavailable || is_full(&error))
        {
            return Err(error.into());
        }
        *self.queue.state.borrow_mut() = QueueImportState::Paused(error.to_string());
        self.source.idle(RETRY_DELAY).await
    }

    async fn acknowledge(&mut self) -> TurnResult<()> {
        (self.acknowledged, self.unacknowledged_bytes) = (self.taken, 0);
        match self.stored_tag.take() {
            Some(tag) => self.source.acknowledge(tag).await,
            None => Ok(()),
        }
    }
}

fn checksum(message: &ImportedMessage) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    for part in [
        message.exchange.as_bytes(),
        &message.routing_key,
        &message.properties,
        &message.body,
    ] {
        hasher.update(part);
    }
    hasher.finalize()
}

fn is_full(error: &CallError) -> bool {
    matches!(error, CallError::Refused(it) if it.is(Reason::QueueFull) || it.is(Reason::NoSpace))
}
