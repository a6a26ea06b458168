//! Brings an engine to the leader's time after a takeover or an outage. Other commands wait meanwhile.
//!
//! No client can use a queue during an outage, so the queue's expiry timer must restart. But the engine runs its timers
//! before a command's action. So before the time advances, the leader attaches a *guard* consumer of its own to each
//! queue that could expire. Detaching a guard would delete an auto-delete queue, so such a queue is instead touched
//! repeatedly as the time advances.

use std::time::Duration;

use model::{ReplicaId, SpacePriority, Timestamp};
use queues::{
    ActionOutcome, ConsumerNumber, ConsumerTerms, IdleQueue, LeaseTerm, QueueAction, QueueEngine,
    QueueOperation, QueueSessionId, SessionRound,
};

use super::leader::{LedLog, time_between};
use super::protocol::{LeaderFault, LeaderWrite};

/// The replica id in the leader's own session. No broker has this id.
const LEADER_REPLICA: ReplicaId = ReplicaId::new(u64::MAX);

/// A timer that is this late shows an outage: the log had no quorum, or the process was paused.
const TIMER_DELAY_MAX: Duration = Duration::from_secs(1);

const QUEUES_PER_ROUND: usize = 4096;

/// An auto-delete queue expires if bridging the outage would take more touches than this.
const TOUCHES_MAX: u32 = 100;

/// The consumer that keeps a queue from expiring.
const GUARD: ConsumerNumber = ConsumerNumber(0);

/// The guard's limit is 0, so it gets no message.
const GUARD_TERMS: ConsumerTerms = ConsumerTerms {
    limit: 0,
    priority: i32::MIN,
    is_exclusive: false,
    is_pulling: true,
    lease: LeaseTerm::Session,
};

pub(super) fn has_had_outage(engine: &QueueEngine, now: Timestamp) -> bool {
    (engine.next_timer()).is_some_and(|due| due.max(engine.now()).plus(TIMER_DELAY_MAX) < now)
}

/// Advances the engine to the leader's time. Proposes nothing unless a queue could expire, too many messages expire for
/// one command, or an earlier attempt was interrupted. Safe to repeat after an error or a cancellation.
pub(super) async fn run(led: &LedLog) -> Result<(), LeaderFault> {
    let engine = || led.served.engine(QueueEngine::clone).unwrap_or_default();
    let before = engine();
    let now = led.now();
    let is_interrupted = matches!(before.latest_session(LEADER_REPLICA), Some((_, true)));
    if !is_interrupted && before.idle_queues().is_empty() && before.next_safe_time(now) == now {
        return Ok(());
    }
    // An interrupted attempt may have commands in flight. They are applied before this tick is.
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
        .round(at, &guarded, QueueOperation::Attach(GUARD, GUARD_TERMS))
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
        .round(led.now(), &guarded, QueueOperation::Detach(GUARD))
        .await?;
    apply(led, led.now(), QueueAction::End(session.id)).await
}

/// Ends the sessions of consumers with timed leases after an outage of at least the session timeout. Their brokers have
/// given them up by now. Otherwise each step through the outage would expire the leases and deliver the messages again,
/// until they have no attempt left.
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

/// Applies one command at the time `at`. A purge may be waiting for the log to resume, so the command gets a purge's
/// priority on a full disk.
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
