//! Metrics of the data directory's file system.

use std::path::Path;

use ports::metric_text::MetricWriter;

/// Renders its size and free space, or nothing if `statvfs` fails.
pub(super) fn render(text: &mut String, data: &Path) {
    let Ok(of) = rustix::fs::statvfs(data) else {
        return;
    };
    let help = "Size of the data directory's file system in bytes.";
    let bytes = of.f_blocks.saturating_mul(of.f_frsize);
    MetricWriter::begin(text, "strandline_data_size_bytes", "gauge", help).add("", bytes);
    let help = "Free bytes on the data directory's file system.";
    let bytes = of.f_bavail.saturating_mul(of.f_frsize);
    MetricWriter::begin(text, "strandline_data_free_bytes", "gauge", help).add("", bytes);
}
