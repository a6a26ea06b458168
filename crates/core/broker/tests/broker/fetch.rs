use std::time::{Duration, Instant};

use broker::{At, FetchError, FetchParams, FollowedOutput, PartitionError, PartitionFetch};
use broker_fixture::{PATIENCE, batch, name, numbered, request, start, values_in};
use futures_util::FutureExt;
use model::{Offset, PartitionIndex};
use segment_log::disk::SimulatedDisk;

use crate::{node, node_with};

#[tokio::test]
async fn what_was_produced_is_fetched_and_the_end_is_empty() {
    let node = node().await;
    node.produce_values("t", numbered("v", 50)).await;
    assert_eq!(node.values("t").await, numbered("v", 50));
    let answer = node.fetch("t", 50).await;
    let read = answer.partitions[0].as_ref().unwrap();
    assert!(read.batches.is_empty());
    assert_eq!(read.high_watermark, Offset::new(50));
    assert_eq!(read.next_offset, Offset::new(50));
    node.stop().await;
}

#[tokio::test]
async fn offsets_outside_the_log_are_refused_with_its_ends() {
    let node = node().await;
    node.produce_values("t", numbered("v", 10)).await;
    node.broker
        .delete_records(&name("t"), PartitionIndex::new(0), Some(Offset::new(4)))
        .await
        .unwrap();
    let topic = name("t");
    let partition = PartitionIndex::new(0);
    let below = node.fetch("t", 3).await.partitions.remove(0).unwrap_err();
    assert_eq!(
        below,
        At::new(
            &topic,
            partition,
            FetchError::BelowLogStart {
                wanted: Offset::new(3),
                log_start: Offset::new(4)
            }
        )
    );
    let above = node.fetch("t", 11).await.partitions.remove(0).unwrap_err();
    assert_eq!(
        above,
        At::new(
            &topic,
            partition,
            FetchError::AboveLogEnd {
                wanted: Offset::new(11),
                log_end: Offset::new(10)
            }
        )
    );
    node.stop().await;
}

#[tokio::test]
async fn a_fetch_at_the_end_waits_until_something_is_produced() {
    let node = node().await;
    node.create("t", 1, &[]).await;
    let broker = node.broker.clone();
    let waiting = tokio::spawn(async move { broker.fetch(request("t", 0, PATIENCE)).await });
    // Whether it waits already or not, it must see what comes.
    tokio::task::yield_now().await;
    let started = Instant::now();
    node.produce("t", batch(&["v"])).await.unwrap();
    let answer = waiting.await.unwrap();
    assert!(started.elapsed() < PATIENCE / 2);
    let read = answer.partitions[0].as_ref().unwrap();
    assert_eq!(values_in(read.batches[0].clone(), Offset::ZERO), ["v"]);
    node.stop().await;
}

#[tokio::test]
async fn a_fetch_without_records_returns_empty_in_time() {
    let node = node().await;
    node.create("t", 1, &[]).await;
    let answer = node
        .broker
        .fetch(request("t", 0, Duration::from_millis(30)))
        .await;
    assert_eq!(answer.partitions[0].as_ref().unwrap().bytes, 0);
    node.stop().await;
}

#[tokio::test]
async fn a_fetch_waits_for_the_bytes_it_asks_for_across_partitions() {
    let node = node().await;
    node.create("a", 1, &[]).await;
    node.create("b", 1, &[]).await;
    let wanted = FetchParams {
        partitions: [request("a", 0, PATIENCE), request("b", 0, PATIENCE)]
            .into_iter()
            .flat_map(|request| request.partitions)
            .collect(),
        wait_max: PATIENCE,
        bytes_min: 2 * batch(&["v"]).total_bytes() as u64,
        bytes_max: None,
    };
    let broker = node.broker.clone();
    let waiting = tokio::spawn(async move { broker.fetch(wanted).await });
    node.produce("b", batch(&["v"])).await.unwrap();
    tokio::task::yield_now().await;
    assert!(!waiting.is_finished());
    node.produce("a", batch(&["v"])).await.unwrap();
    let answer = waiting.await.unwrap();
    assert!(
        answer
            .partitions
            .iter()
            .all(|read| read.as_ref().unwrap().bytes > 0)
    );
    node.stop().await;
}

#[tokio::test]
async fn the_first_batch_comes_whole_and_the_limit_holds_for_the_rest() {
    let node = node().await;
    node.create("a", 1, &[]).await;
    node.create("b", 1, &[]).await;
    let large = "x".repeat(5000);
    for topic in ["a", "b"] {
        node.produce_values(topic, vec![large.clone(); 3]).await;
    }
    let partition = |topic| PartitionFetch {
        topic: name(topic),
        id: None,
        partition: PartitionIndex::new(0),
        offset: Offset::ZERO,
        bytes_max: None,
    };
    let limited = |bytes_max| FetchParams {
        partitions: vec![partition("a"), partition("b")],
        wait_max: Duration::ZERO,
        bytes_min: 1,
        bytes_max: Some(bytes_max),
    };
    let read = |answer: &broker::FetchOutput| {
        let next = |read: &Result<broker::FetchedPartition, _>| {
            let read = read.as_ref().unwrap();
            assert_eq!(read.high_watermark, Offset::new(3));
            read.next_offset.get()
        };
        (next(&answer.partitions[0]), next(&answer.partitions[1]))
    };
    assert_eq!(read(&node.broker.fetch(limited(10)).await), (1, 0));
    assert_eq!(read(&node.broker.fetch(limited(11_000)).await), (2, 0));
    assert_eq!(read(&node.broker.fetch(limited(21_000)).await), (3, 1));
    node.stop().await;
}

#[tokio::test]
async fn answers_under_way_are_bounded() {
    let node = node_with(|it| it.fetch_bytes_in_flight_max = 300).await;
    node.produce_values("t", ["x".repeat(500)]).await;
    // Small responses have a reserved share besides the common one.
    let held = [node.fetch("t", 0).await, node.fetch("t", 0).await];
    let second = node.fetch("t", 0);
    let mut second = Box::pin(second);
    let waits = tokio::time::timeout(Duration::from_millis(50), second.as_mut()).await;
    assert!(waits.is_err(), "there is no room yet");
    drop(held);
    assert!(second.await.partitions[0].is_ok());
    node.stop().await;
}

#[tokio::test]
async fn a_waiting_fetch_learns_at_once_that_its_topic_was_deleted_or_the_broker_stops() {
    let node = node().await;
    node.create("t", 1, &[]).await;
    let broker = node.broker.clone();
    let waiting = tokio::spawn(async move { broker.fetch(request("t", 0, PATIENCE)).await });
    tokio::task::yield_now().await;
    node.broker.delete_topic(&name("t")).await.unwrap();
    let answer = tokio::time::timeout(PATIENCE / 2, waiting)
        .await
        .unwrap()
        .unwrap();
    let error = answer.partitions[0].as_ref().unwrap_err();
    assert_eq!(
        *error,
        At::new(
            &name("t"),
            PartitionIndex::new(0),
            PartitionError::UnknownTopic.into()
        )
    );

    node.create("u", 1, &[]).await;
    let broker = node.broker.clone();
    let waiting = tokio::spawn(async move { broker.fetch(request("u", 0, PATIENCE)).await });
    tokio::task::yield_now().await;
    node.stop().await;
    tokio::time::timeout(PATIENCE / 2, waiting)
        .await
        .unwrap()
        .unwrap();
}

/// The order is forced: the read of the cold partition waits for the only blocking thread while the other partition,
/// which was read before it, gets a record.
#[test]
fn a_record_that_comes_between_the_read_and_the_wait_for_more_is_not_missed() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(1)
        .build()
        .unwrap();
    runtime.block_on(async {
        let disk = SimulatedDisk::new(1);
        let node = start(disk.mount()).await;
        node.create("hot", 1, &[]).await;
        node.produce_values("cold", numbered("v", 10)).await;
        node.stop().await;
        let node = start(disk.mount()).await;
        let cold_bytes = node.fetch("cold", 0).await.partitions[0]
            .as_ref()
            .unwrap()
            .bytes;

        let (release, released) = std::sync::mpsc::channel::<()>();
        let busy = tokio::task::spawn_blocking(move || released.recv());
        let partitions = ["hot", "cold"].map(|topic| request(topic, 0, PATIENCE).partitions);
        let wanted = FetchParams {
            partitions: partitions.concat(),
            bytes_min: cold_bytes + 1,
            ..request("hot", 0, PATIENCE)
        };
        let broker = node.broker.clone();
        let fetch = tokio::spawn(async move { broker.fetch(wanted).await });
        // The task runs until it waits for the thread.
        tokio::task::yield_now().await;
        node.produce("hot", batch(&["v"])).await.unwrap();
        assert!(!fetch.is_finished());
        release.send(()).unwrap();
        busy.await.unwrap().unwrap();

        let answer = tokio::time::timeout(PATIENCE / 2, fetch).await;
        let answer = answer.expect("it is answered as soon as there is enough");
        let bytes = answer
            .unwrap()
            .partitions
            .into_iter()
            .map(|read| read.unwrap().bytes);
        assert!(bytes.sum::<u64>() > cold_bytes);
        node.stop().await;
    });
}

#[tokio::test]
async fn a_reader_notices_that_a_partition_it_knows_was_deleted_or_created_again() {
    let node = node().await;
    let mut reader = node.broker.partition_reader();
    let mut read = async || {
        let answer = reader.fetch(&request("t", 0, Duration::ZERO)).await;
        answer.partitions.into_iter().next().unwrap()
    };
    let unknown = || {
        At::new(
            &name("t"),
            PartitionIndex::new(0),
            FetchError::from(PartitionError::UnknownTopic),
        )
    };
    for round in 0..3 {
        assert_eq!(read().await.unwrap_err(), unknown());
        node.create("t", 1, &[]).await;
        assert_eq!(read().await.unwrap().bytes, 0);
        let value = round.to_string();
        node.produce("t", batch(&[&value])).await.unwrap();
        let known = read().await.unwrap();
        assert_eq!(values_in(known.batches[0].clone(), Offset::ZERO), [value]);
        node.broker.delete_topic(&name("t")).await.unwrap();
    }
    node.stop().await;
}

#[tokio::test]
async fn a_reader_that_means_one_incarnation_of_a_topic_reads_no_other() {
    let node = node().await;
    node.create("t", 1, &[]).await;
    let mut wanted = request("t", 0, Duration::ZERO);
    wanted.partitions[0].id = node.broker.topic(&name("t")).unwrap().id;
    let mut reader = node.broker.partition_reader();
    assert!(reader.fetch(&wanted).await.partitions[0].is_ok());
    // Known under this name, but not by this id.
    let mut other = wanted.clone();
    other.partitions[0].id = Some(model::TopicId::from_bytes([9; 16]));
    assert!(reader.fetch(&other).await.partitions[0].is_err());
    node.broker.delete_topic(&name("t")).await.unwrap();
    node.create("t", 1, &[]).await;
    assert!(reader.fetch(&wanted).await.partitions[0].is_err());
    node.stop().await;
}

#[tokio::test]
async fn of_fifty_followed_partitions_only_the_one_with_a_new_record_is_read() {
    let node = node().await;
    node.create("t", 50, &[]).await;
    let mut reader = node.broker.partition_reader();
    let mut limits = request("t", 0, Duration::ZERO);
    let first = limits.partitions.remove(0);
    for number in 0..50 {
        let partition = PartitionIndex::new(number);
        reader.followed.insert(
            number.into(),
            PartitionFetch {
                partition,
                ..first.clone()
            },
        );
    }
    assert_eq!(reader.fetch_followed(&limits, false).await.keys.len(), 50);
    // A partition that has just opened may still report a change.
    let began = Instant::now();
    while !reader.fetch_followed(&limits, false).await.keys.is_empty() {
        assert!(began.elapsed() < PATIENCE);
    }
    node.produce("t", batch(&["first"])).await.unwrap();
    for _ in 0..2 {
        let FollowedOutput { keys, output: read } = reader.fetch_followed(&limits, false).await;
        assert_eq!(keys, [0]);
        assert_eq!(read.partitions[0].as_ref().unwrap().next_offset.get(), 1);
    }
    reader.followed.seek(0, Offset::new(1));
    reader.fetch_followed(&limits, false).await;
    limits.wait_max = PATIENCE;
    let mut waiting = Box::pin(reader.fetch_followed(&limits, false));
    assert!(waiting.as_mut().now_or_never().is_none());
    node.produce("t", batch(&["second"])).await.unwrap();
    let FollowedOutput { keys, output: read } =
        waiting.now_or_never().expect("the record has woken it");
    assert_eq!(keys, [0]);
    assert_eq!(read.partitions[0].as_ref().unwrap().next_offset.get(), 2);
    drop(read);
    node.broker.delete_topic(&name("t")).await.unwrap();
    let read = reader.fetch_followed(&limits, false).await.output;
    assert_eq!(read.partitions.iter().filter(|it| it.is_err()).count(), 50);
    node.stop().await;
}

#[tokio::test]
async fn a_followed_partition_keeps_its_turn_until_its_records_are_delivered() {
    let node = node().await;
    node.produce("t", batch(&["a", "b"])).await.unwrap();
    let mut reader = node.broker.partition_reader();
    let mut limits = request("t", 0, Duration::ZERO);
    let wanted = limits.partitions.remove(0);
    limits.bytes_max = Some(1);
    (0..3).for_each(|key| reader.followed.insert(key, wanted.clone()));
    for _ in 0..2 {
        assert_eq!(reader.fetch_followed(&limits, false).await.keys, [0, 1, 2]);
    }
    reader.followed.seek(0, Offset::new(1));
    assert_eq!(reader.fetch_followed(&limits, false).await.keys, [1, 2, 0]);
    node.stop().await;
}
