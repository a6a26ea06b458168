//! Counts the messages of the queues in the logs that this broker leads, with their ages as of now. A window that has
//! only transaction markers, aborted records or gaps left counts no ready message.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::{Isolation, Offset, PartitionIndex, Timestamp, TopicId};
use queues::{QueueCounts, QueueEngine, QueueNumber};
use replication::process::spawn_on;
use topology::{QueueDefinition, QueueStorage, share_group_isolation};

use super::QueueLogId;
use super::leader::{LedLog, ServedLog, time_between};
use super::protocol::{LeaderReply, LeaderResult};
use crate::QueueService;

/// How many queues are read under one lock of the engine or the topology.
const QUEUES_AT_ONCE: usize = 512;

/// A queue's counts in one log.
#[derive(Clone, Debug)]
pub struct QueueStats {
    /// The queue.
    pub queue: Arc<QueueDefinition>,
    /// The partition of the queue's topic, or the number of its queue log.
    pub partition: PartitionIndex,
    /// The queue's counts in this partition.
    pub counts: QueueCounts,
    /// A counter that grows by one with each new message. Its starting value differs between brokers.
    pub arrivals: u64,
    /// When the queue's oldest message in this partition arrived.
    pub oldest: Option<Timestamp>,
    /// False for a stream, and for a queue that was never used in this log.
    pub is_in_engine: bool,
}

/// How far the search for a window's oldest record has come.
#[derive(Clone, Copy, Debug)]
pub(super) struct WindowSearch {
    start: Offset,
    isolation: Isolation,
    /// No offset from `start` up to this one has a record.
    reached: Offset,
    /// The timestamp of the batch at `reached`, if the search has found one.
    time: Option<Timestamp>,
}

/// An iterator that counts one queue at a time, because the counts of all queues together would take 100 MB.
struct QueueStatsScan {
    service: Arc<QueueService>,
    /// The queues to count next. `after` is the number of the last queue that was counted.
    queues: VecDeque<Arc<QueueDefinition>>,
    after: QueueNumber,
    /// The counts of the last queue that have not been returned yet.
    found: VecDeque<QueueStats>,
    /// The logs that this broker leads, cached for the queues that share them.
    logs: BTreeMap<LogsOfQueue, Vec<ScannedLog>>,
}

/// Queues with equal values have the same logs.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum LogsOfQueue {
    QueueLog(PartitionIndex),
    Topic(TopicId),
}

struct ScannedLog {
    served: ServedLog,
    /// `None` if the log has no engine, or its term has only begun.
    led: Option<Arc<LedLog>>,
    /// The searches that must read the disk. They start when the scan ends.
    cold: Vec<(QueueNumber, WindowSearch)>,
}

/// What a scan reads about one queue, under one lock of the engine.
struct EngineReading {
    counts: QueueCounts,
    arrivals: u64,
    /// The time of the engine's latest command, as of which `counts` gives ages.
    engine_time: Timestamp,
}

impl QueueService {
    /// The counts of the queues in the logs that this broker leads, ordered by queue number and partition. Each queue
    /// is counted when the iterator reaches it. Does not block: if a window's oldest record is not in memory, the
    /// timestamp that the previous call found is reported.
    pub fn all_queue_stats(self: &Arc<Self>) -> impl Iterator<Item = QueueStats> + use<> {
        QueueStatsScan {
            service: self.clone(),
            queues: VecDeque::new(),
            after: QueueNumber(0),
            found: VecDeque::new(),
            logs: BTreeMap::new(),
        }
    }

    /// Like [`Self::all_queue_stats`], without streams and without queues that were never used.
    pub fn queue_stats(self: &Arc<Self>) -> impl Iterator<Item = QueueStats> + use<> {
        self.all_queue_stats().filter(|stats| stats.is_in_engine)
    }
}

impl Iterator for QueueStatsScan {
    type Item = QueueStats;

    fn next(&mut self) -> Option<QueueStats> {
        while self.found.is_empty() {
            if self.queues.is_empty() {
                self.service.topology(|known| {
                    let next = known.queues_by_number(self.after).take(QUEUES_AT_ONCE);
                    self.queues.extend(next.cloned());
                });
            }
            let queue = self.queues.pop_front()?;
            self.after = queue.number;
            let key = match queue.storage {
                QueueStorage::List { log } => LogsOfQueue::QueueLog(log),
                QueueStorage::Window { id, .. } | QueueStorage::Stream { id, .. } => {
                    LogsOfQueue::Topic(id)
                }
            };
            let logs = self.logs.entry(key).or_insert_with(|| {
                let logs = self.service.logs_of(&queue).unwrap_or_default();
                let led = logs
                    .iter()
                    .filter_map(|log| ScannedLog::find(&self.service, log));
                led.collect()
            });
            (self.found).extend(logs.iter_mut().filter_map(|log| log.stats(&queue)));
        }
        self.found.pop_front()
    }
}

impl ScannedLog {
    fn find(service: &Arc<QueueService>, log: &QueueLogId) -> Option<Self> {
        let served = ServedLog::find(service, log).ok()?;
        let led = service.queue_logs.led.lock().get(&log.key()).cloned();
        let cold = Vec::new();
        Some(Self { served, led, cold })
    }

    fn stats(&mut self, queue: &Arc<QueueDefinition>) -> Option<QueueStats> {
        let number = queue.number;
        let partition = self.served.id.partition;
        let read = |it: &QueueEngine| {
            Some(EngineReading {
                counts: it.counts(number)?,
                arrivals: it.arrivals(number)?,
                engine_time: it.now(),
            })
        };
        let Some(EngineReading {
            mut counts,
            arrivals,
            engine_time,
        }) = self.served.engine(read).flatten()
        else {
            let unread = self.served.unread_without_engine(queue);
            return Some(QueueStats {
                queue: queue.clone(),
                partition,
                counts: QueueCounts {
                    ready: unread.end.since(unread.start),
                    ..QueueCounts::default()
                },
                arrivals: unread.end.get(),
                oldest: None,
                is_in_engine: false,
            });
        };
        let led = self.led.as_ref()?;
        let mut oldest = counts.oldest_age.map(|age| engine_time.minus(age));
        // The engine's time stands still between commands.
        counts.oldest_age =
            (counts.oldest_age).map(|age| age + time_between(engine_time, led.now()));
        if let Some(mut search) = led.search_in_memory(number, &counts) {
            if !led.is_over(&search) {
                self.cold.push((number, search));
                search.time = (led.window_searches.lock().get(&number)).and_then(|it| it.time);
            }
            led.complete(&mut counts, &search);
            oldest = search.time;
        }
        Some(QueueStats {
            queue: queue.clone(),
            partition,
            counts,
            arrivals,
            oldest,
            is_in_engine: true,
        })
    }
}

impl Drop for ScannedLog {
    fn drop(&mut self) {
        let Some(led) = self.led.take() else {
            return;
        };
        let service = &self.served.service;
        let exists = |number| service.topology(|it| it.queue_by_number(number).is_some());
        (led.window_searches.lock()).retain(|number, _| exists(*number));
        let cold = std::mem::take(&mut self.cold);
        if !cold.is_empty() {
            spawn_on(self.served.partition.group.runtime(), async move {
                for (number, search) in cold {
                    led.search_on_disk(number, search).await;
                }
            });
        }
    }
}

impl ServedLog {
    /// The offsets of a queue's messages when the engine does not know the queue, as for a stream or a window not yet
    /// used.
    pub(super) fn unread_without_engine(&self, queue: &QueueDefinition) -> Range<Offset> {
        let declared = match &queue.storage {
            QueueStorage::List { .. } => return Range::default(),
            QueueStorage::Window { starts, .. } => {
                starts.get(self.id.partition.get() as usize).copied()
            }
            QueueStorage::Stream { .. } => None,
        };
        let ends = self.ends();
        declared.unwrap_or_default().max(ends.log_start)..ends.last_stable
    }

    pub(super) fn configured_isolation(&self, queue: QueueNumber) -> Isolation {
        let isolation = self.service.topology(|it| {
            let group = it.queue_by_number(queue)?.declared.share_group.as_ref()?;
            Some(share_group_isolation(&it.share_group_configs(group)))
        });
        isolation.unwrap_or(Isolation::ReadCommitted)
    }

    pub(super) async fn counts(self, queues: Vec<QueueNumber>) -> LeaderResult {
        if self.engine(|_| ()).is_none() {
            return Ok(LeaderReply::Counts(vec![None; queues.len()]).into());
        }
        let led = self.lead();
        let mut all = counts_of(&led, &queues);
        for (number, counts) in queues.into_iter().zip(&mut all) {
            if let Some(counts) = counts
                && let Some(search) = led.search_in_memory(number, counts)
            {
                led.complete(counts, &led.search_on_disk(number, search).await);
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

impl LedLog {
    /// Searches for a window's oldest record without reading the disk. Continues the last search if the window's start
    /// has not moved. `None` for a list, and for a window without messages.
    fn search_in_memory(&self, queue: QueueNumber, counts: &QueueCounts) -> Option<WindowSearch> {
        let start = counts.window_start?;
        if counts.ready + counts.delayed + counts.held == 0 {
            self.window_searches.lock().remove(&queue);
            return None;
        }
        let isolation = self.served.configured_isolation(queue);
        let last = self.window_searches.lock().get(&queue).copied();
        let last = last.filter(|it| (it.start, it.isolation) == (start, isolation));
        if last.is_some_and(|it| it.time.is_some()) {
            return last;
        }
        let from = last.map_or(start, |it| it.reached);
        let end = self.served.partition.skip_hot_gap(isolation, from);
        let time = end.header.map(|it| it.base_timestamp());
        let search = WindowSearch {
            start,
            isolation,
            reached: end.offset,
            time,
        };
        if last.is_none() && self.is_over(&search) {
            // Forget the stored search, or its timestamp would be reported in place of that of a much later search.
            self.window_searches.lock().remove(&queue);
        }
        Some(search)
    }

    /// Does a bounded part of the search. The next count goes on from there.
    async fn search_on_disk(&self, queue: QueueNumber, mut search: WindowSearch) -> WindowSearch {
        let partition = &self.served.partition;
        if !self.is_over(&search)
            && let Ok(end) = partition
                .skip_gap(
                    &self.served.service.broker,
                    search.isolation,
                    search.reached,
                )
                .await
        {
            search.reached = end.offset;
            search.time = end.header.map(|it| it.base_timestamp());
            self.window_searches.lock().insert(queue, search);
        }
        search
    }

    fn is_over(&self, search: &WindowSearch) -> bool {
        search.time.is_some() || search.reached >= self.served.ends().last_stable
    }

    fn complete(&self, counts: &mut QueueCounts, search: &WindowSearch) {
        if search.reached >= self.served.ends().last_stable {
            // Leased offsets stay counted until their reader accepts them.
            counts.ready = 0;
            counts.oldest_age = (counts.delayed + counts.held > 0).then_some(Duration::ZERO);
        } else {
            let now = self.served.service.broker.clock().now();
            counts.oldest_age = search.time.map(|time| time_between(time, now));
        }
    }
}
