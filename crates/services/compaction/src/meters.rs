//! The cleaner's counters.

use metrics::{Counter, counter, describe_counter};

#[derive(Clone)]
pub(crate) struct CleanerMeters {
    pub(crate) passes: Counter,
    pub(crate) failures: Counter,
    pub(crate) dirty_bytes: Counter,
    pub(crate) written_bytes: Counter,
    pub(crate) removed_records: Counter,
}

impl CleanerMeters {
    pub(crate) fn new() -> Self {
        let of = |name: &'static str, help: &'static str| {
            describe_counter!(name, help);
            counter!(name)
        };
        Self {
            passes: of(
                "strandline_cleaner_passes_total",
                "Completed passes of the cleaner over one replica.",
            ),
            failures: of(
                "strandline_cleaner_failures_total",
                "Attempts to clean a replica that failed.",
            ),
            dirty_bytes: of(
                "strandline_cleaner_dirty_bytes_total",
                "Bytes of segments that the cleaner has compacted.",
            ),
            written_bytes: of(
                "strandline_cleaner_written_bytes_total",
                "Bytes of batches that the cleaner has written to settled files.",
            ),
            removed_records: of(
                "strandline_cleaner_removed_records_total",
                "Superseded records and expired tombstones that the cleaner has removed.",
            ),
        }
    }
}
