//! An operator who erases keys: during the faults one that no record has, and afterwards one that is on the disks.

use std::path::Path;
use std::time::Duration;

use checker::transactions::Content;
use model::{BrokerId, PartitionIndex, TopicName};
use strandline_tests::chance::Chance;
use strandline_tests::transactions::COMPACTED_TOPIC;
use tokio::time::{Instant, sleep, timeout};

use super::{Fleet, PATIENCE};

/// Runs until aborted. Each order seals a segment, and ends a file of the append journal.
pub(super) async fn order_some(fleet: Fleet, mut chance: Chance) {
    loop {
        sleep(chance.duration(Duration::from_secs(1), Duration::from_secs(12))).await;
        let _ = order(&fleet, &mut chance, "nobody".to_owned()).await;
    }
}

/// Erases one of the written keys. A power cut meets the work. Every replica must report its end, and then have none of the
/// values, also after another power cut.
pub(super) async fn complete_one(
    fleet: &Fleet,
    mut chance: Chance,
    written: &[Content],
) -> Result<(), String> {
    let up = fleet.up();
    let replica = up.iter().find_map(|it| {
        Some((
            it.id,
            it.broker
                .find_partition(&topic(), PartitionIndex::new(0))
                .ok()?,
        ))
    });
    let (first, directory) = replica
        .map(|(id, it)| (id, it.partition.group.log().path().to_owned()))
        .ok_or("no replica is open")?;
    let before = stored_bytes(fleet, first, &directory);
    let Some(Content { key, .. }) = written.iter().rfind(|it| is_among(it, &before)) else {
        return Ok(());
    };
    let number = order(fleet, &mut chance, key.clone()).await?;
    sleep(chance.duration(Duration::ZERO, Duration::from_millis(600))).await;
    fleet.kill(chance.index(up.len()), true, Duration::ZERO);
    for broker in await_replicas(fleet, &mut chance, number).await? {
        fleet.kill(broker.get() as usize, true, PATIENCE);
        let after = stored_bytes(fleet, broker, &directory);
        if let Some(left) = written
            .iter()
            .find(|it| it.key == *key && is_among(it, &after))
        {
            return Err(format!("{left:?} is still on the disk of broker {broker}"));
        }
    }
    fleet.lock().count("erasure");
    Ok(())
}

fn topic() -> TopicName {
    TopicName::new(COMPACTED_TOPIC).unwrap()
}

async fn order(fleet: &Fleet, chance: &mut Chance, key: String) -> Result<u64, String> {
    let found = fleet.any(chance).ok_or("no broker runs")?;
    let erasing = async move { compaction::erase(&found.broker, &topic(), key.as_bytes()).await };
    match timeout(PATIENCE, found.process.spawn(erasing)).await {
        Ok(Ok(Ok(orders))) => Ok(orders[0].number),
        failed => Err(format!("{failed:?}")),
    }
}

async fn await_replicas(
    fleet: &Fleet,
    chance: &mut Chance,
    number: u64,
) -> Result<Vec<BrokerId>, String> {
    let began = Instant::now();
    loop {
        sleep(Duration::from_millis(100)).await;
        let found = fleet.any(chance).ok_or("no broker runs")?;
        let asking = async move { compaction::describe(&found.broker, &topic()).await };
        // A broker that has just started may not know the topic yet.
        let replicas = found.process.spawn(asking).await.unwrap();
        if let Ok(replicas) = &replicas
            && (replicas.iter())
                .all(|it| it.progress.as_ref().is_ok_and(|it| it.completed >= number))
        {
            return Ok(replicas.iter().filter_map(|it| it.broker).collect());
        }
        // A replica does not clean for a minute after another has stopped copying from it.
        if began.elapsed() > PATIENCE + Duration::from_secs(60) {
            return Err(format!("order {number} does not end: {replicas:?}"));
        }
    }
}

/// The files of the partition and of the append journal, as text: that is quick to search.
fn stored_bytes(fleet: &Fleet, broker: BrokerId, partition: &Path) -> String {
    let disk = &fleet.lock().members[broker.get() as usize].disk;
    let files = [partition, Path::new("")].map(|it| disk.files(it, "").unwrap());
    files
        .iter()
        .flatten()
        .map(|(_, bytes)| String::from_utf8_lossy(bytes))
        .collect()
}

/// Finds uncompressed values whose length takes one byte.
fn is_among(Content { key, value }: &Content, stored: &str) -> bool {
    let short = value.as_ref().filter(|it| it.len() < 64);
    short.is_some_and(|it| stored.contains(&format!("{key}{}{it}", char::from(2 * it.len() as u8))))
}
