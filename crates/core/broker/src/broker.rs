//! The state that all broker operations share.

use std::fmt;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use boxed::boxed;
use model::{Clock, ReplicaId};
use parking_lot::Mutex;
use replication::{ByteBudget, Replication, StateGroup};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::cluster_gossip::ClusterGossip;
use crate::coordinators::{CoordinatorShards, NoticedDeletions};
use crate::fetch::FetchBudget;
use crate::gossip::ClusterSpace;
use crate::meters::BrokerMeters;
use crate::partitions::PartitionTable;
use crate::producer_ids::ProducerIds;
use crate::security::BrokerSecurity;
use crate::services::RegisteredServices;
use crate::state::ClusterMachine;
use crate::topics::PendingPlacements;
use crate::{BrokerSettings, NotJoined, StartError};

/// A running broker. Shared as an `Arc`; [`StartingBroker::start`](crate::StartingBroker::start) makes it.
pub struct Broker {
    pub(crate) settings: BrokerSettings,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) replication: Arc<Replication>,
    pub(crate) metadata: StateGroup<ClusterMachine>,
    pub(crate) gossip: Arc<dyn ClusterGossip>,
    pub(crate) space: ClusterSpace,
    pub(crate) partitions: PartitionTable,
    pub(crate) produce_budget: ByteBudget,
    pub(crate) fetch_budget: FetchBudget,
    /// Bounds how many batches are decompressed at a time to check their records. The first semaphore is for compacted
    /// topics, the second for all others.
    pub(crate) surveys: [Arc<tokio::sync::Semaphore>; 2],
    /// Bounds how many offset searches run at a time. Searches wait for the disk, so they share no permits with
    /// producers.
    pub(crate) searches: Arc<tokio::sync::Semaphore>,
    pub(crate) producer_ids: ProducerIds,
    /// Serializes automatic topic creation, so that a topic is proposed once.
    pub(crate) auto_creation: tokio::sync::Mutex<()>,
    pub(crate) placing: PendingPlacements,
    pub(crate) coordinators: CoordinatorShards,
    pub(crate) deletions: Arc<NoticedDeletions>,
    pub(crate) markers_due: tokio::sync::Notify,
    /// What the services have registered. Set at the beginning of `StartingBroker::start`.
    pub(crate) services: OnceLock<RegisteredServices>,
    pub(crate) meters: Arc<BrokerMeters>,
    pub(crate) security: Arc<BrokerSecurity>,
    pub(crate) background: Mutex<Vec<JoinHandle<()>>>,
    pub(crate) stop: watch::Sender<bool>,
    /// Whether this broker has registered with the cluster since it started, and has applied that registration.
    pub(crate) registered: watch::Sender<bool>,
    /// Why registration is still pending.
    pub(crate) joining: Mutex<Option<String>>,
    /// Why the cluster rejected this broker permanently.
    pub(crate) rejection: watch::Sender<Option<Arc<StartError>>>,
    pub(crate) started: Instant,
    /// Whether the broker has been ready at any time since it started.
    pub(crate) was_ready: AtomicBool,
    /// Whether the broker is transferring its leaderships before a shutdown.
    pub(crate) leaving: AtomicBool,
}

impl Broker {
    /// The settings that the broker was started with.
    pub fn settings(&self) -> &BrokerSettings {
        &self.settings
    }

    /// This broker's replica id.
    pub fn replica(&self) -> ReplicaId {
        self.replication.settings().replica
    }

    /// Whether this broker has registered with the cluster since it started, and has applied that registration.
    pub fn is_registered(&self) -> bool {
        *self.registered.borrow()
    }

    /// Marks the broker as registered, here and in the access state. One lock covers both flags, so that no reader sees
    /// one without the other.
    pub(crate) fn set_registered(&self) {
        self.registered.send_modify(|registered| {
            *registered = true;
            self.security.applied.set_registered();
        });
    }

    /// Waits for the registration, without a timeout.
    #[boxed]
    pub async fn registered(&self) {
        let mut registered = self.registered.subscribe();
        // Cannot fail: `self` owns the sender.
        let _ = registered.wait_for(|registered| *registered).await;
    }

    /// Checks that this broker has applied the registration of its current start. Until then the local metadata dates
    /// from the previous run and must not be shown to clients.
    pub fn joined(&self) -> Result<(), NotJoined> {
        if self.is_registered() {
            return Ok(());
        }
        let reason = self.joining.lock().clone();
        let reason = reason.unwrap_or_else(|| "it has just started".to_owned());
        Err(NotJoined { reason })
    }

    /// Resolves only if the cluster rejects this broker permanently.
    #[boxed]
    pub async fn wait_until_rejected(&self) -> Arc<StartError> {
        let mut refused = self.rejection.subscribe();
        let refused = refused.wait_for(Option::is_some).await;
        match refused.ok().and_then(|reason| reason.clone()) {
            Some(reason) => reason,
            None => std::future::pending().await,
        }
    }

    /// Whether shutdown has begun.
    pub fn is_stopping(&self) -> bool {
        *self.stop.borrow()
    }

    /// Waits until shutdown begins.
    pub async fn wait_for_shutdown(&self) {
        // Cannot fail: `self` owns the sender.
        let _ = self.stop.subscribe().wait_for(|stopping| *stopping).await;
    }

    /// Runs `work`, and drops it when shutdown begins.
    pub(crate) async fn until_shutdown<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.wait_for_shutdown() => None,
            output = work => Some(output),
        }
    }

    /// Sleeps for `time`. Returns false as soon as shutdown has begun.
    pub(crate) async fn pause(&self, time: Duration) -> bool {
        self.until_shutdown(sleep(time)).await.is_some()
    }
}

impl fmt::Debug for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Broker")
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}
