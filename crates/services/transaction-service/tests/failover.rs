//! Transactions on clusters whose coordinators and leaders fail.

#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use broker_fixture::{
    Stage, TransactionalProducer, batch, eventually, eventually_some, name, request, values_in,
};
use model::TransactionOutcome::{Abort, Commit};
use model::{Isolation, Offset};

fn all(stage: &Stage) -> Vec<&Arc<Broker>> {
    stage
        .running()
        .into_iter()
        .map(|id| stage.broker(id))
        .collect()
}

/// The committed values of a topic, and whether a transaction is open in it.
async fn read(stage: &Stage, topic: &str) -> (Vec<String>, bool) {
    eventually_some("the leader answers", async || {
        let mut reader = stage.broker(stage.leader(topic).await).partition_reader();
        reader.set_isolation(Isolation::ReadCommitted);
        let read = reader
            .fetch(&request(topic, 0, Duration::ZERO))
            .await
            .partitions
            .pop()?
            .ok()?;
        let values = read
            .batches
            .into_iter()
            .flat_map(|run| values_in(run, Offset::ZERO));
        Some((values.collect(), read.next_offset < read.high_watermark))
    })
    .await
}

/// The committed values, once no transaction is open.
async fn settled(stage: &Stage, topic: &str) -> Vec<String> {
    eventually("the markers are written", async || {
        !read(stage, topic).await.1
    })
    .await;
    read(stage, topic).await.0
}

async fn coordinator(stage: &Stage, producer: &TransactionalProducer) -> u32 {
    let known = async || all(stage)[0].coordinator_of(producer.id.coordinator_key());
    eventually_some("a coordinator is known", known).await.get()
}

#[tokio::test]
async fn a_decision_reaches_a_partition_that_was_away_through_a_power_cut_of_all() {
    let mut stage = Stage::of(4).await;
    stage.create(0, "replicated", 1, 3).await;
    stage.create(0, "alone", 1, 1).await;
    let mut producer = TransactionalProducer::start(&all(&stage), "payer").await;
    for (value, outcome) in [("kept", Commit), ("dropped", Abort)] {
        for topic in ["replicated", "alone"] {
            producer.send(&all(&stage), topic, &[value]).await;
        }
        stage.cut_power(stage.leader("alone").await).await;
        producer.end(&all(&stage), outcome).await;
        assert_eq!(settled(&stage, "replicated").await, ["kept"]);
        for broker in stage.running() {
            stage.cut_power(broker).await;
        }
        stage.start_all(&[0, 1, 2, 3]).await;
        assert_eq!(settled(&stage, "alone").await, ["kept"]);
    }
}

#[tokio::test]
async fn the_next_coordinator_aborts_a_transaction_at_its_original_deadline() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    let mut producer = TransactionalProducer::start(&all(&stage), "payer").await;
    producer.send(&all(&stage), "t", &["abandoned"]).await;
    stage.produce_values("t", vec!["plain".to_owned()]).await;
    let pass = |stage: &Stage| {
        for broker in stage.running() {
            stage.node(broker).clock.advance(Duration::from_secs(30));
        }
    };
    pass(&stage);
    stage.kill(coordinator(&stage, &producer).await).await;
    assert_eq!(read(&stage, "t").await, (vec![], true));
    pass(&stage);
    assert_eq!(settled(&stage, "t").await, ["plain"]);
}

#[tokio::test]
async fn a_checkpoint_keeps_a_transaction_open() {
    let mut stage = Stage::of(1).await;
    stage
        .node(0)
        .create("t", 1, &[("segment.bytes", "1048576")])
        .await;
    let mut producer = TransactionalProducer::start(&all(&stage), "payer").await;
    for _ in 0..3 {
        producer
            .send(&all(&stage), "t", &[&"x".repeat(600_000)])
            .await;
    }
    stage.produce("t", batch(&["plain"])).await;
    stage.stop(0).await;
    stage.start(0).await;
    assert_eq!(read(&stage, "t").await, (vec![], true));
    producer.end(&all(&stage), Abort).await;
    assert_eq!(settled(&stage, "t").await, ["plain"]);
}

#[tokio::test]
async fn a_deleted_topic_needs_no_marker_and_its_successor_gets_none() {
    let stage = Stage::of(1).await;
    stage.create(0, "t", 1, 1).await;
    let mut producer = TransactionalProducer::start(&all(&stage), "payer").await;
    producer.send(&all(&stage), "t", &["gone"]).await;
    stage.broker(0).delete_topic(&name("t")).await.unwrap();
    stage.create(0, "t", 1, 1).await;
    producer.end(&all(&stage), Commit).await;
    producer.send(&all(&stage), "t", &["next"]).await;
    let read = stage.node(0).fetch("t", 0).await.partitions.remove(0);
    assert_eq!(read.unwrap().high_watermark, Offset::new(1));
}

#[tokio::test]
async fn a_power_cut_takes_no_marker_from_a_page_cache_topic() {
    let mut stage = Stage::of(1).await;
    stage
        .node(0)
        .create("t", 1, &[("durability", "page-cache")])
        .await;
    let mut producer = TransactionalProducer::start(&all(&stage), "payer").await;
    for count in 1..=5 {
        producer.send(&all(&stage), "t", &["kept"]).await;
        producer.end(&all(&stage), Commit).await;
        // Once it has started, the coordinator sends that marker no more.
        producer = TransactionalProducer::start(&all(&stage), "payer").await;
        stage.cut_power(0).await;
        stage.start(0).await;
        assert_eq!(
            read(&stage, "t").await,
            (vec!["kept".to_owned(); count], false)
        );
    }
}

#[tokio::test]
async fn a_call_for_markers_and_its_reply_keep_their_bytes() {
    let stage = Stage::of(3).await;
    let broker = stage.broker(0);
    // Format 16, `Mark`; producer 7 with epoch 1, transaction 9, `Commit`; one participant: partition 3 of a topic.
    let head = [&[16, 1, 7, 2, 9, 1, 1, 0][..], &[0xab; 16], &[3]].concat();
    let request = replication::ServiceMessage {
        head: head.into(),
        bodies: Vec::new(),
    };
    let wait = Duration::from_secs(10);
    // A background task registers the service.
    let reply = eventually_some("the service answers", async || {
        let replication = broker.replication();
        let queued = replication.call_service(broker.replica(), request.clone(), wait);
        queued.await.ok()?.await.ok()
    })
    .await;
    // Format 16; one result: `Err` with a text of 34 bytes.
    let expected = b"\x10\x01\x01\x22its leader does not know the topic";
    assert_eq!(reply.head[..], expected[..]);
}
