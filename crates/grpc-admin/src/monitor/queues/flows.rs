//! The rates and histories of the queues led here, from their totals in each round. Pure: the time is an argument.

use std::array;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use grpc_api::queue::describe;
use queue_service::{QueueNumber, QueueStats};
use rpc::v1;
use tokio::time::Instant;

use super::sums::{QueueSums, add_flows};
use crate::monitor::brokers::traffic::RATES_AGE_MAX;
use crate::monitor::series::{SampleHistory, SeriesPoint};

/// A history takes up to 16 KB.
const HISTORIES_MAX: usize = 1_000;

/// A queue in one log.
pub(super) struct FlowReading {
    /// The queue's number and the partition.
    key: (u64, u32),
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
    last: BTreeMap<(u64, u32), MeasuredFlow>,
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

    pub(super) fn record(&mut self, readings: &[FlowReading], now_ms: i64, taken: Instant) {
        let seconds = self
            .last_round
            .replace(taken)
            .map_or(0.0, |last| (taken - last).as_secs_f32());
        let mut points = BTreeMap::<_, (i32, FlowPoint)>::new();
        let measure = |reading: &FlowReading| {
            let (key, totals, counts) = (reading.key, reading.totals, reading.counts);
            let before = self.last.get(&key).map(|it| it.totals);
            // A total starts again when a replica is reopened.
            let before = before
                .filter(|before| seconds > 0.0 && before.iter().zip(&totals).all(|(a, b)| a <= b));
            let rates = before
                .map(|before| array::from_fn(|at| (totals[at] - before[at]) as f32 / seconds));
            if let Some(rates) = rates {
                let (measured, point) = points.entry(key.0).or_default();
                *measured += 1;
                point.lacking = 1.0 - *measured as f32 / reading.partitions as f32;
                point.rates = array::from_fn(|at| point.rates[at] + rates[at]);
                point.ready += counts.ready as f32;
                point.held += counts.held as f32;
            }
            (key, MeasuredFlow { totals, rates })
        };
        // The old map goes first, because sorting the new one takes twice its size.
        let measured: Vec<_> = readings.iter().map(measure).collect();
        self.last.clear();
        self.last = BTreeMap::from_iter(measured);
        self.choose_histories(&points, now_ms);
        for (number, (_, history)) in &mut self.histories {
            if let Some((_, point)) = points.get(number) {
                history.record(now_ms, *point);
            }
        }
    }

    /// Keeps those of the queues that had traffic last. Among equals, an existing one stays.
    fn choose_histories(&mut self, points: &BTreeMap<u64, (i32, FlowPoint)>, now_ms: i64) {
        let traffic_ms = |number: &u64| {
            points
                .get(number)
                .filter(|(_, it)| it.rates != [0.0; 3])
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
    pub(super) fn samples(&self, readings: &[FlowReading], now_ms: i64, now: Instant) -> QueueSums {
        let mut samples = QueueSums::default();
        for reading in readings {
            let measured = self.last.get(&reading.key).filter(|_| self.is_current(now));
            let part = v1::LedQueueSample {
                queue: reading.key.0,
                partitions: 1,
                counts: Some(reading.counts),
                rates: measured.and_then(|it| it.rates).map(wire_rates),
                oldest_ms: reading.oldest_ms,
                last_hour: Vec::new(),
            };
            samples.add(part);
        }
        for (number, (_, history)) in &self.histories {
            if let Some(sample) = samples.by_number.get_mut(number) {
                Arc::make_mut(sample).last_hour = history.last_hour(now_ms, |point| point.rates[0]);
            }
        }
        samples
    }

    /// The last round's, and the number of partitions that they cover.
    pub(super) fn rates(&self, queue: u64, now: Instant) -> (Option<v1::QueueRates>, i32) {
        let parts = self
            .last
            .range((queue, 0)..=(queue, u32::MAX))
            .filter(|_| self.is_current(now));
        let rates = parts.filter_map(|(_, it)| it.rates).map(wire_rates);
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
            history.record(
                &parts.iter().map(reading).collect::<Vec<_>>(),
                round * 10_000,
                now,
            );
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
