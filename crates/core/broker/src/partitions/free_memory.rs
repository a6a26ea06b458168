//! Returns free memory to the operating system: the allocator would keep it.
//!
//! Allocations block while memory is returned, so this happens only after most partitions have hibernated or a period
//! of load has ended. Load is detected from the process's CPU time, which covers every protocol and needs no counter on
//! the path of a batch.

use std::sync::Arc;
use std::time::Duration;

use replication::process::{blocking, cpu_time};
use replication::unmap_free_heap;

use crate::Broker;

const INTERVAL: Duration = Duration::from_secs(2);

/// The fewest Raft instances whose hibernation is worth returning memory for. Each takes about 150 KiB.
const FREED_MIN: usize = 128;

/// An interval with less CPU time than this is quiet.
const BUSY_MIN: Duration = Duration::from_millis(100);

/// A period of load has ended after this many calm intervals in a row. With default settings its partitions have
/// hibernated by then, except those in regular use.
const CALM_INTERVALS: u32 = 6;

/// Work that is too light to make any interval busy counts as load once it has taken this much CPU time in total.
const LIGHT_WORK_MAX: Duration = Duration::from_secs(10);

/// The CPU time used since the last period of load ended.
#[derive(Default)]
struct RecentWork {
    total: Duration,
    busiest_interval: Duration,
    calm_intervals: u32,
}

impl RecentWork {
    /// Adds the CPU time of an interval. Returns true once for each period of load, when it has ended or fallen to a
    /// quarter of its peak.
    fn has_ended_with(&mut self, used: Duration) -> bool {
        self.total += used;
        self.busiest_interval = used.max(self.busiest_interval);
        let has_fallen = self.busiest_interval >= BUSY_MIN && used <= self.busiest_interval / 4;
        let is_calm = has_fallen || (used < BUSY_MIN && self.total >= LIGHT_WORK_MAX);
        self.calm_intervals = if is_calm { self.calm_intervals + 1 } else { 0 };
        let has_ended = self.calm_intervals >= CALM_INTERVALS;
        if has_ended {
            *self = Self::default();
        }
        has_ended
    }
}

/// Runs until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut peak = 0;
    let mut work = RecentWork::default();
    let mut cpu = cpu_time();
    while broker.pause(INTERVAL).await {
        let open = broker.partitions.open().into_iter();
        let awake = open.filter(|it| it.partition.group.runs_raft()).count();
        peak = awake.max(peak);
        let have_hibernated = awake <= peak / 4 && peak - awake >= FREED_MIN;
        if have_hibernated {
            peak = awake;
        }
        let before = std::mem::replace(&mut cpu, cpu_time());
        let used = cpu.zip(before).map(|(now, then)| now.saturating_sub(then));
        if used.is_some_and(|used| work.has_ended_with(used)) || have_hibernated {
            // Fails only during runtime shutdown.
            let _ = blocking(unmap_free_heap).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The intervals, counted from 1, in which a load ends. A phase is a number of intervals and the ms of each.
    fn ends(phases: &[(usize, u64)]) -> Vec<usize> {
        let mut work = RecentWork::default();
        let used = phases.iter().flat_map(|&(count, ms)| vec![ms; count]);
        let ended = (1..)
            .zip(used)
            .filter(|(_, ms)| work.has_ended_with(Duration::from_millis(*ms)));
        ended.map(|(interval, _)| interval).collect()
    }

    #[test]
    fn memory_returns_once_after_each_load() {
        assert_eq!(ends(&[(4, 1_500), (96, 0), (1, 200), (99, 0)]), [10, 107]);
        assert_eq!(ends(&[(4, 2_000), (1_000, 400)]), [10]);
        assert_eq!(ends(&[(300, 50)]), [205]);
    }

    #[test]
    fn nothing_is_done_at_rest_under_load_or_in_a_short_pause() {
        assert!(ends(&[(10_000, 0)]).is_empty());
        assert!(ends(&[(10_000, 500)]).is_empty());
        assert!(ends(&[(9, 900), (5, 0), (9, 900), (5, 0)]).is_empty());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn work_is_seen_in_the_cpu_time() {
        let before = cpu_time().unwrap();
        let began = std::time::Instant::now();
        while cpu_time().unwrap() == before {
            assert!(began.elapsed() < Duration::from_secs(30));
        }
    }
}
