//! The leader's maintenance of a log with queues. Each duty waits for a change or a deadline, and proposes only if
//! there is work, so an idle log can hibernate.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use queues::{DropCounts, LARGE_STEP_RUNS, QueueAction, QueueEngine, QueueNumber, QueueOperation};
use tokio::time::{Instant, sleep};

use super::leader::{LedLog, time_between};
use super::round::configure;
use super::{changed, forward, mover};
use crate::drops::DROP_LOG_INTERVAL;

/// The pause after a failure.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The minimum time between two ticks, and between two checks for unused queues or dead letters.
pub(super) const STEP_INTERVAL: Duration = Duration::from_millis(10);

/// A distant timer is looked at again after this long.
const TIMER_WAIT_MAX: Duration = Duration::from_secs(3600);

const DROP_CHECK_INTERVAL: Duration = Duration::from_millis(500);

const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The pause between two comparisons of the engine's queues with the topology, and the extra pause per queue.
const COMPARE_PAUSE: Duration = Duration::from_millis(50);
const COMPARE_PAUSE_PER_QUEUE: Duration = Duration::from_micros(50);

/// While only the log changes, it is still compared with the topology this often: a broker with a stale topology may
/// have recreated a deleted queue.
const RECOMPARE_INTERVAL: Duration = Duration::from_secs(5);

/// How many queues are looked up under one lock of the topology.
const QUEUES_AT_ONCE: usize = 512;

/// Removes a term's state from the service when the maintenance task ends or is dropped. The state refers to the
/// service, and would otherwise keep the broker alive.
pub(super) struct TermGuard(pub(super) Arc<LedLog>);

impl Drop for TermGuard {
    fn drop(&mut self) {
        let served = &self.0.served;
        let mut all = served.service.queue_logs.led.lock();
        let key = served.id.key();
        if (all.get(&key)).is_some_and(|known| Arc::ptr_eq(known, &self.0)) {
            all.remove(&key);
        }
    }
}

/// Maintains the log until this term as leader ends. `drops` has the counts of dropped messages at the term's start.
pub(super) async fn run(term: TermGuard, drops: BTreeMap<QueueNumber, DropCounts>) {
    let led = &*term.0;
    tokio::select! {
        biased;
        () = term_ends(led) => {}
        () = tick(led) => {}
        () = end_silent_sessions(led) => {}
        () = follow_topology(led) => {}
        () = delete_unused(led) => {}
        () = log_drops(led, drops) => {}
        () = forward::run(led) => {}
        () = mover::run(led) => {}
    }
}

async fn term_ends(led: &LedLog) {
    let service = &led.served.service;
    let id = &led.served.id;
    let removed = async {
        let mut tables = service.broker.watch_partitions();
        while (service.broker.find_partition(&id.topic, id.partition))
            .is_ok_and(|found| Arc::ptr_eq(&found.partition, &led.served.partition))
        {
            changed(&mut tables).await;
        }
    };
    tokio::select! {
        biased;
        () = led.served.partition.group.stops_serving() => {}
        () = led.replaced.notified() => {}
        () = removed => {}
        () = service.broker.wait_for_shutdown() => {}
    }
}

/// Advances the engine's time when a lease, a delay or a time to live ends.
async fn tick(led: &LedLog) {
    while led.resume().await.is_err() {
        sleep(RETRY_PAUSE).await;
    }
    let mut changes = led.served.partition.group.attached_changes();
    loop {
        let due = led.served.engine(QueueEngine::next_timer).flatten();
        let left = due.map_or(TIMER_WAIT_MAX, |due| time_between(led.now(), due));
        if !left.is_zero() {
            tokio::select! {
                biased;
                () = changed(&mut changes) => sleep(left.min(STEP_INTERVAL)).await,
                () = sleep(left.min(TIMER_WAIT_MAX)) => {}
            }
            continue;
        }
        let ticked = led.apply(None, QueueAction::Tick).await;
        sleep(ticked.map_or(RETRY_PAUSE, |_| STEP_INTERVAL)).await;
    }
}

async fn end_silent_sessions(led: &LedLog) {
    let service = &led.served.service;
    let log = &led.served.id;
    let group = &led.served.partition.group;
    let mut changes = group.attached_changes();
    let mut may_pace = false;
    loop {
        let open = led.served.engine(QueueEngine::sessions).unwrap_or_default();
        let has_quorum = group.is_confirmed();
        let silence_max = led.served.service.broker.settings().queue_session_timeout;
        let mut ended =
            (led.sessions.lock()).silent(&open, has_quorum, silence_max, Instant::now());
        // A session from before this broker's restart can never continue, so it ends without a timeout.
        ended.extend(open.iter().filter(|session| {
            session.replica == service.broker.replica()
                && session.start < service.broker.settings().identity.start_counter
        }));
        for session in ended {
            if led.apply(None, QueueAction::End(session)).await.is_ok() {
                tracing::info!(topic = %log.topic, partition = %log.partition, replica = %session.replica, "ended a silent queue session, redelivering its messages");
            }
        }
        // Ending a large session needs a paced command, and so a newer format. Raise the format in advance: a session
        // times out when its broker is down, and then the format cannot be raised.
        let holds_many = |engine: &QueueEngine| {
            (open.iter()).any(|it| engine.paceable_runs(&QueueAction::End(*it)) > LARGE_STEP_RUNS)
        };
        may_pace = may_pace
            || (led.served.engine(holds_many) == Some(true) && service.allow_pacing().await);
        if open.is_empty() {
            changed(&mut changes).await;
        }
        sleep(SESSION_CHECK_INTERVAL).await;
    }
}

/// Deletes the queues that the topology has deleted, and updates outdated settings.
async fn follow_topology(led: &LedLog) {
    let service = &led.served.service;
    let log = &led.served.id;
    let mut topology_changes = service.topology_opened().await.applied();
    let mut changes = led.served.partition.group.attached_changes();
    loop {
        let queues: Option<Vec<_>> = led.served.engine(|engine| engine.queues().collect());
        let queues = queues.unwrap_or_default();
        // An unused queue refuses new settings.
        let mut unused = led.served.engine(QueueEngine::unused).unwrap_or_default();
        unused.sort_unstable();
        let mut operations = Vec::new();
        for queues in queues.chunks(QUEUES_AT_ONCE) {
            service.topology(|topology| {
                operations.extend(queues.iter().filter_map(|&(number, revision)| {
                    let operation = match topology.queue_by_number(number) {
                        Some(_) if unused.binary_search(&number).is_ok() => return None,
                        Some(queue) if queue.revision > revision => {
                            configure(queue, log.partition)?
                        }
                        None if topology.was_deleted(number) => QueueOperation::Delete {
                            if_unused: false,
                            if_empty: false,
                        },
                        _ => return None,
                    };
                    Some((number, operation))
                }));
            });
        }
        let had_work = !operations.is_empty();
        if had_work {
            let link = service.queue_link(log);
            for (queue, operation) in operations {
                link.submit_as_is(queue, operation);
            }
            link.flushed().await;
        }
        let count = u32::try_from(queues.len()).unwrap_or(u32::MAX);
        drop(queues);
        sleep(COMPARE_PAUSE + COMPARE_PAUSE_PER_QUEUE * count).await;
        let again = async {
            if had_work {
                return sleep(RETRY_PAUSE).await;
            }
            changed(&mut changes).await;
            sleep(RECOMPARE_INTERVAL).await;
        };
        tokio::select! {
            biased;
            () = changed(&mut topology_changes) => {}
            () = again => {}
        }
    }
}

/// Deletes auto-delete and expired queues from the topology; `follow_topology` then removes them here.
async fn delete_unused(led: &LedLog) {
    let service = &led.served.service;
    let mut topology_changes = service.topology_opened().await.applied();
    let mut changes = led.served.partition.group.attached_changes();
    let has_target = |number: &QueueNumber| {
        let queue = service.topology(|topology| topology.queue_by_number(*number).cloned());
        queue.is_some_and(|queue| forward::has_target(&queue))
    };
    loop {
        let found = (led.served).engine(|engine| (engine.unused(), engine.to_forward()));
        let (mut unused, mut forwarding) = found.unwrap_or_default();
        unused.retain(|queue| !service.topology(|topology| topology.was_deleted(*queue)));
        unused.sort_unstable();
        forwarding.sort_unstable();
        forwarding.retain(|queue| unused.binary_search(queue).is_ok());
        // An unused queue stays until its dead letters are forwarded, unless their target was removed. Such a queue
        // takes no new settings, so its letters would wait for ever.
        if !forwarding.iter().all(has_target) {
            if service.confirm_topology().await.is_err() {
                continue;
            }
            forwarding.retain(has_target);
        }
        unused.retain(|queue| forwarding.binary_search(queue).is_err());
        if unused.is_empty() {
            tokio::select! {
                biased;
                () = changed(&mut changes) => {}
                () = changed(&mut topology_changes), if !forwarding.is_empty() => {}
            }
        } else if let Err(error) = service.delete_unused_queues(unused).await {
            tracing::debug!(%error, "unused queues are not deleted, retrying");
            sleep(RETRY_PAUSE).await;
        }
        sleep(STEP_INTERVAL).await;
    }
}

/// Logs the messages that each queue has dropped since the previous log line about it.
async fn log_drops(led: &LedLog, mut logged: BTreeMap<QueueNumber, DropCounts>) {
    let service = &led.served.service;
    let mut changes = led.served.partition.group.attached_changes();
    service.topology_opened().await;
    loop {
        let all: Option<BTreeMap<_, _>> = led.served.engine(|engine| engine.drops().collect());
        let all = all.unwrap_or_default();
        let mut pause = DROP_CHECK_INTERVAL;
        for (number, counts) in all
            .iter()
            .filter(|(number, now)| logged.get(number) != Some(now))
        {
            let new = counts.since(&logged.get(number).copied().unwrap_or_default());
            if let Some(queue) = service.topology(|known| known.queue_by_number(*number).cloned()) {
                service.drops.write(queue.path(), &new.to_string());
                pause = DROP_LOG_INTERVAL;
            }
        }
        logged = all;
        sleep(pause).await;
        changed(&mut changes).await;
    }
}
