//! The report's rows: metrics and their targets.

use super::life::Load;
use crate::harness::{Bound, Pass};

/// A value derived from a pass.
#[derive(Clone, Copy)]
pub(super) struct Metric {
    pub(super) name: &'static str,
    pub(super) unit: &'static str,
    pub(super) of: fn(&Pass) -> f64,
}

const fn metric(name: &'static str, unit: &'static str, of: fn(&Pass) -> f64) -> Metric {
    Metric { name, unit, of }
}

const THROUGHPUT: Metric = metric("throughput", "GB/s", Pass::gigabytes_per_second);
const CPU: Metric = metric("broker CPU", "cpu-s/GB", Pass::cpu_seconds_per_gigabyte);
const RATE: Metric = metric("rate", "batches/s", Pass::batches_per_second);
const CPU_EACH: Metric = metric("broker CPU", "us/batch", Pass::cpu_microseconds_per_batch);
const P50: Metric = metric("p50", "us", Pass::p50);
const P99: Metric = metric("p99", "us", Pass::p99);
const P999: Metric = metric("p99.9", "us", Pass::p999);
const MEMORY: Metric = metric("memory afterwards", "MiB", |pass| {
    pass.server_memory.anonymous
});
/// Includes mapped files, whose pages belong to the page cache.
const RESIDENT: Metric = metric("memory and mapped files", "MiB", |pass| {
    pass.server_memory.all
});

/// Each row's load, metric and target for the ratio to Apache Kafka.
pub(super) const ROWS: &[(Load, Metric, Bound)] = &[
    (Load::Bulk, THROUGHPUT, Bound::AtLeast(4.0)),
    (Load::Bulk, CPU, Bound::AtMost(0.3)),
    (Load::AtRate, P50, Bound::None),
    (Load::AtRate, P99, Bound::AtMost(0.15)),
    (Load::AtRate, P999, Bound::AtMost(0.25)),
    (Load::Bulk, MEMORY, Bound::AtMost(0.04)),
    (Load::Bulk, RESIDENT, Bound::None),
    (Load::CatchUp, THROUGHPUT, Bound::None),
    (Load::CatchUp, CPU, Bound::None),
    (Load::Small, RATE, Bound::AtLeast(8.0)),
    (Load::Clients, RATE, Bound::None),
    (Load::Durable, RATE, Bound::AtLeast(15.0)),
    (Load::Durable, P99, Bound::None),
    (Load::Alone, P50, Bound::None),
    (Load::Alone, CPU_EACH, Bound::None),
];

/// The row that compares with the bare sink.
pub(super) const SINK_ROW: (Load, Metric, Bound) = (Load::Alone, CPU_EACH, Bound::AtMost(2.0));

impl Load {
    pub(super) fn target(self) -> &'static str {
        match self {
            Self::Bulk | Self::AtRate | Self::CatchUp => "P13",
            Self::Small | Self::Clients | Self::Durable | Self::Alone => "P14",
        }
    }

    pub(super) fn what(self) -> &'static str {
        match self {
            Self::Bulk => "produce 64 KiB batches, 64 in flight",
            Self::AtRate => "produce 64 KiB batches at 100 MB/s",
            Self::CatchUp => "read 2 GiB from the start",
            Self::Small => "produce 1 KiB batches, 64 in flight",
            Self::Clients => "produce 1 KiB batches, 64 clients",
            Self::Durable => "produce 1 KiB batches durably, 64 clients",
            Self::Alone => "produce 1 KiB batches, each alone",
        }
    }

    /// Whether batches are sent at a fixed rate, so that a broker can fall behind.
    pub(super) fn has_rate(self) -> bool {
        matches!(self, Self::AtRate | Self::Alone)
    }

    /// A hint for interpreting the load's figures.
    pub(super) fn note(self) -> &'static str {
        match self {
            Self::Bulk => "on one connection, whose requests Kafka takes one after the other",
            Self::AtRate => "counted from when a batch was due",
            Self::CatchUp => "from the page cache, 1 MiB a request, one in flight",
            Self::Small => "on one connection, whose requests Kafka takes one after the other",
            Self::Clients => "a connection for each client, with one batch in flight",
            Self::Durable => "durability=fsync here, flush.messages=1 there",
            Self::Alone => "2,000 a second; counted from when a batch was due",
        }
    }
}
