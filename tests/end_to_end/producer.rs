//! The client's producer: every record once, in the order of its key, where Kafka's rule puts it.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use model::batch::{Codec, Record};
use model::partitioner::partition_for_key;
use model::{Acks, Offset, PartitionIndex, TopicName};
use strandline_client::{
    BatchConsumer, BatchConsumerSettings, Client, Delivery, OutgoingRecord, ProduceError, Producer,
    ProducerClosed, ProducerSettings, Reason, RecordMetadata, TopicPartition,
};
use strandline_tests::harness::{Broker, words};
use tokio::task::unconstrained;
use tokio::time::timeout;

const PARTITIONS: u32 = 8;
const KEYS: usize = 300;
/// Long enough for whatever is read here.
const PATIENCE: Duration = Duration::from_secs(60);

fn topic(broker: &Broker, name: &str) -> TopicName {
    let partitions = PARTITIONS.to_string();
    let create = ["topic", "create", name, "--partitions", &partitions];
    broker.strand(&create).ok();
    TopicName::new(name).unwrap()
}

fn key_of(number: usize) -> String {
    format!("key-{}", number % KEYS)
}

async fn send_numbers(producer: &Producer, topic: &TopicName, numbers: usize) -> Vec<Delivery> {
    let mut deliveries = Vec::new();
    for number in 0..numbers {
        let record = OutgoingRecord::new(topic.clone())
            .key(key_of(number))
            .value(number.to_string());
        deliveries.push(producer.send(record).await.unwrap());
    }
    deliveries
}

/// The result, where there is one already.
fn result_of(delivery: Delivery) -> Option<Result<RecordMetadata, ProduceError>> {
    // Otherwise Tokio's cooperative budget would make a task that polls many deliveries yield.
    unconstrained(delivery).now_or_never()
}

/// Reads records, keyed by partition and offset.
async fn read(
    client: &Client,
    topic: &TopicName,
    records: usize,
) -> BTreeMap<(PartitionIndex, Offset), Record> {
    let starts = (0..PARTITIONS).map(|partition| {
        let partition = PartitionIndex::new(partition);
        let topic = topic.clone();
        (TopicPartition { topic, partition }, Offset::ZERO)
    });
    let settings = BatchConsumerSettings::default();
    let mut consumer = BatchConsumer::subscribe(client, starts, settings);
    let mut read = BTreeMap::new();
    while read.len() < records {
        let chunk = timeout(PATIENCE, consumer.next()).await;
        let chunk = chunk.expect("all records are there").unwrap().unwrap();
        for record in chunk.records() {
            let record = record.unwrap();
            let position = (chunk.partition.partition, record.offset);
            assert!(read.insert(position, record).is_none());
        }
    }
    read
}

/// Checks that each number is there once, on its key's partition, in the order of its key; returns where.
fn check(read: BTreeMap<(PartitionIndex, Offset), Record>, numbers: usize) -> Vec<(u32, Offset)> {
    let partitions = NonZeroU32::new(PARTITIONS).unwrap();
    let mut positions = vec![None; numbers];
    let mut last: BTreeMap<Bytes, usize> = BTreeMap::new();
    for ((partition, offset), record) in read {
        let (key, value) = (record.key.unwrap(), record.value.unwrap());
        let number: usize = std::str::from_utf8(&value).unwrap().parse().unwrap();
        assert_eq!(key, key_of(number));
        assert_eq!(partition, partition_for_key(&key, partitions));
        let before = last.insert(key, number);
        assert!(before.is_none_or(|before| before < number), "{number}");
        assert_eq!(positions[number].replace((partition.get(), offset)), None);
    }
    positions.into_iter().map(Option::unwrap).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn keyed_records_are_written_once_each_in_order_where_kafkas_rule_puts_them() {
    const RECORDS: usize = 10_000;
    let broker = Broker::start();
    let client = Client::connect(broker.grpc()).unwrap();
    for codec in Codec::ALL {
        let topic = topic(&broker, &format!("codec-{}", codec.number()));
        let settings = ProducerSettings {
            codec,
            // Several batches for each partition.
            batch_bytes: 8 << 10,
            ..ProducerSettings::default()
        };
        let producer = Producer::open(&client, settings);
        let deliveries = send_numbers(&producer, &topic, RECORDS).await;
        producer.flush().await;
        let results = deliveries.into_iter().map(|delivery| {
            let result = result_of(delivery);
            let metadata = result.expect("a flush waits for all results").unwrap();
            (metadata.partition.partition.get(), metadata.offset.unwrap())
        });
        let told: Vec<_> = results.collect();
        let found = check(read(&client, &topic, RECORDS).await, RECORDS);
        assert_eq!(told, found, "{codec}");
        producer.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_tiny_memory_lets_everything_through_however_long_batches_may_linger() {
    const RECORDS: usize = 1_000;
    let broker = Broker::start();
    let client = Client::connect(broker.grpc()).unwrap();
    let topic = topic(&broker, "tiny");
    let settings = ProducerSettings {
        memory_bytes: 2_000,
        linger: PATIENCE,
        ..ProducerSettings::default()
    };
    let producer = Producer::open(&client, settings);
    let sending = send_numbers(&producer, &topic, RECORDS);
    let deliveries = timeout(PATIENCE, sending).await.unwrap();
    let finished = deliveries.into_iter().filter_map(result_of);
    // The others may be under way: no more than memory holds.
    assert!(finished.count() >= RECORDS - 10);
    let clone = producer.clone();
    producer.close().await.unwrap();
    check(read(&client, &topic, RECORDS).await, RECORDS);
    let late = clone.send(OutgoingRecord::new(topic)).await;
    assert_eq!(late.unwrap_err(), ProducerClosed);
}

#[tokio::test]
async fn only_the_record_that_no_batch_may_hold_is_refused() {
    let broker = Broker::start();
    let client = Client::connect(broker.grpc()).unwrap();
    let create = words("topic create narrow --config max.message.bytes=2000");
    broker.strand(&create).ok();
    let narrow = TopicName::new("narrow").unwrap();
    let producer = Producer::open(&client, ProducerSettings::default());
    let mut deliveries = Vec::new();
    for number in 0..100 {
        let bytes = if number == 50 { 3_000 } else { 300 };
        let record = OutgoingRecord::new(narrow.clone()).value(vec![b'x'; bytes]);
        deliveries.push(producer.send(record).await.unwrap());
    }
    for (number, delivery) in deliveries.into_iter().enumerate() {
        match delivery.await {
            Ok(_) => assert_ne!(number, 50),
            Err(ProduceError::Refused(refusal)) => {
                assert!(
                    number == 50 && refusal.is(Reason::BatchTooLarge),
                    "{number}: {refusal}"
                );
            }
            Err(error) => panic!("{number}: {error}"),
        }
    }
}

#[tokio::test]
async fn a_missing_topic_is_created_and_without_acknowledgement_a_record_is_sent() {
    let broker = Broker::start();
    let client = Client::connect(broker.grpc()).unwrap();
    let settings = ProducerSettings {
        acks: Acks::None,
        ..ProducerSettings::default()
    };
    let producer = Producer::open(&client, settings);
    let topic = TopicName::new("new").unwrap();
    let record = OutgoingRecord::new(topic.clone()).value("first");
    let metadata = producer.send(record).await.unwrap().await.unwrap();
    assert_eq!((metadata.offset, metadata.durability), (None, None));
    producer.close().await.unwrap();
    let from = (metadata.partition, Offset::ZERO);
    let mut consumer = BatchConsumer::subscribe(&client, [from], BatchConsumerSettings::default());
    let chunk = timeout(PATIENCE, consumer.next()).await.unwrap();
    let records: Vec<_> = chunk.unwrap().unwrap().records().collect();
    assert_eq!(
        records[0].as_ref().unwrap().value.as_deref(),
        Some(&b"first"[..])
    );
}
