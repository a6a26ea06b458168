//! Starts a broker: metadata, registration, partitions, then background tasks.
//!
//! A standalone broker waits until it serves. A cluster member does not wait for a metadata quorum: it opens its
//! partitions, serves what it can and keeps joining in the background. A damaged local copy of the metadata is repaired
//! before anything else, so that stale state is never trusted.

mod join;
mod metadata;
mod state_group;

pub use join::{registered_replica, registration};
pub use state_group::StateGroupId;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use boxed::boxed;
use model::Clock;
use parking_lot::Mutex;
use replication::process::spawn;
use replication::{ByteBudget, Replication};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use crate::cluster_gossip::ClusterGossip;
use crate::coordinators::{self, CoordinatorShards};
use crate::fetch::FetchBudget;
use crate::meters::BrokerMeters;
use crate::partitions::{PartitionTable, Reconciler, begin_again, free_memory, heal};
use crate::producer_ids::ProducerIds;
use crate::security::BrokerSecurity;
use crate::services::{
    PeerCallRouter, RegisteredServices, ServiceTask, StartingBroker, register_log_calls,
};
use crate::state::ClusterMachine;
use crate::topics::PendingPlacements;
use crate::{Broker, BrokerSettings, Formation, StartError};
use crate::{gossip, leadership, listeners, movement, retention, scrub, throttles};

/// How long a start waits to join before it continues in the background.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(2);

/// The most batches that are decompressed at a time under each of `Broker::surveys`. Each batch may take 64 MiB.
const SURVEYS_MAX: usize = 2;

/// The most offset searches that run at a time. Each may decompress a batch to 64 MiB.
const SEARCHES_MAX: usize = 4;

impl StartingBroker {
    /// Opens the metadata in a data directory, or forms a cluster if there is none. The broker reaches its peers
    /// through `replication` and learns their state from `gossip`. A standalone broker uses
    /// [`NoGossip`](crate::NoGossip).
    #[boxed]
    pub async fn open(
        replication: Arc<Replication>,
        gossip: Arc<dyn ClusterGossip>,
        clock: Arc<dyn Clock>,
        settings: BrokerSettings,
    ) -> Result<Self, StartError> {
        let formation = settings.formation;
        let metadata = metadata::open(&replication, &gossip, formation).await?;
        metadata.set_freeing_commands(ClusterMachine::frees_space, ClusterMachine::frees_space);
        let access = metadata.read(ClusterMachine::access);
        let security = BrokerSecurity::new(access, clock.clone(), &settings.security);
        let broker = Arc::new(Broker {
            produce_budget: ByteBudget::new(settings.produce_bytes_in_flight_max),
            fetch_budget: FetchBudget::new(settings.fetch_bytes_in_flight_max),
            surveys: [(); 2].map(|()| Arc::new(Semaphore::new(SURVEYS_MAX))),
            searches: Arc::new(Semaphore::new(SEARCHES_MAX)),
            producer_ids: ProducerIds::default(),
            space: gossip::ClusterSpace::default(),
            partitions: PartitionTable::default(),
            auto_creation: tokio::sync::Mutex::default(),
            placing: PendingPlacements::default(),
            coordinators: CoordinatorShards::default(),
            deletions: Arc::default(),
            markers_due: tokio::sync::Notify::new(),
            services: OnceLock::new(),
            meters: Arc::new(BrokerMeters::new()),
            security: Arc::new(security),
            background: Mutex::default(),
            stop: watch::Sender::new(false),
            registered: watch::Sender::new(false),
            joining: Mutex::default(),
            rejection: watch::Sender::default(),
            started: Instant::now(),
            was_ready: AtomicBool::new(false),
            leaving: AtomicBool::new(false),
            gossip,
            settings,
            clock,
            replication,
            metadata,
        });
        let mut starting = Self {
            broker,
            services: RegisteredServices::default(),
            openers: Vec::new(),
            tasks: Vec::new(),
            peer_calls: PeerCallRouter::default(),
        };
        coordinators::register(&mut starting);
        register_log_calls(&mut starting);
        begin_again::register(&mut starting);
        Ok(starting)
    }

    /// Opens the local partitions and starts the tasks. A standalone broker has joined when this returns. A cluster
    /// member may not have, and keeps trying: see [`Broker::readiness`] and [`Broker::wait_until_rejected`].
    ///
    /// # Errors
    /// [`StartError`]. A damaged partition does not prevent a start; its requests fail.
    #[boxed]
    pub async fn start(self) -> Result<Arc<Broker>, StartError> {
        let broker = self.broker;
        broker.services.get_or_init(|| self.services);
        broker
            .background
            .lock()
            .extend(self.openers.into_iter().map(spawn));
        let is_joined = broker.try_initial_join().await?;
        let mut reconciler = Reconciler::new(&broker).await?;
        reconciler.pass(&broker).await;
        if !is_joined {
            let joining = spawn(join::run(broker.clone()));
            broker.background.lock().push(joining);
        }
        broker.spawn_background(reconciler, self.peer_calls, self.tasks);
        Ok(broker)
    }
}

impl Broker {
    fn spawn_background(
        self: &Arc<Self>,
        reconciler: Reconciler,
        peer_calls: PeerCallRouter,
        tasks: Vec<ServiceTask>,
    ) {
        let mut background = self.background.lock();
        background.extend([
            spawn(reconciler.run(self.clone())),
            spawn(movement::run(self.clone())),
            spawn(movement::growth::run(self.clone())),
            spawn(leadership::run(self.clone())),
            spawn(gossip::run(self.clone())),
            spawn(retention::run(self.clone())),
            spawn(scrub::run(self.clone())),
            spawn(heal::run(self.clone())),
            spawn(listeners::run(self.clone())),
            spawn(throttles::run(self.clone())),
            spawn(free_memory::run(self.clone())),
            spawn(self.clone().serve_peer_calls(peer_calls)),
        ]);
        background.extend(tasks.into_iter().map(spawn));
    }

    async fn serve_peer_calls(self: Arc<Self>, router: PeerCallRouter) {
        let _registration = self.replication.serve(Arc::new(router));
        self.wait_for_shutdown().await;
    }

    /// Joins within `JOIN_WAIT_MAX`, or returns false. A standalone broker waits until it has joined.
    async fn try_initial_join(&self) -> Result<bool, StartError> {
        if self.settings.formation == Formation::Alone {
            self.serve_metadata().await?;
            self.join_alone().await?;
            return Ok(true);
        }
        match tokio::time::timeout(JOIN_WAIT_MAX, self.join()).await {
            Ok(joined) => joined.map(|()| true),
            Err(_) => Ok(false),
        }
    }

    /// Waits until this broker serves the metadata: only then is its state complete.
    async fn serve_metadata(&self) -> Result<(), StartError> {
        self.metadata.serving().await;
        match self.metadata_stopped() {
            Some(reason) => Err(StartError::Metadata { reason }),
            None => Ok(()),
        }
    }

    /// Why the local metadata replica has stopped, if it has.
    fn metadata_stopped(&self) -> Option<String> {
        let stopped = self.metadata.status().stopped;
        stopped.map(|reason| reason.to_string())
    }
}
