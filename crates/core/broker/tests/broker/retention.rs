use std::time::Duration;

use broker_fixture::{Node, batch_at, eventually, name, partition, start};
use model::batch::{BatchBuilder, Codec};
use model::{Clock, Offset, Timestamp};
use segment_log::disk::SimulatedDisk;

use crate::{node, node_with};

async fn retain(node: &Node) -> Offset {
    let applied = node.broker.apply_retention(&name("t")).await.unwrap();
    applied[0].1.clone().unwrap()
}

fn on_disk(node: &Node) -> u64 {
    node.broker.topic(&name("t")).unwrap().partitions[0].bytes
}

/// Produces batches of ~1 KiB with the clock's timestamp.
async fn fill(node: &Node, count: usize) {
    let now: Timestamp = model::Clock::now(&node.clock);
    let value = "x".repeat(1000);
    let batches = (0..count).map(|_| batch_at(&[&value], now)).collect();
    for outcome in node.produce_all("t", batches).await {
        outcome.unwrap();
    }
}

#[tokio::test]
async fn old_segments_go_with_their_files_and_stay_gone_after_a_restart() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    node.create(
        "t",
        1,
        &[("segment.bytes", "65536"), ("retention.ms", "3600000")],
    )
    .await;
    fill(&node, 200).await;
    let bytes = on_disk(&node);
    assert_eq!(retain(&node).await, Offset::ZERO);
    node.clock.advance(Duration::from_secs(3600 + 1));
    fill(&node, 1).await;
    let log_start = retain(&node).await;
    assert!(log_start > Offset::new(120), "{log_start}");
    let shrinks = async || on_disk(&node) < bytes / 2;
    eventually("old segments are deleted", shrinks).await;
    node.stop().await;
    let node = start(disk.mount()).await;
    let partition = node.broker.topic(&name("t")).unwrap().partitions[0].clone();
    assert_eq!(partition.log_start, log_start);
    assert_eq!(partition.high_watermark, Offset::new(201));
    node.stop().await;
}

#[tokio::test]
async fn records_with_old_timestamps_stay_for_the_retention_time_also_after_a_restart() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let configs = [("segment.bytes", "65536"), ("retention.ms", "3600000")];
    node.create("t", 1, &configs).await;
    let month_ago = node.clock.now().minus(Duration::from_secs(30 * 24 * 3600));
    let batches = vec![batch_at(&[&"x".repeat(1000)], month_ago); 200];
    for outcome in node.produce_all("t", batches).await {
        outcome.unwrap();
    }
    assert_eq!(retain(&node).await, Offset::ZERO);
    node.stop().await;
    let node = start(disk.mount()).await;
    node.clock.advance(Duration::from_secs(3599));
    assert_eq!(retain(&node).await, Offset::ZERO);
    assert_eq!(node.values("t").await.len(), 200);
    node.clock.advance(Duration::from_secs(2));
    assert_eq!(retain(&node).await, Offset::new(200));
    node.stop().await;
}

#[tokio::test]
async fn a_new_log_start_does_not_make_the_remaining_records_young_again() {
    let node = node().await;
    node.create("t", 1, &[("retention.ms", "3600000")]).await;
    fill(&node, 3).await;
    node.clock.advance(Duration::from_secs(3599));
    let topic = name("t");
    let before = Some(Offset::new(1));
    let deleted = node.broker.delete_records(&topic, partition(0), before);
    deleted.await.unwrap();
    node.clock.advance(Duration::from_secs(2));
    assert_eq!(retain(&node).await, Offset::new(3));
    node.stop().await;
}

#[tokio::test]
async fn an_idle_topic_is_emptied_and_continues_at_its_offset() {
    let node = node().await;
    node.create("t", 1, &[("retention.ms", "3600000")]).await;
    fill(&node, 3).await;
    node.clock.advance(Duration::from_secs(2 * 3600));
    assert_eq!(retain(&node).await, Offset::new(3));
    assert!(node.values("t").await.is_empty());
    assert_eq!(retain(&node).await, Offset::new(3));
    fill(&node, 1).await;
    assert_eq!(node.values("t").await.len(), 1);
    assert_eq!(
        node.broker.topic(&name("t")).unwrap().partitions[0].high_watermark,
        Offset::new(4)
    );
    node.stop().await;
}

#[test]
fn what_a_setting_keeps_that_was_changed_while_a_segment_was_sealed_is_not_deleted() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    // No segment is sealed while the only blocking thread is busy.
    let runtime = runtime.enable_all().max_blocking_threads(1).build();
    runtime.unwrap().block_on(async {
        let node = node().await;
        node.create("t", 1, &[("retention.ms", "3600000")]).await;
        fill(&node, 3).await;
        node.clock.advance(Duration::from_secs(2 * 3600));
        let (release, held) = std::sync::mpsc::channel();
        let holding = tokio::task::spawn_blocking(move || held.recv());
        let topic = name("t");
        let mut applying = Box::pin(node.broker.apply_retention(&topic));
        let applied = futures_util::future::poll_immediate(&mut applying).await;
        assert!(applied.is_none(), "it waits for the segment to be sealed");
        node.set("t", "retention.ms", "36000000").await;
        release.send(()).unwrap();
        holding.await.unwrap().unwrap();
        let applied = applying.await.unwrap();
        assert_eq!(applied[0].1, Ok(Offset::ZERO));
        assert_eq!(node.values("t").await.len(), 3);
        node.stop().await;
    });
}

#[tokio::test]
async fn retention_by_size_keeps_the_newest_bytes() {
    let node = node().await;
    node.create(
        "t",
        1,
        &[("segment.bytes", "65536"), ("retention.bytes", "100000")],
    )
    .await;
    fill(&node, 300).await;
    let log_start = retain(&node).await;
    assert!(log_start > Offset::new(100), "{log_start}");
    let shrinks = async || (100_000..200_000).contains(&on_disk(&node));
    eventually("old segments are deleted", shrinks).await;
    node.stop().await;
}

#[tokio::test]
async fn a_compacted_topic_keeps_everything() {
    let node = node().await;
    let configs = [
        ("cleanup.policy", "compact"),
        ("retention.ms", "1"),
        ("retention.bytes", "1"),
    ];
    node.create("t", 1, &configs).await;
    let mut keyed = BatchBuilder::new(Codec::None);
    keyed.push(node.clock.now(), Some(b"k"), Some(b"v"), &[]);
    let batches = vec![keyed.build().unwrap(); 10];
    assert!(
        node.produce_all("t", batches)
            .await
            .iter()
            .all(Result::is_ok)
    );
    node.clock.advance(Duration::from_secs(3600));
    assert_eq!(retain(&node).await, Offset::ZERO);
    node.stop().await;
}

#[tokio::test]
async fn retention_is_applied_in_the_background_to_a_steady_load() {
    let node = node_with(|it| it.retention_interval = Duration::from_millis(10)).await;
    node.create(
        "t",
        1,
        &[("segment.bytes", "65536"), ("retention.ms", "60000")],
    )
    .await;
    for _ in 0..10 {
        fill(&node, 100).await;
        node.clock.advance(Duration::from_secs(50));
    }
    let shrinks = async || on_disk(&node) < 400_000;
    eventually("old segments are deleted", shrinks).await;
    fill(&node, 1).await;
    let partition = node.broker.topic(&name("t")).unwrap().partitions[0].clone();
    assert_eq!(partition.high_watermark, Offset::new(1001));
    assert!(
        partition.log_start >= Offset::new(600),
        "{}",
        partition.log_start
    );
    node.stop().await;
}
