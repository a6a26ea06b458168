//! Caches a client's topic lookups until the topic table changes.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use futures_util::future::join_all;
use model::{PartitionIndex, TopicName};
use tokio::sync::watch;

use super::PartitionFetch;
use crate::partitions::{LocalPartition, Located, OpenTopic};
use crate::{Broker, FetchError};

/// Bounds an idle connection's memory; further topics are looked up each time.
const TOPICS_MAX: usize = 100;

/// An open partition, or why there is none to read from.
pub(super) type FoundPartition = Result<Arc<LocalPartition>, FetchError>;

/// The topics that a client has looked up in the current version of the topic table. The references are weak, so that
/// closed topics can be freed.
pub(super) struct TopicHandles {
    /// Whether internal topics may be read.
    pub(super) is_of_service: bool,
    tables: watch::Receiver<u64>,
    topics: HashMap<TopicName, Weak<OpenTopic>>,
}

impl TopicHandles {
    pub(super) fn new(broker: &Broker) -> Self {
        Self {
            is_of_service: false,
            tables: broker.partitions.version(),
            topics: HashMap::new(),
        }
    }

    /// The partition, if its topic is cached, the table has not changed since, and the partition is open.
    pub(super) fn get(&self, name: &TopicName, partition: PartitionIndex) -> Option<Located> {
        // An error means that the broker has stopped.
        if self.topics.is_empty() || self.tables.has_changed().unwrap_or(true) {
            return None;
        }
        self.topics.get(name)?.upgrade()?.locate(partition)
    }

    /// Looks up all partitions, in request order.
    pub(super) async fn find(
        &mut self,
        broker: &Broker,
        wanted: &[PartitionFetch],
    ) -> Vec<FoundPartition> {
        if self.tables.has_changed().unwrap_or(true) {
            // Mark before the lookup, so that the next call notices later changes.
            self.tables.mark_unchanged();
            self.topics.clear();
        }
        let located = join_all(wanted.iter().map(|wanted| async {
            let known = self.get(&wanted.topic, wanted.partition);
            let located = match known.filter(|_| !broker.is_stopping()) {
                Some(located) => located,
                None => broker.locate(&wanted.topic, wanted.partition).await?,
            };
            located.check_id(wanted.id)?;
            if !self.is_of_service && broker.is_internal(&located.topic.topic) {
                return Err(FetchError::InternalTopic);
            }
            Ok(located)
        }));
        let located: Vec<Result<Located, FetchError>> = located.await;
        // Until registration, a partition may be one that was deleted or moved while the broker was down.
        if broker.is_registered() {
            for Located { topic, .. } in located.iter().flatten() {
                let name = topic.topic.name();
                if self.topics.len() < TOPICS_MAX && !self.topics.contains_key(name) {
                    self.topics.insert(name.clone(), Arc::downgrade(topic));
                }
            }
        }
        let partitions = located.into_iter().map(|it| it.map(|it| it.partition));
        partitions.collect()
    }

    /// Waits until the table changes.
    pub(super) async fn outdated(&self) {
        // An error means that the broker has stopped.
        let _ = self.tables.clone().changed().await;
    }
}
