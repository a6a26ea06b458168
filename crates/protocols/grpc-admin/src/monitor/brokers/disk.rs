//! The data directory's file system: its size, and when it will be full.

use std::path::Path;

use grpc_api::numbers::count;
use model::limits::NEARLY_FULL;
use rpc::v1;

use crate::monitor::series::{DAY_INTERVAL_MS, DAY_POINTS, SampleSeries, SeriesPoint};

/// A forecast needs 30 minutes of history.
const POINTS_MIN: usize = 8;
/// The points of the last hour.
const RECENT_POINTS: usize = 12;
/// The history is cut into this many parts, and each must be fuller than the one before.
const PARTS: usize = 4;
/// Slower growth is noise.
const FORECAST_MS_MAX: f64 = 365.0 * 86_400_000.0;

/// The size and the free bytes. May block.
pub(super) fn disk_space(directory: &Path) -> Option<v1::DiskSpace> {
    let of = rustix::fs::statvfs(directory).ok()?;
    (of.f_blocks > 0).then(|| v1::DiskSpace {
        total_bytes: count(of.f_blocks.saturating_mul(of.f_frsize)),
        free_bytes: count(of.f_bavail.saturating_mul(of.f_frsize)),
        full_at_ms: None,
        nearly_full_since_ms: None,
    })
}

/// The fewest bytes in use during an interval.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct UsedBytes(i64);

impl SeriesPoint for UsedBytes {
    fn merge(self, _: u16, next: Self) -> Self {
        Self(self.0.min(next.0))
    }
}

pub(super) struct DiskHistory {
    used: SampleSeries<UsedBytes>,
    nearly_full_since_ms: Option<i64>,
}

impl Default for DiskHistory {
    fn default() -> Self {
        Self {
            used: SampleSeries::new(DAY_INTERVAL_MS, DAY_POINTS),
            nearly_full_since_ms: None,
        }
    }
}

impl DiskHistory {
    pub(super) fn record(&mut self, now_ms: i64, disk: v1::DiskSpace) {
        let used = UsedBytes(disk.total_bytes - disk.free_bytes);
        self.used.record(now_ms, used);
        self.observe(now_ms, disk);
    }

    /// Adds the forecast, and since when the disk has been nearly full.
    pub(super) fn complete(&mut self, now_ms: i64, disk: v1::DiskSpace) -> v1::DiskSpace {
        self.observe(now_ms, disk);
        let growth = self.growth(now_ms);
        let left_ms = growth.map(|growth| disk.free_bytes as f64 / growth);
        let left_ms = left_ms.filter(|left_ms| *left_ms < FORECAST_MS_MAX);
        v1::DiskSpace {
            full_at_ms: left_ms.map(|left_ms| now_ms + left_ms as i64),
            nearly_full_since_ms: self.nearly_full_since_ms,
            ..disk
        }
    }

    fn observe(&mut self, now_ms: i64, disk: v1::DiskSpace) {
        let used = (disk.total_bytes - disk.free_bytes) as f64;
        let is_nearly_full = used > NEARLY_FULL * disk.total_bytes as f64;
        let since_ms = self.nearly_full_since_ms.unwrap_or(now_ms);
        self.nearly_full_since_ms = is_nearly_full.then_some(since_ms);
    }

    /// Bytes per millisecond: the faster of the last day's growth and the last hour's. The hour counts only if all of
    /// it is above the earlier peak, since retention's sawtooth can also rise for an hour.
    fn growth(&self, now_ms: i64) -> Option<f64> {
        let points: Vec<_> = self.used.points(now_ms).collect();
        let (earlier, recent) = points.split_at(points.len().saturating_sub(RECENT_POINTS));
        let peak = earlier.iter().map(|(_, used)| used.0).max();
        let is_above = recent.iter().all(|(_, used)| Some(used.0) >= peak);
        let hour = Self::steady_growth(recent).filter(|_| is_above);
        hour.into_iter()
            .chain(Self::steady_growth(&points))
            .reduce(f64::max)
    }

    /// The slowest rise of troughs and peaks from one part of the points to the next. The sawtooth of retention raises
    /// neither, and a burst raises them only once.
    fn steady_growth(points: &[(i64, UsedBytes)]) -> Option<f64> {
        if points.len() < POINTS_MIN {
            return None;
        }
        let parts = points.rchunks_exact(points.len() / PARTS).take(PARTS);
        let parts = parts.filter_map(|part| {
            let used = part.iter().map(|(_, used)| used.0);
            Some((part.first()?.0, used.clone().min()?, used.max()?))
        });
        let parts: Vec<_> = parts.collect();
        let rises = parts
            .iter()
            .zip(parts.iter().skip(1))
            .map(|(later, earlier)| {
                let rise = (later.1 - earlier.1).min(later.2 - earlier.2);
                rise as f64 / (later.0 - earlier.0) as f64
            });
        rises.reduce(f64::min).filter(|growth| *growth > 0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: i64 = 60_000;
    const TOTAL: i64 = 10_000_000;

    /// The disk after a sample in each of so many minutes.
    fn after(minutes: i64, used: impl Fn(i64) -> i64) -> v1::DiskSpace {
        let disk = |minute| v1::DiskSpace {
            total_bytes: TOTAL,
            free_bytes: TOTAL - used(minute),
            ..v1::DiskSpace::default()
        };
        let mut history = DiskHistory::default();
        for minute in 1..=minutes {
            history.record(minute * MINUTE_MS, disk(minute));
        }
        history.complete(minutes * MINUTE_MS, disk(minutes))
    }

    #[test]
    fn steady_growth_is_forecast_after_half_an_hour_even_under_a_sawtooth() {
        assert_eq!(after(29, |minute| minute * 1_000).full_at_ms, None);
        let plain = after(40, |minute| minute * 1_000);
        let toothed = after(1_440, |minute| minute * 1_000 + minute % 60 * 5_000);
        for disk in [plain, toothed] {
            assert!((disk.full_at_ms.unwrap() - 10_000 * MINUTE_MS).abs() < MINUTE_MS);
        }
    }

    #[test]
    fn neither_retention_nor_a_burst_is_growth() {
        for period in [7, 60, 500, 1_200] {
            for phase in (0..period).step_by(13) {
                let disk = after(1_440, |minute| 1 + (minute + phase) % period * 5_000);
                assert_eq!(disk.full_at_ms, None, "period {period}, phase {phase}");
            }
        }
        for start in [0, 50, 100] {
            let disk = after(120, |minute| {
                minute + (minute - start).clamp(0, 20) * 200_000
            });
            assert_eq!(disk.full_at_ms, None, "burst at {start}");
        }
    }

    #[test]
    fn a_disk_is_nearly_full_since_it_last_became_so() {
        let disk = after(9, |minute| if minute == 4 { 8_400_000 } else { 8_600_000 });
        assert_eq!(disk.nearly_full_since_ms, Some(5 * MINUTE_MS));
    }

    #[test]
    fn a_runaway_after_a_flat_day_is_forecast() {
        let disk = after(1_510, |minute| 1_000_000 + (minute - 1_440).max(0) * 50_000);
        assert!((disk.full_at_ms.unwrap() - 1_620 * MINUTE_MS).abs() < MINUTE_MS);
    }
}
