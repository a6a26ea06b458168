//! The service's state, and its registration with a broker.

use std::sync::Arc;

use broker::{Broker, StartingBroker};
use queue_service::QueueService;
use registry::SchemaRegistry;
use tokio::sync::Semaphore;

use crate::memory::TransformMemory;
use crate::status::{STATUS_CALLS, StatusBoard};
use crate::supervisor;

/// The transforms as one broker runs and serves them.
pub struct TransformService {
    pub(crate) broker: Arc<Broker>,
    /// Its broker's.
    pub queues: Arc<QueueService>,
    /// The same.
    pub registry: Arc<SchemaRegistry>,
    pub(crate) memory: TransformMemory,
    /// Their share of it.
    pub(crate) previews: Semaphore,
    pub(crate) status: Arc<StatusBoard>,
}

impl TransformService {
    /// Adds transforms to a broker. They also need its transactions.
    pub fn register(
        starting: &mut StartingBroker,
        queues: Arc<QueueService>,
        registry: Arc<SchemaRegistry>,
    ) -> Arc<Self> {
        let memory = TransformMemory::new(registry.workers.count());
        let service = Arc::new(Self {
            broker: starting.broker().clone(),
            queues,
            registry,
            previews: memory.new_share(),
            memory,
            status: Arc::default(),
        });
        let registry = Arc::downgrade(&service.registry);
        starting.add_growing_topics(Box::new(move || {
            let all = registry.upgrade().and_then(|registry| {
                crate::definition::StoredTransform::all(&registry.catalog.state()).ok()
            });
            let all = all.into_iter().flatten();
            all.filter_map(|it| model::TopicName::new(&it.errors.name).ok())
                .collect()
        }));
        starting.add_peer_calls(STATUS_CALLS, service.status.clone());
        service.broker.set_error_topics(None);
        starting.add_task(Box::pin(supervisor::run(service.clone())));
        service
    }
}
