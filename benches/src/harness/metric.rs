//! What a figure reads from a pass.

use super::Pass;

/// A value derived from a pass.
#[derive(Clone, Copy)]
pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) of: fn(&Pass) -> f64,
}

pub(crate) const fn metric(name: &'static str, unit: &'static str, of: fn(&Pass) -> f64) -> Metric {
    Metric { name, unit, of }
}

pub(crate) const THROUGHPUT: Metric = metric("throughput", "GB/s", Pass::gigabytes_per_second);
pub(crate) const CPU: Metric = metric("broker CPU", "cpu-s/GB", Pass::cpu_seconds_per_gigabyte);
pub(crate) const RATE: Metric = metric("rate", "batches/s", Pass::batches_per_second);
pub(crate) const CPU_EACH: Metric =
    metric("broker CPU", "us/batch", Pass::cpu_microseconds_per_batch);
pub(crate) const MESSAGE_RATE: Metric = metric("rate", "messages/s", RATE.of);
pub(crate) const TIME: Metric = metric("time", "ms", |pass| pass.seconds * 1e3);
pub(crate) const MEAN: Metric = metric("mean", "us", Pass::mean);
pub(crate) const P50: Metric = metric("p50", "us", Pass::p50);
pub(crate) const P99: Metric = metric("p99", "us", Pass::p99);
pub(crate) const P999: Metric = metric("p99.9", "us", Pass::p999);
pub(crate) const MEMORY: Metric = metric("memory afterwards", "MiB", |pass| {
    pass.server_memory.anonymous
});
/// Includes mapped files, whose pages belong to the page cache.
pub(crate) const RESIDENT: Metric = metric("memory and mapped files", "MiB", |pass| {
    pass.server_memory.all
});
