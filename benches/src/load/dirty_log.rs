//! Fills a partition with work for a cleaner.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use model::batch::{BatchBuilder, Codec};
use model::clock::{Clock, SystemClock};

use super::kafka_consumer::count_records;
use super::kafka_producer::unframed_request;
use super::kafka_retry::produce;
use crate::harness::SplitMix64;
use crate::wire::KafkaConnection;

const BATCH_BYTES: usize = 64 << 10;
/// Above the default `segment.ms`. Kafka cleans no active segment, and rolls by the records' timestamps.
const AGE: Duration = Duration::from_secs(8 * 24 * 3600);

/// Each key once, then keys at random, so that the cleaner must rewrite most batches. Keys have eight bytes.
#[derive(Clone, Copy)]
pub(crate) struct DirtyLog {
    pub(crate) keys: usize,
    pub(crate) records: usize,
    pub(crate) value_bytes: usize,
}

impl DirtyLog {
    /// Writes the records to partition 0 and returns their bytes. One more, with a key of its own, makes Kafka roll.
    pub(crate) fn write(self, server: SocketAddr, topic: &str) -> Result<u64> {
        let mut connection = KafkaConnection::open(server)?;
        let mut send = |builder: BatchBuilder| -> Result<u64> {
            let batch = builder.build()?.to_bytes();
            produce(&mut connection, &unframed_request(topic, &[0], &batch))?;
            Ok(batch.len() as u64)
        };
        let (now, value) = (SystemClock.now(), vec![b'v'; self.value_bytes]);
        let mut random = SplitMix64(1);
        let repeated = (self.keys..self.records).map(|_| random.below(self.keys));
        let mut keys = (0..self.keys).chain(repeated).peekable();
        let mut bytes = 0;
        while keys.peek().is_some() {
            let mut builder = BatchBuilder::new(Codec::None);
            while builder.plain_bytes() < BATCH_BYTES
                && let Some(key) = keys.next()
            {
                let key = (key as u64).to_be_bytes();
                builder.push(now.minus(AGE), Some(&key), Some(&value), &[]);
            }
            bytes += send(builder)?;
        }
        let mut last = BatchBuilder::new(Codec::None);
        last.push(now, Some(b"last"), Some(&value), &[]);
        send(last)?;
        Ok(bytes)
    }

    /// Fails unless as many records are left as there are keys.
    pub(crate) fn check_cleaned(self, server: SocketAddr, topic: &str) -> Result<()> {
        let (left, keys) = (count_records(server, topic)?, self.keys + 1);
        ensure!(left == keys, "{left} records are left for {keys} keys");
        Ok(())
    }
}
