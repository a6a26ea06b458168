//! Kafka's Java producer and consumer, with their defaults, in a process that stays warm between passes.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::apache_kafka::ApacheKafka;
use crate::harness::{Child, Pass};

pub(crate) struct TailingClients(Child);

impl TailingClients {
    pub(crate) fn start(
        kafka: &ApacheKafka,
        home: &Path,
        server: SocketAddr,
        topic: &str,
    ) -> Result<Self> {
        let source = home.join("Tailing.java");
        fs::write(&source, include_str!("tailing/Tailing.java"))?;
        let mut java = kafka.java();
        java.arg(source).args([&server.to_string(), topic]);
        let (process, ()) = Child::start(&mut java, |line| (line == "ready").then_some(()))?;
        Ok(Self(process))
    }

    /// Sends records with different keys, and times each from `send` to `poll`. The pass counts them as its batches.
    pub(crate) fn run(&mut self, records: u64, per_second: u64) -> Result<Pass> {
        let (began, mut pass) = (Instant::now(), Pass::default());
        for nanoseconds in self
            .0
            .ask(&format!("{records} {per_second}"))?
            .split_whitespace()
        {
            pass.latencies
                .record(Duration::from_nanos(nanoseconds.parse()?));
            pass.batches += 1;
        }
        ensure!(
            pass.batches == records,
            "{} of {records} records were timed",
            pass.batches
        );
        pass.seconds = began.elapsed().as_secs_f64();
        Ok(pass)
    }
}
