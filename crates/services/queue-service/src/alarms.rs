//! When publishers must stop: a disk is nearly full, or the waiting messages take too much memory.

use std::collections::BTreeMap;

use broker::BrokerHeadroom;
use model::{PartitionIndex, TopicId};

use crate::QueueService;
use crate::machine::QueueMachine;

/// AMQP publishers are paused while fewer than this many bytes are left for new messages, so that the messages in
/// flight can still be stored.
pub(crate) const PAUSE_HEADROOM_BYTES: u64 = 8 << 20;

/// Publishers continue below this share of the memory budget, in percent.
const RESUME_PERCENT: u64 = 90;

/// Counts the memory of the messages in this broker's replicas.
#[derive(Default)]
pub(crate) struct MemoryWatch {
    counted: BTreeMap<(TopicId, PartitionIndex), CountedMemory>,
    is_full: bool,
}

/// The memory of one engine's messages at the last scan.
struct CountedMemory {
    /// The engine's count of changes. While it stays the same, `bytes` need not be counted again.
    changes: u64,
    bytes: u64,
}

impl MemoryWatch {
    /// Counts again, and raises or clears the alarm.
    pub(crate) fn scan(&mut self, service: &QueueService) {
        let before = std::mem::take(&mut self.counted);
        for found in service.broker.open_partitions() {
            let group = &found.partition.group;
            let key = (found.topic_id(), found.partition.partition);
            if !group.has_attached() {
                continue;
            }
            let changes = *group.attached_changes().borrow();
            let known = before.get(&key).filter(|it| it.changes == changes);
            let count = || group.read_attached(|it: &QueueMachine| it.0.message_memory());
            let bytes = known.map(|it| it.bytes).or_else(count).unwrap_or(0);
            self.counted.insert(key, CountedMemory { changes, bytes });
        }
        let bytes: u64 = self.counted.values().map(|it| it.bytes).sum();
        let limit = service.broker.settings().queue_memory_max;
        let is_full = bytes
            >= if self.is_full {
                limit / 100 * RESUME_PERCENT
            } else {
                limit
            };
        match (std::mem::replace(&mut self.is_full, is_full), is_full) {
            (false, true) => tracing::warn!(
                bytes,
                limit,
                "waiting messages have reached queue_memory_max, stopping publishers"
            ),
            (true, false) => tracing::info!(
                bytes,
                limit,
                "waiting messages are below queue_memory_max, publishers continue"
            ),
            _ => {}
        }
        service.broker.report_queue_memory(bytes, is_full);
        *service.hosts.write() = service.broker.state(|state| {
            let logs = state
                .queue_logs()
                .into_iter()
                .flat_map(|it| it.partitions());
            logs.flat_map(|log| log.replicas.iter().copied()).collect()
        });
    }
}

impl QueueService {
    /// Why publishers should pause, if this broker or one with a queue log is short of disk space or of memory.
    pub fn queues_blocked(&self) -> Option<String> {
        let BrokerHeadroom {
            broker,
            bytes: left,
        } = self.broker.least_headroom(&self.hosts.read());
        match left < PAUSE_HEADROOM_BYTES {
            true => Some(format!(
                "low on disk: broker {broker} has {left} bytes left for new messages"
            )),
            false => self.memory_alarm(),
        }
    }

    pub(crate) fn memory_alarm(&self) -> Option<String> {
        let broker = self.broker.queue_memory_full_at()?;
        Some(format!(
            "low on memory: the waiting messages on broker {broker} have reached queue_memory_max; consume or purge queues, or raise it"
        ))
    }
}
