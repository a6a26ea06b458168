//! P3: the broker's instructions per batch of 655 records, against a one-record batch of the same size, on both ports.
//! Unlike a time, the count is insensitive to noise.
//!
//! The broker runs under a counter from start to exit, once with few batches and once with many. The difference is the
//! cost of the batches.

use std::fs;

use anyhow::{Context, Result};
use bytes::Bytes;

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::{Bound, Figure, Scratch};
use crate::load::{Producer, Protocol, batch_of, encoded_batch};
use crate::rivals::on_path;

const RECORDS: usize = 655;
/// Each record adds 5 to 7 bytes of overhead to its value.
const RECORD_VALUE_BYTES: usize = 93;
const FEW: u64 = 200;
/// Starting and stopping vary by the cost of about 100 batches.
const MANY: u64 = 10_200;

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let counter = Counter::find();
    let scratch = Scratch::new()?;
    let bytes = batch_of(RECORDS, RECORD_VALUE_BYTES, RECORD_VALUE_BYTES)?.len();
    let per_batch = |protocol, records| -> Result<f64> {
        let count = |batches| {
            // Encoded for each count, because the broker reads every record of a batch with an old timestamp.
            let batch = encoded_batch(bytes, records)?;
            counter.count(setup, &scratch, protocol, &batch, batches)
        };
        Ok((count(MANY)? - count(FEW)?) / (MANY - FEW) as f64)
    };
    let measure = |protocol: Protocol| -> Result<Figure> {
        let (many, one) = (per_batch(protocol, RECORDS)?, per_batch(protocol, 1)?);
        let unit = counter.unit();
        let what = format!(
            "{unit} per batch of {bytes} bytes on {protocol}, 655 records against 1, page-cache"
        );
        Ok(Figure::once("P3", what, many, unit)
            .over_once("one record of the same bytes", one)
            .with_bound(Bound::AtMost(1.1))
            .with_note(counter.note()))
    };
    Ok(vec![measure(Protocol::Grpc)?, measure(Protocol::Kafka)?])
}

#[derive(Clone, Copy)]
enum Counter {
    /// A simulated processor that serializes all threads.
    Callgrind,
    /// The fallback: CPU nanoseconds, which are noisy.
    CpuTime,
}

impl Counter {
    fn find() -> Self {
        match on_path("valgrind") {
            Some(_) => Self::Callgrind,
            None => Self::CpuTime,
        }
    }

    fn unit(self) -> &'static str {
        match self {
            Self::Callgrind => "instructions",
            Self::CpuTime => "CPU ns",
        }
    }

    fn note(self) -> &'static str {
        match self {
            Self::Callgrind => {
                "counted by valgrind --tool=callgrind, whose processor has no AVX-512: the CRC takes more there"
            }
            Self::CpuTime => "valgrind is not installed: CPU time instead",
        }
    }

    /// The total count for starting a broker, producing `batches` batches and stopping it.
    fn count(
        self,
        setup: &Setup,
        scratch: &Scratch,
        protocol: Protocol,
        batch: &Bytes,
        batches: u64,
    ) -> Result<f64> {
        let data = scratch.path().join("counted");
        let result = data.with_extension("count");
        let output = format!("--callgrind-out-file={}", result.display());
        let wrapper = match self {
            Self::Callgrind => vec!["valgrind", "-q", "--tool=callgrind", &output],
            Self::CpuTime => Vec::new(),
        };
        let broker = Broker::start_under(&wrapper, &setup.broker, &data)?;
        broker.create_topic("counted", 1, Durability::PageCache)?;
        let load = Producer {
            topic: "counted",
            batch,
            in_flight: 16,
            batches,
        };
        let pass = broker.measure_at(protocol, |address| load.run(protocol, address))?;
        broker.stop()?;
        fs::remove_dir_all(&data)?;
        let text = fs::read_to_string(&result).unwrap_or_default();
        let counted = match self {
            Self::Callgrind => {
                let total = text.lines().find_map(|line| line.strip_prefix("totals: "));
                total.and_then(|total| total.trim().parse().ok())
            }
            Self::CpuTime => Some(pass.server_cpu_seconds * 1e9),
        };
        let counted = counted.with_context(|| format!("no count in {}", result.display()))?;
        eprintln!("  {batches} batches: {counted:.0} {}", self.unit());
        Ok(counted)
    }
}
