//! Produce responses keep the request order, and a retry gets the same result.

use kafka_wire::ErrorCode;
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::produce::ProduceRequest;
use model::ProducerId;
use model::batch::ProducerStamp;
use model::batch::{BatchBuilder, Codec};
use model::{Clock, Offset, SystemClock, Timestamp, TopicName};

use crate::stage::{Stage, batch, numbered, produce_request};

#[tokio::test]
async fn pipelined_requests_are_answered_in_order() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 2).await;
    let mut asked = Vec::new();
    for _ in 0..300 {
        let batches = vec![batch(&["a"]).to_bytes(), batch(&["b", "c"]).to_bytes()];
        asked.push(client.send(&produce_request("t", -1, batches), 9).await);
        // These use `acks=0` and get no response.
        let silent = produce_request("t", 0, vec![batch(&["d"]).to_bytes()]);
        client.send(&silent, 9).await;
    }
    let last = client.send(&MetadataRequest::default(), 12).await;
    for (at, to) in (0..).zip(asked) {
        let answer = client.answer::<ProduceRequest>(9, to).await;
        let partitions = &answer.responses[0].partition_responses;
        assert_eq!(partitions[0].error_code, 0, "{answer:?}");
        assert_eq!(
            (partitions[0].base_offset, partitions[1].base_offset),
            (2 * at, 2 * at)
        );
    }
    client.answer::<MetadataRequest>(12, last).await;
}

#[tokio::test]
async fn a_connection_that_moves_to_the_core_of_its_partition_loses_nothing() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    // The connection moves after 64 batches, once all responses are sent.
    for offset in 0..200 {
        let answer = client.produce("t", batch(&["a"]).to_bytes()).await;
        assert_eq!((answer.error_code, answer.base_offset), (0, offset));
    }
    let metadata = client.ask(&MetadataRequest::default(), 12).await;
    assert_eq!(metadata.topics.len(), 1);
}

#[tokio::test]
async fn a_retry_gets_the_original_offset_or_a_duplicate_error() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let nth = |base_sequence| {
        let id = ProducerId::new(7);
        let stamp = ProducerStamp {
            id,
            epoch: 0,
            base_sequence,
        };
        numbered(&["a"], stamp)
    };
    for sequence in 0..8 {
        assert_eq!(
            client.produce("t", nth(sequence)).await.base_offset,
            i64::from(sequence)
        );
    }
    for sequence in 3..8 {
        let again = client.produce("t", nth(sequence)).await;
        assert_eq!(
            (again.error_code, again.base_offset),
            (0, i64::from(sequence))
        );
    }
    let old = client.produce("t", nth(1)).await;
    assert_eq!(
        old.error_code,
        i16::from(ErrorCode::DuplicateSequenceNumber)
    );
    let gap = client.produce("t", nth(9)).await;
    assert_eq!(
        gap.error_code,
        i16::from(ErrorCode::OutOfOrderSequenceNumber)
    );
    assert_eq!(client.produce("t", nth(8)).await.base_offset, 8);
}

#[tokio::test]
async fn a_missing_topic_is_created_by_its_first_batch() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let answer = client.produce("new", batch(&["a"]).to_bytes()).await;
    assert_eq!((answer.error_code, answer.base_offset), (0, 0));
}

#[tokio::test]
async fn a_refused_batch_without_acks_closes_the_connection() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 2).await;
    let large = batch(&[&"x".repeat(1 << 20)]).to_bytes();
    let request = produce_request("t", 0, vec![large, batch(&["a"]).to_bytes()]);
    client.send(&request, 9).await;
    assert_eq!(client.next().await, None);
    // The other batch of the request was written.
    let mut other = stage.client().await;
    let next = vec![batch(&["a"]).to_bytes(), batch(&["b"]).to_bytes()];
    let answer = other.ask(&produce_request("t", -1, next), 9).await;
    let offsets = answer.responses[0].partition_responses.iter();
    assert_eq!(
        offsets.map(|one| one.base_offset).collect::<Vec<_>>(),
        [0, 1]
    );
}

#[tokio::test]
async fn fresh_records_outlive_retention_whatever_time_their_header_claims() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let (old, now) = (Timestamp::from_millis(1_700_000_000_000), SystemClock.now());
    // As kafkajs writes it where only the first record has a time of its own, and as Sarama did in every batch.
    for (codec, claimed) in [
        (Codec::None, old),
        (Codec::Gzip, old),
        (Codec::None, Timestamp::from_millis(-1)),
    ] {
        let mut builder = BatchBuilder::new(codec);
        builder.push(old, None, Some(b"old"), &[]);
        builder.push(now, None, Some(b"fresh"), &[]);
        let mut batch = builder.build().unwrap();
        batch.set_max_timestamp(claimed);
        assert_eq!(client.produce("t", batch.to_bytes()).await.error_code, 0);
        let topic = TopicName::new("t").unwrap();
        stage.broker.apply_retention(&topic).await.unwrap();
        let partitions = stage.broker.topic(&topic).unwrap().partitions;
        assert_eq!(
            partitions[0].log_start,
            Offset::ZERO,
            "{codec:?}, {claimed:?}"
        );
    }
}
