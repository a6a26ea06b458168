//! Finds the topics with fewer than three replicas, which cannot survive the loss of a disk, and adds replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use boxed::boxed;
use metadata::plan::REPLICATION_FACTOR_DEFAULT;
use metadata::{MetadataRefusal, Topic};
use model::{PartitionIndex, TopicName};

use super::ReplicaMove;
use super::change::MOVES_AT_A_TIME;
use crate::{Broker, ChangeError};

impl Broker {
    /// The topics that [`Broker::replicate`] would add replicas to, sorted by name. Empty with fewer than three
    /// brokers.
    pub fn topics_with_few_replicas(&self) -> Vec<TopicName> {
        let brokers = self.state(|state| state.staying_broker_count());
        if brokers < usize::from(REPLICATION_FACTOR_DEFAULT) {
            return Vec::new();
        }
        let topics = self.raisable_topics().into_iter();
        topics.map(|topic| topic.name().clone()).collect()
    }

    /// Starts the moves that give these topics three replicas. An empty `names` selects every topic with fewer, except
    /// topics with a lost partition, whose move would never end.
    ///
    /// # Errors
    /// [`ChangeError`]; some of the moves may be under way.
    #[boxed]
    pub async fn replicate(
        &self,
        names: &BTreeSet<TopicName>,
        validate_only: bool,
    ) -> Result<Vec<ReplicaMove>, ChangeError> {
        let topics = match names.is_empty() {
            true => self.raisable_topics(),
            false => self.state(|state| {
                let named = names.iter().map(|name| state.require_topic(name).cloned());
                named.collect::<Result<Vec<_>, MetadataRefusal>>()
            })?,
        };
        self.add_replicas(&topics, validate_only).await
    }

    pub(crate) async fn add_replicas(
        &self,
        topics: &[Arc<Topic>],
        validate_only: bool,
    ) -> Result<Vec<ReplicaMove>, ChangeError> {
        let avoid = self.unreachable();
        let by_topic = self.state(|state| state.plan_growth(topics, &avoid))?;
        let all = by_topic.concat();
        self.check_capacity(&self.added_by(&all), &[])?;
        let shown = all.iter().map(|wanted| self.show_reassignment(wanted));
        let shown = shown.collect::<Result<Vec<_>, MetadataRefusal>>()?;
        let mut by_topic = by_topic.into_iter().peekable();
        let mut moves = Vec::new();
        while let Some(of_topic) = by_topic.next() {
            moves.extend(of_topic);
            if moves.len() >= MOVES_AT_A_TIME || by_topic.peek().is_none() {
                self.propose_moves(std::mem::take(&mut moves), validate_only)
                    .await?;
            }
        }
        Ok(shown)
    }

    fn raisable_topics(&self) -> Vec<Arc<Topic>> {
        let has_lost_partition = |topic: &Topic| {
            let mut partitions = (0..).map(PartitionIndex::new).zip(topic.partitions());
            partitions.any(|(index, partition)| self.lost(topic, index, partition).is_some())
        };
        let mut topics = self.all_topics();
        topics.retain(|topic| topic.has_few_replicas() && !has_lost_partition(topic));
        topics
    }
}
