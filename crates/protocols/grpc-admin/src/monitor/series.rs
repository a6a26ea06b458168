//! History in memory: rings of points at multiples of an interval of the wall clock.

use std::collections::VecDeque;

use grpc_api::GrpcApiSettings;
use rpc::{InvalidField, v1};

/// The time between the points of an hour.
const HOUR_INTERVAL_MS: i64 = GrpcApiSettings::MONITOR_INTERVAL_DEFAULT.as_millis() as i64;
/// The time between the points of a day.
pub(super) const DAY_INTERVAL_MS: i64 = 300_000;
/// The points of a `last_hour`.
pub(super) const LAST_HOUR_POINTS: u16 = 12;
const HOUR_POINTS: u16 = 360;
pub(super) const DAY_POINTS: u16 = 288;

/// Validates a request's `span`.
pub(super) fn history_span(span: i32) -> Result<v1::HistorySpan, InvalidField> {
    v1::HistorySpan::try_from(span).map_err(|_| InvalidField::new("span", span, "a HistorySpan"))
}

/// Adds one `last_hour` to another. Both end now, and either may be shorter.
pub(super) fn add_last_hour(sums: &mut Vec<f32>, part: &[f32]) {
    while sums.len() < part.len() {
        sums.insert(0, 0.0);
    }
    for (sum, value) in sums.iter_mut().rev().zip(part.iter().rev()) {
        *sum += value;
    }
}

/// A value in a series. Default values take no memory until another value follows them.
pub(super) trait SeriesPoint: Copy + Default + PartialEq {
    /// Combines `self`, which stands for `count` samples of one interval, with the next sample.
    fn merge(self, count: u16, next: Self) -> Self;
}

/// The mean.
impl SeriesPoint for f32 {
    fn merge(self, count: u16, next: Self) -> Self {
        self + (next - self) / (f32::from(count) + 1.0)
    }
}

/// An hour with a point every 10 s, and a day with a point every 5 minutes.
#[derive(Clone, Debug)]
pub(super) struct SampleHistory<P> {
    hour: SampleSeries<P>,
    day: SampleSeries<P>,
}

impl<P: SeriesPoint> Default for SampleHistory<P> {
    fn default() -> Self {
        Self {
            hour: SampleSeries::new(HOUR_INTERVAL_MS, HOUR_POINTS),
            day: SampleSeries::new(DAY_INTERVAL_MS, DAY_POINTS),
        }
    }
}

impl<P: SeriesPoint> SampleHistory<P> {
    /// As [`SampleSeries::record`].
    pub(super) fn record(&mut self, now_ms: i64, point: P) {
        self.hour.record(now_ms, point);
        self.day.record(now_ms, point);
    }

    /// The points up to `now_ms` with their times, oldest first. A day's unfinished interval is left out.
    pub(super) fn points(
        &self,
        span: v1::HistorySpan,
        now_ms: i64,
    ) -> impl Iterator<Item = (i64, P)> {
        let series = match span {
            v1::HistorySpan::Hour => &self.hour,
            v1::HistorySpan::Day => &self.day,
        };
        let points = series.points(now_ms);
        points.take_while(move |(time_ms, _)| *time_ms <= now_ms)
    }

    /// As [`SampleSeries::last_hour`].
    pub(super) fn last_hour(&self, now_ms: i64, value: impl Fn(P) -> f32) -> Vec<f32> {
        self.day.last_hour(now_ms, value)
    }

    /// The bytes allocated for points: at most 648 of them.
    pub(super) fn heap_bytes(&self) -> usize {
        (self.hour.stored.capacity() + self.day.stored.capacity()) * size_of::<P>()
    }
}

/// The last `length` intervals. Step `n` is the interval that ends at `n * interval_ms`, inclusive.
#[derive(Clone, Debug)]
pub(super) struct SampleSeries<P> {
    interval_ms: i64,
    length: u16,
    newest: i64,
    /// The samples in the newest step.
    merged: u16,
    /// Bit `step % length` says whether the step has a point.
    known: [u64; 6],
    /// The steps up to `newest`. Known steps before these have the default value.
    stored: VecDeque<P>,
}

impl<P: SeriesPoint> SampleSeries<P> {
    /// Keeps at most 360 points. Allocates nothing.
    pub(super) fn new(interval_ms: i64, length: u16) -> Self {
        Self {
            interval_ms,
            length: length.min(HOUR_POINTS),
            newest: 0,
            merged: 0,
            known: [0; 6],
            stored: VecDeque::new(),
        }
    }

    /// Adds the sample of the round that began at the last multiple of 10 s. If the clock has jumped back, the points
    /// that are now in the future are dropped.
    pub(super) fn record(&mut self, now_ms: i64, point: P) {
        let step = self.step_at(now_ms);
        let point = match self.get(step).filter(|_| step == self.newest) {
            Some(earlier) => earlier.merge(self.merged, point),
            None => {
                self.move_to(step);
                point
            }
        };
        self.merged = self.merged.saturating_add(1);
        let (word, bit) = self.bit(step);
        self.known[word] |= bit;
        self.stored.pop_back();
        if !self.stored.is_empty() || point != P::default() {
            self.push(point);
        }
        while self.stored.front() == Some(&P::default()) {
            self.stored.pop_front();
        }
        if self.stored.is_empty() {
            self.stored = VecDeque::new();
        }
    }

    /// The points with their times, oldest first, including the unfinished interval.
    pub(super) fn points(&self, now_ms: i64) -> impl Iterator<Item = (i64, P)> {
        let last = self.step_at(now_ms);
        let steps = last - i64::from(self.length) + 1..=last;
        steps.filter_map(|step| Some((step * self.interval_ms, self.get(step)?)))
    }

    /// The values of up to 12 intervals, ending with the unfinished one; empty if all are 0. A gap repeats the value
    /// before it.
    pub(super) fn last_hour(&self, now_ms: i64, value: impl Fn(P) -> f32) -> Vec<f32> {
        if self.is_flat() {
            return Vec::new();
        }
        let last = self.step_at(now_ms);
        let mut values = Vec::new();
        for step in last - i64::from(LAST_HOUR_POINTS) + 1..=last {
            let previous = values.last().copied();
            values.extend(self.get(step).map(&value).or(previous));
        }
        if values.iter().all(|value| *value == 0.0) {
            return Vec::new();
        }
        values
    }

    /// Whether every point has the default value.
    pub(super) fn is_flat(&self) -> bool {
        self.stored.is_empty()
    }

    fn step_at(&self, now_ms: i64) -> i64 {
        let round_ms = now_ms - now_ms.rem_euclid(HOUR_INTERVAL_MS);
        (round_ms + self.interval_ms - 1).div_euclid(self.interval_ms)
    }

    fn get(&self, step: i64) -> Option<P> {
        let age = usize::try_from(self.newest - step).ok()?;
        let (word, bit) = self.bit(step);
        let is_known = age < usize::from(self.length) && self.known[word] & bit != 0;
        is_known.then(|| {
            self.stored
                .iter()
                .rev()
                .nth(age)
                .copied()
                .unwrap_or_default()
        })
    }

    fn bit(&self, step: i64) -> (usize, u64) {
        let index = step.rem_euclid(i64::from(self.length)) as usize;
        (index / 64, 1 << (index % 64))
    }

    /// Makes `step` the newest, and forgets the steps in between.
    fn move_to(&mut self, step: i64) {
        let passed = step.min(self.newest) + 1..=step.max(self.newest);
        for passed in passed.take(usize::from(self.length)) {
            let (word, bit) = self.bit(passed);
            self.known[word] &= !bit;
            if step < self.newest {
                self.stored.pop_back();
            } else if !self.stored.is_empty() {
                self.push(P::default());
            }
        }
        (self.newest, self.merged) = (step, 0);
    }

    /// Appends a point. The capacity doubles, but never exceeds the length.
    fn push(&mut self, point: P) {
        let (used, length) = (self.stored.len(), usize::from(self.length));
        if used == length {
            self.stored.pop_front();
        } else if used == self.stored.capacity() {
            self.stored.reserve_exact(used.max(4).min(length - used));
        }
        self.stored.push_back(point);
    }
}

#[cfg(test)]
mod tests {
    use v1::HistorySpan::{Day, Hour};

    use super::*;

    const START: i64 = 6_000_000 * DAY_INTERVAL_MS;

    fn at(round: i64) -> i64 {
        START + round * HOUR_INTERVAL_MS
    }

    fn recorded(samples: impl IntoIterator<Item = (i64, f32)>) -> SampleHistory<f32> {
        let mut history = SampleHistory::default();
        for (round, value) in samples {
            history.record(at(round) + 25, value);
        }
        history
    }

    fn hour(history: &SampleHistory<f32>, round: i64) -> Vec<(i64, f32)> {
        history.points(Hour, at(round)).collect()
    }

    #[test]
    fn gaps_stay_gaps_and_zeros_take_no_memory() {
        let mut history = recorded([(1, 0.0), (2, 0.0)]);
        assert_eq!(history.heap_bytes(), 0);
        history.record(at(4), 7.0);
        history.record(at(6), 0.0);
        let expected = [(at(1), 0.0), (at(2), 0.0), (at(4), 7.0), (at(6), 0.0)];
        assert_eq!(hour(&history, 6), expected);
    }

    #[test]
    fn two_days_of_samples_leave_an_hour_and_a_day() {
        let last = 2 * 8_640;
        let history = recorded((1..=last).map(|round| (round, round as f32)));
        let expected = (last - 359..=last).map(|round| (at(round), round as f32));
        assert_eq!(hour(&history, last), expected.collect::<Vec<_>>());
        assert_eq!(history.points(Day, at(last)).count(), 288);
        assert_eq!(history.heap_bytes(), 648 * 4);
        assert_eq!(hour(&history, last + 360), []);
    }

    #[test]
    fn a_days_point_merges_the_samples_since_the_previous_one() {
        let history = recorded([(1, 2.0), (30, 4.0), (61, 9.0)]);
        let day: Vec<_> = history.points(Day, at(61)).collect();
        assert_eq!(day, [(at(30), 3.0)]);
        assert_eq!(history.last_hour(at(61), |value| value), [3.0, 3.0, 9.0]);
    }

    #[test]
    fn a_jumping_clock_invents_no_points() {
        let back = recorded([(1, 1.0), (2, 2.0), (5, 5.0), (3, 3.0)]);
        assert_eq!(hour(&back, 9), [(at(1), 1.0), (at(2), 2.0), (at(3), 3.0)]);
        for far in [-1_000_000, 361, 1_000_000] {
            let history = recorded([(0, 1.0), (1, 2.0), (far, 3.0)]);
            assert_eq!(hour(&history, far), [(at(far), 3.0)]);
        }
    }
}
