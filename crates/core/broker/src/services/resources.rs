//! The parts of a broker that its services share with it.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use model::{BrokerId, Clock, PartitionIndex, TopicName};
use replication::{ByteBudget, ReadFromError, Replication};
use tokio::sync::{Semaphore, watch};

use crate::fetch::read_error;
use crate::{Broker, FetchError, Located, PartitionError};

impl Broker {
    /// The wall clock.
    pub fn clock(&self) -> &Arc<dyn Clock> {
        &self.clock
    }

    /// The replication layer, which has the Raft groups, the disk and the calls to other brokers' services.
    pub fn replication(&self) -> &Replication {
        &self.replication
    }

    /// Bounds the bytes of all writes in flight.
    pub fn produce_budget(&self) -> &ByteBudget {
        &self.produce_budget
    }

    /// Bounds how many batches are decompressed at a time.
    pub fn decompression_permits(&self) -> &Arc<Semaphore> {
        &self.surveys[1]
    }

    /// Whether the connection to another broker is up.
    pub fn is_reachable(&self, broker: BrokerId) -> bool {
        self.gossip.is_reachable(broker)
    }

    /// Changes whenever a metadata command is applied here.
    pub fn watch_metadata(&self) -> watch::Receiver<u64> {
        self.metadata.applied()
    }

    /// Waits until all acknowledged metadata changes are applied here. Returns false if that is not confirmed in time.
    #[boxed]
    pub async fn catch_up_metadata(&self, within: Duration) -> bool {
        self.metadata.catch_up(within).await
    }

    /// A partition that is open here now. Unlike [`Broker::locate`], it does not wait for one that is being opened.
    pub fn find_partition(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Located, PartitionError> {
        self.partitions.find(topic, partition)
    }

    /// Every partition that is open here.
    pub fn open_partitions(&self) -> Vec<Located> {
        let topics = self.partitions.topics();
        let open = topics.values().flat_map(|topic| {
            let open = topic.slots.iter().filter_map(|slot| slot.open());
            open.map(|partition| Located {
                topic: topic.clone(),
                partition,
            })
        });
        open.collect()
    }

    /// Converts the error of a read from a local log, and starts a repair if it found damage.
    pub fn failed_read(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        error: ReadFromError,
    ) -> FetchError {
        self.repair_on_damage(topic, partition, read_error(error))
    }

    /// Changes whenever the set of local partitions may have changed.
    pub fn watch_partitions(&self) -> watch::Receiver<u64> {
        self.partitions.version()
    }
}
