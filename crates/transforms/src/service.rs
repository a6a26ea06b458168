//! The service's state, and its registration with a broker.

use std::sync::Arc;

use broker::{Broker, StartingBroker};
use queue_service::QueueService;
use registry::SchemaRegistry;
use tokio::sync::Semaphore;

use crate::status::{STATUS_CALLS, StatusBoard};
use crate::supervisor;

/// The records that all lanes of a broker hold, in bytes.
const MEMORY_BYTES: usize = 96 << 20;

/// The transforms as one broker runs and serves them.
pub struct TransformService {
    pub(crate) broker: Arc<Broker>,
    /// Its broker's.
    pub queues: Arc<QueueService>,
    /// The same.
    pub registry: Arc<SchemaRegistry>,
    pub(crate) memory: Semaphore,
    pub(crate) status: Arc<StatusBoard>,
}

impl TransformService {
    /// Adds transforms to a broker. They also need its transactions.
    pub fn register(
        starting: &mut StartingBroker,
        queues: Arc<QueueService>,
        registry: Arc<SchemaRegistry>,
    ) -> Arc<Self> {
        let service = Arc::new(Self {
            broker: starting.broker().clone(),
            queues,
            registry,
            memory: Semaphore::new(MEMORY_BYTES),
            status: Arc::default(),
        });
        starting.add_peer_calls(STATUS_CALLS, service.status.clone());
        starting.add_task(Box::pin(supervisor::run(service.clone())));
        service
    }
}
