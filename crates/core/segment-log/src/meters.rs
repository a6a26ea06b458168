//! Metric handles for disk latency and failures.

use metrics::{Counter, Histogram, counter, histogram};

pub(crate) struct DiskMeters {
    /// The time to write contiguous entries to one segment, without syncing them.
    pub(crate) append_seconds: Histogram,
    /// The time to sync a segment or the append journal.
    pub(crate) sync_seconds: Histogram,
    /// Logs stopped permanently by a failed write or sync.
    pub(crate) failed_syncs: Counter,
}

impl DiskMeters {
    /// Registers the metrics with the current recorder.
    pub(crate) fn new() -> Self {
        Self {
            append_seconds: histogram!("strandline_append_seconds"),
            sync_seconds: histogram!("strandline_sync_seconds"),
            failed_syncs: counter!("strandline_failed_syncs_total"),
        }
    }
}
