//! The limit on the producers that all partitions of a broker remember together.

use std::sync::Arc;
use std::time::Duration;

use broker::ProduceBatchError;
use broker_fixture::{Around, Node, batch, name, partition, settings, start_among};
use model::batch::{Batch, BatchBuilder, Codec, ProducerStamp};
use model::{Acks, ProducerId, Timestamp};
use replication::TooManyProducers;
use segment_log::disk::{Disk, SimulatedDisk};

const FULL: ProduceBatchError = ProduceBatchError::TooManyProducers(TooManyProducers { limit: 3 });

async fn start(disk: Arc<dyn Disk>) -> Node {
    let mut around = Around::alone(&settings());
    around.groups.producers_max = 3;
    start_among(disk, settings(), around).await.unwrap()
}

fn of(producer: u64, base_sequence: i32) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).with_producer(ProducerStamp {
        id: ProducerId::new(producer),
        epoch: 0,
        base_sequence,
    });
    builder.push(Timestamp::from_millis(-1), None, Some(b"v"), &[]);
    builder.build().unwrap()
}

/// A broker at its limit: producers 1 and 2 have written to `a`, and 1 to `b`.
async fn full(disk: Arc<dyn Disk>) -> Node {
    let node = start(disk).await;
    for topic in ["a", "b"] {
        node.create(topic, 1, &[]).await;
    }
    for (topic, producer) in [("a", 1), ("a", 2), ("b", 1)] {
        node.produce(topic, of(producer, 0)).await.unwrap();
    }
    node
}

#[tokio::test]
async fn only_a_producer_that_is_new_to_its_partition_is_refused_also_after_a_restart() {
    let disk = SimulatedDisk::new(1);
    let node = full(disk.mount()).await;
    let refused = node.produce("b", of(2, 0)).await.unwrap_err();
    assert_eq!(refused.error, FULL);
    let message = refused.to_string();
    assert!(message.contains("producers_max of 3"), "{message}");
    assert!(node.produce("a", of(2, 0)).await.unwrap().duplicate);
    assert!(!node.produce("a", of(2, 1)).await.unwrap().duplicate);
    node.produce("b", batch(&["plain"])).await.unwrap();
    node.stop().await;

    let node = start(disk.mount()).await;
    for topic in ["a", "b"] {
        assert!(node.produce(topic, of(1, 0)).await.unwrap().duplicate);
    }
    assert_eq!(node.produce("a", of(3, 0)).await.unwrap_err().error, FULL);
    node.stop().await;
}

#[tokio::test]
async fn the_brokers_own_producers_pass_the_limit() {
    let node = full(SimulatedDisk::new(1).mount()).await;
    let (mut session, mut results) = node.broker.produce_session();
    session.exempt_from_producers_max();
    let topic = name("a");
    let mut taken = Vec::new();
    let submitted = session.submit(&topic, partition(0), of(3, 0), Acks::Quorum, ());
    submitted.await;
    results.next_ready(&mut taken).await;
    taken.remove(0).outcome.unwrap().unwrap();
    node.stop().await;
}

#[tokio::test]
async fn expired_producers_make_room() {
    let node = full(SimulatedDisk::new(1).mount()).await;
    node.clock.advance(Duration::from_secs(2 * 24 * 60 * 60));
    node.broker.apply_retention(&name("a")).await.unwrap();
    for topic in ["a", "b"] {
        node.produce(topic, of(3, 0)).await.unwrap();
    }
    assert_eq!(node.produce("a", of(4, 0)).await.unwrap_err().error, FULL);
    node.stop().await;
}
