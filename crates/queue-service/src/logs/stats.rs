//! The counts of the queues in the logs led here, with their ages as of now.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Offset, PartitionIndex};
use queues::{QueueCounts, QueueNumber};
use replication::process::spawn_on;
use topology::QueueDefinition;

use super::leader::{LedLog, ServedLog, time_between};
use super::protocol::{LeaderReply, LeaderResult};
use crate::QueueService;

/// How many queues are counted under one lock of the engine.
const QUEUES_AT_ONCE: usize = 512;

/// A queue's counts in one log.
#[derive(Clone, Debug)]
pub struct QueueStats {
    /// The queue.
    pub queue: Arc<QueueDefinition>,
    /// The partition of its topic, or its queue log.
    pub partition: PartitionIndex,
    /// Its counts there.
    pub counts: QueueCounts,
}

impl QueueService {
    /// The counts of the queues in the logs that this broker leads. Does not block: if a window's oldest record is not
    /// in memory, its time is that of the previous call.
    pub fn queue_stats(&self) -> Vec<QueueStats> {
        let logs: Vec<_> = self.queue_logs.led.lock().values().cloned().collect();
        let mut stats = Vec::new();
        for led in logs
            .iter()
            .filter(|led| led.served.partition.group.serves())
        {
            let numbers: Option<Vec<_>> =
                (led.served).engine(|engine| engine.queues().map(|(number, _)| number).collect());
            let numbers = numbers.unwrap_or_default();
            let mut cold = Vec::new();
            for (&number, counts) in numbers.iter().zip(counts_of(led, &numbers)) {
                let queue = self.topology(|topology| topology.queue_by_number(number).cloned());
                let (Some(queue), Some(mut counts)) = (queue, counts) else {
                    continue;
                };
                if let Some(oldest) = oldest_of_window(&counts) {
                    let time = if led.served.partition.group.is_hot(oldest) {
                        (led.served.partition.group.header_at(oldest)).map(|it| it.base_timestamp())
                    } else {
                        cold.push((number, oldest));
                        led.window_times.lock().get(&number).map(|(_, time)| *time)
                    };
                    counts.oldest_age =
                        time.map(|time| time_between(time, self.broker.clock().now()));
                }
                let partition = led.served.id.partition;
                stats.push(QueueStats {
                    queue,
                    partition,
                    counts,
                });
            }
            if cold.is_empty() {
                led.window_times.lock().clear();
            } else {
                let home = led.served.partition.group.runtime();
                spawn_on(home, read_window_times(led.clone(), cold));
            }
        }
        stats
    }
}

impl ServedLog {
    pub(super) async fn counts(self, queues: Vec<QueueNumber>) -> LeaderResult {
        if self.engine(|_| ()).is_none() {
            return Ok(LeaderReply::Counts(vec![None; queues.len()]).into());
        }
        let mut all = counts_of(&self.lead(), &queues);
        for counts in all.iter_mut().flatten() {
            if let Some(oldest) = oldest_of_window(counts) {
                let time = self.read_header(oldest).await.map(|it| it.base_timestamp());
                counts.oldest_age =
                    time.map(|time| time_between(time, self.service.broker.clock().now()));
            }
        }
        Ok(LeaderReply::Counts(all).into())
    }
}

fn counts_of(led: &LedLog, queues: &[QueueNumber]) -> Vec<Option<QueueCounts>> {
    let mut all = Vec::with_capacity(queues.len());
    for queues in queues.chunks(QUEUES_AT_ONCE) {
        led.served.engine(|engine| {
            // The engine's time stands still between commands.
            let idle = time_between(engine.now(), led.now());
            all.extend(queues.iter().map(|queue| {
                let counts = engine.counts(*queue)?;
                let oldest_age = counts.oldest_age.map(|age| age + idle);
                Some(QueueCounts {
                    oldest_age,
                    ..counts
                })
            }));
        });
    }
    all.resize(queues.len(), None);
    all
}

/// The offset of a window's oldest message that is not done. Its age is that of its batch.
fn oldest_of_window(counts: &QueueCounts) -> Option<Offset> {
    (counts.window_start).filter(|_| counts.ready + counts.delayed + counts.held > 0)
}

async fn read_window_times(led: Arc<LedLog>, windows: Vec<(QueueNumber, Offset)>) {
    let mut times = BTreeMap::new();
    for (queue, oldest) in windows {
        let known = led.window_times.lock().get(&queue).copied();
        let time = match known {
            Some((offset, time)) if offset == oldest => Some(time),
            _ => (led.served.read_header(oldest).await).map(|it| it.base_timestamp()),
        };
        times.extend(time.map(|time| (queue, (oldest, time))));
    }
    *led.window_times.lock() = times;
}
