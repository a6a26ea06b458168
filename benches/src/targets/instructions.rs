//! P3: the broker's instructions per batch of 655 records, against a one-record batch of the same size, on both ports.
//! Unlike a time, the count is insensitive to noise.
//!
//! The broker runs under a counter from start to exit, once with few batches and once with many. The difference is the
//! cost of the batches.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use bytes::Bytes;

use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::{Bound, Figure, Scratch, Spread};
use crate::load::{Producer, Protocol, batch_of, encoded_batch};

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
        Ok(figure(counter, protocol, bytes, many, one))
    };
    Ok(vec![measure(Protocol::Grpc)?, measure(Protocol::Kafka)?])
}

fn figure(counter: Counter, protocol: Protocol, batch_bytes: usize, many: f64, one: f64) -> Figure {
    Figure {
        target: "P3",
        what: format!(
            "{} per batch of {batch_bytes} bytes on {protocol}, 655 records against 1, page-cache",
            counter.unit(),
        ),
        measured: Spread::single(many),
        unit: counter.unit(),
        floor_is: "one record of the same bytes",
        floor: Some(Spread::single(one)),
        compared: Spread::single(many / one),
        compared_unit: "x",
        bound: Bound::AtMost(1.1),
        note: counter.note().to_owned(),
    }
}

#[derive(Clone, Copy)]
enum Counter {
    /// The hardware counter.
    Perf,
    /// A simulated processor that serializes all threads.
    Callgrind,
    /// The fallback: CPU nanoseconds, which are noisy.
    CpuTime,
}

impl Counter {
    fn find() -> Self {
        let says = |program: &str, arguments: &[&str]| {
            let output = Command::new(program)
                .args(arguments)
                .stdin(Stdio::null())
                .output();
            output.ok().map(|output| {
                String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
            })
        };
        let perf = says("perf", &["stat", "-x", ",", "-e", "instructions:u", "true"]);
        if perf.is_some_and(|said| said.starts_with(|first: char| first.is_ascii_digit())) {
            Self::Perf
        } else if says("valgrind", &["--version"]).is_some() {
            Self::Callgrind
        } else {
            Self::CpuTime
        }
    }

    fn unit(self) -> &'static str {
        match self {
            Self::Perf | Self::Callgrind => "instructions",
            Self::CpuTime => "CPU ns",
        }
    }

    fn note(self) -> &'static str {
        match self {
            Self::Perf => "counted by perf stat -e instructions:u",
            Self::Callgrind => {
                "counted by valgrind --tool=callgrind, whose processor has no AVX-512: the CRC takes more there"
            }
            Self::CpuTime => "neither perf counters nor valgrind here: CPU time instead",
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
        let wrapper = self.wrapper(&result);
        let wrapper: Vec<_> = wrapper.iter().map(String::as_str).collect();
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
            Self::Perf => first_number(text.lines().find(|line| line.contains("instructions"))),
            Self::Callgrind => {
                first_number(text.lines().find_map(|line| line.strip_prefix("totals: ")))
            }
            Self::CpuTime => Some(pass.server_cpu_seconds * 1e9),
        };
        let counted = counted.with_context(|| format!("no count in {}", result.display()))?;
        eprintln!("  {batches} batches: {counted:.0} {}", self.unit());
        Ok(counted)
    }

    fn wrapper(self, result: &Path) -> Vec<String> {
        let result = result.display();
        match self {
            Self::Perf => format!("perf stat -x , -e instructions:u -o {result} --"),
            Self::Callgrind => {
                format!("valgrind -q --tool=callgrind --callgrind-out-file={result}")
            }
            Self::CpuTime => String::new(),
        }
        .split_whitespace()
        .map(str::to_owned)
        .collect()
    }
}

/// Parses the digits at the start of a line.
fn first_number(line: Option<&str>) -> Option<f64> {
    let line = line?;
    let digits = line.find(|c: char| !c.is_ascii_digit());
    line.get(..digits.unwrap_or(line.len()))?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_read_from_the_start_of_its_line() {
        assert_eq!(first_number(Some("1234,,instructions:u,5")), Some(1234.0));
        assert_eq!(first_number(Some("987")), Some(987.0));
        assert_eq!(first_number(Some("<not supported>")), None);
        assert_eq!(first_number(None), None);
    }
}
