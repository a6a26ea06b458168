use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use broker::{
    At, FoundOffset, ListOffsetsError, LogAddress, LogBound, OffsetAt, OffsetQuery, PartitionError,
};
use broker_fixture::{Node, START, batch_at, name};
use model::batch::{BatchBuilder, Codec};
use model::{Offset, PartitionIndex, Term, Timestamp};

use crate::node;

async fn at(
    node: &Node,
    topic: &str,
    at: OffsetAt,
) -> Result<Option<FoundOffset>, At<ListOffsetsError>> {
    let queries = vec![query(topic, at)];
    node.broker.list_offsets(queries).await.remove(0)
}

fn query(topic: &str, at: OffsetAt) -> OffsetQuery {
    OffsetQuery {
        isolation: model::Isolation::default(),
        topic: name(topic),
        partition: PartitionIndex::new(0),
        at,
    }
}

fn found(offset: u64, timestamp: Option<Timestamp>) -> Option<FoundOffset> {
    Some(FoundOffset {
        offset: Offset::new(offset),
        timestamp,
        leader_epoch: Term::new(1),
    })
}

fn after(seconds: u64) -> Timestamp {
    START.plus(Duration::from_secs(seconds))
}

#[tokio::test]
async fn the_ends_and_the_exact_record_at_a_time_are_found() {
    let node = node().await;
    node.create("t", 1, &[]).await;
    assert_eq!(at(&node, "t", OffsetAt::Latest).await, Ok(found(0, None)));
    for base in [0, 10] {
        let mut builder = BatchBuilder::new(Codec::Lz4);
        for n in 0..10 {
            builder.push(after(base + n), None, Some(b"v"), &[]);
        }
        node.produce("t", builder.build().unwrap()).await.unwrap();
    }
    assert_eq!(at(&node, "t", OffsetAt::Earliest).await, Ok(found(0, None)));
    assert_eq!(at(&node, "t", OffsetAt::Latest).await, Ok(found(20, None)));
    for n in [0, 7, 10, 19] {
        let record = at(&node, "t", OffsetAt::Timestamp(after(n))).await;
        assert_eq!(record, Ok(found(n, Some(after(n)))));
    }
    assert_eq!(
        at(&node, "t", OffsetAt::Timestamp(after(20))).await,
        Ok(None)
    );
    let ancient = at(&node, "t", OffsetAt::Timestamp(Timestamp::from_millis(0))).await;
    assert_eq!(ancient, Ok(found(0, Some(START))));
    node.stop().await;
}

#[tokio::test]
async fn records_that_were_deleted_are_not_found_by_time() {
    let node = node().await;
    node.create("t", 1, &[]).await;
    // The second record of the first batch is the latest of all.
    let mut builder = BatchBuilder::new(Codec::None);
    for seconds in [0, 50, 1, 2] {
        builder.push(after(seconds), None, Some(b"v"), &[]);
    }
    node.produce("t", builder.build().unwrap()).await.unwrap();
    node.produce("t", batch_at(&["v"], after(40)))
        .await
        .unwrap();
    assert_eq!(
        at(&node, "t", OffsetAt::Timestamp(after(40))).await,
        Ok(found(1, Some(after(50))))
    );
    node.broker
        .delete_records(&name("t"), PartitionIndex::new(0), Some(Offset::new(2)))
        .await
        .unwrap();
    assert_eq!(at(&node, "t", OffsetAt::Earliest).await, Ok(found(2, None)));
    assert_eq!(
        at(&node, "t", OffsetAt::Timestamp(after(40))).await,
        Ok(found(4, Some(after(40))))
    );
    let newest = at(&node, "t", OffsetAt::LargestTimestamp).await;
    assert_eq!(newest, Ok(found(4, Some(after(40)))));
    node.stop().await;
}

#[tokio::test]
async fn an_unknown_topic_is_named() {
    let node = node().await;
    let refused = at(&node, "none", OffsetAt::Latest).await.unwrap_err();
    assert_eq!(
        refused,
        At::new(
            &name("none"),
            PartitionIndex::new(0),
            PartitionError::UnknownTopic.into()
        )
    );
    node.stop().await;
}

#[tokio::test]
async fn the_address_of_a_deleted_topic_finds_nothing_in_a_new_topic_of_that_name() {
    let node = node().await;
    let broker = &node.broker;
    let current_address = || LogAddress {
        topic: name("t"),
        id: broker.id_of_topic(&name("t")).unwrap(),
        partition: PartitionIndex::new(0),
    };
    node.create("t", 1, &[]).await;
    let old = current_address();
    broker.delete_topic(&name("t")).await.unwrap();
    node.create("t", 1, &[]).await;
    node.produce("t", batch_at(&["v"], START)).await.unwrap();

    let end = broker.find_in_log(&current_address(), LogBound::End).await;
    assert_eq!(end, Ok(Offset::new(1)));
    let unknown_topic = broker.read_log(&old, Offset::ZERO, 1).await.unwrap_err();
    for bound in [
        LogBound::Start,
        LogBound::End,
        LogBound::Time(START),
        LogBound::RecordFrom(Offset::ZERO),
    ] {
        let offset = broker.find_in_log(&old, bound).await;
        assert_eq!(offset, Err(unknown_topic.clone()), "{bound:?}");
    }
    node.stop().await;
}

#[test]
fn searches_by_time_decompress_a_few_batches_at_a_time() {
    let threads = Arc::new(AtomicUsize::new(0));
    let started = threads.clone();
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.on_thread_start(move || {
        started.fetch_add(1, Ordering::Relaxed);
    });
    runtime.enable_all().build().unwrap().block_on(async {
        let node = node().await;
        let mut builder = BatchBuilder::new(Codec::Gzip);
        builder.push(START, None, Some(&vec![0; 2 << 20]), &[]);
        node.produce("t", builder.build().unwrap()).await.unwrap();
        let before = threads.load(Ordering::Relaxed);
        let queries = vec![query("t", OffsetAt::Timestamp(START)); 200];
        for answer in node.broker.list_offsets(queries).await {
            assert_eq!(answer, Ok(found(0, Some(START))));
        }
        let added = threads.load(Ordering::Relaxed) - before;
        assert!(added < 16, "{added} blocking threads");
        node.stop().await;
    });
}
