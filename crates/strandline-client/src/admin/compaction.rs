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

    /// Like [`Admin::compact_topic`], after a tombstone in each partition that has a value of the key. The brokers read
    /// the whole topic, which may take longer than the request timeout. A replica that has completed its order has no
    /// earlier value of the key in any file.
    pub async fn erase_key(
        &self,
        name: &str,
        key: &[u8],
    ) -> Result<Vec<CompactionOrder>, CallError> {
        let request = v1::EraseKeyRequest {
            name: name.to_owned(),
            key: key.to_vec().into(),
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
        self.checked(answer.cleanings.into_iter().map(read_order).collect())
    }

    /// How far each replica of a topic is cleaned.
    pub async fn describe_compaction(
        &self,
        name: &str,
    ) -> Result<Vec<CompactedReplica>, CallError> {
        let request = v1::DescribeCompactionRequest {
            name: name.to_owned(),
        };
        let answer = self
            .idempotent(request, Topics::describe_compaction)
            .await?;
        self.checked(answer.replicas.into_iter().map(read_replica).collect())
    }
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
