//! One client shared by a whole program: a consumer that does not read blocks no other user.

use bytes::Bytes;
use model::batch::{BatchBuilder, Codec};
use model::{Offset, PartitionIndex, Timestamp, TopicName};
use strandline_client::{
    BatchConsumer, BatchConsumerSettings, BatchProducer, BatchProducerSettings, Client, Delivered,
    OutgoingBatch, TopicPartition,
};
use strandline_tests::harness::Broker;

const PARTITION: PartitionIndex = PartitionIndex::new(0);

fn batch(topic: &TopicName, value: Bytes) -> OutgoingBatch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(Timestamp::from_millis(1), None, Some(&value), &[]);
    OutgoingBatch::encoded(topic.clone(), PARTITION, &builder.build().unwrap())
}

#[tokio::test]
async fn consumers_that_are_slow_to_read_hold_up_no_acknowledgement() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "backlog"]).ok();
    broker.strand(&["topic", "create", "answers"]).ok();
    let client = Client::connect(broker.grpc()).unwrap();
    let producer = BatchProducer::open(&client, BatchProducerSettings::default());
    let backlog = TopicName::new("backlog").unwrap();
    let large = Bytes::from(vec![b'x'; 1_000_000]);
    for _ in 0..20 {
        let sent = producer.send(batch(&backlog, large.clone())).await.unwrap();
        sent.await.unwrap();
    }
    let mut consumers = Vec::new();
    for _ in 0..3 {
        let from = TopicPartition {
            topic: backlog.clone(),
            partition: PARTITION,
        };
        let settings = BatchConsumerSettings::default();
        let mut consumer = BatchConsumer::subscribe(&client, [(from, Offset::ZERO)], settings);
        consumer.next().await.unwrap().unwrap();
        consumers.push(consumer);
    }
    // Meanwhile the idle consumers' buffers fill up.
    let answers = TopicName::new("answers").unwrap();
    for _ in 0..200 {
        let sent = producer.send(batch(&answers, Bytes::new())).await.unwrap();
        assert!(matches!(sent.await, Ok(Delivered::Acknowledged(_))));
    }
}
