//! The coordinator loop, active while this broker leads the coordinator's state group.

mod offset_memory;

use std::sync::Arc;
use std::time::Duration;

use groups::{
    CoordinatorTenure, CoordinatorWork, DecidedRound, ROUND_REQUESTS_MAX, RoundInputs, TICK,
};
use replication::{GroupStatus, ReadIndexError, StateGroup};
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::{COORDINATORS, CoordinatorMachine};
use crate::{Broker, ChangeError};
use offset_memory::OffsetRefusals;

/// How long to wait for a quorum. After this long, another broker may have become the coordinator.
const QUORUM_WAIT_MAX: Duration = Duration::from_secs(1);

/// The poll interval of `catch_up` and `serving_with_quorum`, and the pause before the coordinator restarts.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(20);

type CoordinatorQueue = mpsc::Receiver<Box<dyn CoordinatorWork>>;

/// Acts as the coordinator whenever this broker leads `group`, until shutdown.
pub(super) async fn run(
    broker: Arc<Broker>,
    group: StateGroup<CoordinatorMachine>,
    queue: CoordinatorQueue,
) {
    tokio::select! {
        biased;
        () = coordinate(&broker, &group, queue) => {}
        never = offset_memory::publish(&broker, &group) => match never {},
    }
}

async fn coordinate(
    broker: &Broker,
    group: &StateGroup<CoordinatorMachine>,
    mut queue: CoordinatorQueue,
) {
    let mut refusals = OffsetRefusals::new();
    loop {
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => break,
            status = serving_with_quorum(broker, group) => if let Some(reason) = status.stopped {
                tracing::error!(%reason, "groups are not coordinated here any more");
                refuse_all(broker, group, &mut queue).await;
                break;
            },
            asked = queue.recv() => {
                let Some(work) = asked else { return };
                work.refuse(&not_leading(broker, group));
                continue;
            }
        }
        let mut tenure = ActiveCoordinator::begin(broker, group);
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => {}
            () = group.stops_serving() => {}
            reason = tenure.run_rounds(&mut queue, &mut refusals) => tracing::debug!(%reason, "coordinator restarts"),
        }
        tenure.end();
        // A leader may refuse entries while it still serves. Without this pause, a timer that is due would propose
        // again at once.
        if group.serves() && !broker.is_stopping() {
            let _ = timeout(CATCH_UP_INTERVAL, group.stops_serving()).await;
        }
    }
    queue.close();
    while let Some(work) = queue.recv().await {
        work.refuse(&ChangeError::ShuttingDown);
    }
}

/// Waits until this broker leads and is not cut off, or the group has stopped.
async fn serving_with_quorum(
    broker: &Broker,
    group: &StateGroup<CoordinatorMachine>,
) -> GroupStatus {
    loop {
        let status = group.serving().await;
        if status.stopped.is_some() || !broker.is_cut_off_from(group) {
            return status;
        }
        sleep(CATCH_UP_INTERVAL).await;
    }
}

async fn refuse_all(
    broker: &Broker,
    group: &StateGroup<CoordinatorMachine>,
    queue: &mut CoordinatorQueue,
) {
    while let Some(Some(work)) = broker.until_shutdown(queue.recv()).await {
        let reason = match group.status().stopped {
            Some(reason) => ChangeError::Stopped {
                reason: reason.to_string(),
            },
            None => not_leading(broker, group),
        };
        work.refuse(&reason);
    }
}

fn not_leading(broker: &Broker, group: &StateGroup<CoordinatorMachine>) -> ChangeError {
    let other = group.leader().filter(|leader| *leader != broker.replica());
    ChangeError::NotLeader {
        leader: other.and_then(|leader| broker.broker_of(leader)),
    }
}

/// One uninterrupted period as coordinator.
struct ActiveCoordinator<'a> {
    broker: &'a Broker,
    group: &'a StateGroup<CoordinatorMachine>,
    tenure: CoordinatorTenure,
}

impl<'a> ActiveCoordinator<'a> {
    fn begin(broker: &'a Broker, group: &'a StateGroup<CoordinatorMachine>) -> Self {
        Self {
            broker,
            group,
            tenure: CoordinatorTenure::begin(Instant::now()),
        }
    }

    /// Fails all pending requests, so that clients retry at the new coordinator.
    fn end(self) {
        let reason = match self.broker.is_stopping() {
            true => ChangeError::ShuttingDown,
            false => not_leading(self.broker, self.group),
        };
        self.tenure.end(&reason);
    }

    /// Decides and commits requests in rounds, one Raft entry at most per round. Returns the first error that leaves
    /// the state or the leadership uncertain.
    async fn run_rounds(
        &mut self,
        queue: &mut CoordinatorQueue,
        refusals: &mut OffsetRefusals,
    ) -> ChangeError {
        catch_up(self.broker, self.group, queue).await;
        let mut topics = self.broker.metadata.applied();
        topics.mark_changed();
        loop {
            // Without a quorum, parked requests would keep waiting for members that have moved to the new coordinator.
            if self.broker.is_cut_off_from(self.group) {
                return ChangeError::NoQuorum;
            }
            // Drain the queue even when other work is pending.
            while self.tenure.waiting.len() < ROUND_REQUESTS_MAX
                && let Ok(work) = queue.try_recv()
            {
                self.tenure.waiting.push(work);
            }
            if !self.tenure.is_checking_topics() && topics.has_changed().unwrap_or(false) {
                topics.mark_unchanged();
                self.group
                    .read(|machine| self.tenure.check_topics(&machine.groups));
            }
            let decided = self.decide();
            refusals.record(decided.refused_offsets(), self.broker);
            let began = Instant::now();
            let outcome = self.commit_round(decided).await;
            self.tenure.finish_round(&outcome, began.elapsed());
            if self
                .group
                .read(|it| it.groups.ending_transactions().next().is_some())
            {
                self.broker.markers_due.notify_one();
            }
            if let Err(reason) = outcome {
                if !is_without_effect(&reason) {
                    return reason;
                }
                tracing::warn!(%reason, "changes of consumer groups are refused");
                self.tenure.start_over();
                topics.mark_changed();
                sleep(TICK).await;
            }
            if self.tenure.is_busy() {
                // A round that wrote nothing has not yielded yet.
                yield_now().await;
                continue;
            }
            let needs_ticks = self.tenure.needs_ticks();
            let next_expiry = self.tenure.next_expiry();
            tokio::select! {
                biased;
                taken = queue.recv_many(&mut self.tenure.waiting, ROUND_REQUESTS_MAX) => if taken == 0 {
                    return ChangeError::ShuttingDown;
                },
                _ = topics.changed() => topics.mark_changed(),
                () = sleep(TICK), if needs_ticks => {}
                () = tokio::time::sleep_until(next_expiry) => {}
            }
        }
    }

    /// Decides the next round, from the waiting requests and the timers that are due.
    fn decide(&mut self) -> DecidedRound {
        let broker = self.broker;
        let group = self.group;
        let time = broker.clock.now();
        group.read(|machine| {
            broker.state(|cluster| {
                self.tenure.decide(&RoundInputs {
                    machine: &machine.groups,
                    cluster,
                    time,
                    offsets_retention: broker.settings.offsets_retention,
                    offset_bytes_max: offset_memory::share(broker),
                    member_bytes_max: broker.settings.members_memory_max as usize
                        / COORDINATORS.len(),
                })
            })
        })
    }

    /// Replicates the round's changes; without changes, confirms the leadership.
    async fn commit_round(&mut self, mut decided: DecidedRound) -> Result<(), ChangeError> {
        let Some(entry) = decided.entry(self.broker.metadata.applied_index().get())? else {
            let tenure = &self.tenure;
            if !tenure.has_responses() || (!tenure.has_reads() && self.group.is_confirmed()) {
                return Ok(());
            }
            return confirm(self.broker, self.group).await;
        };
        // Never forward the entry: another coordinator may have decided differently.
        let proposed = self.group.propose_here(entry).await;
        let result = proposed.map_err(|error| self.broker.change_error(error))?;
        self.tenure.applied(decided, &result)
    }
}

/// Waits until the local metadata is at least as new as the metadata behind the coordinator's last decision. With stale
/// topics, the coordinator would briefly revoke partitions. Refuses requests after `QUORUM_WAIT_MAX`.
async fn catch_up(
    broker: &Broker,
    group: &StateGroup<CoordinatorMachine>,
    queue: &mut CoordinatorQueue,
) {
    let known = group.read(|machine| machine.groups.metadata_index());
    let refuse_from = Instant::now() + QUORUM_WAIT_MAX;
    while broker.metadata.applied_index().get() < known {
        tokio::select! {
            () = sleep(CATCH_UP_INTERVAL) => {}
            Some(work) = queue.recv(), if Instant::now() >= refuse_from => {
                work.refuse(&ChangeError::NotLeader { leader: None });
            }
        }
    }
}

/// Whether nothing was written and this broker may still be the coordinator.
const fn is_without_effect(reason: &ChangeError) -> bool {
    matches!(
        reason,
        ChangeError::NoQuorum
            | ChangeError::NoSpace { .. }
            | ChangeError::TooManyWaiting { .. }
            | ChangeError::TooLarge { .. }
    )
}

/// Confirms the leadership with a quorum, so that the response is no older than any that a coordinator sent before.
pub(super) async fn confirm(
    broker: &Broker,
    group: &StateGroup<CoordinatorMachine>,
) -> Result<(), ChangeError> {
    match timeout(QUORUM_WAIT_MAX, group.confirm()).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(ReadIndexError::Stopped { reason })) => Err(ChangeError::Stopped {
            reason: reason.to_string(),
        }),
        Ok(Err(ReadIndexError::NotLeader { .. })) => Err(not_leading(broker, group)),
        Ok(Err(ReadIndexError::NoQuorum { .. })) | Err(_) => Err(ChangeError::NoQuorum),
    }
}
