//! The clients of one queue. A worker runs in its broker's process, as a connection does, and pauses and dies with it.

use std::sync::Arc;
use std::time::Duration;

use checker::queues::{Delivered, Message, Outcome, Settled, Verdict};
use futures_util::future::join_all;
use model::PartitionIndex;
use model::batch::Record;
use queue_service::{
    ConsumerTerms, LeaseClaim, LeaseTerm, MessageId, Publication, QueueDefinition, QueueDelivery,
    QueueError, QueuePath, QueueService, Settlement, TakeMessages,
};
use strandline_tests::chance::Chance;
use strandline_tests::queue_recorder::QueueRecorder;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::super::fleet::{Fleet, Found};
use super::ANSWER_WITHIN;
use crate::trace::note;

/// Values are padded to this size, so that segments fill.
const BODY_BYTES: usize = 500;

/// Ends a value that no worker can handle until the queue is drained.
const POISON: &str = "!";

/// The most messages that a worker holds.
const PREFETCH: u32 = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Faults,
    /// Senders stop, and workers accept every message.
    Draining,
    Ended,
}

#[derive(Clone)]
pub(super) struct QueueClient {
    pub(super) fleet: Fleet,
    pub(super) path: QueuePath,
    pub(super) recorder: QueueRecorder,
    pub(super) chance: Chance,
    pub(super) phase: watch::Receiver<Phase>,
}

/// A worker's connection.
struct Shift {
    at: Found,
    queue: Arc<QueueDefinition>,
    lease: LeaseTerm,
}

impl QueueClient {
    pub(super) fn start(&mut self, senders: u32, workers: u32) {
        for number in 0..senders {
            tokio::spawn(self.fork().send(number));
        }
        for _ in 0..workers {
            tokio::spawn(self.fork().work());
        }
    }

    /// Runs a request at any broker. `None` if there is no answer.
    pub(super) async fn ask<T: Send + 'static, F>(
        &mut self,
        request: impl FnOnce(Arc<QueueService>, Arc<QueueDefinition>) -> F + Send + 'static,
    ) -> Option<Result<T, QueueError>>
    where
        F: Future<Output = Result<T, QueueError>> + Send + 'static,
    {
        let found = self.fleet.any(&mut self.chance)?;
        let (queues, path) = (found.queues, self.path.clone());
        let asking = found.process.spawn(async move {
            let queue = queues.find_queue(&path).await?;
            request(queues, queue).await
        });
        timeout(ANSWER_WITHIN, asking).await.ok()?.ok()
    }

    fn fork(&mut self) -> Self {
        let chance = Chance::new(self.chance.next_u64());
        Self {
            chance,
            ..self.clone()
        }
    }

    fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    fn millis(&mut self, least: u64, end: u64) -> Duration {
        Duration::from_millis(least + self.chance.below(end - least))
    }

    /// Sends without waiting for confirmations, so that every fault meets some in flight.
    async fn send(mut self, sender: u32) {
        let mut number = 0;
        while self.phase() == Phase::Faults {
            number += 1;
            let mark = if number % 25 == 0 { POISON } else { "" };
            tokio::spawn(self.fork().send_one(format!("{sender}-{number}{mark}")));
            sleep(self.millis(1, 250)).await;
        }
    }

    async fn send_one(mut self, value: String) {
        let body = format!("{value:<BODY_BYTES$}");
        let delay = (self.chance.below(10) == 0).then(|| self.millis(1, 2_000));
        let publish = move |queues: Arc<QueueService>, queue: Arc<QueueDefinition>| async move {
            let publications = [Publication {
                delay: delay
                    .filter(|_| queue.topic().is_none())
                    .unwrap_or_default(),
                queues: vec![queue],
                value: Some(body.into()),
                ..Publication::default()
            }];
            let handle = queues.publish(&publications).await;
            handle.wait().await
        };
        let recorder = self.recorder.clone();
        let sending = async {
            match self.ask(publish).await {
                Some(Ok(())) => Outcome::Done(recorder.now()),
                Some(Err(QueueError::Unavailable { .. })) => Outcome::Refused,
                _ => Outcome::Unknown,
            }
        };
        let outcome = recorder.send(&value, sending).await;
        let name = &self.path.name;
        note!(self.fleet.world.trace, "{name}: sent {value}: {outcome:?}");
    }

    /// Connects to one broker after the other.
    async fn work(mut self) {
        while self.phase() != Phase::Ended {
            if let Some(at) = self.fleet.any(&mut self.chance) {
                let process = at.process.clone();
                let ended = process.spawn(self.fork().work_at(at)).await.ok();
                note!(self.fleet.world.trace, "a worker has left: {ended:?}");
            }
            sleep(self.millis(10, 100)).await;
        }
    }

    async fn work_at(mut self, at: Found) -> Result<(), QueueError> {
        let queues = at.queues.clone();
        let queue = queues.find_queue(&self.path).await?;
        let end = Instant::now() + self.millis(300, 4_000);
        let timed = LeaseTerm::Timed(self.millis(400, 1_500));
        let (lease, subscribes, counter) = match self.chance.below(4) {
            0 => (timed, false, "take, timed"),
            1 => (LeaseTerm::Session, false, "take, for the session"),
            2 => (timed, true, "subscription, timed"),
            _ => (LeaseTerm::Session, true, "subscription, for the session"),
        };
        let terms = ConsumerTerms {
            limit: PREFETCH,
            priority: 0,
            is_exclusive: false,
            is_pulling: false,
            lease,
        };
        let mut subscription = match subscribes {
            true => Some(queues.subscribe_queue(&queue, terms).await?),
            false => None,
        };
        let shift = Shift { at, queue, lease };
        while Instant::now() < end && self.phase() != Phase::Ended {
            let began = self.recorder.now();
            let wanted = TakeMessages {
                count: 1 + self.chance.below(PREFETCH.into()) as u32,
                bytes_max: BODY_BYTES * (1 + self.chance.below(8) as usize),
                lease,
                wait: Duration::from_secs(1),
            };
            let receiving = async {
                match &mut subscription {
                    Some(subscription) => subscription.next(wanted.count, wanted.bytes_max).await,
                    None => (queues.take_messages(&shift.queue, wanted).await)
                        .map(|taken| taken.deliveries),
                }
            };
            // Cancelling must leave no message held for the session: the queue would never drain.
            let Ok(deliveries) = timeout_at(end, receiving).await else {
                break;
            };
            let mut handlers = Vec::new();
            for delivery in deliveries? {
                self.fleet.lock().count(counter);
                let lasts = match lease {
                    LeaseTerm::Timed(duration) if !subscribes => Some(duration),
                    _ => delivery.lease_left,
                };
                self.record(&delivery, lasts.map(|lasts| began + lasts));
                handlers.push(self.fork().handle(&shift, delivery));
            }
            join_all(handlers).await;
            sleep(Duration::from_millis(1)).await;
        }
        match subscription {
            Some(subscription) if self.chance.below(2) == 0 => subscription.cancel().await,
            _ => Ok(()),
        }
    }

    fn record(&self, delivery: &QueueDelivery, promised: Option<Duration>) {
        let (message, serial) = identity(delivery);
        let delivered = Delivered {
            message,
            serial,
            failures: delivery.failures,
            arrived: self.recorder.now(),
            promised,
        };
        note!(self.fleet.world.trace, "{}: {delivered:?}", self.path.name);
        self.recorder.history().deliveries.push(delivered);
    }

    /// Every lease for the session is settled; a timed one may be abandoned or overrun.
    async fn handle(mut self, shift: &Shift, delivery: QueueDelivery) {
        use Verdict::{Accept, Extend, Fail, Reject, Requeue};
        let (brief, long) = (self.millis(0, 60), self.millis(200, 1_500));
        let steps = match (self.chance.below(32), shift.lease) {
            _ if self.phase() != Phase::Faults => vec![(brief, Accept)],
            _ if identity(&delivery).0.value.ends_with(POISON) => vec![(brief, Fail)],
            (0, LeaseTerm::Timed(_)) => vec![],
            (1, _) => vec![(long, Accept)],
            (2, _) => vec![(brief, Extend(long)), (self.millis(0, 1_000), Accept)],
            (3, _) => vec![(brief, Reject)],
            (4..6, _) => vec![(brief, Fail)],
            // The second step uses a lease that has ended, while the message has its next one.
            (6..9, _) => vec![(brief, Requeue), (self.millis(0, 40), Accept)],
            _ => vec![(brief, Accept)],
        };
        for (pause, verdict) in steps {
            sleep(pause).await;
            self.settle(shift, &delivery, verdict).await;
        }
    }

    /// A timed lease is settled at any broker.
    async fn settle(&mut self, shift: &Shift, delivery: &QueueDelivery, verdict: Verdict) {
        let how = match verdict {
            Verdict::Accept => Settlement::Accept,
            Verdict::Fail => Settlement::Fail(None),
            Verdict::Requeue => Settlement::Requeue,
            Verdict::Reject => Settlement::Reject,
            Verdict::Extend(duration) => Settlement::Extend(duration),
        };
        let roams = shift.lease != LeaseTerm::Session && self.chance.below(4) == 0;
        let other = self.fleet.any(&mut self.chance).filter(|_| roams);
        let at = other.unwrap_or_else(|| shift.at.clone());
        let (message, serial) = identity(delivery);
        let mut settled = Settled {
            id: message.id,
            serial,
            verdict,
            began: self.recorder.now(),
            outcome: Outcome::Unknown,
        };
        let index = {
            let mut history = self.recorder.history();
            history.settlements.push(settled.clone());
            history.settlements.len() - 1
        };
        let (queues, queue, leases) = (at.queues, shift.queue.clone(), [delivery.lease]);
        let settling = async move { queues.settle(&queue, &leases, how).wait().await };
        settled.outcome = match timeout(ANSWER_WITHIN, at.process.spawn(settling)).await {
            Ok(Ok(Ok(faults))) if faults.is_empty() => Outcome::Done(self.recorder.now()),
            Ok(Ok(Ok(_))) => Outcome::Refused,
            _ => Outcome::Unknown,
        };
        if settled.outcome == Outcome::Refused {
            self.fleet.lock().count("stale lease refused");
        }
        note!(self.fleet.world.trace, "{}: {settled:?}", self.path.name);
        self.recorder.history().settlements[index] = settled;
    }
}

/// A delivery's message, and its lease's serial.
fn identity(delivery: &QueueDelivery) -> (Message, u32) {
    let lease = delivery.lease;
    let LeaseClaim::Serial(serial) = lease.claim else {
        panic!("a delivery has no serial: {lease:?}");
    };
    let message = message_of(lease.partition, lease.message, &delivery.record);
    (message, serial)
}

pub(super) fn message_of(partition: PartitionIndex, id: MessageId, record: &Record) -> Message {
    let body = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
    Message {
        id: format!("{partition}-{id}"),
        value: body.trim_end().to_owned(),
    }
}
