//! Starts a broker: metadata, registration, partitions, then background tasks.
//!
//! A standalone broker waits until it serves. A cluster member does not wait for a metadata quorum: it opens its
//! partitions, serves what it can and keeps joining in the background. A damaged local copy of the metadata is repaired
//! before anything else, so that stale state is never trusted.

mod join;
mod metadata;
mod state_group;

pub use join::{registered_replica, registration};
pub(crate) use state_group::{
    StateGroupId, open as open_state_group, open_as as open_state_group_as,
};

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use model::Clock;
use parking_lot::Mutex;
use replication::process::spawn;
use replication::{ByteBudget, Replication};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use crate::cluster_gossip::{ClusterGossip, NoGossip};
use crate::coordinators::{self, CoordinatorShards};
use crate::fetch::FetchBudget;
use crate::meters::BrokerMeters;
use crate::partitions::{PartitionTable, Reconciler, free_memory, heal};
use crate::producer_ids::ProducerIds;
use crate::queues::{QueueClients, QueueLogs, QueueMachine, TopologyGroup};
use crate::security::BrokerSecurity;
use crate::state::ClusterMachine;
use crate::topics::PendingPlacements;
use crate::{Broker, BrokerSettings, Formation, StartError};
use crate::{gossip, leadership, listeners, movement, retention, scrub, throttles};

/// How long a start waits to join before it continues in the background.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(2);

/// Each may decompress a batch to 64 MiB.
const SURVEYS_MAX: usize = 2;

impl Broker {
    /// Starts a broker alone on the groups of its data directory; forms a cluster where there is none. When this
    /// returns, every local partition was opened or is known to be unusable; see [`Broker::readiness`].
    ///
    /// # Errors
    /// [`StartError`]. A damaged partition is no reason: it refuses what is asked of it.
    pub async fn start(
        replication: Arc<Replication>,
        clock: Arc<dyn Clock>,
        settings: BrokerSettings,
    ) -> Result<Arc<Self>, StartError> {
        let gossip = NoGossip {
            broker: settings.identity.broker,
        };
        Self::start_with_peers(replication, Arc::new(gossip), clock, settings).await
    }

    /// Starts a cluster member, which reaches its peers through `replication` and gets gossip from `gossip`. It may
    /// return before the broker has joined; then the partitions with local files are open and it keeps trying: see
    /// [`Broker::readiness`] and [`Broker::wait_until_rejected`].
    ///
    /// # Errors
    /// [`StartError`]. A damaged partition does not prevent a start; its requests fail.
    pub async fn start_with_peers(
        replication: Arc<Replication>,
        gossip: Arc<dyn ClusterGossip>,
        clock: Arc<dyn Clock>,
        settings: BrokerSettings,
    ) -> Result<Arc<Self>, StartError> {
        let formation = settings.formation;
        replication.attach::<QueueMachine>();
        let metadata = metadata::open(&replication, &gossip, formation).await?;
        let access = metadata.read(ClusterMachine::access);
        let security = BrokerSecurity::new(access, clock.clone(), &settings.security);
        let broker = Arc::new(Self {
            produce_budget: ByteBudget::new(settings.produce_bytes_in_flight_max),
            fetch_budget: FetchBudget::new(settings.fetch_bytes_in_flight_max),
            surveys: [(); 2].map(|()| Arc::new(Semaphore::new(SURVEYS_MAX))),
            producer_ids: ProducerIds::default(),
            partitions: PartitionTable::new(),
            auto_creation: tokio::sync::Mutex::default(),
            placing: PendingPlacements::default(),
            coordinators: CoordinatorShards::default(),
            topology: TopologyGroup::default(),
            queue_logs: QueueLogs::default(),
            queue_clients: QueueClients::default(),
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
        broker.spawn_state_groups();
        let is_joined = broker.try_initial_join().await?;
        let mut reconciler = Reconciler::new(&broker).await?;
        reconciler.pass(&broker).await;
        if !is_joined {
            let joining = spawn(join::run(broker.clone()));
            broker.background.lock().push(joining);
        }
        broker.spawn_background(reconciler);
        Ok(broker)
    }

    /// Opens the state groups other than the metadata, in the background.
    fn spawn_state_groups(self: &Arc<Self>) {
        let mut background = self.background.lock();
        for number in 0..CoordinatorShards::COUNT {
            background.push(spawn(coordinators::run(self.clone(), number)));
        }
        background.push(spawn(self.clone().open_topology()));
    }

    fn spawn_background(self: &Arc<Self>, reconciler: Reconciler) {
        self.background.lock().extend([
            spawn(reconciler.run(self.clone())),
            spawn(movement::run(self.clone())),
            spawn(leadership::run(self.clone())),
            spawn(gossip::run(self.clone())),
            spawn(retention::run(self.clone())),
            spawn(scrub::run(self.clone())),
            spawn(heal::run(self.clone())),
            spawn(listeners::run(self.clone())),
            spawn(throttles::run(self.clone())),
            spawn(free_memory::run(self.clone())),
            spawn(crate::queues::run_logs(self.clone())),
            spawn(crate::queues::run_topology(self.clone())),
        ]);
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

    /// Why nothing is applied to the state any more, if so.
    fn metadata_stopped(&self) -> Option<String> {
        let stopped = self.metadata.status().stopped;
        stopped.map(|reason| reason.to_string())
    }
}
