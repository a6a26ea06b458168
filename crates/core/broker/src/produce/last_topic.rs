//! Caches a session's last topic lookup, since most batches go to the same topic.

use std::sync::{Arc, Weak};

use model::{PartitionIndex, TopicName};
use tokio::sync::watch;

use super::Destination;
use super::auto_create::TopicCreator;
use crate::partitions::{Located, OpenTopic};
use crate::{Broker, ProduceBatchError};

/// The topic of the last batch, for as long as the table of topics stays the same. The reference is weak, so that
/// an idle session does not keep the logs of a deleted topic.
pub(super) struct LastTopic {
    tables: watch::Receiver<u64>,
    topic: Option<Weak<OpenTopic>>,
}

impl LastTopic {
    pub(super) fn new(broker: &Broker) -> Self {
        Self {
            tables: broker.partitions.version(),
            topic: None,
        }
    }

    /// A partition of the cached topic, if that topic is `name` and the partition is open here.
    pub(super) fn find(&mut self, name: &TopicName, partition: PartitionIndex) -> Option<Located> {
        // An error means that the broker was dropped.
        if self.tables.has_changed().unwrap_or(true) {
            self.tables.mark_unchanged();
            self.topic = None;
        }
        let topic = self.topic.as_ref()?.upgrade();
        topic
            .filter(|it| it.topic.name() == name)?
            .locate(partition)
    }

    /// Looks up the partition that a batch goes to. Creates a missing topic first, if that is allowed.
    pub(super) async fn locate(
        &mut self,
        broker: &Broker,
        to: &Destination<'_>,
        creator: Option<TopicCreator<'_>>,
    ) -> Result<Located, ProduceBatchError> {
        let located = match self.find(to.topic, to.partition) {
            Some(found) => found,
            None => {
                let located = match to.id {
                    Some(_) => broker.locate(to.topic, to.partition).await?,
                    None => {
                        broker
                            .locate_or_create(to.topic, to.partition, creator)
                            .await?
                    }
                };
                // Until registration, a partition may be one that was deleted or moved while the broker was down.
                self.topic = broker
                    .is_registered()
                    .then(|| Arc::downgrade(&located.topic));
                located
            }
        };
        located.check_id(to.id)?;
        Ok(located)
    }
}
