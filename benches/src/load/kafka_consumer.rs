//! An unthrottled Kafka consumer that does not decode batches.
//!
//! Like Kafka's own client, it keeps one fetch in flight, and it uses that client's default size limits.

use std::net::SocketAddr;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use kafka_wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData,
};
use model::batch::{Batch, BatchHeader, HEADER_BYTES};

use super::CatchUp;
use crate::harness::Pass;
use crate::wire::{KafkaConnection, Route};

/// `max.partition.fetch.bytes`.
const PARTITION_BYTES: i32 = 1 << 20;
/// `fetch.max.bytes`.
const RESPONSE_BYTES: i32 = 50 << 20;
/// `fetch.max.wait.ms`.
const WAIT_MS: i32 = 500;
/// Upper bound on a response's overhead around a partition's batches.
const AROUND_BYTES: usize = 4 << 10;
const READ_UNCOMMITTED: i8 = 0;
const READ_COMMITTED: i8 = 1;

/// Reads until `load.bytes` are received.
pub(super) fn run(load: &CatchUp<'_>, server: Route) -> Result<Pass> {
    read(load, server, READ_UNCOMMITTED)
}

impl CatchUp<'_> {
    /// Reads with `read_committed` on the Kafka port. Aborted batches count, since it is the client that drops them.
    pub(crate) fn run_committed(&self, server: SocketAddr) -> Result<Pass> {
        read(self, server.into(), READ_COMMITTED)
    }
}

fn read(load: &CatchUp<'_>, server: Route, isolation_level: i8) -> Result<Pass> {
    let partitions = usize::try_from(load.partitions)?;
    let most_bytes = (partitions * PARTITION_BYTES as usize).min(RESPONSE_BYTES as usize);
    let mut connection = KafkaConnection::open_for(server, most_bytes + AROUND_BYTES)?;
    let (mut received, mut offsets) = (0, vec![0; partitions]);
    let start = Instant::now();
    while received < load.bytes {
        let response = connection.call(&FetchRequest {
            isolation_level,
            ..request(load.topic, &offsets)
        })?;
        let before = received;
        for partition in partitions_of(response)? {
            let offset = offsets.get_mut(usize::try_from(partition.partition_index)?);
            let offset = offset.context("a partition that was not asked for")?;
            // Decoded records are always one contiguous piece.
            let pieces = partition.records.unwrap_or_default().0;
            let Some(piece) = pieces.first() else {
                continue;
            };
            if let Some((whole_bytes, end_offset)) = whole_batches(piece)? {
                received += whole_bytes as u64;
                *offset = end_offset;
            }
        }
        let bytes = load.bytes;
        ensure!(
            received > before,
            "the log ended after {received} of {bytes} bytes"
        );
    }
    Ok(Pass {
        bytes: received,
        ..Pass::since(start, 0)
    })
}

/// The number of records in partition 0, without markers.
pub(super) fn count_records(server: SocketAddr, topic: &str) -> Result<usize> {
    let mut connection = KafkaConnection::open_for(server, PARTITION_BYTES as usize)?;
    let (mut records, mut offset) = (0, 0);
    loop {
        let response = connection.call(&request(topic, &[offset]))?;
        let partition = partitions_of(response)?.pop().context("no partition")?;
        let mut batches = partition
            .records
            .unwrap_or_default()
            .0
            .pop()
            .unwrap_or_default();
        let before = offset;
        while let Ok(batch) = Batch::split_off(&mut batches) {
            offset = i64::try_from(batch.header().end_offset().get())?;
            if !batch.header().is_control() {
                records += usize::try_from(batch.header().record_count())?;
            }
        }
        if offset >= partition.high_watermark {
            return Ok(records);
        }
        ensure!(offset > before, "no batch follows offset {offset}");
    }
}

/// A fetch request from `offsets`, indexed by partition.
fn request(topic: &str, offsets: &[i64]) -> FetchRequest {
    let partition = |(partition, fetch_offset): (i32, &i64)| FetchPartition {
        partition,
        fetch_offset: *fetch_offset,
        partition_max_bytes: PARTITION_BYTES,
        ..FetchPartition::default()
    };
    let topic = FetchTopic {
        topic: topic.to_owned(),
        partitions: (0..).zip(offsets).map(partition).collect(),
        ..FetchTopic::default()
    };
    FetchRequest {
        max_wait_ms: WAIT_MS,
        min_bytes: 1,
        max_bytes: RESPONSE_BYTES,
        topics: vec![topic],
        ..FetchRequest::default()
    }
}

/// The partitions of the response's only topic.
fn partitions_of(response: FetchResponse) -> Result<Vec<PartitionData>> {
    let error = response.error_code;
    ensure!(error == 0, "cannot read: error {error}");
    let topic = response.responses.into_iter().next();
    let partitions = topic.context("a response without the topic")?.partitions;
    for partition in &partitions {
        let (error, index) = (partition.error_code, partition.partition_index);
        ensure!(error == 0, "cannot read partition {index}: error {error}");
    }
    Ok(partitions)
}

/// The total size and end offset of the complete batches, or `None` if there are none. Apache Kafka may truncate the
/// last batch. Reads only the batch headers.
fn whole_batches(batches: &[u8]) -> Result<Option<(usize, i64)>> {
    let (mut bytes, mut found) = (0, None);
    while batches.len() >= bytes + HEADER_BYTES {
        let header = BatchHeader::parse(&batches[bytes..])?;
        bytes += header.total_bytes();
        if bytes > batches.len() {
            break;
        }
        found = Some((bytes, i64::try_from(header.end_offset().get())?));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::encoded_batch;

    #[test]
    fn reading_goes_on_behind_the_last_whole_batch() {
        let batches = [(200, 1), (900, 7)].map(|(bytes, records)| encoded_batch(bytes, records));
        let batches = batches.map(Result::unwrap).concat();
        // Both start at offset 0, as a producer sends them.
        assert_eq!(whole_batches(&batches).unwrap(), Some((1_100, 7)));
        assert_eq!(whole_batches(&[]).unwrap(), None);
        // Truncate the second batch in its records, then in its header.
        assert_eq!(whole_batches(&batches[..1_000]).unwrap(), Some((200, 1)));
        assert_eq!(whole_batches(&batches[..210]).unwrap(), Some((200, 1)));
    }
}
