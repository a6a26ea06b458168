//! Creates a missing topic for the first batch that is produced to it (`auto.create.topics.enable`).

use std::collections::BTreeMap;

use boxed::boxed;
use metadata::{MetadataRefusal, TopicSpec};
use model::access::QuotaKey;
use model::name::{KAFKA_INTERNAL_TOPICS, QUEUE_LOGS_TOPIC};
use model::{PartitionIndex, TopicName};
use tokio::time::{Instant, timeout_at};

use crate::partitions::Located;
use crate::topics::BROKERS_WAIT_MAX;
use crate::{Broker, Caller, ChangeError, MissingTopicError, PartitionError, ProduceBatchError};

/// The client that causes an automatic creation. It needs the right to create the topic, and its quota is charged.
#[derive(Clone, Copy)]
pub(super) struct TopicCreator<'a> {
    pub(super) caller: &'a Caller,
    pub(super) client_id: &'a str,
}

impl Broker {
    /// The partition count of a topic that a client is about to produce to. A missing topic is created if the settings,
    /// the caller's rights and its quota allow that.
    ///
    /// # Errors
    /// [`MissingTopicError`] if the topic does not exist and was not created.
    pub async fn partitions_for_producer(
        &self,
        topic: &TopicName,
        caller: &Caller,
        client_id: &str,
    ) -> Result<u32, MissingTopicError> {
        let creator = Some(TopicCreator { caller, client_id });
        if let Some(partitions) = self.partition_count(topic) {
            return Ok(partitions);
        }
        self.joined()?;
        if self.may_auto_create(topic, creator) {
            let created = self.auto_create(topic, creator).await;
            created.map_err(|reason| MissingTopicError::NotCreated {
                topic: topic.clone(),
                reason,
            })?;
        }
        let topic = topic.clone();
        let created = self.partition_count(&topic);
        created.ok_or(MissingTopicError::Unknown { topic })
    }

    /// Looks up an open partition. Creates a missing topic first, if that is allowed.
    pub(super) async fn locate_or_create(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        creator: Option<TopicCreator<'_>>,
    ) -> Result<Located, ProduceBatchError> {
        match self.locate(topic, partition).await {
            Err(PartitionError::UnknownTopic) if self.may_auto_create(topic, creator) => {
                let created = self.auto_create(topic, creator).await;
                created.map_err(|reason| ProduceBatchError::NotCreated { reason })?;
                Ok(self.locate(topic, partition).await?)
            }
            found => Ok(found?),
        }
    }

    fn may_auto_create(&self, topic: &TopicName, creator: Option<TopicCreator<'_>>) -> bool {
        self.settings.auto_create_topics
            && topic.as_str() != QUEUE_LOGS_TOPIC
            && !KAFKA_INTERNAL_TOPICS.contains(&topic.as_str())
            && !model::ServiceTopic::is_name(topic.as_str())
            && creator.is_none_or(|by| by.caller.check_create_topic(topic.as_str()).is_ok())
    }

    /// Proposes the topic once, however many producers ask for it at the same time.
    #[boxed]
    async fn auto_create(
        &self,
        name: &TopicName,
        creator: Option<TopicCreator<'_>>,
    ) -> Result<(), ChangeError> {
        // The deadline includes the wait for the lock, so concurrent callers time out together.
        let deadline = Instant::now() + BROKERS_WAIT_MAX;
        let turn = timeout_at(deadline, self.auto_creation.lock()).await;
        let _one_at_a_time = turn.map_err(|_| ChangeError::NoQuorum)?;
        if self.state(|state| state.topic_named(name).is_some()) {
            return Ok(());
        }
        let charge = |partitions: u32| {
            let key = QuotaKey::TopicChanges;
            creator.map(|by| by.caller.charge(by.client_id, key, partitions.into()))
        };
        if let Some(retry_after) = charge(0).filter(|wait| !wait.is_zero()) {
            return Err(ChangeError::OverQuota { retry_after });
        }
        let wanted = TopicSpec {
            name: name.clone(),
            partitions: self.settings.default_partitions,
            replication_factor: None,
            placement: None,
            configs: BTreeMap::new(),
        };
        // Charge the quota first: the client may disconnect while the proposal continues.
        charge(wanted.partitions);
        let proposed = self.propose_topic(&wanted, deadline).await;
        if let (Some(by), Ok(_) | Err(ChangeError::OutcomeUnknown)) = (creator, &proposed) {
            let change = format!("created topic `{name}` automatically");
            by.caller.audit(change);
        }
        match proposed {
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
