//! Reads a cluster's metrics.

use super::{Cluster, eventually, get};

impl Cluster {
    /// A series of one broker, 0 where it has none.
    pub fn metric(&self, id: u32, series: &str) -> u64 {
        let page = get(&self.http(id), "/metrics").expect("a broker that runs answers");
        let mut lines = page.body.lines();
        let value = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.map_or(0, |value| value.parse().expect("a number"))
    }

    /// Waits until this many replicas hibernate on each of the brokers.
    #[track_caller]
    pub fn await_hibernating(&self, ids: &[u32], replicas: u32) {
        let has_all =
            |id: &u32| self.metric(*id, "strandline_hibernating_partitions") == u64::from(replicas);
        let what = format!("{replicas} hibernating replicas on each of {ids:?}");
        eventually(&what, || ids.iter().all(has_all).then_some(()));
    }
}
