//! Senders and workers of a list and of a window, while brokers fail and their clocks jump.

mod clients;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use checker::queues::{Dead, QueueExpectations, check_queue};
use model::name::QUEUE_LOGS_TOPIC;
use model::{Durability, TopicName};
use queue_service::{
    DEFAULT_VHOST, DeadLetter, DeathReason, FieldValue, MessageId, QueueDeclaration,
    QueueDefinition, QueueError, QueuePath, QueueService,
};
use strandline_tests::chance::Chance;
use strandline_tests::queue_recorder::QueueRecorder;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::fleet::Found;
use super::harm::{harm, jump_clocks, operate};
use super::{assemble, heal, outcome, settle, topic};
use crate::run::{BY_CHECKER, Outcome};
use crate::trace::note;
use clients::{Phase, QueueClient, message_of};

/// What every few seeds must have done.
pub(crate) const EXPECTED_ACTIONS: &[&str] = &[
    "clock jump",
    "take, timed",
    "take, for the session",
    "subscription, timed",
    "subscription, for the session",
    "stale lease refused",
    "death by rejection",
    "death by the limit",
];

const FAILURES_MAX: u32 = 3;

/// How far a broker's wall clock may be off, in ms, by seed: not at all, less than a lease, far more.
const CLOCK_ERRORS_MAX: [i64; 3] = [0, 150, 3_600_000];

/// Time after faults end within which a queue must confirm a message, and then become empty. A dead broker's session
/// lasts for 10 s.
const DRAINED_WITHIN: Duration = Duration::from_secs(60);

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) async fn simulate(seed: u64, prints: bool) -> Outcome {
    let mut chance = Chance::new(seed);
    let (fleet, partitions, supervisor) = assemble(seed, prints, &mut chance).await;
    let mut queues = Vec::new();
    for (name, window) in [("list", None), ("window", Some(topic()))] {
        let phase = watch::Sender::new(Phase::Faults);
        let mut client = QueueClient {
            fleet: fleet.clone(),
            path: QueuePath::new(DEFAULT_VHOST, name),
            recorder: QueueRecorder::default(),
            chance: Chance::new(chance.next_u64()),
            phase: phase.subscribe(),
        };
        if timeout(DRAINED_WITHIN, declare(&mut client, window))
            .await
            .is_err()
        {
            fleet.violation(format!("the {name} cannot be declared"));
            return outcome(seed, &fleet, 0);
        }
        client.start(2, 4);
        queues.push((client, phase));
    }
    let mut next = || Chance::new(chance.next_u64());
    let error_max = CLOCK_ERRORS_MAX[(seed % 3) as usize];
    let clocks = tokio::spawn(jump_clocks(fleet.clone(), next(), error_max));
    let operator = tokio::spawn(operate(
        fleet.clone(),
        next(),
        vec![(topic(), partitions)],
        false,
    ));
    let lasts = Duration::from_secs(8 + next().below(8));
    harm(&fleet, next(), lasts, Durability::Fsync).await;
    operator.abort();
    clocks.abort();

    heal(&fleet).await;
    let expected = QueueExpectations {
        failures_max: FAILURES_MAX,
        clocks_apart: Duration::from_millis(2 * error_max.unsigned_abs()),
    };
    let mut confirmed = 0;
    for (mut client, phase) in queues {
        let drained = timeout(DRAINED_WITHIN, drain(&mut client, &phase)).await;
        phase.send_replace(Phase::Ended);
        let name = &client.path.name;
        if drained.is_err() {
            fleet.violation(format!("the {name} is not drained after the healing"));
        }
        let found = check_queue(&client.recorder.history(), expected);
        for one in found.iter().take(50) {
            fleet.violation(format!("{BY_CHECKER}Q{}: {name}: {one}", one.rule()));
        }
        confirmed += client.recorder.confirmed() as u64;
    }
    settle(&fleet).await;
    supervisor.abort();
    outcome(seed, &fleet, confirmed)
}

/// Declares the queue, and makes the queue logs' segments so small that snapshots are taken and old messages are moved.
async fn declare(client: &mut QueueClient, window: Option<TopicName>) {
    let arguments = [
        (
            "x-strandline-attempts",
            FieldValue::I64(FAILURES_MAX.into()),
        ),
        ("x-strandline-backoff", FieldValue::I64(50)),
        ("x-strandline-dead-letters", FieldValue::from("keep")),
    ];
    let window = window.map(|name| ("x-strandline-topic", FieldValue::from(name.as_str())));
    let declaration = QueueDeclaration {
        path: client.path.clone(),
        is_durable: true,
        is_auto_delete: false,
        owner: None,
        arguments: arguments.into_iter().chain(window).collect(),
        share_group: None,
    };
    loop {
        sleep(RETRY_INTERVAL).await;
        let Some(Found {
            process, queues, ..
        }) = client.fleet.any(&mut client.chance)
        else {
            continue;
        };
        let declaration = declaration.clone();
        let declaring = process.spawn(async move {
            let declared = queues.declare_queue(declaration).await;
            declared.map_err(|error| error.to_string())?;
            let logs = TopicName::new(QUEUE_LOGS_TOPIC).unwrap();
            let set = [("segment.bytes".to_owned(), "65536".to_owned())].into();
            let updated = queues
                .broker()
                .update_topic(&logs, set, BTreeSet::new(), false);
            updated.await.map(drop).map_err(|error| error.to_string())
        });
        let declared = timeout(ANSWER_WITHIN, declaring).await;
        note!(client.fleet.world.trace, "declared: {declared:?}");
        if matches!(declared, Ok(Ok(Ok(())))) {
            return;
        }
    }
}

/// Waits for one more confirmation, stops the senders, waits until the queue is empty, and reads its dead letters.
async fn drain(client: &mut QueueClient, phase: &watch::Sender<Phase>) {
    let confirmed = client.recorder.confirmed();
    while client.recorder.confirmed() == confirmed {
        sleep(RETRY_INTERVAL).await;
    }
    phase.send_replace(Phase::Draining);
    loop {
        sleep(RETRY_INTERVAL).await;
        let began = client.recorder.now();
        let Some(Ok(Some(letters))) = client.ask(dead_letters_if_empty).await else {
            continue;
        };
        let dead = letters.iter().map(|letter| Dead {
            message: message_of(letter.partition, letter.id, &letter.record),
            failures: letter.failures,
            is_over_limit: letter.reason == DeathReason::DeliveryLimit,
        });
        let mut history = client.recorder.history();
        (history.drained, history.dead) = (Some(began), dead.collect());
        for letter in &history.dead {
            client.fleet.lock().count(match letter.is_over_limit {
                true => "death by the limit",
                false => "death by rejection",
            });
        }
        return;
    }
}

async fn dead_letters_if_empty(
    queues: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
) -> Result<Option<Vec<DeadLetter>>, QueueError> {
    let counts = queues.queue_status(&queue).await?.total;
    if counts.ready + counts.delayed + counts.held > 0 {
        return Ok(None);
    }
    let mut letters: Vec<DeadLetter> = Vec::new();
    loop {
        let from = (letters.last()).map(|last| (last.partition, MessageId(last.id.0 + 1)));
        let page = queues.dead_letters(&queue, from, 20, 1 << 20).await?;
        if page.is_empty() {
            return Ok(Some(letters));
        }
        letters.extend(page);
    }
}
