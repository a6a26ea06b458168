use bytes::BytesMut;
use model::batch::{BatchBuilder, Codec};
use model::{PartitionIndex, Term, Timestamp, TopicName};
use rpc::v1;

use super::*;
use crate::batch_consumer::Chunk;

fn batch(offset: u64, value: &str) -> BytesMut {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(Timestamp::from_millis(0), None, Some(value.as_bytes()), &[]);
    let mut batch = batch.build().unwrap();
    batch.stamp(Offset::new(offset), Term::new(1).unwrap());
    BytesMut::from(&batch.to_bytes()[..])
}

#[tokio::test]
async fn a_damaged_batch_and_later_ones_are_fetched_again() {
    let client = Client::connect("127.0.0.1:1").unwrap();
    let partition = TopicPartition {
        topic: TopicName::new("t").unwrap(),
        partition: PartitionIndex::new(0),
    };
    let start = [(partition.clone(), Offset::ZERO)];
    let mut consumer = Consumer::assign(&client, start, ConsumerSettings::default());
    let mut batches = [batch(0, "a"), batch(1, "b"), batch(2, "c")];
    let last = batches[1].len() - 1;
    batches[1][last] ^= 1;
    let result = v1::FetchResult {
        topic: "t".to_owned(),
        next_offset: 3,
        high_watermark: 3,
        batches: batches.map(BytesMut::freeze).to_vec(),
        ..v1::FetchResult::default()
    };
    let chunk = Chunk::read(partition.clone(), Offset::ZERO, result).unwrap();
    consumer.ready = Some(chunk.into_records());
    let first = consumer.take_ready().unwrap().unwrap();
    assert_eq!(first.value.unwrap(), "a");
    let error = consumer.take_ready().unwrap_err();
    assert!(matches!(error, ConsumeError::Damaged(_)), "{error}");
    assert_eq!(consumer.position(&partition), Some(Offset::new(1)));
    assert!(consumer.ready.is_none() && consumer.batches.is_reading());
}

#[tokio::test]
async fn a_commit_whose_task_is_cancelled_fails_and_its_offsets_stay_uncommitted() {
    let client = Client::connect("127.0.0.1:1").unwrap();
    let partition = TopicPartition {
        topic: TopicName::new("t").unwrap(),
        partition: PartitionIndex::new(0),
    };
    let offsets = Offsets::from([(partition, Offset::new(3))]);
    let mut consumer = Consumer::assign(&client, offsets.clone(), ConsumerSettings::default());
    // As when its runtime shuts down.
    let task = tokio::spawn(std::future::pending());
    task.abort();
    assert!(consumer.end_commit((offsets.clone(), task.await)).is_err());
    assert_eq!(consumer.progress.uncommitted(|_| true), offsets);
}
