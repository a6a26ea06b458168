//! Latency histograms and benchmark output.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use hdrhistogram::Histogram;
use serde::Serialize;

use crate::failure::CliError;
use crate::output::{write_json, write_line, write_table};
use crate::session::CliSession;

/// Latencies up to an hour, in nanoseconds, with three significant digits.
const NANOS_MAX: u64 = 3_600_000_000_000;
const DIGITS: u8 = 3;

#[derive(Debug)]
pub(super) struct Latencies(Histogram<u64>);

impl Latencies {
    pub(super) fn new() -> Result<Self, CliError> {
        Histogram::new_with_bounds(1, NANOS_MAX, DIGITS)
            .map(Self)
            .map_err(|error| CliError::failed("NO_HISTOGRAM", error.to_string()))
    }

    pub(super) fn record(&mut self, latency: Duration) {
        self.0
            .saturating_record(u64::try_from(latency.as_nanos()).unwrap_or(NANOS_MAX));
    }

    fn quantile_ms(&self, quantile: f64) -> f64 {
        to_ms(self.0.value_at_quantile(quantile))
    }
}

#[derive(Debug)]
pub(super) struct BenchResult {
    pub(super) records: u64,
    pub(super) batches: u64,
    pub(super) bytes: u64,
    took: Duration,
    pub(super) latencies: Latencies,
}

#[derive(Debug, Serialize)]
struct MeasuredJson<'a> {
    topic: &'a str,
    records: u64,
    batches: u64,
    bytes: u64,
    seconds: f64,
    records_per_second: f64,
    megabytes_per_second: f64,
    latency_ms: LatencyJson,
}

#[derive(Debug, Serialize)]
struct LatencyJson {
    mean: f64,
    p50: f64,
    p90: f64,
    p99: f64,
    #[serde(rename = "p99.9")]
    p99_9: f64,
    max: f64,
}

impl BenchResult {
    pub(super) fn new() -> Result<Self, CliError> {
        Ok(Self {
            records: 0,
            batches: 0,
            bytes: 0,
            took: Duration::ZERO,
            latencies: Latencies::new()?,
        })
    }

    /// Runs the streams together and merges their results.
    pub(super) async fn of_all(
        streams: impl Iterator<Item: Future<Output = Result<Self, CliError>>>,
    ) -> Result<Self, CliError> {
        let (began, mut total) = (Instant::now(), Self::new()?);
        let measured = tokio::select! {
            measured = join_all(streams) => measured,
            _ = tokio::signal::ctrl_c() => return Err(CliError::failed("INTERRUPTED", "interrupted")),
        };
        for stream in measured {
            let stream = stream?;
            total.records += stream.records;
            total.batches += stream.batches;
            total.bytes += stream.bytes;
            // Cannot fail, because both histograms have the same bounds.
            let _ = total.latencies.0.add(&stream.latencies.0);
        }
        total.took = began.elapsed();
        Ok(total)
    }

    /// Prints the results. `of` is the heading of the latency column.
    pub(super) fn show(&self, topic: &str, of: &str, session: &CliSession) -> Result<(), CliError> {
        let seconds = self.took.as_secs_f64().max(f64::MIN_POSITIVE);
        let (records_per_second, megabytes_per_second) = (
            self.records as f64 / seconds,
            self.bytes as f64 / 1e6 / seconds,
        );
        let latency = LatencyJson {
            mean: self.latencies.0.mean() / 1e6,
            p50: self.latencies.quantile_ms(0.5),
            p90: self.latencies.quantile_ms(0.9),
            p99: self.latencies.quantile_ms(0.99),
            p99_9: self.latencies.quantile_ms(0.999),
            max: to_ms(self.latencies.0.max()),
        };
        if session.json() {
            return write_json(&MeasuredJson {
                topic,
                records: self.records,
                batches: self.batches,
                bytes: self.bytes,
                seconds,
                records_per_second,
                megabytes_per_second,
                latency_ms: latency,
            });
        }
        write_line(&format!(
            "{} records in {} batches, {:.1} MB in {seconds:.2} s: {records_per_second:.0} records/s, {megabytes_per_second:.1} MB/s",
            self.records,
            self.batches,
            self.bytes as f64 / 1e6,
        ))?;
        write_line("")?;
        let rows = [
            ("p50", latency.p50),
            ("p90", latency.p90),
            ("p99", latency.p99),
            ("p99.9", latency.p99_9),
            ("max", latency.max),
        ];
        let rows = rows.map(|(name, ms)| [name.to_owned(), format!("{ms:.3} ms")]);
        write_table(["LATENCY", of], rows)
    }
}

fn to_ms(nanos: u64) -> f64 {
    nanos as f64 / 1e6
}
