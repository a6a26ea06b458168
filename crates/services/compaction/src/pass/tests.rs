//! Passes against a model, with small files and a map of few keys.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_fixture::{
    Node, START, eventually, eventually_some, keyed_as, keyed_records, name, partition, replica_of,
    start,
};
use metadata::TopicConfig;
use model::batch::Codec;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use segment_log::disk::SimulatedDisk;

use super::*;

/// A pass that cleans everything, and drops all tombstones.
async fn begin(group: &LogGroup, keys_max: usize) -> Result<CleaningPass, SettleError> {
    let end = group.ends().high_watermark;
    let order = CleaningOrder {
        target: end,
        horizon: end,
        ..CleaningOrder::default()
    };
    let mut layout =
        SettledLayout::new(&TopicConfig::default(), (0, u64::MAX), Duration::MAX, START);
    layout.file_bytes = 600;
    let writer =
        eventually_some("a writer", async || group.log().settled_or_empty().writer()).await;
    CleaningPass::begin(
        group.clone(),
        writer,
        order,
        (layout, keys_max),
        CleanerMeters::new(),
    )
}

/// Returns the number of passes.
async fn clean(group: &LogGroup, keys_max: usize) -> Result<usize, SettleError> {
    let mut passes = 0;
    while group.dirty_from() < group.ends().high_watermark {
        let mut pass = begin(group, keys_max).await?;
        while !pass.step()? {}
        passes += 1;
    }
    Ok(passes)
}

async fn write(node: &Node, random: &mut StdRng, keys: u32, written: &mut Vec<String>) {
    let mut batches = Vec::new();
    for _ in 0..20 {
        let mut records = Vec::new();
        for _ in 0..random.random_range(1..12) {
            let value = if random.random_ratio(1, 4) {
                ""
            } else {
                "=value"
            };
            let record = format!("k{}{value}", random.random_range(0..keys));
            written.push(format!("{} {record}", written.len()));
            records.push(record);
        }
        batches.push(keyed_as(
            *Codec::ALL.choose(random).unwrap(),
            START,
            &records,
        ));
    }
    replica_of(&node.broker, "t").await.log().roll().unwrap();
    assert!(
        node.produce_all("t", batches)
            .await
            .iter()
            .all(Result::is_ok)
    );
}

/// The last value of each key that is not deleted, by offset.
fn table(records: &[String]) -> Vec<String> {
    let key = |record: &str| record.split([' ', '=']).nth(1).unwrap().to_owned();
    let last = BTreeMap::from_iter(records.iter().map(|it| (key(it), it)));
    records
        .iter()
        .filter(|it| last[&key(it)] == *it && it.contains('='))
        .cloned()
        .collect()
}

#[tokio::test]
async fn more_keys_than_the_map_holds_take_more_passes_and_give_the_same_records() {
    let mut random = StdRng::seed_from_u64(test_features::seed());
    let (node, mut written) = (start(SimulatedDisk::new(1).mount()).await, Vec::new());
    node.create("t", 1, &[]).await;
    let group = replica_of(&node.broker, "t").await;
    for (keys, keys_max) in [(300, 1), (5, 1000), (300, 16), (100, 1000), (100_000, 16)].repeat(3) {
        write(&node, &mut random, keys, &mut written).await;
        assert_eq!(clean(&group, keys_max).await.unwrap() > 1, keys_max < 1000);
        assert_eq!(keyed_records(&group).unwrap(), table(&written));
    }
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_power_cut_at_any_write_loses_no_last_value_and_revives_no_key() {
    let seed = test_features::seed();
    for cut in 0.. {
        let (disk, mut random) = (SimulatedDisk::new(seed ^ cut), StdRng::seed_from_u64(seed));
        let (node, mut written) = (start(disk.mount()).await, Vec::new());
        node.create("t", 1, &[]).await;
        let group = replica_of(&node.broker, "t").await;
        write(&node, &mut random, 40, &mut written).await;
        clean(&group, 100).await.unwrap();
        write(&node, &mut random, 40, &mut written).await;
        disk.write_fails_after(cut);
        let is_complete = clean(&group, 100).await.is_ok();
        disk.crash();
        node.stop().await;

        let node = start(disk.mount()).await;
        let group = replica_of(&node.broker, "t").await;
        group.serving().await;
        assert_eq!(
            table(&keyed_records(&group).unwrap()),
            table(&written),
            "cut {cut}"
        );
        clean(&group, 100).await.unwrap();
        assert_eq!(keyed_records(&group).unwrap(), table(&written), "cut {cut}");
        node.stop().await;
        if is_complete {
            break;
        }
    }
}

#[tokio::test]
async fn a_pass_goes_on_when_the_log_start_overtakes_it() {
    let mut random = StdRng::seed_from_u64(test_features::seed());
    let (node, mut written) = (start(SimulatedDisk::new(1).mount()).await, Vec::new());
    node.create("t", 1, &[]).await;
    let (group, topic) = (replica_of(&node.broker, "t").await, name("t"));
    for steps in (0..30).step_by(3) {
        write(&node, &mut random, 100, &mut written).await;
        let end = group.ends().high_watermark;
        write(&node, &mut random, 100, &mut written).await;
        let mut pass = begin(&group, 1000).await.unwrap();
        (0..steps).for_each(|_| drop(pass.step()));
        node.broker
            .delete_records(&topic, partition(0), Some(end))
            .await
            .unwrap();
        eventually("the segment is purged", async || {
            group.log().ends().first_offset >= end
        })
        .await;
        while !pass.step().unwrap() {}
        assert_eq!(
            keyed_records(&group).unwrap(),
            table(&written[end.get() as usize..])
        );
    }
    node.stop().await;
}

#[tokio::test]
async fn what_stays_of_a_segment_is_measured_exactly_and_in_steps() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    node.create("t", 1, &[]).await;
    let batch = |key| {
        keyed_as(
            Codec::None,
            START,
            &[
                format!("hot={:5000}", ""),
                "hot=2".to_owned(),
                format!("{key}={:5000}", ""),
            ],
        )
    };
    node.produce_all("t", (0..3).map(batch).collect()).await;
    let group = replica_of(&node.broker, "t").await;
    let (mut pass, mut sums) = (begin(&group, 100).await.unwrap(), Vec::new());
    pass.inputs[0].unmeasured = Some((pass.inputs[0].offsets.clone(), 0));
    while let Some((_, bytes)) = pass.inputs[0].unmeasured {
        sums.push(bytes / 5000);
        pass.step().unwrap();
    }
    sums.dedup();
    assert_eq!(sums, [0, 1, 2, 3]);
    node.stop().await;
}
