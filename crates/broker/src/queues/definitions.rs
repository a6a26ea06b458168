//! Reads and changes the topology.

use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use replication::{ProposeError, StateGroup};
use tokio::time::{Instant, sleep, timeout};
use topology::{
    QueueDefinition, QueuePath, Topology, TopologyChange, TopologyOutcome, decode_topology_answer,
};

use super::machine::TopologyMachine;
use crate::{Broker, QueueError};

/// How long a change, or the first read after a start, waits for the topology's leader.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(10);

const LEADER_RETRY: Duration = Duration::from_millis(20);

/// After this long, clients are served from the local copy.
const REFRESH_WAIT_MAX: Duration = Duration::from_millis(500);

/// The topology of a cluster that has never used queues.
static UNUSED: LazyLock<Topology> = LazyLock::new(Topology::default);

impl Broker {
    /// Reads the local copy of the topology. Keep `look` short: it blocks applying.
    pub fn topology<R>(&self, look: impl FnOnce(&Topology) -> R) -> R {
        match self.topology_group() {
            Some(group) => group.read(|machine| look(&machine.0)),
            None => look(&UNUSED),
        }
    }

    /// Waits briefly until all acknowledged changes of the topology are applied here.
    ///
    /// # Errors
    /// The local copy dates from before this start, and no leader is in reach.
    pub async fn refresh_topology(&self) -> Result<(), QueueError> {
        if let Some(group) = self.current_topology() {
            group.catch_up(REFRESH_WAIT_MAX).await;
            return Ok(());
        }
        let first = timeout(LEADER_WAIT_MAX, Box::pin(self.catch_up_after_start())).await;
        first.map_err(|_| no_leader())
    }

    /// The topology's group, once it has caught up since this start.
    pub(super) fn current_topology(&self) -> Option<&StateGroup<TopologyMachine>> {
        let is_current = self.queue_clients.is_current.load(Ordering::Acquire);
        self.topology_group().filter(|_| is_current)
    }

    async fn catch_up_after_start(&self) {
        self.registered().await;
        if !self.queues_enabled() {
            self.refresh_metadata().await;
            if !self.queues_enabled() {
                return;
            }
        }
        let group = self.topology_opened().await;
        let follows = || group.hears_leader() && group.leader() != Some(self.replica());
        while !(group.serves() || follows()) {
            sleep(LEADER_RETRY).await;
        }
        // The caller's timeout comes first, so that an unfinished catch-up is not taken for success.
        group.catch_up(LEADER_WAIT_MAX * 2).await;
        self.queue_clients.is_current.store(true, Ordering::Release);
    }

    /// A queue by its name, also if it was just declared at another broker.
    pub async fn find_queue(
        self: &Arc<Self>,
        path: &QueuePath,
    ) -> Result<Arc<QueueDefinition>, QueueError> {
        let find = || self.topology(|known| known.queue(&path.vhost, &path.name).cloned());
        if self.current_topology().is_some()
            && let Ok(queue) = find()
        {
            return Ok(queue);
        }
        self.refresh_topology().await?;
        Ok(find()?)
    }

    /// Changes the topology, and waits until the change is applied here. The first change switches queues on.
    pub async fn change_topology(
        self: &Arc<Self>,
        change: TopologyChange,
    ) -> Result<TopologyOutcome, QueueError> {
        self.refresh_topology().await?;
        if let Some(answer) = self.topology(|known| known.answer_without_change(&change)) {
            return Ok(answer?);
        }
        Box::pin(self.enable_queues()).await.map_err(QueueError::NotEnabled)?;
        self.propose_topology(&change).await
    }

    /// Proposes a change until its outcome is known; every change is idempotent.
    pub(super) async fn propose_topology(
        &self,
        change: &TopologyChange,
    ) -> Result<TopologyOutcome, QueueError> {
        let group = self.topology_group().ok_or_else(no_leader)?;
        let command = change.encode();
        let deadline = Instant::now() + LEADER_WAIT_MAX;
        let mut may_be_written = false;
        let answer = loop {
            let error = match group.propose(command.clone()).await {
                Ok(answer) => break answer,
                Err(error) => error,
            };
            may_be_written |= error == ProposeError::Unknown;
            let is_final = matches!(
                error,
                ProposeError::NoSpace(_) | ProposeError::Stopped { .. }
            );
            if is_final || Instant::now() >= deadline {
                return Err(not_changed(&error, may_be_written));
            }
            sleep(LEADER_RETRY).await;
        };
        let unknown = |reason: &str| QueueError::OutcomeUnknown {
            reason: reason.to_owned(),
        };
        let answer = decode_topology_answer(&answer);
        let outcome =
            answer.ok_or_else(|| unknown("malformed answer of the topology's leader"))??;
        let mut applied = group.applied();
        let shows = async {
            while self.topology(Topology::version) < outcome.version {
                // A snapshot install sends no notification.
                let _ = timeout(REFRESH_WAIT_MAX, applied.changed()).await;
            }
        };
        let shown = timeout(LEADER_WAIT_MAX, shows).await;
        shown.map_err(|_| unknown("the change was made, but has not reached this broker"))?;
        Ok(outcome)
    }
}

fn no_leader() -> QueueError {
    QueueError::unavailable("no quorum of the brokers that keep queues and exchanges answers; try again")
}

fn not_changed(error: &ProposeError, may_be_written: bool) -> QueueError {
    let reason = error.to_string();
    match error {
        _ if may_be_written => QueueError::OutcomeUnknown { reason },
        ProposeError::NoSpace(_) => QueueError::NoSpace { reason },
        ProposeError::NotLeader { .. } | ProposeError::NoQuorum => no_leader(),
        _ => QueueError::Unavailable { reason },
    }
}
