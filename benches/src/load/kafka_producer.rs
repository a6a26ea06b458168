//! A producer on the Kafka port: one batch in each request, a fixed number of requests in flight.

use std::collections::VecDeque;
use std::iter::repeat_n;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use kafka_wire::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};

use super::protocol::Producer;
use super::raw_tcp::WRITE_BYTES;
use crate::harness::{Latencies, Pass};
use crate::wire::{KafkaConnection, Route, kafka_frame};

/// `acks=all`: wait for all in-sync replicas.
const ACKS_ALL: i16 = -1;
const TIMEOUT_MS: i32 = 30_000;

/// Runs the load and waits for the last response.
pub(super) fn run(load: &Producer<'_>, server: Route) -> Result<Pass> {
    let frame = produce_request(load.topic, load.batch)?;
    // Write several requests at once, like the floor's sender. The others in flight keep the broker busy meanwhile.
    let at_a_time = (WRITE_BYTES / frame.len()).clamp(1, load.in_flight.div_ceil(4));
    let frames = frame.repeat(at_a_time);
    let mut connection = KafkaConnection::open(server)?;
    let mut in_flight = VecDeque::with_capacity(load.in_flight);
    let mut latencies = Latencies::default();
    let mut left = load.batches;
    let start = Instant::now();
    loop {
        while left > 0 && in_flight.len() + at_a_time <= load.in_flight {
            let now = at_a_time.min(usize::try_from(left)?);
            in_flight.extend(repeat_n(Instant::now(), now));
            connection.send(&frames[..now * frame.len()])?;
            left -= now as u64;
        }
        if in_flight.is_empty() {
            break;
        }
        for response in connection.responses::<ProduceRequest>()? {
            check(&response)?;
            let sent_at = in_flight.pop_front();
            latencies.record(sent_at.context("more answers than batches")?.elapsed());
        }
    }
    Ok(Pass {
        bytes: load.batches * load.batch.len() as u64,
        latencies,
        ..Pass::since(start, load.batches)
    })
}

/// A framed request that produces `batch` to partition 0 of a topic.
pub(super) fn produce_request(topic: &str, batch: &Bytes) -> Result<Vec<u8>> {
    produce_request_to(topic, &[0], batch)
}

/// A framed request that produces `batch` to each of the partitions.
pub(super) fn produce_request_to(
    topic: &str,
    partitions: &[i32],
    batch: &Bytes,
) -> Result<Vec<u8>> {
    kafka_frame(&unframed_request(topic, partitions, batch))
}

pub(super) fn unframed_request(topic: &str, partitions: &[i32], batch: &Bytes) -> ProduceRequest {
    let batch = |index: &i32| PartitionProduceData {
        index: *index,
        records: Some(batch.clone()),
    };
    let topic = TopicProduceData {
        name: topic.to_owned(),
        partition_data: partitions.iter().map(batch).collect(),
        ..TopicProduceData::default()
    };
    ProduceRequest {
        acks: ACKS_ALL,
        timeout_ms: TIMEOUT_MS,
        topic_data: vec![topic],
        ..ProduceRequest::default()
    }
}

/// Fails if the response contains an error or no partition.
pub(super) fn check(response: &ProduceResponse) -> Result<()> {
    let topic = response.responses.first();
    let answers = topic.map_or(&[][..], |topic| &topic.partition_responses);
    ensure!(!answers.is_empty(), "an answer without a partition");
    for answer in answers {
        let (code, message) = (answer.error_code, &answer.error_message);
        ensure!(code == 0, "a batch was refused: error {code} {message:?}");
    }
    Ok(())
}
