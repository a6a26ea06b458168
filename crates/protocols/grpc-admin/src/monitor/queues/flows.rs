//! The rates and histories of the queues led here, from their totals in each round. Pure: the time is an argument.

use std::array;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use grpc_api::queue::describe;
use queue_service::{QueueNumber, QueueStats};
use rpc::v1;
use tokio::time::Instant;

use super::sums::{QueueSums, add_flows};
use crate::monitor::brokers::traffic::RATES_AGE_MAX;
use crate::monitor::round_table::{QueuePart, RoundTable};
use crate::monitor::series::{SampleHistory, SeriesPoint};

/// A history takes up to 16 KB.
const HISTORIES_MAX: usize = 1_000;

/// A queue in one log.
pub(super) struct FlowReading {
    key: QueuePart,
    /// Messages sent, delivered and acknowledged.
    totals: [u64; 3],
    counts: v1::MessageCounts,
    oldest_ms: Option<i64>,
    /// Those of the whole queue.
    partitions: i32,
}

#[derive(Default)]
pub(super) struct FlowHistory {
    last_round: Option<Instant>,
    last: RoundTable<MeasuredFlow>,
    /// Each with the time of its last traffic. It stays when the leadership moves.
    histories: BTreeMap<u64, (i64, SampleHistory<FlowPoint>)>,
}

struct MeasuredFlow {
    totals: [u64; 3],
    rates: Option<[f32; 3]>,
}

/// That of an idle list is the default, and takes no memory.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct FlowPoint {
    rates: [f32; 3],
    ready: f32,
    held: f32,
    /// The fraction of the partitions that it lacks.
    lacking: f32,
}

impl FlowPoint {
    fn has_traffic(&self) -> bool {
        self.rates != [0.0; 3]
    }
}

/// The mean.
impl SeriesPoint for FlowPoint {
    fn merge(self, count: u16, next: Self) -> Self {
        Self {
            rates: array::from_fn(|at| self.rates[at].merge(count, next.rates[at])),
            ready: self.ready.merge(count, next.ready),
            held: self.held.merge(count, next.held),
            lacking: self.lacking.merge(count, next.lacking),
        }
    }
}

impl FlowReading {
    pub(super) fn of(stats: &QueueStats, partitions: i32) -> Self {
        Self {
            key: (stats.queue.number.0, stats.partition.get()),
            totals: [
                stats.arrivals,
                stats.counts.delivered_total,
                stats.counts.accepted_total,
            ],
            counts: describe::counts(&stats.counts),
            oldest_ms: stats.oldest.map(|it| it.as_millis()),
            partitions,
        }
    }
}

impl FlowHistory {
    pub(super) fn retain(&mut self, exists: impl Fn(QueueNumber) -> bool) {
        self.histories
            .retain(|number, _| exists(QueueNumber(*number)));
    }

    /// The readings must come by queue number and partition.
    pub(super) fn record(
        &mut self,
        readings: impl Iterator<Item = FlowReading>,
        now_ms: i64,
        taken: Instant,
    ) {
        let seconds = self
            .last_round
            .replace(taken)
            .map_or(0.0, |last| (taken - last).as_secs_f32());
        let points = self.measure(readings, seconds);
        self.choose_histories(&points, now_ms);
        for (number, (_, history)) in &mut self.histories {
            if let Some(point) = points.get(number) {
                history.record(now_ms, *point);
            }
        }
    }

    /// Replaces the last totals and rates. Returns the points of the queues that have a history or may get one.
    fn measure(
        &mut self,
        readings: impl Iterator<Item = FlowReading>,
        seconds: f32,
    ) -> BTreeMap<u64, FlowPoint> {
        let (mut readings, mut round) = (readings.peekable(), self.last.round());
        let (mut points, mut new_idle, mut new_busy) = (BTreeMap::new(), 0, 0);
        // The current queue's measured partitions, and their sum.
        let mut sum: Option<(i32, FlowPoint)> = None;
        while let Some(reading) = readings.next() {
            let (number, totals, mut rates) = (reading.key.0, reading.totals, None);
            round.replace(reading.key, |before| {
                // A total starts again when a replica is reopened.
                let before = before.map(|it| it.totals).filter(|before| {
                    seconds > 0.0 && before.iter().zip(&totals).all(|(a, b)| a <= b)
                });
                rates = before
                    .map(|before| array::from_fn(|at| (totals[at] - before[at]) as f32 / seconds));
                Some(MeasuredFlow { totals, rates })
            });
            if let Some(rates) = rates {
                let (measured, point) = sum.get_or_insert_default();
                *measured += 1;
                point.lacking = 1.0 - *measured as f32 / reading.partitions as f32;
                point.rates = array::from_fn(|at| point.rates[at] + rates[at]);
                point.ready += reading.counts.ready as f32;
                point.held += reading.counts.held as f32;
            }
            if readings.peek().is_none_or(|next| next.key.0 != number)
                && let Some((_, point)) = sum.take()
            {
                let new = if point.has_traffic() {
                    &mut new_busy
                } else {
                    &mut new_idle
                };
                let is_new = !self.histories.contains_key(&number);
                *new += usize::from(is_new);
                if !is_new || *new <= HISTORIES_MAX {
                    points.insert(number, point);
                }
            }
        }
        points
    }

    /// Keeps those of the queues that had traffic last. Among equals, an existing one stays.
    fn choose_histories(&mut self, points: &BTreeMap<u64, FlowPoint>, now_ms: i64) {
        let traffic_ms = |number: &u64| {
            points
                .get(number)
                .filter(|it| it.has_traffic())
                .map(|_| now_ms)
        };
        let mut earlier = std::mem::take(&mut self.histories);
        let kept = earlier
            .iter()
            .map(|(number, (last_ms, _))| (*number, *last_ms));
        let new = points
            .keys()
            .filter(|it| !earlier.contains_key(it))
            .map(|number| (*number, i64::MIN));
        let mut ranked: Vec<_> = kept
            .chain(new)
            .map(|(number, last_ms)| (number, traffic_ms(&number).unwrap_or(last_ms)))
            .collect();
        ranked.sort_by_key(|(_, last_ms)| Reverse(*last_ms));
        for (number, last_ms) in ranked.into_iter().take(HISTORIES_MAX) {
            let (_, history) = earlier.remove(&number).unwrap_or_default();
            self.histories.insert(number, (last_ms, history));
        }
    }

    /// Current counts with the last round's rates, by queue.
    pub(super) fn samples(
        &self,
        readings: impl Iterator<Item = FlowReading>,
        now_ms: i64,
        now: Instant,
    ) -> QueueSums {
        let (mut samples, mut previous) = (QueueSums::default(), None);
        for reading in readings {
            let queue = reading.key.0;
            let measured = self.last.get(reading.key).filter(|_| self.is_current(now));
            // A history covers all parts, so only the first carries it.
            let is_first = previous.replace(queue) != Some(queue);
            let history = self.histories.get(&queue).filter(|_| is_first);
            let last_hour = history.map(|(_, it)| it.last_hour(now_ms, |point| point.rates[0]));
            samples.add(v1::LedQueueSample {
                queue,
                partitions: 1,
                counts: Some(reading.counts),
                rates: measured.and_then(|it| it.rates).map(wire_rates),
                oldest_ms: reading.oldest_ms,
                last_hour: last_hour.unwrap_or_default(),
            });
        }
        samples
    }

    /// The last round's, and the number of partitions that they cover.
    pub(super) fn rates(&self, queue: u64, now: Instant) -> (Option<v1::QueueRates>, i32) {
        let parts = self.last.of_queue(queue).filter(|_| self.is_current(now));
        let rates = parts.filter_map(|it| it.rates).map(wire_rates);
        (rates.clone().reduce(add_flows), rates.count() as i32)
    }

    pub(super) fn points(
        &self,
        queue: u64,
        span: v1::HistorySpan,
        now_ms: i64,
    ) -> Vec<v1::QueuePoint> {
        let points = self
            .histories
            .get(&queue)
            .into_iter()
            .flat_map(|(_, it)| it.points(span, now_ms));
        let points = points.map(|(time_ms, point)| v1::QueuePoint {
            time_ms,
            rates: Some(wire_rates(point.rates)),
            ready: point.ready.into(),
            held: point.held.into(),
            share: 1.0 - f64::from(point.lacking),
        });
        points.collect()
    }

    fn is_current(&self, now: Instant) -> bool {
        self.last_round
            .is_some_and(|last| now - last < RATES_AGE_MAX)
    }
}

fn wire_rates(rates: [f32; 3]) -> v1::QueueRates {
    let [sent, delivered, acknowledged] = rates.map(f64::from);
    v1::QueueRates {
        sent,
        delivered: Some(delivered),
        acknowledged: Some(acknowledged),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Records rounds of queue, partition and messages sent. Also returns the last one's time.
    fn after(rounds: &[&[(u64, u32, u64)]]) -> (FlowHistory, Instant) {
        let (mut history, mut now) = (FlowHistory::default(), Instant::now());
        for (round, parts) in (0..).zip(rounds) {
            let reading = |&(queue, partition, sent)| FlowReading {
                key: (queue, partition),
                totals: [sent, 0, 0],
                counts: v1::MessageCounts::default(),
                oldest_ms: None,
                partitions: if queue == 1 { 2 } else { 1 },
            };
            now += Duration::from_secs(10);
            history.record(parts.iter().map(reading), round * 10_000, now);
        }
        (history, now)
    }

    #[test]
    fn only_a_partition_that_was_led_in_both_rounds_has_a_rate() {
        let (history, now) = after(&[
            &[(1, 0, 500)],
            &[(1, 0, 520), (1, 1, 9_000)],
            &[(1, 0, 530), (1, 1, 9_040)],
            &[],
            &[(1, 0, 900)],
            &[(1, 0, 7)],
            &[(1, 0, 7)],
        ]);
        let points = history.points(1, v1::HistorySpan::Hour, 60_000).into_iter();
        let points: Vec<_> = points
            .map(|it| (it.time_ms, it.rates.unwrap().sent, it.share))
            .collect();
        assert_eq!(
            points,
            [(10_000, 2.0, 0.5), (20_000, 5.0, 1.0), (60_000, 0.0, 0.5)]
        );
        assert_eq!(history.rates(1, now), (Some(wire_rates([0.0; 3])), 1));
        assert_eq!(history.rates(1, now + RATES_AGE_MAX), (None, 0));
    }

    #[test]
    fn a_busy_queue_takes_the_history_of_an_idle_one() {
        let idle: Vec<_> = (0..2_000).map(|queue| (queue, 0, 0)).collect();
        let mut busy = idle.clone();
        busy[1_999].2 = 10;
        let (history, _) = after(&[&idle, &idle, &busy, &busy]);
        assert_eq!(history.histories.len(), HISTORIES_MAX);
        assert_eq!(
            history.points(1_999, v1::HistorySpan::Hour, 30_000).len(),
            2
        );
        assert_eq!(history.histories[&0].1.heap_bytes(), 0);
    }
}
