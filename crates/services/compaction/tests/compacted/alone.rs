//! A single broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use broker::{OffsetAt, OffsetQuery};
use broker_fixture::{
    START, TransactionalProducer, await_cleaning, batch, compact, eventually, keyed, keyed_as,
    keyed_records, name, partition, replica_of, start,
};
use compaction::{CompactionError, erase};
use futures_util::future::join_all;
use model::TransactionOutcome::{Abort, Commit};
use model::batch::{Batch, Codec, ProducerStamp};
use model::{Clock, Isolation, Offset, ProducerId};
use segment_log::disk::SimulatedDisk;

use crate::{DAY, comes_to_hold, create, eager, files_with};

#[tokio::test]
async fn sealed_segments_are_compacted_unasked_and_tombstones_go_after_their_time() {
    let disk = SimulatedDisk::new(1);
    let node = eager(&disk).await;
    let group = create(&node, &[("segment.ms", "1000")]).await;
    node.produce("t", keyed(&["a=former", "b=former", "a=2", "b"]))
        .await
        .unwrap();
    node.clock.advance(Duration::from_secs(1));
    comes_to_hold(&node, &["2 a=2", "3 b"]).await;
    eventually("the old values are in no file", async || {
        files_with(&disk, "former").is_empty()
    })
    .await;
    eventually("the barrier is set", async || {
        group.cleaning().unwrap().order.barrier.get() == 4
    })
    .await;
    node.clock.advance(DAY - Duration::from_millis(1));
    compact(&node.broker, "t", 1).await;
    assert_eq!(keyed_records(&group).unwrap(), ["2 a=2", "3 b"]);
    node.clock.advance(Duration::from_millis(1));
    comes_to_hold(&node, &["2 a=2"]).await;
    disk.crash();
    node.stop().await;

    let node = start(disk.mount()).await;
    node.produce("t", keyed(&["c=3"])).await.unwrap();
    assert_eq!(node.values("t").await, ["2", "3"]);
    node.stop().await;
}

#[tokio::test]
async fn only_committed_records_supersede_and_a_cleaning_waits_for_an_open_transaction() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let (group, brokers) = (create(&node, &[]).await, [&node.broker]);
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    node.produce("t", keyed(&["a=1", "b=1", "c=1"]))
        .await
        .unwrap();
    producer.send_batch(&brokers, "t", keyed(&["a=2"])).await;
    producer.end(&brokers, Commit).await;
    producer
        .send_batch(&brokers, "t", keyed(&["b=aborted", "c"]))
        .await;
    let orders = compaction::compact(&node.broker, &name("t")).await.unwrap();
    eventually("the cleaner waits", async || {
        group
            .cleaner_report()
            .problem
            .is_some_and(|it| it.contains("open at offset 5"))
    })
    .await;
    producer.end(&brokers, Abort).await;
    await_cleaning(&node.broker, "t", &orders, 1).await;
    assert_eq!(keyed_records(&group).unwrap(), ["1 b=1", "2 c=1", "3 a=2"]);
    node.stop().await;
}

#[tokio::test]
async fn records_without_a_key_and_batches_that_cannot_be_decoded_stay() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let sound = keyed(&["a=1"]);
    let noise = vec![0xff; sound.records().len()];
    let mut malformed = Batch::join(sound.header().as_bytes(), noise.clone().into()).unwrap();
    malformed.set_max_timestamp(START);
    node.produce_all(
        "t",
        vec![malformed, batch(&["x", "y"]), keyed(&["a=1", "a=2"])],
    )
    .await;
    let topic = name("t");
    let erased = async || erase(&node.broker, &topic, b"a").await.unwrap_err();
    assert!(matches!(erased().await, CompactionError::NotCompacted(_)));
    node.set("t", "cleanup.policy", "compact").await;
    assert!(matches!(erased().await, CompactionError::Undecodable(_, _, end) if end.get() == 1));
    compact(&node.broker, "t", 1).await;
    let group = replica_of(&node.broker, "t").await;
    assert!(group.read(Offset::ZERO, 1).unwrap().batches[0].ends_with(&noise));
    node.broker
        .delete_records(&topic, partition(0), Some(Offset::new(1)))
        .await
        .unwrap();
    assert_eq!(keyed_records(&group).unwrap(), ["1 =x", "2 =y", "4 a=2"]);
    node.stop().await;
}

#[tokio::test]
async fn an_operator_compacts_nothing_within_the_least_lag() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let group = create(&node, &[("min.compaction.lag.ms", "1000")]).await;
    node.produce("t", keyed(&["a=1", "a=2"])).await.unwrap();
    let refused = erase(&node.broker, &name("t"), b"a").await;
    assert!(matches!(refused, Err(CompactionError::LagForbids(_, 1000))));
    for (millis, records) in [(999, 2), (1, 1)] {
        node.clock.advance(Duration::from_millis(millis));
        compact(&node.broker, "t", 1).await;
        assert_eq!(keyed_records(&group).unwrap().len(), records);
    }
    node.stop().await;
}

#[tokio::test]
async fn settled_records_are_found_by_time_and_deleted_by_age() {
    let disk = SimulatedDisk::new(1);
    let node = eager(&disk).await;
    let group = create(&node, &[("cleanup.policy", "compact,delete")]).await;
    for record in ["a=oldest", "b=1", "b=2"] {
        node.produce("t", keyed_as(Codec::Lz4, node.clock.now(), &[record]))
            .await
            .unwrap();
        compact(&node.broker, "t", 1).await;
        node.clock.advance(2 * DAY);
    }
    for (at, offset) in [
        (OffsetAt::Earliest, Some(0)),
        (OffsetAt::Timestamp(START), Some(0)),
        (OffsetAt::Timestamp(START.plus(DAY)), Some(2)),
        (OffsetAt::Timestamp(START.plus(5 * DAY)), None),
        (OffsetAt::LargestTimestamp, Some(2)),
        (OffsetAt::RecordFrom(Offset::new(1)), Some(2)),
    ] {
        let query = OffsetQuery {
            topic: name("t"),
            partition: partition(0),
            at,
            isolation: Isolation::ReadCommitted,
        };
        let found = node
            .broker
            .list_offsets(vec![query])
            .await
            .remove(0)
            .unwrap();
        assert_eq!(found.map(|it| it.offset.get()), offset, "{at:?}");
    }
    node.clock.advance(2 * DAY);
    eventually("the oldest file is deleted", async || {
        files_with(&disk, "oldest").is_empty()
    })
    .await;
    assert_eq!(keyed_records(&group).unwrap(), ["2 b=2"]);
    node.clock.advance(7 * DAY);
    eventually("all files are deleted", async || {
        disk.files(group.log().path(), ".settled")
            .unwrap()
            .is_empty()
    })
    .await;
    node.stop().await;

    let node = start(disk.mount()).await;
    node.produce("t", keyed(&["c=1", "c=2"])).await.unwrap();
    compact(&node.broker, "t", 1).await;
    comes_to_hold(&node, &["4 c=2"]).await;
    node.stop().await;
}

#[tokio::test]
async fn a_producer_outlives_its_removed_records_and_still_expires() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let (group, mut stamped) = (create(&node, &[]).await, keyed(&["a=1"]));
    let id: ProducerId = node.broker.init_producer().await.unwrap();
    stamped.set_producer(ProducerStamp {
        id,
        epoch: 0,
        base_sequence: 0,
    });
    for _ in 0..3 {
        assert_eq!(
            node.produce("t", stamped.clone())
                .await
                .unwrap()
                .base_offset,
            Offset::ZERO
        );
        node.produce("t", keyed(&["a=2"])).await.unwrap();
        compact(&node.broker, "t", 1).await;
        node.clock.advance(DAY * 2 / 5);
        node.broker.apply_retention(&name("t")).await.unwrap();
    }
    assert!(group.producers().is_empty());
    node.stop().await;
}

#[tokio::test]
async fn an_erased_key_is_in_no_segment_settled_file_or_journal() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let group = create(&node, &[]).await;
    let topics = ["u", "v", "w", "t"];
    for topic in &topics[..3] {
        node.create(topic, 1, &[]).await;
    }
    node.produce("t", keyed(&["z=hidden", "b=kept", "a=secret"]))
        .await
        .unwrap();
    compact(&node.broker, "t", 1).await;
    disk.delay_syncs(Duration::from_millis(2));
    eventually("the append journal has a value", async || {
        join_all(
            topics
                .map(|it| node.produce(it, keyed(&[if it == "t" { "a=secret" } else { "other" }]))),
        )
        .await;
        files_with(&disk, "secret")
            .iter()
            .any(|it| it.to_string_lossy().starts_with("appends"))
    })
    .await;
    for (key, value, had_key) in [(b"a", "secret", true), (b"z", "hidden", false)] {
        let before = Offset::new((!had_key).into());
        node.broker
            .delete_records(&name("t"), partition(0), Some(before))
            .await
            .unwrap();
        let orders = erase(&node.broker, &name("t"), key).await.unwrap();
        assert_eq!(orders[0].had_key, had_key);
        await_cleaning(&node.broker, "t", &orders, 1).await;
        assert_eq!(files_with(&disk, value).first(), None);
    }
    let tombstone = format!("{} a", group.ends().high_watermark.get() - 1);
    assert_eq!(keyed_records(&group).unwrap(), ["1 b=kept", &tombstone]);
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_disk_that_a_compacted_topic_has_filled_is_freed_by_the_cleaner() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let group = create(&node, &[]).await;
    // The live records take more than is kept for other purposes, and the first of them are in one large segment.
    let record = |number: u32| keyed(&[format!("{}={}", number % 250, "v".repeat(100_000))]);
    node.produce_all("t", (0..100).map(record).collect()).await;
    compact(&node.broker, "t", 1).await;
    disk.leave_free(60 << 20);
    let mut written = 0;
    while node.produce("t", record(99 + written % 151)).await.is_ok() {
        written += 1;
    }
    let orders = erase(&node.broker, &name("t"), b"7").await.unwrap();
    await_cleaning(&node.broker, "t", &orders, 1).await;
    assert_eq!(keyed_records(&group).unwrap().len(), 250);
    node.produce("t", record(0)).await.unwrap();
    node.stop().await;
}

#[tokio::test]
async fn a_disk_that_live_keys_have_filled_takes_their_tombstones() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let group = create(&node, &[]).await;
    disk.leave_free(20 << 20);
    let mut keys = 0;
    for bytes in [100_000, 1] {
        let record = |key: u32| keyed(&[format!("{key}={}", "v".repeat(bytes))]);
        while node.produce("t", record(keys)).await.is_ok() {
            keys += 1;
        }
    }
    let mut records = Vec::from_iter((0..keys).map(|key| key.to_string()));
    let tombstones = keyed(&records);
    records.push("new=value".to_owned());
    assert!(node.produce("t", keyed(&records)).await.is_err());
    node.produce("t", tombstones).await.unwrap();
    compact(&node.broker, "t", 1).await;
    assert_eq!(keyed_records(&group).unwrap().len(), keys as usize);
    let takes_values = async || node.produce("t", keyed(&records)).await.is_ok();
    eventually("the values' space is free", takes_values).await;
    node.stop().await;
}

#[tokio::test]
async fn an_order_completes_although_a_later_one_waits() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let (group, brokers) = (create(&node, &[]).await, [&node.broker]);
    let held = group.log().settled_or_empty().writer().unwrap();
    node.produce("t", keyed(&["a=1"])).await.unwrap();
    let first = erase(&node.broker, &name("t"), b"a").await.unwrap();
    eventually("the cleaner has seen it", async || {
        group.cleaner_report().problem.is_some()
    })
    .await;
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer.send_batch(&brokers, "t", keyed(&["b=open"])).await;
    compaction::compact(&node.broker, &name("t")).await.unwrap();
    drop(held);
    await_cleaning(&node.broker, "t", &first, 1).await;
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_segment_that_does_not_fit_the_free_space_takes_none_of_it() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let group = create(&node, &[]).await;
    let record = |key| keyed(&[format!("{key}={}", "v".repeat(100_000))]);
    node.produce_all("t", (0..100).chain(0..100).map(record).collect())
        .await;
    disk.leave_free(7 << 20);
    let orders = compaction::compact(&node.broker, &name("t")).await.unwrap();
    eventually("the cleaner fails", async || {
        group
            .cleaner_report()
            .problem
            .is_some_and(|it| it.contains("enlarge the disk"))
    })
    .await;
    assert_eq!(group.log().settled_end(), Offset::ZERO);
    // Enough for the half that stays, in files that the disk can rewrite.
    disk.leave_free(15 << 20);
    await_cleaning(&node.broker, "t", &orders, 1).await;
    assert!(group.log().extents().iter().all(|it| it.bytes < 2 << 20));
    node.stop().await;
}

#[tokio::test]
async fn a_segment_that_an_open_transaction_keeps_is_not_settled_in_part_on_a_full_disk() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let (group, brokers) = (create(&node, &[]).await, [&node.broker]);
    let record = |key| keyed(&[format!("{key}={}", "v".repeat(100_000))]);
    node.produce("t", record(0)).await.unwrap();
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer.send_batch(&brokers, "t", record(1)).await;
    node.produce_all("t", vec![record(2); 200]).await;
    disk.leave_free(15 << 20);
    let orders = compaction::compact(&node.broker, &name("t")).await.unwrap();
    eventually("it waits", async || {
        (group.cleaner_report().problem).is_some_and(|it| it.contains("records at offset 1;"))
    })
    .await;
    assert_eq!(group.log().settled_end(), Offset::ZERO);
    producer.end(&brokers, Commit).await;
    await_cleaning(&node.broker, "t", &orders, 1).await;
    node.stop().await;
}

#[tokio::test]
async fn no_pass_begins_while_the_free_space_is_unknown() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let group = create(&node, &[]).await;
    node.produce("t", keyed(&["a=1", "a=2"])).await.unwrap();
    let held = group.log().settled_or_empty().writer();
    let orders = compaction::compact(&node.broker, &name("t")).await.unwrap();
    disk.hide_free_bytes();
    drop(held);
    eventually("the cleaner says why", async || {
        (group.cleaner_report().problem).is_some_and(|it| it.contains("free space is unknown"))
    })
    .await;
    disk.heal();
    await_cleaning(&node.broker, "t", &orders, 1).await;
    node.stop().await;
}

#[tokio::test]
async fn orders_and_log_starts_are_synced_whatever_the_durability() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let (group, topic) = (
        create(&node, &[("durability", "page-cache")]).await,
        name("t"),
    );
    let _held = group.log().settled_or_empty().writer();
    for end in [1, 2].map(Offset::new) {
        node.produce("t", keyed(&["a=1", "a=2"])).await.unwrap();
        match end.get() {
            1 => drop(
                node.broker
                    .delete_records(&topic, partition(0), Some(end))
                    .await,
            ),
            _ => drop(group.order_cleaning(Default::default()).await),
        }
        let ends = group.log().ends();
        assert_eq!(ends.durable_index, ends.end_index);
    }
    node.stop().await;
}

#[test]
fn searches_past_gaps_decompress_a_few_batches_at_a_time() {
    let threads = Arc::new(AtomicUsize::new(0));
    let started = threads.clone();
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.on_thread_start(move || {
        started.fetch_add(1, Ordering::Relaxed);
    });
    runtime.enable_all().build().unwrap().block_on(async {
        let node = start(SimulatedDisk::new(1).mount()).await;
        create(&node, &[]).await;
        let large = format!("b={}", "v".repeat(8 << 20));
        let batch = keyed_as(Codec::Gzip, START, &["a=1", "b=1", &large]);
        node.produce("t", batch).await.unwrap();
        compact(&node.broker, "t", 1).await;
        let before = threads.load(Ordering::Relaxed);
        let query = OffsetQuery {
            isolation: Isolation::default(),
            topic: name("t"),
            partition: partition(0),
            at: OffsetAt::RecordFrom(Offset::new(1)),
        };
        for answer in node.broker.list_offsets(vec![query; 100]).await {
            assert_eq!(answer.unwrap().unwrap().offset, Offset::new(2));
        }
        let added = threads.load(Ordering::Relaxed) - before;
        assert!(added < 16, "{added} blocking threads");
        node.stop().await;
    });
}
