//! What an operator asks of a topic, at any broker: to clean it now, to erase a key, and how far that is.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use broker::{Broker, ChangeError};
use futures_util::future::join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::Topic;
use metadata::format::{COMPACTION_SINCE, SAFE_DEFAULTS_SINCE};
use model::{BrokerId, Offset, PartitionIndex, ReplicaId, TopicName};
use replication::{LogGroup, PeerCall};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::time::{Instant, sleep};

use crate::calls::{CALL_TIMEOUT, CleanPartition, EraseErrorRecords, ReportProgress, SearchForKey};
use crate::erasures::is_error_topic;
use crate::orders::ORDERS_AT_ONCE;

/// How long a partition may be without a leader that answers. It is below the usual deadline of a call.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(15);
const LEADER_RETRY: Duration = Duration::from_millis(100);
pub(crate) const PROGRESS_TIMEOUT: Duration = Duration::from_secs(2);
const SEARCHES_AT_ONCE: usize = 4;

/// Why a topic is not cleaned. Some of its partitions may be; repeating the action does no harm.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum CompactionError {
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error(
        "topic `{0}` is not compacted; to keep only the last record of each key: strand topic alter {0} --config cleanup.policy=compact"
    )]
    NotCompacted(TopicName),
    #[error(
        "erasing a key compacts all of topic `{0}`, which its min.compaction.lag.ms of {1} forbids; set that to 0 first"
    )]
    LagForbids(TopicName, u128),
    #[error(
        "partition {1} of topic `{0}` has a batch before offset {2} that cannot be decoded and may hold the key; delete the records before that offset first"
    )]
    Undecodable(TopicName, PartitionIndex, Offset),
    #[error("partition {1} of topic `{0}` cannot be compacted now: {2}")]
    Unavailable(TopicName, PartitionIndex, String),
}

/// An order that is on a quorum's disks. Every replica carries it out, also one that is away now.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderedCleaning {
    pub partition: PartitionIndex,
    /// See [`ReplicaProgress::completed`].
    pub number: u64,
    /// Whether the partition had a value of the erased key, and so got a tombstone.
    pub had_key: bool,
    /// The end of the offsets that were searched for it.
    pub searched_end: Offset,
}

/// One replica of a partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaCleaning {
    pub partition: PartitionIndex,
    /// `None` if its disk was replaced.
    pub broker: Option<BrokerId>,
    /// Or why that is unknown.
    pub progress: Result<ReplicaProgress, String>,
}

/// How far a replica is cleaned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaProgress {
    /// The number of the last order that it has carried out. After one for all records, none of its files has a removed one.
    pub completed: u64,
    /// The first offset that is neither compacted nor deleted.
    pub dirty_from: Offset,
    /// The bytes of its segments and settled files.
    pub bytes: u64,
    /// The bytes of the offsets that are not compacted.
    pub dirty_bytes: u64,
    /// What its cleaning waits for.
    pub problem: Option<String>,
}

impl ReplicaProgress {
    pub(crate) fn of(group: &LogGroup) -> Self {
        let report = group.cleaner_report();
        Self {
            completed: report.completed,
            dirty_from: group.dirty_from(),
            bytes: group.log().stored_bytes(),
            dirty_bytes: group.dirty_bytes(),
            problem: group.stopped().map(|it| it.to_string()).or(report.problem),
        }
    }
}

/// Orders a cleaning of all records that `min.compaction.lag.ms` allows, in each partition.
#[boxed]
pub async fn compact(
    broker: &Broker,
    name: &TopicName,
) -> Result<Vec<OrderedCleaning>, CompactionError> {
    let topic = compacted(broker, name)?;
    broker.require_format(COMPACTION_SINCE).await?;
    let orders = partitions(&topic).map(|partition| order(broker, &topic, partition, None));
    stream::iter(orders)
        .buffered(ORDERS_AT_ONCE)
        .try_collect()
        .await
}

/// Writes a tombstone to each partition that has a value of the key, whichever partitioner put it there. Orders a cleaning
/// of all records in every partition, because files may hold values that readers cannot see. Reads the whole topic.
#[boxed]
pub async fn erase(
    broker: &Broker,
    name: &TopicName,
    key: &[u8],
) -> Result<Vec<OrderedCleaning>, CompactionError> {
    let topic = erasable(broker, name)?;
    broker.require_format(COMPACTION_SINCE).await?;
    let orders = partitions(&topic).map(|partition| order(broker, &topic, partition, Some(key)));
    stream::iter(orders)
        .buffered(SEARCHES_AT_ONCE)
        .try_collect()
        .await
}

/// The high watermark of each partition. An erasure covers open transactions too.
#[boxed]
pub async fn high_watermarks(
    broker: &Broker,
    name: &TopicName,
) -> Result<Vec<Offset>, CompactionError> {
    let topic = broker.state(|state| state.require_topic(name).cloned());
    let topic = topic.map_err(ChangeError::from)?;
    let mut ends = Vec::new();
    for partition in partitions(&topic) {
        let asked = SearchForKey {
            topic: topic.id(),
            partition,
            key: Vec::new(),
            from: Offset::ZERO,
        };
        let found = call_leader(broker, &topic, partition, asked).await?;
        ends.push(found.high_watermark);
    }
    Ok(ends)
}

/// Fails if the topic's configs do not allow [`erase`].
pub fn check_erasable(broker: &Broker, name: &TopicName) -> Result<(), CompactionError> {
    erasable(broker, name).map(drop)
}

/// Like [`erase`], for a transform's error topic. It keeps all records of other keys, and gets no tombstone that stays.
#[boxed]
pub async fn erase_errors(
    broker: &Broker,
    name: &TopicName,
    key: &[u8],
) -> Result<Vec<OrderedCleaning>, CompactionError> {
    let topic = broker.state(|state| state.require_topic(name).cloned());
    let topic = topic.map_err(ChangeError::from)?;
    if !is_error_topic(&topic) {
        return erase(broker, name, key).await;
    }
    // An older broker would compact the topic, and keep one error of each key.
    broker.require_format(SAFE_DEFAULTS_SINCE).await?;
    let mut orders = Vec::new();
    for partition in partitions(&topic) {
        let (had_key, searched_end) = search(broker, &topic, partition, key).await?;
        let asked = EraseErrorRecords {
            topic: topic.id(),
            partition,
            key: key.to_vec(),
        };
        orders.push(OrderedCleaning {
            partition,
            number: call_leader(broker, &topic, partition, asked).await?,
            had_key,
            searched_end,
        });
    }
    Ok(orders)
}

/// Every replica of the topic, also those that are joining or leaving.
#[boxed]
pub async fn describe(
    broker: &Broker,
    name: &TopicName,
) -> Result<Vec<ReplicaCleaning>, ChangeError> {
    let topic = broker.state(|state| state.require_topic(name).cloned())?;
    let mut placed = BTreeSet::new();
    for partition in partitions(&topic) {
        let replicas = topic
            .partition(partition)
            .into_iter()
            .flat_map(|it| it.replicas.iter().chain(&it.removing));
        placed.extend(replicas.map(|replica| (partition, *replica)));
    }
    let hosts = BTreeSet::from_iter(placed.iter().map(|it| it.1));
    let answers = hosts.iter().map(|to| {
        let asked = ReportProgress { topic: topic.id() };
        call(broker, *to, asked, PROGRESS_TIMEOUT)
    });
    let answers = join_all(Vec::from_iter(answers)).await;
    let answers: BTreeMap<_, _> = hosts.into_iter().zip(answers).collect();
    let described = placed
        .into_iter()
        .map(|(partition, replica)| ReplicaCleaning {
            partition,
            broker: broker.broker_of(replica),
            progress: match &answers[&replica] {
                Ok(open) => open
                    .get(&partition)
                    .cloned()
                    .ok_or_else(|| "the replica is not open".to_owned()),
                Err(reason) => Err(reason.clone()),
            },
        });
    Ok(described.collect())
}

fn erasable(broker: &Broker, name: &TopicName) -> Result<Arc<Topic>, CompactionError> {
    let topic = compacted(broker, name)?;
    match topic.config().compaction_lag_min.as_millis() {
        0 => Ok(topic),
        lag => Err(CompactionError::LagForbids(name.clone(), lag)),
    }
}

fn compacted(broker: &Broker, name: &TopicName) -> Result<Arc<Topic>, CompactionError> {
    broker.state(|state| {
        let topic = state.require_topic(name).map_err(ChangeError::from)?;
        let is_compacted = topic.config().cleanup.compact && !state.is_internal(topic.id());
        is_compacted
            .then(|| topic.clone())
            .ok_or_else(|| CompactionError::NotCompacted(name.clone()))
    })
}

pub(crate) fn partitions(topic: &Topic) -> impl Iterator<Item = PartitionIndex> + use<> {
    (0..topic.partition_count()).map(PartitionIndex::new)
}

async fn order(
    broker: &Broker,
    topic: &Topic,
    partition: PartitionIndex,
    key: Option<&[u8]>,
) -> Result<OrderedCleaning, CompactionError> {
    let (had_key, searched_end) = match key {
        Some(key) => search(broker, topic, partition, key).await?,
        None => (false, Offset::ZERO),
    };
    let tombstone = key.filter(|_| had_key).map(<[u8]>::to_vec);
    let is_all = topic.config().compaction_lag_min.is_zero();
    let clean = CleanPartition {
        topic: topic.id(),
        partition,
        tombstone,
        is_all,
    };
    let number = call_leader(broker, topic, partition, clean).await?;
    Ok(OrderedCleaning {
        partition,
        number,
        had_key,
        searched_end,
    })
}

/// Returns whether the partition has a value of the key, and where the search has ended.
async fn search(
    broker: &Broker,
    topic: &Topic,
    partition: PartitionIndex,
    key: &[u8],
) -> Result<(bool, Offset), CompactionError> {
    // Up to the first high watermark: producers may be faster than the search.
    let (mut from, mut end, mut had_key) = (Offset::ZERO, None, false);
    while end.is_none_or(|end| from < end) {
        let search = SearchForKey {
            topic: topic.id(),
            partition,
            key: key.to_vec(),
            from,
        };
        let found = call_leader(broker, topic, partition, search).await?;
        if let Some(end) = found.undecodable {
            let name = topic.name().clone();
            return Err(CompactionError::Undecodable(name, partition, end));
        }
        end.get_or_insert(found.high_watermark);
        (from, had_key) = (found.next, had_key || found.is_found);
    }
    Ok((had_key, from))
}

async fn call_leader<R>(
    broker: &Broker,
    topic: &Topic,
    partition: PartitionIndex,
    asked: impl PeerCall<Reply = Result<R, String>> + Clone,
) -> Result<R, CompactionError> {
    let began = Instant::now();
    loop {
        let leader = broker.leadership(topic.name(), partition);
        let reason = match broker.state(|state| Some(state.broker(leader?.0)?.replica)) {
            None => "no leader is known".to_owned(),
            Some(to) => match call(broker, to, asked.clone(), CALL_TIMEOUT).await {
                Ok(answer) => return Ok(answer),
                Err(reason) => reason,
            },
        };
        if began.elapsed() >= LEADER_WAIT_MAX {
            let name = topic.name().clone();
            return Err(CompactionError::Unavailable(name, partition, reason));
        }
        sleep(LEADER_RETRY).await;
    }
}

pub(crate) async fn call<R>(
    broker: &Broker,
    to: ReplicaId,
    asked: impl PeerCall<Reply = Result<R, String>>,
    timeout: Duration,
) -> Result<R, String> {
    let answer = broker.replication().call_peer(to, asked, timeout).await;
    let answer = answer.map_err(|error| error.to_string())?;
    answer.unwrap_or_else(|| Err(format!("malformed response from replica {to}")))
}
