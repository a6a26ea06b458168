//! Decides whether the local copy of the topology is current, and waits until it is.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use boxed::boxed;
use futures_util::future::join_all;
use model::ReplicaId;
use parking_lot::Mutex;
use replication::StateGroup;
use tokio::time::{Instant, sleep, timeout};
use topology::Topology;

use crate::machine::TopologyMachine;
use crate::{QueueError, QueueService};

/// How long a change, or a read that must be current, waits for the topology's leader. Longer than an election.
pub(crate) const LEADER_WAIT_MAX: Duration = Duration::from_secs(10);

/// How long a request waits for a leader while this broker is cut off. Longer than it takes to notice that the network
/// has healed.
pub(crate) const CUT_OFF_WAIT_MAX: Duration = Duration::from_secs(1);

pub(crate) const LEADER_RETRY: Duration = Duration::from_millis(20);

/// How long a refresh waits to catch up. After that, clients are served from the local copy.
pub(crate) const REFRESH_WAIT_MAX: Duration = Duration::from_millis(500);

/// How long one attempt to catch up may take.
const ATTEMPT_WAIT_MAX: Duration = Duration::from_secs(2);

/// How long a change waits for the other brokers to apply it.
pub(crate) const SPREAD_WAIT_MAX: Duration = Duration::from_millis(500);

const CONTACT_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// For this long after a publish has failed, the next one does not wait for a leader.
const FAILURE_MEMORY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct TopologyFreshness {
    /// Whether the copy has caught up with its leader since the start.
    has_caught_up: AtomicBool,
    /// Whether the copy has stayed in contact with the leader since it last caught up. Cached in a flag, because every
    /// publish reads it.
    is_following: AtomicBool,
    /// When a publish last failed for lack of a leader.
    failed_at: Mutex<Option<Instant>>,
    /// The highest version that this broker has already waited for the other brokers to apply.
    spread: AtomicU64,
    is_cut_off: AtomicBool,
}

impl QueueService {
    /// Waits briefly until all acknowledged changes of the topology are applied here. Without a leader, the local copy
    /// may stay behind.
    ///
    /// # Errors
    /// The local copy dates from before this start, and no leader is in reach.
    #[boxed]
    pub async fn refresh_topology(&self) -> Result<(), QueueError> {
        if let Some(group) = self.caught_up_topology() {
            group.catch_up(REFRESH_WAIT_MAX).await;
            return Ok(());
        }
        let registered = timeout(LEADER_WAIT_MAX, self.broker.registered()).await;
        registered.map_err(|_| no_leader())?;
        if !self.queues_enabled() {
            self.broker.refresh_metadata().await;
        }
        match self.queues_enabled() {
            true => self.confirm_topology().await,
            false => Ok(()),
        }
    }

    /// Waits until all acknowledged changes of the topology are applied here, or fails.
    #[boxed]
    pub async fn confirm_topology(&self) -> Result<(), QueueError> {
        let mut attempts = Box::pin(async {
            self.broker.registered().await;
            while !self.try_catch_up().await {
                sleep(LEADER_RETRY).await;
            }
        });
        let began = Instant::now();
        while began.elapsed() < self.leader_wait_max() {
            if timeout(CONTACT_CHECK_INTERVAL, &mut attempts).await.is_ok() {
                return Ok(());
            }
        }
        Err(no_leader())
    }

    /// How long a request may wait for the topology's leader. The limit is much shorter while this broker is cut off.
    pub(crate) fn leader_wait_max(&self) -> Duration {
        self.cut_off_reason()
            .map_or(LEADER_WAIT_MAX, |_| CUT_OFF_WAIT_MAX)
    }

    /// Like [`QueueService::confirm_topology`], but in a series of failing publishes only the first waits for a leader.
    #[boxed]
    pub(crate) async fn confirm_topology_to_route(&self) -> Result<(), QueueError> {
        let failed_at = &self.freshness.failed_at;
        let last = *failed_at.lock();
        let is_current = match last.is_some_and(|at| at.elapsed() < FAILURE_MEMORY) {
            true => self.cut_off_reason().is_none() && self.try_catch_up().await,
            false => self.confirm_topology().await.is_ok(),
        };
        *failed_at.lock() = (!is_current).then(Instant::now);
        is_current.then_some(()).ok_or_else(no_leader)
    }

    async fn try_catch_up(&self) -> bool {
        if !self.queues_enabled() {
            // Only current metadata proves that there is no topology.
            let is_current = self.broker.catch_up_metadata(ATTEMPT_WAIT_MAX).await;
            if !self.queues_enabled() {
                return is_current;
            }
        }
        let Some(group) = self.topology_group() else {
            return false;
        };
        let is_current = group.catch_up(ATTEMPT_WAIT_MAX).await;
        if is_current {
            self.freshness.has_caught_up.store(true, Ordering::Release);
            self.freshness.is_following.store(true, Ordering::Release);
        }
        is_current
    }

    /// The topology's group, once it has caught up since this start.
    pub(crate) fn caught_up_topology(&self) -> Option<&StateGroup<TopologyMachine>> {
        (self.topology_group()).filter(|_| self.freshness.has_caught_up.load(Ordering::Acquire))
    }

    /// The topology's group, unless it may have fallen behind its leader.
    pub(crate) fn following_topology(&self) -> Option<&StateGroup<TopologyMachine>> {
        (self.topology_group()).filter(|_| self.freshness.is_following.load(Ordering::Acquire))
    }

    /// Makes publishes catch up first whenever the topology's leader has been silent. Never returns.
    pub(crate) async fn watch_topology_leader(&self) {
        let group = self.topology_opened().await;
        loop {
            sleep(CONTACT_CHECK_INTERVAL).await;
            if !group.hears_leader() {
                self.freshness.is_following.store(false, Ordering::Release);
            }
        }
    }

    /// Why clients should use another broker, if this one has been without a majority of the others for a while.
    pub fn cut_off_reason(&self) -> Option<&'static str> {
        self.freshness.is_cut_off.load(Ordering::Acquire).then_some(
            "this broker has lost contact with a majority of the brokers; connect to another one",
        )
    }

    /// Closes the connections while this broker is cut off, before the others end its sessions and delete its exclusive
    /// queues. Never returns.
    pub(crate) async fn watch_majority(&self) {
        let group = self.topology_opened().await;
        // Leaves time for noticing the silence, and for telling the clients.
        let silence_max = self.broker.settings().queue_session_timeout * 2 / 5;
        let is_cut_off = &self.freshness.is_cut_off;
        let mut silent_since = None;
        loop {
            sleep(CONTACT_CHECK_INTERVAL).await;
            let asked = Instant::now();
            // A missing leader alone, as when disks are full, is no reason to stop consumers.
            if group.hears_leader() || self.reaches_majority(group).await {
                silent_since = None;
                is_cut_off.store(false, Ordering::Release);
            } else if silent_since.get_or_insert(asked).elapsed() >= silence_max {
                if !is_cut_off.swap(true, Ordering::AcqRel) {
                    tracing::warn!("no majority of the brokers answers, closing AMQP connections");
                }
                self.connections.notify_cut_off();
            }
        }
    }

    async fn reaches_majority(&self, group: &StateGroup<TopologyMachine>) -> bool {
        let voters = group.members().voters;
        let answers = |voter: ReplicaId| async move {
            voter == self.broker.replica()
                || timeout(SPREAD_WAIT_MAX, self.await_topology_at(voter, 0)).await == Ok(true)
        };
        let asked: Vec<_> = voters.iter().copied().map(answers).collect();
        let reached = join_all(asked).await.into_iter().filter(|it| *it).count();
        voters.is_empty() || reached > voters.len() / 2
    }

    /// Waits until this version is applied here, and returns whether that happened in time. If not, later publishes
    /// catch up before they route.
    pub(crate) async fn await_topology(&self, version: u64, within: Duration) -> bool {
        let shows = async {
            let mut applied = self.topology_opened().await.applied();
            while self.topology(Topology::version) < version {
                // A snapshot install sends no notification.
                let _ = timeout(REFRESH_WAIT_MAX, applied.changed()).await;
            }
        };
        let is_applied = timeout(within, shows).await.is_ok();
        if !is_applied {
            self.freshness.is_following.store(false, Ordering::Release);
        }
        is_applied
    }

    /// Waits briefly until every reachable broker has applied the local version, so that an acknowledged change is in
    /// force at every broker.
    pub(crate) async fn spread_topology(&self) {
        let version = self.topology(Topology::version);
        let spread = &self.freshness.spread;
        if version <= spread.load(Ordering::Acquire) {
            return;
        }
        let mut others: Vec<_> = self
            .broker
            .state(|state| state.brokers().map(|known| known.replica).collect());
        others.retain(|other| {
            *other != self.broker.replica() && self.broker.is_replica_reachable(*other)
        });
        let mut asked = Vec::new();
        for other in others {
            asked.push(self.await_topology_at(other, version));
        }
        let _ = timeout(SPREAD_WAIT_MAX, join_all(asked)).await;
        spread.fetch_max(version, Ordering::AcqRel);
    }
}

pub(crate) fn no_leader() -> QueueError {
    QueueError::unavailable(
        "no quorum of the brokers that keep queues and exchanges answers; try again",
    )
}
