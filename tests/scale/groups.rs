//! A hundred consumers of one group join, leave, die and stall while brokers are killed. No partition is processed by
//! two at once, no commit is lost, no record is skipped, and the group rebalances soon after the faults end.

use std::time::Duration;

use checker::history::{Action, Kind};

use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, TIMEOUT, Turn, batch_of, fault_cycles};
use strandline_tests::load::{Stage, judge, read_to_end, take_part, value_of};
use strandline_tests::members::Floor;
use tokio::runtime::Runtime;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{Instant, sleep, timeout};

const TOPIC: &str = "shared";
const PARTITIONS: u32 = 40;
const CONSUMERS: usize = 100;

/// How long a consumer lives, about.
const LIFE: Duration = Duration::from_secs(15);

#[test]
fn a_hundred_consumers_share_what_there_is_while_they_and_brokers_die() {
    let _turn = Turn::alone();
    let mut cluster = Cluster::start(3);
    let partitions = PARTITIONS.to_string();
    let create = ["topic", "create", TOPIC, "--partitions", &partitions];
    cluster.strand(&create).ok();
    cluster.await_all_ready();
    let addresses = (0..3).map(|id| cluster.grpc(id)).collect();
    let stage = Stage::new(TOPIC.to_owned(), addresses);
    Runtime::new()
        .expect("a runtime starts")
        .block_on(storm(&mut cluster, &stage));
    judge(&stage);
}

async fn storm(cluster: &mut Cluster, stage: &Stage) {
    let mut chance = Chance::seeded();
    let floor = Floor::default();
    let mut tasks = JoinSet::new();
    for first in 0..4 {
        tasks.spawn(produce(stage.clone(), first));
    }
    for _ in 0..CONSUMERS {
        let chance = Chance::new(chance.next_u64());
        tasks.spawn(take_part(stage.clone(), floor.clone(), chance, LIFE));
    }
    for cycle in 1..=2 * fault_cycles() {
        let pause = chance.duration(Duration::from_secs(2), Duration::from_secs(5));
        sleep(pause).await;
        let dies = chance.below(3) as u32;
        println!("cycle {cycle}: broker {dies} is killed");
        // Blocks this task only: the others run on other threads.
        block_in_place(|| {
            cluster.kill(dies);
            std::thread::sleep(chance.duration(Duration::ZERO, Duration::from_secs(3)));
            cluster.restart(dies);
            cluster.await_all_ready();
        });
    }
    stage.recorder.invoke(0, Action::Heal);
    let began = Instant::now();
    floor.calm_down();
    let shared = timeout(TIMEOUT, floor.are_taken(PARTITIONS as usize)).await;
    shared.expect("everything is shared out");
    println!(
        "{CONSUMERS} consumers share {PARTITIONS} partitions {:.1} s after the last of them has died",
        began.elapsed().as_secs_f64()
    );
    sleep(Duration::from_secs(2)).await;
    stage.stop();
    let ending = async {
        while let Some(ended) = tasks.join_next().await {
            ended.expect("nobody panics");
        }
    };
    timeout(TIMEOUT, ending).await.expect("all end in time");
    for partition in 0..PARTITIONS {
        read_to_end(stage, partition, 0, true).await;
    }
}

/// Writes a record to each partition in turn.
async fn produce(stage: Stage, first: u32) {
    let mut process = stage.new_process();
    let mut api = stage.connect().await;
    let mut count = 0;
    while !stage.is_stopping() {
        sleep(Duration::from_millis(20)).await;
        let partition = (first + 4 * count) % PARTITIONS;
        count += 1;
        let value = format!("{process}-{count}");
        let action = |offset| Action::Send {
            partition,
            values: vec![value.clone()],
            offset,
        };
        let open = stage.recorder.invoke(process, action(None));
        let batch = batch_of(TOPIC, partition as i32, [value_of(&value)]);
        let produced = timeout(Duration::from_secs(5), api.produce(batch)).await;
        match produced {
            Ok(Ok(result)) if result.error.is_none() => {
                let offset = Some(result.base_offset as u64);
                stage.recorder.end(&open, Kind::Ok, action(offset));
            }
            _ => {
                stage.recorder.end(&open, Kind::Info, action(None));
                process = stage.new_process();
                api = stage.connect().await;
            }
        }
    }
}
