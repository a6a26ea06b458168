//! The calls between brokers, and their answers. A head is `u8 32`, then the call or its reply in postcard, by position.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::time::Duration;

use broker::{Broker, Explain, LocalPartition};
use metadata::TopicConfig;
use model::batch::{Batch, BatchBuilder, Codec, KeyedBatch, RecordHeader};
use model::{Isolation, Offset, PartitionIndex, Timestamp, TimestampType, TopicId};
use replication::process::spawn_on;
use replication::{
    CleaningOrder, LogGroup, PeerService, ReadFromError, ServiceMessage, ServiceReply, peer_calls,
};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::{Mutex, Notify};
use tokio::time::timeout;

use crate::ReplicaProgress;
use crate::background::CleanerThread;
use crate::policy::CleaningFacts;
use crate::{erasures, leftovers};

const FORMAT: u8 = 32;
pub(crate) const FORMATS: RangeInclusive<u8> = FORMAT..=47;
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// One search ends after this many stored bytes, or this many decompressed ones.
const SEARCH_BYTES: usize = 4 << 20;
const SEARCH_PLAIN_BYTES: usize = if cfg!(test) { 1 << 10 } else { 64 << 20 };

peer_calls! {
    format = FORMAT;
    enum CompactionCall {
        Search(SearchForKey) -> Result<KeySearch, String>,
        Clean(CleanPartition) -> Result<u64, String>,
        Progress(ReportProgress) -> Result<BTreeMap<PartitionIndex, ReplicaProgress>, String>,
        Leftovers(CheckLeftovers) -> Result<(), String>,
        EraseErrors(EraseErrorRecords) -> Result<u64, String>,
    }
}

/// Asks a leader to look for a value of the key, from an offset on.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SearchForKey {
    pub(crate) topic: TopicId,
    pub(crate) partition: PartitionIndex,
    pub(crate) key: Vec<u8>,
    pub(crate) from: Offset,
}

/// Asks a leader to order a cleaning. The reply is the order's number.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CleanPartition {
    pub(crate) topic: TopicId,
    pub(crate) partition: PartitionIndex,
    /// A key for which the leader first writes a tombstone.
    pub(crate) tombstone: Option<Vec<u8>>,
    /// Whether to clean all records, however young.
    pub(crate) is_all: bool,
}

/// Asks a broker for the progress of its open replicas of a topic.
#[derive(Serialize, Deserialize)]
pub(crate) struct ReportProgress {
    pub(crate) topic: TopicId,
}

/// Asks a broker to confirm that it has no records of the topic outside the `placed` partitions, which are sorted.
#[derive(Serialize, Deserialize)]
pub(crate) struct CheckLeftovers {
    pub(crate) topic: TopicId,
    pub(crate) placed: Vec<PartitionIndex>,
}

/// Asks the leader of an error topic to write an erasure record for the key, and to order a cleaning of all records.
/// The reply is the order's number.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct EraseErrorRecords {
    pub(crate) topic: TopicId,
    pub(crate) partition: PartitionIndex,
    pub(crate) key: Vec<u8>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct KeySearch {
    pub(crate) is_found: bool,
    pub(crate) next: Offset,
    pub(crate) high_watermark: Offset,
    /// The end of a batch whose keys cannot be read.
    pub(crate) undecodable: Option<Offset>,
}

pub(crate) struct CompactionPeerService {
    broker: Weak<Broker>,
    cleaner: Arc<Notify>,
    /// One at a time, which bounds the memory of decompressed batches.
    searches: Arc<Mutex<CleanerThread>>,
    runtime: Handle,
}

impl CompactionPeerService {
    pub(crate) fn new(broker: &Arc<Broker>, cleaner: &Arc<Notify>) -> Self {
        Self {
            broker: Arc::downgrade(broker),
            cleaner: cleaner.clone(),
            searches: Arc::default(),
            runtime: Handle::current(),
        }
    }
}

impl PeerService for CompactionPeerService {
    fn request(&self, _from: model::ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        let (Some(call), Some(broker)) = (request.decode(FORMAT), self.broker.upgrade()) else {
            return reply.refuse("this broker cannot read the call, or is shutting down");
        };
        let cleaner = self.cleaner.clone();
        let searches = self.searches.clone();
        spawn_on(&self.runtime, async move {
            let answering = answer(&broker, call, reply, &cleaner, &searches);
            // The timeout drops `reply`, which reports an unknown outcome.
            let _ = timeout(CALL_TIMEOUT, answering).await;
        });
    }
}

/// Wakes the cleaner after each order and each request for progress, because an operator is waiting.
async fn answer(
    broker: &Arc<Broker>,
    call: CompactionCall,
    reply: ServiceReply,
    cleaner: &Notify,
    searches: &Mutex<CleanerThread>,
) {
    match call {
        CompactionCall::Search(call) => reply.to(&call).send(search(broker, call, searches).await),
        CompactionCall::Clean(call) => {
            let reply = reply.to(&call);
            let number = clean(broker, call).await;
            cleaner.notify_one();
            reply.send(number);
        }
        CompactionCall::EraseErrors(call) => {
            let reply = reply.to(&call);
            let number = erase_errors(broker, call).await;
            cleaner.notify_one();
            reply.send(number);
        }
        CompactionCall::Leftovers(call) => {
            let reply = reply.to(&call);
            reply.send(leftovers::check_none(broker, call.topic, call.placed).await);
        }
        CompactionCall::Progress(call) => {
            let open = broker.open_partitions().into_iter();
            let open = open
                .filter(|it| it.topic_id() == call.topic)
                .map(|it| it.partition);
            let all = open.map(|it| (it.partition, ReplicaProgress::of(&it.group)));
            let all = all.collect();
            cleaner.notify_one();
            reply.to(&call).send(Ok(all));
        }
    }
}

/// The partition, if a quorum confirms that it is led here.
async fn led(
    broker: &Broker,
    id: TopicId,
    index: PartitionIndex,
) -> Result<(Arc<LocalPartition>, TopicConfig), String> {
    let topic = broker
        .state(|state| state.topic(id).cloned())
        .ok_or("its leader does not know the topic")?;
    let confirmed = async {
        let located = broker.locate(topic.name(), index).await?;
        located.check_id(Some(id))?;
        located.partition.latest().await.map(|_| located.partition)
    };
    let local = confirmed
        .await
        .map_err(|error| error.explain(topic.name(), index))?;
    Ok((local, topic.config().clone()))
}

async fn clean(broker: &Broker, call: CleanPartition) -> Result<u64, String> {
    let (local, config) = led(broker, call.topic, call.partition).await?;
    let now = broker.clock().now();
    // A search may take hours.
    if !config.cleanup.compact || (call.is_all && !config.compaction_lag_min.is_zero()) {
        return Err("the topic's configs have changed".to_owned());
    }
    if let Some(key) = call.tombstone {
        write_tombstone(&local, &config, &key, &[], now).await?;
    }
    if !call.is_all {
        // The order would keep the active segment young.
        broker.roll(&local).await;
    }
    let facts = CleaningFacts::of(&local.group, now);
    let order = CleaningOrder {
        target: if call.is_all {
            CleaningOrder::EVERYTHING
        } else {
            facts.furthest_target(&config)
        },
        ..facts.tombstone_step(&config).unwrap_or_default()
    };
    let ordered = local.group.order_cleaning(order).await;
    ordered.map_err(|error| error.to_string())
}

async fn erase_errors(broker: &Broker, call: EraseErrorRecords) -> Result<u64, String> {
    let (local, config) = led(broker, call.topic, call.partition).await?;
    let now = broker.clock().now();
    if config.cleanup.compact {
        return Err("the topic's configs have changed".to_owned());
    }
    write_tombstone(&local, &config, &call.key, &[erasures::header()], now).await?;
    // Without a horizon, so that the tombstones among the errors stay.
    let order = CleaningOrder {
        target: CleaningOrder::EVERYTHING,
        ..CleaningOrder::default()
    };
    let ordered = local.group.order_cleaning(order).await;
    ordered.map_err(|error| error.to_string())
}

async fn write_tombstone(
    local: &LocalPartition,
    config: &TopicConfig,
    key: &[u8],
    headers: &[RecordHeader],
    now: Timestamp,
) -> Result<(), String> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(now, Some(key), None, headers);
    let mut batch = builder.build().map_err(|error| error.to_string())?;
    if config.timestamp_type == TimestampType::LogAppendTime {
        batch.set_append_time(now);
    }
    let written = local.group.write_tombstone(batch).await;
    written.map_err(|error| error.to_string())
}

async fn search(
    broker: &Broker,
    call: SearchForKey,
    thread: &Mutex<CleanerThread>,
) -> Result<KeySearch, String> {
    let (local, _) = led(broker, call.topic, call.partition).await?;
    let group = local.group.clone();
    let found = thread
        .lock()
        .await
        .run(move || search_from(&group, &call.key, call.from))
        .await;
    let explain = |error| {
        local
            .at(broker.failed_read(&local.topic, local.partition, error))
            .to_string()
    };
    found.map_err(|error| error.to_string())?.map_err(explain)
}

/// Includes open transactions. Blocks.
fn search_from(group: &LogGroup, key: &[u8], from: Offset) -> Result<KeySearch, ReadFromError> {
    let ends = group.ends();
    let from = from.max(ends.log_start);
    let read = group.read_records(Isolation::ReadUncommitted, from, SEARCH_BYTES)?;
    let mut search = KeySearch {
        next: read.next_offset,
        high_watermark: ends.high_watermark,
        ..KeySearch::default()
    };
    let mut plain_bytes = 0;
    for batch in read.batches.into_iter().flat_map(Batch::split_all) {
        let end = batch.header().end_offset();
        let Some(keyed) = KeyedBatch::of(&batch) else {
            search.undecodable = Some(end);
            break;
        };
        // A transform's error for a whole batch holds all its records, whose keys cannot be seen.
        if keyed
            .records()
            .any(|it| it.key.is_none() && it.header(b"transform.stage") == Some(b"batch"))
        {
            search.undecodable = Some(end);
            break;
        }
        search.is_found |= keyed
            .records()
            .any(|it| it.key == Some(key) && it.offset >= from && !it.is_tombstone);
        plain_bytes += keyed.plain_bytes();
        if plain_bytes >= SEARCH_PLAIN_BYTES {
            search.next = end;
            break;
        }
    }
    Ok(search)
}

#[cfg(test)]
mod tests {
    use broker_fixture::{START, keyed_as, name, partition, replica_of, start};
    use model::Offset;
    use model::batch::Codec;
    use replication::PeerCall;
    use segment_log::disk::SimulatedDisk;

    use super::{CheckLeftovers, CleanPartition, EraseErrorRecords, ReportProgress, SearchForKey};

    #[test]
    fn the_calls_keep_their_bytes() {
        let topic = model::TopicId::from_bytes([0xab; 16]);
        let partition = partition(5);
        let key = || b"k".to_vec();
        let head = |variant: u8, rest: &[u8]| [&[32, variant][..], &[0xab; 16], rest].concat();

        let search = SearchForKey {
            topic,
            partition,
            key: key(),
            from: Offset::new(300),
        };
        assert_eq!(search.into_message().head, head(0, &[5, 1, b'k', 0xac, 2]));
        let clean = CleanPartition {
            topic,
            partition,
            tombstone: Some(key()),
            is_all: false,
        };
        assert_eq!(clean.into_message().head, head(1, &[5, 1, 1, b'k', 0]));
        assert_eq!(ReportProgress { topic }.into_message().head, head(2, &[]));
        let placed = vec![partition];
        assert_eq!(
            CheckLeftovers { topic, placed }.into_message().head,
            head(3, &[1, 5])
        );
        let erase = EraseErrorRecords {
            topic,
            partition,
            key: key(),
        };
        assert_eq!(erase.into_message().head, head(4, &[5, 1, b'k']));
        assert_eq!(CleanPartition::encode_reply(Ok(7)).head[..], [32, 0, 7]);
    }

    #[tokio::test]
    async fn a_search_ends_early_in_batches_that_decompress_to_much() {
        let node = start(SimulatedDisk::new(1).mount()).await;
        node.create("t", 1, &[]).await;
        let batches =
            ["a", "b"].map(|key| keyed_as(Codec::Zstd, START, &[format!("{key}={:2000}", "")]));
        node.produce_all("t", batches.into()).await;
        let group = replica_of(&node.broker, "t").await;
        let searches =
            [0, 1].map(|from| super::search_from(&group, b"b", Offset::new(from)).unwrap());
        assert_eq!(
            searches.map(|it| (it.is_found, it.next.get())),
            [(false, 1), (true, 2)]
        );
        node.stop().await;
    }

    #[tokio::test]
    async fn a_leader_orders_nothing_that_the_configs_forbid_by_now() {
        let node = start(SimulatedDisk::new(1).mount()).await;
        node.create("t", 1, &[]).await;
        let id = node.broker.topic(&name("t")).unwrap().id.unwrap();
        for (config, value, is_ordered) in [
            ("cleanup.policy", "delete", false),
            ("cleanup.policy", "compact", true),
            ("min.compaction.lag.ms", "1", false),
        ] {
            node.set("t", config, value).await;
            let call = CleanPartition {
                topic: id,
                partition: partition(0),
                tombstone: None,
                is_all: true,
            };
            assert_eq!(super::clean(&node.broker, call).await.is_ok(), is_ordered);
        }
        node.stop().await;
    }
}
