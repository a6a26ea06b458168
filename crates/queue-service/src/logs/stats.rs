//! The counts of the queues in the logs led here, with their ages as of now. A window with only markers, aborted records or gaps
//! left has no ready message.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::{Isolation, Offset, PartitionIndex, Timestamp};
use queues::{QueueCounts, QueueEngine, QueueNumber};
use replication::process::spawn_on;
use topology::{QueueDefinition, QueueStorage, share_group_isolation};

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
    /// Grows by one with each new message. Its start differs between brokers.
    pub arrivals: u64,
    /// When its oldest message there arrived.
    pub oldest: Option<Timestamp>,
}

/// How far the search for a window's oldest record has come.
#[derive(Clone, Copy, Debug)]
pub(super) struct WindowSearch {
    start: Offset,
    isolation: Isolation,
    /// No offset from `start` up to this one has a record.
    reached: Offset,
    /// The time of the batch there, if that ended the search.
    time: Option<Timestamp>,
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
                let read = |it: &QueueEngine| {
                    Some((
                        it.arrivals(number)?,
                        it.counts(number)?.oldest_age.map(|age| it.now().minus(age)),
                    ))
                };
                let (arrivals, mut oldest) = led.served.engine(read).flatten().unwrap_or_default();
                if let Some(mut search) = led.search_in_memory(number, &counts) {
                    if !led.is_over(&search) {
                        cold.push((number, search));
                        search.time = led
                            .window_searches
                            .lock()
                            .get(&number)
                            .and_then(|it| it.time);
                    }
                    led.complete(&mut counts, &search);
                    oldest = search.time;
                }
                let partition = led.served.id.partition;
                stats.push(QueueStats {
                    queue,
                    partition,
                    counts,
                    arrivals,
                    oldest,
                });
            }
            let exists =
                |number: &QueueNumber| self.topology(|it| it.queue_by_number(*number).is_some());
            led.window_searches
                .lock()
                .retain(|number, _| exists(number));
            if !cold.is_empty() {
                let (home, led) = (led.served.partition.group.runtime(), led.clone());
                spawn_on(home, async move {
                    for (number, search) in cold {
                        led.search_on_disk(number, search).await;
                    }
                });
            }
        }
        stats
    }

    /// What [`Self::queue_stats`] lacks of these queues in the logs led here: streams, and queues that were never used.
    pub fn stats_without_engine(
        self: &Arc<Self>,
        queues: &[Arc<QueueDefinition>],
    ) -> Vec<QueueStats> {
        let (mut stats, mut logs) = (Vec::new(), BTreeMap::new());
        for queue in queues {
            for log in self.logs_of(queue).unwrap_or_default() {
                if let Some(served) = logs
                    .entry(log.key())
                    .or_insert_with(|| ServedLog::find(self, &log).ok())
                    && served
                        .engine(|it| it.arrivals(queue.number))
                        .flatten()
                        .is_none()
                {
                    let unread = served.unread_without_engine(queue);
                    stats.push(QueueStats {
                        queue: queue.clone(),
                        partition: log.partition,
                        counts: QueueCounts {
                            ready: unread.end.since(unread.start),
                            ..QueueCounts::default()
                        },
                        arrivals: unread.end.get(),
                        oldest: None,
                    });
                }
            }
        }
        stats
    }
}

impl ServedLog {
    /// The messages of a queue that the engine does not know.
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
    /// Continues the last search if the window has not moved. `None` for a list, and for a window without messages.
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
        let (reached, header) = self.served.partition.pass_hot_gap(isolation, from);
        let time = header.map(|it| it.base_timestamp());
        let search = WindowSearch {
            start,
            isolation,
            reached,
            time,
        };
        if last.is_none() && self.is_over(&search) {
            // Its time would otherwise stand in for that of a much later search.
            self.window_searches.lock().remove(&queue);
        }
        Some(search)
    }

    /// Does a bounded part of the search. The next count goes on from there.
    async fn search_on_disk(&self, queue: QueueNumber, mut search: WindowSearch) -> WindowSearch {
        let partition = &self.served.partition;
        if !self.is_over(&search)
            && let Ok((reached, header)) = partition
                .pass_gap(
                    &self.served.service.broker,
                    search.isolation,
                    search.reached,
                )
                .await
        {
            (search.reached, search.time) = (reached, header.map(|it| it.base_timestamp()));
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
