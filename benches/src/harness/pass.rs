//! The result of one pass: a single run of one subject.

use std::time::Instant;

use super::{Latencies, Resident};

/// The totals of one pass. Unmeasured fields are zero or empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pass {
    /// Wall time from the first byte to the last response.
    pub(crate) seconds: f64,
    /// CPU time of the server's process alone, user and system.
    pub(crate) server_cpu_seconds: f64,
    /// The server's memory after the pass.
    pub(crate) server_memory: Resident,
    /// Bytes of batches transferred.
    pub(crate) bytes: u64,
    pub(crate) batches: u64,
    /// Latency per batch.
    pub(crate) latencies: Latencies,
}

impl Pass {
    /// A pass that ends now.
    pub(crate) fn since(start: Instant, batches: u64) -> Self {
        Self {
            seconds: start.elapsed().as_secs_f64(),
            batches,
            ..Self::default()
        }
    }

    /// The total of loads that ran at the same time. It lasts as long as the longest.
    pub(crate) fn together(passes: Vec<Self>) -> Self {
        let mut all = Self::default();
        for pass in passes {
            all.seconds = all.seconds.max(pass.seconds);
            all.bytes += pass.bytes;
            all.batches += pass.batches;
            all.latencies.merge(pass.latencies);
        }
        all
    }

    pub(crate) fn gigabytes_per_second(&self) -> f64 {
        self.bytes as f64 / 1e9 / self.seconds
    }

    pub(crate) fn cpu_seconds_per_gigabyte(&self) -> f64 {
        self.server_cpu_seconds / (self.bytes as f64 / 1e9)
    }

    pub(crate) fn batches_per_second(&self) -> f64 {
        self.batches as f64 / self.seconds
    }

    /// In microseconds.
    pub(crate) fn p50(&self) -> f64 {
        self.latencies.percentile(50.0)
    }

    /// In microseconds.
    pub(crate) fn mean(&self) -> f64 {
        self.latencies.mean()
    }

    /// In microseconds.
    pub(crate) fn p99(&self) -> f64 {
        self.latencies.percentile(99.0)
    }

    /// In microseconds.
    pub(crate) fn p999(&self) -> f64 {
        self.latencies.percentile(99.9)
    }

    pub(crate) fn cpu_microseconds_per_batch(&self) -> f64 {
        self.server_cpu_seconds * 1e6 / self.batches as f64
    }

    /// One line of progress output.
    pub(crate) fn summary(&self) -> String {
        let mut facts = Vec::new();
        if self.server_cpu_seconds > 0.0 && self.bytes > 0 {
            facts.push(format!("{:.3} cpu-s/GB", self.cpu_seconds_per_gigabyte()));
        }
        if self.bytes > 0 {
            facts.push(format!("{:.2} GB/s", self.gigabytes_per_second()));
        }
        if self.batches > 0 {
            facts.push(format!("{:.0} batches/s", self.batches_per_second()));
        }
        if !self.latencies.is_empty() {
            let [p50, p99, p999] = [self.p50(), self.p99(), self.p999()];
            facts.push(format!(
                "p50 {p50:.0} us p99 {p99:.0} us p99.9 {p999:.0} us"
            ));
        }
        if facts.is_empty() {
            facts.push(format!("{:.1} ms", self.seconds * 1e3));
        }
        facts.join(", ")
    }
}
