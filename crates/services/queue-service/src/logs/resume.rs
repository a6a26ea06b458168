//! Brings an engine to the leader's time after a takeover or an outage. Other commands wait meanwhile.
//!
//! No client can use a queue during an outage, so its time to expire starts again. The engine runs its timers before a
//! command's action, so the leader guards each such queue with a consumer of its own before the time advances. That would
//! end an auto-delete queue, which is touched along the way instead.

use std::time::Duration;

use model::{ReplicaId, SpacePriority, Timestamp};
use queues::{
    ActionOutcome, ConsumerNumber, ConsumerTerms, IdleQueue, LeaseTerm, QueueAction, QueueEngine,
    QueueOperation, QueueSessionId, SessionRound,
};

use super::leader::{LedLog, time_between};
use super::protocol::{LeaderFault, LeaderWrite};

/// No broker has this id.
const LEADER_REPLICA: ReplicaId = ReplicaId::new(u64::MAX);

/// A timer that is this late shows an outage: the log had no quorum, or the process was paused.
const TIMER_DELAY_MAX: Duration = Duration::from_secs(1);

const QUEUES_PER_ROUND: usize = 4096;

/// An auto-delete queue that would need more touches expires.
const TOUCHES_MAX: u32 = 100;

/// It gets no message.
const GUARD: (ConsumerNumber, ConsumerTerms) = (
    ConsumerNumber(0),
    ConsumerTerms {
        limit: 0,
        priority: i32::MIN,
        is_exclusive: false,
        is_pulling: true,
        lease: LeaseTerm::Session,
    },
);

pub(super) fn has_had_outage(engine: &QueueEngine, now: Timestamp) -> bool {
    (engine.next_timer()).is_some_and(|due| due.max(engine.now()).plus(TIMER_DELAY_MAX) < now)
}

/// Safe to repeat after an error or a cancellation. It proposes nothing if nothing depends on it.
pub(super) async fn run(led: &LedLog) -> Result<(), LeaderFault> {
    let engine = || led.served.engine(QueueEngine::clone).unwrap_or_default();
    let (before, now) = (engine(), led.now());
    let is_interrupted = matches!(before.latest_session(LEADER_REPLICA), Some((_, true)));
    if !is_interrupted && before.idle_queues().is_empty() && before.next_safe_time(now) == now {
        return Ok(());
    }
    // An interrupted run may have commands in flight.
    apply(led, before.now(), QueueAction::Tick).await?;
    drop(before);
    let mut at = engine().now();
    let earlier = engine().latest_session(LEADER_REPLICA);
    let mut session = LeaderSession::open(led, at, earlier.map(|(id, _)| id)).await?;
    let outage = time_between(at, now);
    let mut touched = engine().idle_queues();
    touched.retain(|queue| {
        queue.is_auto_delete && (queue.unused_after / 2).saturating_mul(TOUCHES_MAX) >= outage
    });
    let stride = touched.iter().map(|queue| queue.unused_after / 2).min();
    if stride.is_some_and(|stride| stride < outage) || engine().next_safe_time(now) < now {
        end_absent_workers(led, engine(), now).await?;
    }
    let mut guarded = engine().idle_queues();
    guarded.retain(|queue| !queue.is_auto_delete);
    session
        .round(at, &guarded, QueueOperation::Attach(GUARD.0, GUARD.1))
        .await?;
    session.round(at, &touched, QueueOperation::Touch).await?;
    while at < now {
        let wanted = stride.map_or(now, |stride| {
            now.min(at.plus(stride.max(Duration::from_millis(1))))
        });
        at = engine().next_safe_time(wanted).max(at);
        match touched.is_empty() {
            true => apply(led, at, QueueAction::Tick).await?,
            false => session.round(at, &touched, QueueOperation::Touch).await?,
        }
    }
    session
        .round(led.now(), &guarded, QueueOperation::Detach(GUARD.0))
        .await?;
    apply(led, led.now(), QueueAction::End(session.id)).await
}

/// At each step through an outage, a consumer with timed leases would fail its messages and get them again, until they
/// have no attempt left. Its broker has given up the session by now.
async fn end_absent_workers(
    led: &LedLog,
    engine: QueueEngine,
    now: Timestamp,
) -> Result<(), LeaderFault> {
    let late = (engine.next_timer()).map_or(Duration::ZERO, |due| {
        time_between(due.max(engine.now()), now)
    });
    if late >= led.served.service.broker.settings().queue_session_timeout {
        for session in engine.sessions_with_leases_up_to(late) {
            apply(led, engine.now(), QueueAction::End(session)).await?;
        }
    }
    Ok(())
}

struct LeaderSession<'a> {
    led: &'a LedLog,
    id: QueueSessionId,
    rounds: u64,
}

impl<'a> LeaderSession<'a> {
    async fn open(
        led: &'a LedLog,
        at: Timestamp,
        earlier: Option<QueueSessionId>,
    ) -> Result<Self, LeaderFault> {
        let id = QueueSessionId {
            replica: LEADER_REPLICA,
            start: 0,
            serial: earlier.map_or(0, |earlier| earlier.serial + 1),
        };
        apply(led, at, QueueAction::Open(id)).await?;
        Ok(Self { led, id, rounds: 0 })
    }

    async fn round(
        &mut self,
        at: Timestamp,
        queues: &[IdleQueue],
        operation: QueueOperation,
    ) -> Result<(), LeaderFault> {
        for queues in queues.chunks(QUEUES_PER_ROUND) {
            let round = SessionRound {
                session: self.id,
                sequence: self.rounds + 1,
                // Each round has one event: its replies.
                events_seen: self.rounds,
                batch: None,
                operations: queues
                    .iter()
                    .map(|it| (it.number, operation.clone()))
                    .collect(),
            };
            self.rounds += 1;
            self.led.heard(self.id);
            apply(self.led, at, QueueAction::Round(round)).await?;
        }
        Ok(())
    }
}

/// A purge may be waiting, so these commands have its priority.
async fn apply(led: &LedLog, at: Timestamp, action: QueueAction) -> Result<(), LeaderFault> {
    let command = led.command(at, action, false);
    let applied = async {
        led.propose_command(command, LeaderWrite::durable(None, SpacePriority::Freeing))
            .await?
            .await
    };
    match led.unless_late(applied).await?? {
        ActionOutcome::Applied => Ok(()),
        _ => Err(LeaderFault::Unavailable(
            "the queue's log has changed its leader; try again".to_owned(),
        )),
    }
}
