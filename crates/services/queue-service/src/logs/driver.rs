//! A link's task: sends its rounds, polls its events, and ends its session.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::OptionFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use queues::{QueueAction, QueueSessionId};
use replication::process::spawn;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::call::{RetryPause, answer_wait_max, ask, send};
use super::ledger::{IDLE_MAX, LinkLedger, PollPosition};
use super::protocol::{LeaderFault, LeaderReply, LeaderRequest, LeaderWrite};
use super::service::skip_deleted;
use super::{QueueLink, missed, shutting_down};
use crate::QueueService;

const TICK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a poll waits for events. Each poll is also the session's heartbeat. An outage may begin as late as two such
/// waits after the last answered poll was sent, so a longer wait leaves less of the session timeout for a failover.
const POLL_WAIT: Duration = Duration::from_secs(1);

/// How long a shutdown waits for operations in flight, and then for the session's end.
const CLOSE_STEP_WAIT_MAX: Duration = Duration::from_millis(500);

enum DriverExit {
    /// The ledger is reset already, and may have a new driver.
    Idle(Option<QueueSessionId>),
    TopicDeleted,
    Shutdown,
}

pub(super) async fn run(service: Arc<QueueService>, link: Arc<QueueLink>) {
    let opened = Notify::new();
    let closing = async {
        let mut closing = service.queue_logs.closing.subscribe();
        drop(closing.wait_for(|closing| *closing).await);
        let _ = timeout(CLOSE_STEP_WAIT_MAX, link.flushed()).await;
    };
    let exit = tokio::select! {
        biased;
        () = poll_events(&service, &link, &opened) => DriverExit::TopicDeleted,
        () = send_rounds(&service, &link, &opened) => DriverExit::TopicDeleted,
        session = tick_until_idle(&service, &link) => DriverExit::Idle(session),
        () = forget_queues_without_leases(&service, &link) => DriverExit::Shutdown,
        () = closing => DriverExit::Shutdown,
        () = service.broker.wait_for_shutdown() => DriverExit::Shutdown,
    };
    let session = match exit {
        DriverExit::Idle(session) => session,
        exit => link.update(|ledger| {
            if matches!(exit, DriverExit::TopicDeleted) {
                ledger.topic_deleted();
            }
            ledger.is_running = false;
            // Clients learn of a shutdown or a deletion in other ways, so do not report their leases as lost.
            ledger.holding.clear();
            ledger.reset(&shutting_down())
        }),
    };
    if let Some(session) = session {
        let end = LeaderRequest::Command(QueueAction::End(session));
        // If this fails, the leader ends the session after the session timeout.
        let _ = timeout(CLOSE_STEP_WAIT_MAX, ask(&service, &link.log, end)).await;
    }
    (service.queue_logs.running).send_modify(|running| *running -= 1);
}

/// Sends rounds in order, without waiting for their answers. Returns if the topic is deleted.
async fn send_rounds(service: &Arc<QueueService>, link: &QueueLink, opened: &Notify) {
    let new_session = || QueueSessionId {
        replica: service.broker.replica(),
        start: service.broker.settings().identity.start_counter,
        serial: service.queue_logs.sessions.fetch_add(1, Ordering::Relaxed) + 1,
    };
    let mut answers = FuturesUnordered::new();
    let mut pause = RetryPause::default();
    loop {
        let mut answered = answers.next().now_or_never().flatten();
        if answered.is_none() {
            if let Some(mut attempt) = link.update(|ledger| ledger.next_attempt(new_session)) {
                skip_deleted(service, &mut attempt.action);
                let tag = attempt.tag;
                let request = LeaderRequest::Command(attempt.action);
                let write = LeaderWrite {
                    batch: attempt.batch,
                    priority: tag.priority,
                    is_transient: tag.is_transient,
                };
                let answer = send(service, &link.log, request, write).await;
                answers.push(answer.map(move |answer| (tag, answer)));
                continue;
            }
            let lingered = link.update(LinkLedger::linger_timer).map(sleep_until);
            tokio::select! {
                biased;
                Some(()) = OptionFuture::from(lingered) => link.update(LinkLedger::linger_timer_fired),
                Some(answer) = answers.next() => answered = Some(answer),
                () = link.news.notified() => {}
            }
        }
        let Some((tag, answer)) = answered else {
            continue;
        };
        let answer = match answer.map(|answer| answer.reply) {
            Ok(LeaderReply::Outcome(outcome)) => Ok(outcome),
            Ok(_) => Err(LeaderFault::malformed()),
            Err(LeaderFault::TopicDeleted) => return,
            Err(fault) => Err(fault),
        };
        let is_applied = matches!(answer, Ok(queues::ActionOutcome::Applied));
        if link.update(|ledger| ledger.answered(tag, answer)) {
            pause.wait().await;
        } else if is_applied {
            pause = RetryPause::default();
            opened.notify_waiters();
        }
    }
}

/// Reads the session's outbox from whichever broker leads. Returns if the topic is deleted.
async fn poll_events(service: &Arc<QueueService>, link: &QueueLink, opened: &Notify) {
    let mut pause = RetryPause::default();
    let mut wait = POLL_WAIT;
    loop {
        let Some(position) = link.update(|ledger| ledger.poll_position()) else {
            // `send_rounds` runs in the same task, so it cannot notify between the check above and this wait.
            opened.notified().await;
            continue;
        };
        let PollPosition { session, after } = position;
        let request = LeaderRequest::Poll {
            session,
            after,
            applied: link.update(|ledger| ledger.last_applied()),
            wait,
        };
        let sent = Instant::now();
        let answer = send(service, &link.log, request, LeaderWrite::NOTHING)
            .await
            .await;
        // After a failure, the next poll asks for an immediate answer, so that the link hears from a leader in time to
        // keep its session.
        wait = answer.as_ref().map_or(Duration::ZERO, |_| POLL_WAIT);
        match answer.map(|answer| answer.reply) {
            Ok(LeaderReply::Events(events)) => {
                pause = RetryPause::default();
                let undecided = link.update(|ledger| {
                    ledger.heard(session, sent);
                    ledger.receive(position, events);
                    std::mem::take(&mut ledger.missed)
                });
                if !undecided.is_empty() {
                    spawn(missed::decide(service.clone(), undecided));
                }
            }
            // An event that cannot be transferred would block the session for ever.
            Ok(LeaderReply::SessionEnded) | Err(LeaderFault::TooLarge { .. }) => {
                log_loss(link);
                link.update(|ledger| ledger.lose_session(session));
            }
            Err(LeaderFault::TopicDeleted) => return,
            Ok(_) | Err(_) => pause.wait().await,
        }
    }
}

fn log_loss(link: &QueueLink) {
    tracing::warn!(topic = %link.log.topic, partition = %link.log.partition, "queue session lost, cancelling its consumers");
}

/// Checks the link's timeouts every second until it is idle, then returns the session to end. The idle check and the
/// reset happen under one lock, so no operation is left without a driver.
async fn tick_until_idle(service: &QueueService, link: &QueueLink) -> Option<QueueSessionId> {
    let session_timeout = service.broker.settings().queue_session_timeout;
    loop {
        sleep(TICK_INTERVAL).await;
        if link.update(|ledger| ledger.fence(session_timeout, Instant::now())) {
            log_loss(link);
        }
        let wait_max = answer_wait_max(service, &link.log);
        let stopped = link.update(|ledger| {
            ledger.tick(Instant::now(), wait_max).then(|| {
                ledger.is_running = false;
                ledger.reset(&shutting_down())
            })
        });
        if let Some(session) = stopped {
            return session;
        }
    }
}

/// Removes a queue from the ledger's `holding` once the leader reports that none of its messages is leased. The session
/// must stay open while `holding` has a queue. Never returns.
async fn forget_queues_without_leases(service: &Arc<QueueService>, link: &QueueLink) {
    loop {
        let quiet_since = Instant::now();
        sleep(IDLE_MAX / 2).await;
        let quiet: Vec<_> = link.update(|ledger| {
            let quiet = ledger.holding.iter().filter(|(_, at)| **at < quiet_since);
            quiet.map(|(queue, _)| *queue).collect()
        });
        let Ok(counts) = service.counts_in(&link.log, &quiet).await else {
            continue;
        };
        link.update(|ledger| {
            for (queue, counts) in quiet.iter().zip(counts) {
                let is_quiet = (ledger.holding.get(queue)).is_some_and(|at| *at < quiet_since);
                if is_quiet && counts.is_none_or(|counts| counts.held == 0) {
                    ledger.holding.remove(queue);
                }
            }
        });
    }
}
