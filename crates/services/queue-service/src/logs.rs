//! Connects a broker's clients to the logs that carry queues, and leads such logs.
//!
//! ```text
//! link ── ledger ── round, session, consumer     gathers operations into rounds, exactly once (`driver` sends them)
//! requests, inspect, append                      reads, and writes into plain topics
//!    │  call ── protocol                         finds the leader: this broker or a peer
//!    ▼
//! service ── read ── reader, cache               answers requests at the leader
//! leader ── resume, maintain ── forward, mover   outages, timers, sessions, dead letters, disk space
//! ```

mod append;
mod cache;
mod call;
mod consumer;
mod driver;
mod forward;
mod inspect;
mod leader;
mod ledger;
mod link;
mod losses;
mod maintain;
mod missed;
mod mover;
mod pending;
mod protocol;
mod read;
mod reader;
mod records;
mod requests;
mod resume;
mod round;
mod service;
mod session;
mod stats;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::{PartitionIndex, TopicId, TopicName};
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use topology::{QueueDefinition, QueueStorage};

pub(crate) use consumer::{ConsumerEvent, LinkConsumer};
pub(crate) use link::{QueueLink, TakenRuns};
pub use losses::SessionLosses;
pub(crate) use pending::PendingReply;
pub(crate) use protocol::{LogPoint, PeekQuery};
pub(crate) use records::{payload_bytes, record_bytes};
pub use requests::DeadLetter;
pub(crate) use requests::LeasedRecords;
pub(crate) use round::{push_run, split_settlement};
pub(crate) use service::QueuePeerService;
pub use stats::QueueStats;

use crate::alarms::MemoryWatch;
use crate::operate::deleted;
use crate::{QueueError, QueueService};

/// How long an operation waits for a leader's answer.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(30);

/// How often a broker scans for logs that it has begun to lead. A request for such a log does not wait for the scan.
const SCAN_INTERVAL: Duration = Duration::from_millis(500);

/// How long a shutdown waits for the sessions to end.
const SESSIONS_END_WAIT_MAX: Duration = Duration::from_secs(1);

/// A partition that carries queues or a stream.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct QueueLogId {
    pub(crate) topic: TopicName,
    pub(crate) id: TopicId,
    pub(crate) partition: PartitionIndex,
}

type QueueLogKey = (TopicId, PartitionIndex);

impl QueueLogId {
    pub(crate) fn all_of(topic: &TopicName, id: TopicId, partitions: u32) -> Vec<Self> {
        let log = |index| Self {
            topic: topic.clone(),
            id,
            partition: PartitionIndex::new(index),
        };
        (0..partitions).map(log).collect()
    }

    fn key(&self) -> QueueLogKey {
        (self.id, self.partition)
    }
}

/// A broker's links, and the logs that it leads.
#[derive(Default)]
pub(crate) struct QueueLogs {
    /// One link per log at most: a broker's later session ends its earlier one.
    links: RwLock<BTreeMap<QueueLogKey, Weak<QueueLink>>>,
    /// How many links have a running driver task.
    running: watch::Sender<usize>,
    /// Whether the broker is shutting down: the links end their sessions and open no new ones.
    closing: watch::Sender<bool>,
    /// The serial number of the last session that a link has opened.
    sessions: AtomicU64,
    losses: losses::SessionLossTable,
    appenders: append::TopicAppenders,
    led: Mutex<BTreeMap<QueueLogKey, Arc<leader::LedLog>>>,
    turns: service::ProposalTurns,
    batches: cache::BatchCache,
}

impl QueueService {
    /// Returns this broker's link to a log. The link opens a session at its first operation, and ends it when idle.
    pub(crate) fn queue_link(self: &Arc<Self>, log: &QueueLogId) -> Arc<QueueLink> {
        let links = &self.queue_logs.links;
        if let Some(link) = links.read().get(&log.key()).and_then(Weak::upgrade) {
            return link;
        }
        let mut links = links.write();
        let slot = links.entry(log.key()).or_default();
        slot.upgrade().unwrap_or_else(|| {
            let link = QueueLink::new(self, log.clone());
            *slot = Arc::downgrade(&link);
            link
        })
    }

    /// The log of a list, or all partitions of a window or stream.
    pub(crate) fn logs_of(&self, queue: &QueueDefinition) -> Result<Vec<QueueLogId>, QueueError> {
        let (topic, id) = match &queue.storage {
            QueueStorage::List { log } => return Ok(vec![self.log_of(queue, *log)?]),
            QueueStorage::Window { topic, id, .. } | QueueStorage::Stream { topic, id, .. } => {
                (topic, *id)
            }
        };
        self.broker.state(|state| match state.topic(id) {
            Some(found) => Ok(QueueLogId::all_of(topic, id, found.partition_count())),
            None if state.was_deleted(id) => Err(deleted(queue)),
            // A topic that is merely absent may be newer than the local metadata.
            None => Err(QueueError::unavailable(format!(
                "this broker does not know topic `{topic}` yet; try again"
            ))),
        })
    }

    /// Completes the operations in flight and ends this broker's sessions, so that their messages are redelivered at
    /// once. Later operations fail. Takes a second at most.
    pub(crate) async fn end_queue_sessions(&self) {
        self.queue_logs.closing.send_replace(true);
        let mut running = self.queue_logs.running.subscribe();
        let ended = async { drop(running.wait_for(|running| *running == 0).await) };
        // If this times out, the leaders end the remaining sessions after the session timeout.
        let _ = timeout(SESSIONS_END_WAIT_MAX, ended).await;
    }
}

/// Starts the maintenance of each log that this broker comes to lead, and updates the memory alarm. Runs until
/// shutdown.
pub(crate) async fn run_logs(service: Arc<QueueService>) {
    let logs = &service.queue_logs;
    let scanning = async {
        let mut memory = MemoryWatch::default();
        memory.scan(&service);
        service.topology_opened().await;
        loop {
            memory.scan(&service);
            leader::take_over_all(&service);
            logs.links.write().retain(|_, link| link.strong_count() > 0);
            logs.turns.forget_finished();
            logs.batches.forget_unused();
            sleep(SCAN_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        () = service.broker.wait_for_shutdown() => {}
        () = scanning => {}
    }
}

/// The runtime for a log's tasks: its home core if it has a replica here, so that a proposal wakes no other thread.
fn runtime_of(service: &QueueService, log: &QueueLogId) -> Handle {
    match service.broker.find_partition(&log.topic, log.partition) {
        Ok(found) => found.partition.group.runtime().clone(),
        Err(_) => service.runtime.clone(),
    }
}

/// Waits for a watched value to change. Never returns once the sender is dropped.
async fn changed<T>(watched: &mut watch::Receiver<T>) {
    if watched.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

fn shutting_down() -> QueueError {
    QueueError::unavailable("the broker is shutting down; try again in a moment")
}
