//! One queue with a sender and a `QueueConsumer` at each broker, and their history.

use std::collections::{BTreeSet, VecDeque};
use std::future::pending;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use checker::queues::{Dead, Handled, Message, Outcome, QueueExpectations, check_queue};
use strandline_client::{
    CallError, Client, ClientSettings, HandlerError, LeasedMessage, NewQueue, OutgoingMessage,
    QueueConsumer, QueueConsumerSettings, QueueMessage, QueueOptions, WorkQueue,
};
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, QUEUE_LOGS, QueueCalls, eventually, partition_of};
use strandline_tests::queue_recorder::QueueRecorder;
use tokio::task::JoinHandle;
use tokio::time::sleep;

const ATTEMPTS: u32 = 4;
const LEASE: Duration = Duration::from_secs(2);

/// A handler notes at this interval that it still runs.
const STEP: Duration = Duration::from_millis(20);

pub(crate) struct QueueLoad {
    calls: QueueCalls,
    topic: String,
    /// Known from the first message.
    partition: Arc<OnceLock<usize>>,
    /// Each starts at another broker.
    queues: Vec<WorkQueue>,
    recorder: QueueRecorder,
    chance: Chance,
    senders: Vec<JoinHandle<()>>,
    workers: VecDeque<JoinHandle<Result<(), CallError>>>,
}

impl QueueLoad {
    /// Creates a list, or a window over a topic of one partition.
    pub(super) fn start(cluster: &Cluster, name: &str, topic: Option<&str>, seed: u64) -> Self {
        let calls = QueueCalls::connect(&cluster.grpc(0), name);
        let queue = NewQueue {
            name: name.to_owned(),
            topic: topic.map(str::to_owned),
            options: QueueOptions {
                attempts: Some(ATTEMPTS.into()),
                backoff: Some(Duration::from_millis(20)),
                ..QueueOptions::default()
            },
            ..NewQueue::default()
        };
        let created = calls
            .runtime
            .block_on(calls.client.admin().create_queue(queue));
        created.expect("the queue is created");
        let mut addresses: Vec<_> = cluster.ids().iter().map(|id| cluster.grpc(*id)).collect();
        let mut load = Self {
            calls,
            topic: topic.unwrap_or(QUEUE_LOGS).to_owned(),
            partition: Arc::default(),
            queues: Vec::new(),
            recorder: QueueRecorder::default(),
            chance: Chance::new(seed),
            senders: Vec::new(),
            workers: VecDeque::new(),
        };
        for id in cluster.ids() {
            let entered = load.calls.runtime.enter();
            let client = Client::connect_to_any(&addresses, ClientSettings::default());
            drop(entered);
            addresses.rotate_left(1);
            let queue = client.expect("valid addresses").queue(name);
            let chance = Chance::new(load.chance.next_u64());
            let sender = send(queue.clone(), id, load.recorder.clone(), chance);
            load.senders.push(load.calls.runtime.spawn(sender));
            load.add_worker(queue.clone());
            load.queues.push(queue);
        }
        load
    }

    /// The leader of the queue's log, once a message was handled.
    pub(super) fn leader(&self, cluster: &Cluster) -> u32 {
        let partition = self.partition.get().expect("a message has arrived");
        cluster.await_leader(&self.topic, *partition)
    }

    /// Waits until ten messages have been sent and handled from now on.
    pub(crate) fn await_progress(&self) {
        let first = self.recorder.history().sends.len();
        eventually("new messages are confirmed and handled", || {
            let history = self.recorder.history();
            let done = history.handlers.iter().filter(|one| one.is_done);
            let done: BTreeSet<_> = done.map(|one| &one.message.value).collect();
            let confirmed = history.sends[first..]
                .iter()
                .filter(|one| one.outcome.is_done());
            (confirmed.filter(|one| done.contains(&one.value)).count() >= 10).then_some(())
        });
    }

    /// Drops the oldest worker without a word to the broker, and adds another.
    pub(super) fn replace_worker(&mut self) {
        let oldest = self.workers.pop_front().expect("there are workers");
        assert!(
            !oldest.is_finished(),
            "{:?}",
            self.calls.runtime.block_on(oldest)
        );
        oldest.abort();
        let at = self.chance.index(self.queues.len());
        self.add_worker(self.queues[at].clone());
    }

    fn add_worker(&mut self, queue: WorkQueue) {
        let settings = QueueConsumerSettings {
            concurrency: 8,
            prefetch: 2,
            lease: Some(LEASE),
            retry_for: Duration::MAX,
        };
        let (recorder, partition) = (self.recorder.clone(), self.partition.clone());
        let handler = move |leased: LeasedMessage| {
            partition.get_or_init(|| partition_of(&leased.message));
            handle(leased, recorder.clone())
        };
        let worker = QueueConsumer::new(queue, settings).run_until(pending::<()>(), handler);
        self.workers.push_back(self.calls.runtime.spawn(worker));
    }

    /// Stops the senders, waits until the queue is empty, and checks its history.
    pub(crate) fn drain_and_judge(self, clocks_apart: Duration) {
        self.await_progress();
        self.senders.iter().for_each(JoinHandle::abort);
        let calls = &self.calls;
        let drained = eventually("the queue is empty", || {
            let (began, counts) = (self.recorder.now(), calls.counts());
            (counts.ready + counts.delayed + counts.held == 0).then_some(began)
        });
        let (mut letters, mut token) = (Vec::new(), None::<String>);
        loop {
            let page = calls
                .runtime
                .block_on(calls.queue.dead_letters(token.as_deref(), 1_000));
            let page = page.expect("dead letters are listed");
            letters.extend(page.messages);
            token = page.next;
            if token.is_none() {
                break;
            }
        }
        for worker in self.workers {
            assert!(
                !worker.is_finished(),
                "{:?}",
                calls.runtime.block_on(worker)
            );
        }
        let mut history = self.recorder.history().clone();
        history.drained = Some(drained);
        history.dead.extend(letters.iter().map(|letter| Dead {
            message: message_of(&letter.message),
            failures: letter.attempts as u32,
            is_over_limit: letter.reason == "delivery_limit",
        }));
        let expected = QueueExpectations {
            failures_max: ATTEMPTS,
            clocks_apart,
        };
        let anomalies = check_queue(&history, expected);
        assert!(
            anomalies.is_empty(),
            "{}: {anomalies:#?}",
            calls.queue.name()
        );
        assert!(history.dead.iter().any(|dead| dead.is_over_limit));
    }
}

async fn send(queue: WorkQueue, sender: u32, recorder: QueueRecorder, mut chance: Chance) {
    for number in 0_u64.. {
        // The last word says what workers do with it.
        let kind = match (number % 20, chance.below(20)) {
            (0, _) => "poison",
            (_, 0) => "invalid",
            (_, 1) => "slow",
            _ => "plain",
        };
        let value = format!("{sender}-{number} {kind}");
        let sending = async {
            match queue.send_one(OutgoingMessage::new(value.clone())).await {
                Ok(()) => Outcome::Done(recorder.now()),
                Err(CallError::Refused(refusal)) if refusal.is_transient() => Outcome::Refused,
                Err(_) => Outcome::Unknown,
            }
        };
        recorder.send(&value, sending).await;
        sleep(chance.duration(Duration::ZERO, Duration::from_millis(200))).await;
    }
}

async fn handle(leased: LeasedMessage, recorder: QueueRecorder) -> Result<(), HandlerError> {
    let (message, began) = (message_of(&leased.message), recorder.now());
    let (lasts, outcome) = match message.value.split(' ').next_back() {
        Some("poison") => (STEP, Err(HandlerError::RetryAfter(STEP))),
        Some("invalid") => (STEP, Err(HandlerError::Reject)),
        Some("slow") => (LEASE * 5 / 4, Ok(())),
        _ => (STEP * 5, Ok(())),
    };
    let index = {
        let mut history = recorder.history();
        history.handlers.push(Handled {
            message,
            failures: leased.attempt as u32 - 1,
            began,
            ended: began,
            is_done: false,
        });
        history.handlers.len() - 1
    };
    let mut now = began;
    while now < began + lasts {
        sleep(STEP).await;
        now = recorder.now();
        recorder.history().handlers[index].ended = now;
    }
    recorder.history().handlers[index].is_done = outcome.is_ok();
    outcome
}

fn message_of(message: &QueueMessage) -> Message {
    let value = message.value.as_deref().unwrap_or_default();
    Message {
        id: message.id.clone(),
        value: String::from_utf8_lossy(value).into_owned(),
    }
}
