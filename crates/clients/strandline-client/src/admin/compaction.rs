//! Compacts topics and erases keys.

use std::time::Duration;

use model::{BrokerId, Offset, PartitionIndex};
use rpc::v1;

use super::Admin;
use crate::call_error::CallError;
use crate::unary::{RetryPolicy, Topics};
use crate::wire;

/// How long the brokers may search a topic for a key.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(6 * 60 * 60);

/// An order to clean one partition. Every replica carries it out, also one that is down now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompactionOrder {
    /// The partition.
    pub partition: PartitionIndex,
    /// It is done where [`CompactionStatistics::completed`] has reached this.
    pub number: u64,
    /// Whether the partition had a value of the erased key, and so got a tombstone.
    pub had_key: bool,
}

/// What was ordered to erase a key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyErasure {
    /// The topic that was named, then those that transforms have copied the key to.
    pub topics: Vec<ErasureOrders>,
    /// One sentence for each topic or queue that may keep a copy: its name, and why.
    pub unreached: Vec<String>,
    /// Whether no record of these topics has the key, not even a tombstone.
    pub is_unknown_key: bool,
}

/// The orders that erase a key from one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErasureOrders {
    /// The topic.
    pub topic: String,
    /// One for each partition.
    pub orders: Vec<CompactionOrder>,
}

/// How far the brokers have removed a topic's old records.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErasureProgress {
    /// By partition.
    pub replicas: Vec<CompactedReplica>,
    /// The brokers that may have files of a partition of which they are no replica now.
    pub former: Vec<FormerReplica>,
}

/// A broker that may still have the records of a replica that has moved away.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FormerReplica {
    /// The broker.
    pub broker: BrokerId,
    /// What it has yet to delete, or why that is unknown.
    pub problem: String,
}

/// One replica of a compacted topic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompactedReplica {
    /// The partition.
    pub partition: PartitionIndex,
    /// `None` if its broker has got another disk.
    pub broker: Option<BrokerId>,
    /// `None` if they are unknown.
    pub statistics: Option<CompactionStatistics>,
    /// Why they are unknown, or what the cleaning waits for.
    pub problem: Option<String>,
}

/// How far a replica is cleaned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompactionStatistics {
    /// The number of the last order that it has carried out.
    pub completed: u64,
    /// The first offset that is neither compacted nor deleted.
    pub dirty_from: Offset,
    /// The bytes of all its records.
    pub bytes: u64,
    /// The bytes from `dirty_from` on.
    pub dirty_bytes: u64,
}

impl Admin {
    /// Has a compacted topic cleaned now, as far as `min.compaction.lag.ms` allows. Does not wait for the replicas: see
    /// [`Admin::describe_compaction`].
    pub async fn compact_topic(&self, name: &str) -> Result<Vec<CompactionOrder>, CallError> {
        let request = v1::CompactTopicRequest {
            name: name.to_owned(),
        };
        let answer = self.idempotent(request, Topics::compact_topic).await?;
        self.checked(answer.cleanings.into_iter().map(read_order).collect())
    }

    /// Like [`Admin::compact_topic`], after a tombstone in each partition that has a value of the key. A key with a schema
    /// may be given as JSON. The key is also erased from the error topics and destinations of transforms.
    ///
    /// The brokers read the whole topics, which may take longer than the request timeout. See
    /// [`Admin::describe_erasure`] for the end.
    ///
    /// # Errors
    /// Also fails if no record has the key, or if a topic or queue may keep a copy. All else is erased by then.
    pub async fn erase_key(&self, name: &str, key: &[u8]) -> Result<KeyErasure, CallError> {
        self.erase(name, key, false).await
    }

    /// Like [`Admin::erase_key`], but reports an unknown key and remaining copies in its result.
    pub async fn erase_key_where_possible(
        &self,
        name: &str,
        key: &[u8],
    ) -> Result<KeyErasure, CallError> {
        self.erase(name, key, true).await
    }

    async fn erase(
        &self,
        name: &str,
        key: &[u8],
        allows_partial: bool,
    ) -> Result<KeyErasure, CallError> {
        let request = v1::EraseKeyRequest {
            name: name.to_owned(),
            key: key.to_vec().into(),
            allows_partial,
        };
        let answer = self
            .client
            .call_slow(
                SEARCH_TIME_MAX,
                RetryPolicy::Always,
                request,
                Topics::erase_key,
            )
            .await?;
        let first = v1::TopicCleanings {
            name: name.to_owned(),
            cleanings: answer.cleanings,
        };
        let topics = [first].into_iter().chain(answer.followed);
        Ok(KeyErasure {
            topics: self.checked(topics.map(read_topic_orders).collect())?,
            unreached: answer.unreached,
            is_unknown_key: answer.is_unknown_key,
        })
    }

    /// How far each replica of a topic is cleaned.
    pub async fn describe_compaction(
        &self,
        name: &str,
    ) -> Result<Vec<CompactedReplica>, CallError> {
        Ok(self.describe_erasure(name).await?.replicas)
    }

    /// No file of any broker has an erased value once every replica has completed its order, and no former replica is left.
    pub async fn describe_erasure(&self, name: &str) -> Result<ErasureProgress, CallError> {
        let request = v1::DescribeCompactionRequest {
            name: name.to_owned(),
        };
        let answer = self
            .idempotent(request, Topics::describe_compaction)
            .await?;
        Ok(ErasureProgress {
            replicas: self.checked(answer.replicas.into_iter().map(read_replica).collect())?,
            former: self.checked(answer.leftovers.into_iter().map(read_former).collect())?,
        })
    }
}

fn read_topic_orders(topic: v1::TopicCleanings) -> Result<ErasureOrders, wire::Problem> {
    let orders = topic.cleanings.into_iter().map(read_order);
    Ok(ErasureOrders {
        topic: topic.name,
        orders: orders.collect::<Result<_, _>>()?,
    })
}

fn read_former(leftovers: v1::BrokerLeftovers) -> Result<FormerReplica, wire::Problem> {
    Ok(FormerReplica {
        broker: wire::broker(leftovers.broker)?,
        problem: leftovers.problem,
    })
}

fn read_order(order: v1::PartitionCleaning) -> Result<CompactionOrder, wire::Problem> {
    Ok(CompactionOrder {
        partition: wire::partition(order.partition)?,
        number: wire::count("number", order.number)?,
        had_key: order.had_key,
    })
}

fn read_replica(replica: v1::ReplicaCompaction) -> Result<CompactedReplica, wire::Problem> {
    Ok(CompactedReplica {
        partition: wire::partition(replica.partition)?,
        broker: replica.broker.map(wire::broker).transpose()?,
        statistics: replica.progress.map(read_statistics).transpose()?,
        problem: Some(replica.problem).filter(|it| !it.is_empty()),
    })
}

fn read_statistics(
    progress: v1::CompactionProgress,
) -> Result<CompactionStatistics, wire::Problem> {
    Ok(CompactionStatistics {
        completed: wire::count("completed", progress.completed)?,
        dirty_from: wire::offset("dirty_from", progress.dirty_from)?,
        bytes: wire::count("bytes", progress.bytes)?,
        dirty_bytes: wire::count("dirty_bytes", progress.dirty_bytes)?,
    })
}
