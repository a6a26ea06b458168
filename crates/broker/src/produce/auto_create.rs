//! Creates a missing topic for the first batch that is produced to it (`auto.create.topics.enable`).

use std::collections::BTreeMap;

use metadata::{MetadataRefusal, TopicSpec};
use model::{PartitionIndex, TopicName};
use tokio::time::{Instant, timeout_at};

use crate::partitions::Located;
use crate::topics::BROKERS_WAIT_MAX;
use crate::{Broker, ChangeError, MissingTopicError, PartitionError, ProduceBatchError};

impl Broker {
    /// How many partitions a topic has that is about to be produced to; it is created where it is missing and that is
    /// allowed.
    ///
    /// # Errors
    /// [`MissingTopicError`]: there is none, and none was created.
    pub async fn partitions_to_produce_to(
        &self,
        topic: &TopicName,
    ) -> Result<u32, MissingTopicError> {
        if let Some(partitions) = self.partition_count(topic) {
            return Ok(partitions);
        }
        self.joined()?;
        if self.settings.auto_create_topics {
            let created = self.auto_create(topic).await;
            created.map_err(|reason| MissingTopicError::NotCreated {
                topic: topic.clone(),
                reason,
            })?;
        }
        let topic = topic.clone();
        let created = self.partition_count(&topic);
        created.ok_or(MissingTopicError::Unknown { topic })
    }

    /// The open partition; its topic is created where it is missing and that is allowed.
    pub(super) async fn locate_or_create(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Located, ProduceBatchError> {
        match self.locate(topic, partition).await {
            Err(PartitionError::UnknownTopic) if self.settings.auto_create_topics => {
                let created = self.auto_create(topic).await;
                created.map_err(|reason| ProduceBatchError::NotCreated { reason })?;
                Ok(self.locate(topic, partition).await?)
            }
            found => Ok(found?),
        }
    }

    /// Proposes the topic once, however many producers ask for it at the same time.
    async fn auto_create(&self, name: &TopicName) -> Result<(), ChangeError> {
        // The deadline includes the wait for the lock, so concurrent callers time out together.
        let deadline = Instant::now() + BROKERS_WAIT_MAX;
        let turn = timeout_at(deadline, self.auto_creation.lock()).await;
        let _one_at_a_time = turn.map_err(|_| ChangeError::NoQuorum)?;
        if self.state(|state| state.topic_named(name).is_some()) {
            return Ok(());
        }
        let wanted = TopicSpec {
            name: name.clone(),
            partitions: self.settings.default_partitions,
            replication_factor: None,
            placement: None,
            configs: BTreeMap::new(),
        };
        match self.propose_topic(&wanted, deadline).await {
            // Created concurrently by another request.
            Err(ChangeError::Refused(MetadataRefusal::TopicExists { .. })) => Ok(()),
            Err(reason) => Err(reason),
            Ok(_) => {
                tracing::info!(topic = %name, "created a topic for its first produce");
                Ok(())
            }
        }
    }
}
