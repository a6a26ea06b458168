//! Power cuts at random moments: every acknowledged batch is found once, at its acknowledged offset.

use std::collections::{BTreeMap, BTreeSet};

use model::batch::Batch;
use model::{Durability, Offset, Timestamp};
use replication::{LogGroup, LogSettings, ProduceOutcome};
use segment_log::disk::SimulatedDisk;

use crate::chance::{Chance, seeds};
use crate::harness::{Answers, Process, batch, read_all, small_segments};

/// What was acknowledged to clients over all runs of the broker.
#[derive(Default)]
struct Reported {
    /// Batch by base offset.
    acknowledged: BTreeMap<u64, String>,
    log_start: u64,
    next: u64,
}

impl Reported {
    /// Checks the invariants after a start.
    fn check(&mut self, group: &LogGroup, seed: u64) {
        let status = group.status();
        assert!(
            status.log_start.get() >= self.log_start,
            "seed {seed}: the log start went back from {} to {}",
            self.log_start,
            status.log_start
        );
        self.log_start = status.log_start.get();
        let mut texts = BTreeSet::new();
        let mut by_offset = BTreeMap::new();
        for found in read_all(group, status.log_start) {
            let text = text_of(&found);
            assert!(
                texts.insert(text.clone()),
                "seed {seed}: {text} is there twice"
            );
            by_offset.insert(found.header().base_offset().get(), text);
        }
        let kept = self.acknowledged.range(self.log_start..);
        for (offset, text) in kept {
            assert_eq!(
                by_offset.get(offset),
                Some(text),
                "seed {seed}: {text} was acknowledged at {offset}"
            );
        }
    }
}

fn text_of(batch: &Batch) -> String {
    let records = batch.records();
    let text: Vec<u8> = records
        .iter()
        .copied()
        .skip_while(|byte| *byte != b'<')
        .take_while(|byte| *byte != b'>')
        .collect();
    String::from_utf8(text).unwrap()
}

/// One run of the broker, ended by a power cut or a kill. With `page-cache` only by a kill, which that mode promises to
/// survive.
async fn live(
    disk: &SimulatedDisk,
    durability: Durability,
    chance: &mut Chance,
    reported: &mut Reported,
    seed: u64,
) {
    let settings = LogSettings {
        durability,
        ..small_segments()
    };
    let process = Process::start(disk.mount());
    let group = process.serve(&settings).await;
    reported.check(&group, seed);
    let (answers, sink) = Answers::with_sink();
    let first = reported.next;
    for _ in 0..chance.below(40) {
        let text = format!("<{}", reported.next);
        // One record per batch, so the offset identifies it.
        let proposed = group.propose(batch(&format!("{text}>"), 1), &sink, reported.next);
        proposed.await.unwrap();
        match chance.below(8) {
            0 => {
                answers.wait_for(reported.next).await;
            }
            1 => {
                let high_watermark = group.status().high_watermark.get();
                let to = Offset::new(chance.below(high_watermark + 1));
                let never = Timestamp::from_millis(0);
                let moved = group.set_log_start(to, never).await.unwrap();
                reported.log_start = reported.log_start.max(moved.get());
            }
            _ => {}
        }
        reported.next += 1;
    }
    // Crash with work in flight.
    for _ in 0..chance.below(20) {
        tokio::task::yield_now().await;
    }
    match (durability, chance.below(3)) {
        (Durability::PageCache, _) | (_, 0) => disk.kill(),
        _ => disk.crash(),
    }
    drop(group);
    process.vanish().await;
    for tag in first..reported.next {
        match answers.get(tag) {
            Some(ProduceOutcome::Appended { base_offset, .. }) => {
                let text = format!("<{tag}");
                reported.acknowledged.insert(base_offset.get(), text);
            }
            Some(ProduceOutcome::Unknown) => {}
            other => panic!("seed {seed}: batch {tag} got {other:?}"),
        }
    }
}

async fn lives(durability: Durability, seed: u64) {
    println!("STRAND_TEST_SEED={seed}");
    let disk = SimulatedDisk::new(seed);
    let mut chance = Chance(seed);
    let mut reported = Reported::default();
    for _ in 0..12 {
        live(&disk, durability, &mut chance, &mut reported, seed).await;
    }
    let process = Process::start(disk.mount());
    let group = process.serve(&small_segments()).await;
    reported.check(&group, seed);
    assert!(!reported.acknowledged.is_empty());
    drop(group);
    process.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn acknowledged_batches_keep_their_offsets_after_any_power_cut() {
    for seed in seeds(12) {
        lives(Durability::Fsync, seed).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn batches_acknowledged_as_written_survive_any_kill() {
    for seed in seeds(12) {
        lives(Durability::PageCache, seed).await;
    }
}
