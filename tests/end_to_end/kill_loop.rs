//! `kill -9` under load, again and again: every acknowledged record is found at its acknowledged offset, exactly once.
//!
//! Producers of every kind send, consumers read along; the broker is killed after a random number of
//! acknowledgements, now and then also while it starts. The checker judges what all of them saw.
//! `STRAND_KILL_CYCLES` sets the number of kills (5 unless set).

use std::time::Duration;

use checker::history::Action;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Broker, number_from_environment};
use strandline_tests::load::{PARTITIONS, Stage, Workload, judge, read_to_end, verify};
use tokio::runtime::Runtime;

#[test]
#[ignore = "long"]
fn no_acknowledged_record_is_lost_duplicated_or_moved_by_kills_with_fsync() {
    run("fsync", cycles(5), Chance::seeded());
}

#[test]
fn no_acknowledged_record_is_lost_duplicated_or_moved_by_kills_with_page_cache() {
    run("page-cache", cycles(3), Chance::seeded());
}

fn cycles(default: u32) -> u32 {
    number_from_environment("STRAND_KILL_CYCLES", default)
}

fn run(durability: &str, cycles: u32, mut chance: Chance) {
    let mut broker = Broker::start();
    let topic = format!("killed-{durability}");
    // Small segments: kills also hit rolling.
    let configs = format!("--config durability={durability} --config segment.bytes=65536");
    let create = format!("topic create {topic} --partitions {PARTITIONS} {configs}");
    broker.typed(&create).ok();
    let stage = Stage::new(topic, vec![broker.grpc().to_owned()]);
    let runtime = Runtime::new().expect("a runtime starts");
    runtime.block_on(async {
        let load = Workload::start(&stage, &mut chance);
        let mut verified = [0; PARTITIONS as usize];
        for cycle in 1..=cycles {
            stage.acknowledgements(chance.below(300)).await;
            broker.kill();
            if chance.below(4) == 0 {
                broker.crash_while_starting(
                    chance.duration(Duration::ZERO, Duration::from_millis(60)),
                );
            }
            broker.restart();
            stage.moved_to(vec![broker.grpc().to_owned()]);
            verify(&stage, &mut verified).await;
            println!(
                "cycle {cycle}: {} batches acknowledged",
                stage.acknowledged()
            );
        }
        stage.recorder.invoke(0, Action::Heal);
        stage.acknowledgements(100).await;
        load.stop().await;
        assert_eq!(broker.terminate().code, Some(0));
        broker.restart();
        stage.moved_to(vec![broker.grpc().to_owned()]);
        for partition in 0..PARTITIONS {
            read_to_end(&stage, partition, 0, true).await;
        }
    });
    judge(&stage);
}
