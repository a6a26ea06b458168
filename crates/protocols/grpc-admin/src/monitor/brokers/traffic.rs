//! The rates of one broker and of its topics, from the traffic counted in each round.

use std::collections::HashMap;
use std::time::Duration;

use broker::TrafficCounts;
use model::TopicId;
use rpc::v1;
use tokio::time::Instant;

use crate::monitor::series::{
    DAY_INTERVAL_MS, LAST_HOUR_POINTS, SampleHistory, SampleSeries, SeriesPoint,
};

/// Rates are unknown if no round has run for this long.
pub(in crate::monitor) const RATES_AGE_MAX: Duration = Duration::from_secs(45);

pub(in crate::monitor) fn add_rates(a: v1::TrafficRates, b: v1::TrafficRates) -> v1::TrafficRates {
    v1::TrafficRates {
        written_records: a.written_records + b.written_records,
        written_bytes: a.written_bytes + b.written_bytes,
        read_records: a.read_records + b.read_records,
        read_bytes: a.read_bytes + b.read_bytes,
    }
}

/// The mean.
impl SeriesPoint for v1::TrafficRates {
    fn merge(self, count: u16, next: Self) -> Self {
        let mean = |mean: f64, next: f64| mean + (next - mean) / (f64::from(count) + 1.0);
        Self {
            written_records: mean(self.written_records, next.written_records),
            written_bytes: mean(self.written_bytes, next.written_bytes),
            read_records: mean(self.read_records, next.read_records),
            read_bytes: mean(self.read_bytes, next.read_bytes),
        }
    }
}

pub(super) struct TrafficHistory {
    last_round: Option<Instant>,
    /// The lengths of the last two intervals, newest first.
    intervals: [Duration; 2],
    /// The broker's traffic in them.
    recent: [TrafficCounts; 2],
    history: SampleHistory<v1::TrafficRates>,
    /// Only the topics that were written to in the last hour, or read in the last two intervals.
    topics: HashMap<TopicId, TopicTraffic>,
    /// The history of all other topics: a zero for every round.
    quiet: SampleSeries<f32>,
}

struct TopicTraffic {
    recent: [TrafficCounts; 2],
    written_records: SampleSeries<f32>,
}

impl Default for TrafficHistory {
    fn default() -> Self {
        Self {
            last_round: None,
            intervals: Default::default(),
            recent: Default::default(),
            history: SampleHistory::default(),
            topics: HashMap::new(),
            quiet: SampleSeries::new(DAY_INTERVAL_MS, LAST_HOUR_POINTS),
        }
    }
}

impl TrafficHistory {
    /// Adds every local topic's traffic since the previous round. The first round only starts the interval.
    pub(super) fn record(
        &mut self,
        now_ms: i64,
        taken: Instant,
        traffic: Vec<(TopicId, TrafficCounts)>,
    ) {
        let previous = self.last_round.replace(taken);
        let interval = previous.map(|previous| taken - previous);
        let Some(interval) = interval.filter(|interval| !interval.is_zero()) else {
            return;
        };
        let none = TrafficCounts::default();
        let (mut earlier, mut total) = (std::mem::take(&mut self.topics), none);
        for (id, counts) in traffic {
            total += counts;
            let mut topic = match earlier.remove(&id) {
                Some(topic) => topic,
                None if counts == none => continue,
                None => TopicTraffic {
                    recent: [none; 2],
                    written_records: self.quiet.clone(),
                },
            };
            topic.recent = [counts, topic.recent[0]];
            let written = per_second(&[counts], interval).written_records;
            topic.written_records.record(now_ms, written as f32);
            if topic.recent != [none; 2] || !topic.written_records.is_flat() {
                self.topics.insert(id, topic);
            }
        }
        self.quiet.record(now_ms, 0.0);
        self.history.record(now_ms, per_second(&[total], interval));
        self.intervals = [interval, self.intervals[0]];
        self.recent = [total, self.recent[0]];
    }

    pub(super) fn rates(&self, now: Instant) -> Option<v1::TrafficRates> {
        let is_known = !self.window().is_zero() && now - self.last_round? < RATES_AGE_MAX;
        is_known.then(|| per_second(&self.recent, self.window()))
    }

    pub(super) fn points(&self, span: v1::HistorySpan, now_ms: i64) -> Vec<v1::TrafficPoint> {
        let point = |(time_ms, rates)| v1::TrafficPoint {
            time_ms,
            rates: Some(rates),
        };
        self.history.points(span, now_ms).map(point).collect()
    }

    /// `None` if the topic had no traffic.
    pub(super) fn topic_rates(&self, topic: TopicId) -> Option<v1::TrafficRates> {
        let rates = per_second(&self.topics.get(&topic)?.recent, self.window());
        (rates != v1::TrafficRates::default()).then_some(rates)
    }

    pub(super) fn topic_last_hour(&self, topic: TopicId, now_ms: i64) -> Vec<f32> {
        let written = self.topics.get(&topic).map(|topic| &topic.written_records);
        written.map_or_else(Vec::new, |written| written.last_hour(now_ms, |rate| rate))
    }

    fn window(&self) -> Duration {
        self.intervals.iter().sum()
    }
}

fn per_second(counts: &[TrafficCounts], during: Duration) -> v1::TrafficRates {
    let rate = |of: fn(&TrafficCounts) -> u64| {
        counts.iter().map(of).sum::<u64>() as f64 / during.as_secs_f64()
    };
    v1::TrafficRates {
        written_records: rate(|counts| counts.produced_records),
        written_bytes: rate(|counts| counts.produced_bytes),
        read_records: rate(|counts| counts.fetched_records),
        read_bytes: rate(|counts| counts.fetched_bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_follow_the_traffic_and_a_quiet_topic_is_forgotten_after_an_hour() {
        let (start, topic) = (Instant::now(), TopicId::from_bytes([1; 16]));
        let round = |history: &mut TrafficHistory, round: u32, produced_records| {
            let counts = TrafficCounts {
                produced_records,
                ..TrafficCounts::default()
            };
            let taken = start + Duration::from_secs(10) * round;
            history.record(i64::from(round) * 10_000, taken, vec![(topic, counts)]);
            history.rates(taken).map(|rates| rates.written_records)
        };
        let mut history = TrafficHistory::default();
        assert_eq!(round(&mut history, 0, 999), None);
        assert_eq!(round(&mut history, 1, 0), Some(0.0));
        assert!(history.topics.is_empty());
        assert_eq!(round(&mut history, 2, 100), Some(5.0));
        assert_eq!(history.topic_rates(topic).unwrap().written_records, 5.0);
        assert_eq!(history.topic_last_hour(topic, 20_000), [5.0]);
        assert_eq!(history.rates(start + Duration::from_secs(100)), None);
        for number in 3..400 {
            round(&mut history, number, 0);
            assert_eq!(history.topics.is_empty(), number > 360, "round {number}");
        }
    }
}
