//! The report's rows: metrics and their targets.

use super::life::Load;
use crate::harness::Bound;
use crate::harness::metric::{
    CPU, CPU_EACH, MEMORY, Metric, P50, P99, P999, RATE, RESIDENT, THROUGHPUT,
};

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
