//! The service's state, and its registration with a broker.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicU32, AtomicUsize};
use std::sync::{Arc, Weak};

use broker::{Broker, StartingBroker};
use model::{ReplicaId, TopicName};
use parking_lot::RwLock;
use replication::ByteBudget;
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout_at};
use topology::QueueStorage;

use crate::connections::ConnectionRegistry;
use crate::consumers::ConsumerRegistry;
use crate::drops::DropLog;
use crate::enable::TopologyGroup;
use crate::freshness::TopologyFreshness;
use crate::logs::{QueueLogs, QueuePeerService, run_logs};
use crate::machine::QueueMachine;
use crate::orphans::run_topology;
use crate::stream::READ_AHEAD_BYTES_MAX;

/// The queues, exchanges and share groups as one broker serves them.
pub struct QueueService {
    pub(crate) broker: Arc<Broker>,
    /// Runs the tasks of logs that have no replica here.
    pub(crate) runtime: Handle,
    pub(crate) topology: TopologyGroup,
    pub(crate) queue_logs: QueueLogs,
    pub(crate) drops: DropLog,
    pub(crate) connections: ConnectionRegistry,
    pub(crate) consumers: ConsumerRegistry,
    pub(crate) freshness: TopologyFreshness,
    /// A round-robin counter that spreads messages without a key, and requests for messages, over a topic's partitions.
    pub(crate) turn: AtomicU32,
    /// How many partitions new windows and streams may add before the total is counted again.
    pub(crate) uncounted_partitions: AtomicUsize,
    /// The brokers that hold queue logs, as of the last scan.
    pub(crate) hosts: RwLock<BTreeSet<ReplicaId>>,
    /// Memory for the read-ahead of streams. No cursor waits for it, so idle cursors can slow the others down but not
    /// stop them.
    pub(crate) read_ahead: ByteBudget,
}

impl QueueService {
    /// Adds the queues to a broker. Call it on the runtime that starts the broker.
    pub fn register(starting: &mut StartingBroker) -> Arc<Self> {
        let service = Arc::new(Self {
            broker: starting.broker().clone(),
            runtime: Handle::current(),
            topology: TopologyGroup::default(),
            queue_logs: QueueLogs::default(),
            drops: DropLog::default(),
            connections: ConnectionRegistry::default(),
            consumers: ConsumerRegistry::default(),
            freshness: TopologyFreshness::default(),
            turn: AtomicU32::default(),
            uncounted_partitions: AtomicUsize::default(),
            hosts: RwLock::default(),
            read_ahead: ByteBudget::new(READ_AHEAD_BYTES_MAX),
        });
        let weak = Arc::downgrade(&service);
        starting.attach_to_logs::<QueueMachine>();
        starting.add_state_group(
            &service.topology.slot,
            Box::pin(service.clone().open_topology()),
        );
        starting.add_task(Box::pin(run_logs(service.clone())));
        starting.add_task(Box::pin(run_topology(service.clone())));
        starting.add_task(Box::pin(crate::intake::run_intakes(service.clone())));
        starting.add_peer_calls(0..=15, Arc::new(QueuePeerService(weak.clone())));
        let of_streams = weak.clone();
        starting.add_growing_topics(Box::new(move || stream_topics(&of_streams)));
        starting.add_leave_hook(Box::new(move |deadline| {
            Box::pin(leave(weak.clone(), deadline))
        }));
        service
    }

    /// The broker that the service belongs to.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.broker
    }
}

impl fmt::Debug for QueueService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QueueService").finish_non_exhaustive()
    }
}

/// The topics that streams have created for themselves.
fn stream_topics(service: &Weak<QueueService>) -> Vec<TopicName> {
    let Some(service) = service.upgrade() else {
        return Vec::new();
    };
    service.topology(|known| {
        let own = known
            .topic_queues()
            .filter_map(|queue| match &queue.storage {
                QueueStorage::Stream { topic, is_own, .. } if *is_own => Some(topic.clone()),
                _ => None,
            });
        own.collect()
    })
}

/// Ends the sessions at shutdown, while the logs still have their leaders, so that leased messages are requeued at
/// once.
async fn leave(service: Weak<QueueService>, deadline: Instant) {
    if let Some(service) = service.upgrade()
        && timeout_at(deadline, service.end_queue_sessions())
            .await
            .is_err()
    {
        tracing::warn!("queue sessions not ended in time, they will expire");
    }
}
