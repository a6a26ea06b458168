//! A log that this broker leads: its lease, its clock, and the liveness of its sessions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use broker::{BrokerHeadroom, Explain, LocalPartition, PartitionError};
use model::batch::Batch;
use model::{SpacePriority, Term, Timestamp};
use parking_lot::Mutex;
use queues::{
    ActionOutcome, DropCounts, LARGE_STEP_RUNS, QueueAction, QueueCommand, QueueEngine,
    QueueNumber, QueueSessionId,
};
use replication::GroupEnds;
use replication::process::spawn_on;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::protocol::{LeaderFault, LeaderWrite};
use super::stats::WindowSearch;
use super::{QueueLogId, maintain, resume};
use crate::QueueService;
use crate::machine::QueueMachine;

/// How long to wait for a quorum. After that another broker may be the leader.
const QUORUM_WAIT_MAX: Duration = Duration::from_millis(500);

/// The limit for each wait while a log resumes. The total is not limited, because a slow log would then restart the
/// work for ever.
const RESUME_WAIT_MAX: Duration = Duration::from_secs(5);

/// A longer gap between two checks of the sessions means that this process was paused.
const CHECK_GAP_MAX: Duration = Duration::from_secs(3);

/// A partition that was led here when it was looked up.
#[derive(Clone)]
pub(super) struct ServedLog {
    pub(super) service: Arc<QueueService>,
    pub(super) id: QueueLogId,
    pub(super) partition: Arc<LocalPartition>,
}

/// The leader's state for one Raft term of a log with queues. The term's maintenance task removes it when it ends.
pub(super) struct LedLog {
    pub(super) served: ServedLog,
    term: Term,
    pub(super) clock: LeaderClock,
    pub(super) sessions: Mutex<SessionLiveness>,
    /// Whether commands must wait for [`LedLog::resume`].
    must_resume: AtomicBool,
    resuming: tokio::sync::Mutex<()>,
    /// For each window, the last search for its oldest record that had to read the disk.
    pub(super) window_searches: Mutex<BTreeMap<QueueNumber, WindowSearch>>,
    /// Counts the requests that wait for messages: each of them holds a clone.
    pub(super) waiters: Arc<()>,
    /// Notified when the state of a later term has replaced this one.
    pub(super) replaced: Notify,
}

impl ServedLog {
    pub(super) fn find(service: &Arc<QueueService>, id: &QueueLogId) -> Result<Self, LeaderFault> {
        let find = || {
            if service.broker.is_stopping() {
                return Err(PartitionError::ShuttingDown);
            }
            service.broker.joined()?;
            let found = service.broker.find_partition(&id.topic, id.partition)?;
            found.check_id(Some(id.id))?;
            found.partition.check_serves()?;
            Ok(found.partition)
        };
        Ok(Self {
            partition: find().map_err(|error| unavailable(id, &error))?,
            service: service.clone(),
            id: id.clone(),
        })
    }

    /// Succeeds if a quorum has confirmed this leader recently, or does so now.
    pub(super) async fn check_lease(&self) -> Result<(), LeaderFault> {
        let group = &self.partition.group;
        match group.serves() && group.is_confirmed() {
            true => Ok(()),
            false => self.confirm().await,
        }
    }

    /// Confirms the leadership with a quorum. Required before reporting that something does not exist, because a
    /// deposed leader may merely not have it.
    pub(super) async fn confirm(&self) -> Result<(), LeaderFault> {
        let group = &self.partition.group;
        let error = match timeout(QUORUM_WAIT_MAX, group.latest()).await {
            Ok(Ok(_)) => return Ok(()),
            // A sole voter knows everything that was committed, even after its group has stopped.
            Ok(Err(_)) if group.serves() && group.stopped().is_some() => return Ok(()),
            Ok(Err(error)) => self.partition.unconfirmed(error),
            Err(_) => PartitionError::NoQuorum,
        };
        Err(unavailable(&self.id, &error))
    }

    /// Reads the engine; `None` before the log's first command. No entry is applied while `look` runs.
    pub(super) fn engine<R>(&self, look: impl FnOnce(&QueueEngine) -> R) -> Option<R> {
        (self.partition.group).read_attached(|machine: &QueueMachine| look(&machine.0))
    }

    pub(super) fn ends(&self) -> GroupEnds {
        *self.partition.group.watch().borrow()
    }

    /// The state of the current term. The first call of a term starts the maintenance.
    pub(super) fn lead(&self) -> Arc<LedLog> {
        let group = &self.partition.group;
        let mut all = self.service.queue_logs.led.lock();
        let term = group.leader().term;
        if let Some(led) = all.get(&self.id.key())
            && led.term == term
            && Arc::ptr_eq(&led.served.partition, &self.partition)
        {
            return led.clone();
        }
        let now = Instant::now();
        let engine_time = self.engine(QueueEngine::now);
        let drops: Option<BTreeMap<QueueNumber, DropCounts>> =
            self.engine(|engine| engine.drops().collect());
        let led = Arc::new(LedLog {
            served: self.clone(),
            term,
            clock: LeaderClock::new(engine_time, self.service.broker.clock().now(), now),
            sessions: Mutex::new(SessionLiveness::new(now)),
            must_resume: AtomicBool::new(true),
            resuming: tokio::sync::Mutex::default(),
            window_searches: Mutex::default(),
            waiters: Arc::default(),
            replaced: Notify::new(),
        });
        if let Some(earlier) = all.insert(self.id.key(), led.clone()) {
            earlier.replaced.notify_one();
        }
        drop(all);
        spawn_on(
            group.runtime(),
            maintain::run(maintain::TermGuard(led.clone()), drops.unwrap_or_default()),
        );
        led
    }
}

impl LedLog {
    pub(super) fn now(&self) -> Timestamp {
        self.clock.time_at(Instant::now())
    }

    pub(super) fn heard(&self, session: QueueSessionId) {
        self.sessions.lock().heard(session, Instant::now());
    }

    /// Proposes an action, ordered after those of all earlier calls that have returned. The returned future resolves
    /// once the action is applied.
    pub(super) async fn propose(
        &self,
        action: QueueAction,
        mut write: LeaderWrite,
    ) -> Result<impl Future<Output = Result<ActionOutcome, LeaderFault>> + Send + use<>, LeaderFault>
    {
        let look = |engine: &QueueEngine| {
            let has_had_outage = resume::has_had_outage(engine, self.now());
            (
                has_had_outage,
                engine.paceable_runs(&action) > LARGE_STEP_RUNS,
            )
        };
        let (has_had_outage, is_large) = self.served.engine(look).unwrap_or_default();
        // Both futures are boxed, because they are rarely needed and would enlarge every proposal's future.
        let is_paced = is_large && Box::pin(self.served.service.allow_pacing()).await;
        if self.must_resume.fetch_or(has_had_outage, Ordering::AcqRel) || has_had_outage {
            Box::pin(self.resume()).await?;
        }
        let command = self.command(self.now(), action, is_paced);
        write.is_transient = write.is_transient && self.may_be_undone(&command);
        self.propose_command(command, write).await
    }

    /// Whether a power cut may undo this command, because no trace of it would survive elsewhere. The message ids and
    /// event numbers of an undone command are used again.
    fn may_be_undone(&self, command: &QueueCommand) -> bool {
        let QueueAction::Round(round) = &command.action else {
            return false;
        };
        let is_contained = |engine: &QueueEngine| {
            let queues: BTreeSet<_> = round.operations.iter().map(|(queue, _)| *queue).collect();
            // Any command runs the due timers, also those of durable queues.
            engine.next_timer().is_none_or(|due| due > command.now)
                && !queues.iter().any(|queue| engine.has_timed_consumer(*queue))
        };
        // With more than one broker, the sessions and exclusive queues of the others would survive the power cut.
        (self.served.service.broker).state(|state| state.brokers().len() == 1)
            && self.served.engine(is_contained) == Some(true)
    }

    /// Returns once the engine has been advanced to the leader's time, and can take commands at that time.
    pub(super) async fn resume(&self) -> Result<(), LeaderFault> {
        let _turn = self.unless_late(self.resuming.lock()).await?;
        if self.must_resume.load(Ordering::Acquire) {
            match resume::run(self).await {
                // On a full disk, resuming must not block the commands that free space.
                Ok(()) | Err(LeaderFault::NoSpace(_)) => {
                    self.must_resume.store(false, Ordering::Release)
                }
                // Always `Unavailable`, because the caller's own command has not been proposed.
                Err(fault) => return Err(LeaderFault::Unavailable(fault.to_string())),
            }
        }
        Ok(())
    }

    /// Limits one wait of [`LedLog::resume`].
    pub(super) async fn unless_late<R>(
        &self,
        wait: impl Future<Output = R>,
    ) -> Result<R, LeaderFault> {
        let late = |_| unavailable(&self.served.id, &PartitionError::NoQuorum);
        timeout(RESUME_WAIT_MAX, wait).await.map_err(late)
    }

    pub(super) fn command(
        &self,
        now: Timestamp,
        action: QueueAction,
        is_paced: bool,
    ) -> QueueCommand {
        let log_start = self.served.ends().log_start;
        QueueCommand {
            now,
            log_start,
            action,
            is_paced,
        }
    }

    pub(super) async fn propose_command(
        &self,
        command: QueueCommand,
        write: LeaderWrite,
    ) -> Result<impl Future<Output = Result<ActionOutcome, LeaderFault>> + Send + use<>, LeaderFault>
    {
        let broker = &self.served.service.broker;
        let group = &self.served.partition.group;
        let command = command.encode();
        let batch = write.batch;
        let priority = write.priority;
        let bytes = (command.len() + batch.as_ref().map_or(0, Batch::total_bytes)) as u64;
        if let Some(BrokerHeadroom {
            broker: follower,
            bytes: left,
        }) = broker.short_follower(group, priority, bytes, batch.is_some())
        {
            return Err(LeaderFault::NoSpace(format!(
                "a queue's log needs {bytes} bytes of disk on broker {follower}, {left} are left; delete data or enlarge the disk"
            )));
        }
        let pending = group
            .propose_command(batch, command, priority, write.is_transient)
            .await?;
        Ok(async move { ActionOutcome::decode(&pending.await?).ok_or_else(LeaderFault::malformed) })
    }

    /// Proposes an action of the leader's own and waits until it is applied.
    pub(super) async fn apply(
        &self,
        batch: Option<Batch>,
        action: QueueAction,
    ) -> Result<ActionOutcome, LeaderFault> {
        let has_unfinished = || self.served.engine(QueueEngine::has_unfinished) == Some(true);
        let priority = match action {
            QueueAction::Moved { .. } => SpacePriority::Moving,
            // Ticks complete a purge, or the effect of a lowered limit.
            QueueAction::Tick if has_unfinished() => SpacePriority::Freeing,
            _ => SpacePriority::Consuming,
        };
        let write = LeaderWrite::durable(batch, priority);
        self.propose(action, write).await?.await
    }
}

/// Starts the maintenance of every log that has an engine and that this broker leads.
pub(super) fn take_over_all(service: &Arc<QueueService>) {
    let mut logs = Vec::new();
    for found in service.broker.open_partitions() {
        let partition = &found.partition;
        if partition.group.has_attached() && partition.group.serves() {
            logs.push(QueueLogId {
                topic: partition.topic.clone(),
                id: found.topic_id(),
                partition: partition.partition,
            });
        }
    }
    logs.sort_unstable();
    for log in logs {
        if let Ok(served) = ServedLog::find(service, &log) {
            served.lead();
        }
    }
}

pub(super) fn unavailable(log: &QueueLogId, error: &impl Explain) -> LeaderFault {
    LeaderFault::Unavailable(error.explain(&log.topic, log.partition))
}

/// The time in a leader's commands. After the takeover only the monotonic clock advances it, so a wall clock that
/// jumps does not touch leases.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaderClock {
    start: Timestamp,
    started: Instant,
}

impl LeaderClock {
    fn new(engine: Option<Timestamp>, wall: Timestamp, started: Instant) -> Self {
        let start = engine.map_or(wall, |engine| engine.max(wall));
        Self { start, started }
    }

    fn time_at(self, now: Instant) -> Timestamp {
        self.start.plus(now.saturating_duration_since(self.started))
    }
}

/// The time from `earlier` to `later`; zero if that is negative.
pub(super) fn time_between(earlier: Timestamp, later: Timestamp) -> Duration {
    let millis = later.as_millis().saturating_sub(earlier.as_millis());
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}

/// When the leader last heard from each session.
#[derive(Debug)]
pub(super) struct SessionLiveness {
    heard: BTreeMap<QueueSessionId, Instant>,
    checked: Instant,
}

impl SessionLiveness {
    fn new(checked: Instant) -> Self {
        let heard = BTreeMap::new();
        Self { heard, checked }
    }

    fn heard(&mut self, session: QueueSessionId, now: Instant) {
        self.heard.insert(session, now);
    }

    /// Returns the sessions that have timed out. Silence counts only while this leader is running and has a quorum.
    pub(super) fn silent(
        &mut self,
        open: &[QueueSessionId],
        has_quorum: bool,
        silence_max: Duration,
        now: Instant,
    ) -> Vec<QueueSessionId> {
        if !has_quorum || now > self.checked + CHECK_GAP_MAX {
            self.heard.clear();
        }
        self.checked = now;
        self.heard.retain(|session, _| open.contains(session));
        let is_silent = |session: &QueueSessionId| {
            now >= *self.heard.entry(*session).or_insert(now) + silence_max
        };
        open.iter().copied().filter(is_silent).collect()
    }
}

#[cfg(test)]
mod tests {
    use model::ReplicaId;

    use super::*;

    #[test]
    fn the_clock_starts_at_the_later_of_engine_and_wall_time_and_then_runs_alone() {
        let start = Instant::now();
        let at = Timestamp::from_millis;
        let later = start + Duration::from_millis(7);
        for (engine, expected) in [(None, 107), (Some(at(50)), 107), (Some(at(900)), 907)] {
            let clock = LeaderClock::new(engine, at(100), start);
            assert_eq!(clock.time_at(later), at(expected));
        }
    }

    #[test]
    fn only_silence_that_the_leader_has_witnessed_ends_a_session() {
        let open = [1, 2].map(|replica| QueueSessionId {
            replica: ReplicaId::new(replica),
            start: 1,
            serial: 1,
        });
        let start = Instant::now();
        let mut liveness = SessionLiveness::new(start);
        let mut check = |second, has_quorum| {
            let now = start + Duration::from_secs(second);
            liveness.heard(open[0], now);
            liveness.silent(&open, has_quorum, Duration::from_secs(10), now)
        };
        // No quorum at 8 s, and a pause from 15 s to 40 s.
        for second in (0..=15).chain(40..50) {
            assert_eq!(check(second, second != 8), [], "after {second} s");
        }
        assert_eq!(check(50, true), [open[1]]);
    }
}
