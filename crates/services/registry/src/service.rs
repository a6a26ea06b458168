//! The registry's state, and its registration with a broker.

use std::sync::Arc;

use broker::{Broker, StartingBroker};
use workers::{WorkerPool, WorkerSettings};

use crate::Catalog;
use crate::outlines::SchemaOutlines;

/// The schema registry as one broker serves it.
pub struct SchemaRegistry {
    /// The broker that the registry runs in.
    pub broker: Arc<Broker>,
    /// Schemas, and the definitions of transforms.
    pub catalog: Arc<Catalog>,
    /// For programs, and records that people look at. They have a low priority.
    pub workers: WorkerPool,
    /// For new schemas and programs, at the broker's priority: their clients wait, however busy the machine is.
    pub inspectors: WorkerPool,
    /// Apart from those, so that no program or new schema delays a producer.
    pub(crate) validators: WorkerPool,
    pub(crate) outlines: SchemaOutlines,
}

impl SchemaRegistry {
    /// Adds the registry to a broker. Until its first use it has no topic and no worker.
    pub fn register(starting: &mut StartingBroker, workers: WorkerSettings) -> Arc<Self> {
        metrics::describe_counter!(
            "strandline_registry_requests_total",
            "Requests on the registry port, by HTTP status."
        );
        metrics::describe_counter!(
            "strandline_schema_refused_batches_total",
            "Batches and messages that schema validation has refused."
        );
        let broker = starting.broker().clone();
        let single = WorkerSettings {
            count: 1,
            ..workers.clone()
        };
        let registry = Arc::new(Self {
            catalog: Arc::new(Catalog::new(broker.clone())),
            broker,
            inspectors: WorkerPool::new(single.clone(), 0),
            validators: WorkerPool::new(single, 0),
            workers: WorkerPool::new(workers, 10),
            outlines: SchemaOutlines::default(),
        });
        starting.set_validator(Arc::<Self>::downgrade(&registry));
        let running = registry.clone();
        starting.add_task(Box::pin(async move {
            tokio::select! {
                biased;
                () = running.broker.wait_for_shutdown() => {}
                () = running.catalog.follow() => {}
            }
        }));
        registry
    }
}
